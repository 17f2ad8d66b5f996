//! RESULTs, PROMISEs and ATTESTs: rules 13 to 17 and 22.

use std::time::Duration;

use byzantine_consensus::limits::{BATCH_REQUESTS, INLINE_BYTES, UNCERTIFIED_BYTES, WINDOW};
use byzantine_consensus::{Ask, Event, Frame, Give, Rejection, Sequence};

use crate::group::forge::digest;
use crate::group::{ALL, Group, TIMEOUT, millis};

/// The long wait of rule 88.
const APP_TIMEOUT: u64 = 30_000;

fn submit_full_batch(group: &mut Group, gateway: usize) {
    let requests = (0..BATCH_REQUESTS).map(|_| group.new_request()).collect();
    group.handle(gateway, Event::Submitted(requests));
    group.advance(100);
}

/// Replicas 0 and 1 answered alike, 2 otherwise, and 3 is a liar that has said nothing yet.
fn one_result_short() -> Group {
    short_of_one_result(Group::of_four())
}

fn short_of_one_result(mut group: Group) -> Group {
    group.crash(3);
    group.odd(&[2], true);
    group.serve(0, 1);
    group
}

/// Lets time pass until a replica has promised, and returns how long that took.
fn until_promised(group: &mut Group, id: usize) -> Duration {
    let waited = group.advance_until(APP_TIMEOUT + TIMEOUT, |it| {
        !it.said(id, "PROMISE").is_empty()
    });
    waited.expect("the wait ends")
}

#[test]
fn what_one_more_result_could_settle_is_promised_after_the_long_wait() {
    let mut group = one_result_short();
    assert_eq!(until_promised(&mut group, 0), millis(APP_TIMEOUT));
    group.advance(TIMEOUT);
    assert_eq!(group.statuses(2), [502], "only two apps gave one response");
}

/// Before adoption: the wait is short, and f+1 PROMISEs decide.
#[test]
fn what_one_more_result_could_settle_is_promised_after_half_a_second() {
    let mut group = short_of_one_result(Group::of_version(4, 1, WINDOW, 7));
    let waited = group.advance_until(TIMEOUT, |it| !it.said(0, "PROMISE").is_empty());
    assert_eq!(waited, Some(millis(TIMEOUT / 4)));
    group.advance(TIMEOUT);
    assert_eq!(group.statuses(2), [200], "f+1 PROMISEs name one leaf");
}

#[test]
fn a_replica_that_promised_does_not_settle_by_results_also_after_a_restart() {
    for renewed in [false, true] {
        let mut group = one_result_short();
        group.network.isolate(1);
        until_promised(&mut group, 1);
        group.handle_all(1, renewed.then_some(Event::Renew).into_iter().collect());
        group.reboot(&[1]);
        group.handle_all(1, group.replay(1, "RESULT"));
        group.forge(
            3,
            &[1],
            &Frame::Result(group.result(3, 1, &group.leaves(0, 1))),
        );
        assert_eq!(group.said(1, "ATTEST"), []);
    }
}

#[test]
fn a_replica_that_cosigned_promises_nothing_when_a_result_is_taken_back_after_a_restart() {
    for renewed in [false, true] {
        let mut group = one_result_short();
        group.network.isolate(1);
        group.forge(
            3,
            &[1],
            &Frame::Result(group.result(3, 1, &group.leaves(0, 1))),
        );
        group.handle_all(1, renewed.then_some(Event::Renew).into_iter().collect());
        group.reboot(&[1]);
        group.forge(
            3,
            &[1],
            &Frame::Result(group.result(3, 1, &[Some(digest(1))])),
        );
        group.network.heal();
        group.advance(APP_TIMEOUT + 5 * TIMEOUT);
        assert_eq!(
            (group.said(1, "PROMISE"), group.statuses(1)),
            (vec![], vec![200])
        );
    }
}

#[test]
fn a_result_that_does_not_verify_settles_nothing() {
    let mut group = one_result_short();
    let mut forged = group.result(3, 1, &[]);
    forged.body.leaves = group.leaves(0, 1);
    assert_eq!(
        group.rejection(3, 1, &Frame::Result(forged)),
        Some(Rejection::Signature)
    );
    assert_eq!(group.said(1, "ATTEST"), []);
}

