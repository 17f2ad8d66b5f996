//! Rules 43 to 47 with real app versions: the orchestrator, the trial, the handover and the approvals.

use std::collections::BTreeMap;

use byzantine_consensus::{Digest, Replica, Sequence};
use byzantine_proof::{Change, Handover, Switch};
use byzantine_recovery::{Pause, Snapshot as _, dissent, is_outnumbered};

use super::World;
use crate::check::Violation;
use crate::snapshots::Image;

/// What became of a new version in one process: its first snapshot, if it passed and has one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Attempt {
    Passed(Option<Digest>),
    Failed,
}

/// What the orchestrator knows, and how the new version misbehaves.
#[derive(Debug, Default)]
pub(super) struct Switches {
    /// The switch that the rest is about.
    version: String,
    /// The machine that runs the trial, if one does.
    trial: Option<usize>,
    is_prepared: bool,
    has_passed: bool,
    is_handed_over: bool,
    /// The machines on which the new version fails, and those on which its migration is random.
    fails_on: Vec<usize>,
    differs_on: Vec<usize>,
    /// Which migration each result descends from.
    origins: BTreeMap<Digest, u64>,
}

impl Switches {
    pub(super) fn origin_of(&self, snapshot: Digest) -> u64 {
        self.origins[&snapshot]
    }

    /// Rule 45: whether the pause may be approved.
    pub(super) const fn allows_pause(&self) -> bool {
        self.trial.is_none() || self.has_passed
    }
}

impl World {
    /// A pause is proposed. The trial is left out while f replicas are impaired, as it would stall.
    pub(super) fn plan_switch(&mut self, switch: &Switch) {
        let mut switches = Switches {
            version: switch.version.clone(),
            origins: std::mem::take(&mut self.switches.origins),
            ..Switches::default()
        };
        match self.random.below(6) {
            0 => switches.fails_on = self.targets(),
            1 | 2 => switches.differs_on = self.targets(),
            _ => {}
        }
        switches.trial = self.excuse_one();
        self.switches = switches;
    }

    pub(super) fn is_in_trial(&self, slot: usize) -> bool {
        self.switches.trial == Some(slot)
    }

    /// Restarts replicas with the version that they should run, each in its own time.
    pub(super) fn orchestrate(&mut self) -> Result<(), Violation> {
        let stage = self.newest();
        let (pause, service) = (
            Pause::current(&stage.chain),
            stage.chain.current().app().to_owned(),
        );
        if let Some(pause) = &pause {
            if self.switches.version != pause.switch.version {
                // A proposal was ordered although it had been withdrawn and replaced.
                self.switches.version.clone_from(&pause.switch.version);
                self.switches.trial = None;
            }
            self.switches.is_handed_over |= self.is_handed_over(pause);
        } else if self.proposed_switch().is_none() {
            (self.switches.trial, self.switches.is_handed_over) = (None, false);
        }
        for slot in 0..self.places.len() {
            let switches = &self.switches;
            let is_new =
                switches.is_handed_over || (self.is_in_trial(slot) && switches.is_prepared);
            let label = if is_new { &switches.version } else { &service };
            if self.places[slot].node.executor.versions.label != *label && self.random.chance(600) {
                let (label, was_up) = (label.clone(), self.places[slot].node.is_up());
                self.trace
                    .line(self.now, || format!("-- m{slot} is restarted with {label}"));
                self.crash(slot, false);
                // Rule 48: the quorum's floor replaces what a laggard has of an earlier version.
                if self.stage(slot).chain.current().app() != service {
                    self.checks.gave_up_history(slot);
                }
                self.places[slot]
                    .node
                    .executor
                    .change_version(&label, &service);
                if was_up {
                    self.start(slot)?;
                }
            }
        }
        Ok(())
    }

    /// Rule 46: whether q members report the same state at the pause.
    fn is_handed_over(&self, pause: &Pause) -> bool {
        let nodes = self
            .newest()
            .roster
            .slots
            .iter()
            .map(|it| &self.places[*it].node);
        let reports = nodes.filter(|it| it.is_up() && it.ledger.last() >= pause.sequence);
        let reports: Vec<_> = reports
            .map(|it| it.executor.versions.handover.at(pause.sequence))
            .collect();
        let is_whole =
            |it: &&Option<Image>| it.is_some() || pause.switch.handover != Handover::Snapshot;
        let is_agreed =
            |own| reports.iter().filter(|it| *it == own).count() >= self.newest().plan.quorum();
        reports.iter().filter(is_whole).any(is_agreed)
    }

