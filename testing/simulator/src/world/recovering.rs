//! The faults of recovery, what the checkers are shown of it, and the runbook's last resort.

use byzantine_consensus::Sequence;
use byzantine_recovery::{RestoreFailure, Snapshot as _, executes};

use super::{World, replica_id};
use crate::app::{Bank, FORGED};
use crate::check::{Holdings, Violation};
use crate::fault::Fault;
use crate::plan::{AppKind, SECOND};
use crate::snapshots::{Image, Store};
use crate::transfer::{Message, Transfer};

/// How long an administrator watches a replica wait for a snapshot that no peers can give it.
const PATIENCE: u64 = 4 * SECOND;

/// What is counted when an administrator has had to copy a snapshot.
pub const COPIED: &str = "snapshot copied by hand";

impl World {
    /// Whether a machine runs the version of its configuration.
    pub(super) fn serves(&self, slot: usize) -> bool {
        self.places[slot].node.executor.versions.label == self.stage(slot).chain.current().app()
    }

    /// Whether an app of the service's version has executed every call in its ledger.
    pub(super) fn is_recovered(&self, slot: usize) -> bool {
        let node = &self.places[slot].node;
        let is_current =
            || node.executor.bank.applied >= node.ledger.calls_up_to(node.ledger.last());
        self.plan.snapshots.is_none()
            || (self.serves(slot)
                && node.executor.is_usable()
                && !node.is_suspended()
                && is_current())
    }

    /// Rule 42: passes over the batches of other versions.
    pub(super) fn pass_over(&mut self, slot: usize) {
        while self.plan.snapshots.is_some() {
            let node = &mut self.places[slot].node;
            let (chain, label) = (
                &self.stages[node.configuration()].chain,
                node.executor.versions.label.clone(),
            );
            let Some(passed) = node.executor.pass_over(|it| !executes(chain, &label, it)) else {
                return;
            };
            self.trace.count("batch passed over");
            if passed.recorded.is_none() {
                let (sequence, outcomes) = (passed.sequence, Vec::new());
                self.input(slot, byzantine_consensus::Event::Ran { sequence, outcomes });
            }
        }
    }

    /// What an executor does between batches.
    pub(super) fn tend_app(&mut self, slot: usize) -> Result<(), Violation> {
        let serves = self.serves(slot);
        let node = &mut self.places[slot].node;
        if let Some(taint) = node.executor.judge(&node.ledger) {
            self.checks.outvoted(taint);
            self.trace.count("outvoted");
        }
        node.executor.rebuild.is_waiting = false;
        let is_current = serves && !node.is_suspended() && node.executor.catch_up(&node.ledger)?;
        self.play_role(slot, is_current)?;
        let place = &self.places[slot];
        if is_current
            && !place.node.executor.is_damaged()
            && !self.is_in_trial(slot)
            && self.excused.remove(&slot)
        {
            self.checks.impaired.remove(&place.node.machine);
        }
        self.start_app(slot);
        Ok(())
    }

    /// Shows the checkers what a machine has done and holds, and ends a process that was cut off.
    pub(super) fn after_recovery_step(&mut self, slot: usize) -> Result<(), Violation> {
        let Some(plan) = self.plan.snapshots else {
            return Ok(());
        };
        let (is_correct, is_liar) = (self.is_correct(slot), self.is_liar(slot));
        let node = &mut self.places[slot].node;
        let id = node.id();
        for event in node.executor.events.drain(..) {
            self.trace.count(event);
            self.trace.line(self.now, || format!("r{id}: {event}"));
        }
        let responses = std::mem::take(&mut node.executor.responses);
        let node = &self.places[slot].node;
        for response in responses.into_iter().filter(|_| is_correct) {
            let begun = self
                .stages
                .partition_point(|it| it.chain.start() < response.sequence.0);
            let version = self.stages[begun - 1].chain.current().app();
            let due = (version, self.origin(begun - 1));
            self.checks.responded(
                (node.machine, &node.executor.versions.label),
                &response,
                due,
            )?;
        }
        let (service, origin) = (
            self.stage(slot).chain.current().app(),
            self.origin(node.configuration()),
        );
        let holdings = Holdings {
            machine: node.machine,
            store: node.executor.versions.store(service),
            first_bodies: node.ledger.first_bodies(),
            origin,
            names_state: plan.names_state,
            witnesses: (self.plan.faulty + 1).saturating_sub(self.plan.liars.len()),
        };
        if !is_liar {
            let kept = self.checks.holds(slot, &holdings);
            if is_correct && !self.excused.contains(&slot) {
                kept?;
            }
        }
        if node.executor.versions.is_cut() {
            self.trace.count(Fault::SnapshotCrash.name());
            self.crash(slot, true);
        }
        Ok(())
    }

