//! The ledger: proofs of what it holds, and what is left after a crash.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use byzantine_consensus::{
    Answer, Batch, Body, Certificate, Certified, CheckpointCertificate, Content, Entries, Follower,
    Keys, Request, RequestId, Sequence, Settled, SettledAnswer, UnixMillis,
};
use byzantine_proof::tree::{Frontier, leaf_hash, verify_inclusion};
use byzantine_proof::{
    BatchLeaf, Checkpoint, Cosignature, Digest, FieldBlock, LeafKind, ReplicaId, RequestFields,
    ResponseLeaf, Tile,
};
use byzantine_store::ledger::{Dispensable, Ledger, LedgerError};
use byzantine_submission::{History as _, Proved};

use crate::support::Members;

/// Makes certified sequences as a core would.
pub(crate) struct Chain {
    pub(crate) members: Members,
    frontier: Frontier,
    sequence: u64,
    ordinal: u64,
    /// Milliseconds that have passed besides one for each sequence.
    pub(crate) idle: u64,
    /// For how many milliseconds the next requests are remembered.
    pub(crate) remembered: u64,
    /// The body of the next requests.
    pub(crate) body: Bytes,
}

impl Chain {
    pub(crate) fn new(directory: &Path) -> Self {
        let members = Members::new(directory);
        let frontier = Frontier::new();
        Self {
            members,
            frontier,
            sequence: 0,
            ordinal: 0,
            idle: 0,
            remembered: 1000,
            body: Bytes::new(),
        }
    }

    /// Begins another log of the same members, so many milliseconds later.
    pub(crate) fn start_over(&mut self, idle: u64) {
        (self.frontier, self.sequence, self.ordinal) = (Frontier::new(), 0, 0);
        self.idle = idle;
    }

    const fn time(&self) -> u64 {
        self.sequence + self.idle
    }

    pub(crate) fn open(&self, path: &Path) -> Result<Ledger, LedgerError> {
        Ledger::open(path, Arc::clone(&self.members.membership), ReplicaId(0))
    }

    /// Sequences of one request each, under one certificate.
    pub(crate) fn next(&mut self, count: usize) -> Certified {
        let made = (0..count).map(|_| self.sequence());
        let (sequences, mut paths): (Vec<_>, Vec<_>) = made.unzip();
        let checkpoint = CheckpointCertificate {
            certificate: self.certificate(),
            batch_leaf: String::from_utf8(sequences[count - 1].batch_leaf.to_vec()).unwrap(),
            path: paths.pop().unwrap(),
        };
        Certified {
            sequences,
            frontier: self.frontier.clone(),
            checkpoint,
        }
    }

    /// What checks certificates.
    pub(crate) fn signers(&self) -> byzantine_consensus::Members {
        let (membership, keys) = (&*self.members.membership, &self.members.keys[0]);
        let keys = Keys::new(membership.clone(), keys.vote.clone(), keys.cosigner.clone());
        byzantine_consensus::Members::new(membership, Arc::new(keys))
    }

    /// Appends to `ledger` what `give` has beyond it, as a replica without bodies does.
    pub(crate) fn follow(&self, ledger: &Ledger, give: impl Fn(Sequence) -> Option<Entries>) {
        let members = self.signers();
        let mut follower = Follower::new(&ledger.tip());
        while let Some(entries) = give(follower.next()) {
            if let Some(certified) = follower.follow(entries, &members, |_| true).unwrap() {
                ledger.append_bare(certified).unwrap();
            }
        }
    }

