//! The bytes between peers and in the journal: recorded, since a change of them is a new version,
//! and at their longest, since a frame that a correct replica may send has to be read.

use std::collections::BTreeSet;

use bytes::Bytes;
use byzantine_consensus::limits::{
    BATCH_BYTES, BATCH_REQUESTS, BLOB_BYTES, EXTENDED_FIELD_BYTES, GATEWAY_BYTES, GIVE_BYTES,
    INLINE_BYTES, NAMES, PROMISE_BYTES, PROMISE_FRAME, READ_BYTES, SEQUENCES, extended_frame_bytes,
    frame_bytes, operation_bytes,
};
use byzantine_consensus::{
    Abstention, Answer, Ask, Attestation, Batch, Blob, Body, Certificate, CheckpointCertificate,
    Content, Entries, Entry, Evidence, Finding, Frame, Give, NewView, Prepared, Promise,
    PromisedAnswer, Read, ReadResult, Record, ReplicaId, Request, RequestId, Resolution,
    ResultVote, Results, Sequence, Signed, Status, Submitted, Suspicion, Suspicions, UnixMillis,
    View, ViewChange, Vote,
};
use byzantine_proof::{
    Cosignature, Cron, MAX_CONFIGURATION_BYTES, MAX_MEMBERS, Reconfiguration, Schedule, Signature,
};
use proptest::prelude::*;

use crate::group::forge::digest;
use crate::group::{Group, post};
use crate::recorded;

#[test]
fn every_kind_has_its_recorded_bytes() {
    let frames = SHORT
        .frames()
        .into_iter()
        .map(|it| (it.kind(), it.encode()));
    let records = SHORT
        .records()
        .into_iter()
        .map(|it| ("record", it.encode()));
    let batches = SHORT.batches().into_iter().chain([reconfigure(2)]);
    let batches = batches.map(|it| ("batch", it.encode()));
    let line = |(name, bytes): (&str, Bytes)| format!("{name} {bytes:x}\n");
    let all = frames
        .chain(records)
        .chain(batches)
        .chain(requests())
        .chain(digests())
        .chain(tick())
        .chain([("PROMISE", SHORT.marking_promise().encode())]);
    recorded::compare(&recorded::path("golden/wire.txt"), |_| {
        all.map(line).collect()
    });
}

#[test]
fn the_longest_form_of_each_frame_and_record_is_read_among_32_members() {
    for frame in LONGEST
        .frames()
        .into_iter()
        .chain([LONGEST.marking_promise()])
    {
        let (kind, bytes) = (frame.kind(), frame.encode());
        println!("{:9} {kind}", bytes.len());
        assert!(bytes.len() <= frame_bytes(MAX_MEMBERS, 0), "{kind}");
        assert!(Frame::decode(&bytes) == Some(frame), "{kind}");
    }
    for record in LONGEST.records() {
        assert!(record.encode().len() <= frame_bytes(MAX_MEMBERS, 0));
        assert!(Record::decode(&record.encode()) == Some(record));
    }
    for batch in LONGEST.batches() {
        assert!(batch.encode().len() <= operation_bytes(MAX_MEMBERS));
        assert!(Batch::decode(&batch.encode()) == Some(batch));
    }
}

/// A lower limit refuses what a replica of an earlier release sends, and a higher one lets a faulty
/// peer take more memory.
#[test]
fn the_limits_of_a_frame_do_not_change() {
    for (members, body, plain, extended) in [
        (4, 1 << 10, 4_096, 11_520),
        (MAX_MEMBERS, 1 << 10, 14_848, 14_848),
        (4, 16 << 10, 16_448, 16_448),
    ] {
        let limits = [frame_bytes, extended_frame_bytes].map(|it| it(members, body << 10));
        let kibibytes = [plain, extended];
        assert_eq!(limits, kibibytes.map(|it| it << 10), "{members}, {body}");
    }
}

#[test]
fn the_longest_entry_fits_a_frame_of_the_smallest_group() {
    let frame = Frame::Give(LONGEST.entries(LONGEST.entry()));
    assert!(frame.encode().len() <= frame_bytes(4, 0));
}

#[test]
fn the_longest_entry_with_extended_fields_is_read_and_fits_an_extended_frame() {
    let mut entry = LONGEST.entry();
    for answer in &mut entry.answers {
        answer.fields = LONGEST.text(EXTENDED_FIELD_BYTES);
    }
    let frame = Frame::Give(LONGEST.entries(entry));
    assert!(frame.encode().len() <= extended_frame_bytes(4, 0));
    assert!(Frame::decode(&frame.encode()) == Some(frame));
}