    /// The migration that the service's state descends from in a configuration; 0 if there is none.
    fn origin(&self, configuration: usize) -> u64 {
        let mut begun = self.stages[..=configuration].iter().rev();
        let floor = begun.find_map(|it| it.chain.current().snapshot());
        floor.map_or(0, |it| self.switches.origin_of(it))
    }

    /// One machine, f+1 or all.
    pub(super) fn targets(&mut self) -> Vec<usize> {
        let all = self.places.len();
        let count = self.random.pick(&[1, self.plan.faulty + 1, all]);
        self.random.distinct(count, all)
    }

    /// One more machine that counts among the f until it has recovered, if f allows.
    pub(super) fn excuse_one(&mut self) -> Option<usize> {
        let whole = self.whole();
        let slot = self.random.pick(&whole);
        (self.checks.impaired.len() < self.plan.faulty).then(|| {
            self.checks.impaired.insert(replica_id(slot));
            self.excused.insert(slot);
            slot
        })
    }

    /// Returns whether the fault has struck.
    pub(super) fn break_recovery(&mut self, fault: Fault, slot: usize) -> bool {
        match fault {
            Fault::RefusedRestore => self.refuse_restores(),
            Fault::SnapshotCrash => {
                for slot in self.targets() {
                    let fuse = Some(self.random.below(4));
                    let stores = self.places[slot].node.executor.versions.all_mut();
                    stores.for_each(|it| it.fuse = fuse);
                }
                return false;
            }
            Fault::Absence if self.places.iter().any(|it| it.is_away) => return false,
            Fault::Absence => {
                self.places[slot].is_away = true;
                self.crash(slot, false);
            }
            Fault::Divergence if self.checks.odd_apps => return false,
            _ => {
                return self
                    .excuse_one()
                    .is_some_and(|slot| self.damage(fault, slot));
            }
        }
        true
    }

    /// Apps lose their state, and then fail some restores.
    fn refuse_restores(&mut self) {
        let failure = self.random.pick(&[
            RestoreFailure::Refused,
            RestoreFailure::Refused,
            RestoreFailure::Interrupted,
        ]);
        let (count, loses_data) = (self.random.pick(&[1, 2, 40]), self.random.chance(500));
        for slot in self.targets() {
            let executor = &mut self.places[slot].node.executor;
            executor.failures = vec![failure; count];
            if loses_data || self.plan.app == AppKind::Memory {
                executor.reset_app();
            }
        }
    }

    fn damage(&mut self, fault: Fault, slot: usize) -> bool {
        let node = &mut self.places[slot].node;
        if fault == Fault::Divergence {
            let taint = self.checks.diverges(node.machine);
            node.executor.diverge(taint);
            return true;
        }
        let is_corrupt = node
            .executor
            .versions
            .own_mut()
            .corrupt(self.random.place(2));
        node.executor.reset_app();
        is_corrupt
    }

    /// What a liar responds in place of the truth, if it lies about this.
    pub(super) fn false_replies(
        &mut self,
        slot: usize,
        asker: usize,
        message: &Message,
    ) -> Option<Vec<Message>> {
        let asks = matches!(
            message,
            Message::AskOffers | Message::AskChunk(..) | Message::AskEntries(_)
        );
        if !asks || !self.is_liar(slot) || !self.plan.faults.has(Fault::FalseSnapshots) {
            return None;
        }
        self.trace.count(Fault::FalseSnapshots.name());
        let (forged, random) = (self.forged(), &mut self.lie_random);
        // In most runs a liar keeps to one manner.
        let manner = if random.chance(200) {
            random.below(4)
        } else {
            self.plan.options.seed / 4 % 4
        };
        let everything = Message::Bodies(Sequence(u64::MAX));
        Some(match (message, manner) {
            // It confirms whatever the asker has, and helps nobody else.
            (Message::AskOffers, 0) => {
                let own = self.exchanged(asker).map(|it| it.catalog().offered());
                vec![Message::Offers(own.unwrap_or_default())]
            }
            (Message::AskOffers, 1) => vec![Message::Offers(Vec::from_iter(forged)), everything],
            (Message::AskOffers, _) => return None,
            (Message::AskChunk(snapshot, index), 1 | 2) => {
                vec![Message::Chunk(*snapshot, *index, manner == 1)]
            }
            (Message::AskEntries(_), 1 | 2) => vec![everything],
            _ => Vec::new(),
        })
    }

