//! Outcalls: which requests may make them, and their lines in a configuration.

use byzantine_behavior::LATEST;
use byzantine_proof::{
    Change, Configuration, HttpSettings, MAX_CALLING_PATHS, MAX_UPSTREAMS, Outcalls, OutcallsError,
    SecretKey, SuccessionError,
};
use fastrand::Rng;

use crate::history::{http, members};

fn outcalls(paths: &[&str], names: &[&str]) -> Result<Outcalls, OutcallsError> {
    let owned = |all: &[&str]| all.iter().map(ToString::to_string).collect();
    let relay = SecretKey::from_seed(&[7; 32]).public_key();
    Outcalls::new(relay, owned(paths), owned(names))
}

fn change(outcalls: Outcalls) -> Change {
    Change::Outcalls(Some(outcalls.into()))
}

fn of_version(behavior: u32) -> Configuration {
    Configuration::initial(members(0, 4, 1, 3), HttpSettings { behavior, ..http() })
}

fn shop() -> Outcalls {
    outcalls(
        &["/webhooks/payments", "/api/topups"],
        &["payments", "mail"],
    )
    .unwrap()
}

#[test]
fn a_write_at_or_below_a_path_is_calling() {
    let calling = [
        "/api/topups",
        "/api/topups/1?x",
        "/API//topups.json",
        "/api/%74opups",
    ];
    assert!(calling.iter().all(|it| shop().is_calling("POST", it)));
    let others = ["/api/topups2", "/api", "/?/api/topups"];
    assert!(!others.iter().any(|it| shop().is_calling("POST", it)));
    assert!(!shop().is_calling("GET", "/api/topups"));
    let everywhere = outcalls(&["/"], &["mail"]).unwrap();
    assert!(
        ["/", "/a/b"]
            .iter()
            .all(|it| everywhere.is_calling("DELETE", it))
    );
}

#[test]
fn invalid_lists_are_refused() {
    assert_eq!(outcalls(&[], &["a"]), Err(OutcallsError::PathCount));
    assert_eq!(outcalls(&["/a"], &[]), Err(OutcallsError::UpstreamCount));
    assert_eq!(outcalls(&["/a"], &["A"]), Err(OutcallsError::Name));
    assert!(matches!(
        outcalls(&["/a\nupstream b"], &["a"]),
        Err(OutcallsError::Path { .. })
    ));
    assert!(matches!(
        outcalls(&["/a"], &["a", "a"]),
        Err(OutcallsError::Duplicate(_))
    ));
}

/// Before adoption: outcalls are refused.
#[test]
fn a_successor_adds_and_removes_the_lines() {
    let on = of_version(LATEST).successor(change(shop())).unwrap();
    let lines = format!(
        "\nrelay {}\ncalling /api/topups\ncalling /webhooks/payments\nupstream mail\n\
         upstream payments\nmember 0 ",
        shop().relay().to_base64()
    );
    assert!(on.to_text().contains(&lines), "{}", on.to_text());
    assert_eq!(of_version(LATEST).change_to(&on), Ok(change(shop())));
    assert_eq!(
        on.successor(change(shop())),
        Err(SuccessionError::Unchanged)
    );
    assert_eq!(
        on.successor(Change::Outcalls(None)).unwrap().outcalls(),
        None
    );
    let refused = SuccessionError::OutcallsUnsupported { needed: 8 };
    assert_eq!(of_version(7).successor(change(shop())), Err(refused));
}

#[test]
fn the_longest_lists_fit_into_a_configuration() {
    let paths = (0..MAX_CALLING_PATHS)
        .map(|it| format!("/{it:0199}"))
        .collect();
    let names = (0..MAX_UPSTREAMS).map(|it| format!("a{it:062}")).collect();
    let longest = Outcalls::new(*shop().relay(), paths, names).unwrap();
    assert!(of_version(LATEST).successor(change(longest)).is_ok());
}

#[test]
fn only_the_exact_text_is_read() {
    let text = of_version(LATEST)
        .successor(change(shop()))
        .unwrap()
        .to_text();
    let first = text
        .lines()
        .position(|it| it.starts_with("relay "))
        .unwrap();
    for seed in 0..2000 {
        let mut random = Rng::with_seed(seed);
        let mut lines: Vec<_> = text.split_inclusive('\n').map(str::to_owned).collect();
        let [one, other] = [(); 2].map(|()| first + random.usize(..5));
        match random.u8(..4) {
            0 => lines.swap(one, other),
            1 => lines.insert(one, lines[other].clone()),
            2 => drop(lines.remove(one)),
            _ => {
                let at = random.usize(..lines[one].len());
                lines[one].insert(at, char::from(random.u8(..128)));
            }
        }
        let edited = lines.concat();
        if let Ok(read) = Configuration::parse(&edited) {
            assert_eq!(read.to_text(), edited, "seed {seed}");
        }
    }
}
