//! What `/status` says. The types are in a crate that builds on every platform.

pub use byzantine_status::{
    AdoptionDelay, AppVersionStatus, ConfigurationStatus, Differs, DirectoryStatus, Divergence,
    EnrolmentState, EnrolmentStatus, ObservationKind, PastStatus, ReplayProgress, ScheduleStatus,
    Status, VersionPhase, VoidStatus,
};
pub use byzantine_status::{
    AppStatus, BlockingRequest, DirectoryDifference, Fingerprint, PeerStatus, ReplayDifferences,
    SuccessorStatus,
};
pub(crate) use byzantine_status::{Counters, EvidenceStatus, Observation};