#[test]
fn a_cosignature_of_another_member_makes_no_certificate() {
    let mut group = Group::of_four();
    group.network.withhold("ATTEST", &[2, 3]);
    group.serve(0, 1);
    assert_eq!(
        group.rejection(3, 1, &group.said(2, "ATTEST")[0]),
        Some(Rejection::Cosignature)
    );
    assert_eq!(group.certified()[1], 0);
}

#[test]
fn a_later_certificate_moves_the_window_past_all_before_it_for_good() {
    let mut group = Group::new(4, 1, 4);
    group
        .network
        .lose(|it| matches!(it.frame, Frame::Attest(it) if it.sequence.0 % 3 != 0));
    group.serve(0, 9);
    assert_eq!(group.certified(), [9; 4]);
    group.handle(2, Event::Renew);
    group.reboot(&[2]);
    group.end_view(0, ALL);
    group.crash(3);
    group.serve(0, 3);
    assert_eq!(group.certified(), [12; 3]);
}

#[test]
fn an_outvoted_replica_takes_only_the_content_that_the_settled_leaf_names() {
    let mut group = Group::of_four();
    group.odd(&[2], true);
    group.network.withhold("GIVE", ALL);
    group.serve(0, 1);
    let settled = group.nodes[0].host.ledger.sequences[0].clone();
    let mut answer = settled.answers[0].answer.clone();
    answer.content = "2".into();
    group.forge(
        3,
        &[2],
        &Frame::Give(Give::Answers(settled.sequence, vec![answer])),
    );
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!(group.nodes[2].host.ledger.sequences, [settled]);
}

#[test]
fn an_outvoted_replica_is_given_the_settled_answer_before_any_ledger_has_it() {
    let mut group = Group::of_four();
    group.odd(&[2], true);
    group.network.lose(|it| it.to != 2 && it.is("ATTEST"));
    group.serve(0, 1);
    group.advance(10);
    assert_eq!(group.certified(), [0, 0, 1, 0]);
}

#[test]
fn a_full_batch_on_which_no_two_apps_agree_gets_a_502_for_each_request() {
    let mut group = Group::of_four();
    group.odd(ALL, true);
    submit_full_batch(&mut group, 0);
    assert_eq!(group.statuses(3), [502; BATCH_REQUESTS]);
}

#[test]
fn requests_wait_while_many_answers_are_not_certified_and_no_view_ends() {
    let mut group = Group::of_four();
    group
        .nodes
        .iter_mut()
        .for_each(|it| it.host.app.padding = INLINE_BYTES - 4);
    group.network.withhold("ATTEST", ALL);
    (0..4).for_each(|gateway| submit_full_batch(&mut group, gateway));
    group.advance(2 * TIMEOUT);
    assert_eq!(group.calls(), [UNCERTIFIED_BYTES / INLINE_BYTES; 4]);
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!(
        (group.views(), group.calls()),
        (vec![0; 4], vec![4 * BATCH_REQUESTS; 4])
    );
}

#[test]
fn requests_that_have_not_executed_count_against_the_memory_for_answers() {
    let mut group = Group::of_four();
    group.pause(ALL, true);
    (0..3).for_each(|gateway| submit_full_batch(&mut group, gateway));
    let fitting = UNCERTIFIED_BYTES / (BATCH_REQUESTS * INLINE_BYTES);
    assert_eq!(group.committed(), [fitting as u64; 4]);
    group.pause(ALL, false);
    group.advance(TIMEOUT);
    assert_eq!(group.calls(), [3 * BATCH_REQUESTS; 4]);
}

#[test]
fn answers_of_certified_sequences_are_given_within_a_members_share() {
    let mut group = Group::of_four();
    group.serve(0, 16);
    let host = &mut group.nodes[1].host;
    let mut answer = host.ledger.sequences[0].answers[0].answer.clone();
    answer.content = vec![0; INLINE_BYTES].into();
    host.remembered = Some(vec![Some(answer); BATCH_REQUESTS]);
    for sequence in (1..=16).map(Sequence) {
        group.forge(
            3,
            &[1],
            &Frame::Ask(Ask::Answers(sequence, (0..=u8::MAX).collect())),
        );
    }
    let given = group.said(1, "GIVE").len();
    assert!((1..=2).contains(&given), "{given} frames of 1 MiB at once");
}
