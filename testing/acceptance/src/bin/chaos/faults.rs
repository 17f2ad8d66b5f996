//! The kinds of fault. To add one, write a function that injects and heals it, and list it here.

mod app;
mod backup;
mod changes;
mod disk;
mod impolite;
mod operations;
mod quorum;
mod readers;
mod replica;

use std::fmt;

use futures_util::future::LocalBoxFuture;

use crate::Checked;
use crate::schedule::REPLICAS;
use crate::setup::{Feature, Setup, State};
use crate::world::World;

type Inject = for<'a> fn(&'a mut World, &'a Fault) -> LocalBoxFuture<'a, Checked>;

pub(crate) struct Kind {
    pub(crate) name: &'static str,
    /// Returns when the fault is healed; the service need not have recovered.
    pub(crate) inject: Inject,
    pub(crate) states: &'static [State],
    /// Turned on in a run that has this fault, if the state type allows them.
    pub(crate) features: &'static [Feature],
    pub(crate) needs: Needs,
    /// How often it is drawn, relative to the other kinds of a state type.
    pub(crate) weight: usize,
    /// The numbers of targets to draw from.
    reach: &'static [usize],
    /// Forms of the fault to draw from.
    variants: &'static [&'static str],
    /// Whether the service must recover when so many replicas, more than f, are hit.
    survives: fn(&Setup, usize) -> bool,
}

/// What a run must arrange for a fault before the service starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    Nothing,
    ShortTimeout,
    UndoLog,
    Volumes,
}

pub(crate) struct Fault {
    pub(crate) kind: &'static Kind,
    targets: Vec<u8>,
    variant: &'static str,
    /// For the fault's remaining choices.
    seed: u64,
}

const ONE: &[usize] = &[1];
const ALL: &[usize] = &[4];

/// One, f+1 or all. Other suites rarely hit all replicas, so that is drawn most.
const ANY_NUMBER: &[usize] = &[1, 2, 4, 4];

const STATEFUL: &[State] = &[State::Memory, State::Directory, State::Durable];
const WITH_SNAPSHOT_PATH: &[State] = &[State::Memory, State::Durable];

/// A kind that any service must survive on any number of replicas, unless fields say otherwise.
macro_rules! kind {
    ($name:literal, $inject:path $(, $field:ident: $value:expr)* $(,)?) => {
        Kind { $($field: $value,)* ..Kind::new($name, |world, it| Box::pin($inject(world, it))) }
    };
}

#[rustfmt::skip]
pub(crate) const KINDS: &[Kind] = &[
    kind!("crash-before", app::crash_before, survives: |_, hit| hit == 4),
    kind!("crash-after", app::crash_after),
    kind!("hang", app::hang, needs: Needs::ShortTimeout),
    kind!("fatal-read", app::fatal_read, reach: ALL, needs: Needs::ShortTimeout,
        variants: &["crash-before", "crash-after", "hang"]),
    kind!("fatal-write", app::fatal_write, reach: ALL),
    kind!("transient-500", app::transient_500, survives: |_, hit| hit == 4),
    kind!("differ-once", app::differ_once,
        survives: |setup, _| !setup.has(Feature::UnequalSnapshots)),
    kind!("refuse-snapshot", app::refuse_snapshot, states: &[State::Memory],
        features: &[Feature::Snapshots, Feature::Aged], weight: 3),
    kind!("fail-at-exit", app::fail_at_exit, states: &[State::Directory],
        features: &[Feature::SavesAtExit], weight: 3),
    kind!("full-disk", disk::full_disk, needs: Needs::Volumes,
        variants: &["by-others", "by-responses"]),
    kind!("flip-body", disk::flip_body, states: STATEFUL, reach: &[1, 1, 2, 4],
        survives: |_, hit| hit < 4),
    kind!("flip-bit", disk::flip_bit, reach: &[1, 1, 2, 4], survives: |_, _| false,
        variants: &["snapshots", "journal", "ledger.redb"]),
    kind!("power-loss", disk::power_loss, needs: Needs::UndoLog),
    kind!("kill", replica::kill, variants: &["sidecar", "app", "both"]),
    kind!("pause", replica::pause, variants: &["processes", "links"]),
    kind!("clock", replica::clock, variants: &["ahead", "behind"]),
    kind!("byzantine", replica::byzantine, reach: ONE,
        variants: &["mute", "equivocate", "wrong-answer", "lying-gateway", "corrupt-votes"]),
    kind!("lost-quorum", quorum::lose, reach: &[2]),
    kind!("bad-source", replica::bad_source, states: STATEFUL, reach: ONE,
        features: &[Feature::Snapshots], variants: &["withheld-chunks", "false-snapshot"]),
    kind!("forged-state", replica::forged_state, states: WITH_SNAPSHOT_PATH, reach: ONE,
        features: &[Feature::Snapshots, Feature::UnequalSnapshots]),
];

/// Only `--lifecycle` has these. In [`KINDS`] they would change the schedule of every seed.
const LIFECYCLE_KINDS: &[Kind] = &[
    kind!("backup", backup::back_up, reach: ONE),
    kind!("restore", backup::restore, reach: ONE),
];

