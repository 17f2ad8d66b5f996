//! A recovery from a lost quorum carries what may have committed: rules 70 to 73. The referee fails
//! any test in which the new log differs from one that a replica had certified.

use byzantine_consensus::{Obstacle, Record, Sequence};

use crate::group::{ALL, Group, TIMEOUT, post};

/// Sequence 1 is certified everywhere, and the next ones only at replica 0.
fn acknowledged_by_one(window: u64, count: u64) -> Group {
    let mut group = Group::new(4, 1, window);
    group.serve(0, 1);
    let hidden = |it: &crate::group::Sent| it.is("ATTEST") || it.is("ENTRIES");
    group.network.lose(move |it| hidden(it) && it.to != 0);
    group.serve(0, count);
    assert_eq!(group.certified(), [1 + count, 1, 1, 1]);
    group
}

fn start_all(group: &mut Group) {
    (0..4).for_each(|id| group.start(id));
    group.advance(TIMEOUT / 2);
}

#[test]
fn the_proof_of_the_highest_view_counts() {
    let mut group = Group::of_four();
    group.serve(0, 1);
    // Only replica 3 has a proof of the first request at 2.
    group
        .network
        .lose(|it| (it.is("PREPARE") || it.is("PROOF")) && it.to != 3 || it.is("COMMIT"));
    group.submit(0, &post("stale", "/"));
    group.stabilize();
    group.crash(3);
    group.crash(0);
    group.network.heal();
    group.start(0);
    (0..3).for_each(|id| group.kill(id));
    (0..3).for_each(|id| group.start(id));
    group.advance(TIMEOUT);
    group
        .network
        .lose(|it| (it.is("ATTEST") || it.is("ENTRIES")) && it.to != 1);
    group.submit(1, &post("acknowledged", "/"));
    group.stabilize();
    assert_eq!(group.certified(), [1, 2, 1]);
    let stale = group.nodes[3].host.recovered().records;
    let is_stale = |it: &Record| matches!(it, Record::Prepared(it) if it.vote.sequence.0 == 2);
    assert!(stale.iter().any(is_stale));

    let (_, carried) = group.recover(&[2, 3], &stale);
    assert_eq!((carried.batches.len(), carried.obstacle), (1, None));
    start_all(&mut group);
    assert_eq!(group.certified(), [2; 4]);
}

#[test]
fn a_faulty_survivor_can_neither_forge_a_proof_nor_alter_a_request() {
    let mut group = acknowledged_by_one(32, 2);
    let mut shown = group.nodes[3].host.recovered().records;
    for record in &mut shown {
        match record {
            Record::Prepared(proof) => proof.vote.view.0 += 4,
            Record::Batch(_, bodies) => *bodies = vec![post("forged", "/").encode()],
            _ => {}
        }
    }
    let alone = |shown: &[Record]| {
        let mut group = acknowledged_by_one(32, 2);
        group.nodes[1].host.forget_window();
        group.recover(&[1], shown).1.batches.len()
    };
    let genuine = group.nodes[3].host.recovered().records;
    let mixed = |proofs: &[Record], batches: &[Record]| {
        let is_proof = |it: &&Record| matches!(it, Record::Prepared(_));
        let batches = batches.iter().filter(|it| !is_proof(it));
        let all = proofs.iter().filter(is_proof).chain(batches);
        all.cloned().collect::<Vec<_>>()
    };
    let counts = [&genuine, &mixed(&shown, &genuine), &mixed(&genuine, &shown)].map(|it| alone(it));
    assert_eq!(counts, [2, 0, 0]);
    group.recover(&[1, 2], &shown);
    start_all(&mut group);
    assert_eq!(group.certified(), [3; 4]);
}

#[test]
fn a_later_view_demands_the_carried_batches_also_after_the_journals_were_compacted() {
    let mut group = acknowledged_by_one(32, 2);
    group.recover(&[1, 2], &[]);
    group
        .network
        .lose(|it| it.is("NEW-VIEW") || it.is("VIEW-CHANGE"));
    (1..4).for_each(|id| group.start(id));
    group.advance(2 * TIMEOUT);
    for id in 1..4 {
        group.handle(id, byzantine_consensus::Event::Renew);
    }
    assert!(group.standing(1).changing);
    group.network.heal();
    group.reboot(&[1, 2, 3]);
    group.advance(8 * TIMEOUT);
    assert_eq!((group.certified(), group.calls()), (vec![3; 3], vec![3; 3]));
}

#[test]
fn a_second_recovery_carries_what_the_first_had_not_certified() {
    let mut group = acknowledged_by_one(32, 2);
    let first = group.recover(&[1, 2], &[]);
    assert_eq!(group.recover(&[0, 3], &[]), first);
    start_all(&mut group);
    group.serve(1, 1);
    assert_eq!((group.certified(), group.calls()), (vec![4; 4], vec![4; 4]));
}

#[test]
fn the_last_slot_of_the_window_stays_free() {
    let mut group = acknowledged_by_one(8, 3);
    let records = group.nodes[1].host.recovered().records;
    let carried = group.carried_above(Sequence(1), 3, &records);
    assert_eq!(carried.batches.len(), 2);
    assert_eq!(carried.obstacle, Some(Obstacle::Window));
    group.network.heal();
    group.advance(TIMEOUT);
    group.assert_at_rest();
}

#[test]
fn a_prepared_reconfiguration_is_given_up_and_reported() {
    let mut group = Group::of_four();
    group.serve(0, 1);
    group.network.lose(|it| it.is("COMMIT"));
    group.approve(ALL, Some(&group.other_settings()));
    let (end, carried) = group.recover(&[1, 2], &[]);
    assert_eq!((end.0, carried.batches.len()), (1, 0));
    assert_eq!(carried.obstacle, Some(Obstacle::Reconfigure));
    start_all(&mut group);
    group.serve(1, 1);
    assert_eq!((group.certified(), group.calls()), (vec![3; 4], vec![2; 4]));
}

#[test]
fn a_recovery_can_begin_at_a_reconfiguration_and_ends_a_pause() {
    for pauses in [false, true] {
        let mut group = Group::of_four();
        group.serve(0, 1);
        let next = if pauses {
            group.paused_for("next")
        } else {
            group.other_members(4)
        };
        group.approve(ALL, Some(&next));
        group.network.lose(|it| it.is("ATTEST"));
        group.leave_all();
        let (end, carried) = group.recover(&[1, 2], &[]);
        assert_eq!((end.0, carried.batches.len()), (2, 1));
        start_all(&mut group);
        group.serve(1, 1);
        assert_eq!((group.certified(), group.calls()), (vec![4; 4], vec![2; 4]));
    }
}

#[test]
fn a_member_that_loses_its_disk_afterwards_follows_the_log_across_the_recovery() {
    let mut group = acknowledged_by_one(32, 2);
    group.recover(&[1, 2], &[]);
    start_all(&mut group);
    group.wipe(3);
    group.start(3);
    group.advance(4 * TIMEOUT);
    assert_eq!(group.standing(3).abstention, None);
    assert_eq!(group.calls(), [3; 4]);
}
