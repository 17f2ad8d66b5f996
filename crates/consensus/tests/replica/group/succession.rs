//! What a host does around a reconfiguration. A member's number is its place in the group, so the
//! places from n on are guests.

use std::sync::Arc;

use byzantine_consensus::{Abstention, Ending, Event, Members, Record, World};
use byzantine_proof::{Change, Configuration, Handover, HttpSettings, Seat, Switch};

use super::{Group, Node, Seal, keys};

/// The writes with which a replica leaves: the ledger's sync, the proof, and the new journal.
pub const WRITES: usize = 3;

/// The configurations of a group, and the ending of each but the last.
pub(super) struct History {
    pub(super) configurations: Vec<Configuration>,
    endings: Vec<Ending>,
}

impl History {
    pub(super) fn new(members: usize, faults: usize) -> Self {
        let first = Configuration::initial(keys::membership(members, faults, 0), http(1));
        Self {
            configurations: vec![first],
            endings: Vec::new(),
        }
    }

    /// The members of a configuration, as the replica with this seal sees them.
    pub(super) fn members(&self, number: usize, seal: &Arc<Seal>) -> Members {
        let first = Members::initial(&self.configurations[0], seal.clone());
        let steps = self.endings.iter().zip(&self.configurations[1..=number]);
        steps.fold(first, |members, (ending, next)| {
            let seal = seal.in_epoch(next.membership().epoch());
            members.succeeded(ending.clone(), next, Arc::new(seal))
        })
    }

    /// A configuration has one ending, whoever certifies it.
    fn note(&mut self, number: usize, ending: Ending) {
        if let Some(first) = self.endings.get(number) {
            let said = |it: &Ending| (it.sequence(), it.text.clone());
            assert_eq!(said(first), said(&ending), "two successors");
            return;
        }
        let next = Configuration::parse(&ending.text).unwrap();
        self.configurations[number].change_to(&next).unwrap();
        self.push(next, ending);
    }

    pub(super) fn push(&mut self, next: Configuration, ending: Ending) {
        self.configurations.push(next);
        self.endings.push(ending);
    }
}

/// Successors of the newest configuration.
impl Group {
    pub fn configuration(&self) -> &Configuration {
        self.history.configurations.last().unwrap()
    }

    pub fn successor(&self, change: Change) -> Configuration {
        self.configuration().successor(change).unwrap()
    }

    /// One with the same members and origin.
    pub fn other_settings(&self) -> Configuration {
        self.successor(Change::Http(http(self.configuration().number() + 2)))
    }

    /// One that verifies client signatures, or no longer does.
    pub fn with_signatures(&self, client_signatures: bool) -> Configuration {
        self.successor(Change::Http(HttpSettings {
            client_signatures,
            ..self.configuration().http().clone()
        }))
    }

    /// One with this behavior version.
    pub fn with_behavior(&self, behavior: u32) -> Configuration {
        self.successor(Change::Http(HttpSettings {
            behavior,
            ..self.configuration().http().clone()
        }))
    }

    /// Four members that verify client signatures in configuration 0.
    pub fn signing_from_the_start() -> Self {
        Self::starting_with(|http| HttpSettings {
            client_signatures: true,
            ..http
        })
    }

    /// Four members with other settings in configuration 0.
    pub fn starting_with(edit: impl FnOnce(HttpSettings) -> HttpSettings) -> Self {
        let mut group = Self::of_four();
        group.set_initial(edit);
        group.reboot(super::ALL);
        group
    }

    /// Changes the settings of configuration 0 for the members that start from now on.
    pub(super) fn set_initial(&mut self, edit: impl FnOnce(HttpSettings) -> HttpSettings) {
        let http = edit(self.configuration().http().clone());
        let membership = self.configuration().membership().clone();
        self.history.configurations[0] = Configuration::initial(membership, http);
    }

