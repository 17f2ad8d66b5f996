//! Which configuration may follow which, and the chains that result.

use byzantine_proof::{
    Chain, ChainError, Change, Configuration, Digest, Handover, HttpSettings, MAX_RECONFIGURATIONS,
    Membership, Reconfiguration, ReconfigurationError, ReplicaId, Seat, ServiceName,
    SuccessionError as Error, Switch, TlogProof,
};

use crate::history::{History, http, members, resized};

fn initial(n: u8, f: u8) -> Configuration {
    Configuration::initial(members(0, n, f, 2 * f + 1), http())
}

/// The successor, which `change_to` must recognize as the same change.
fn after(current: &Configuration, change: &Change) -> Result<Configuration, Error> {
    let next = current.successor(change.clone())?;
    assert_eq!(current.change_to(&next).as_ref(), Ok(change));
    assert_eq!(Configuration::parse(&next.to_text()).as_ref(), Ok(&next));
    Ok(next)
}

fn edited(configuration: &Configuration, old: &str, new: &str) -> Configuration {
    let text = configuration.to_text();
    assert!(text.contains(old), "{old}");
    Configuration::parse(&text.replacen(old, new, 1)).unwrap()
}

fn pause(version: &str, handover: Handover) -> Change {
    Change::Pause(Switch {
        version: version.to_owned(),
        handover,
        max_pause_ms: 120_000,
    })
}

fn body_limit(max_body_bytes: u64) -> Change {
    Change::Http(HttpSettings {
        max_body_bytes,
        ..http()
    })
}

#[test]
fn client_signatures_are_in_the_text_only_while_they_are_on() {
    let off = Configuration::parse(include_str!("../../vectors/epochs/configuration.txt")).unwrap();
    assert!(!off.http().client_signatures && !off.to_text().contains("client-signatures"));
    let change = Change::Http(HttpSettings {
        client_signatures: true,
        ..off.http().clone()
    });
    let on = off.successor(change.clone()).unwrap();
    assert_eq!(off.change_to(&on), Ok(change));
    let text = on.to_text();
    assert!(text.contains(" hosts=wallet.bank client-signatures=on\n"));
    assert!(Configuration::parse(&text.replace("=on\n", "=off\n")).is_err());
}

#[test]
fn enough_members_must_stay() {
    let overlap = |kept, needed| Some(Error::Overlap { kept, needed });
    let cases: [(_, _, &[usize], _); 12] = [
        ((4, 1), (4, 1), &[], None),
        ((4, 1), (4, 1), &[2], None),
        ((4, 1), (4, 1), &[1, 2], overlap(2, 3)),
        ((4, 1), (7, 2), &[], None),
        ((4, 1), (7, 2), &[0], None),
        ((7, 2), (4, 1), &[], None),
        ((7, 2), (4, 1), &[3], overlap(3, 4)),
        ((7, 2), (7, 2), &[0, 6], None),
        ((7, 2), (7, 2), &[0, 3, 6], overlap(4, 5)),
        ((10, 3), (4, 1), &[], overlap(4, 5)),
        ((10, 3), (7, 2), &[], None),
        ((1, 0), (4, 1), &[], None),
    ];
    for (from, (n, f), replaced, expected) in cases {
        let current = initial(from.0, from.1);
        let result = after(&current, &resized(&current, n, f, replaced));
        assert_eq!(result.err(), expected, "{from:?} to {n}, {replaced:?}");
    }
}

#[test]
fn replaced_and_added_members_are_joining() {
    let current = initial(4, 1);
    let next = after(&current, &resized(&current, 5, 1, &[2])).unwrap();
    let joining: Vec<u8> = current.joining(&next).iter().map(|it| it.id.0).collect();
    assert_eq!(joining, [2, 4]);
    assert!(current.keeps(ReplicaId(3), &next) && !current.keeps(ReplicaId(9), &next));
}

#[test]
fn a_membership_is_the_next_epoch_of_the_same_service() {
    let (current, other) = (initial(4, 1), ServiceName::parse("a.b.example").unwrap());
    let foreign = Membership::new(other, 1, 1, 3, members(1, 4, 1, 3).members().to_vec());
    for membership in [members(0, 4, 1, 3), members(2, 4, 1, 3), foreign.unwrap()] {
        let change = Change::Members(membership, current.seats().to_vec());
        assert_eq!(after(&current, &change), Err(Error::Epoch { expected: 1 }));
    }
}

