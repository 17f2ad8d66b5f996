//! When a primary is left, and what the next one has to do: rules 24, 25, 27 and 28.

use byzantine_consensus::limits::{INLINE_BYTES, STARVATION};
use byzantine_consensus::{
    Batch, Body, Frame, Give, Reason, Rejection, Request, Sequence, ViewChange,
};

use crate::group::forge::vote;
use crate::group::{ALL, BACKUPS, Group, TIMEOUT, millis};

/// The backups of view 1.
const OTHERS: [usize; 3] = [0, 2, 3];

#[test]
fn a_primary_that_skips_a_sequence_is_left_however_much_else_commits() {
    let mut group = Group::of_four();
    group.crash(0);
    for sequence in [1, 3, 4, 5, 6, 7] {
        assert_eq!(group.reasons(1), []);
        group.propose_new(0, BACKUPS, sequence);
        group.advance(TIMEOUT / 5 + 1);
    }
    assert_eq!(
        (group.views(), group.reasons(1)),
        (vec![1; 3], vec![Reason::Sequence])
    );
    assert_eq!((group.certified(), group.calls()), (vec![7; 3], vec![6; 3]));
}

/// Sequence 1 has committed at replica 0 alone, and a liar has opened view 1.
fn with_a_demand() -> Group {
    let mut group = Group::of_four();
    group.crash(1);
    group
        .network
        .lose(|it| it.to != 0 && matches!(it.frame, Frame::Commit(vote) if vote.view.0 == 0));
    group.serve(0, 1);
    assert_eq!(group.committed(), [1, 0, 0]);
    group.end_view(0, &OTHERS);
    group.open_view(1, OTHERS);
    group
}

#[test]
fn a_replica_suspects_a_primary_that_leaves_out_what_committed_here_alone() {
    let mut group = with_a_demand();
    for sequence in 2..6 {
        group.propose_new(1, &OTHERS, sequence);
        group.advance(TIMEOUT / 2 + 1);
    }
    assert_eq!(group.reasons(0).first(), Some(&Reason::Sequence));
    assert_eq!(group.views(), [2; 3]);
    assert!(group.certified().iter().all(|certified| *certified > 1));
}

#[test]
fn no_other_batch_takes_the_place_of_one_that_is_demanded() {
    let mut group = with_a_demand();
    let empty = Batch::empty(Sequence(1));
    assert_eq!(
        group.rejection(1, 2, &group.pre_prepare(1, &empty)),
        Some(Rejection::NotReproposed)
    );
    let fresh = group.propose_new(1, &[3], 1);
    assert!(!group.agreed(2, vote(1, &empty)) && !group.agreed(3, fresh));
}

#[test]
fn a_replica_that_is_behind_agrees_to_nothing_below_the_certificate_of_its_view() {
    let mut group = Group::of_four();
    group.serve(0, 8);
    group.network.isolate(2);
    group.serve(0, 2);
    group.crash(1);
    group.end_view(0, &OTHERS);
    group.open_view(1, OTHERS);
    assert_eq!(group.certified(), [10, 8, 10]);
    for sequence in [9, 10, 11] {
        let vote = group.propose_new(1, &OTHERS, sequence);
        assert_eq!(OTHERS.map(|id| group.agreed(id, vote)), [sequence == 11; 3]);
    }
}

#[test]
fn the_proof_of_the_highest_view_is_demanded() {
    let mut group = Group::of_four();
    let requests = [group.new_request()];
    let (older, newer) = (Batch::empty(Sequence(1)), group.batch(1, &requests));
    group.network.lose(|_| true);
    for (id, view, batch) in [(0, 0, &older), (1, 1, &newer)] {
        let prepared = vec![group.prepared(&[0, 1, 3], vote(view, batch))];
        let signed = group.sign(
            id,
            ViewChange {
                prepared,
                ..group.view_change(2)
            },
        );
        group.forge(id, &[2], &Frame::ViewChange(Box::new(signed)));
        group.forge(id, &[2], &Frame::Give(Give::Batch(batch.encode())));
    }
    assert_eq!(group.said(2, "NEW-VIEW"), [], "a body is missing");
    group.forge(
        1,
        &[2],
        &Frame::Give(Give::Bodies(vec![requests[0].encode()])),
    );
    let said = group.said(2, "PRE-PREPARE");
    assert!(matches!(&said[..], [Frame::PrePrepare(it, _)] if it.body == vote(2, &newer)));
}

#[test]
fn a_mute_primary_is_left_after_16_seconds_however_many_views_failed() {
    let mut group = Group::new(7, 2, 8);
    group.network.withhold("PRE-PREPARE", &[0, 1, 2, 3, 4]);
    group.serve(6, 1);
    let lasted = [0, 1, 2, 3, 4].map(|view| {
        group
            .advance_until(20_000, |it| it.views()[6] > view)
            .unwrap()
            .as_secs()
    });
    assert_eq!(lasted, [2, 4, 8, 16, 16]);
    assert_eq!(group.calls(), [1; 7], "the request has not lapsed");
}

#[test]
fn no_view_ends_where_a_liar_gives_each_replica_other_long_requests_and_disks_are_slow() {
    let mut group = Group::of_four();
    group.crash(3);
    group.network.latency = millis(1);
    for id in 0..3 {
        group.nodes[id].host.sync_time = millis(100);
        let body = Body::of(vec![0; INLINE_BYTES].into());
        let long = |_| Request {
            body: body.clone(),
            ..group.new_request()
        };
        let requests: Vec<_> = (0..100).map(long).collect();
        group.forge(3, &[id], &group.requests(&requests));
    }
    group.advance(15 * TIMEOUT);
    assert_eq!((group.views(), group.calls()), (vec![0; 3], vec![300; 3]));
}

#[test]
fn a_primary_that_serves_all_but_one_request_is_left() {
    let mut group = Group::of_four();
    group.crash(0);
    group.serve(1, 1);
    for sequence in 1..=2 * u64::from(STARVATION) {
        assert_eq!(group.views(), [0; 3]);
        group.propose_new(0, BACKUPS, sequence);
        group.advance(TIMEOUT / 2 + 1);
    }
    assert_eq!(
        (group.views(), group.reasons(2)),
        (vec![1; 3], vec![Reason::Request])
    );
    group.assert_at_rest();
}

#[test]
fn a_replica_that_missed_several_views_joins_the_newest() {
    let mut group = Group::of_four();
    group.network.isolate(3);
    (0..2).for_each(|view| group.end_view(view, &[0, 1, 2]));
    group.network.heal();
    group.crash(0);
    group.advance(TIMEOUT / 2);
    group.serve(3, 1);
    assert_eq!((group.views(), group.certified()), (vec![2; 3], vec![1; 3]));
}

#[test]
fn a_replica_sends_no_commit_in_a_view_that_it_left() {
    let mut group = Group::of_four();
    group.network.withhold("PREPARE", ALL);
    group.serve(0, 1);
    group.network.isolate(2);
    group.end_view(0, &[2]);
    group.handle_all(2, group.replay(2, "PREPARE"));
    assert_eq!(group.said(2, "COMMIT"), []);
}
