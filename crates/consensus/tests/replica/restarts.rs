//! What a replica knows, and may say, after a kill or a power cut: rules 29 and 30.

use byzantine_consensus::{Event, Frame, Reason};

use crate::group::forge::received;
use crate::group::{ALL, BACKUPS, Group, TIMEOUT, millis};

#[test]
fn a_primary_that_loses_power_while_it_syncs_its_view_opens_it_once() {
    let mut group = Group::new(7, 2, 8);
    group.network.isolate(1);
    let left = |group: &mut Group, ids: [usize; 5]| {
        let frame = |id| Frame::ViewChange(Box::new(group.sign(id, group.view_change(1))));
        let events = ids.map(|id| received(id, frame(id)));
        group.handle_all(1, events.to_vec());
        group.said(1, "NEW-VIEW").len()
    };
    group.nodes[1].host.fails_sync = true;
    assert_eq!(left(&mut group, [0, 2, 3, 4, 5]), 0, "not before the sync");
    group.reboot(&[1]);
    assert_eq!(left(&mut group, [0, 2, 3, 4, 6]), 1);
    group.reboot(&[1]);
    assert_eq!(left(&mut group, [2, 3, 4, 5, 6]), 1, "it sits out the view");
}

/// Replica 1 agrees to a batch and is restarted; then the primary shows it another.
fn agrees_twice(restart: fn(&mut Group)) -> bool {
    let mut group = Group::of_four();
    group.crash(0);
    let first = group.propose_new(0, &[1], 1);
    assert!(group.agreed(1, first));
    restart(&mut group);
    let second = group.propose_new(0, &[1], 1);
    group.agreed(1, second)
}

#[test]
fn no_second_prepare_follows_a_power_cut_and_a_kill() {
    assert!(!agrees_twice(|group| {
        group.reboot(&[1]);
        group.kill(1);
        group.start(1);
    }));
}

#[test]
fn no_second_prepare_follows_a_failed_sync() {
    assert!(!agrees_twice(|group| {
        group.nodes[1].host.fails_sync = true;
        group.end_view(0, &[1]);
        assert!(group.nodes[1].replica.is_none());
        group.start(1);
    }));
}

#[test]
fn no_second_prepare_follows_a_renewed_journal() {
    assert!(!agrees_twice(|group| {
        group.handle(1, Event::Renew);
        group.reboot(&[1]);
    }));
}

#[test]
fn a_primary_that_lost_power_after_its_first_proposal_sits_out_view_0() {
    let mut group = Group::of_four();
    group.network.isolate(0);
    group.serve(0, 1);
    group.reboot(&[0]);
    group.serve(0, 1);
    assert!(group.standing(0).sits_out);
    assert_eq!(group.said(0, "PRE-PREPARE").len(), 1);
}

#[test]
fn a_view_that_is_left_in_the_turn_that_renews_the_journal_stays_left() {
    let mut group = Group::of_four();
    let left = Frame::ViewChange(Box::new(group.sign(3, group.view_change(1))));
    let submitted = Event::Submitted(vec![group.new_request()]);
    group.handle_all(0, vec![Event::Renew, submitted, received(3, left)]);
    group.reboot(&[0]);
    assert_eq!((group.views()[0], group.standing(0).sits_out), (1, true));
}

#[test]
fn two_restarts_in_one_view_end_it_at_once_and_no_other() {
    let mut group = Group::of_four();
    for (id, view) in [(3, 0), (2, 1)] {
        group.kill(id);
        group.start(id);
        group.serve(1, 1);
        assert_eq!(group.views(), [view; 4]);
    }
    group.advance(3 * TIMEOUT);
    assert_eq!((group.views(), group.calls()), (vec![1; 4], vec![2; 4]));
}

#[test]
fn a_primary_that_shuts_down_hands_over_at_once() {
    let mut group = Group::of_four();
    group.handle(0, Event::ShuttingDown);
    group.stabilize();
    assert_eq!(
        (group.views(), group.reasons(1)),
        (vec![1; 4], vec![Reason::Restart])
    );
}

#[test]
fn a_certificate_that_comes_in_the_turn_that_renews_the_journal_keeps_its_batch() {
    let mut group = Group::of_four();
    group.network.withhold("ATTEST", ALL);
    group.serve(1, 1);
    group.handle_all(2, [vec![Event::Renew], group.replay(2, "ATTEST")].concat());
    group.reboot(&[2]);
    assert_eq!(group.statuses(2), [200]);
    assert_eq!(group.nodes[2].host.ledger.sequences[0].requests.len(), 1);
}