    /// One with so many members, all with new keys.
    pub fn other_members(&self, members: usize) -> Configuration {
        let epoch = self.configuration().membership().epoch() + 1;
        let membership = keys::membership(members, (members - 1) / 3, epoch);
        self.successor(Change::Members(membership, vec![Seat::default(); members]))
    }

    pub fn paused_for(&self, version: &str) -> Configuration {
        self.successor(Change::Pause(Switch {
            version: version.to_owned(),
            handover: Handover::Replay,
            max_pause_ms: 120_000,
        }))
    }
}

impl Group {
    /// Adds machines with empty disks, which do not run yet.
    pub fn add_machines(&mut self, count: usize) {
        let first = self.nodes.len();
        self.nodes.extend((first..first + count).map(Node::new));
    }

    /// Has some replicas approve a successor, or withdraw their approval.
    pub fn approve(&mut self, ids: &[usize], successor: Option<&Configuration>) {
        for id in ids {
            self.handle(*id, Event::Approve(successor.map(Configuration::to_text)));
        }
        self.stabilize();
    }

    /// For each replica that runs, the sequence of its certified RECONFIGURE.
    pub fn endings(&self) -> Vec<Option<u64>> {
        let ending = |id| self.replica(id).ending().map(|it| it.sequence().0);
        self.running().map(ending).collect()
    }

    /// All that run approve a successor, certify it and begin it.
    pub fn reconfigure(&mut self, successor: &Configuration) {
        let running: Vec<_> = self.running().collect();
        self.approve(&running, Some(successor));
        self.leave_all();
        assert_eq!(self.configuration(), successor);
    }

    /// Every replica that runs begins the newest configuration that any has the proof of.
    pub fn leave_all(&mut self) {
        self.collect_proofs();
        for id in self.running().collect::<Vec<_>>() {
            while self.nodes[id].configuration < self.history.endings.len() {
                self.leave(id);
            }
        }
        self.stabilize();
    }

    /// A replica begins its next configuration, by its own proof or by a fetched one.
    pub fn leave(&mut self, id: usize) {
        self.collect_proofs();
        self.kill(id);
        self.write(id, WRITES);
        self.start(id);
    }

    /// Rule 39: makes the first writes of a replica that has the proof.
    pub fn write(&mut self, id: usize, writes: usize) {
        self.collect_proofs();
        let node = &mut self.nodes[id];
        assert!(node.configuration < self.history.endings.len(), "no proof");
        if writes > 0 {
            node.host.ledger.sync();
        }
        node.configuration += usize::from(writes > 1);
        if writes > 2 {
            node.begin_journal();
        }
    }

    /// Before a start: makes the writes that a crash prevented.
    pub(super) fn complete_transition(&mut self, id: usize) {
        let node = &mut self.nodes[id];
        let (ledger, members) = (
            &node.host.ledger,
            self.history.members(node.configuration, &node.seal),
        );
        let last = ledger
            .sequences
            .last()
            .filter(|it| it.sequence > members.start());
        if let Some(ending) = last.and_then(|it| Ending::of(&it.batch, &ledger.end().checkpoint?)) {
            self.history.note(node.configuration, ending);
            node.configuration += 1;
        }
        if node.journal_of < node.configuration {
            node.begin_journal();
        }
    }

    fn collect_proofs(&mut self) {
        for node in &self.nodes {
            let ending = node.replica.as_ref().and_then(|it| it.ending());
            if let Some(ending) = ending {
                self.history.note(node.configuration, ending.clone());
            }
        }
    }
}

impl Node {
    /// An abstention starts over.
    fn begin_journal(&mut self) {
        let records = self.host.recovered().records;
        let last = records
            .iter()
            .rfind(|it| matches!(it, Record::Abstaining(_)));
        let abstains = matches!(last, Some(Record::Abstaining(Some(_))));
        let first = Record::Abstaining(abstains.then_some(Abstention::Unbounded));
        self.host.renew(vec![first]).unwrap();
        self.journal_of = self.configuration;
    }
}

fn http(max_body_bytes: u64) -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes,
        key_retention_ms: super::DAY,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    }
}