    /// The next sequence, and the path of its batch leaf.
    fn sequence(&mut self) -> (Settled, Vec<Digest>) {
        self.sequence += 1;
        self.ordinal += 1;
        let request = Request {
            body: Body::of(self.body.clone()),
            ..request(self.sequence)
        };
        let batch = Batch {
            sequence: Sequence(self.sequence),
            content: Content::Requests {
                time: UnixMillis(self.time()),
                ids: vec![request.id()],
            },
        };
        let size_before = self.frontier.size();
        let settled = self.answer(&request);
        let leaf = self.batch_leaf(batch.id().digest);
        self.frontier.append(leaf_hash(&settled.answer.leaf));
        let path = self.frontier.hashes().iter().rev().copied().collect();
        self.frontier.append(leaf.hash());
        let sequence = Settled {
            sequence: Sequence(self.sequence),
            time: UnixMillis(self.time()),
            batch: batch.encode(),
            requests: vec![request.encode()],
            answers: vec![settled],
            batch_leaf: Bytes::from(leaf.to_text()),
            size_before,
            size: self.frontier.size(),
            root: self.frontier.root(),
            ordinal: self.ordinal,
        };
        (sequence, path)
    }

    fn answer(&self, request: &Request) -> SettledAnswer {
        let headers = [("content-type", &b"text/plain"[..])];
        let fields = FieldBlock::build(RequestFields::default(), headers).unwrap();
        let leaf = ResponseLeaf {
            service: self.members.membership.service().clone(),
            sequence: self.sequence,
            index: 0,
            time_ms: self.time(),
            kind: LeafKind::App,
            key: request.key_hash().unwrap(),
            id: request.id().0,
            until_ms: self.time() + self.remembered,
            request: Digest::of(b"request"),
            status: 200,
            fields: fields.digest(),
            content_length: 0,
            content: Digest::of(b""),
            state: None,
        };
        SettledAnswer {
            request_id: request.id(),
            key_hash: request.key_hash().unwrap(),
            call: Some(self.ordinal),
            until: UnixMillis(self.time() + self.remembered),
            answer: Answer {
                leaf: Bytes::from(leaf.to_text()),
                fields: Bytes::from(fields.to_text()),
                content: Bytes::new(),
            },
        }
    }

    fn batch_leaf(&self, batch: Digest) -> BatchLeaf {
        BatchLeaf {
            service: self.members.membership.service().clone(),
            sequence: self.sequence,
            time_ms: self.time(),
            batch,
            leaves: 1,
            duplicates: 0,
            calls: self.ordinal,
            resolved: Vec::new(),
        }
    }

    fn certificate(&self) -> Certificate {
        let checkpoint = Checkpoint {
            origin: self.members.membership.origin().clone(),
            size: self.frontier.size(),
            root: self.frontier.root(),
        };
        let keys = (0..3).zip(&self.members.keys);
        let cosignatures = keys.map(|(id, keys)| {
            (
                ReplicaId(id),
                Cosignature::cosign(&keys.cosigner, &checkpoint, 1),
            )
        });
        Certificate {
            sequence: Sequence(self.sequence),
            size: checkpoint.size,
            root: checkpoint.root,
            cosignatures: cosignatures.collect(),
        }
    }
}

pub(crate) fn request(number: u64) -> Request {
    Request {
        method: "POST".to_owned(),
        target: format!("/{number}"),
        headers: Vec::new(),
        body: Body::of(Bytes::new()),
        key: format!("key-{number}"),
    }
}

fn append(ledger: &Ledger, chain: &mut Chain, count: usize) {
    for _ in 0..count {
        ledger.append(chain.next(1)).unwrap();
    }
}

pub(crate) fn answer_to(ledger: &Ledger, request: &Request) -> Result<Option<Proved>, LedgerError> {
    let leaf = ledger.remembered(&request.key_hash().unwrap(), request.id())?;
    leaf.map_or(Ok(None), |leaf| ledger.proved(leaf))
}