    /// Does the work of a version in a switch. `is_current` if it is the service's, and up to date.
    pub(super) fn play_role(&mut self, slot: usize, is_current: bool) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let is_new = node.executor.versions.label == self.switches.version && !self.serves(slot);
        if node.configuration() + 1 < self.stages.len() {
            return Ok(());
        }
        if let Some(pause) = Pause::current(&self.newest().chain) {
            let is_new = is_new && self.switches.version == pause.switch.version;
            if is_new && self.places[slot].attempt.is_none() {
                self.places[slot].attempt = self.take_over(slot, &pause)?;
            } else if is_current
                && node.ledger.last() >= pause.sequence
                && pause.switch.handover == Handover::Snapshot
            {
                self.hand_over(slot, pause.sequence);
            }
        } else if let Some(switch) = self.proposed_switch().filter(|_| self.is_in_trial(slot)) {
            if is_new && !self.switches.has_passed {
                self.try_version(slot, switch.handover)?;
            } else if is_current && !self.switches.is_prepared {
                let sequence = node.ledger.last();
                self.hand_over(slot, sequence);
                self.switches.is_prepared = true;
            }
        }
        Ok(())
    }

    fn hand_over(&mut self, slot: usize, sequence: Sequence) {
        let executor = &mut self.places[slot].node.executor;
        if executor.versions.handover.at(sequence).is_none() {
            let image = executor.image(sequence);
            executor.versions.handover.clear();
            executor.versions.handover.keep(&image);
        }
    }

    /// Rule 45: two migrations must give one result. A failure withdraws the proposal.
    fn try_version(&mut self, slot: usize, handover: Handover) -> Result<(), Violation> {
        let node = &mut self.places[slot].node;
        let source = node
            .executor
            .versions
            .handover
            .catalog()
            .usable()
            .next()
            .cloned();
        let passes = match source {
            _ if handover != Handover::Snapshot && !node.executor.catch_up(&node.ledger)? => {
                return Ok(());
            }
            _ if self.switches.fails_on.contains(&slot) => false,
            _ if handover != Handover::Snapshot => true,
            None => false,
            Some(source) => {
                let [first, second] = [(); 2].map(|()| self.migrate(slot, &source));
                first == second && self.places[slot].node.executor.start_from(&second)
            }
        };
        self.switches.has_passed = passes;
        self.trace.count(if passes {
            "trial passed"
        } else {
            "trial failed"
        });
        if !passes {
            self.withdraw();
        }
        Ok(())
    }

    /// Rules 43 and 44. An earlier process may have approved its result, so that is never replaced.
    fn take_over(&mut self, slot: usize, pause: &Pause) -> Result<Option<Attempt>, Violation> {
        if self.switches.fails_on.contains(&slot) {
            return Ok(Some(Attempt::Failed));
        }
        let node = &mut self.places[slot].node;
        if pause.switch.handover != Handover::Snapshot {
            let passed =
                node.ledger.last() >= pause.sequence && node.executor.catch_up(&node.ledger)?;
            return Ok(passed.then_some(Attempt::Passed(None)));
        }
        let versions = &mut node.executor.versions;
        let own = match (
            versions.own().at(pause.sequence),
            versions.handover.at(pause.sequence),
        ) {
            (Some(own), _) => own,
            (None, Some(source)) => self.migrate(slot, &source),
            (None, None) => {
                versions.handover.wanted = Some(pause.sequence);
                return Ok(None);
            }
        };
        Ok(Some(if self.places[slot].node.executor.start_from(&own) {
            Attempt::Passed(Some(own.digest()))
        } else {
            Attempt::Failed
        }))
    }

    /// Gives the new version a snapshot of the old one, and stores its own snapshot of the result.
    fn migrate(&mut self, slot: usize, source: &Image) -> Image {
        let is_random = self.switches.differs_on.contains(&slot);
        let noise = if is_random { self.random.number() } else { 0 };
        let executor = &mut self.places[slot].node.executor;
        executor.bank = source.bank().migrated(source.sequence().0 ^ noise);
        let image = executor.image(source.sequence());
        executor.versions.own_mut().clear();
        executor.versions.own_mut().keep(&image);
        self.switches
            .origins
            .insert(image.digest(), image.bank().origin);
        image
    }

    /// Rule 47: how a member wants the pause to end.
    pub(super) fn end_of_pause(&mut self, slot: usize, is_late: bool) -> Option<Change> {
        let place = &mut self.places[slot];
        let approvals = place.node.replica().map_or_default(Replica::approvals);
        if place.attempt.is_some_and(|it| it != Attempt::Failed)
            && is_outnumbered(dissent(approvals), &place.node.role.config.membership)
        {
            self.trace.count("approval outnumbered");
            place.attempt = Some(Attempt::Failed);
        }
        match place.attempt {
            _ if is_late => Some(Change::Abort),
            Some(Attempt::Failed) => Some(Change::Abort),
            Some(Attempt::Passed(snapshot)) => Some(Change::Resume(snapshot)),
            None => None,
        }
    }
}
