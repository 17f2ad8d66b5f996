//! What `byz recover` does with a group that has lost its quorum.

use byzantine_consensus::{Carried, Ending, LedgerState, Record, Recovered, Sequence, World};
use byzantine_proof::{Checkpoint, Recovery};

use super::{Group, Node, keys};

impl Group {
    /// Rules 70 to 73: replaces every machine by a new member that begins with what the survivors'
    /// disks hold, and with `shown`, the records of a faulty one. None of them runs yet.
    pub fn recover(&mut self, survivors: &[usize], shown: &[Record]) -> (Sequence, Carried) {
        (0..self.nodes.len()).for_each(|id| self.crash(id));
        let logs = survivors.iter().map(|id| self.certified_log(*id));
        let (end, log) = logs.max_by_key(|(end, _)| end.sequence).unwrap();
        let journals = survivors.iter().map(|id| self.nodes[*id].host.recovered());
        let mut records = shown.to_vec();
        records.extend(journals.flat_map(|it| it.records));
        let number = self.history.configurations.len() - 1;
        let carried = self.carried_above(end.sequence, self.config.window, &records);
        self.begin_epoch(&end, &carried);
        for (id, node) in self.nodes.iter_mut().enumerate() {
            *node = Node::new(id);
            (node.configuration, node.journal_of) = (number + 1, number + 1);
            let journal = [&log[..], &carried.records].concat();
            node.host.renew(journal).unwrap();
        }
        self.network.heal();
        self.referee.forget_votes();
        (end.sequence, carried)
    }

    pub fn carried_above(&self, end: Sequence, window: u64, records: &[Record]) -> Carried {
        let number = self.history.configurations.len() - 1;
        let members = self.history.members(number, &self.nodes[0].seal);
        Carried::above(end, &members, window, records)
    }

    /// Allows the log to differ above a sequence from what some replica had certified.
    pub fn accept_loss(&mut self, kept: Sequence) {
        self.referee.forget_log_above(kept);
    }

    /// The end of a member's ledger and journal, and the records that lead there from nothing.
    fn certified_log(&self, id: usize) -> (LedgerState, Vec<Record>) {
        let disk: Recovered = self.nodes[id].host.recovered();
        let (mut end, journaled) = (disk.ledger.clone(), disk.journaled());
        let mut sequences = self.nodes[id].host.ledger.sequences.clone();
        for certified in journaled {
            end = certified.end();
            sequences.extend(certified.sequences);
        }
        let entries = sequences.iter();
        let entries = entries.map(|it| Record::Entry(it.sequence, it.entry()));
        let certificate = end.checkpoint.clone().map(Record::Certified);
        (end, entries.chain(certificate).collect())
    }

    fn begin_epoch(&mut self, end: &LedgerState, carried: &Carried) {
        let old = self.configuration();
        let tree = Checkpoint {
            origin: old.membership().origin().clone(),
            size: end.frontier.size(),
            root: end.frontier.root(),
        };
        let recovery = Recovery::new(tree, carried.batches.iter().map(|it| it.digest).collect());
        let (members, epoch) = (old.membership(), old.membership().epoch() + 1);
        let membership = keys::membership(members.n(), members.f(), epoch);
        let next = old.recovered(recovery, membership, old.seats().to_vec());
        let next = next.unwrap();
        let ending = Ending {
            text: next.to_text(),
            checkpoint: end.checkpoint.clone().unwrap(),
        };
        self.history.push(next, ending);
    }
}
