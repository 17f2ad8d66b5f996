//! A service whose secret keys the tests have.

use std::sync::Arc;

use byzantine_consensus::{
    Certificate, CheckpointCertificate, Keys, Members, ResultVote, Sequence, Signed, View, Vote,
};
use byzantine_evidence::{DoubleCertificate, Evidence, Fork, Statement, Trust};
use byzantine_proof::tree::{Frontier, consistency_path};
use byzantine_proof::{
    BatchLeaf, Chain, Change, Checkpoint, Cosignature, Digest, HttpSettings, Member, Membership,
    Reconfiguration, Recovery, ReplicaId, SecretKey, ServiceName, SignedCheckpoint, SignedNote,
};

/// Four replicas. `keys` has the number of each one's keys.
#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) chain: Chain,
    keys: [u8; 4],
}

/// A log whose sequences have the given numbers of responses.
pub(crate) struct Log {
    frontier: Frontier,
    nodes: Vec<byzantine_proof::tree::Node>,
    last: (BatchLeaf, Vec<Digest>),
}

fn secret(key: u8, kind: u8) -> SecretKey {
    SecretKey::from_seed(&[3 * key + kind; 32])
}

pub(crate) fn membership(name: &str, epoch: u64, keys: [u8; 4]) -> Membership {
    let member = |(id, key)| Member {
        id: ReplicaId(id),
        vote: secret(key, 1).public_key(),
        cosigner: secret(key, 2).public_key(),
        link: secret(key, 3).public_key(),
    };
    let name = ServiceName::new(name, "default", "cluster.local").unwrap();
    Membership::new(name, epoch, 1, 3, (0..).zip(keys).map(member).collect()).unwrap()
}

pub(crate) fn http(max_body_bytes: u64) -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes,
        key_retention_ms: 3_600_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    }
}

impl Service {
    pub(crate) fn new() -> Self {
        Self::named("wallet", [0, 1, 2, 3])
    }

    pub(crate) fn named(name: &str, keys: [u8; 4]) -> Self {
        let chain = Chain::new(membership(name, 0, keys), http(1 << 20));
        Self { chain, keys }
    }

    pub(crate) fn membership(&self) -> &Membership {
        self.chain.current().membership()
    }

    pub(crate) fn trust(&self) -> Trust {
        Trust::new(self.membership().clone())
    }

    /// The same service after a change that keeps its members.
    pub(crate) fn after(&self, change: Change) -> Self {
        let text = self.chain.current().successor(change).unwrap().to_text();
        let sequence = self.chain.start() + 1;
        let leaf = batch_leaf(sequence, Reconfiguration::batch_digest(sequence, &text));
        let tree = (1, leaf.hash());
        let (last, signed) = ((leaf, Vec::new()), self.cosignatures(tree, &[0, 1, 2]));
        let proof = Reconfiguration::new(self.membership(), text, last, tree, &signed);
        let mut next = self.clone();
        next.chain.extend(proof).unwrap();
        next
    }

    /// The same service after a replica with other keys has taken over a number.
    pub(crate) fn replacing(&self, replica: usize, key: u8) -> Self {
        let (mut keys, mut seats) = (self.keys, self.chain.current().seats().to_vec());
        keys[replica] = key;
        seats[replica].incarnation += 1;
        let next = membership("wallet", self.membership().epoch() + 1, keys);
        let chain = self.after(Change::Members(next, seats)).chain;
        Self { chain, keys }
    }

    /// The same service after a recovery that continues `log` with other keys.
    #[allow(dead_code, reason = "the tests of the example index use it")]
    pub(crate) fn recovered(&self, log: &Log, keys: [u8; 4]) -> Self {
        let old = self.chain.current();
        let members = membership("wallet", self.membership().epoch() + 1, keys);
        let mut seats = old.seats().to_vec();
        for seat in &mut *seats {
            seat.incarnation += 1;
        }
        let recovery = Recovery::new(self.tree(log.head()), Vec::new());
        let text = old.recovered(recovery, members, seats).unwrap().to_text();
        let (last, signed) = (log.last.clone(), self.cosignatures(log.head(), &[0, 1, 2]));
        let record = Reconfiguration::new(self.membership(), text, last, log.head(), &signed);
        let mut chain = self.chain.clone().accepting(record.recovery_digest());
        chain.extend(record).unwrap();
        Self { chain, keys }
    }

    /// The members as a replica sees them, which signs as the sidecar does.
    pub(crate) fn members(&self, replica: u8) -> Members {
        let key = self.keys[usize::from(replica)];
        Members::of(&self.chain, |it| {
            Arc::new(Keys::new(it.clone(), secret(key, 1), secret(key, 2)))
        })
    }

    pub(crate) fn vote(&self, by: u8, (view, sequence): (u64, u64), batch: &str) -> Signed<Vote> {
        let vote = Vote {
            view: View(view),
            sequence: Sequence(sequence),
            digest: Digest::of(batch.as_bytes()),
        };
        self.members(by).sign(ReplicaId(by), vote)
    }

    /// A RESULT in which an empty text stands for a lost response.
    pub(crate) fn result(&self, by: u8, sequence: u64, leaves: &[&str]) -> Signed<ResultVote> {
        let leaf = |it: &&str| (!it.is_empty()).then(|| Digest::of(it.as_bytes()));
        let (sequence, leaves) = (Sequence(sequence), leaves.iter().map(leaf).collect());
        let result = ResultVote { sequence, leaves };
        self.members(by).sign(ReplicaId(by), result)
    }

