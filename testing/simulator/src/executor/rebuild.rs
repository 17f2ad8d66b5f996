//! The executor's part in snapshots: it takes them, restores the app from them, and gives up a
//! state that was outvoted.

use std::collections::BTreeMap;
use std::rc::Rc;

use byzantine_consensus::{Digest, Execution, Outcome, Sequence};
use byzantine_proof::INITIAL_VERSION;
use byzantine_recovery::{Progress, RestoreFailure, Snapshot as _, Trust, snapshot_due};

use super::Executor;
use super::tentative::ordinal;
use crate::app::{Bank, PARTIAL};
use crate::check::{Violation, is_verdict};
use crate::ledger::Ledger;
use crate::plan::{AppKind, SnapshotBytes};
use crate::snapshots::{Image, Store};

/// What a machine's disk holds for its app versions.
#[derive(Debug, Clone)]
pub struct Versions {
    /// The version that its process runs.
    pub label: String,
    stores: BTreeMap<String, Store>,
    /// The service's snapshot for a trial or a pause.
    pub handover: Store,
    /// The data of the versions that do not run, and whether a restore of it is incomplete.
    shelved: BTreeMap<String, (Bank, bool)>,
    /// Whether the app may hold part of a snapshot.
    is_restoring: bool,
}

impl Default for Versions {
    fn default() -> Self {
        Self {
            label: INITIAL_VERSION.to_owned(),
            stores: BTreeMap::from([(INITIAL_VERSION.to_owned(), Store::default())]),
            handover: Store::default(),
            shelved: BTreeMap::new(),
            is_restoring: false,
        }
    }
}

impl Versions {
    /// The snapshots of a version, if it has ever run here.
    pub fn store(&self, label: &str) -> Option<&Store> {
        self.stores.get(label)
    }

    pub fn store_mut(&mut self, label: &str) -> &mut Store {
        self.stores.entry(label.to_owned()).or_default()
    }

    /// Those of the version that runs.
    pub fn own(&self) -> &Store {
        &self.stores[&self.label]
    }

    pub fn own_mut(&mut self) -> &mut Store {
        let own = self.stores.get_mut(&self.label);
        own.expect("the version that runs has a store")
    }

    pub fn is_cut(&self) -> bool {
        self.stores.values().any(Store::is_cut) || self.handover.is_cut()
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut Store> {
        self.stores.values_mut().chain([&mut self.handover])
    }
}

/// What one process knows about rebuilding its app.
#[derive(Debug, Default)]
pub struct Rebuild {
    order: byzantine_recovery::Rebuild,
    /// The floor that this process has loaded the app with.
    loaded: Option<Digest>,
    last_called: Sequence,
    /// Whether the next batch waits for a snapshot.
    pub is_waiting: bool,
    /// Outcomes of a diverged app that have yet to be compared with the certified ones.
    unjudged: Vec<(Sequence, u64, Vec<Outcome>)>,
}

impl Executor {
    /// Whether the app holds a state of the service, though perhaps an old one.
    pub fn is_usable(&self) -> bool {
        self.snapshots.is_none() || (!self.versions.is_restoring && !self.lacks_floor())
    }

    pub fn snapshot_interval(&self) -> Option<u64> {
        self.snapshots.map(|it| it.interval)
    }

    /// Whether a diverged state or a corrupt snapshot could still be used here.
    pub fn is_damaged(&self) -> bool {
        let files = self.versions.stores.values().flat_map(Store::files);
        let mut usable = files.filter(|it| it.trust != Trust::Doubtful);
        let mut banks = self.versions.shelved.values().map(|(bank, _)| bank);
        self.bank.taint != 0
            || !self.rebuild.unjudged.is_empty()
            || banks.any(|it| it.taint != 0)
            || usable.any(|it| it.is_corrupt || it.image.bank().taint != 0)
    }

    /// The app's state goes wrong, and only some of its responses show that.
    pub fn diverge(&mut self, taint: u64) {
        (self.bank.taint, self.tentative.held) = (taint, None);
    }

