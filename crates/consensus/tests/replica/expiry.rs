//! Rule 11 after a key's expiry: from behavior version 4 on, a key that has a call gets no 408.
//!
//! A twin is another request under the key of a call. An auditor judges each log again.
//!
//! Old data: each case also runs in an earlier version, whose logs audits and replays judge as before.

use byzantine_behavior::LATEST;
use byzantine_consensus::{
    Found, Judge, Judgement, LedgerState, Members, Misjudgement, Request, Sequence,
};
use byzantine_proof::{HttpSettings, SecretKey};

use crate::group::{ALL, Group, MINUTE, TIMEOUT, post};

const GRACE: u64 = 10 * MINUTE;

/// The status of a late twin in each version.
const VERSIONS: [(u32, u16); 2] = [(3, 408), (LATEST, 422)];

fn of_version(behavior: u32) -> Group {
    Group::starting_with(|http| HttpSettings { behavior, ..http })
}

/// A write whose key expires in so many milliseconds, and its twin.
fn twins(group: &Group, milliseconds: u64) -> [Request; 2] {
    let key = format!("until-{}-a", group.time().unix.0 + milliseconds);
    ["/pay", "/pay?again"].map(|target| post(&key, target))
}

fn ask(group: &mut Group, request: &Request) {
    group.submit(1, request);
    group.stabilize();
}

/// Judges the log of replica 0, which began with these members and was reconfigured once at most.
fn audit(group: &Group, first: Members) -> Result<Vec<Judgement>, Misjudgement> {
    let mut judge = Judge::new(group.config.clone(), first, &LedgerState::default());
    let mut judgements = Vec::new();
    for settled in &group.nodes[0].host.ledger.sequences {
        let execution = judge.judge(settled, &mut |_, _| Ok(Found::default()))?;
        judgements.extend(execution.items.iter().map(|it| it.judgement));
        if settled.sequence == group.members(0).start() {
            judge.reconfigure(group.config.clone(), group.members(0));
        }
    }
    Ok(judgements)
}

/// All replicas and the auditor have these statuses. Each 422 names the log's first leaf.
#[track_caller]
fn assert_log(group: &Group, first: Members, statuses: &[u16]) {
    let calls = statuses.iter().filter(|it| **it == 200).count();
    for id in group.running() {
        assert_eq!(group.statuses(id), statuses, "replica {id}");
        assert_eq!(group.nodes[id].host.app.calls.len(), calls, "app {id}");
    }
    let judgement = |status: &u16| match status {
        200 => Judgement::Call(1),
        408 => Judgement::Late,
        _ => Judgement::Reused(Sequence(1), 0),
    };
    let expected = statuses.iter().map(judgement).collect();
    assert_eq!(audit(group, first), Ok(expected));
}

#[test]
fn a_late_twin_gets_a_408_only_before_version_4() {
    for (version, late) in [(1, 408), (2, 408), (3, 408), (4, 422), (LATEST, 422)] {
        for (pause, statuses) in [
            (MINUTE, vec![200, 422]),
            (MINUTE + 1, vec![200, late]),
            (MINUTE + GRACE, vec![200, late]),
            (MINUTE + GRACE + 1, vec![200]),
        ] {
            let mut group = of_version(version);
            let [write, twin] = twins(&group, MINUTE);
            ask(&mut group, &write);
            group.jump(pause);
            ask(&mut group, &twin);
            ask(&mut group, &write);
            assert_log(&group, group.members(0), &statuses);
        }
    }
}

#[test]
fn an_expired_key_without_a_call_gets_a_408_for_each_request() {
    for version in [3, LATEST] {
        let mut group = of_version(version);
        let requests = twins(&group, MINUTE);
        group.jump(2 * MINUTE);
        for request in &requests {
            ask(&mut group, request);
        }
        assert_log(&group, group.members(0), &[408, 408]);
    }
}

#[test]
fn a_read_keeps_the_408_from_its_key_only_until_it_is_forgotten() {
    for (version, late) in VERSIONS {
        for (pause, status) in [(GRACE, late), (GRACE + 1, 408)] {
            let mut group = of_version(version);
            let [mut read, twin] = twins(&group, MINUTE);
            read.method = "GET".into();
            ask(&mut group, &read);
            group.jump(pause);
            ask(&mut group, &twin);
            assert_log(&group, group.members(0), &[200, status]);
        }
    }
}

