//! What a quorum signed is refused with any one flaw, and moves a replica without one.

use byzantine_consensus::{
    Batch, CheckpointCertificate, Frame, Give, NewView, Prepared, Rejection, ReplicaId, Results,
    Sequence, Signed, Suspicion, Suspicions, View, ViewChange, Vote,
};

use crate::group::forge::{digest, vote};
use crate::group::{ALL, Group};

/// Too few, too many, one twice, and some that are no members.
const NO_QUORUMS: [&[usize]; 7] = [
    &[],
    &[0, 2],
    ALL,
    &[0, 2, 2],
    &[0, 0, 2],
    &[0, 2, 4],
    &[0, 2, 255],
];
const QUORUM: &[usize] = &[0, 2, 3];

/// Has member 3 show replica 1 of a new group each flawed frame, and then the sound one.
#[track_caller]
fn assert_refused(
    new: fn() -> Group,
    flawed: impl IntoIterator<Item = Frame>,
    sound: &Frame,
    moved: fn(&Group) -> bool,
) {
    for frame in flawed {
        let mut group = new();
        let rejection = group.rejection(3, 1, &frame);
        assert!(
            rejection.is_some_and(Rejection::convicts) && !moved(&group),
            "{rejection:?} of {frame:?}"
        );
    }
    let mut group = new();
    assert_eq!(group.rejection(3, 1, sound), None);
    assert!(moved(&group));
}

fn has_left(group: &Group) -> bool {
    group.views()[1] > 0
}

fn empty(view: u64, sequence: u64) -> Vote {
    vote(view, &Batch::empty(Sequence(sequence)))
}

fn flawed_proofs(group: &Group, vote: Vote) -> Vec<Prepared> {
    let without_primary: &[usize] = &[1, 2, 3];
    let signers = NO_QUORUMS
        .into_iter()
        .chain([without_primary])
        .map(|ids| group.prepared(ids, vote));
    let others = [
        Vote {
            view: View(4),
            ..vote
        },
        Vote {
            sequence: Sequence(9),
            ..vote
        },
        Vote {
            digest: digest(1),
            ..vote
        },
    ];
    let mixed = |other| Prepared {
        vote,
        signatures: [
            group.signatures(&[0, 2], vote),
            group.signatures(&[3], other),
        ]
        .concat(),
    };
    signers.chain(others.map(mixed)).collect()
}

fn flawed_suspicions(group: &Group) -> Vec<Suspicions> {
    let signed = |ids, view| Suspicions {
        view: View(0),
        signatures: group.signatures(ids, Suspicion { view }),
    };
    NO_QUORUMS
        .into_iter()
        .map(|ids| signed(ids, View(0)))
        .chain([signed(QUORUM, View(1))])
        .collect()
}

fn checkpoint() -> CheckpointCertificate {
    let mut group = Group::of_four();
    group.serve(0, 2);
    group.nodes[0].host.ledger.end().checkpoint.unwrap()
}

pub(crate) const CERTIFICATE_FLAWS: [fn(&mut CheckpointCertificate); 13] = [
    |it| it.certificate.cosignatures.truncate(2),
    |it| it.certificate.cosignatures[1] = it.certificate.cosignatures[0],
    |it| it.certificate.cosignatures[1].1 = it.certificate.cosignatures[0].1,
    |it| it.certificate.cosignatures[1].0 = ReplicaId(255),
    |it| it.certificate.cosignatures[1].1.time_seconds += 1,
    |it| it.certificate.sequence.0 += 1,
    |it| it.certificate.size = 0,
    |it| it.certificate.size = u64::MAX,
    |it| it.certificate.root = digest(1),
    |it| it.batch_leaf.clear(),
    |it| it.path.clear(),
    |it| it.path[0] = digest(1),
    |it| it.path.push(digest(1)),
];

fn sound_view_change(group: &Group) -> ViewChange {
    let prepared = [3, 34]
        .map(|it| group.prepared(QUORUM, empty(0, it)))
        .to_vec();
    ViewChange {
        checkpoint: Some(checkpoint()),
        prepared,
        ..group.view_change(1)
    }
}