#[test]
fn answers_are_found_by_request_and_proved() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    append(&ledger, &mut chain, 20);
    let wanted = request(7);
    let key_hash = wanted.key_hash().unwrap();
    let certified = answer_to(&ledger, &wanted).unwrap().unwrap();
    let checkpoint = &certified.proof.note.checkpoint;
    let leaf = leaf_hash(&certified.answer.leaf);
    let (position, path) = (certified.proof.index, &certified.proof.path);
    assert_eq!((position, checkpoint.size), (12, 40));
    assert!(verify_inclusion(
        leaf,
        position,
        checkpoint.size,
        path,
        checkpoint.root
    ));
    assert_eq!(certified.proof.note.signatures.len(), 1 + 3);
    assert_eq!(ledger.answer_of_key(&key_hash).unwrap(), Some(certified));
    let unknown = RequestId(Digest::of(b"unknown"));
    assert_eq!(ledger.remembered(&key_hash, unknown).unwrap(), None);
    let tile = ledger.tile(Tile::new(0, 0, 40).unwrap()).unwrap().unwrap();
    assert_eq!(tile[12 * 32..13 * 32], leaf.as_bytes()[..]);
    assert_eq!(ledger.tile(Tile::new(0, 0, 41).unwrap()).unwrap(), None);
}

#[test]
fn history_returns_the_calls_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    append(&ledger, &mut chain, 5);
    let calls = ledger.calls_from(Sequence(3), 2).unwrap();
    let targets: Vec<_> = calls
        .iter()
        .map(|call| &call.items[0].request.target)
        .collect();
    assert_eq!(targets, ["/3", "/4"]);
    assert!(ledger.calls_from(Sequence(6), 2).unwrap().is_empty());
}

/// A copy of the file of a running process is what a power cut leaves.
#[test]
fn after_a_crash_everything_durable_is_there_and_the_rest_can_follow_again() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let (path, copy) = (
        directory.path().join("a.redb"),
        directory.path().join("b.redb"),
    );
    let ledger = chain.open(&path).unwrap();
    append(&ledger, &mut chain, 8);
    ledger.make_durable().unwrap();
    let (durable, last) = (ledger.tip(), chain.next(1));
    ledger.append(last.clone()).unwrap();
    std::fs::copy(&path, &copy).unwrap();
    let found = chain.open(&copy).unwrap();
    assert_eq!(found.tip(), durable);
    assert!(answer_to(&found, &request(8)).unwrap().is_some());
    found.append(last).unwrap();
    assert_eq!(found.head(), ledger.head());
    let digests = |ledger: &Ledger| ledger.entry_digests(Sequence(1), 100).unwrap();
    assert_eq!(digests(&found), digests(&ledger));
}

#[test]
fn keys_are_forgotten_once_agreed_time_has_passed_them() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    append(&ledger, &mut chain, 1);
    ledger.make_durable().unwrap();
    let mut late = chain.next(1);
    late.sequences[0].time = UnixMillis(5000);
    ledger.append(late).unwrap();
    let first = request(1).key_hash().unwrap();
    assert_eq!(ledger.answer_of_key(&first).unwrap(), None);
    ledger.make_durable().unwrap();
    assert_eq!(ledger.find(&first, &request(1).id()).unwrap().call, None);
}

#[test]
fn calls_are_found_by_key_and_refusals_by_request_in_the_tail_and_in_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    let (key, mut both) = (request(1).key_hash().unwrap(), chain.next(2));
    let refused = &mut both.sequences[1].answers[0];
    (refused.key_hash, refused.call) = (key, None);
    assert_eq!(ledger.remembered(&key, request(1).id()).unwrap(), None);
    ledger.append(both).unwrap();
    for _ in 0..2 {
        let found = ledger.find(&key, &request(2).id()).unwrap();
        assert_eq!(found.call.unwrap().id, request(1).id());
        assert_eq!(found.refusal.unwrap().sequence, Sequence(2));
        assert_eq!(ledger.find(&key, &request(3).id()).unwrap().refusal, None);
        ledger.make_durable().unwrap();
    }
}

