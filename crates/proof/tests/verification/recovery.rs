//! The vectors in `vectors/epochs/recoveries.json`, and what replicas make of recovery records.

use byzantine_proof::tree::{inclusion_path, prefix_root};
use byzantine_proof::{
    Chain, ChainError, Change, Configuration, Digest, EpochError, Epochs, Handover, Policy,
    Reconfiguration, Recovery, SuccessionError, Switch, TlogProof, verify_saved,
};
use serde_json::{Value, json};

use crate::catalogue::received;
use crate::history::{History, members};
use crate::service::transfer;
use crate::vector::Vector;
use crate::vectors::published_http;

/// The successor of a history's configuration that continues its log, with new keys.
fn successor(history: &History, carried: usize) -> Configuration {
    let old = &history.configuration;
    let carried = (0..carried).map(|it| Digest::of(it.to_string().as_bytes()));
    let recovery = Recovery::new(history.log.checkpoint(), carried.collect());
    let (epoch, n) = (old.membership().epoch() + 1, old.membership().n());
    let n = u8::try_from(n).unwrap();
    let membership = members(epoch, n, (n - 1) / 3, 2 * ((n - 1) / 3) + 1);
    let next = old.recovered(recovery, membership, old.seats().to_vec());
    next.unwrap()
}

/// The certificate in a proof, with another text.
fn with_text(certificate: &Reconfiguration, text: String) -> Reconfiguration {
    let mut proof = TlogProof::parse(&certificate.to_text()).unwrap();
    proof.fields = text;
    Reconfiguration::parse(&proof.to_text()).unwrap()
}

/// Recovers at the end of the log, which `certificate` covers.
fn recover_at(history: &mut History, certificate: &Reconfiguration) -> Reconfiguration {
    let next = successor(history, 2);
    let record = with_text(certificate, next.to_text());
    history.log.membership = next.membership().clone();
    history.log.generation = next.membership().epoch();
    history.configuration = next;
    record
}

/// Recovers after one more batch.
pub(crate) fn recover(history: &mut History) -> Reconfiguration {
    let certificate = history.order("any batch\n");
    recover_at(history, &certificate)
}

fn first() -> History {
    History::with(members(0, 4, 1, 3), published_http())
}

fn policy(epoch: u64) -> String {
    Policy::of(&members(epoch, 4, 1, 3)).to_string()
}

fn digest(record: &Reconfiguration) -> Digest {
    Digest::of(record.text().as_bytes())
}

pub(crate) fn acceptance_of(record: &Reconfiguration) -> String {
    format!("# accept-recovery {}\n", digest(record))
}

fn accepting(epoch: u64, records: &[&Reconfiguration]) -> String {
    let lines = records.iter().map(|it| acceptance_of(it));
    policy(epoch) + &lines.collect::<Vec<_>>().concat()
}

/// A description, a policy, an epochs file, and the last epoch or the error.
type Case = (&'static str, String, String, Result<u64, &'static str>);

fn acceptance() -> Vec<Case> {
    let mut history = first();
    let (one, next) = (recover(&mut history), history.resize(4, 1, &[]));
    let two = recover(&mut history);
    let (file, all) = (
        one.to_text(),
        [&one, &next, &two].map(Reconfiguration::to_text),
    );
    let (all, unaccepted) = (all.concat(), Err("E_RECOVERED"));
    let (accepted, both) = (accepting(0, &[&one]), accepting(0, &[&two, &one]));
    let edited = format!(" #\taccept-recovery  {}\r\n{}", digest(&one), policy(0));
    let (hex, upper) = (
        digest(&one).to_string(),
        digest(&one).to_string().to_uppercase(),
    );
    let (prose, upper) = (
        accepted.replace("# a", "# never a"),
        accepted.replace(&hex, &upper),
    );
    vec![
        ("Accepted", accepted.clone(), file.clone(), Ok(1)),
        ("Not accepted", policy(0), file.clone(), unaccepted),
        (
            "Another is accepted",
            accepting(0, &[&two]),
            file.clone(),
            unaccepted,
        ),
        ("Blanks and CRLF", edited, file.clone(), Ok(1)),
        ("Another comment", prose, file.clone(), unaccepted),
        ("Upper case", upper, file.clone(), unaccepted),
        ("The new policy", policy(1), file.clone(), Ok(1)),
        ("Two recoveries", both, all.clone(), Ok(3)),
        ("Only the first", accepted.clone(), all, unaccepted),
        ("Replayed", accepted, file.repeat(2), Err("E_EPOCH")),
    ]
}

