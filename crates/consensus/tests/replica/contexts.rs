//! A request's context is ordered with it, and is not part of its identity: rules 1, 3 and 11.

use byzantine_consensus::limits::{REQUEST_BYTES, REQUEST_FIELDS};
use byzantine_consensus::{Dropped, Notice, Rejection, Request};

use crate::group::{BACKUPS, Group, MINUTE, TIMEOUT, post};

fn extended() -> Group {
    let mut group = Group::of_four();
    for node in &mut group.nodes {
        node.host.extended = true;
    }
    group
}

/// One payment, as gateways with different hosts order it.
fn payment_at(host: &str) -> Request {
    post("pay", "/").with_context(host.into())
}

/// The contexts with which a replica's ledger would replay its calls.
fn replayed(group: &Group, id: usize) -> Vec<Vec<u8>> {
    let sequences = group.nodes[id].host.ledger.sequences.iter();
    let items = sequences.flat_map(|settled| settled.call_items().unwrap());
    let context = |request: Request| request.context().unwrap().to_vec();
    items.map(|item| context(item.request)).collect()
}

#[test]
fn a_retry_with_another_context_gets_the_first_response() {
    let (mut group, retry) = (extended(), payment_at("b"));
    group.submit(1, &payment_at("a"));
    group.stabilize();
    group.submit(2, &retry);
    group.stabilize();
    let answered = Notice::Dropped(retry.identity(), Dropped::Answered);
    assert!(group.told(2).any(|notice| *notice == answered));
    assert_eq!((group.statuses(2), group.calls()), (vec![200], vec![1; 4]));
    group.assert_at_rest();
}

#[test]
fn of_two_contexts_in_one_batch_the_first_runs_and_is_replayed() {
    for hosts in [["a", "b"], ["b", "a"]] {
        let (mut group, both) = (extended(), hosts.map(payment_at));
        group.crash(0);
        group.propose(0, BACKUPS, &group.batch(1, &both), &both);
        group.stabilize();
        assert_eq!(group.statuses(1), [200]);
        assert_eq!(replayed(&group, 1), [hosts[0].as_bytes()]);
    }
}

#[test]
fn a_backup_stops_waiting_for_a_request_that_ran_with_another_context() {
    let mut group = extended();
    let never_proposed = group.requests(&[payment_at("b")]);
    group.forge(3, &[1, 2], &never_proposed);
    group.submit(0, &payment_at("a"));
    group.stabilize();
    group.advance(MINUTE + TIMEOUT);
    assert_eq!((group.views(), group.statuses(1)), (vec![0; 4], vec![200]));
    assert_eq!((group.reasons(1), group.reasons(2)), (vec![], vec![]));
    group.assert_at_rest();
}

#[test]
fn another_request_under_the_key_is_refused_once_whatever_its_context() {
    let mut group = extended();
    let other = |host: &str| post("pay", "/other").with_context(host.into());
    for request in [payment_at("a"), other("a"), other("b")] {
        group.submit(1, &request);
        group.stabilize();
    }
    assert_eq!(group.statuses(1), [200, 422]);
}

#[test]
fn a_service_without_extended_requests_rejects_each_kind_of_them() {
    let with = |headers| Request {
        headers,
        ..post("a", "/")
    };
    let field = |number: usize| (format!("x-{number}"), Vec::new());
    for request in [
        payment_at("a"),
        with(vec![("cookie".into(), "ü".into())]),
        with(vec![("cookie".into(), vec![b'a'; REQUEST_BYTES])]),
        with((0..=REQUEST_FIELDS).map(field).collect()),
        post(&"k".repeat(129), "/"),
    ] {
        let (mut old, mut new) = (Group::of_four(), extended());
        let frame = old.requests(std::slice::from_ref(&request));
        assert_eq!(old.rejection(3, 1, &frame), Some(Rejection::Request));
        assert_eq!(new.rejection(3, 1, &frame), None);

        let requests = [request];
        let batch = old.batch(1, &requests);
        old.crash(0);
        old.propose(0, BACKUPS, &batch, &requests);
        old.stabilize();
        assert_eq!(old.statuses(1), []);
    }
}
