//! One frame of each kind, as long as it may be, about the view and the window of the moment.

use bytes::Bytes;
use byzantine_base::telemetry::status;
use byzantine_consensus::limits::{
    BATCH_REQUESTS, NAMES, NEW_VIEW_FRAME, PROMISE_BYTES, SEQUENCES, VIEW_CHANGE_FRAME, frame_bytes,
};
use byzantine_consensus::{
    Answer, Ask, Attestation, Batch, Blob, Body, Certificate, CheckpointCertificate, Content,
    Entries, Entry, Evidence, Frame, Give, NewView, Prepared, Promise, PromisedAnswer, Request,
    RequestId, Resolution, ResultVote, Results, Sequence, Signed, Status, Submitted, Suspicion,
    Suspicions, UnixMillis, View, ViewChange, Vote,
};
use byzantine_harness::liar::Liar;
use byzantine_proof::{Digest, MAX_MEMBERS, ReplicaId, Signature, tree};

/// The longest that one frame may be, but for its head.
pub(super) fn frame_length() -> usize {
    frame_bytes(4, 1 << 20) - 1_000
}

/// The quorum of the largest service, which the limits have room for.
const QUORUM: u8 = 20;

pub(super) struct Longest<'a> {
    liar: &'a Liar,
    round: u64,
    view: View,
    next: Sequence,
}

impl<'a> Longest<'a> {
    pub(super) fn new(liar: &'a Liar, round: u64, others: &status::Status) -> Self {
        let (view, next) = (View(others.view), Sequence(others.executed_sequence + 1));
        Self {
            liar,
            round,
            view,
            next,
        }
    }

    /// All are short enough to be decoded, and so reach the rules.
    pub(super) fn frames(&self) -> impl Iterator<Item = Bytes> {
        let votes = (0..SEQUENCES).flat_map(|place| self.votes(place));
        let repair = self.questions().map(Frame::Ask).into_iter();
        let repair = repair.chain(self.gifts().map(Frame::Give));
        let all = votes.chain(self.views()).chain(self.bodies()).chain(repair);
        all.map(|frame| {
            let bytes = frame.encode();
            let fits = bytes.len() <= frame_length() + 1_000 && Frame::decode(&bytes).is_some();
            assert!(fits, "a {} of {} bytes", frame.kind(), bytes.len());
            bytes
        })
    }

    fn votes(&self, place: usize) -> [Frame; 5] {
        let vote = self.vote(place);
        [
            Frame::Prepare(self.liar.sign(vote)),
            Frame::Commit(vote),
            Frame::Result(self.result(place)),
            Frame::Promise(self.promise(place)),
            Frame::Attest(Attestation {
                sequence: vote.sequence,
                tree: (self.round, vote.digest),
                cosignature: self.liar.cosign(self.round, &vote.digest),
            }),
        ]
    }

    fn views(&self) -> [Frame; 4] {
        let (view, view_change) = (self.view.next(), self.view_change());
        let view_changes = vec![view_change.clone(); NEW_VIEW_FRAME / VIEW_CHANGE_FRAME];
        [
            Frame::Status(Status::default()),
            Frame::Suspect(self.liar.sign(Suspicion { view: self.view })),
            Frame::ViewChange(Box::new(view_change)),
            Frame::NewView(self.liar.sign(NewView { view, view_changes })),
        ]
    }

    fn bodies(&self) -> [Frame; 5] {
        let resolve = self.resolve();
        let (sequence, digest) = (resolve.sequence, resolve.id().digest);
        let proposal = self.liar.sign(Vote {
            view: self.view,
            sequence,
            digest,
        });
        [
            Frame::PrePrepare(proposal, resolve.encode()),
            Frame::Requests(self.requests(NEW_VIEW_FRAME)),
            Frame::Waiting(self.ids()),
            Frame::State(self.text(0, frame_length())),
            Frame::Blob(self.text(1, frame_length())),
        ]
    }

    fn questions(&self) -> [Ask; 8] {
        let (batch, places) = (self.vote(0).batch(), || (0..=u8::MAX).collect());
        let blob = |number| Blob {
            digest: self.name(number),
            length: 1 << 20,
        };
        [
            Ask::Requests(self.ids()),
            Ask::Batch(batch),
            Ask::Bodies(batch, places()),
            Ask::Order(self.next),
            Ask::Results(self.next),
            Ask::Answers(self.next, places()),
            Ask::Entries(Sequence(1)),
            Ask::Blobs(many(NAMES, blob)),
        ]
    }

    fn gifts(&self) -> [Give; 8] {
        let requests = self.requests(frame_length());
        [
            Give::Bodies(requests.iter().map(|it| it.request.clone()).collect()),
            Give::Requests(requests),
            Give::Batch(self.resolve().encode()),
            Give::Prepared(self.prepared(0)),
            Give::Results(self.next, Results(vec![self.result(0); MAX_MEMBERS])),
            Give::Answers(self.next, self.answers(frame_length())),
            Give::Suspicions(self.suspicions()),
            Give::Entries(Box::new(self.entries())),
        ]
    }

