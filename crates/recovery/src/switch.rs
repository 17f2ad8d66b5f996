//! The decisions of an app switch that follow from the configurations and approvals.

use byzantine_consensus::{Approvals, Sequence, UnixMillis};
use byzantine_proof::{Chain, Change, Configuration, Digest, Membership, Step, Switch};

use crate::restart_schedule::RestartPlace;

/// A switch, and the place in the log at which the service paused for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pause {
    /// What the paused configuration names.
    pub switch: Switch,
    /// The RECONFIGURE that began it.
    pub sequence: Sequence,
    /// The last call of the old version.
    pub ordinal: u64,
    /// The agreed time, in milliseconds.
    pub time: u64,
}

impl Pause {
    /// The one that the service is in.
    pub fn current(chain: &Chain) -> Option<Self> {
        Self::of(chain.steps().last()?)
    }

    /// The one that made a version the service's, and the configuration that ended it.
    pub fn before<'a>(chain: &'a Chain, label: &str) -> Option<(Self, &'a Configuration)> {
        chain.steps().windows(2).rev().find_map(|steps| {
            let (paused, resumed) = (&steps[0], &steps[1]);
            let configuration = resumed.configuration();
            let is_it =
                matches!(resumed.change(), Change::Resume(_)) && configuration.app() == label;
            Some((is_it.then(|| Self::of(paused))??, configuration))
        })
    }

    /// Rule 46: the places of the pauses that can be restart points, in the order of the log. None
    /// has an earlier time than the app's `first_start`.
    pub fn places(chain: &Chain, first_start: u64) -> impl Iterator<Item = RestartPlace> {
        let steps = chain.steps().iter();
        let pauses = steps.filter(|step| step.configuration().pauses_at_restart_point());
        pauses.map(move |step| {
            let leaf = step.proof().leaf();
            let time = UnixMillis(leaf.time_ms.max(first_start));
            RestartPlace::new(leaf.calls, Sequence(leaf.sequence), time)
        })
    }

    fn of(step: &Step) -> Option<Self> {
        let leaf = step.proof().leaf();
        Some(Self {
            switch: step.configuration().switch()?.clone(),
            sequence: Sequence(leaf.sequence),
            ordinal: leaf.calls,
            time: leaf.time_ms,
        })
    }
}

/// Rule 48: the first snapshot of a version, as the configuration names it. No rebuild starts
/// below it, because the earlier calls belong to another version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Floor {
    /// The sequence at which the service paused.
    pub sequence: Sequence,
    /// The last call in it.
    pub ordinal: u64,
    /// Names the snapshot.
    pub digest: Digest,
}

impl Floor {
    /// The floor with these values.
    pub const fn new(sequence: Sequence, ordinal: u64, digest: Digest) -> Self {
        Self {
            sequence,
            ordinal,
            digest,
        }
    }

    /// The floor of the service's current version, if that version began with a snapshot.
    pub fn of(chain: &Chain) -> Option<Self> {
        let (pause, resumed) = Pause::before(chain, chain.current().app())?;
        let digest = resumed.snapshot()?;
        Some(Self::new(pause.sequence, pause.ordinal, digest))
    }

    /// Whether a snapshot is this one or a later one.
    pub fn admits(&self, sequence: Sequence, digest: Digest) -> bool {
        sequence > self.sequence || digest == self.digest
    }

    /// Whether an app with this last call must be loaded again. One that reports the floor's own
    /// last call may hold the data of a trial, or of a migration that no quorum shared.
    pub const fn is_unmet(&self, applied: u64) -> bool {
        applied <= self.ordinal
    }
}

/// Rule 42: whether a version executes a sequence. One that was replaced executes none.
pub fn executes(chain: &Chain, label: &str, sequence: Sequence) -> bool {
    chain.current().app() == label && chain.at(sequence.0).app() == label
}

/// How many members approve another text than this one does. Until it approves a text, the core
/// counts every approval as differing.
pub const fn dissent(approvals: Approvals) -> usize {
    match approvals.matching {
        0 => 0,
        _ => approvals.differing,
    }
}

/// Rule 47: whether a text from which so many members dissent cannot reach a quorum.
pub fn is_outnumbered(dissent: usize, members: &Membership) -> bool {
    dissent > members.n() - members.order_quorum()
}
