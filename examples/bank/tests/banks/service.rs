//! What the sidecars of one service do: keep a log, certify responses, reconfigure and recover.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bank::Answer;
use bytes::Bytes;
use byzantine_proof::tree::{Frontier, inclusion_path, leaf_hash};
use byzantine_proof::{
    BatchLeaf, Change, Checkpoint, Configuration, Cosignature, Digest, FieldBlock, HttpSettings,
    LeafKind, Member, Membership, PROOF_HEADER, Policy, Reconfiguration, Recovery, ReplicaId,
    RequestFields, ResponseLeaf, SecretKey, ServiceName, SignedCheckpoint, TlogProof,
    encode_header,
};
use http::Response;

#[derive(Clone)]
pub(crate) struct Service {
    /// The keys are derived from it.
    seed: String,
    configuration: Configuration,
    tree: Frontier,
    nodes: BTreeMap<(u8, u64), Digest>,
    /// The policy of epoch 0.
    pub(crate) first: Policy,
    /// The proof that ends each epoch.
    pub(crate) ends: Vec<String>,
}

pub(crate) fn secret(name: &str) -> SecretKey {
    SecretKey::from_seed(Digest::of(name.as_bytes()).as_bytes())
}

impl Service {
    /// 3f + 1 replicas, of which 2f + 1 sign a response.
    pub(crate) fn new(name: &str, seed: &str, faults: u8) -> Self {
        let name = ServiceName::new("bank", name, "example").unwrap();
        let membership = membership(name, seed, 0, faults);
        let http = HttpSettings {
            behavior: HttpSettings::LATEST_BEHAVIOR,
            max_body_bytes: 1 << 23,
            key_retention_ms: 3_600_000,
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: vec!["localhost".to_owned()],
            client_signatures: true,
        };
        Self {
            seed: seed.to_owned(),
            first: Policy::of(&membership),
            configuration: Configuration::initial(membership, http),
            tree: Frontier::new(),
            nodes: BTreeMap::new(),
            ends: Vec::new(),
        }
    }

    /// The first k replicas sign.
    pub(crate) fn certify(&mut self, answer: &Answer) -> Response<Bytes> {
        let quorum = self.members().reply_quorum();
        let signers: Vec<_> = (0..).take(quorum).collect();
        self.certify_as(answer, LeafKind::App, &signers)
    }

    pub(crate) fn certify_as(
        &mut self,
        answer: &Answer,
        kind: LeafKind,
        signers: &[u8],
    ) -> Response<Bytes> {
        let fields = answer.headers.iter();
        let fields = fields.map(|(name, value)| (name.as_str(), value.as_bytes()));
        let block = FieldBlock::build(RequestFields::default(), fields).unwrap();
        let position = self.tree.size();
        let leaf = ResponseLeaf {
            service: self.members().service().clone(),
            sequence: position + 1,
            index: 0,
            time_ms: 1,
            kind,
            key: Digest::of(b"key"),
            id: Digest::of(b"id"),
            until_ms: 2,
            request: Digest::of(b"request"),
            status: answer.status,
            fields: block.digest(),
            content_length: answer.body.len() as u64,
            content: Digest::of(answer.body.as_bytes()),
            state: None,
        };
        let (checkpoint, path) = self.append(&leaf.to_text());
        let cosigned = self.cosign(&checkpoint, signers);
        let signed = SignedCheckpoint::assemble(self.members(), checkpoint, &cosigned).unwrap();
        let proof = TlogProof::new(&leaf, &block, position, path, &signed).to_text();
        let mut answer = answer.clone();
        let length = answer.body.len().to_string();
        answer.headers.push(("content-length".to_owned(), length));
        answer
            .headers
            .push((PROOF_HEADER.to_owned(), encode_header(&proof)));
        answer.into_response().unwrap()
    }