#[test]
fn a_call_before_the_adoption_of_version_4_counts_after_it() {
    for (version, late) in VERSIONS {
        let mut group = of_version(2);
        let (first, [write, twin]) = (group.members(0), twins(&group, MINUTE));
        ask(&mut group, &write);
        group.jump(2 * MINUTE);
        ask(&mut group, &post(&write.key, "/before"));
        group.reconfigure(&group.with_behavior(version));
        ask(&mut group, &twin);
        assert_log(&group, first, &[200, 408, late]);
    }
}

#[test]
fn a_call_after_the_adoption_of_version_4_counts_too() {
    let mut group = of_version(3);
    let first = group.members(0);
    group.reconfigure(&group.with_behavior(LATEST));
    let [write, twin] = twins(&group, MINUTE);
    ask(&mut group, &write);
    group.jump(2 * MINUTE);
    ask(&mut group, &twin);
    assert_eq!(group.statuses(1), [200, 422]);
    let judgements = audit(&group, first).unwrap();
    assert!(matches!(
        judgements[..],
        [Judgement::Call(1), Judgement::Reused(_, 0)]
    ));
}

#[test]
fn a_write_that_is_signed_again_after_a_key_rotation_is_a_twin() {
    for (behavior, late) in VERSIONS {
        let mut group = Group::starting_with(|http| HttpSettings {
            behavior,
            client_signatures: true,
            ..http
        });
        let (first, [write, _]) = (group.members(0), twins(&group, MINUTE));
        let sign_and_ask = |group: &mut Group| {
            let origin = group.configuration().membership().origin();
            let signed = write.signed(&SecretKey::from_seed(&[7; 32]), origin);
            ask(group, &signed.unwrap());
        };
        sign_and_ask(&mut group);
        group.reconfigure(&group.other_members(4));
        group.jump(2 * MINUTE);
        sign_and_ask(&mut group);
        assert_log(&group, first, &[200, late]);
    }
}

#[test]
fn a_call_counts_before_it_is_certified() {
    for (version, late) in VERSIONS {
        let mut group = of_version(version);
        let [write, twin] = twins(&group, 100);
        group.network.withhold("ATTEST", ALL);
        ask(&mut group, &write);
        group.jump(101);
        ask(&mut group, &twin);
        assert_eq!(
            (group.committed(), group.certified()),
            (vec![2; 4], vec![0; 4])
        );
        group.network.heal();
        group.advance(TIMEOUT);
        assert_log(&group, group.members(0), &[200, late]);
    }
}

#[test]
fn a_call_counts_after_all_have_lost_power() {
    for (version, late) in VERSIONS {
        let mut group = of_version(version);
        let [write, twin] = twins(&group, MINUTE);
        ask(&mut group, &write);
        group.reboot(ALL);
        group.advance(TIMEOUT);
        group.jump(2 * MINUTE);
        ask(&mut group, &twin);
        assert_log(&group, group.members(0), &[200, late]);
    }
}

#[test]
fn a_call_counts_at_a_replica_that_missed_it() {
    for (version, late) in VERSIONS {
        let mut group = of_version(version);
        let [write, twin] = twins(&group, MINUTE);
        group.network.isolate(3);
        ask(&mut group, &write);
        group.network.heal();
        group.advance(2 * TIMEOUT);
        // No quorum is left without replica 3.
        group.crash(2);
        group.jump(2 * MINUTE);
        ask(&mut group, &twin);
        assert_log(&group, group.members(0), &[200, late]);
    }
}

#[test]
fn an_auditor_objects_to_the_leaf_of_the_other_version() {
    let (late, reused) = ("a 408 (key expired)", "a 422 (key reused)");
    for (version, other, certified, expected) in
        [(3, LATEST, late, reused), (LATEST, 3, reused, late)]
    {
        let mut group = of_version(version);
        let [write, twin] = twins(&group, MINUTE);
        ask(&mut group, &write);
        group.jump(2 * MINUTE);
        ask(&mut group, &twin);
        let objection = Misjudgement::Leaf {
            index: 0,
            request: Some(twin.identity()),
            certified,
            expected,
        };
        assert_eq!(audit(&group, of_version(other).members(0)), Err(objection));
    }
}