#[test]
fn keys_are_found_after_the_index_is_deferred_and_the_ledger_is_opened_again() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let path = directory.path().join("ledger.redb");
    let mut ledger = chain.open(&path).unwrap();
    ledger.append(chain.next(100)).unwrap();
    ledger.defer_index().unwrap();
    for _ in 0..3 {
        ledger.append(chain.next(280)).unwrap();
        ledger.make_durable().unwrap();
        drop(ledger);
        ledger = chain.open(&path).unwrap();
        for number in 1..=chain.sequence {
            let request = request(number);
            let leaf = ledger.remembered(&request.key_hash().unwrap(), request.id());
            assert_eq!(leaf.unwrap().map(|it| it.sequence), Some(Sequence(number)));
        }
    }
    drop(ledger);
    let file = std::fs::read(&path).unwrap();
    assert!(file.windows(18).any(|it| it == b"byzantine-ledger/8"));
}

#[test]
fn a_proof_is_the_same_wherever_its_nodes_lie() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    append(&ledger, &mut chain, 11);
    let answer = ledger.answer_at(Sequence(11), 0).unwrap().unwrap();
    append(&ledger, &mut chain, 10);
    let proofs =
        || [0, 15, 16, 21, 22, 31, 32, 41].map(|at| ledger.prove(&answer, at).unwrap().unwrap());
    let with_tail = proofs();
    ledger.make_durable().unwrap();
    assert_eq!(proofs(), with_tail);
}

#[test]
fn a_consistency_proof_is_the_same_wherever_its_nodes_lie() {
    let home = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(home.path());
    let ledger = chain.open(&home.path().join("ledger")).unwrap();
    append(&ledger, &mut chain, 9);
    ledger.make_durable().unwrap();
    append(&ledger, &mut chain, 9);
    let (size, _) = ledger.head();
    let pairs = (1..=size).flat_map(|second| (1..=second).map(move |first| (first, second)));
    let proofs = || {
        let proof = |(first, second)| ledger.consistency(first, second).unwrap().unwrap();
        pairs.clone().map(proof).collect::<Vec<_>>()
    };
    let with_tail = proofs();
    ledger.make_durable().unwrap();
    assert_eq!(with_tail, proofs());
}

#[test]
fn gaps_and_false_roots_are_refused_whole() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    let first = chain.next(1);
    let gap = ledger.append(chain.next(1));
    assert!(matches!(gap, Err(LedgerError::Gap { last: 0, found: 2 })));
    let mut false_root = first.clone();
    false_root.checkpoint.certificate.root = Digest::of(b"other");
    let refused = ledger.append(false_root);
    assert!(matches!(refused, Err(LedgerError::Damaged { .. })));
    assert_eq!(ledger.tip().sequence, Sequence(0));
    ledger.append(first).unwrap();
}

#[test]
fn foreign_and_damaged_files_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    let chain = Chain::new(directory.path());
    let path = directory.path().join("ledger.redb");
    let membership = Arc::clone(&chain.members.membership);
    drop(chain.open(&path).unwrap());
    let other = Ledger::open(&path, membership, ReplicaId(1));
    let error = other.err().unwrap();
    assert!(matches!(error, LedgerError::Foreign { .. }));
    assert!(
        error.to_string().contains("replica 0 of echo.local"),
        "{error}"
    );
    std::fs::write(&path, b"this is no ledger at all").unwrap();
    assert!(matches!(
        chain.open(&path).err().unwrap(),
        LedgerError::Damaged { .. }
    ));
}

