//! No dispute lasts, and none uses the window up: rules 18 to 23.

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    Batch, Evidence, Frame, PromisedAnswer, Resolution, Results, Sequence, Signed,
};

use crate::group::forge::{digest, vote};
use crate::group::{ALL, BACKUPS, Group, Sent, TIMEOUT, replica_id};

/// So many sequences on which no two apps agree. The primary is a liar from now on.
fn disputed(window: u64, sequences: u64) -> Group {
    let mut group = Group::new(4, 1, window);
    group.odd(ALL, true);
    group.network.withhold("PROMISE", ALL);
    group.serve(0, sequences);
    group.crash(0);
    group.network.heal();
    group
}

/// Fills the window with batches that no app has run yet.
fn fill_window(group: &mut Group) {
    group.pause(ALL, true);
    for _ in 1..WINDOW {
        group.serve(0, 1);
        group.advance(25);
    }
    assert_eq!(group.committed()[0], WINDOW - 1);
    group.pause(ALL, false);
}

#[test]
fn a_resolve_that_jumps_to_the_windows_end_is_not_agreed_to_and_the_next_view_settles() {
    let mut group = disputed(WINDOW, 1);
    let vote = group.propose_resolve(BACKUPS, WINDOW, vec![group.promised(BACKUPS, 1)]);
    group.advance(2 * TIMEOUT);
    assert!(!group.agreed(1, vote));
    assert_eq!((group.views(), group.statuses(1)), (vec![1; 3], vec![502]));
}

#[test]
fn an_empty_batch_does_not_take_the_place_that_is_kept_for_a_resolve() {
    let (mut group, empty) = (disputed(4, 3), Batch::empty(Sequence(4)));
    group.propose(0, BACKUPS, &empty, &[]);
    group.advance(2 * TIMEOUT);
    assert!(!group.agreed(1, vote(0, &empty)));
    assert_eq!(group.statuses(1), [502; 3]);
}

#[test]
fn one_resolve_settles_a_window_that_a_slow_app_filled_with_random_answers() {
    let mut group = Group::of_four();
    group.odd(ALL, true);
    fill_window(&mut group);
    group.advance(TIMEOUT);
    assert_eq!(
        (group.views(), group.certified()),
        (vec![0; 4], vec![WINDOW; 4])
    );
    assert_eq!(group.statuses(1), [502; 31]);
}

/// A faulty replica sends different RESULTs to different replicas, which must not stall the service.
#[test]
fn a_window_that_one_replica_cosigned_and_the_others_promised_is_certified() {
    for (settler, liar_promises) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut group = Group::of_four();
        group.crash(3);
        group.odd(&[2], true);
        fill_window(&mut group);
        group.stabilize();
        for sequence in 1..WINDOW {
            let (same, other) = (group.leaves(0, sequence), [Some(digest(1))]);
            group.forge(
                3,
                &[settler],
                &Frame::Result(group.result(3, sequence, &same)),
            );
            group.forge(
                3,
                &[1 - settler, 2],
                &Frame::Result(group.result(3, sequence, &other)),
            );
            if liar_promises {
                group.forge(
                    3,
                    &[0, 1, 2],
                    &Frame::Promise(group.promise(3, sequence, &other)),
                );
            }
        }
        assert_eq!(
            [(settler, "ATTEST"), (2, "PROMISE")].map(|(id, kind)| group.said(id, kind).len()),
            [31; 2]
        );
        group.advance(2 * TIMEOUT);
        assert_eq!(
            (group.views(), group.certified()),
            (vec![0; 3], vec![WINDOW; 3])
        );
        group.assert_at_rest();
    }
}