    /// The next process runs another version. Only the data of the `service`'s version is kept.
    pub fn change_version(&mut self, label: &str, service: &str) {
        let versions = &mut self.versions;
        let old = std::mem::replace(&mut versions.label, label.to_owned());
        let data = versions.shelved.remove(label).unwrap_or_default();
        let bank = std::mem::replace(&mut self.bank, data.0);
        let is_restoring = std::mem::replace(&mut versions.is_restoring, data.1);
        versions.shelved.insert(old, (bank, is_restoring));
        versions.shelved.retain(|it, _| it == service);
        versions.stores.retain(|it, _| it == service || it == label);
        versions.store_mut(label);
        self.noted = Default::default();
    }

    /// Rule 42: drops the next batch if `is_foreign`, and returns it.
    pub fn pass_over(&mut self, is_foreign: impl Fn(Sequence) -> bool) -> Option<Rc<Execution>> {
        self.tentative.offer.take_if(|it| is_foreign(it.sequence));
        let passed = self.queue.pop_front_if(|it| is_foreign(it.sequence))?;
        self.rebuild.last_called = passed.sequence;
        Some(passed)
    }

    /// While no batch waits: brings the app to the end of the ledger, and returns whether it is there.
    pub fn catch_up(&mut self, ledger: &Ledger) -> Result<bool, Violation> {
        Ok(self.queue.is_empty() && self.bring_to(ledger.calls_up_to(ledger.last()), ledger)?)
    }

    /// A snapshot of the app as it is.
    pub fn image(&mut self, sequence: Sequence) -> Image {
        let differs = self
            .snapshots
            .is_some_and(|it| it.bytes == SnapshotBytes::Unequal);
        self.salt += 1;
        Image::new(
            sequence,
            self.bank.clone(),
            if differs { self.salt } else { 0 },
        )
    }

    /// Rule 43: starts a new version from its own snapshot, and returns whether the app loaded it.
    pub fn start_from(&mut self, image: &Image) -> bool {
        let is_loaded = self.load(image, false);
        self.rebuild.loaded = is_loaded.then(|| image.digest());
        is_loaded
    }

    /// Compares own outcomes with the certified ones. If one differs, gives up the state and the
    /// uncertified snapshots, and returns the state's taint.
    pub fn judge(&mut self, ledger: &Ledger) -> Option<u64> {
        let unjudged = &mut self.rebuild.unjudged;
        let certified = unjudged.extract_if(.., |it| it.0 <= ledger.last());
        let outvoted = certified.filter(|(sequence, _, outcomes)| {
            let settled = ledger.since(*sequence).next();
            let mut both = settled.iter().flat_map(|it| &it.answers).zip(outcomes);
            both.any(|(it, own)| {
                own.as_ref().is_some_and(|own| *own != it.answer) && !is_verdict(&it.answer)
            })
        });
        let (_, taint, _) = outvoted.last()?;
        self.rebuild.unjudged.clear();
        self.versions.own_mut().distrust();
        if self.versions.is_cut() {
            return None;
        }
        self.reset_app();
        self.rebuild.order.diverged();
        Some(taint)
    }

    /// The app starts without any data.
    pub fn reset_app(&mut self) {
        (self.bank, self.versions.is_restoring) = (Bank::default(), false);
        self.rebuild.loaded = None;
        self.rebuild.order.begin();
    }

    pub(super) fn note_outcomes(&mut self, sequence: Sequence, outcomes: &[Outcome]) {
        if self.bank.taint != 0 {
            let noted = (sequence, self.bank.taint, outcomes.to_vec());
            self.rebuild.unjudged.push(noted);
        }
    }

    /// Takes a snapshot if one is due before this batch. Returns false if the batch must wait.
    pub(super) fn before(
        &mut self,
        execution: &Execution,
        ledger: &Ledger,
    ) -> Result<bool, Violation> {
        let (Some(plan), Some(first)) = (self.snapshots, execution.items.iter().find_map(ordinal))
        else {
            return Ok(true);
        };
        if !self.bring_to(first - 1, ledger)? {
            return Ok(false);
        }
        let last = std::mem::replace(&mut self.rebuild.last_called, execution.sequence);
        let takes = plan.bytes != SnapshotBytes::Absent && execution.recorded.is_none();
        let due = snapshot_due(last, execution.sequence, plan.interval);
        let due = due.filter(|it| !self.versions.own().catalog().is_verified_at(*it));
        if let Some(sequence) = due.filter(|_| takes && self.bank.applied + 1 == first) {
            let image = self.image(sequence);
            self.versions.own_mut().keep(&image);
            self.events.push("snapshot taken");
        }
        Ok(true)
    }

