//! Unordered reads: rules 49 to 53. The app responds with the parity of its calls.

use bytes::Bytes;
use byzantine_consensus::limits::{GATEWAY_READS, READ_BYTES, WINDOW};
use byzantine_consensus::{
    Body, Event, Fallback, Frame, Notice, ProvedRead, Read, ReadEnd, ReadResult, Request, Sequence,
    UnixMillis,
};
use byzantine_proof::Signature;

use crate::group::app::leaf;
use crate::group::{ALL, Group, TIMEOUT, post};

/// How long a gateway waits for signatures.
const PATIENCE: u64 = TIMEOUT / 8;

fn get(group: &mut Group) -> Request {
    Request {
        method: "GET".into(),
        body: Body::of(Bytes::new()),
        ..post(&group.new_request().key, "/parity")
    }
}

/// Four members that have certified so many writes.
fn after_writes(count: u64) -> Group {
    let mut group = Group::of_four();
    group.serve(0, count);
    group
}

/// Asks a gateway, and lets as much time pass as it needs.
fn ask(group: &mut Group, gateway: usize, request: Request) -> ReadEnd {
    group.handle(gateway, Event::Read(request));
    group.advance_until(PATIENCE, |it| !it.nodes[gateway].host.reads.is_empty());
    let ended = std::mem::take(&mut group.nodes[gateway].host.reads);
    let [end] = ended.try_into().expect("a read ends once, in time");
    end
}

fn read(group: &mut Group, gateway: usize) -> ReadEnd {
    let request = get(group);
    ask(group, gateway, request)
}

/// The sequence and the value of a read.
fn seen(read: &ProvedRead) -> (u64, &str) {
    let value = str::from_utf8(&read.answer.content).unwrap();
    (leaf(&read.answer).sequence, value)
}

fn signers(read: &ProvedRead) -> Vec<u8> {
    read.signatures.iter().map(|(by, _)| by.0).collect()
}

/// How many reads a member has signed for other gateways, and how many it has refused.
fn replies(group: &Group, id: usize) -> (usize, usize) {
    let all = group.said(id, "READ-RESULT");
    let is_signed = |it: &&Frame| matches!(it, Frame::ReadResult(it) if it.signed.is_some());
    let signed = all.iter().filter(is_signed).count();
    (signed, all.len() - signed)
}

/// A faulty gateway asks for a read at a sequence of its choice.
fn demand(group: &mut Group, gateway: usize, to: &[usize], sequence: u64) {
    let (sequence, request) = (Sequence(sequence), get(group).encode());
    group.forge(gateway, to, &Frame::Read(Read { sequence, request }));
    group.stabilize();
}

#[test]
fn a_read_takes_two_messages_for_each_peer_and_leaves_no_trace() {
    let mut group = after_writes(3);
    let disks = |group: &Group| {
        let hosts = group.nodes.iter().map(|it| &it.host);
        hosts
            .map(|it| (it.syncs, it.recovered().records.len()))
            .collect::<Vec<_>>()
    };
    let (before, checks) = (disks(&group), group.nodes[2].seal.checks());
    group.network.sent.clear();
    let read = read(&mut group, 2).unwrap();
    assert_eq!((seen(&read), signers(&read)), ((3, "1"), vec![0, 1, 2]));
    assert_eq!(group.network.sent.len(), 6);
    assert_eq!(group.nodes[2].seal.checks(), checks + 2);
    assert_eq!((disks(&group), group.calls()), (before, vec![3; 4]));
    group.assert_at_rest();
}

#[test]
fn a_lagging_replica_whose_value_happens_to_match_does_not_count() {
    let mut group = after_writes(1);
    group
        .network
        .lose(|it| it.to == 3 && !it.frame.kind().starts_with("READ"));
    group.serve(0, 2);
    assert_eq!(
        group.certified(),
        [3, 3, 3, 1],
        "the parity is 1 at all of them"
    );
    assert_eq!(read(&mut group, 3), Err(Fallback::Unmatched));
    group.network.withhold("READ-RESULT", &[1]);
    assert_eq!(read(&mut group, 0), Err(Fallback::Timeout));
    assert_eq!(replies(&group, 3).0, 0);
}

#[test]
fn a_replica_that_is_about_to_catch_up_reads_between_two_batches() {
    let mut group = after_writes(1);
    group.pause(&[1], true);
    demand(&mut group, 3, &[1], 2);
    group.serve(0, 2);
    group.pause(&[1], false);
    group.stabilize();
    assert_eq!((replies(&group, 1), group.calls()), ((1, 0), vec![3; 4]));
}

