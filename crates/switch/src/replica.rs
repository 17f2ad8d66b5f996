//! What the planner is told about one member.

use byzantine_status::{AppVersionStatus, SwitchRoom};

/// What is known about one member. The default describes one that does not respond.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent observations")]
pub struct Replica {
    /// Whether it is ready and has caught up.
    pub serves: bool,
    /// Whether it is the primary.
    pub is_primary: bool,
    /// Whether it is to run another program than the others, so that its trial would say less.
    pub is_overridden: bool,
    /// The digest of the successor that its sidecar was given, in hexadecimal.
    pub successor: Option<String>,
    /// What its sidecar reports about the app's version.
    pub app: Option<AppVersionStatus>,
    /// What is wrong with its processes, as seen from outside.
    pub trouble: Option<String>,
    /// Whether that trouble is a crash from which the version that it runs does not recover.
    pub has_crashed: bool,
    /// Whether another orchestrator runs it, so that only `serves` is known.
    pub is_remote: bool,
    /// Why its sidecar says that no purge may begin.
    pub purge_obstacle: Option<String>,
    /// The disk space that a switch of its `Directory` app needs, and that it has.
    pub room: Option<SwitchRoom>,
    /// Identifies that disk, if other replicas may share it.
    pub disk: Option<u64>,
}
