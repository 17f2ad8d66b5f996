//! Configurations and public keys that have been copied or mailed.

use byzantine_proof::{
    Change, Configuration, Handover, HttpSettings, Member, Membership, PublicKey, ReplicaId, Seat,
    Switch,
};

fn paused_for(version: &str) -> Configuration {
    let membership = Membership::parse(include_str!("../../vectors/membership.txt")).unwrap();
    let http = HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1000,
        key_retention_ms: 60_000,
        drop_request_headers: vec!["x-trace".to_owned()],
        drop_response_headers: Vec::new(),
        hosts: vec!["https://shop.example".to_owned()],
        client_signatures: false,
    };
    let switch = Switch {
        version: version.to_owned(),
        handover: Handover::Replay,
        max_pause_ms: 1000,
    };
    let initial = Configuration::initial(membership, http);
    initial.successor(Change::Pause(switch)).unwrap()
}

fn random_settings(random: &mut fastrand::Rng) -> HttpSettings {
    let mut some = |all: &[&str]| -> Vec<String> {
        let chosen = all.iter().filter(|_| random.bool());
        chosen.map(ToString::to_string).collect()
    };
    HttpSettings {
        drop_request_headers: some(&["http", "member", "x-a|b"]),
        drop_response_headers: some(&["date", "replica"]),
        hosts: some(&["https://shop.example", "[::1]:80", "a>b", "a=b"]),
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: random.u64(1..=1 << 30),
        key_retention_ms: random.u64(60_000..1 << 30),
        client_signatures: random.bool(),
    }
}

fn random_change(current: &Configuration, random: &mut fastrand::Rng) -> Change {
    let seat = |it: &Seat| Seat {
        address: random.bool().then(|| format!("[::1]:{}", random.u16(1..))),
        ..it.clone()
    };
    let seats = current.seats().iter().map(seat).collect();
    match random.u8(..5) {
        0 => Change::Addresses(seats),
        1 => Change::Pause(Switch {
            version: ["v2", "http", "member", "replica"][random.usize(..4)].to_owned(),
            handover: [Handover::Nothing, Handover::Snapshot, Handover::Replay][random.usize(..3)],
            max_pause_ms: random.u64(1000..100_000),
        }),
        2 => Change::Resume(random.bool().then(|| current.digest())),
        3 => Change::Abort,
        _ => Change::Http(random_settings(random)),
    }
}

#[test]
fn every_successor_is_read_as_it_is_printed() {
    let membership = paused_for("v2").membership().clone();
    let mut read = 0;
    for seed in 0..40 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut current = Configuration::initial(membership.clone(), random_settings(&mut random));
        for _ in 0..10 {
            // Not every change can follow every configuration.
            let Ok(next) = current.successor(random_change(&current, &mut random)) else {
                continue;
            };
            let copy = Configuration::from_bytes(next.to_text().as_bytes());
            assert_eq!(copy.as_ref(), Ok(&next), "{seed}");
            (current, read) = (next, read + 1);
        }
    }
    assert!(read >= 100, "only {read} changes were valid");
}

#[test]
fn any_spacing_quoting_and_encoding_gives_the_same_configuration() {
    const GAPS: [&str; 8] = [" ", "\n", "\r\n", "\r", "\t", "\u{a0}", "\n> > ", " \n\n  "];
    for seed in 0..500 {
        let mut random = fastrand::Rng::with_seed(seed);
        let original = paused_for(["v2", "member", "replica"][random.usize(..3)]);
        let mut text = "\u{feff}Grüße! The next replica:\n".to_owned();
        for word in original.to_text().split_whitespace() {
            text = text + word + GAPS[random.usize(..GAPS.len())];
        }
        text += "-- \nreplica 4 is next";
        let bytes: Vec<u8> = if random.bool() {
            text.encode_utf16().flat_map(u16::to_le_bytes).collect()
        } else {
            text.into_bytes()
        };
        assert_eq!(Configuration::from_bytes(&bytes), Ok(original), "{seed}");
    }
}

#[test]
fn a_missing_or_repeated_word_is_refused() {
    let text = paused_for("v2").to_text();
    let words: Vec<&str> = text.split_whitespace().collect();
    for index in 0..words.len() {
        let without = [&words[..index], &words[index + 1..]].concat().join(" ");
        let cut = words[..index].join(" ");
        let twice = [&words[..=index], &words[index..]].concat().join(" ");
        let is_last = index + 1 == words.len();
        for damaged in [without, cut]
            .into_iter()
            .chain((!is_last).then_some(twice))
        {
            let read = Configuration::from_bytes(damaged.as_bytes());
            assert!(read.is_err(), "{damaged}");
        }
    }
}

#[test]
fn a_thread_with_two_different_configurations_is_refused() {
    let (first, second) = (paused_for("v2").to_text(), paused_for("v3").to_text());
    assert!(Configuration::from_bytes(first.repeat(2).as_bytes()).is_ok());
    let error = Configuration::from_bytes((first + &second).as_bytes()).unwrap_err();
    assert!(error.to_string().contains("several"), "{error}");
}

#[test]
fn keys_are_read_from_text_and_json() {
    let members = paused_for("v2").membership().members().to_vec();
    let texts = |it: &Member| {
        let [vote, cosigner, link] = [it.vote, it.cosigner, it.link].map(PublicKey::to_base64);
        [
            format!("my vote key:\r\n> vote  {vote}\r\n> cosigner\n{cosigner}\nlink {link}"),
            format!(r#"{{"cosigner":"{cosigner}","link": "{link}", "vote": "{vote}"}}"#),
        ]
    };
    let read = |text: &str| Member::from_bytes(ReplicaId(0), text.as_bytes());
    for (text, other) in texts(&members[0]).into_iter().zip(texts(&members[1])) {
        assert_eq!(read(&text).as_ref(), Ok(&members[0]));
        assert!(read(&text[..text.len() - 5]).is_err());
        assert!(read(&format!("{text}\n{other}")).is_err());
    }
}
