//! One faulty replica sends the longest messages that it can.
//!
//! The full measure: `BYZANTINE_SECONDS=300 cargo xtask abuse faulty`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_acceptance::liar::Liar;
use byzantine_acceptance::service::Service;
use byzantine_acceptance::{Call, Client};
use byzantine_consensus::NewView;
use byzantine_consensus::limits::{
    BATCH_REQUESTS, ENVELOPE_MESSAGES, FETCH_NAMES, GATEWAY_REQUESTS, RELAYED_MESSAGES, frame_bytes,
};
use byzantine_consensus::{
    Answer, Batch, Fetch, Frame, KeySource, Message, PreparedCertificate, Promise, PromisedAnswer,
    Request, RequestId, ResultVote, Sequence, SignedMessage, Subject, Supply, Suspicion, View,
    ViewChange, Vote,
};
use byzantine_proof::{Digest, ReplicaId, Signature};
use tokio::task::JoinSet;

use crate::common::{SIDECAR_BYTES, most_memory, seconds, target};
use crate::slow::start_with;

/// The faulty one.
const LIAR: u8 = 3;

/// What it sends: 20 MB a second.
const BYTES_A_MILLISECOND: usize = 20_000;

/// Clients that work meanwhile.
const CLIENTS: usize = 16;

/// The longest that one frame may be, but for its head.
const FRAME: usize = frame_bytes(3, 128, 1 << 20) - 1_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_result_with_millions_of_leaves_takes_no_memory() {
    let mut service = target().start().await;
    service.pause(LIAR);
    let liar = Liar::in_place_of(&service, LIAR).await;
    // A RESULT: its kind, the sequence, and so many answers that were lost, one byte each.
    // Four are as long as a message may be, four longer.
    let longest = u32::try_from(FRAME - 1_000).expect("a small number");
    for sequence in 200_u64..208 {
        let leaves = if sequence < 204 { longest } else { 8_000_000 };
        let head = [&[4][..], &sequence.to_le_bytes(), &leaves.to_le_bytes()].concat();
        let mut message = head;
        message.resize(message.len() + leaves as usize, 0);
        liar.send(&liar.says(vec![Bytes::from(message)])).await;
    }
    // Whoever read them goes on.
    answers(&service, Duration::from_secs(3)).await;
    let most = others_memory(&service);
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    service.resume(LIAR);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_messages_of_every_kind_stop_nobody() {
    let time = seconds(10);
    // Clients that work so hard for minutes would use up their keys.
    let spec = "http: {keyRetention: 1m}\n  app: {image: local, healthPath: /}";
    let mut service = start_with(spec).await;
    service.pause(LIAR);
    // A minute is enough to know what it does without them.
    let usual = time.min(Duration::from_mins(1));
    let a_second = |answers: usize, time: Duration| answers as u128 * 1000 / time.as_millis();
    let without = a_second(answers(&service, usual).await, usual);
    let liar = Liar::in_place_of(&service, LIAR).await;
    let end = Instant::now() + time;
    let lies = async {
        let (mut sent, started) = (0, Instant::now());
        for round in 0_u64.. {
            for frame in (Longest { liar: &liar, round }).frames() {
                sent += liar.send(&frame).await;
                let due = Duration::from_millis((sent / BYTES_A_MILLISECOND) as u64);
                tokio::time::sleep(due.saturating_sub(started.elapsed())).await;
                if Instant::now() > end {
                    return (sent, round);
                }
            }
        }
        unreachable!("time passes")
    };
    let ((sent, rounds), with) = tokio::join!(lies, answers(&service, time));
    let (with, most) = (a_second(with, time), others_memory(&service));
    println!(
        "{sent} bytes in {rounds} rounds; {with} answers a second, {without} without them; at most \
         {most} bytes of memory"
    );
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    assert!(2 * with >= without, "{with} answers instead of {without}");
    service.resume(LIAR);
    service.stop().await;
}

fn others_memory(service: &Service) -> u64 {
    most_memory(service, |replica| replica != LIAR)
}

/// How many requests clients of the correct replicas have answered in some time.
async fn answers(service: &Service, time: Duration) -> usize {
    let gateways = (0..LIAR).map(|replica| service.gateway(replica)).collect();
    let client = Arc::new(Client::new(gateways, service.policy()));
    let (mut clients, end) = (JoinSet::new(), Instant::now() + time);
    for number in 0..CLIENTS {
        let client = Arc::clone(&client);
        clients.spawn(async move {
            let mut count = 0;
            while Instant::now() < end {
                let key = format!("{number}-{count}-{:?}", Instant::now());
                let call = Call::post(
                    "/x",
                    &serde_json::json!(count),
                    Digest::of(key.as_bytes()).to_string(),
                );
                assert_eq!(client.call(&call, number).await.status(), 200);
                count += 1;
            }
            count
        });
    }
    clients.join_all().await.into_iter().sum()
}

/// Bytes that are different in each round.
fn filler(round: u64, number: usize, length: usize) -> Vec<u8> {
    let mut bytes = format!("{round}-{number}-").into_bytes();
    bytes.resize(length, b'x');
    bytes
}

fn many<T>(count: usize, make: impl Fn(usize) -> T) -> Vec<T> {
    (0..count).map(make).collect()
}

/// One frame of each kind, as long as it may be.
struct Longest<'a> {
    liar: &'a Liar,
    round: u64,
}

