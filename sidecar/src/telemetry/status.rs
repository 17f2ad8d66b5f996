//! What `/status` says. The types are in a crate that builds on every platform.

pub use byzantine_status::{
    AppStatus, AppVersionStatus, BlockingRequest, ConfigurationStatus, Counters, Differs,
    DirectoryDifference, DirectoryStatus, Divergence, EnrolmentState, EnrolmentStatus,
    EvidenceStatus, Fingerprint, Observation, ObservationKind, PastStatus, PeerStatus,
    ReplayDifferences, ReplayProgress, ScheduleStatus, Status, SuccessorStatus, VersionPhase,
    VoidStatus,
};