#[test]
fn the_longest_configuration_fits_a_batch_of_the_smallest_group() {
    let longest = reconfigure(MAX_CONFIGURATION_BYTES);
    assert!(longest.encode().len() <= operation_bytes(4));
    assert!(Batch::decode(&longest.encode()) == Some(longest));
    assert!(Batch::decode(&reconfigure(MAX_CONFIGURATION_BYTES + 1).encode()).is_none());
}

#[test]
fn verifiers_compute_the_digest_that_replicas_give_a_reconfigure() {
    let digest = Reconfiguration::batch_digest(SEQUENCE.0, "cc");
    assert_eq!(reconfigure(2).id().digest, digest);
}

#[test]
fn a_list_with_one_item_too_many_is_refused() {
    let lists = Form {
        excess: 1,
        ..LONGEST
    }
    .frames();
    let read = lists
        .iter()
        .filter(|it| Frame::decode(&it.encode()).is_some());
    let kinds: BTreeSet<_> = read.map(Frame::kind).collect();
    for kind in [
        "RESULT",
        "PROMISE",
        "WAITING",
        "REQUESTS",
        "VIEW-CHANGE",
        "NEW-VIEW",
    ] {
        assert!(!kinds.contains(kind), "{kind}");
    }
}

#[test]
fn a_frame_that_is_longer_than_its_kind_allows_is_refused() {
    let mut promise = SHORT.promise();
    promise.body.answers[0].leaf = LONGEST.text(PROMISE_FRAME);
    assert_eq!(Frame::decode(&Frame::Promise(promise).encode()), None);
}

#[test]
fn cut_or_longer_bytes_are_refused() {
    for bytes in SHORT.frames().iter().map(Frame::encode) {
        assert!((0..bytes.len()).all(|end| Frame::decode(&bytes[..end]).is_none()));
        assert_eq!(Frame::decode(&[&bytes[..], b"\0"].concat()), None);
    }
}

proptest! {
    #[test]
    fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..256)) {
        let _ = (Frame::decode(&bytes), Record::decode(&bytes));
        let _ = (Batch::decode(&bytes), Request::decode(&bytes));
    }

    #[test]
    fn no_two_encodings_mean_the_same(place in any::<proptest::sample::Index>(), flip in 1_u8..) {
        for frame in SHORT.frames() {
            let mut bytes = frame.encode().to_vec();
            *place.get_mut(&mut bytes) ^= flip;
            prop_assert_ne!(Frame::decode(&bytes), Some(frame));
        }
    }
}

const SEQUENCE: Sequence = Sequence(70);
const VOTE: Vote = Vote {
    view: View(3),
    sequence: SEQUENCE,
    digest: digest(4),
};
const BLOB: Blob = Blob {
    digest: digest(3),
    length: 9000,
};
const SIGNATURE: Signature = Signature::from_bytes([6; 64]);
const COSIGNATURE: Cosignature = Cosignature {
    time_seconds: 9,
    signature: SIGNATURE,
};
const ATTESTATION: Attestation = Attestation {
    sequence: SEQUENCE,
    tree: (120, digest(8)),
    cosignature: COSIGNATURE,
};
const STATUS: Status = Status {
    view: View(3),
    changing: true,
    sits_out: false,
    suspects: true,
    closed: Sequence(6),
    committed: Sequence(7),
    executed: Sequence(5),
    certified: Sequence(4),
    awaits: Some(Sequence(9)),
};
/// The largest q: of 32 members, 7 may be faulty.
const QUORUM: usize = 20;
const LEAF_BYTES: usize = 1 << 10;

const fn signed<T>(body: T) -> Signed<T> {
    Signed {
        sender: ReplicaId(2),
        body,
        signature: SIGNATURE,
    }
}

fn reconfigure(length: usize) -> Batch {
    Batch {
        sequence: SEQUENCE,
        content: Content::Reconfigure("c".repeat(length)),
    }
}

