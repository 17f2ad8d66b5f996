//! A replica begins at a certificate, and judges nothing until the keys before it have expired: rules
//! 64 and 65.

use byzantine_consensus::{
    CheckpointCertificate, Event, Frame, LedgerState, Request, Sequence, UnixMillis,
};

use crate::group::{ALL, DAY, Group, MINUTE, Sent, TIMEOUT, millis, post};
use crate::proofs::CERTIFICATE_FLAWS;

fn ends(group: &Group) -> &[LedgerState] {
    &group.nodes[0].host.ledger.ends
}

fn certificate(group: &Group, sequence: u64) -> CheckpointCertificate {
    let end = ends(group).iter().find(|it| it.sequence.0 == sequence);
    end.unwrap().checkpoint.clone().unwrap()
}

/// Three replicas have executed a write, and the `joiner` begins at its certificate. It waits for so
/// many milliseconds of agreed time.
fn joined(joiner: usize, wait: Option<u64>) -> (Group, Request, Option<UnixMillis>) {
    let (mut group, write) = (Group::of_four(), post("once", "/"));
    group.crash(joiner);
    group.submit(0, &write);
    group.stabilize();
    let anchor = LedgerState::proved(certificate(&group, 1), &group.members(joiner)).unwrap();
    let expiry = wait.map(|it| anchor.time.after(millis(it)));
    group.join_at(joiner, anchor, expiry);
    (group, write, expiry)
}

/// The sequences for which a replica has sent a RESULT.
fn judged(group: &Group, id: usize) -> Vec<u64> {
    let sequence = |frame| match frame {
        Frame::Result(it) => it.body.sequence.0,
        _ => unreachable!("it is a RESULT"),
    };
    group.said(id, "RESULT").into_iter().map(sequence).collect()
}

#[test]
fn a_certificate_of_any_size_and_configuration_gives_the_end_of_its_log() {
    let mut group = Group::of_four();
    for round in 0..17 {
        let successors = [group.other_settings(), group.other_members(4)];
        group.reconfigure(&successors[round % 2]);
    }
    for count in 1..=12 {
        let requests = (0..count).map(|_| group.new_request()).collect();
        group.handle(0, Event::Submitted(requests));
        group.advance(7);
    }
    let sizes = ends(&group).iter().map(|it| it.frontier.size());
    assert!(sizes.take(34).eq(1..=34));
    assert_eq!(ends(&group).last().unwrap().ordinal, 78);
    for end in ends(&group) {
        let certificate = end.checkpoint.clone().unwrap();
        assert_eq!(LedgerState::stored(certificate.clone()).as_ref(), Some(end));
        let proved = LedgerState::proved(certificate, &group.members(3));
        assert_eq!(proved.as_ref(), Some(end));
    }
}

#[test]
fn an_altered_certificate_is_no_anchor_and_a_stored_one_must_still_fit_its_root() {
    let mut group = Group::of_four();
    group.serve(0, 3);
    let verdicts = |flaw: fn(&mut CheckpointCertificate)| {
        let mut altered = certificate(&group, 3);
        flaw(&mut altered);
        let proved = LedgerState::proved(altered.clone(), &group.members(3));
        (proved.is_some(), LedgerState::stored(altered).is_some())
    };
    assert_eq!(verdicts(|_| ()), (true, true));
    let (of_cosignatures, of_trees) = CERTIFICATE_FLAWS.split_at(5);
    for flaw in of_cosignatures {
        assert_eq!(verdicts(*flaw), (false, true));
    }
    for flaw in of_trees {
        assert_eq!(verdicts(*flaw), (false, false));
    }
    assert_eq!(verdicts(|it| it.path.reverse()), (false, false));
    let earlier = |it: &mut CheckpointCertificate| {
        it.batch_leaf = it.batch_leaf.replace("1700000", "1600000");
    };
    assert_eq!(verdicts(earlier), (false, false));
}

#[test]
fn an_anchor_needs_the_keys_of_the_configuration_that_ordered_it() {
    let rotated_after = |requests| {
        let mut group = Group::of_four();
        group.serve(0, requests);
        group.reconfigure(&group.other_members(4));
        group.serve(0, 6 - requests);
        group
    };
    let (early, late) = (rotated_after(1), rotated_after(4));
    let accepted = |of: &Group, by: &Group| -> Vec<u64> {
        let is_valid =
            |at: &u64| LedgerState::proved(certificate(of, *at), &by.members(3)).is_some();
        (1..=8).filter(is_valid).collect()
    };
    assert_eq!(accepted(&early, &early), [1, 2, 3, 4, 5, 6, 7, 8]);
    assert_eq!(
        accepted(&early, &late),
        [1, 2, 6, 7, 8],
        "new keys, too early"
    );
    assert_eq!(
        accepted(&late, &early),
        [1, 2, 6, 7, 8],
        "old keys, too late"
    );
    assert_eq!(accepted(&early, &Group::of_four()), [1, 2]);
}

