//! What `/status` says. The types are in a crate that builds on every platform.

pub use byzantine_status::{
    AdoptionDelay, AppVersionStatus, ConfigurationStatus, Differs, DirectoryStatus, Divergence,
    EnrolmentState, EnrolmentStatus, ObservationKind, PastStatus, ReplayProgress, ScheduleStatus,
    Status, VersionPhase, VoidStatus,
};
pub(crate) use byzantine_status::{
    AppStatus, BlockingRequest, Counters, DirectoryDifference, EvidenceStatus, Fingerprint,
    Observation, PeerStatus, ReplayDifferences, SuccessorStatus,
};
