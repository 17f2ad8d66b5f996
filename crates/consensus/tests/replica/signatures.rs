//! Client signatures: what a faulty gateway can make of a signed request (rule 11).

use bytes::Bytes;
use byzantine_consensus::{Body, Request};
use byzantine_proof::{Origin, SecretKey};

use crate::group::{BACKUPS, DAY, Group, MINUTE, app, post};

fn signing() -> Group {
    let mut group = Group::of_four();
    group.reconfigure(&group.with_signatures(true));
    group
}

fn origin(group: &Group) -> Origin {
    group.configuration().membership().origin().clone()
}

fn client(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

/// A payment whose key ends in an hour.
fn payment(group: &Group) -> Request {
    let end = group.time().unix.0 + 60 * MINUTE;
    post(&format!("until-{end}-pay"), "/pay")
}

fn signed(group: &Group, request: &Request) -> Request {
    request.signed(&client(1), &origin(group)).unwrap()
}

/// Replica 3 has these ordered, one after the other.
fn forge(group: &mut Group, requests: &[Request]) {
    for request in requests {
        let frame = group.requests(std::slice::from_ref(request));
        group.forge(3, &[0, 1, 2], &frame);
        group.stabilize();
    }
}

fn with_field(request: &Request, name: &str, edit: impl Fn(&str) -> String) -> Request {
    let mut request = request.clone();
    let field = request.headers.iter_mut().find(|it| it.0 == name).unwrap();
    field.1 = edit(str::from_utf8(&field.1).unwrap()).into_bytes();
    request
}

fn forgeries(own: &Request) -> Vec<Request> {
    let edited = |edit: fn(&mut Request)| {
        let mut copy = own.clone();
        edit(&mut copy);
        copy
    };
    vec![
        edited(|it| it.method = "PUT".into()),
        edited(|it| it.target.push('?')),
        edited(|it| it.target.push_str("?to=eve")),
        edited(|it| it.key.push('2')),
        edited(|it| it.body = Body::of(Bytes::from_static(b"1000"))),
        edited(|it| it.headers.push(("x-to".into(), b"eve".to_vec()))),
        edited(|it| it.headers.reverse()),
        edited(|it| it.headers.retain(|field| field.0 != "signature")),
        with_field(own, "signature-input", |it| it.replace("\" \"", "\"  \"")),
        with_field(own, "signature-input", |it| format!("other=(), {it}")),
        with_field(own, "signature", |it| format!("{it}, other=:AAAA:")),
    ]
}

#[test]
fn signatures_are_verified_from_the_first_configuration_on() {
    let mut group = Group::signing_from_the_start();
    let own = signed(&group, &payment(&group));
    forge(&mut group, &forgeries(&own));
    assert_eq!(group.calls(), [0; 4]);
    forge(&mut group, &[own]);
    // Replica 3 has to fetch the requests that were sent in its name.
    group.advance(MINUTE);
    assert_eq!(group.calls(), [1; 4]);
}

#[test]
fn forgeries_make_no_leaf_and_the_true_request_runs_after_them() {
    let mut group = signing();
    let own = signed(&group, &payment(&group));
    let (before, forgeries) = (group.certified()[0], forgeries(&own));
    forge(&mut group, &forgeries);
    assert_eq!(group.certified()[0], before + forgeries.len() as u64);
    assert_eq!((group.statuses(1), group.calls()), (vec![], vec![0; 4]));
    group.submit(1, &own);
    group.stabilize();
    assert_eq!((group.statuses(1), group.calls()[1]), (vec![200], 1));
    group.crash(3);
    group.assert_at_rest();
}

#[test]
fn a_faulty_primary_cannot_put_a_forgery_ahead_in_the_same_batch() {
    let mut group = signing();
    let own = signed(&group, &payment(&group));
    let requests = [forgeries(&own), vec![own.clone()]].concat();
    let (view, sequence) = (group.views()[1], group.certified()[1] + 1);
    group.crash(0);
    group.propose(view, BACKUPS, &group.batch(sequence, &requests), &requests);
    group.stabilize();
    let last = group.nodes[1].host.ledger.sequences.last().unwrap();
    let ran: Vec<_> = last.answers.iter().map(|it| it.request_id).collect();
    assert_eq!(ran, [own.identity()]);
}

#[test]
fn each_client_has_its_own_keys_and_a_stripped_copy_takes_none() {
    let mut group = signing();
    let stripped = payment(&group);
    let by = |number| stripped.signed(&client(number), &origin(&group)).unwrap();
    let reuse = signed(&group, &post(&stripped.key, "/other"));
    let requests = [stripped.clone(), by(2), by(1), by(1), reuse];
    forge(&mut group, &requests);
    assert_eq!(group.statuses(1), [200, 200, 200, 422]);
}

#[test]
fn a_signed_write_is_never_replayed() {
    let mut group = signing();
    let own = [signed(&group, &payment(&group))];
    for pause in [0, 30 * MINUTE, 35 * MINUTE, 2 * DAY] {
        group.jump(pause);
        group.serve(1, 1);
        forge(&mut group, &own);
    }
    let sequences = group.nodes[1].host.ledger.sequences.iter();
    let answers = sequences.flat_map(|it| &it.answers);
    let leaves = answers.filter(|it| it.request_id == own[0].identity());
    let statuses: Vec<_> = leaves.map(|it| app::leaf(&it.answer).status).collect();
    assert_eq!(statuses, [200]);
}

/// An anonymous read is forgotten after ten minutes, whatever its key's end.
#[test]
fn a_signed_read_is_not_replayed_before_its_end() {
    let mut group = signing();
    let mut read = payment(&group);
    read.method = "GET".into();
    let both = [signed(&group, &read), read];
    forge(&mut group, &both);
    group.jump(30 * MINUTE);
    group.serve(1, 1);
    forge(&mut group, &both[..1]);
    assert_eq!(group.calls()[1], 3);
    forge(&mut group, &both[1..]);
    assert_eq!(group.calls()[1], 4);
}

#[test]
fn a_signature_counts_in_later_epochs_and_not_at_a_service_of_the_same_name() {
    let mut group = signing();
    let (first, request) = (origin(&group), payment(&group));
    let namesake = Origin::parse(&format!("{}/0-0000000000000000", first.service())).unwrap();
    group.reconfigure(&group.other_members(4));
    let sign = |number, origin| request.signed(&client(number), origin).unwrap();
    forge(&mut group, &[sign(1, &namesake)]);
    assert_eq!(group.statuses(1), []);
    let current = origin(&group);
    forge(&mut group, &[sign(1, &first), sign(2, &current)]);
    assert_eq!(group.statuses(1), [200, 200]);
}

#[test]
fn a_restart_and_a_pause_of_the_setting_forget_no_signed_request() {
    let mut group = signing();
    let own = [signed(&group, &payment(&group))];
    forge(&mut group, &own);
    group.reboot(&[0, 1, 2, 3]);
    group.advance(MINUTE);
    group.reconfigure(&group.with_signatures(false));
    group.reconfigure(&group.with_signatures(true));
    forge(&mut group, &own);
    assert_eq!(group.statuses(1), [200]);
}

#[test]
fn with_the_setting_off_a_signature_is_a_field_like_any_other() {
    let mut group = Group::of_four();
    let mut forged = signed(&group, &payment(&group));
    forged.target.push('2');
    forge(&mut group, &[forged]);
    assert_eq!(group.statuses(1), [200]);
}