#[test]
fn without_bodies_everything_is_proved_and_nothing_is_replayed() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let path = directory.path().join("ledger.redb");
    let ledger = chain.open(&path).unwrap();
    append(&ledger, &mut chain, 20);
    let digests = ledger.entry_digests(Sequence(1), 100).unwrap();
    let dispensable = |upto, before| Dispensable {
        upto: Sequence(upto),
        before: UnixMillis(before),
    };
    // Neither what is covered but young, nor what is old but not covered.
    ledger.prune(dispensable(20, 5)).unwrap();
    assert_eq!(ledger.first_bodies(), Sequence(5));
    ledger.prune(dispensable(12, 100)).unwrap();
    assert_eq!(ledger.first_bodies(), Sequence(13));
    ledger.make_durable().unwrap();
    drop(ledger);
    let ledger = chain.open(&path).unwrap();
    assert_eq!(ledger.first_bodies(), Sequence(13));
    assert_eq!(ledger.entry_digests(Sequence(1), 100).unwrap(), digests);
    let pruned = |result: Result<(), LedgerError>| {
        matches!(
            result,
            Err(LedgerError::Pruned {
                asked: 12,
                first: 13
            })
        )
    };
    assert!(pruned(ledger.calls_from(Sequence(12), 1).map(drop)));
    assert!(pruned(ledger.entries(Sequence(12)).map(drop)));
    assert_eq!(ledger.calls_from(Sequence(13), 100).unwrap().len(), 8);
    let answer = ledger.answer_at(Sequence(3), 0).unwrap().unwrap();
    assert!(answer.fields.is_empty() && ledger.prove(&answer, 4).unwrap().is_some());
    assert_eq!(ledger.kept(Sequence(1), 100).unwrap().len(), 20);
}

#[test]
fn a_call_is_found_by_its_number() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let ledger = chain.open(&directory.path().join("ledger.redb")).unwrap();
    assert_eq!(ledger.batch_of_call(1).unwrap(), Sequence(1));
    append(&ledger, &mut chain, 20);
    for ordinal in [1, 7, 20, 21] {
        assert_eq!(ledger.batch_of_call(ordinal).unwrap(), Sequence(ordinal));
    }
}

#[test]
fn what_comes_without_bodies_is_the_same_ledger() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let whole = chain.open(&directory.path().join("a.redb")).unwrap();
    let path = directory.path().join("b.redb");
    let bare = chain.open(&path).unwrap();
    for count in [1, 1, 30, 1, 32, 5, 1, 1, 20, 7] {
        whole.append(chain.next(count)).unwrap();
    }
    let (upto, before) = (Sequence(95), UnixMillis(1000));
    whole.prune(Dispensable { upto, before }).unwrap();
    assert_eq!(
        whole.kept(Sequence(1), 1).unwrap()[0].certificate.sequence,
        Sequence(32)
    );
    chain.follow(&bare, |first| whole.bare_entries(first).unwrap());
    bare.make_durable().unwrap();
    drop(bare);
    let bare = chain.open(&path).unwrap();
    assert_eq!(bare.first_bodies(), Sequence(100));
    assert_eq!(bare.head(), whole.head());
    let digests = |ledger: &Ledger| ledger.entry_digests(Sequence(1), 100).unwrap();
    assert_eq!(digests(&bare), digests(&whole));
    let leaf = bare.remembered(&request(5).key_hash().unwrap(), request(5).id());
    assert_eq!(bare.proved(leaf.unwrap().unwrap()).unwrap(), None);
}

#[test]
fn entries_that_do_not_reach_a_certificate_lead_on_to_it_by_hashes() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let [giver, taker] = ["a", "b"].map(|name| chain.open(&directory.path().join(name)).unwrap());
    let mut long = chain.next(5);
    for settled in &mut long.sequences {
        settled.answers[0].answer.content = vec![0; 400_000].into();
    }
    giver.append(long).unwrap();
    let first = giver.entries(Sequence(1)).unwrap().unwrap();
    assert_eq!((first.entries.len(), first.rest.len()), (2, 6));
    chain.follow(&taker, |first| giver.entries(first).unwrap());
    assert_eq!(taker.tip(), giver.tip());
}

