//! A replica that is behind takes what a certificate proves, and nothing else: rule 32.

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    Entries, Follower, Frame, Give, LedgerState, Rejection, Sequence, Settled,
};

use crate::group::forge::digest;
use crate::group::{ALL, Group, TIMEOUT, post};
use crate::proofs::CERTIFICATE_FLAWS;

/// Six sequences with each kind of leaf, certified at 3 and 6. Replica 3 has missed them.
pub(crate) fn history() -> Group {
    let mut group = Group::of_four();
    group.network.isolate(3);
    group
        .network
        .lose(|it| matches!(it.frame, Frame::Attest(it) if it.sequence.0 % 3 != 0));
    let late = format!("until-{}-a", group.time().unix.0 - 1);
    group.odd(ALL, true);
    for (key, target) in [
        ("a", "/even"),
        ("a", "/"),
        (&late, "/"),
        ("c", "/even"),
        ("b", "/"),
    ] {
        group.submit(0, &post(key, target));
        group.stabilize();
    }
    assert_eq!(group.statuses(0), [200, 422, 408, 200, 502]);
    group
}

fn entries(group: &Group, first: u64, count: u64) -> Entries {
    group.nodes[0].host.ledger.entries(first, count).unwrap()
}

/// Follows a whole ledger in pieces of `count` entries.
fn follow(group: &Group, count: u64, prune: fn(&mut Entries)) -> Vec<Settled> {
    let (mut follower, mut taken) = (Follower::new(&LedgerState::default()), Vec::new());
    for _ in 0..6 {
        let Some(mut piece) = group.nodes[0].host.ledger.entries(follower.next().0, count) else {
            break;
        };
        prune(&mut piece);
        let certified = follower.follow(piece, &group.members(3), |_| true).unwrap();
        taken.extend(certified.into_iter().flat_map(|it| it.sequences));
    }
    taken
}

fn drop_bodies(piece: &mut Entries) {
    for entry in &mut piece.entries {
        entry.requests.clear();
        entry.answers.iter_mut().for_each(|it| it.content.clear());
    }
}

#[test]
fn pieces_of_any_length_give_the_same_log() {
    let group = history();
    for count in 1..=6 {
        assert_eq!(
            follow(&group, count, |_| ()),
            group.nodes[0].host.ledger.sequences
        );
    }
}

#[test]
fn tree_time_calls_and_keys_follow_without_a_body() {
    let group = history();
    let state = |it: &Settled| {
        let keys = it
            .answers
            .iter()
            .map(|it| (it.request_id, it.key_hash, it.call, it.until));
        (it.root, it.time, it.ordinal, keys.collect::<Vec<_>>())
    };
    let expected = group.nodes[0].host.ledger.sequences.iter().map(state);
    assert!(
        follow(&group, 2, drop_bodies)
            .iter()
            .map(state)
            .eq(expected)
    );
}

#[test]
fn whatever_is_altered_is_refused_and_changes_nothing() {
    let flaws: [fn(&mut Entries); 8] = [
        |it| it.entries.swap(0, 1),
        |it| it.entries.truncate(1),
        |it| it.entries[0].answers.clear(),
        |it| it.entries[0].answers = it.entries[1].answers.clone(),
        |it| it.entries[0].batch = it.entries[1].batch.clone(),
        |it| it.entries[1].batch_leaf.clear(),
        |it| it.rest[0] = digest(1),
        |it| it.rest.clear(),
    ];
    let (group, mut follower) = (history(), Follower::new(&LedgerState::default()));
    let mut refuses = |flaw: &dyn Fn(&mut Entries)| {
        let mut piece = entries(&group, 1, 2);
        flaw(&mut piece);
        follower.follow(piece, &group.members(3), |_| true).is_err()
            && follower.next() == Sequence(1)
    };
    assert_eq!(flaws.map(|flaw| refuses(&flaw)), [true; 8]);
    assert_eq!(
        CERTIFICATE_FLAWS.map(|flaw| refuses(&|it| flaw(&mut it.checkpoint))),
        [true; 13]
    );
    assert!(!refuses(&|_| ()));
}

#[test]
fn a_gap_is_ignored_what_is_known_is_skipped_and_the_nearest_certificate_counts() {
    let (group, mut follower) = (history(), Follower::new(&LedgerState::default()));
    let ends = [(2, 2), (1, 1), (1, 6), (1, 3), (1, 6)].map(|(first, count)| {
        let certified = follower.follow(entries(&group, first, count), &group.members(3), |_| true);
        certified.unwrap().map(|it| it.end().sequence.0)
    });
    assert_eq!(ends, [None, None, Some(3), None, Some(6)]);
}

#[test]
fn a_certificate_more_than_a_window_ahead_is_refused() {
    let mut group = Group::of_four();
    group.serve(0, WINDOW + 1);
    let follow = |count| {
        Follower::new(&LedgerState::default())
            .follow(entries(&group, 1, count), &group.members(3), |_| true)
            .err()
    };
    assert_eq!(
        [WINDOW, WINDOW + 1].map(follow),
        [None, Some(Rejection::Supply)]
    );
}

#[test]
fn bodies_that_a_liar_altered_are_not_kept_and_spoil_nothing_of_others() {
    let flaws: [fn(&mut Entries); 4] = [
        drop_bodies,
        |it| it.entries[0].requests = it.entries[1].requests.clone(),
        |it| it.entries[0].answers[0].content = "2".into(),
        |it| it.entries[0].answers[0].fields.clear(),
    ];
    for flaw in flaws {
        let mut group = history();
        let mut piece = entries(&group, 1, 2);
        flaw(&mut piece);
        assert_eq!(
            group.rejection(2, 3, &Frame::Give(Give::Entries(Box::new(piece)))),
            Some(Rejection::Supply)
        );
        group.network.heal();
        group.advance(TIMEOUT);
        assert_eq!(
            group.nodes[3].host.ledger.sequences,
            group.nodes[0].host.ledger.sequences
        );
    }
}

#[test]
fn votes_that_arrive_for_what_was_followed_make_nothing_run_again() {
    let mut group = Group::of_four();
    group.network.isolate(2);
    group.serve(0, 100);
    group.pause(&[2], true);
    group.network.heal();
    group.advance(TIMEOUT);
    assert!(group.certified()[2] > 0);
    for kind in ["REQUESTS", "PRE-PREPARE", "PREPARE", "COMMIT"] {
        group.handle_all(2, group.replay(2, kind));
    }
    group.pause(&[2], false);
    group.advance(TIMEOUT);
    assert_eq!(group.calls(), [100; 4]);
    group.assert_at_rest();
}