#[test]
fn a_retry_that_commits_during_the_wait_is_not_executed_also_after_a_restart() {
    let retried = |wait| {
        let (mut group, write, _) = joined(3, wait);
        let retry = [write];
        group.network.isolate(0);
        group.propose(0, &[1, 2, 3], &group.batch(2, &retry), &retry);
        assert_eq!(group.committed()[1..3], [2, 2]);
        group
    };
    assert_eq!(retried(None).calls(), [1, 1, 1, 2], "it lacks the key");

    let mut group = retried(Some(DAY + 20 * MINUTE));
    group.kill(3);
    group.start(3);
    group.stabilize();
    assert_eq!((group.committed()[3], group.calls()), (1, vec![1; 4]));
    group.network.heal();
    group.advance(4 * TIMEOUT);
    assert_eq!((group.certified(), group.calls()), (vec![2; 4], vec![1; 4]));
    assert_eq!(group.said(3, "ATTEST"), []);
}

#[test]
fn the_wait_ends_once_a_followed_entry_is_past_the_expiry() {
    let (mut group, _, expiry) = joined(3, Some(MINUTE));
    group.jump(MINUTE);
    for sequence in 2..=4 {
        group.serve(0, 1);
        group.advance(TIMEOUT);
        assert_eq!(group.certified(), [sequence; 4]);
    }
    assert_eq!(Some(ends(&group)[1].time), expiry);
    assert_eq!(judged(&group, 3), [4]);

    group.kill(1);
    group.reboot(&[3]);
    group.advance(TIMEOUT);
    group.serve(2, 1);
    group.advance(4 * TIMEOUT);
    assert_eq!((group.certified(), group.calls()), (vec![5; 3], vec![5; 3]));
}

#[test]
fn a_journal_with_votes_beyond_the_anchor_is_kept_and_starts_nothing() {
    for has_dispute in [false, true] {
        let mut group = Group::of_four();
        let is_lost = |it: &Sent| it.to == 3 && (it.is("ATTEST") || it.is("ENTRIES"));
        group.network.lose(is_lost);
        group.serve(0, 2);
        group.odd(ALL, has_dispute);
        group.serve(0, 1);
        group.advance(TIMEOUT);
        let last = group.certified()[0];
        assert_eq!((group.committed()[3], group.certified()[3]), (last, 0));

        let anchor = LedgerState::stored(certificate(&group, 1)).unwrap();
        let expiry = anchor.time.after(millis(DAY));
        group.adopt(3, anchor, Some(expiry));
        group.handle_all(3, group.replay(3, "ATTEST"));
        group.advance(TIMEOUT);
        assert_eq!(group.committed()[3], 1);
        group.network.heal();
        group.advance(TIMEOUT);
        assert_eq!(
            (group.certified(), group.calls()),
            (vec![last; 4], vec![3; 4])
        );
        group.assert_at_rest();
    }
}

#[test]
fn the_own_clock_does_not_end_the_wait() {
    let (mut group, ..) = joined(3, Some(MINUTE));
    group.jump(DAY);
    group.serve(0, 1);
    assert_eq!(group.committed(), [2, 2, 2, 1]);
}

#[test]
fn a_replica_that_waits_executes_nothing_tentatively() {
    let (mut group, ..) = joined(3, Some(MINUTE));
    for node in &mut group.nodes {
        node.host.harmless = Some("/");
    }
    let mut offered_after = |milliseconds| {
        group.jump(milliseconds);
        group.serve(0, 1);
        group.advance(TIMEOUT);
        [2, 3].map(|id| group.nodes[id].host.app.offered.len())
    };
    assert_eq!(
        [0, MINUTE, 0].map(&mut offered_after),
        [[1, 0], [2, 0], [3, 1]]
    );
}

#[test]
fn a_primary_that_waits_orders_requests_and_a_retry_that_it_proposes_makes_no_leaf() {
    let (mut group, write, _) = joined(1, Some(DAY + 20 * MINUTE));
    group.end_view(0, ALL);
    group.submit(1, &write);
    group.advance(TIMEOUT);
    assert_eq!((group.certified(), group.calls()), (vec![2; 4], vec![1; 4]));
    for _ in 0..40 {
        group.serve(2, 1);
        group.advance(50);
    }
    group.advance(TIMEOUT);
    group.assert_at_rest();
    assert_eq!((group.views(), group.calls()), (vec![1; 4], vec![41; 4]));
    assert_eq!(judged(&group, 1), [0; 0]);
    assert_eq!(
        group.nodes[1].host.ledger.sequences[0].sequence,
        Sequence(2)
    );
}
