//! Tentative execution: the app runs a prepared batch, and nothing of that leaves before the batch
//! commits. Rule 57.

use byzantine_consensus::{Batch, Content, Event, Frame, Judgement, Request, RequestId, Sequence};

use crate::group::forge::vote;
use crate::group::{ALL, BACKUPS, Group, TIMEOUT, millis, post};

/// Four replicas whose apps have no effect under `harmless`.
fn group(harmless: &'static str) -> Group {
    let mut group = Group::of_four();
    for node in &mut group.nodes {
        node.host.harmless = Some(harmless);
    }
    group
}

/// The requests of each batch that a replica's app was given before it committed.
fn offered(group: &Group, id: usize) -> Vec<Vec<RequestId>> {
    let batches = group.nodes[id].host.app.offered.iter();
    let ids = batches.map(|it| it.items.iter().map(|item| item.request_id).collect());
    ids.collect()
}

fn used(group: &Group, id: usize) -> &[u64] {
    &group.nodes[id].host.app.used
}

/// The requests in a replica's ledger, each with its response.
fn responses(group: &Group, id: usize) -> Vec<(RequestId, &str)> {
    let sequences = group.nodes[id].host.ledger.sequences.iter();
    let answers = sequences.flat_map(|it| &it.answers);
    let texts = answers.map(|it| (it.request_id, str::from_utf8(&it.answer.content).unwrap()));
    texts.collect()
}

#[track_caller]
fn assert_nothing_left(group: &Group) {
    for id in ALL {
        for kind in ["RESULT", "PROMISE", "ATTEST"] {
            assert_eq!(group.said(*id, kind), [], "replica {id}");
        }
        assert_eq!(responses(group, *id), []);
    }
}

/// All four prepare a request, and no COMMIT arrives.
fn prepared_everywhere(group: &mut Group) -> Request {
    let request = group.new_request();
    group.network.withhold("COMMIT", ALL);
    group.submit(1, &request);
    group.stabilize();
    for id in ALL {
        assert_eq!(offered(group, *id), [[request.id()]]);
    }
    assert_nothing_left(group);
    request
}

/// The primary lets replica 3 alone prepare a batch, and falls silent. View 1 opens without it.
fn prepared_at_one_and_abandoned(group: &mut Group, requests: &[Request]) {
    group.network.isolate(0);
    group
        .network
        .lose(|it| it.from == 3 || (it.is("PREPARE") && it.to != 3));
    group.propose(0, &[2, 3], &group.batch(1, requests), requests);
    assert_eq!(offered(group, 3).len(), 1);
    assert_eq!(offered(group, 2).len(), 0, "it has only voted");
    group.network.heal();
    group.network.isolate(3);
    group.end_view(0, ALL);
    assert_nothing_left(group);
}

#[test]
fn the_app_runs_during_the_sync_and_the_round_of_commits() {
    let latency = |harmless, app| {
        let mut group = group(harmless);
        group.network.latency = millis(5);
        for node in &mut group.nodes {
            (node.host.sync_time, node.host.app.call_time) = (millis(1), millis(app));
        }
        let request = group.new_request();
        group.submit(0, &request);
        let taken = group.advance_until(TIMEOUT, |it| it.certified()[0] == 1);
        taken.unwrap().as_millis()
    };
    assert_eq!(latency("/none", 10) - latency("/", 10), 6);
    assert_eq!(latency("/none", 2) - latency("/", 2), 2);
}

#[test]
fn a_batch_that_survives_a_view_change_is_released_when_it_commits_in_the_new_view() {
    let mut group = group("/");
    let request = prepared_everywhere(&mut group);
    group.end_view(0, ALL);
    assert_eq!(group.views(), [1; 4]);
    assert_eq!(group.said(2, "COMMIT").len(), 2, "it is prepared again");
    assert_nothing_left(&group);

    group.network.heal();
    group.advance(TIMEOUT / 2);
    for id in ALL {
        assert_eq!(responses(&group, *id), [(request.id(), "1")]);
        assert_eq!(
            (offered(&group, *id).len(), used(&group, *id)),
            (1, &[1][..])
        );
    }
}

#[test]
fn a_batch_that_a_view_change_replaces_is_discarded() {
    let mut group = group("/");
    let (lost, other) = (group.new_request(), group.new_request());
    prepared_at_one_and_abandoned(&mut group, std::slice::from_ref(&lost));
    // Replica 3 sees the other batch commit and never prepare, so it still holds the first.
    group.network.heal();
    group
        .network
        .lose(|it| it.to == 3 && (it.is("PREPARE") || it.is("PROOF")));
    group.network.lose(|it| it.from == 3 && !it.is("RESULT"));
    group.submit(1, &other);
    group.advance(TIMEOUT / 2);
    assert_eq!(offered(&group, 3), [[lost.id()]]);
    assert_eq!(used(&group, 3), [0; 0]);
    assert_eq!(group.leaves(3, 1), group.leaves(1, 1));
    assert_eq!(responses(&group, 3), [(other.id(), "1")]);

    // The discarded call has taken neither its key nor an ordinal.
    group.network.heal();
    group.submit(3, &lost);
    group.advance(TIMEOUT / 2);
    assert_eq!(responses(&group, 3), [(other.id(), "1"), (lost.id(), "2")]);
    group.assert_at_rest();
}