fn texts() -> Vec<Case> {
    let record = recover(&mut first());
    let origin = members(0, 4, 1, 3).origin().to_string();
    let edits = [
        ("A line of a later release", "app ", "new 1\napp ", Ok(1)),
        ("An epoch is left out", "epoch 1", "epoch 2", Err("E_EPOCH")),
        (
            "Another service",
            "service wallet",
            "service shop",
            Err("E_EPOCH"),
        ),
        (
            "A malformed line",
            "=\nmember 0",
            "= \nmember 0",
            Err("E_EPOCH"),
        ),
        ("Another origin: skipped", &origin[..], "a.b.c/0-0", Ok(0)),
    ];
    let case = |(about, old, new, expected): (_, &str, &str, _)| {
        assert!(record.text().contains(old), "{about}");
        let edited = with_text(&record, record.text().replacen(old, new, 1));
        (about, accepting(0, &[&edited]), edited.to_text(), expected)
    };
    let mut cases = Vec::from_iter(edits.map(case));
    let altered = with_text(&record, record.text().replace("member 2 0", "member 2 1"));
    let (accepted, unaccepted) = (accepting(0, &[&record]), Err("E_RECOVERED"));
    cases.push((
        "Altered after its acceptance",
        accepted,
        altered.to_text(),
        unaccepted,
    ));
    let ordered = first().order(record.text()).to_text();
    cases.push((
        "Ordered by a quorum, but not accepted",
        policy(0),
        ordered,
        unaccepted,
    ));
    cases
}

/// Epoch 1 has certified nothing, so its record has a certificate of epoch 0.
fn at_a_reconfiguration() -> Vec<Case> {
    let mut history = first();
    let ended = history.resize(4, 1, &[]);
    let record = recover_at(&mut history, &ended);
    let (file, about) = (ended.to_text() + &record.to_text(), "At a reconfiguration");
    let later = "At a reconfiguration, from the epoch without a certificate";
    vec![
        (about, accepting(0, &[&record]), file.clone(), Ok(2)),
        (later, accepting(1, &[&record]), file, Ok(2)),
    ]
}

fn vector((about, trusted, file, expected): Case) -> Value {
    let mut epochs = Epochs::new(Policy::parse(&trusted).unwrap());
    let found = match epochs.load(&file) {
        Ok(()) => epochs.current().to_string(),
        Err(error) => error.to_string().split(':').next().unwrap().to_owned(),
    };
    assert_eq!(
        found,
        expected.map_or_else(str::to_owned, policy),
        "{about}"
    );
    json!({"about": about, "policy": trusted, "epochs": file, "expect": found})
}

/// A response before and one after a recovery, with what leads from one to the other.
fn responses() -> Value {
    let mut history = first();
    let respond = |about, history: &mut History| {
        let proof = history.answer(&transfer());
        received(about, &history.log, &transfer(), &proof).to_json()
    };
    let before = respond("Before the recovery", &mut history);
    let record = recover(&mut history);
    let after = respond("After the recovery", &mut history);
    json!({
        "policy": policy(0), "record": record.to_text(), "digest": digest(&record).to_string(),
        "before": before, "after": after,
    })
}