#[test]
fn incarnations_rise_only_with_new_keys_and_never_fall() {
    let current = initial(4, 1);
    let mut seats = current.seats().to_vec();
    seats[2].incarnation = 1;
    let (old, replica) = (current.membership(), ReplicaId(2));
    let same = Membership::new(old.service().clone(), 1, 1, 3, old.members().to_vec());
    let reused = Change::Members(same.unwrap(), seats.clone());
    assert_eq!(after(&current, &reused), Err(Error::ReusedKey { replica }));
    let unkeyed = after(&current, &Change::Addresses(seats));
    assert_eq!(unkeyed, Err(Error::Epoch { expected: 1 }));
    let next = after(&current, &resized(&current, 4, 1, &[2])).unwrap();
    let back = Change::Members(members(2, 4, 1, 3), current.seats().to_vec());
    assert_eq!(after(&next, &back), Err(Error::Incarnation { replica }));
}

#[test]
fn a_proof_must_have_room_for_the_quorum() {
    let current = initial(22, 7);
    assert!(after(&current, &resized(&current, 22, 7, &[])).is_ok());
    let grown = after(&current, &resized(&current, 23, 7, &[]));
    assert_eq!(grown, Err(Error::TooLarge { needed: 16 }));
}

/// Adoption: the version never falls.
#[test]
fn addresses_and_settings_change_within_an_epoch() {
    let current = initial(4, 1);
    let moved = |address: &str| {
        let mut seats = vec![Seat::default(); 4];
        seats[1].address = Some(address.to_owned());
        Change::Addresses(seats)
    };
    for change in [moved("[::1]:15081"), body_limit(1 << 30)] {
        let next = after(&current, &change).unwrap();
        assert_eq!(next.membership(), current.membership());
        assert_eq!(after(&next, &change), Err(Error::Unchanged));
    }
    let invalid = [moved("r1"), moved("r1:0"), moved("a b:1"), body_limit(0)];
    for change in invalid {
        let result = after(&current, &change);
        assert!(matches!(result, Err(Error::Text(_))), "{change:?}");
    }
    let older = Change::Http(HttpSettings {
        behavior: 1,
        ..http()
    });
    assert_eq!(after(&current, &older), Err(Error::Behavior));
}

#[test]
fn a_pause_ends_with_either_version_and_allows_nothing_else() {
    let (current, snapshot) = (initial(4, 1), Some(Digest::of(b"state")));
    for change in [Change::Abort, Change::Resume(None)] {
        assert_eq!(after(&current, &change), Err(Error::NotPaused));
    }
    let same = pause("initial", Handover::Nothing);
    assert_eq!(after(&current, &same), Err(Error::Unchanged));
    for (handover, right, wrong) in [
        (Handover::Snapshot, snapshot, None),
        (Handover::Replay, None, snapshot),
        (Handover::Nothing, None, snapshot),
    ] {
        let paused = after(&current, &pause("v2", handover)).unwrap();
        let rotation = resized(&paused, 4, 1, &[]);
        for other in [body_limit(9), pause("v3", handover), rotation] {
            assert_eq!(after(&paused, &other), Err(Error::Paused));
        }
        assert_eq!(after(&paused, &Change::Resume(wrong)), Err(Error::Snapshot));
        assert_eq!(after(&paused, &Change::Abort).unwrap().app(), "initial");
        let resumed = after(&paused, &Change::Resume(right)).unwrap();
        assert_eq!((resumed.app(), resumed.snapshot()), ("v2", right));
        assert_eq!(after(&resumed, &body_limit(9)).unwrap().snapshot(), None);
    }
}

#[test]
fn a_successor_names_its_predecessor_and_changes_one_thing() {
    let current = initial(4, 1);
    let next = after(&current, &resized(&current, 4, 1, &[])).unwrap();
    let (previous, other) = (current.digest().to_base64(), Digest::of(b"").to_base64());
    let stale = Error::Predecessor { current: 0 };
    for (old, new, expected) in [
        ("number 1", "number 2", stale.clone()),
        (previous.as_str(), other.as_str(), stale.clone()),
        ("wallet.bank\nmember", "other.bank\nmember", stale),
        ("app initial", "app v2", Error::Mixed),
        ("max-body=1048576", "max-body=9", Error::Mixed),
        ("switch -", "switch v2 replay 1000", Error::Mixed),
        ("snapshot -", &format!("snapshot {other}"), Error::Mixed),
    ] {
        let result = current.change_to(&edited(&next, old, new));
        assert_eq!(result, Err(expected), "{new}");
    }
    let limited = after(&current, &body_limit(9)).unwrap();
    let idle = edited(&limited, "max-body=9", "max-body=1048576");
    assert_eq!(current.change_to(&idle), Err(Error::Unchanged));
    let unpaused = edited(&idle, "app initial", "app v2");
    assert_eq!(current.change_to(&unpaused), Err(Error::NotPaused));
}

#[test]
fn the_last_pause_can_still_end() {
    let first = after(&initial(4, 1), &body_limit(9)).unwrap();
    let number = format!("number {}", MAX_RECONFIGURATIONS - 1);
    let late = edited(&first, "number 1", &number);
    let paused = after(&late, &pause("v2", Handover::Nothing)).unwrap();
    let last = after(&paused, &Change::Abort).unwrap();
    assert_eq!(after(&last, &body_limit(10)), Err(Error::TooMany));
}