impl Longest<'_> {
    fn frames(&self) -> Vec<Frame> {
        let envelopes = [self.ordering(), self.answers(), self.view_change()];
        let says = envelopes.into_iter().flatten().map(|messages| {
            let encoded = messages.iter().map(Message::encode);
            self.liar.says(encoded.collect())
        });
        let nonsense = self.liar.says(vec![self.text(0, FRAME)]);
        says.chain([nonsense]).chain(self.unsigned()).collect()
    }

    fn ordering(&self) -> Vec<Vec<Message>> {
        let names = many(GATEWAY_REQUESTS, |number| RequestId(self.name(number)));
        let as_of = self.sequence();
        let requests = Message::Requests {
            as_of,
            requests: self.requests(),
        };
        let votes = |kind: fn(Vote) -> Message| many(ENVELOPE_MESSAGES, |n| kind(self.vote(n)));
        vec![
            vec![requests],
            votes(Message::PrePrepare),
            votes(Message::Prepare),
            votes(Message::Commit),
            vec![Message::Admitted { as_of, names }; ENVELOPE_MESSAGES],
        ]
    }

    fn answers(&self) -> Vec<Vec<Message>> {
        let leaves = vec![Some(self.name(0)); BATCH_REQUESTS];
        let result = |number| ResultVote {
            sequence: self.vote(number).sequence,
            leaves: leaves.clone(),
        };
        let answer = |index| PromisedAnswer {
            index: u32::try_from(index).expect("a small number"),
            leaf: self.text(index, 700),
            fields: self.text(index, 4_000),
        };
        let promise = |number| Promise {
            sequence: self.vote(number).sequence,
            leaves: leaves.clone(),
            answers: many(BATCH_REQUESTS, answer),
        };
        vec![
            many(ENVELOPE_MESSAGES, |number| Message::Result(result(number))),
            many(6, |number| Message::Promise(promise(number))),
        ]
    }

    fn view_change(&self) -> Vec<Vec<Message>> {
        let view = View(self.round + 1);
        let suspect = |number: usize| Suspicion {
            view: View(number as u64),
            subject: Subject::Request(RequestId(self.name(number))),
        };
        let prepared = |number| PreparedCertificate {
            pre_prepare: self.signed(number, 49),
            prepares: many(2, |other| self.signed(other, 49)),
        };
        let view_change = ViewChange {
            view,
            suspicions: many(32, |number| self.signed(number, 49)),
            stable: None,
            prepared: many(1_000, prepared),
        };
        let view_changes = many(32, |number| self.signed(number, part(32) - 3_000));
        vec![
            many(ENVELOPE_MESSAGES, |n| Message::Suspect(suspect(n))),
            vec![Message::ViewChange(view_change)],
            vec![Message::NewView(NewView { view, view_changes })],
        ]
    }

    fn unsigned(&self) -> Vec<Frame> {
        let sequence = self.sequence();
        let relayed = |number| self.signed(number, part(RELAYED_MESSAGES) - 3_000);
        let ids = many(FETCH_NAMES, |number| RequestId(self.name(number)));
        let batches = many(FETCH_NAMES, |number| self.text(number, part(FETCH_NAMES)));
        let answer = Answer {
            leaf: self.text(0, FRAME / 4),
            fields: self.text(1, FRAME / 4),
            content: self.text(2, FRAME / 4),
        };
        vec![
            Frame::Relay(many(RELAYED_MESSAGES, relayed)),
            Frame::Fetch(Fetch::Batches(many(FETCH_NAMES, |n| self.name(n)))),
            Frame::Fetch(Fetch::Requests(ids)),
            Frame::Fetch(Fetch::Entries(Sequence(1))),
            Frame::Supply(Supply::Batches(batches)),
            Frame::Supply(Supply::Batches(vec![
                Batch::null(sequence).encode();
                FETCH_NAMES
            ])),
            Frame::Supply(Supply::Requests(self.requests())),
            Frame::Supply(Supply::Outcome {
                sequence,
                index: 0,
                answer,
            }),
            Frame::State(self.text(3, FRAME)),
            Frame::Blob(self.text(4, FRAME)),
        ]
    }

    fn text(&self, number: usize, length: usize) -> Bytes {
        Bytes::from(filler(self.round, number, length))
    }

    fn name(&self, number: usize) -> Digest {
        Digest::of(&filler(self.round, number, 40))
    }

    fn sequence(&self) -> Sequence {
        Sequence(self.round * 10 + 1)
    }

    fn vote(&self, number: usize) -> Vote {
        Vote {
            view: View(0),
            sequence: Sequence(self.sequence().0 + number as u64),
            digest: self.name(number),
        }
    }

    fn signed(&self, number: usize, length: usize) -> SignedMessage {
        SignedMessage {
            sender: ReplicaId(LIAR),
            digests: vec![self.name(number); ENVELOPE_MESSAGES],
            message: self.text(number, length),
            signature: Signature::from_bytes([1; 64]),
        }
    }

    fn requests(&self) -> Vec<Bytes> {
        let length = part(GATEWAY_REQUESTS) - 100;
        let request = |number| Request {
            method: "POST".to_owned(),
            target: "/x".to_owned(),
            headers: vec![("x-long".to_owned(), filler(self.round, number, length))],
            body: Bytes::new().into(),
            key: format!("{}-{number}", self.round),
            key_source: KeySource::Client,
        };
        many(GATEWAY_REQUESTS, |number| request(number).encode())
    }
}

fn part(count: usize) -> usize {
    FRAME / count - 100
}