/// Live responses under a policy that names an ended epoch. Each verifies when it is saved.
fn ended() -> Vec<Value> {
    let mut history = first();
    let respond = |history: &mut History| {
        let proof = history.answer(&transfer());
        received("", &history.log, &transfer(), &proof)
    };
    let (zero, rotated) = (respond(&mut history), history.resize(4, 1, &[]).to_text());
    let (one, record) = (respond(&mut history), recover(&mut history));
    let (two, both) = (respond(&mut history), rotated.clone() + &record.to_text());
    let unbound = Vector {
        request: None,
        ..zero.clone()
    };
    let (line, refused) = ("# recovery-ended-epoch 1", "E_EPOCH");
    let mut cases = vec![
        ("An epoch before the ended one", line, &zero, "", refused),
        ("The ended epoch", line, &one, &rotated[..], refused),
        ("The recovered epoch", line, &two, &both[..], "verified"),
        ("Without the own request", line, &unbound, "", "verified"),
        ("Only the acceptance", "", &one, &rotated[..], "verified"),
    ];
    let comments = [
        (" #\trecovery-ended-epoch  0 \r", refused),
        ("# recovery-ended-epoch 9223372036854775807", refused),
        ("# recovery-ended-epoch 9223372036854775808", "verified"),
        ("# recovery-ended-epoch 00", "verified"),
        ("# recovery-ended-epoch 0 or 1", "verified"),
        ("# no recovery-ended-epoch 0", "verified"),
    ];
    cases.extend(comments.map(|(line, expect)| (line, line, &zero, "", expect)));
    let case = |(about, line, vector, file, expect): (&str, &str, &Vector, &str, &str)| {
        let trusted = accepting(0, &[&record]) + line;
        let mut epochs = Epochs::new(Policy::parse(&trusted).unwrap());
        epochs.load(file).unwrap();
        let found = vector.verify_under(epochs.current());
        assert_eq!(found.map_or_else(|it| it.name(), |_| "verified"), expect);
        assert!(
            vector.run(epochs.current(), verify_saved).is_ok(),
            "{about}"
        );
        assert_eq!(*epochs.current(), Policy::parse(&vector.policy).unwrap());
        let mut json = vector.to_json();
        (json["about"], json["expect"]) = (json!(about), json!(expect));
        (json["policy"], json["epochs"]) = (json!(trusted), json!(file));
        json
    };
    cases.into_iter().map(case).collect()
}

/// The lost members of epoch 0 run again, and order an epoch 1 of their own.
fn lost_reconfiguration() -> Vec<Case> {
    let (record, lost) = (recover(&mut first()), first().resize(4, 1, &[]).to_text());
    let naming = |epoch| {
        format!(
            "{}# recovery-ended-epoch {epoch}\n",
            accepting(0, &[&record])
        )
    };
    vec![
        (
            "The ended epoch is named",
            naming(0),
            record.to_text(),
            Ok(1),
        ),
        (
            "A lost reconfiguration",
            naming(0),
            lost.clone(),
            Err("E_EPOCH"),
        ),
        (
            "A reconfiguration before the ended epoch",
            naming(1),
            lost,
            Ok(1),
        ),
    ]
}

#[test]
fn a_policy_keeps_its_comments_about_recoveries() {
    let text = accepting(0, &[&recover(&mut first())]) + "# recovery-ended-epoch 0\n";
    let parsed = Policy::parse(&text).unwrap();
    assert_eq!(
        (parsed.ended_epochs(), parsed.has_ended()),
        (&[0][..], true)
    );
    assert_eq!(parsed.to_string(), text);
    assert_eq!(Epochs::new(parsed).first().to_string(), policy(0));
}

/// The names and contents of the vector files.
pub(crate) fn files() -> Vec<(&'static str, String)> {
    let pretty = |value: Value| serde_json::to_string_pretty(&value).unwrap() + "\n";
    let cases = [
        acceptance(),
        texts(),
        at_a_reconfiguration(),
        lost_reconfiguration(),
    ];
    let vectors = cases.into_iter().flatten().map(vector).collect();
    vec![
        ("epochs/recoveries.json", pretty(vectors)),
        ("epochs/recovered.json", pretty(responses())),
        (
            "epochs/ended.jsonl",
            ended().iter().map(|it| it.to_string() + "\n").collect(),
        ),
    ]
}

fn chain(accepted: &Reconfiguration) -> Chain {
    Chain::new(members(0, 4, 1, 3), published_http()).accepting([digest(accepted)])
}

#[test]
fn a_replica_follows_only_a_record_that_is_accepted_and_certified() {
    let mut history = first();
    let certificate = history.order("any batch\n");
    let record = recover_at(&mut history.clone(), &certificate);
    let refusal = Chain::new(members(0, 4, 1, 3), published_http()).extend(record.clone());
    assert_eq!(refusal, Err(ChainError::Unaccepted(digest(&record))));

    let mut few = TlogProof::parse(&record.to_text()).unwrap();
    few.note.signatures.pop();
    let few = Reconfiguration::parse(&few.to_text()).unwrap();
    let later = with_text(&history.order("another\n"), record.text().to_owned());
    for forged in [few, later] {
        assert!(chain(&record).extend(forged).is_err());
    }
    let mut chain = chain(&record);
    chain.extend(record.clone()).unwrap();
    assert_eq!(chain.current().digest(), digest(&record));
    assert_eq!(chain.end_of_epoch(0).unwrap().proof(), &record);
}