#[test]
fn requests_go_on_at_once_while_a_liar_promises_every_sequence() {
    let mut group = Group::new(4, 1, 8);
    group.crash(3);
    for served in 1..=20 {
        for sequence in served..served + 8 {
            group.forge(
                3,
                &[0, 1, 2],
                &Frame::Promise(group.promise(3, sequence, &[None])),
            );
        }
        group.advance(TIMEOUT / 2);
        group.serve(1, 1);
        assert_eq!(group.certified(), [served; 3]);
    }
    assert_eq!(
        (group.views(), group.statuses(1)),
        (vec![0; 3], vec![200; 20])
    );
}

#[test]
fn a_resolve_leaves_nothing_open() {
    for (sequences, whole) in [
        (&[1][..], false),
        (&[2], false),
        (&[2, 1], false),
        (&[1, 1, 2], false),
        (&[], false),
        (&[1, 2], true),
    ] {
        let mut group = disputed(8, 2);
        let all = sequences
            .iter()
            .map(|it| group.promised(BACKUPS, *it))
            .collect();
        let vote = group.propose_resolve(&[1], 3, all);
        assert_eq!(group.agreed(1, vote), whole, "{sequences:?}");
    }
}

#[test]
fn a_resolve_that_settles_nothing_new_is_not_agreed_to() {
    let mut group = disputed(8, 1);
    group.network.withhold("ATTEST", ALL);
    for (sequence, new) in [(2, true), (3, false)] {
        let vote = group.propose_resolve(BACKUPS, sequence, vec![group.promised(BACKUPS, 1)]);
        assert_eq!(group.agreed(1, vote), new);
    }
}

#[test]
fn evidence_for_the_last_resolve_itself_is_nothing_new() {
    let mut group = disputed(8, 1);
    group.network.withhold("ATTEST", ALL);
    group.propose_resolve(BACKUPS, 2, vec![group.promised(BACKUPS, 1)]);
    assert_eq!(group.committed(), [2; 3]);
    let promises = [1, 2, 3].map(|id| group.promise(id, 2, &[]));
    let itself = Resolution {
        sequence: Sequence(2),
        evidence: Evidence::Promises(promises.to_vec()),
    };
    let vote = group.propose_resolve(BACKUPS, 3, vec![itself]);
    assert!(!group.agreed(1, vote));
}

#[test]
fn what_the_first_resolve_decided_stands() {
    let mut group = disputed(8, 1);
    group.propose_resolve(BACKUPS, 2, vec![group.promised(BACKUPS, 1)]);
    group.propose_new(0, BACKUPS, 3);
    let promises =
        [(0, 1), (1, 1), (2, 2)].map(|(id, like)| group.promise(id, 1, &group.leaves(like, 1)));
    let again = Resolution {
        sequence: Sequence(1),
        evidence: Evidence::Promises(promises.to_vec()),
    };
    group.propose_resolve(BACKUPS, 4, vec![again, group.promised(BACKUPS, 3)]);
    group.advance(3 * TIMEOUT);
    assert_eq!(group.statuses(1), [502, 502]);
}

fn is_agreed_to(evidence: Evidence) -> bool {
    let mut group = disputed(8, 1);
    let vote = group.propose_resolve(
        &[1],
        2,
        vec![Resolution {
            sequence: Sequence(1),
            evidence,
        }],
    );
    group.agreed(1, vote)
}

/// Lists that begin with the messages of members 1 and 2, and go on in a wrong way.
fn flawed<T: Clone>(
    sign: impl Fn(usize, u64) -> Signed<T>,
    wrong: Vec<Vec<Signed<T>>>,
) -> impl Iterator<Item = Vec<Signed<T>>> {
    let renamed = Signed {
        sender: replica_id(3),
        ..sign(0, 1)
    };
    let ends = [
        vec![],
        vec![sign(2, 1)],
        vec![sign(4, 1)],
        vec![sign(3, 2)],
        vec![renamed],
    ];
    ends.into_iter()
        .chain(wrong)
        .map(move |end| [vec![sign(1, 1), sign(2, 1)], end].concat())
}

