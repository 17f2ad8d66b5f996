//! A primary serves a request at all correct replicas, or all suspect it (rules 8, 9, 25 and 27).
//!
//! Three correct backups are in one view of a liar, which may order other requests for ever, and
//! chooses who gets each PRE-PREPARE and each of its COMMITs. One request is watched. The network is
//! timely: votes of backups arrive at once, and what they show each other within a tick of T/2.

use crate::search::Model;
use crate::{breaks, holds};

/// T, in ticks.
const TIMEOUT: u8 = 2;

const STARVED: &str = "a request waits, and the view goes on";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    let model = |without| Reasons {
        sequences: 1,
        starvation: 2 * TIMEOUT,
        without,
    };
    holds(&model(None));
    for clause in [
        Clause::Starvation,
        Clause::StarveWhileProposed,
        Clause::StarveWithoutRoom,
        Clause::ShowRequests,
        Clause::ShowProofs,
        Clause::CloseAgain,
        Clause::OwnCommit,
    ] {
        breaks(&model(Some(clause)), STARVED);
    }
}

pub(crate) fn large() {
    holds(&Reasons {
        sequences: 1,
        starvation: 10 * TIMEOUT,
        without: None,
    });
    holds(&Reasons {
        sequences: 2,
        starvation: 2 * TIMEOUT,
        without: None,
    });
}