#[test]
fn a_renewed_journal_keeps_what_a_replica_cannot_put_into_its_ledger_yet() {
    let mut group = Group::of_four();
    group.pause(&[2], true);
    group.network.withhold("ENTRIES", ALL);
    group.serve(1, 1);
    group.network.isolate(2);
    group.handle(2, Event::Renew);
    group.reboot(&[2]);
    group.pause(&[2], false);
    group.stabilize();
    assert_eq!(group.calls(), [1; 4]);
}

/// The referee sees to it that no vote and no certified answer changes meanwhile.
#[test]
fn all_may_lose_power_at_any_moment_with_or_without_a_renewal_or_a_dispute() {
    for (moment, odd, renewed) in (0..64).map(|bits| (bits >> 2, bits & 1 == 1, bits & 2 == 2)) {
        println!("after {moment} ms, odd: {odd}, renewed: {renewed}");
        let mut group = Group::new(4, 1, 4);
        (group.network.latency, group.network.jitter) = (millis(1), millis(1));
        group.odd(ALL, odd);
        let request = group.new_request();
        group.submit(1, &request);
        group.advance(moment);
        for id in ALL.iter().filter(|_| renewed) {
            group.handle(*id, Event::Renew);
        }
        group.crash(0);
        group.reboot(BACKUPS);
        group.submit(2, &request);
        group.advance(5 * TIMEOUT);
        assert_eq!(group.statuses(2), [if odd { 502 } else { 200 }]);
        assert_eq!(group.calls(), [1; 3]);
        group.assert_at_rest();
    }
}

#[test]
fn no_binding_vote_leaves_before_its_sync() {
    for (cause, vote) in [
        ("PREPARE", "COMMIT"),
        ("COMMIT", "RESULT"),
        ("RESULT", "ATTEST"),
        ("RESULT", "PROMISE"),
    ] {
        let mut group = Group::of_four();
        group.odd(ALL, vote == "PROMISE");
        group.network.withhold(cause, ALL);
        group.serve(0, 1);
        group.nodes[1].host.fails_sync = true;
        group.handle_all(1, group.replay(1, cause));
        group.stabilize();
        assert!(group.nodes[1].replica.is_none(), "{vote} needs a sync");
        assert_eq!(group.said(1, vote), []);
    }
}

/// Runs `more` sequences behind sequence 1, and then shows one replica alone the certificate of 1.
///
/// If a vote relied on that certificate, and a power cut took it, a liar could keep the only other
/// copy. The window would move back, and have no place for the RESOLVE that a dispute needs.
fn with_unsynced_certificate(id: usize, more: u64, odd: bool) -> Group {
    let mut group = Group::new(4, 1, 4);
    group.network.lose(|it| it.is("ATTEST") || it.is("PROMISE"));
    group.serve(0, 1);
    let certificate = group.replay(id, "ATTEST");
    group.odd(ALL, odd);
    group.serve(0, more);
    group.network.isolate(id);
    group.handle_all(id, certificate);
    assert_eq!(group.certified()[id], 1);
    group
}

fn keeps_certificate(mut group: Group, id: usize) -> bool {
    group.reboot(&[id]);
    group.certified()[id] == 1
}

#[test]
fn a_certificate_on_which_no_vote_relies_is_not_synced() {
    let mut group = with_unsynced_certificate(1, 1, false);
    let vote = group.propose_new(0, &[1], 3);
    assert!(group.agreed(1, vote) && !keeps_certificate(group, 1));
}

#[test]
fn a_vote_for_what_is_the_windows_last_place_on_disk_syncs_the_certificate() {
    let mut group = with_unsynced_certificate(1, 2, false);
    let vote = group.propose_new(0, &[1], 4);
    assert!(group.agreed(1, vote) && keeps_certificate(group, 1));

    let mut group = with_unsynced_certificate(0, 2, false);
    group.serve(0, 1);
    assert!(group.said(0, "PRE-PREPARE").len() == 4 && keeps_certificate(group, 0));
}

#[test]
fn a_vote_for_a_resolve_that_leaves_out_what_is_certified_syncs_the_certificate() {
    let mut group = with_unsynced_certificate(1, 1, true);
    let vote = group.propose_resolve(&[1], 3, vec![group.promised(BACKUPS, 2)]);
    assert!(group.agreed(1, vote) && keeps_certificate(group, 1));

    let mut group = with_unsynced_certificate(0, 1, true);
    group.handle_all(0, group.replay(0, "PROMISE"));
    assert!(group.said(0, "PRE-PREPARE").len() == 3 && keeps_certificate(group, 0));
}
