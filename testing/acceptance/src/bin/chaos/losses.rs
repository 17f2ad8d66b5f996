//! Which writes an impolite run may lose: only those whose last holder the run itself has destroyed.
//!
//! What a replica held is taken from its app's own evidence, and never from a status or a plan.
//! The app records outside its files which writes it has in memory, and which it has saved. The
//! test reads that when it injects a fault, and again before it accepts a loss. It excuses a write
//! only if no correct replica has ever saved it, and no app that was left running has it. These do
//! not count:
//!
//! - The memory of an app that the test has killed, or whose sidecar or `byz run` it has killed.
//!   What that process still saves does count. After Ctrl-C, the memory of every app counts.
//! - What a replay after the fault has saved.
//! - The files of a replica that has lost its disk.
//! - The files and the memory of a replica whose sidecar stands still.
//!
//! A mute replica counts, since `byz` can ask it. What only it has may go only if `byz recover` has
//! offered to keep that, and has said that writes are lost without it.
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
    /// The replicas that speak, and how many processes their apps had had at the fault.
    starts: Vec<(u8, usize)>,
    /// Writes that a mute replica has had since the fault, on its disk or in its running app.
    muted: BTreeSet<Id>,
    /// Whether the administrator has given those up.
    is_muted_left_out: bool,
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
        let muted = self.muted_writes();
        if let Some(replica) = self.muted() {
            counts.push(format!("mute replica {replica} has {}", muted.len()));
        }
        println!(
            "writes: {}; none that speaks has {unheld:?}",
            counts.join(", ")
        );
        let starts = self.present().into_iter();
        Losses {
            unheld,
            spared,
            starts: starts.map(|it| (it, self.script.starts(it))).collect(),
            muted,
            ..Losses::default()
        }
    }

    /// Lets this write disappear without anybody's consent, unless a replica held it.
    pub(crate) fn excuse(&self, id: Id) {
        if self.losses.unheld.contains(&id) {
            self.clients.void(id);
        }
    }

    /// The same for a write that kills replays, before `byz void`.
    pub(crate) fn give_up(&self, id: Id) {
        self.voidable.set(None);
        let has_saved = |it: &u8| self.script.saved(*it).contains(&id);
        if !self.present().iter().any(has_saved) {
            self.clients.void(id);
        }
    }

    fn muted_writes(&self) -> BTreeSet<Id> {
        let of = |it| {
            self.script
                .saved(it)
                .into_iter()
                .chain(self.script.shown(it))
        };
        self.muted().into_iter().flat_map(of).collect()
    }

    /// Reads the evidence again. Apps that were spared have gone on to execute the writes that were
    /// under way, and one whose sidecar was killed saves only after the fault.
    fn update_holders(&mut self) {
        let muted = self.muted_writes();
        let (script, losses) = (&self.script, &mut self.losses);
        losses.muted.extend(muted);
        let shown = losses.spared.iter().flat_map(|it| script.shown(*it));
        let saved = losses.starts.iter();
        let saved = saved.flat_map(|(replica, starts)| script.saved_by(*replica, *starts));
        let held: BTreeSet<Id> = shown.chain(saved).collect();
        for id in losses.unheld.extract_if(.., |it| held.contains(it)) {
            self.clients.reinstate(id);
        }
    }

    /// Whether a mute replica has a write that a client has seen, and that no other replica has.
    pub(crate) fn needs_muted(&mut self) -> bool {
        self.update_holders();
        let is_needed = |id: &Id| self.losses.muted.contains(id) && self.clients.has_seen(*id);
        self.losses.unheld.iter().any(is_needed)
    }

    /// The administrator could keep the writes of a mute replica, and goes on without them.
    pub(crate) fn leave_out_muted(&mut self) {
        println!("the administrator declines to reconnect, and gives up the mute replica's writes");
        self.losses.is_muted_left_out = true;
    }

    /// Advice that admits a loss may lose the writes that no replica held.
    pub(crate) fn accept_loss(&mut self) {
        self.update_holders();
        let losses = &self.losses;
        for id in &losses.unheld {
            if losses.is_muted_left_out || !losses.muted.contains(id) {
                self.clients.void(*id);
            } else {
                self.clients.reinstate(*id);
            }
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