#[test]
fn no_write_has_an_earlier_time_than_a_read_before_it() {
    let mut group = after_writes(1);
    let written = group.standing(0).time;
    group.advance(TIMEOUT);
    // A lease that ends a second after the write is over by every clock, but not for this read.
    let time = leaf(&read(&mut group, 1).unwrap().answer).time_ms;
    assert_eq!(time, written.0);
    group.origin = UnixMillis(group.origin.0 - 2 * TIMEOUT);
    group.serve(0, 1);
    assert_eq!(
        (group.certified(), group.standing(0).time.0),
        (vec![2; 4], time)
    );
}

#[test]
fn on_a_quiet_service_an_ordered_request_renews_the_time() {
    let mut group = after_writes(1);
    group.advance(TIMEOUT + 1000);
    assert!(read(&mut group, 1).is_ok());
    group.advance(1);
    assert_eq!(read(&mut group, 1), Err(Fallback::Stale));
    demand(&mut group, 1, &[3], 1);
    assert_eq!(replies(&group, 3), (1, 1));
    group.serve(1, 1);
    assert_eq!(seen(&read(&mut group, 1).unwrap()), (2, "0"));
}

#[test]
fn reads_and_writes_finish_when_the_primary_isolates_a_replica_and_withholds_its_answers() {
    let mut group = Group::of_four();
    group.network.cut(0, 3);
    for kind in ["RESULT", "ATTEST", "READ-RESULT"] {
        group.network.withhold(kind, &[0]);
    }
    for sequence in 1..=3 {
        group.serve(1, 1);
        let certified = |it: &mut Group| it.certified()[1] == sequence;
        assert!(group.advance_until(TIMEOUT / 2, certified).is_some());
        let read = read(&mut group, 1).unwrap();
        assert_eq!((seen(&read).0, signers(&read)), (sequence, vec![1, 2, 3]));
    }
}

#[test]
fn a_wrong_answer_or_signature_is_left_out_and_nobody_is_blamed() {
    let mut group = after_writes(1);
    group.odd(&[0], true);
    assert_eq!(signers(&read(&mut group, 3).unwrap()), [1, 2, 3]);
    assert_eq!(read(&mut group, 0), Err(Fallback::Unmatched));

    group.odd(&[0], false);
    group.network.withhold("READ-RESULT", &[0, 1]);
    let request = get(&mut group);
    group.handle(3, Event::Read(request.clone()));
    group.stabilize();
    let Some(Frame::ReadResult(honest)) = group.said(1, "READ-RESULT").pop() else {
        panic!("replica 1 has replied");
    };
    assert_eq!(honest.id, request.id());
    let signed = honest
        .signed
        .map(|(leaf, _)| (leaf, Signature::from_bytes([7; 64])));
    group.forge(0, &[3], &Frame::ReadResult(ReadResult { signed, ..honest }));
    group.stabilize();
    assert_eq!(group.nodes[3].host.reads, []);
    group.forge(1, &[3], &Frame::ReadResult(honest));
    group.stabilize();
    assert_eq!(
        signers(group.nodes[3].host.reads[0].as_ref().unwrap()),
        [1, 2, 3]
    );
    let is_blame = |it: &Notice| matches!(it, Notice::Rejected(..) | Notice::Equivocated(..));
    assert!(!group.notices.iter().any(|(_, it)| is_blame(it)));
}

#[test]
fn a_restart_does_not_take_a_replica_back_before_a_finished_write() {
    let mut group = after_writes(1);
    group.network.lose(|it| it.is("ATTEST") && it.to != 0);
    group.serve(0, 1);
    assert_eq!(group.certified(), [2, 1, 1, 1]);
    group.network.isolate(0);
    group.reboot(&[1, 2]);
    demand(&mut group, 3, &[1, 2], 1);
    assert_eq!([replies(&group, 1), replies(&group, 2)], [(0, 1); 2]);
    assert_eq!(seen(&read(&mut group, 1).unwrap()), (2, "0"));
}

#[test]
fn a_read_is_signed_only_once_its_sequence_survives_a_crash() {
    let mut group = after_writes(1);
    group.pause(&[1], true);
    group.serve(0, 1);
    demand(&mut group, 3, &[1], 2);
    // The outcome of the read overtakes that of the batch before it.
    let early = group.nodes[1].host.app.read(0);
    group.handle(1, early);
    assert_eq!(replies(&group, 1), (0, 0));
    let syncs = group.nodes[1].host.syncs;
    group.pause(&[1], false);
    group.stabilize();
    assert!(group.nodes[1].host.syncs > syncs);
    assert_eq!(replies(&group, 1), (1, 0));
}