fn requests() -> [(&'static str, Bytes); 2] {
    let headers = vec![("accept".into(), b"*/*".to_vec())];
    let request = Request {
        headers,
        ..post("key", "/a?b=c")
    };
    let upload = Request {
        body: Body::Blob(BLOB),
        ..request.clone()
    };
    [("request", request.encode()), ("upload", upload.encode())]
}

/// A tick, and what it is remembered under.
fn tick() -> [(&'static str, Bytes); 2] {
    let job = Cron::parse("0 3 * * *").and_then(|cron| Schedule::new("job", cron, "/job"));
    let job = job.expect("it is valid");
    let tick = job.tick(1_798_772_400_000).expect("it is three o'clock");
    let key = Bytes::copy_from_slice(tick.key_hash().as_bytes());
    let request = Request::of_tick(&job, &tick);
    [("tick", request.encode()), ("tick-key", key)]
}

/// Names, and what each kind of message has a key sign: a test's signature begins with that.
fn digests() -> impl Iterator<Item = (&'static str, Bytes)> {
    let group = Group::of_four();
    let signatures = [
        group.sign(2, VOTE).signature,
        group.sign(2, SHORT.result().body).signature,
        group.sign(2, SHORT.promise().body).signature,
        group.sign(2, Suspicion { view: View(3) }).signature,
        group.sign(2, SHORT.view_change().body).signature,
        group.sign(2, SHORT.new_view().body).signature,
    ];
    let signed = signatures.map(|it| ("signed", Bytes::copy_from_slice(&it.as_bytes()[..32])));
    let names = [post("key", "/").id().0, Batch::empty(SEQUENCE).id().digest];
    signed
        .into_iter()
        .chain(names.map(|it| ("name", Bytes::copy_from_slice(it.as_bytes()))))
}

/// How long the lists and texts of a sample are.
#[derive(Clone, Copy)]
struct Form {
    longest: bool,
    /// Items that each list has beyond that.
    excess: usize,
}

const SHORT: Form = Form {
    longest: false,
    excess: 0,
};
const LONGEST: Form = Form {
    longest: true,
    excess: 0,
};

impl Form {
    fn frames(self) -> Vec<Frame> {
        let [.., resolve] = self.batches().map(|it| it.encode());
        let messages = [
            Frame::Prepare(signed(VOTE)),
            Frame::Commit(VOTE),
            Frame::Attest(ATTESTATION),
            Frame::Suspect(signed(Suspicion { view: View(3) })),
            Frame::Status(STATUS),
            Frame::Result(self.result()),
            Frame::Waiting(self.ids()),
            Frame::Promise(self.promise()),
            Frame::ViewChange(Box::new(self.view_change())),
            Frame::NewView(self.new_view()),
            Frame::Requests(self.submitted(GATEWAY_BYTES)),
            Frame::PrePrepare(signed(VOTE), resolve.clone()),
            Frame::State(self.text(GIVE_BYTES)),
            Frame::Blob(self.text(BLOB_BYTES)),
            Frame::Approve(digest(9)),
            Frame::Read(Read {
                sequence: SEQUENCE,
                request: self.text(READ_BYTES),
            }),
            Frame::ReadResult(ReadResult {
                id: RequestId(digest(9)),
                sequence: SEQUENCE,
                signed: Some((digest(8), COSIGNATURE.signature)),
            }),
        ];
        [
            &messages[..],
            &self.asks().map(Frame::Ask),
            &self.gives(resolve).map(Frame::Give),
        ]
        .concat()
    }

    fn asks(self) -> [Ask; 8] {
        [
            Ask::Requests(self.ids()),
            Ask::Batch(VOTE.batch()),
            Ask::Bodies(VOTE.batch(), self.list(1, NAMES)),
            Ask::Order(SEQUENCE),
            Ask::Results(SEQUENCE),
            Ask::Answers(SEQUENCE, self.list(1, NAMES)),
            Ask::Entries(SEQUENCE),
            Ask::Blobs(self.list(BLOB, NAMES)),
        ]
    }

    fn gives(self, batch: Bytes) -> [Give; 9] {
        [
            Give::Requests(self.submitted(GIVE_BYTES)),
            Give::Batch(batch.clone()),
            Give::Bodies(self.entry().requests),
            Give::Prepared(self.prepared()),
            Give::Results(SEQUENCE, self.results()),
            Give::Answers(SEQUENCE, self.entry().answers),
            Give::Suspicions(self.suspicions()),
            self.entries(self.entry()),
            self.entries(Entry {
                batch,
                requests: vec![],
                answers: vec![],
                ..self.entry()
            }),
        ]
    }

    fn records(self) -> Vec<Record> {
        let entry = self.entry();
        let outcomes = entry.answers.iter().cloned().map(Some);
        vec![
            Record::Base(SEQUENCE),
            Record::View(None),
            Record::View(Some(self.suspicions())),
            Record::Batch(entry.batch.clone(), entry.requests.clone()),
            Record::Prepared(self.prepared()),
            Record::Committed(VOTE.batch()),
            Record::Ran(SEQUENCE, outcomes.collect()),
            Record::Ran(SEQUENCE, vec![None]),
            Record::Results(SEQUENCE, self.results()),
            Record::Promised(self.promise()),
            Record::Attested(ATTESTATION),
            Record::Entry(SEQUENCE, entry),
            Record::Certified(self.checkpoint()),
            Record::Abstaining(None),
            Record::Abstaining(Some(Abstention::Unbounded)),
            Record::Abstaining(Some(Abstention::Until {
                sequence: SEQUENCE,
                view: View(4),
            })),
        ]
    }

    fn batches(self) -> [Batch; 4] {
        let resolve = |evidence| {
            let all = (1..).map(Sequence).zip(self.list(evidence, SEQUENCES));
            Content::Resolve(
                all.map(|(sequence, evidence)| Resolution { sequence, evidence })
                    .collect(),
            )
        };
        let contents = [
            Content::Empty,
            Content::Requests {
                time: UnixMillis(1000),
                ids: self.ids(),
            },
            resolve(Evidence::Results(self.results())),
            resolve(Evidence::Promises(self.list(self.promise(), MAX_MEMBERS))),
        ];
        contents.map(|content| Batch {
            sequence: SEQUENCE,
            content,
        })
    }

    fn entries(self, entry: Entry) -> Give {
        let rest = self.list(digest(5), (SEQUENCES - 1) * (BATCH_REQUESTS + 1));
        Give::Entries(Box::new(Entries {
            first: SEQUENCE,
            entries: vec![entry],
            rest,
            checkpoint: self.checkpoint(),
        }))
    }

    fn entry(self) -> Entry {
        let answer = Answer {
            leaf: self.text(LEAF_BYTES),
            fields: self.text(4 << 10),
            content: self.text(INLINE_BYTES),
        };
        Entry {
            batch: self.text(9 << 10),
            requests: self.list(self.text(BATCH_BYTES / BATCH_REQUESTS), BATCH_REQUESTS),
            answers: self.list(answer, BATCH_REQUESTS),
            batch_leaf: self.text(LEAF_BYTES),
        }
    }

    fn new_view(self) -> Signed<NewView> {
        signed(NewView {
            view: View(4),
            view_changes: self.list(self.view_change(), QUORUM),
        })
    }

    fn view_change(self) -> Signed<ViewChange> {
        signed(ViewChange {
            suspicions: self.suspicions(),
            checkpoint: Some(self.checkpoint()),
            prepared: self.list(self.prepared(), SEQUENCES),
        })
    }

    fn checkpoint(self) -> CheckpointCertificate {
        let cosignatures = self.list((ReplicaId(1), COSIGNATURE), MAX_MEMBERS);
        CheckpointCertificate {
            certificate: Certificate {
                sequence: SEQUENCE,
                size: 120,
                root: digest(8),
                cosignatures,
            },
            batch_leaf: self.list("x", LEAF_BYTES).concat(),
            path: self.list(digest(9), 64),
        }
    }

    fn prepared(self) -> Prepared {
        Prepared {
            vote: VOTE,
            signatures: self.suspicions().signatures,
        }
    }

    fn suspicions(self) -> Suspicions {
        Suspicions {
            view: View(3),
            signatures: self.list((ReplicaId(1), SIGNATURE), QUORUM),
        }
    }

    fn results(self) -> Results {
        Results(self.list(self.result(), MAX_MEMBERS))
    }

    fn result(self) -> Signed<ResultVote> {
        signed(ResultVote {
            sequence: SEQUENCE,
            leaves: self.list(Some(digest(3)), BATCH_REQUESTS),
        })
    }

    fn promise(self) -> Signed<Promise> {
        let answer = PromisedAnswer {
            index: 1,
            leaf: self.text(LEAF_BYTES),
            fields: self.text(PROMISE_BYTES - LEAF_BYTES),
        };
        signed(Promise {
            sequence: SEQUENCE,
            leaves: self.result().body.leaves,
            answers: vec![answer],
        })
    }

    fn marking_promise(self) -> Frame {
        let findings = self.list(Finding::Marked, BATCH_REQUESTS);
        Frame::Promise(signed(self.promise().body.with_findings(findings)))
    }

    fn submitted(self, bytes: usize) -> Vec<Submitted> {
        self.list(
            Submitted {
                since: UnixMillis(1000),
                request: self.text(bytes / NAMES),
            },
            NAMES,
        )
    }

    fn ids(self) -> Vec<RequestId> {
        let ids = (0..=u8::MAX).cycle().map(|byte| RequestId(digest(byte)));
        ids.take(self.count(NAMES)).collect()
    }

    /// A short text names its limit, so that two fields cannot change places unnoticed.
    fn text(self, most: usize) -> Bytes {
        if self.longest {
            vec![b'x'; most].into()
        } else {
            most.to_string().into()
        }
    }

    fn list<T: Clone>(self, item: T, most: usize) -> Vec<T> {
        vec![item; self.count(most)]
    }

    const fn count(self, most: usize) -> usize {
        self.excess + if self.longest { most } else { 1 }
    }
}