    /// A new core has started on this ledger.
    pub fn start_after(&mut self, ledger: &Ledger) {
        self.rebuild.last_called = ledger.last_with_call();
    }

    /// Restores a snapshot where a replay up to the call `last` needs one, or is shorter from one.
    /// Returns false if it needs one and has none.
    pub(super) fn prepare_replay(&mut self, last: u64, ledger: &Ledger) -> bool {
        if self.snapshots.is_none() {
            return true;
        }
        loop {
            let progress = self.progress(last, ledger);
            let Some(step) = self.rebuild.order.step(&progress) else {
                break;
            };
            if let Some(sequence) = step.required {
                if !self.await_snapshot(sequence, step.ordinal) {
                    return false;
                }
            } else {
                self.restore(step.ordinal);
            }
        }
        self.rebuild.order.finish();
        self.versions.own_mut().wanted = None;
        true
    }

    fn progress(&self, last: u64, ledger: &Ledger) -> Progress {
        let (mut progress, pruned) = (Progress::default(), ledger.first_bodies().previous());
        let floor = self.versions.own().catalog().floor();
        progress.applied = self.bank.applied;
        progress.unmet_floor = floor.filter(|_| self.lacks_floor());
        progress.is_restoring = self.versions.is_restoring;
        progress.pruned =
            (self.bank.applied < last.min(ledger.calls_up_to(pruned))).then_some(pruned);
        progress
    }

    fn lacks_floor(&self) -> bool {
        let floor = self.versions.own().catalog().floor();
        floor.is_some_and(|it| {
            it.is_unmet(self.bank.applied) && self.rebuild.loaded != Some(it.digest)
        })
    }

    fn await_snapshot(&mut self, sequence: Sequence, ordinal: u64) -> bool {
        let is_restored = self.restore(ordinal);
        if !is_restored {
            self.versions.own_mut().wanted = Some(sequence);
        }
        is_restored
    }

    /// Restores the newest snapshot that has the call `ordinal` and that the app loads, if any.
    fn restore(&mut self, ordinal: u64) -> bool {
        let all = self.versions.own().newest_first().into_iter();
        let mut useful = all.take_while(|(it, _)| it.bank().applied >= ordinal);
        useful.any(|(image, is_candidate)| self.load(&image, is_candidate))
    }

    fn load(&mut self, image: &Image, is_candidate: bool) -> bool {
        self.tentative.held = None;
        let Some(failure) = self.upload(image, is_candidate) else {
            let store = self.versions.own_mut();
            store.restored(image, is_candidate);
            self.rebuild.loaded = store.catalog().floor().map(|it| it.digest);
            self.versions.is_restoring = false;
            self.events.push(if is_candidate {
                "candidate confirmed"
            } else {
                "snapshot restored"
            });
            return true;
        };
        self.events.push(if is_candidate {
            "candidate rejected"
        } else {
            "restore failed"
        });
        self.versions.is_restoring |= !failure.keeps_state(is_candidate);
        let defect = failure.defect(is_candidate);
        self.versions.own_mut().failed(image, is_candidate, defect);
        if failure == RestoreFailure::Interrupted && self.kind == AppKind::Memory {
            self.reset_app();
        }
        false
    }

    /// What the app does with a snapshot.
    fn upload(&mut self, image: &Image, is_candidate: bool) -> Option<RestoreFailure> {
        if !is_candidate && !self.versions.own().can_read(image.digest()) {
            return Some(RestoreFailure::Unreadable);
        }
        if let Some(failure) = self.failures.pop() {
            if failure == RestoreFailure::Interrupted {
                self.bank.taint = PARTIAL;
            }
            return Some(failure);
        }
        self.bank = image.bank().clone();
        let is_false = is_candidate && self.bank.taint != 0;
        // Half of the false ones are refused, but only after they were loaded.
        let is_refused = image.digest().as_bytes()[0].is_multiple_of(2);
        is_false.then_some(if is_refused {
            RestoreFailure::Refused
        } else {
            RestoreFailure::Mismatch
        })
    }

    /// How a diverged state shows in the response to the last call, if it does.
    pub(super) fn symptom(&self) -> Option<u64> {
        let Bank { applied, taint, .. } = self.bank;
        let names_state = self.snapshots.is_some_and(|it| it.names_state);
        (taint != 0 && (names_state || applied.is_multiple_of(4))).then_some(taint)
    }
}