#[test]
fn a_replica_that_abstains_serves_no_read() {
    let mut group = after_writes(2);
    group.wipe(2);
    // Its abstention finds no bound, so no empty batches end it.
    group.network.cut(1, 2);
    group.start(2);
    group.advance(TIMEOUT / 2);
    assert!(group.standing(2).abstention.is_some());
    assert_eq!(group.certified(), [2; 4]);
    assert_eq!(read(&mut group, 2), Err(Fallback::Unavailable));
    assert_eq!(signers(&read(&mut group, 3).unwrap()), [0, 1, 3]);
    assert_eq!(replies(&group, 2), (0, 1));
}

#[test]
fn a_configuration_that_has_ended_serves_no_read_and_its_successor_does() {
    let mut group = after_writes(1);
    let rotated = group.other_members(4);
    group.approve(ALL, Some(&rotated));
    assert_eq!(group.endings(), [Some(2); 4]);
    assert_eq!(read(&mut group, 0), Err(Fallback::Unavailable));
    for sequence in [1, 2] {
        demand(&mut group, 3, &[1], sequence);
    }
    assert_eq!(replies(&group, 1), (0, 2));
    group.leave_all();
    group.serve(0, 1);
    assert_eq!(seen(&read(&mut group, 0).unwrap()), (4, "0"));
}

#[test]
fn no_read_runs_before_the_first_sequence_of_a_configuration_or_in_a_pause() {
    let mut group = after_writes(1);
    let settings = group.other_settings();
    group.approve(ALL, Some(&settings));
    group.network.withhold("COMMIT", ALL);
    group.leave_all();
    assert_eq!(group.committed(), [2; 4]);
    assert_eq!(read(&mut group, 0), Err(Fallback::Unavailable));

    let mut group = after_writes(1);
    group.reconfigure(&group.paused_for("v2"));
    assert_eq!(group.certified(), [3; 4]);
    assert_eq!(read(&mut group, 0), Err(Fallback::Unavailable));
}

#[test]
fn nobody_signs_where_clients_need_fewer_signatures_than_a_quorum() {
    let mut group = Group::new(6, 1, WINDOW);
    group.serve(0, 1);
    assert_eq!(read(&mut group, 0), Err(Fallback::Unavailable));
    demand(&mut group, 3, &[1], 1);
    assert_eq!(replies(&group, 1), (0, 1));
}

#[test]
fn only_a_short_declared_get_without_a_body_is_read() {
    let mut group = after_writes(1);
    let plain = get(&mut group);
    let changed = |change: fn(&mut Request)| {
        let mut request = plain.clone();
        change(&mut request);
        request
    };
    let others = [
        changed(|it| it.method = "DELETE".into()),
        changed(|it| it.body = Body::of(Bytes::from_static(b"1"))),
        changed(|it| it.headers.push(("x".into(), vec![b'x'; READ_BYTES]))),
        changed(|it| it.target = "/reset".into()),
    ];
    for request in others {
        let (sequence, bytes) = (Sequence(1), request.encode());
        group.forge(
            3,
            &[1],
            &Frame::Read(Read {
                sequence,
                request: bytes,
            }),
        );
        assert!(ask(&mut group, 0, request).is_err());
    }
    assert_eq!(
        (replies(&group, 1), group.said(0, "READ")),
        ((0, 4), vec![])
    );
}

#[test]
fn a_gateway_has_a_limited_share_of_reads_and_gets_it_back() {
    let mut group = after_writes(1);
    for _ in 0..GATEWAY_READS + 3 {
        demand(&mut group, 3, &[1], 9);
    }
    assert_eq!(replies(&group, 1), (0, 3));
    assert_eq!(signers(&read(&mut group, 0).unwrap()), [0, 1, 2]);
    group.advance(PATIENCE);
    demand(&mut group, 3, &[1], 1);
    assert_eq!(replies(&group, 1).0, 2);

    let reads = (0..=GATEWAY_READS).map(|_| Event::Read(get(&mut group)));
    let reads = reads.collect();
    group.handle_all(0, reads);
    assert_eq!(group.nodes[0].host.reads, [Err(Fallback::Busy)]);
}