    /// Rotates all keys, and returns the proof that ends the old epoch.
    pub(crate) fn reconfigure(&mut self) -> String {
        let seats = self.configuration.seats().to_vec();
        let change = Change::Members(self.next_members(&self.seed), seats);
        let next = self.configuration.successor(change).unwrap();
        self.end_epoch(&next.to_text(), |_| next)
    }

    /// Begins an epoch whose keys no other copy of this service has. Returns the record's digest.
    pub(crate) fn recover(&mut self) -> String {
        static RECOVERIES: AtomicU64 = AtomicU64::new(0);
        let seed = format!("recovery {}", RECOVERIES.fetch_add(1, Ordering::Relaxed));
        let (old, members) = (self.configuration.clone(), self.next_members(&seed));
        self.end_epoch("an ordinary batch", |end| {
            let recovery = Recovery::new(end.clone(), Vec::new());
            old.recovered(recovery, members, old.seats().to_vec())
                .unwrap()
        });
        self.seed = seed;
        Digest::of(self.configuration.to_text().as_bytes()).to_string()
    }

    fn next_members(&self, seed: &str) -> Membership {
        let old = self.members();
        let faults = old.f().try_into().unwrap();
        membership(old.service().clone(), seed, old.epoch() + 1, faults)
    }

    /// Orders a last batch, and continues with the configuration that `next` makes for that tree.
    fn end_epoch(
        &mut self,
        batch: &str,
        next: impl FnOnce(&Checkpoint) -> Configuration,
    ) -> String {
        let (old, sequence) = (self.members().clone(), self.tree.size() + 1);
        let leaf = BatchLeaf {
            service: old.service().clone(),
            sequence,
            time_ms: 1,
            batch: Reconfiguration::batch_digest(sequence, batch),
            leaves: 0,
            duplicates: 0,
            calls: 0,
            resolved: Vec::new(),
        };
        let (tree, path) = self.append(&leaf.to_text());
        let cosigned = self.cosign(&tree, &old.ids().map(|id| id.0).collect::<Vec<_>>());
        self.configuration = next(&tree);
        let text = self.configuration.to_text();
        let proof =
            Reconfiguration::new(&old, text, (leaf, path), (tree.size, tree.root), &cosigned);
        self.ends.push(proof.to_text());
        proof.to_text()
    }

    fn members(&self) -> &Membership {
        self.configuration.membership()
    }

    fn append(&mut self, leaf: &str) -> (Checkpoint, Vec<Digest>) {
        for node in self.tree.append(leaf_hash(leaf.as_bytes())) {
            self.nodes.insert((node.level, node.index), node.hash);
        }
        let (size, root) = (self.tree.size(), self.tree.root());
        let node = |level, index| self.nodes.get(&(level, index)).copied();
        let path = inclusion_path(size - 1, size, node).unwrap();
        let origin = self.members().origin().clone();
        (Checkpoint { origin, size, root }, path)
    }

    fn cosign(&self, checkpoint: &Checkpoint, signers: &[u8]) -> Vec<(ReplicaId, Cosignature)> {
        let cosign = |id: &u8| {
            let key = key(&self.seed, self.members().epoch(), "cosigner", *id);
            (ReplicaId(*id), Cosignature::cosign(&key, checkpoint, 1))
        };
        signers.iter().map(cosign).collect()
    }
}

fn key(seed: &str, epoch: u64, purpose: &str, id: u8) -> SecretKey {
    secret(&format!("{seed} {epoch} {purpose} {id}"))
}

fn membership(name: ServiceName, seed: &str, epoch: u64, faults: u8) -> Membership {
    let member = |id| Member {
        id: ReplicaId(id),
        vote: key(seed, epoch, "vote", id).public_key(),
        cosigner: key(seed, epoch, "cosigner", id).public_key(),
        link: key(seed, epoch, "link", id).public_key(),
    };
    let members = (0..=3 * faults).map(member).collect();
    Membership::new(name, epoch, faults, 2 * faults + 1, members).unwrap()
}
