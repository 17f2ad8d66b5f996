//! Outcalls: a calling request is ordered alone, and the log decides each outcome (rules 96 to 102).
//! A paused app stands for one that waits for a response.

use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::limits::{OUTCALLS, STARVATION, VOTE_LIFETIME, WINDOW};
use byzantine_consensus::{
    Batch, Body, Digest, Found, Judge, Misjudgement, Outcall, OutcallVote, Reason, Rejection,
    Request, Sequence, VoteCount,
};
use byzantine_proof::{Change, Outcalls, SecretKey};

use crate::group::forge::vote;
use crate::group::{ALL, BACKUPS, Group, TIMEOUT, post, replica_id};

/// The sequence of the first request: the RECONFIGURE and an empty batch come before it.
const FIRST: u64 = 3;

fn relay(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

fn allow(group: &mut Group, key: &SecretKey) {
    let outcalls = Outcalls::new(key.public_key(), vec!["/pay".into()], vec!["bank".into()]);
    let change = Change::Outcalls(Some(outcalls.unwrap().into()));
    group.reconfigure(&group.successor(change));
}

fn calling_in(window: u64) -> Group {
    let mut group = Group::new(4, 1, window);
    allow(&mut group, &relay(1));
    group
}

fn pay(key: &str) -> Request {
    post(key, "/pay/1")
}

/// All apps wait for the first outcall of a calling request.
fn waiting_in(window: u64) -> (Group, Outcall) {
    let mut group = calling_in(window);
    group.pause(ALL, true);
    group.submit(1, &pay("a"));
    group.stabilize();
    let first = group.nodes[1].host.permits[0];
    assert_eq!((first.batch.sequence.0, first.number), (FIRST, 1));
    (group, first)
}

fn waiting() -> (Group, Outcall) {
    waiting_in(WINDOW)
}

fn record(outcall: Outcall) -> Request {
    let response = Body::of(Bytes::from_static(b"paid"));
    outcall.vote(Digest::of(b"pay")).record(response, &relay(1))
}

fn finish(group: &mut Group) {
    group.pause(ALL, false);
    group.advance(TIMEOUT / 2);
}

fn give_up(group: &mut Group, ids: &[usize], outcall: Outcall) {
    for id in ids {
        group.nodes[*id].host.given_up = Some(outcall);
        group.handle_all(*id, Vec::new());
    }
    group.stabilize();
}

/// For each certified sequence from the first request on, its calls: `C` for a calling request, a
/// record's number, or `w`.
fn log(group: &Group) -> Vec<String> {
    let name = |request: &Request| match OutcallVote::claimed_by(request) {
        Some(vote) => vote.outcall.number.to_string(),
        None if request.target.starts_with("/pay/") => "C".to_owned(),
        None => "w".to_owned(),
    };
    let all = group.nodes[1].host.ledger.sequences.iter();
    let calls = all
        .filter(|it| it.sequence.0 >= FIRST)
        .map(|it| it.call_items().unwrap());
    calls
        .map(|items| items.iter().map(|it| name(&it.request)).collect())
        .collect()
}

/// Whether a backup of view 0 prepares a batch.
fn is_prepared(group: &mut Group, batch: &Batch, bodies: &[Request]) -> bool {
    group.propose(0, BACKUPS, batch, bodies);
    BACKUPS.iter().any(|id| group.agreed(*id, vote(0, batch)))
}

#[test]
fn records_follow_their_request_and_nothing_is_cosigned_before_the_closing_batch() {
    let (mut group, first) = waiting();
    group.submit(2, &post("b", "/"));
    for outcall in [first, first.next()] {
        group.submit(3, &record(outcall));
        group.stabilize();
    }
    assert_eq!(group.committed(), [FIRST + 2; 4]);
    let permits = [first, first.next(), first.next().next()];
    assert!(group.nodes.iter().all(|it| it.host.permits == permits));
    group.network.withhold("PRE-PREPARE", &[0]);
    finish(&mut group);
    assert_eq!(group.certified(), [FIRST - 1; 4]);
    group.network.heal();
    group.advance(TIMEOUT / 2);
    assert_eq!(log(&group), ["C", "1", "2", "", "w"]);
    group.assert_at_rest();
}

#[test]
fn calling_requests_are_alone_and_take_turns_with_the_others() {
    let (mut group, _) = waiting();
    for request in [pay("b"), pay("c"), post("d", "/"), post("e", "/payer")] {
        group.submit(2, &request);
    }
    finish(&mut group);
    assert_eq!(log(&group), ["C", "", "ww", "C", "", "C", ""]);
    assert_eq!(group.views(), [0; 4]);
}

#[test]
fn a_calling_request_waits_for_the_certificate_before_it() {
    let mut group = calling_in(WINDOW);
    group.network.withhold("ATTEST", ALL);
    group.serve(1, 1);
    group.submit(1, &pay("a"));
    group.advance(3 * TIMEOUT);
    assert_eq!(
        (group.committed(), group.views()),
        (vec![FIRST; 4], vec![0; 4])
    );
    group.crash(0);
    let early = group.batch(FIRST + 1, &[pay("a")]);
    assert!(!is_prepared(&mut group, &early, &[pay("a")]));
}

#[test]
fn a_primary_cannot_put_a_calling_request_among_others() {
    let mut group = calling_in(WINDOW);
    group.crash(0);
    let requests = [post("b", "/"), pay("a")];
    let batch = group.batch(FIRST, &requests);
    assert!(!is_prepared(&mut group, &batch, &requests));
}

#[test]
fn after_a_calling_request_backups_prepare_no_other_request_and_no_misplaced_record() {
    let (_, first) = waiting();
    let wrong = [
        vec![post("b", "/")],
        vec![pay("b")],
        vec![record(first.next())],
        vec![record(first), post("b", "/")],
    ];
    for requests in wrong {
        let (mut group, _) = waiting();
        group.crash(0);
        let batch = group.batch(FIRST + 1, &requests);
        assert!(!is_prepared(&mut group, &batch, &requests), "{requests:?}");
    }
}

#[test]
fn a_primary_cannot_close_a_request_early_nor_leave_a_gap_for_the_next_view_to_close() {
    let (mut group, first) = waiting();
    group.crash(0);
    assert!(!is_prepared(
        &mut group,
        &Batch::empty(Sequence(FIRST + 1)),
        &[]
    ));
    let behind = group.batch(FIRST + 2, &[post("b", "/")]);
    assert!(!is_prepared(&mut group, &behind, &[post("b", "/")]));
    group.submit(2, &record(first));
    group.advance(2 * TIMEOUT);
    finish(&mut group);
    assert_eq!(log(&group), ["C", "1", ""]);
}

#[test]
fn a_request_is_closed_once_a_quorum_has_given_up() {
    let (mut group, first) = waiting();
    give_up(&mut group, &[0, 1], first);
    assert_eq!(group.committed(), [FIRST; 4]);
    give_up(&mut group, &[2], first);
    assert_eq!(group.committed(), [FIRST + 1; 4]);
    group.submit(3, &record(first));
    finish(&mut group);
    assert_eq!(log(&group), ["C", "", ""]);
    group.assert_at_rest();
}

#[test]
fn a_record_is_ordered_although_all_have_given_up() {
    let (mut group, first) = waiting();
    group.crash(0);
    give_up(&mut group, BACKUPS, first);
    group.submit(3, &record(first));
    group.advance(2 * TIMEOUT);
    finish(&mut group);
    assert_eq!(log(&group), ["C", "1", ""]);
}

#[test]
fn a_primary_that_owes_the_closing_batch_is_suspected() {
    let (mut group, _) = waiting();
    group.crash(0);
    group.advance(3 * TIMEOUT);
    assert_eq!(group.views(), [0; 3]);
    group.pause(ALL, false);
    group.advance(2 * TIMEOUT);
    assert_eq!(group.reasons(2), [Reason::Sequence]);
    assert_eq!(log(&group), ["C", ""]);
}

#[test]
fn slow_outcalls_do_not_cost_a_correct_primary_its_view() {
    let (mut group, mut outcall) = waiting();
    group.submit(2, &post("b", "/"));
    for _ in 0..OUTCALLS {
        group.advance(u64::from(STARVATION) * TIMEOUT / 12);
        group.submit(3, &record(outcall));
        outcall = outcall.next();
    }
    finish(&mut group);
    assert_eq!(log(&group).len(), usize::from(OUTCALLS) + 3);
    assert!(ALL.iter().all(|id| group.reasons(*id).is_empty()));
}

#[test]
fn the_window_keeps_slots_for_the_closing_batch_and_a_resolve() {
    let (mut group, mut outcall) = waiting_in(5);
    group.odd(ALL, true);
    for _ in 0..4 {
        group.submit(3, &record(outcall));
        group.stabilize();
        outcall = outcall.next();
    }
    assert_eq!(group.nodes[2].host.permits.len(), 2);
    finish(&mut group);
    assert_eq!(log(&group)[..5], ["C", "1", "2", "", ""]);
    assert_eq!(group.statuses(1)[0], 502);
}

#[test]
fn a_primary_that_lacks_the_latest_certificate_proposes_no_record_beyond_its_window() {
    let mut group = calling_in(4);
    // The next primary can neither execute these requests nor fetch their entries.
    group.pause(&[1], true);
    group.network.lose(|it| it.is("ENTRIES") && it.to == 1);
    group.serve(0, 3);
    group.pause(ALL, true);
    group.submit(0, &pay("a"));
    group.stabilize();
    group.kill(0);
    group.advance(TIMEOUT / 4);
    group.submit(2, &record(group.nodes[2].host.permits[0]));
    group.stabilize();
    assert_eq!(
        (group.standing(1).view.0, group.committed()),
        (1, vec![FIRST + 3; 3])
    );
    group.network.heal();
    finish(&mut group);
    assert_eq!(log(&group)[3..], ["C", "1", ""]);
}

#[test]
fn no_process_gets_a_permit_that_an_earlier_one_may_have_used() {
    let (mut group, first) = waiting();
    group.reboot(ALL);
    group.advance(2 * TIMEOUT);
    assert_eq!(group.committed(), [FIRST; 4]);
    group.submit(2, &record(first));
    group.advance(TIMEOUT);
    assert!(group.nodes.iter().all(|it| it.host.permits == [first]));
    finish(&mut group);
    group.submit(1, &pay("b"));
    group.stabilize();
    assert!(group.nodes.iter().all(|it| it.host.permits.len() == 2));
}

#[test]
fn a_member_gets_no_permit_before_its_own_commit_is_on_disk() {
    let mut group = calling_in(WINDOW);
    group.pause(ALL, true);
    group
        .network
        .lose(|it| (it.is("PREPARE") || it.is("PROOF")) && it.to == 3);
    group.submit(1, &pay("a"));
    group.stabilize();
    assert_eq!(group.committed(), [FIRST; 4]);
    assert_eq!(group.nodes[3].host.permits, []);
    group.network.heal();
    group.advance(TIMEOUT / 2);
    assert_eq!(group.nodes[3].host.permits.len(), 1);
}

#[test]
fn a_recovery_carries_the_records_and_permits_no_vote() {
    let (mut group, first) = waiting();
    group.submit(2, &record(first));
    group.stabilize();
    let (_, carried) = group.recover(&[2, 3], &[]);
    assert_eq!(carried.batches.len(), 2);
    group.pause(ALL, true);
    (0..4).for_each(|id| group.start(id));
    group.advance(TIMEOUT / 2);
    give_up(&mut group, ALL, first.next());
    finish(&mut group);
    assert_eq!(log(&group), ["C", "1", ""]);
    assert!(group.nodes.iter().all(|it| it.host.permits.is_empty()));
}

#[test]
fn a_calling_request_is_never_executed_tentatively() {
    let mut group = calling_in(WINDOW);
    group.nodes[1].host.harmless = Some("/");
    group.submit(1, &pay("a"));
    group.stabilize();
    assert_eq!(group.nodes[1].host.app.offered, []);
    group.serve(1, 1);
    assert_eq!(group.nodes[1].host.app.offered.len(), 1);
}

#[test]
fn a_record_that_differs_from_what_the_relay_signed_is_rejected() {
    let (mut group, first) = waiting();
    let edits: [fn(&mut Request); 5] = [
        |it| it.body = Body::of(Bytes::from_static(b"free")),
        |it| it.key.push('0'),
        |it| it.headers[0].0.push('s'),
        |it| it.headers[0].1.make_ascii_uppercase(),
        |it| it.headers[0].1[81] ^= 3,
    ];
    let edited = edits.map(|edit| {
        let mut request = record(first);
        edit(&mut request);
        request
    });
    let foreign = first
        .vote(Digest::of(b"pay"))
        .record(record(first).body, &relay(2));
    for forgery in edited.into_iter().chain([foreign]) {
        let frame = group.requests(std::slice::from_ref(&forgery));
        assert_eq!(
            group.rejection(3, 0, &frame),
            Some(Rejection::Request),
            "{forgery:?}"
        );
    }
}

#[test]
fn an_audit_checks_the_signature_of_each_record() {
    let mut group = calling_in(WINDOW);
    let end = group.nodes[1].host.ledger.end();
    group.pause(ALL, true);
    group.submit(1, &pay("a"));
    group.stabilize();
    group.submit(1, &record(group.nodes[1].host.permits[0]));
    group.stabilize();
    finish(&mut group);
    let sequences = group.nodes[1].host.ledger.sequences[2..].to_vec();
    let audit = |group: &Group| {
        let mut judge = Judge::new(group.config.clone(), group.members(1), &end);
        let mut find = |_: &_, _: &_| Ok(Found::default());
        sequences
            .iter()
            .try_for_each(|it| judge.judge(it, &mut find).map(drop))
    };
    assert_eq!(audit(&group), Ok(()));
    allow(&mut group, &relay(2));
    assert!(matches!(audit(&group), Err(Misjudgement::Leaf { .. })));
}

#[test]
fn a_relay_sends_for_a_quorum_of_equal_and_recent_votes_and_uses_them_up() {
    let (group, first) = waiting();
    let [asked, other] = [b"a", b"b"].map(|it| first.vote(Digest::of(it)));
    let mut count = VoteCount::new(&group.config.membership);
    let (early, now) = (Duration::ZERO, VOTE_LIFETIME);
    let votes = [
        (0, asked, early, false),
        (1, asked, now, false),
        (1, asked, now, false),
        (2, other, now, false),
        (3, asked, now, false),
        (2, asked, now, true),
        (0, asked, now, false),
    ];
    for (member, vote, at, sends) in votes {
        assert_eq!(
            count.add(replica_id(member), vote, member, at),
            sends,
            "{member}"
        );
    }
    assert_eq!(count.finish(asked), [0, 1, 2, 3]);
    assert!(!count.add(replica_id(3), asked, 3, now));
    assert_eq!(count.expire(now + VOTE_LIFETIME), [0, 3]);
}
