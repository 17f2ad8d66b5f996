//! Which writes an impolite run may lose: only those whose last holder the run itself has destroyed.
//!
//! What a replica held is taken from its app's own evidence, and never from a status or a plan.
//! The app records outside its files which writes it has in memory, and which it has saved. The
//! test reads that when it injects a fault. It excuses a
//! write only if no correct replica has ever saved it, and no app that was left running has it.
//! These do not count:
//!
//! - The memory of an app that the test has killed, or whose sidecar or `byz run` it has killed.
//!   After Ctrl-C, the memory of every app counts.
//! - The files of a replica that has lost its disk.
//! - The files and the memory of a silent replica.
//!
//! Even such a write may go only after advice that admits a loss: `--accept-loss`, `byz void` or
//! `--replay report`. The exception is the write that no replay repeats in `lost-disks`, because a
//! recovery executes the last requests again, and no survivor may know their first responses. After
//! `--replay report`, a run injects no further fault, because any replay may then lose a write.
//!
//! The summary says how many recoveries needed `--accept-loss`, how many of those lost a write that
//! a client had seen, and how many of their plans said `ARE LOST`.

use std::collections::BTreeSet;

use crate::exercised::Event;
use crate::script::Id;
use crate::world::World;

/// How a plan calls a loss certain.
pub(crate) const LOST: &str = "ARE LOST";

/// What is at stake between a fault and the recovery from it.
#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// Writes that no correct replica had after the fault, on its disk or in its running app.
    unheld: Vec<Id>,
    /// The correct replicas whose apps the fault left running.
    spared: Vec<u8>,
    /// Whether a `byz recover` has needed `--accept-loss`.
    is_accepted: bool,
    /// Whether its plan called the loss certain.
    is_announced: bool,
}

impl World {
    /// Directly after the apps of these replicas, or their sidecars, were killed. Later, a replay
    /// would add to the evidence.
    pub(crate) fn losses_after(&self, killed: &[u8]) -> Losses {
        let mut spared = self.present();
        spared.retain(|it| !killed.contains(it));
        let (mut held, mut counts) = (BTreeSet::new(), Vec::new());
        for replica in self.present() {
            let saved = self.script.saved(replica);
            let mut count = format!("replica {replica} has saved {}", saved.len());
            held.extend(saved);
            if spared.contains(&replica) {
                let shown = self.script.shown(replica);
                count = format!("{count} and runs with {}", shown.len());
                held.extend(shown);
            }
            counts.push(count);
        }
        let mut unheld = self.clients.writes();
        unheld.retain(|it| !held.contains(it));
        println!("writes: {}; none has {unheld:?}", counts.join(", "));
        Losses {
            unheld,
            spared,
            ..Losses::default()
        }
    }

    /// Lets this write disappear without anybody's consent, unless a replica held it.
    pub(crate) fn excuse(&self, id: Id) {
        if self.losses.unheld.contains(&id) {
            self.clients.void(id);
        }
    }

    /// What a mute replica has saved may be lost only while it stays so, by a plan that says [`LOST`].
    pub(crate) fn count_as_holder(&mut self, replica: u8) {
        let saved = self.script.saved(replica);
        for id in self.losses.unheld.extract_if(.., |it| saved.contains(it)) {
            self.clients.reinstate(id);
        }
    }

    /// Advice that admits a loss may lose the writes that no replica held.
    pub(crate) fn accept_loss(&mut self) {
        // These apps have gone on to execute the writes that were under way.
        for replica in &self.losses.spared {
            let shown = self.script.shown(*replica);
            self.losses.unheld.retain(|it| !shown.contains(it));
        }
        for id in &self.losses.unheld {
            self.clients.void(*id);
        }
    }

    /// A `byz recover` that printed this plan has succeeded only with `--accept-loss`.
    pub(crate) fn note_accepted(&mut self, plan: &str) {
        self.losses.is_accepted = true;
        self.losses.is_announced |= plan.contains(LOST);
    }

    /// The service has recovered, and all its apps have the same state.
    pub(crate) fn count_losses(&mut self) {
        let losses = std::mem::take(&mut self.losses);
        let state = self.script.shown(self.present()[0]);
        let unheld = losses.unheld.into_iter();
        let (kept, mut lost): (Vec<Id>, Vec<Id>) = unheld.partition(|it| state.contains(it));
        for id in kept {
            self.clients.reinstate(id);
        }
        lost.retain(|it| self.clients.has_seen(*it));
        if !lost.is_empty() {
            println!("lost, and excused: {lost:?}");
        }
        for (event, has_happened) in [
            (Event::AcceptedLoss, losses.is_accepted),
            (Event::RealLoss, losses.is_accepted && !lost.is_empty()),
            (Event::AnnouncedLoss, losses.is_announced),
        ] {
            if has_happened {
                self.exercised.note(event);
            }
        }
    }
}