#[test]
fn evidence_is_the_sound_promises_of_at_least_n_minus_f_members() {
    let group = Group::of_four();
    let promise = |id, sequence| group.promise(id, sequence, &[None]);
    for ids in [&[1, 2, 3][..], &[1, 2, 3, 0]] {
        let promises = ids.iter().map(|id| promise(*id, 1)).collect();
        assert!(is_agreed_to(Evidence::Promises(promises)), "{ids:?}");
    }
    let mut unsound = promise(3, 1).body;
    unsound.answers.push(PromisedAnswer {
        index: 0,
        leaf: "not named".into(),
        fields: "".into(),
    });
    for promises in flawed(
        promise,
        vec![
            vec![promise(3, 1), promise(3, 1)],
            vec![group.sign(3, unsound)],
        ],
    ) {
        assert!(
            !is_agreed_to(Evidence::Promises(promises.clone())),
            "{promises:?}"
        );
    }
}

#[test]
fn evidence_is_results_in_which_a_quorum_names_each_leaf() {
    let group = Group::of_four();
    let result = |id, sequence| group.result(id, sequence, &[Some(digest(1))]);
    assert!(is_agreed_to(Evidence::Results(Results(
        [1, 2, 3].map(|id| result(id, 1)).to_vec()
    ))));
    let others =
        [&[][..], &[None], &[Some(digest(2))]].map(|leaves| vec![group.result(3, 1, leaves)]);
    for results in flawed(result, others.to_vec()) {
        assert!(
            !is_agreed_to(Evidence::Results(Results(results.clone()))),
            "{results:?}"
        );
    }
}

/// Before adoption: f+1 PROMISEs decide a response.
#[test]
fn one_group_of_apps_wins_all_disputes_of_a_resolve() {
    let mut group = Group::of_version(4, 1, byzantine_consensus::limits::WINDOW, 7);
    group.split(&[2, 3]);
    // The first three PROMISEs at the primary favor one group in sequence 1, and the other in 2.
    group.network.lose(|sent| match &sent.frame {
        Frame::Promise(it) => [(3, 1), (1, 2)].contains(&(sent.from, it.body.sequence.0)),
        _ => false,
    });
    group.pause(ALL, true);
    for _ in 0..2 {
        group.serve(0, 1);
        group.advance(25);
    }
    group.pause(ALL, false);
    group.advance(TIMEOUT / 2);
    group.network.heal();
    group.advance(TIMEOUT);
    let statuses = group.statuses(0);
    assert!(statuses == [200; 2] || statuses == [500; 2], "{statuses:?}");
    assert_eq!(group.views(), [0; 4]);
}

#[test]
fn no_app_gets_a_request_before_it_can_know_that_a_resolve_has_outvoted_it() {
    let mut group = Group::of_four();
    for node in &mut group.nodes {
        node.host.harmless = Some("/");
    }
    group.split(&[2, 3]);
    let certifies = |sent: &Sent| sent.is("ATTEST") || sent.is("ENTRIES");
    group
        .network
        .lose(move |sent| sent.to >= 2 && certifies(sent));
    group.serve(0, 1);
    group.advance(TIMEOUT / 2);
    assert_eq!(group.certified(), [2, 2, 0, 0]);
    group.serve(0, 1);
    group.advance(25);
    let offered = group.nodes[3].host.app.offered.len();
    assert_eq!((group.calls(), offered), (vec![2, 2, 1, 1], 1));
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!((group.calls(), group.views()), (vec![2; 4], vec![0; 4]));
}

#[test]
fn no_primary_is_suspected_while_requests_wait_for_the_certificate_of_a_resolve() {
    let mut group = Group::of_four();
    group.split(&[2, 3]);
    group.network.withhold("ATTEST", ALL);
    group.serve(0, 2);
    group.advance(4 * TIMEOUT);
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!((group.calls(), group.views()), (vec![2; 4], vec![0; 4]));
}