fn flawed_view_changes(group: &Group) -> Vec<Signed<ViewChange>> {
    let sound = || sound_view_change(group);
    // Certified already, beyond the window, twice, descending, and of the view that is not open yet.
    let places = [
        &[(0, 2)][..],
        &[(0, 35)],
        &[(0, 3), (0, 3)],
        &[(0, 4), (0, 3)],
        &[(1, 3)],
    ];
    let misplaced = places.map(|all| {
        all.iter()
            .map(|(view, it)| group.prepared(&[0, 1, 3], empty(*view, *it)))
            .collect()
    });
    let proofs = flawed_proofs(group, empty(0, 3))
        .into_iter()
        .map(|it| vec![it])
        .chain(misplaced);
    let mut all: Vec<_> = proofs
        .map(|prepared| ViewChange {
            prepared,
            ..sound()
        })
        .collect();
    all.extend(
        flawed_suspicions(group)
            .into_iter()
            .map(|suspicions| ViewChange {
                suspicions,
                ..sound()
            }),
    );
    all.extend(CERTIFICATE_FLAWS.map(|flaw| {
        let mut checkpoint = checkpoint();
        flaw(&mut checkpoint);
        ViewChange {
            checkpoint: Some(checkpoint),
            ..group.view_change(1)
        }
    }));
    let forged = group.members(0).sign(ReplicaId(3), sound());
    all.into_iter()
        .map(|it| group.sign(3, it))
        .chain([forged])
        .collect()
}

#[test]
fn a_prepared_proof() {
    let (group, vote) = (Group::of_four(), empty(0, 1));
    let proposed = || {
        let mut group = Group::of_four();
        group.propose(0, &[1], &Batch::empty(Sequence(1)), &[]);
        group
    };
    let give = |proof| Frame::Give(Give::Prepared(proof));
    let flawed = flawed_proofs(&group, vote).into_iter().map(give);
    assert_refused(
        proposed,
        flawed,
        &give(group.prepared(QUORUM, vote)),
        |it| !it.said(1, "COMMIT").is_empty(),
    );
}

#[test]
fn the_suspects_that_end_a_view() {
    let (group, give) = (Group::of_four(), |it| Frame::Give(Give::Suspicions(it)));
    let flawed = flawed_suspicions(&group).into_iter().map(give);
    assert_refused(Group::of_four, flawed, &give(group.suspicions(0)), has_left);
}

#[test]
fn a_view_change() {
    let (group, frame) = (Group::of_four(), |it| Frame::ViewChange(Box::new(it)));
    let flawed = flawed_view_changes(&group).into_iter().map(frame);
    let one_short = || {
        let mut group = Group::of_four();
        group.network.isolate(3);
        group.network.withhold("VIEW-CHANGE", &[0]);
        group.end_view(0, &[1, 2]);
        group
    };
    let sound = frame(group.sign(
        3,
        ViewChange {
            prepared: vec![],
            ..sound_view_change(&group)
        },
    ));
    assert_refused(one_short, flawed, &sound, |it| {
        !it.said(1, "NEW-VIEW").is_empty()
    });
}

#[test]
fn a_new_view() {
    let group = Group::of_four();
    let left = |ids: &[usize], view| {
        ids.iter()
            .map(|id| group.sign(*id, group.view_change(view)))
            .collect::<Vec<_>>()
    };
    let body = |view_changes| NewView {
        view: View(1),
        view_changes,
    };
    let thirds = flawed_view_changes(&group).into_iter().chain(left(&[3], 5));
    let lists = thirds
        .map(|third| [left(&[0, 1], 1), vec![third]].concat())
        .chain(NO_QUORUMS.map(|ids| left(ids, 1)));
    let sound = body(
        [
            left(&[0, 1], 1),
            vec![group.sign(3, sound_view_change(&group))],
        ]
        .concat(),
    );
    let usurped = [1, 3].map(|name| group.members(3).sign(ReplicaId(name), sound.clone()));
    let flawed = lists
        .map(|it| group.sign(1, body(it)))
        .chain(usurped)
        .map(Frame::NewView);
    assert_refused(
        Group::of_four,
        flawed,
        &Frame::NewView(group.sign(1, sound)),
        has_left,
    );
}

#[test]
fn the_results_that_settle_a_sequence() {
    let ran = || {
        let mut group = Group::of_four();
        group.network.withhold("RESULT", ALL);
        group.serve(0, 1);
        group
    };
    let group = ran();
    let give = |ids: &[usize], sequence| {
        let results = ids
            .iter()
            .map(|id| group.result(*id, sequence, &group.leaves(0, 1)));
        Frame::Give(Give::Results(Sequence(1), Results(results.collect())))
    };
    let flawed = NO_QUORUMS
        .into_iter()
        .filter(|ids| *ids != ALL)
        .map(|ids| give(ids, 1));
    assert_refused(
        ran,
        flawed.chain([give(QUORUM, 2)]),
        &give(QUORUM, 1),
        |it| !it.said(1, "ATTEST").is_empty(),
    );
}
