//! A service with fixed keys that is reconfigured. All keys rotate in every epoch.

use byzantine_proof::tree::inclusion_path;
use byzantine_proof::{
    BatchLeaf, Change, Configuration, Cosignature, HttpSettings, Member, Membership,
    Reconfiguration, ReplicaId, Seat, TlogProof,
};

use crate::service::{Exchange, Log, TIME_MS, membership, secret_in};

pub(crate) fn http() -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1 << 20,
        key_retention_ms: 86_400_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: vec!["wallet.bank".to_owned()],
        client_signatures: false,
    }
}

/// The membership of an epoch, with that epoch's keys.
pub(crate) fn members(epoch: u64, n: u8, f: u8, k: u8) -> Membership {
    let member = |id| Member {
        id: ReplicaId(id),
        vote: secret_in(epoch, "vote", id).public_key(),
        cosigner: secret_in(epoch, "cosigner", id).public_key(),
        link: secret_in(epoch, "link", id).public_key(),
    };
    let service = membership(4, 1, 3).service().clone();
    Membership::new(service, epoch, f, k, (0..n).map(member).collect()).unwrap()
}

/// The change to `n` members that tolerate `f` faults. The incarnations of `replaced` rise.
pub(crate) fn resized(from: &Configuration, n: u8, f: u8, replaced: &[usize]) -> Change {
    let mut seats = from.seats().to_vec();
    seats.resize(n.into(), Seat::default());
    for id in replaced {
        seats[*id].incarnation += 1;
    }
    let epoch = from.membership().epoch() + 1;
    Change::Members(members(epoch, n, f, 2 * f + 1), seats)
}

/// A log and its current configuration.
#[derive(Clone)]
pub(crate) struct History {
    pub(crate) log: Log,
    pub(crate) configuration: Configuration,
    /// The proof that ends each epoch.
    pub(crate) ends: Vec<String>,
}

impl History {
    pub(crate) fn new(first: Membership) -> Self {
        Self::with(first, http())
    }

    pub(crate) fn with(first: Membership, http: HttpSettings) -> Self {
        Self {
            log: Log::new(first.clone(), 5),
            configuration: Configuration::initial(first, http),
            ends: Vec::new(),
        }
    }

    /// The last k members sign.
    pub(crate) fn answer(&mut self, exchange: &Exchange) -> TlogProof {
        let members = &self.log.membership;
        let signers = members.ids().skip(members.n() - members.reply_quorum());
        let signers: Vec<u8> = signers.map(|id| id.0).collect();
        self.log.answer(exchange, &signers)
    }

    pub(crate) fn resize(&mut self, n: u8, f: u8, replaced: &[usize]) -> Reconfiguration {
        self.change(resized(&self.configuration, n, f, replaced))
    }

    /// Orders a change, and enters the new configuration.
    pub(crate) fn change(&mut self, change: Change) -> Reconfiguration {
        let next = self.configuration.successor(change).unwrap();
        let proof = self.order(&next.to_text());
        if next.membership() != self.configuration.membership() {
            self.ends.push(proof.to_text());
        }
        self.log.membership = next.membership().clone();
        self.log.generation = next.membership().epoch();
        self.configuration = next;
        proof
    }

    /// Orders any text, as only faulty replicas would.
    pub(crate) fn order(&mut self, text: &str) -> Reconfiguration {
        let sequence = self.log.checkpoint().size;
        let leaf = BatchLeaf {
            service: self.log.membership.service().clone(),
            sequence,
            time_ms: TIME_MS,
            batch: Reconfiguration::batch_digest(sequence, text),
            leaves: 0,
            duplicates: 0,
            calls: 17,
            resolved: Vec::new(),
        };
        self.log.append(leaf.to_text().as_bytes());
        let (log, tree) = (&self.log, self.log.checkpoint());
        let path = inclusion_path(tree.size - 1, tree.size, |level, at| log.node(level, at));
        Reconfiguration::new(
            &log.membership,
            text.to_owned(),
            (leaf, path.unwrap()),
            (tree.size, tree.root),
            &self.cosignatures(),
        )
    }

    /// Those of all members, for the current tree.
    pub(crate) fn cosignatures(&self) -> Vec<(ReplicaId, Cosignature)> {
        let tree = self.log.checkpoint();
        let cosign = |id: ReplicaId| {
            let key = secret_in(self.log.generation, "cosigner", id.0);
            (id, Cosignature::cosign(&key, &tree, TIME_MS / 1000))
        };
        self.log.membership.ids().map(cosign).collect()
    }
}