#[test]
fn a_chain_finds_the_configuration_of_a_sequence_and_the_end_of_an_epoch() {
    let mut history = History::new(members(0, 4, 1, 3));
    let proofs = [
        history.change(body_limit(9)),
        history.resize(7, 2, &[]),
        history.resize(4, 1, &[]),
    ];
    // The first proof corrects the settings that the chain starts with.
    let mut assumed = http();
    assumed.hosts.clear();
    let mut chain = Chain::new(members(0, 4, 1, 3), assumed);
    for proof in &proofs {
        chain.extend(proof.clone()).unwrap();
    }
    assert_eq!(*chain.current(), history.configuration);
    assert_eq!((chain.start(), chain.at(1).http()), (7, &http()));
    let numbers = [4, 5, 6, 7, 8].map(|sequence| chain.at(sequence).number());
    assert_eq!(numbers, [0, 0, 1, 2, 3]);
    let ends = [5, 6, 8].map(|sequence| chain.end_of(sequence).map(|it| it.proof().clone()));
    assert_eq!(ends, [0, 1, 3].map(|it| proofs.get(it).cloned()));
    let ends = [0, 1, 2].map(|epoch| chain.end_of_epoch(epoch).map(|it| it.proof().clone()));
    assert_eq!(ends, [1, 2, 3].map(|it| proofs.get(it).cloned()));
}

#[test]
fn a_chain_refuses_skipped_replayed_and_invalid_steps_unchanged() {
    let mut history = History::new(members(0, 4, 1, 3));
    let mut chain = Chain::new(members(0, 4, 1, 3), http());
    let first = history.change(body_limit(9));
    chain.extend(first.clone()).unwrap();
    let next = history.configuration.successor(body_limit(10)).unwrap();
    let mixed = edited(&next, "app initial", "app v2").to_text();
    let mixed = history.clone().order(&mixed);
    history.change(body_limit(10));
    let skipped = history.resize(4, 1, &[]);
    let (before, stale) = (chain.clone(), Error::Predecessor { current: 1 });
    for (proof, error) in [
        (first, stale.clone()),
        (skipped, stale),
        (mixed, Error::Mixed),
    ] {
        assert_eq!(chain.extend(proof), Err(ChainError::Succession(error)));
        assert_eq!(chain, before);
    }
}

#[test]
fn a_chain_requires_the_order_quorum_where_clients_need_fewer() {
    let mut history = History::new(members(0, 6, 1, 3));
    let whole = history.change(body_limit(9));
    let mut short = TlogProof::parse(&whole.to_text()).unwrap();
    short.note.signatures.pop();
    let short = Reconfiguration::parse(&short.to_text()).unwrap();
    let mut chain = Chain::new(members(0, 6, 1, 3), http());
    let (found, needed) = (3, 4);
    let error = ReconfigurationError::Quorum { found, needed };
    assert_eq!(chain.extend(short), Err(error.into()));
    assert_eq!(chain.extend(whole), Ok(()));
}

fn random_change(random: &mut fastrand::Rng, current: &Configuration) -> Change {
    let handovers = [Handover::Nothing, Handover::Snapshot, Handover::Replay];
    match random.u8(..8) {
        0 => body_limit(random.u64(..3)),
        1 => pause(
            &format!("v{}", random.u8(..3)),
            handovers[random.usize(..3)],
        ),
        2 => Change::Resume(random.bool().then(|| Digest::of(b"state"))),
        3 => Change::Abort,
        _ => {
            let f = random.u8(..3);
            let n = 3 * f + 1 + random.u8(..3);
            let replaced: Vec<usize> = (0..n.into()).filter(|_| random.u8(..6) == 0).collect();
            resized(current, n, f, &replaced)
        }
    }
}

/// Of any q old members, more stay than may be faulty on both sides of the change.
#[test]
fn random_changes_keep_a_correct_member_and_form_a_chain() {
    let (mut accepted, mut refused) = (0, 0);
    for seed in 0..8 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut history = History::new(members(0, 4, 1, 3));
        let mut chain = Chain::new(members(0, 4, 1, 3), http());
        for _ in 0..25 {
            let current = history.configuration.clone();
            let change = random_change(&mut random, &current);
            let Ok(next) = after(&current, &change) else {
                refused += 1;
                continue;
            };
            let (old, new) = (current.membership(), next.membership());
            let leaving = old.ids().filter(|id| !current.keeps(*id, &next)).count();
            let bound = leaving + old.f().min(new.f());
            assert!(old.order_quorum() > bound, "seed {seed}");
            chain.extend(history.change(change)).unwrap();
            assert_eq!(*chain.current(), next, "seed {seed}");
            accepted += 1;
        }
    }
    assert!(accepted > 40 && refused > 40, "{accepted}, {refused}");
}
