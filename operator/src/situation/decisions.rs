//! The decisions that the plan stage makes and the report stage explains: about the rollout, the
//! volume claims, the next reconfiguration and the switch.

use std::collections::BTreeMap;

use byzantine_config::SecretName;
use byzantine_proof::{Configuration, SuccessionError};

use crate::action::Action;
use crate::crd::status::Replacement;
use crate::crd::switch::SwitchStatus;
use crate::observe::sizes::Sizes;
use crate::render::Volume;

/// The next step of the rollout, from `plan::rollout`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Course {
    /// The new value of `status.replacing`.
    pub replacing: Option<Replacement>,
    /// The progress of the rollout.
    pub step: Step,
    /// A revision to mark as failed: the replica's ordinal, the revision's digest and the reason.
    pub failed: Option<(u32, String, String)>,
}

/// The progress of a rollout.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Step {
    /// Every replica runs what it should.
    #[default]
    UpToDate,
    /// This replica's pod is being replaced.
    Replacing(u32),
    /// This replica is next, once the others are ready and caught up.
    Waiting(u32),
    /// `spec.paused` suspends the rollout.
    Paused,
    /// A revision failed on this replica. The rollout stops until the spec changes.
    Failed {
        /// The replica.
        ordinal: u32,
        /// What happened.
        reason: String,
    },
    /// The replacement of this replica takes longer than `rollout.timeout`.
    Overdue(u32),
}

/// The actions and the problems of the replicas' volume claims, from `plan::claims`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Claims {
    /// Claims to be made or grown.
    pub actions: Vec<Action>,
    /// The problem with each replica's claims, by ordinal.
    pub troubles: BTreeMap<u32, ClaimTrouble>,
    /// The incarnation for which each ledger volume was or is made.
    pub incarnations: BTreeMap<u32, u64>,
    /// Volumes that cannot become as small as the spec asks, with the size that they have.
    pub larger: Option<(Volume, String)>,
}

/// What is wrong with a replica's volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimTrouble {
    /// The claim of a pinned replica's ledger is gone, and its keys with it.
    LedgerLost,
    /// The ledger claim is being deleted, and disappears as soon as no pod uses it.
    LedgerGoing,
    /// The volume behind the claim is gone.
    VolumeLost,
    /// A claim of that name belongs to something else.
    Foreign,
}

/// The next reconfiguration, from `plan::reconfiguration`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Succession {
    /// What is being changed, and its successor. Absent if nothing differs.
    pub(crate) next: Option<(Intent, Result<Configuration, Blocker>)>,
    /// Replicas that are to enrol the keys with which they join.
    pub(crate) awaited_keys: Vec<u32>,
    /// Members that are to generate and enrol their next keys.
    pub(crate) awaited_next_keys: Vec<u32>,
}

/// A difference between the spec and the current configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intent {
    /// This replica has a higher incarnation.
    Replace(u32),
    /// The next step towards the spec's sizes.
    Resize(Sizes),
    /// All keys are rotated to this generation.
    Rotate(u64),
    /// The HTTP settings differ.
    Http,
    /// The schedules differ.
    Schedules,
    /// The calling paths, the names of the upstreams or the relay's key differ.
    Outcalls,
}

/// Why no successor can be approved yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Blocker {
    /// The sidecars are too old for this operator to switch their app.
    OldSidecars,
    /// Too few sidecars report the current configuration.
    Unknown,
    /// `spec.paused` is set.
    Paused,
    /// The service is paused for a switch of the app.
    Switching,
    /// The volumes of removed replicas still exist.
    Leaving,
    /// These replicas have not enrolled their new keys.
    Keys(Vec<u32>),
    /// The successor would be invalid.
    Invalid(SuccessionError),
}

/// The state of the app's switch, from `plan::switch`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Switching {
    /// The latest attempt, as it is to be written to the status.
    pub(crate) attempt: Option<SwitchStatus>,
    /// The paused configuration until the members have ordered it, or the end of a hopeless pause.
    pub(crate) successor: Option<Configuration>,
    /// Why no attempt begins although the spec has another version or an operation.
    pub(crate) hold: Option<Hold>,
    /// Whether the operation in the spec is the one that has led to the serving version.
    pub(crate) is_applied: bool,
}

/// Why a new version is not tried yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    /// The new version could get its state only by a replay, which the spec does not allow.
    Replay,
    /// The new version's settings cannot follow those of the serving version, or the disks lack room.
    Settings(byzantine_switch::Hold),
    /// The new state type would change the sidecar's user, who owns the ledger.
    User,
    /// A conversion would not notice state that the app keeps in its container's own files.
    WritableRoot,
    /// The new version's library would refuse the connections that the app has made to these.
    Connections(Vec<String>),
    /// The new version's label cannot be computed yet.
    Unsealed(Unsealed),
    /// Some replicas run elsewhere, and operators coordinate no switch but a rotation.
    Distributed,
    /// No reconfiguration is possible.
    Blocker(Blocker),
    /// A replica is unhealthy, or another change is under way.
    Busy,
    /// The operation in the spec cannot begin, and nothing begins without it.
    Operation(Obstacle),
    /// The last attempt was refused, and the spec has not changed since.
    Refused,
}

/// Why a new version has no label yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unsealed {
    /// A member that is to leave would learn the next secret.
    Removal,
    /// Not all replicas report the same next secret.
    NextSecret(SecretName),
    /// The replicas do not report the same current secret.
    Secret,
}

/// Why `spec.exec` or `spec.purge` cannot begin. Waiting does not remove these obstacles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The ticket is not the current one. A new app version in the same spec is held back too.
    Ticket,
    /// The service's settings rule it out, or the disks lack room.
    Terms(byzantine_switch::Hold),
    /// Some replicas run elsewhere.
    Distributed,
    /// The operation is a purge, and the spec also has a new app version.
    Accompanied,
    /// The operation is a purge, and this replica reports this reason against it.
    Replica(u32, String),
    /// The label of the resulting version would be too long.
    LongLabel,
}