    /// A false snapshot of the last certified sequence, the same from every liar.
    fn forged(&self) -> Option<Image> {
        let log = self.log.borrow();
        let last = log.sequences().last()?;
        let bank = Bank {
            applied: last.ordinal,
            taint: FORGED,
            ..Bank::default()
        };
        Some(Image::new(last.sequence, bank, 0))
    }

    /// A replica may need a snapshot that too few correct peers offer, and the service may take no
    /// more. The runbook then has one copied from any correct machine, which must be possible.
    pub(super) fn help_by_hand(&mut self, slot: usize) -> Result<(), Violation> {
        let place = &self.places[slot];
        let wanted = place.node.executor.versions.own().wanted;
        let (Some(healed), Some(wanted)) = (self.healed_at, wanted) else {
            self.places[slot].helpless_since = None;
            return Ok(());
        };
        let since = place.transfer.as_ref().and_then(Transfer::wanted_since);
        if !self.serves(slot)
            || self.is_liar(slot)
            || (since.is_some() && self.can_fetch(slot, wanted))
        {
            self.places[slot].helpless_since = None;
            return Ok(());
        }
        let since = *self.places[slot]
            .helpless_since
            .get_or_insert(self.now.max(healed));
        if self.now < since + PATIENCE {
            return Ok(());
        }
        let Some(image) = self.newest_copy(slot).filter(|it| it.sequence() >= wanted) else {
            let id = self.places[slot].node.id();
            return Violation::unless(self.now < since + 8 * PATIENCE, "retention", || {
                format!("replica {id} needs a snapshot from s{wanted} on, and no machine has one")
            });
        };
        self.trace.count(COPIED);
        if self.clients.unanswered() > 0 || !self.is_administered() {
            let paused = self.stage(slot).chain.current().switch().is_some();
            self.trace.count(if paused {
                "pause waited for a copy"
            } else {
                "service waited for a copy"
            });
        }
        self.trace.line(self.now, || {
            format!("-- s{} is copied to m{slot}", image.sequence())
        });
        self.places[slot]
            .node
            .executor
            .versions
            .own_mut()
            .keep(&image);
        self.crash(slot, false);
        Ok(())
    }

    /// The newest true snapshot of a replica's version on any correct machine.
    fn newest_copy(&self, slot: usize) -> Option<Image> {
        let node = &self.places[slot].node;
        let (label, origin) = (
            &node.executor.versions.label,
            self.origin(node.configuration()),
        );
        let correct = (0..self.places.len()).filter(|it| !self.is_liar(*it));
        let stores = correct.filter_map(|it| self.places[it].node.executor.versions.store(label));
        let intact = stores.flat_map(Store::files).filter(|it| !it.is_corrupt);
        let images = intact.map(|it| &it.image);
        let right = images.filter(|it| (it.bank().taint, it.bank().origin) == (0, origin));
        right.max_by_key(|it| it.sequence()).cloned()
    }

    /// Whether the correct peers alone offer a snapshot that this replica may believe.
    fn can_fetch(&self, slot: usize, wanted: Sequence) -> bool {
        let (stage, own) = (self.stage(slot), self.places[slot].node.configuration());
        let helps = |peer: &&usize| {
            let node = &self.places[**peer].node;
            **peer != slot && !self.is_liar(**peer) && node.is_up() && node.configuration() == own
        };
        let stores = stage
            .roster
            .slots
            .iter()
            .filter(helps)
            .filter_map(|it| self.exchanged(*it));
        let readable = stores.flat_map(|store| {
            store
                .catalog()
                .offered()
                .into_iter()
                .filter(|it| store.can_read(it.digest()))
        });
        let offered: Vec<Image> = readable
            .filter(|it| it.sequence() >= wanted && it.bank().taint == 0)
            .collect();
        let names_state = self.plan.snapshots.is_some_and(|it| it.names_state);
        let is_agreed =
            |image: &Image| offered.iter().filter(|it| *it == image).count() > stage.plan.faulty;
        offered.iter().any(|it| names_state || is_agreed(it))
    }
}