    fn vote(&self, place: usize) -> Vote {
        Vote {
            view: self.view,
            sequence: self.next + place as u64,
            digest: self.name(place),
        }
    }

    fn result(&self, place: usize) -> Signed<ResultVote> {
        let Promise {
            sequence, leaves, ..
        } = self.promise(place).body;
        self.liar.sign(ResultVote { sequence, leaves })
    }

    fn promise(&self, place: usize) -> Signed<Promise> {
        let (leaf, fields) = (self.text(place, PROMISE_BYTES - 10), Bytes::new());
        self.liar.sign(Promise {
            sequence: self.vote(place).sequence,
            leaves: vec![Some(tree::leaf_hash(&leaf)); BATCH_REQUESTS],
            answers: vec![PromisedAnswer {
                index: 0,
                leaf,
                fields,
            }],
        })
    }

    fn resolve(&self) -> Batch {
        let resolution = |place| Resolution {
            sequence: self.vote(place).sequence,
            evidence: Evidence::Promises(vec![self.promise(place); 4]),
        };
        Batch {
            sequence: self.vote(SEQUENCES - 1).sequence,
            content: Content::Resolve(many(SEQUENCES - 1, resolution)),
        }
    }

    fn prepared(&self, place: usize) -> Prepared {
        let (vote, signatures) = (self.vote(place), forged());
        Prepared { vote, signatures }
    }

    fn suspicions(&self) -> Suspicions {
        let (view, signatures) = (self.view, forged());
        Suspicions { view, signatures }
    }

    fn view_change(&self) -> Signed<ViewChange> {
        self.liar.sign(ViewChange {
            suspicions: self.suspicions(),
            checkpoint: Some(self.checkpoint()),
            prepared: many(SEQUENCES, |place| self.prepared(place)),
        })
    }

    /// Its leaf fills what the proofs leave of a VIEW-CHANGE.
    fn checkpoint(&self) -> CheckpointCertificate {
        let (sequence, size, root) = (self.next, self.round, self.name(0));
        let cosignature = self.liar.cosign(size, &root);
        let cosignatures = (0..QUORUM).map(|by| (ReplicaId(by), cosignature)).collect();
        CheckpointCertificate {
            certificate: Certificate {
                sequence,
                size,
                root,
                cosignatures,
            },
            batch_leaf: "x".repeat(VIEW_CHANGE_FRAME / 4),
            path: vec![root; 64],
        }
    }

    fn entries(&self) -> Entries {
        let entry = Entry {
            batch: Batch::empty(self.next).encode(),
            requests: Vec::new(),
            answers: self.answers(frame_length() / SEQUENCES),
            batch_leaf: Bytes::new(),
        };
        Entries {
            first: self.next,
            entries: vec![entry; SEQUENCES],
            rest: vec![self.name(0); SEQUENCES * BATCH_REQUESTS],
            checkpoint: self.checkpoint(),
        }
    }

    fn answers(&self, bytes: usize) -> Vec<Answer> {
        many(NAMES, |number| {
            let text = self.text(number, share(bytes) / 3);
            Answer {
                leaf: text.clone(),
                fields: text.clone(),
                content: text,
            }
        })
    }

    /// They are valid, and a time in the future counts as now: they are ordered and run.
    fn requests(&self, bytes: usize) -> Vec<Submitted> {
        let request = |number| Request {
            method: "POST".to_owned(),
            target: "/x".to_owned(),
            headers: vec![("x-long".to_owned(), self.text(number, share(bytes)).into())],
            body: Body::of(Bytes::new()),
            key: format!("{}-{bytes}-{number}", self.round),
        };
        many(NAMES, |number| Submitted {
            since: UnixMillis(u64::MAX),
            request: request(number).encode(),
        })
    }

    fn ids(&self) -> Vec<RequestId> {
        many(NAMES, |number| RequestId(self.name(number)))
    }

    fn name(&self, number: usize) -> Digest {
        Digest::of(&self.text(number, 40))
    }

    /// Bytes that are different in each round.
    fn text(&self, number: usize, length: usize) -> Bytes {
        let (mut bytes, head) = (vec![b'x'; length], format!("{}-{number}-", self.round));
        bytes[..head.len()].copy_from_slice(head.as_bytes());
        bytes.into()
    }
}

fn forged() -> Vec<(ReplicaId, Signature)> {
    let signature = Signature::from_bytes([1; 64]);
    (0..QUORUM).map(|by| (ReplicaId(by), signature)).collect()
}

fn many<T>(count: usize, make: impl Fn(usize) -> T) -> Vec<T> {
    (0..count).map(make).collect()
}

/// What each item of the longest list may hold, so that all come to `bytes`.
const fn share(bytes: usize) -> usize {
    bytes / NAMES - 100
}
