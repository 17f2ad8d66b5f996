//! The words by which Conditions say why: each is an entry of the runbook.

/// An enumeration with a list of all its variants, whose names are the words.
macro_rules! reasons {
    ($(#[$about:meta])+ $kind:ident: $($(#[doc = $means:literal])+ $name:ident,)+) => {
        $(#[$about])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $kind {
            $($(#[doc = $means])+ $name,)+
        }

        impl $kind {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// Whether a condition with that word has this reason.
            pub fn is(self, word: &str) -> bool {
                match self {
                    $(Self::$name => word == stringify!($name),)+
                }
            }
        }
    };
}

reasons! {
    /// Why a Condition is as it is, in one word.
    Reason:
    /// Enough replicas take requests.
    Serving,
    /// The replicas are making themselves known.
    Enrolling,
    /// The replicas are starting, and nothing is wrong so far.
    Starting,
    /// A pod is not created, or its containers do not start.
    PodNotStarted,
    /// A sidecar keeps crashing.
    SidecarFailed,
    /// The operator reaches no sidecar.
    NoReports,
    /// A replica's pod is starting or being replaced.
    ReplicaStarting,
    /// A change of the spec cannot be applied as it is.
    ChangeHeldBack,
    /// A replaced pod did not become ready in time.
    RolloutFailed,
    /// Too few replicas are ready.
    QuorumLost,
    /// An object of a name that is needed belongs to something else.
    NameConflict,
    /// The spec breaks a rule.
    InvalidSpec,
    /// The resource does not fit the retained volumes of an earlier one.
    CannotResume,
    /// A new service would get a Secret that was not made for it.
    SecretRefused,
    /// An annotation stops all replicas.
    Stopped,
    /// An image cannot be had.
    ImagePullFailed,
    /// The app does not answer its health check.
    AppUnhealthy,
    /// No node takes a pod.
    Unschedulable,
    /// A quorum takes part, and more may fail.
    QuorumHealthy,
    /// A quorum takes part, and no more may fail.
    BudgetSpent,
    /// No quorum takes part.
    TooFewReplicas,
    /// Every replica runs what the spec asks for.
    UpToDate,
    /// A replica is being replaced.
    RollingOut,
    /// A replica must have what it missed before the next one goes.
    WaitingForCatchUp,
    /// A change does not come in.
    Stalled,
    /// The API server refuses something that is needed.
    WriteRefused,
    /// The pods wait for their turn to be upgraded to the operator's release.
    UpgradePending,
    /// The operator's release failed on another service, so this one is not upgraded.
    UpgradeBlocked,
    /// The user stopped changes.
    Paused,
    /// No replica is less than it should be.
    AllHealthy,
    /// A replica takes no part.
    ReplicaDown,
    /// A replica takes part and is behind.
    ReplicaLagging,
    /// A replica's app answers differently.
    ReplicaDiverged,
    /// A replica signed a contradiction.
    ReplicaConvicted,
    /// A ledger's volume has no room.
    LedgerFull,
    /// Every replica is known by its keys.
    AllPinned,
    /// A replica's keys are not known yet.
    WaitingForReplica,
    /// A replica has no longer the keys that it is known by.
    KeyChanged,
    /// A replica's volume is another's.
    ForeignVolume,
    /// The entries of the remote members match the membership and the local replicas.
    MembersMatch,
    /// The keys or the fingerprint of a replica are not known yet.
    WaitingForMembers,
    /// The randomness Secret may not have been copied yet.
    WaitingForSecret,
    /// A replica has another secret, other settings or other keys than expected.
    MembersDiffer,
    /// No answer differed.
    NoDivergence,
    /// An answer differed from the settled one.
    Diverged,
    /// No answer was given by a quorum.
    NoQuorumAnswer,
    /// No accident takes more replicas than may fail.
    Spread,
    /// Too many replicas are on one node.
    SharedNode,
    /// Too many replicas are in one zone.
    SharedZone,
    /// An image's name may come to mean another image.
    ImageNotPinned,
    /// Replicas run different images under one name.
    ImageMismatch,
    /// An app is being rebuilt from the ledger.
    Replaying,
    /// A replayed write gave another response than the certified one, so the replica is not ready.
    ReplayMismatch,
    /// A replay gave other responses than the certified ones, and continued.
    ReplayDiffers,
    /// The launcher cannot start the app.
    LauncherFailed,
    /// No replica reports differing files.
    NoDifferingFiles,
    /// The apps' files differed at the last restart point.
    DirectoriesDiffer,
    /// The members, their keys or the HTTP settings are being changed.
    Reconfiguring,
    /// The app is being switched to a new version.
    Switching,
    /// A new version of the app failed, and the old one serves.
    SwitchRefused,
    /// A Deployment is being taken over.
    Adopting,
    /// The data and the Services are returning to the Deployment.
    Releasing,
    /// They have returned.
    Released,
    /// The Deployment's volume cannot be read or written.
    CopyFailed,
}

reasons! {
    /// The reasons of the Condition `LedgerBounded`.
    PruningReason:
    /// The ledgers prune old entries.
    Pruning,
    /// The service keeps its whole history.
    HistoryKept,
    /// The app has no snapshots, so a replay needs every request.
    NoSnapshots,
    /// Pruning waits for a verified snapshot, or for the end of a switch.
    PruningPending,
    /// A replica cannot write its archive.
    ArchiveFailing,
}

reasons! {
    /// The reasons of the Condition `SelfContained`.
    OutboundReason:
    /// No app has connected to another service.
    NoOutboundCalls,
    /// The app's direct connections to other services fail.
    DirectCallsRefused,
    /// The app connects to other services, also in replays.
    OutboundCallsRepeat,
    /// The app connects to other services, but not in replays.
    OutboundReplaysBlocked,
}

reasons! {
    /// The reasons of the Condition `ReplaysIsolated`.
    IsolationReason:
    /// Requests to unordered paths share the app's provided random numbers.
    UnorderedPaths,
}

reasons! {
    /// The reasons of the Conditions `FieldsCurrent`, `SidecarsCurrent` and `BehaviorCurrent`.
    CurrentReason:
    /// A setting has a form that a field has replaced.
    EarlierForm,
    /// The sidecars are older than release 0.4.0.
    OldSidecars,
    /// The sidecars lack the current behavior version.
    VersionUnsupported,
    /// The sidecars have it, and adopt it as soon as that is safe.
    AdoptionPending,
}

reasons! {
    /// The reasons of the Condition `GatewayChosen`.
    GatewayReason:
    /// The service's network policy leaves the gateway to other policies.
    GatewayClosed,
    /// It admits everyone, although another policy selects the replicas.
    GatewayOpen,
}

reasons! {
    /// The reasons of the Condition `RelayReady`.
    RelayReason:
    /// The operator's relay runs, and the members have agreed on its key.
    Relaying,
    /// Its pod is starting, or its key is being agreed.
    RelayStarting,
    /// It cannot run.
    RelayFailed,
}

reasons! {
    /// The reasons of the Condition `Ticket`.
    TicketReason:
    /// The message is the ticket for the next `spec.exec` or `spec.purge`.
    Issued,
}