#[test]
fn a_recovery_begins_no_earlier_than_the_configuration_that_it_ends() {
    let mut history = first();
    let (mut early, certificate) = (history.clone(), history.order("any batch\n"));
    let ended = history.resize(4, 1, &[]);
    early.order("any batch\n");
    early.log.membership = history.log.membership.clone();
    early.configuration = history.configuration.clone();
    let records = [
        (recover_at(&mut early, &certificate), false),
        (recover_at(&mut history, &ended), true),
    ];
    for (record, is_valid) in records {
        let mut chain = chain(&record);
        chain.extend(ended.clone()).unwrap();
        assert_eq!(chain.extend(record).is_ok(), is_valid);
    }
}

#[test]
fn members_never_order_a_recovery_and_none_keeps_a_key() {
    let history = first();
    let (old, next) = (&history.configuration, successor(&history, 31));
    assert_eq!(old.change_to(&next), Err(SuccessionError::Mixed));
    let mut kept = members(1, 4, 1, 3).members().to_vec();
    kept[2].link = old.membership().members()[1].link;
    let service = old.membership().service().clone();
    let kept = byzantine_proof::Membership::new(service, 1, 1, 3, kept).unwrap();
    let recovery = next.recovery().unwrap().clone();
    let refused = old.recovered(recovery.clone(), kept, old.seats().to_vec());
    assert!(matches!(refused, Err(SuccessionError::ReusedKey { .. })));
    let overlong = Recovery::new(recovery.end, vec![Digest::of(b""); 32]);
    let refused = old.recovered(overlong, next.membership().clone(), old.seats().to_vec());
    assert!(matches!(refused, Err(SuccessionError::Text(_))));
    let after = next.successor(Change::Pause(Switch {
        version: "next".to_owned(),
        handover: Handover::Replay,
        max_pause_ms: 1,
    }));
    assert_eq!(after.unwrap().recovery(), None);
}

#[test]
fn the_error_does_not_reveal_the_digest_to_accept() {
    let record = recover(&mut first());
    let mut epochs = Epochs::new(Policy::parse(&policy(0)).unwrap());
    let error = epochs.extend(&record.to_text()).unwrap_err();
    assert!(matches!(error, EpochError::Recovered { .. }));
    assert!(!error.to_string().contains(&digest(&record).to_string()));
    assert!(record.next_policy(epochs.current()).is_err());
    epochs.accept(digest(&record));
    assert_eq!(epochs.extend(&record.to_text()), Ok(()));
}

#[test]
fn a_mutated_line_has_one_form() {
    let (mut random, mut parsed) = (fastrand::Rng::with_seed(72), 0);
    let text = successor(&first(), 2).to_text();
    let (start, end) = (
        text.find("recovered").unwrap(),
        text.find("member 0").unwrap(),
    );
    for _ in 0..2000 {
        let line = crate::epochs::mutated(&mut random, &text[start..end]);
        let text = [&text[..start], &line, &text[end..]].concat();
        if let Ok(configuration) = Configuration::parse(&text) {
            assert_eq!(configuration.to_text(), text);
            parsed += 1;
        }
    }
    assert!((100..1000).contains(&parsed), "{parsed}");
}

#[test]
fn an_inclusion_path_gives_the_root_of_the_tree_that_ends_with_its_leaf() {
    let (mut log, mut roots) = (first().log, Vec::new());
    let before = log.checkpoint().size;
    for _ in 0..20 {
        log.append(format!("{}\n", roots.len()).as_bytes());
        roots.push(log.checkpoint().root);
        let size = log.checkpoint().size;
        for (index, root) in (before..).zip(&roots) {
            let path = inclusion_path(index, size, |level, at| log.node(level, at)).unwrap();
            let leaf = log.node(0, index).unwrap();
            assert_eq!(prefix_root(leaf, index, size, &path), *root);
        }
    }
}

#[test]
fn the_note_of_an_accepted_record_must_name_an_epoch_of_the_service() {
    let record = recover(&mut first());
    let (text, line) = (
        record.to_text(),
        format!("\n\n{}\n", record.checkpoint().origin),
    );
    for origin in ["c2sp.org/tlog-proof@v1", "a.b.c/0-0"] {
        let forged = text.replacen(&line, &format!("\n\n{origin}\n"), 1);
        let mut epochs = Epochs::new(Policy::parse(&accepting(0, &[&record])).unwrap());
        let error = epochs.extend(&forged).unwrap_err();
        assert!(matches!(error, EpochError::Proof { .. }), "{error}");
    }
}