pub(crate) const FAILED_POINT: &str = "failed-point";
pub(crate) const BESIDE_SILENT: &str = "beside-silent";
pub(crate) const EQUAL_REPLAY: &str = "equal-replay";
pub(crate) const REFUSED_SWITCH: &str = "refused-switch";
pub(crate) const EDIT_PROJECT: &str = "edit-project";

/// The faults of impolite seeds, which have no others.
#[rustfmt::skip]
pub(crate) const IMPOLITE_KINDS: &[Kind] = &[
    kind!("interrupt", impolite::interrupt, reach: ALL, weight: 2),
    kind!("crash", impolite::crash, reach: &[1, 2, 4], variants: &["app", "sidecar"], weight: 3),
    kind!("crash-three", impolite::crash, reach: &[3],
        variants: &["app", "app", "sidecar", "app-and-run"], weight: 3),
    kind!("crash-all", impolite::crash_all, reach: ALL, weight: 2),
    kind!("failed-point", impolite::failed_point, reach: ALL, weight: 2),
    kind!("beside-silent", impolite::crash_beside_silent, reach: &[1, 2, 2, 3],
        variants: &["mute", "frozen"], weight: 2),
    kind!("lost-disks", impolite::lose_disks, reach: &[2],
        variants: &["after-crash", "after-crash", "after-stop"], weight: 2),
    kind!("equal-replay", impolite::replay_equally, reach: &[3, 4, 4],
        variants: &["app", "sidecar"], weight: 2),
    kind!("refused-switch", changes::refuse_switch, reach: ALL,
        variants: &["pause", "pause", "trial"], weight: 2),
    kind!("edit-project", changes::edit_project, reach: ALL,
        variants: &["journal-after-stop", "journal-after-crash", "database-after-stop",
            "database-after-crash"], weight: 2),
];

/// Only `--readers` has these.
#[rustfmt::skip]
pub(crate) const READER_KINDS: &[Kind] = &[
    kind!("kill-readers", readers::kill, variants: &["one", "all", "with-app", "with-sidecar"],
        weight: 3),
    kind!("bad-read", readers::bad_read, reach: &[1, 4, 4],
        variants: &["crash-before", "crash-after", "hang", "write"], weight: 3),
    kind!("stale-cache", readers::stale_cache, reach: &[1, 4]),
    kind!("change-readers", readers::change, reach: ALL,
        variants: &["off-and-on", "off-and-on", "paths", "count"], weight: 2),
];

/// Only `--operations` has these. The variant is the stage at which the targets are killed.
#[rustfmt::skip]
pub(crate) const OPERATION_KINDS: &[Kind] = &[
    kind!("exec", operations::exec, reach: &[0, 1, 2, 4, 4, 4], variants: operations::STAGES),
    kind!("purge", operations::purge, reach: &[0, 1, 2, 4, 4, 4],
        variants: operations::STAGES.split_at(2).1),
];

/// Only `--impolite --operations` has these.
pub(crate) const IMPOLITE_OPERATION_KINDS: &[Kind] = &[
    kind!("change-variable", impolite::change_variable, reach: ALL),
    kind!("restore-unrepeatable", impolite::restore, reach: ONE),
];

impl Kind {
    pub(crate) fn all() -> impl Iterator<Item = &'static Self> {
        [
            KINDS,
            LIFECYCLE_KINDS,
            IMPOLITE_KINDS,
            READER_KINDS,
            OPERATION_KINDS,
            IMPOLITE_OPERATION_KINDS,
        ]
        .into_iter()
        .flatten()
    }

    pub(crate) fn named(name: &str) -> &'static Self {
        let found = Self::all().find(|it| it.name == name);
        found.expect("a kind has that name")
    }

    const fn new(name: &'static str, inject: Inject) -> Self {
        Self {
            name,
            inject,
            states: &[State::None, State::Memory, State::Directory, State::Durable],
            features: &[],
            needs: Needs::Nothing,
            weight: 1,
            reach: ANY_NUMBER,
            variants: &[""],
            survives: |_, _| true,
        }
    }
}

impl Fault {
    pub(crate) fn draw(kind: &'static Kind, random: &mut fastrand::Rng) -> Self {
        let mut targets = REPLICAS.to_vec();
        random.shuffle(&mut targets);
        targets.truncate(kind.reach[random.usize(..kind.reach.len())]);
        targets.sort_unstable();
        let variant = kind.variants[random.usize(..kind.variants.len())];
        Self {
            kind,
            targets,
            variant,
            seed: random.u64(..),
        }
    }

    pub(crate) fn is_survivable(&self, setup: &Setup) -> bool {
        self.targets.len() == 1 || (self.kind.survives)(setup, self.targets.len())
    }

    /// Fails the run at its end, so that it can still find a lost write.
    fn blame(&self, world: &mut World, violation: &str) {
        world.violations.push(format!("in {self}: {violation}"));
    }

    fn random(&self) -> fastrand::Rng {
        fastrand::Rng::with_seed(self.seed)
    }

    /// The replicas that it spares, in a random order.
    fn others(&self) -> Vec<u8> {
        let mut others = REPLICAS.to_vec();
        others.retain(|it| !self.targets.contains(it));
        self.random().shuffle(&mut others);
        others
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = format!("{} {}", self.kind.name, self.variant);
        write!(out, "{} on {:?}", name.trim_end(), self.targets)
    }
}