#[test]
fn the_same_request_in_another_batch_is_executed_again() {
    let mut group = group("/");
    let request = group.new_request();
    prepared_at_one_and_abandoned(&mut group, std::slice::from_ref(&request));
    group.advance(10);
    group.submit(1, &request);
    group.stabilize();
    group.network.heal();
    group.advance(TIMEOUT / 2);
    assert_eq!(responses(&group, 3), [(request.id(), "1")]);
    assert_eq!(used(&group, 3), [0; 0], "its time and seed differ");
    group.assert_at_rest();
}

/// Why a `Durable` app gets no tentative read: it would have stored the read under this ordinal.
#[test]
fn the_ordinal_of_a_discarded_read_goes_to_a_write() {
    let mut group = group("/read");
    let (read, write) = (post("a", "/read"), post("b", "/write"));
    prepared_at_one_and_abandoned(&mut group, &[read]);
    group.submit(1, &write);
    group.stabilize();
    group.network.heal();
    group.advance(TIMEOUT / 2);
    let app = &group.nodes[3].host.app;
    assert_eq!(app.offered[0].items[0].judgement, Judgement::Call(1));
    assert_eq!(app.calls[0], write.id());
}

#[test]
fn a_crash_between_prepare_and_commit_leaves_no_response() {
    for crashed in [&[2][..], &[0, 1], ALL] {
        let mut group = group("/");
        let request = prepared_everywhere(&mut group);
        group.reboot(crashed);
        group.advance(TIMEOUT / 2);
        assert_nothing_left(&group);

        group.network.heal();
        group.advance(2 * TIMEOUT);
        for id in ALL {
            assert_eq!(responses(&group, *id), [(request.id(), "1")]);
        }
        group.assert_at_rest();
    }
}

#[test]
fn duplicates_and_reused_keys_are_judged_as_at_the_commit() {
    let mut group = group("/");
    let (first, reuse, new) = (post("a", "/"), post("a", "/other"), post("b", "/"));
    group.network.withhold("ATTEST", ALL);
    group.submit(0, &first);
    group.stabilize();
    group.crash(0);
    let (again, mixed) = ([first.clone()], [first.clone(), reuse, new]);
    group.propose(0, BACKUPS, &group.batch(2, &again), &again);
    assert_eq!(offered(&group, 1).len(), 1, "a duplicate is no call");

    group.propose(0, BACKUPS, &group.batch(3, &mixed), &mixed);
    let items = &group.nodes[1].host.app.offered[1].items;
    let judgements: Vec<_> = items.iter().map(|it| it.judgement).collect();
    let reused = Judgement::Reused(Sequence(1), 0);
    assert_eq!(judgements, [reused, Judgement::Call(2)]);
    assert_eq!((used(&group, 1), group.calls()), (&[1, 3][..], vec![2; 3]));
}

#[test]
fn a_batch_waits_until_all_before_it_have_committed() {
    let mut group = group("/");
    let first = prepared_everywhere(&mut group);
    let second = group.new_request();
    group.submit(0, &second);
    group.stabilize();
    assert_eq!(group.said(1, "COMMIT").len(), 2);
    assert_eq!(offered(&group, 1), [[first.id()]]);

    let mut commits = group.replay(1, "COMMIT");
    commits.retain(|it| {
        matches!(it, Event::Received { frame: Frame::Commit(vote), .. } if vote.sequence.0 == 1)
    });
    group.handle_all(1, commits);
    assert_eq!(offered(&group, 1), [[first.id()], [second.id()]]);
}

#[test]
fn one_request_with_an_effect_keeps_its_batch_from_the_app() {
    let mut group = group("/read");
    group.crash(0);
    let mixed = [post("a", "/read"), post("b", "/write")];
    let reads = [post("c", "/read"), post("d", "/read")];
    group.propose(0, BACKUPS, &group.batch(1, &mixed), &mixed);
    group.propose(0, BACKUPS, &group.batch(2, &reads), &reads);
    assert_eq!(offered(&group, 1), [[reads[0].id(), reads[1].id()]]);
    assert_eq!((used(&group, 1), group.calls()), (&[2][..], vec![4; 3]));
}

#[test]
fn replicas_with_and_without_it_send_the_same_messages() {
    let sent = |tentative: &[usize]| {
        let mut group = Group::of_four();
        for id in tentative {
            group.nodes[*id].host.harmless = Some("/");
        }
        group.serve(1, 3);
        assert!(tentative.iter().all(|id| used(&group, *id) == [1, 2, 3]));
        group.network.sent
    };
    assert_eq!(sent(&[0, 2]), sent(&[]));
}

#[test]
fn nothing_after_a_reconfigure_is_executed_in_the_old_configuration() {
    let mut group = group("/");
    let successor = group.other_settings();
    group.network.isolate(0);
    group.network.withhold("ATTEST", ALL);
    group.approve(BACKUPS, Some(&successor));
    let end = Batch {
        sequence: Sequence(1),
        content: Content::Reconfigure(successor.to_text()),
    };
    group.propose(0, BACKUPS, &end, &[]);
    assert_eq!(group.committed(), [0, 1, 1, 1]);
    group.network.withhold("COMMIT", ALL);
    let requests = [group.new_request()];
    let beyond = group.batch(2, &requests);
    group.propose(0, BACKUPS, &beyond, &requests);
    assert!(
        group
            .said(1, "COMMIT")
            .contains(&Frame::Commit(vote(0, &beyond)))
    );
    assert_eq!(offered(&group, 1).len(), 0);

    group.network.heal();
    group.advance(TIMEOUT / 2);
    group.leave_all();
    group.submit(1, &requests[0]);
    group.advance(TIMEOUT / 2);
    assert_eq!(responses(&group, 1), [(requests[0].id(), "1")]);
    assert_eq!(used(&group, 1), [3]);
}