    pub(crate) fn votes(&self, votes: [Signed<Vote>; 2]) -> Evidence {
        Evidence::double_vote(self.chain.current(), votes.map(Statement::Vote))
    }

    pub(crate) fn results(&self, results: [Signed<ResultVote>; 2]) -> Evidence {
        Evidence::double_vote(self.chain.current(), results.map(Statement::Result))
    }

    pub(crate) fn equivocation(&self, by: u8) -> Evidence {
        self.votes(["a", "b"].map(|batch| self.vote(by, (0, 7), batch)))
    }

    fn tree(&self, (size, root): (u64, Digest)) -> Checkpoint {
        let origin = self.membership().origin().clone();
        Checkpoint { origin, size, root }
    }

    fn cosignatures(&self, tree: (u64, Digest), by: &[u8]) -> Vec<(ReplicaId, Cosignature)> {
        let cosign = |id: &u8| {
            let key = secret(self.keys[usize::from(*id)], 2);
            let cosignature = Cosignature::cosign(&key, &self.tree(tree), 1);
            (ReplicaId(*id), cosignature)
        };
        by.iter().map(cosign).collect()
    }

    pub(crate) fn certificate(&self, log: &Log, by: &[u8]) -> CheckpointCertificate {
        let ((size, root), (leaf, path)) = (log.head(), &log.last);
        CheckpointCertificate {
            certificate: Certificate {
                sequence: Sequence(leaf.sequence),
                size,
                root,
                cosignatures: self.cosignatures(log.head(), by),
            },
            batch_leaf: leaf.to_text(),
            path: path.clone(),
        }
    }

    pub(crate) fn certificates(&self, checkpoints: [CheckpointCertificate; 2]) -> Evidence {
        Evidence::DoubleCertificate(Box::new(DoubleCertificate {
            origin: self.membership().origin().clone(),
            checkpoints,
        }))
    }

    pub(crate) fn note(&self, log: &Log) -> SignedNote {
        let signed = self.cosignatures(log.head(), &[0, 1, 2]);
        let note = SignedCheckpoint::assemble(self.membership(), self.tree(log.head()), &signed);
        note.unwrap().note().clone()
    }

    /// The claim that `longer` does not extend `shorter`, with a true path.
    pub(crate) fn fork(&self, shorter: &Log, longer: &Log) -> Fork {
        let (size, mut prefix) = (shorter.head().0, Frontier::new());
        for index in 0..size {
            prefix.append(longer.node(0, index).unwrap());
        }
        let path = consistency_path(size, longer.head().0, |level, at| longer.node(level, at));
        Fork {
            shorter: self.note(shorter),
            longer: self.note(longer),
            prefix: prefix.root(),
            path: path.unwrap(),
        }
    }

    /// A valid file of each form.
    pub(crate) fn files(&self) -> [(&'static str, Evidence); 5] {
        let (one, other) = (Log::of(&["a", "b"]), Log::of(&["a", "c"]));
        let both = [(&one, [0, 1, 2]), (&other, [1, 2, 3])];
        let both = both.map(|(log, by)| self.certificate(log, &by));
        let fork = self.fork(&one, &Log::of(&["a", "c", "de"]));
        let results = [["a", "b"], ["a", ""]].map(|it| self.result(2, 9, &it));
        [
            ("two-batches", self.equivocation(0)),
            ("two-results", self.results(results)),
            ("next-epoch", self.replacing(3, 4).equivocation(3)),
            ("two-logs", self.certificates(both)),
            ("fork", Evidence::Fork(Box::new(fork))),
        ]
    }
}

impl Log {
    /// Each text is a sequence, and each of its letters a response.
    pub(crate) fn of(sequences: &[&str]) -> Self {
        let (mut frontier, mut nodes, mut last) = (Frontier::new(), Vec::new(), None);
        for (sequence, responses) in (1..).zip(sequences) {
            for response in responses.bytes() {
                nodes.extend(frontier.append(Digest::of(&[response])));
            }
            let path = frontier.hashes().iter().rev().copied().collect();
            let leaf = batch_leaf(sequence, Digest::of(responses.as_bytes()));
            nodes.extend(frontier.append(leaf.hash()));
            last = Some((leaf, path));
        }
        let last = last.unwrap();
        Self {
            frontier,
            nodes,
            last,
        }
    }

    pub(crate) fn head(&self) -> (u64, Digest) {
        (self.frontier.size(), self.frontier.root())
    }

    fn node(&self, level: u8, index: u64) -> Option<Digest> {
        let mut nodes = self.nodes.iter();
        Some(
            nodes
                .find(|it| (it.level, it.index) == (level, index))?
                .hash,
        )
    }
}

fn batch_leaf(sequence: u64, batch: Digest) -> BatchLeaf {
    BatchLeaf {
        service: ServiceName::new("wallet", "default", "cluster.local").unwrap(),
        sequence,
        time_ms: 1000,
        batch,
        leaves: 0,
        duplicates: 0,
        calls: 0,
        resolved: Vec::new(),
    }
}