/// Whatever is corrupted on a disk: what a replica reads then is what it wrote, or it says that it
/// cannot.
#[test]
fn rot_is_told_or_harmless() {
    let directory = tempfile::tempdir().unwrap();
    let mut chain = Chain::new(directory.path());
    let path = directory.path().join("ledger.redb");
    let ledger = chain.open(&path).unwrap();
    append(&ledger, &mut chain, 40);
    ledger.make_durable().unwrap();
    let written = contents(&ledger).unwrap();
    drop(ledger);
    let bytes = std::fs::read(&path).unwrap();
    let used = (0..bytes.len()).filter(|place| bytes[*place] != 0);
    let mut told = 0;
    for place in used.step_by(1499) {
        let mut corrupt = bytes.clone();
        corrupt[place] ^= 0x55;
        std::fs::write(&path, &corrupt).unwrap();
        match chain.open(&path).and_then(|ledger| contents(&ledger)) {
            Ok(read) => assert_eq!(read, written, "byte {place}"),
            Err(LedgerError::Damaged { .. }) => told += 1,
            Err(error) => panic!("byte {place}: {error}"),
        }
    }
    assert!(told > 20, "{told} were told");
}

/// All that a replica tells others of what it holds.
fn contents(ledger: &Ledger) -> Result<Vec<String>, LedgerError> {
    let answers = (1..=40).map(|number| {
        let answer = answer_to(ledger, &request(number))?;
        Ok(format!("{answer:?}"))
    });
    let mut all = answers.collect::<Result<Vec<_>, LedgerError>>()?;
    all.push(format!("{:?}", ledger.tip()));
    all.push(format!("{:?}", ledger.entry_digests(Sequence(1), 100)?));
    Ok(all)
}

#[test]
fn a_rewrite_erases_the_earlier_bodies_and_keeps_all_that_is_appended_meanwhile() {
    for is_deferred in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let (mut chain, path) = (
            Chain::new(directory.path()),
            directory.path().join("ledger"),
        );
        let has = |text: &[u8]| {
            let bytes = std::fs::read(&path).unwrap();
            bytes.windows(text.len()).any(|it| it == text)
        };
        let ledger = chain.open(&path).unwrap();
        if is_deferred {
            ledger.defer_index().unwrap();
        }
        chain.remembered = 1_000_000;
        let mut answers = Vec::new();
        let mut append = |body: &'static str, times| {
            chain.body = Bytes::from(body);
            for _ in 0..times {
                let certified = chain.next(10);
                answers.extend(certified.sequences.iter().map(|it| it.answers[0].clone()));
                ledger.append(certified).unwrap();
                ledger.make_durable().unwrap();
            }
        };
        append("earlier secret", 30);
        append("later body", 2);
        let full = |_| Err(std::io::ErrorKind::StorageFull.into());
        assert!(ledger.begin_rewrite(Sequence(300), full).is_err());
        assert!(has(b"earlier secret") && !path.with_extension("copy").exists());
        let copy = ledger.begin_rewrite(Sequence(300), |_| Ok(())).unwrap();
        append("body during the copy", 30);
        let digests = ledger.entry_digests(Sequence(1), 1000).unwrap();
        drop(ledger.finish_rewrite(copy).unwrap());
        append("last body", 1);
        assert!(!has(b"earlier secret") && has(b"later body") && has(b"body during the copy"));
        let check = |ledger: &Ledger| {
            assert_eq!(ledger.first_bodies(), Sequence(301));
            assert_eq!(ledger.entry_digests(Sequence(1), 620).unwrap(), digests);
            for (sequence, answer) in (1..).zip(&answers) {
                let leaf = ledger.remembered(&answer.key_hash, answer.request_id);
                let proved = ledger.proved(leaf.unwrap().unwrap()).unwrap();
                assert_eq!(proved.is_some(), sequence > 300);
                assert!(ledger.consistency(sequence, 1260).unwrap().is_some());
            }
            assert!(ledger.entries(Sequence(301)).unwrap().is_some());
        };
        check(&ledger);
        drop(ledger);
        check(&chain.open(&path).unwrap());
    }
}