#[derive(Debug)]
struct Reasons {
    /// How many the liar has under way above those that all have closed.
    sequences: usize,
    /// For how many ticks a request may be overtaken. 2 T later it must be served, or the view over.
    starvation: u8,
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// A request that waits for long is a reason, even while sequences are closed.
    Starvation,
    /// So it is while a batch names it to which the backup has agreed.
    StarveWhileProposed,
    /// And while the primary keeps the window full.
    StarveWithoutRoom,
    /// Backups tell each other which requests wait.
    ShowRequests,
    /// A backup that stands still is given prepared proofs.
    ShowProofs,
    /// What a view demands is open, also where it committed in an earlier view.
    CloseAgain,
    /// A sequence is closed only once the own COMMIT is sent.
    OwnCommit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Batch {
    Watched,
    Other,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Slot {
    #[default]
    Unused,
    /// The view demands the watched batch here, and no PRE-PREPARE came.
    Demanded,
    Agreed(Batch),
    Prepared(Batch),
    Committed(Batch),
    /// Closed by the COMMITs of others alone.
    Overheard(Batch),
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Request {
    #[default]
    Unknown,
    /// For so many ticks.
    Waiting(u8),
    Committed,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Backup {
    slots: [Slot; 2],
    request: Request,
    /// Ticks in which it waited and closed nothing.
    stalled: u8,
    /// It closed a sequence in this tick, so its STATUS changed.
    moved: bool,
    suspects: bool,
}

type Backups = [Backup; 3];

/// Numbers are a backup and a sequence.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// The view demands the watched batch, which so many backups committed in an earlier view.
    Demand(usize),
    Tell(usize),
    Propose(usize, usize, Batch),
    GiveProof(usize, usize),
    Commit(usize, usize),
    Tick,
}

impl Model for Reasons {
    type State = Backups;
    type Step = Step;

    fn start(&self) -> Backups {
        Backups::default()
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = vec![Step::Tick];
        for who in 0..3 {
            steps.extend([Step::Demand(who), Step::Tell(who)]);
            for at in 0..self.sequences {
                steps.extend([Batch::Watched, Batch::Other].map(|it| Step::Propose(who, at, it)));
                steps.extend([Step::GiveProof(who, at), Step::Commit(who, at)]);
            }
        }
        steps
    }

    fn after(&self, before: Backups, step: Step) -> Option<Backups> {
        let mut all = before;
        match step {
            Step::Demand(committed) => {
                all = (all == self.start()).then(|| self.demand(committed))?;
            }
            Step::Tell(who) => all[who].hear_of_request(),
            Step::Propose(who, at, batch) => all[who].agree(at, batch)?,
            Step::GiveProof(who, at) => all[who].reach(at, Slot::Prepared(proof(&before, at)?)),
            Step::Commit(who, at) => self.commit(&mut all[who], at, commits(&before, at, 2)?),
            Step::Tick => all = all.map(|backup| self.tick(&before, backup)),
        }
        (0..self.sequences).for_each(|at| exchange_votes(&mut all, at));
        close(&before, &mut all);
        let served = all.iter().all(|it| it.request == Request::Committed);
        (!served && !all.iter().all(|it| it.suspects)).then_some(all)
    }

    fn canonical(&self, mut all: Backups) -> Backups {
        all.sort_unstable();
        all
    }

    fn broken(&self, all: &Backups) -> Option<&'static str> {
        let late =
            |backup: &Backup| backup.request == Request::Waiting(self.starvation + 2 * TIMEOUT);
        all.iter().any(late).then_some(STARVED)
    }
}

impl Reasons {
    fn demand(&self, committed: usize) -> Backups {
        std::array::from_fn(|who| {
            let mut backup = Backup::default();
            backup.hear_of_request();
            if who < committed {
                backup.request = Request::Committed;
            }
            if who >= committed || self.has(Clause::CloseAgain) {
                backup.reach(0, Slot::Demanded);
            }
            backup
        })
    }

    fn commit(&self, backup: &mut Backup, at: usize, batch: Batch) {
        if batch == Batch::Watched && backup.closed() == at {
            backup.request = Request::Committed;
        }
        if backup.slots[at] >= Slot::Prepared(batch) {
            backup.reach(at, Slot::Committed(batch));
        } else if !self.has(Clause::OwnCommit) {
            backup.reach(at, Slot::Overheard(batch));
        }
    }

    fn tick(&self, all: &Backups, mut backup: Backup) -> Backup {
        let open = backup.slots[backup.closed()..]
            .iter()
            .any(|it| *it != Slot::Unused);
        if !backup.suspects && (open || backup.waits()) {
            backup.stalled += 1;
        }
        let excused = self.excuses(&backup);
        if let Request::Waiting(ticks) = &mut backup.request {
            *ticks += 1;
            backup.suspects |= *ticks >= self.starvation && !excused;
        }
        if backup.suspects || backup.stalled >= TIMEOUT {
            (backup.suspects, backup.stalled) = (true, 0);
        }
        self.show(all, &mut backup);
        backup
    }

    fn excuses(&self, backup: &Backup) -> bool {
        match self.without {
            Some(Clause::Starvation) => true,
            Some(Clause::StarveWhileProposed) => {
                backup.slots.contains(&Slot::Agreed(Batch::Watched))
            }
            Some(Clause::StarveWithoutRoom) => backup.slots[self.sequences - 1] != Slot::Unused,
            _ => false,
        }
    }

    /// PRE-PREPAREs without a proof are not passed on: the promise holds even so.
    fn show(&self, all: &Backups, backup: &mut Backup) {
        if self.has(Clause::ShowRequests) && all.iter().any(Backup::waits) {
            backup.hear_of_request();
        }
        if !std::mem::take(&mut backup.moved) && self.has(Clause::ShowProofs) {
            for at in 0..self.sequences {
                backup.reach(at, commits(all, at, 1).map_or(Slot::Unused, Slot::Prepared));
            }
        }
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl Backup {
    fn agree(&mut self, at: usize, batch: Batch) -> Option<()> {
        if batch == Batch::Watched {
            self.hear_of_request();
        }
        let before = std::mem::replace(&mut self.slots[at], Slot::Agreed(batch));
        matches!(
            (before, batch),
            (Slot::Unused, _) | (Slot::Demanded, Batch::Watched)
        )
        .then_some(())
    }

    fn reach(&mut self, at: usize, slot: Slot) {
        self.slots[at] = self.slots[at].max(slot);
    }

    fn hear_of_request(&mut self) {
        self.request = self.request.max(Request::Waiting(0));
    }

    fn waits(&self) -> bool {
        matches!(self.request, Request::Waiting(_))
    }

    fn closed(&self) -> usize {
        self.slots
            .iter()
            .take_while(|it| matches!(it, Slot::Committed(_) | Slot::Overheard(_)))
            .count()
    }
}

/// The batch of which a prepared proof exists.
fn proof(all: &Backups, at: usize) -> Option<Batch> {
    let agreed = |batch: &Batch| {
        all.iter()
            .filter(|it| it.slots[at] == Slot::Agreed(*batch))
            .count()
            >= 2
    };
    commits(all, at, 1).or_else(|| [Batch::Watched, Batch::Other].into_iter().find(agreed))
}

/// The batch for which at least so many backups sent COMMIT.
fn commits(all: &Backups, at: usize, least: usize) -> Option<Batch> {
    let sent = |backup: &Backup| match backup.slots[at] {
        Slot::Prepared(batch) | Slot::Committed(batch) => Some(batch),
        _ => None,
    };
    all.iter().filter_map(sent).nth(least - 1)
}

fn exchange_votes(all: &mut Backups, at: usize) {
    let Some(batch) = proof(all, at) else { return };
    for backup in all
        .iter_mut()
        .filter(|it| it.slots[at] == Slot::Agreed(batch))
    {
        backup.reach(at, Slot::Prepared(batch));
    }
    if commits(all, at, 3).is_some() {
        for backup in all {
            backup.reach(at, Slot::Committed(batch));
        }
    }
}

/// Notes what each backup closed, and forgets what all have, so that the liar can go on for ever.
fn close(before: &Backups, all: &mut Backups) {
    let everywhere = all.iter().map(Backup::closed).min().unwrap_or_default();
    for (backup, before) in all.iter_mut().zip(before) {
        if backup.closed() > before.closed() {
            (backup.stalled, backup.moved) = (0, true);
        }
        if backup.slots[..backup.closed()].contains(&Slot::Committed(Batch::Watched)) {
            backup.request = Request::Committed;
        }
        backup.slots[..everywhere].fill(Slot::Unused);
        backup.slots.rotate_left(everywhere);
    }
}
