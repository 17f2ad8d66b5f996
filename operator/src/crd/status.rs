//! `status`: what is, as the operator observed it. It has one writer, the operator.

use byzantine_proof::Configuration;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::adoption::AdoptionStage;
use super::lenient::known;
use super::local_member::LocalMember;
use super::switch::SwitchStatus;
use super::upgrade::UpgradeStatus;

/// Observed state of the service, written by the operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    /// Generation of the spec that this status describes; -1 until the operator has seen the service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Summary of the conditions for display. Programs should read `conditions`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "known")]
    pub phase: Option<Phase>,
    /// The reconfiguration that is under way, or the result of the last one, for display.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub change: String,
    /// With `spec.workloadRef`: `Stopping`, `Reading`, `Starting` and `Adopted`, and for a release
    /// `Pausing`, `Copying`, `Returning` and `Released`.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "known")]
    pub adoption: Option<AdoptionStage>,
    /// Number of replicas in the current membership (n).
    pub replicas: u32,
    /// Number of replicas that are ready to receive requests.
    pub ready_replicas: u32,
    /// Number of faulty replicas that the service tolerates (f).
    pub fault_tolerance: u32,
    /// Number of further replicas that may fail without exceeding f.
    pub faults_left: u32,
    /// Number of replicas needed to order a request.
    pub quorum: u32,
    /// Number of replicas that must sign a proof.
    pub reply_quorum: u32,
    /// Current view, as reported by at least f+1 replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view: Option<u64>,
    /// Ordinal of the primary in the current view.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary: Option<u32>,
    /// The membership, which lists the replicas' public keys. Set once all replicas have enrolled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<MembershipStatus>,
    /// The `keyGeneration` that the members' keys have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_generation: Option<u64>,
    /// The current configuration, as reported by at least f+1 replicas, and its successor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configuration: Option<ConfigurationStatus>,
    /// Version of the service's HTTP rules, as reported by at least f+1 replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behavior: Option<u32>,
    /// Whom the service's network policy admits to the gateway.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "known")]
    pub gateway: Option<Gateway>,
    /// Running and desired versions of the app.
    pub app: AppVersionStatus,
    /// Desired sidecar image.
    pub sidecar_image: String,
    /// Whether the pods have been upgraded to the operator's release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeStatus>,
    /// State of each replica.
    #[schemars(length(max = 22), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["ordinal"]))]
    pub members: Vec<Member>,
    /// With `spec.members`: the replicas that run here, to be copied into `spec.members` elsewhere.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 22))]
    pub local_members: Vec<LocalMember>,
    /// The replica whose pod is being replaced, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replacing: Option<Replacement>,
    /// The conditions `Ready`, `QuorumAvailable`, `Progressing`, `Degraded`, `KeysPinned`,
    /// `RepliesAgree`, `FaultsIndependent` and `LedgerBounded`, `DirectoriesAgree` with
    /// `Directory` state, `SelfContained` with `Provided` determinism, and `RelayReady` with the
    /// operator's relay. `Reconciling` and
    /// `Stalled` are present only while they are true, and `Restartable`, `ReplaysIsolated`,
    /// `GatewayChosen`, `FieldsCurrent`, `SidecarsCurrent` and `BehaviorCurrent` only while they are
    /// false. Between the switches of a `Directory` app, the message of `Ticket` is the ticket for
    /// `spec.exec` or `spec.purge`.
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

impl Status {
    /// The condition of that type.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|it| it.type_ == kind)
    }

    /// Whether it has a switch that has not ended.
    pub(crate) fn is_switching(&self) -> bool {
        let attempt = self.app.switch.as_ref();
        attempt.is_some_and(SwitchStatus::is_active)
    }

    /// The configuration that it records.
    pub(crate) fn current_configuration(&self) -> Option<Configuration> {
        Configuration::parse(&self.configuration.as_ref()?.text).ok()
    }

    /// The successor that the sidecars are given.
    pub fn successor(&self) -> Option<&SuccessorStatus> {
        self.configuration.as_ref()?.successor.as_ref()
    }
}

/// Whom the service's network policy admits to the gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Gateway {
    /// Everyone.
    Open,
    /// No one, so that other policies decide.
    Closed,
    /// The service has no network policy.
    Unmanaged,
}

/// Summary of the conditions for display. Programs should read `conditions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Phase {
    /// The replicas' keys are not all pinned.
    Enrolling,
    /// The service answers and nothing is wrong.
    Ready,
    /// A new revision or configuration is coming in.
    Updating,
    /// The service answers, but not at full strength.
    Degraded,
    /// The service does not answer.
    Unavailable,
    /// Changes to pods are stopped.
    Paused,
}

/// Whose keys count.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MembershipStatus {
    /// Number of the membership, starting at 0.
    pub epoch: u64,
    /// SHA-256 of the first membership, in hexadecimal.
    pub genesis: String,
    /// SHA-256 of the current membership, in hexadecimal.
    pub digest: String,
}

/// What the replicas agree on, and what they are asked to do next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ConfigurationStatus {
    /// Number of reconfigurations so far.
    pub number: u64,
    /// When the operator learned of this configuration, in seconds since the Unix epoch.
    pub since: i64,
    /// Text of the configuration.
    pub text: String,
    /// The next configuration, which the sidecars fetch from the operator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successor: Option<SuccessorStatus>,
    /// Replicas that are to join and have not enrolled their keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awaited_keys: Vec<u32>,
    /// Members that have not enrolled their keys for a rotation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awaited_next_keys: Vec<u32>,
    /// Removed replicas whose pods or volumes are not deleted yet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leaving: Vec<u32>,
}

/// The configuration that is to follow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SuccessorStatus {
    /// Text of the configuration.
    pub text: String,
    /// Whether the members are to approve the successor. Otherwise they only prepare for it.
    pub approved: bool,
    /// The `keyGeneration` to which the successor rotates the keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_generation: Option<u64>,
}

/// The app's version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AppVersionStatus {
    /// Short digest of the last app version assigned to all replicas without an override. Empty
    /// until a replica has been ready.
    pub revision: String,
    /// Short digest of the app version in the spec.
    pub desired_revision: String,
    /// Last sequence before the latest pause for a switch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch_sequence: Option<u64>,
    /// The latest attempt to switch the app.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch: Option<SwitchStatus>,
    /// Label of the version before the latest switch. Its volumes are kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous_version: Option<String>,
    /// Where the app has connected to while its library predates `spec.outbound.direct`. Unless that
    /// field is set, they hold back a switch by snapshot, after which they would be refused.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub direct_connections: Vec<String>,
}

/// State of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Member {
    /// Ordinal of the replica, starting at 0.
    pub ordinal: u32,
    /// Pinned public vote key, in base64.
    #[schemars(length(max = 64))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_key: Option<String>,
    /// Incarnation of the ledger volume, starting at 1.
    pub incarnation: u64,
    /// Whether the replica runs elsewhere. Its state is then what the local sidecars observe.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub remote: bool,
    /// Name of the replica's pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// Node that runs the pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Short digest of the app version assigned to the replica.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub app_revision: Option<String>,
    /// `Pending`: not a member yet. `Enrolled`: waiting for the other replicas to enrol.
    /// `Active`: healthy. `CatchingUp`: fetching missed requests. `Rebuilding`: restoring the app's
    /// state. `Diverged`: the app's responses differ from the certified ones. `Convicted`: signed
    /// conflicting messages. `Down`: not running or unreachable.
    #[serde(deserialize_with = "known")]
    pub state: MemberState,
    /// Cause of the state, and what to do about it.
    pub message: String,
}

/// How a replica is.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum MemberState {
    /// Its keys are not pinned yet.
    #[default]
    Pending,
    /// Its keys are pinned; the others' are not all.
    Enrolled,
    /// It takes part.
    Active,
    /// It is fetching what it missed.
    CatchingUp,
    /// Its app is being brought back.
    Rebuilding,
    /// Its app answered differently from the others.
    Diverged,
    /// It provably lied.
    Convicted,
    /// It does not run or does not answer.
    Down,
}

/// The one replica whose pod is being replaced. It is written before its pod is touched, so that
/// whoever comes next goes on with the same replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Replacement {
    /// Ordinal of the replica.
    pub ordinal: u32,
    /// Revision that the new pod must run.
    pub revision: String,
    /// When the replacement started, in seconds since the Unix epoch.
    pub started: i64,
    /// UIDs of the pods selected for deletion.
    pub pods: Vec<String>,
    /// Whether the replica was already down. If so, a timeout does not cause a rollback.
    pub was_down: bool,
    /// Whether the pod restarts with the same revision. If so, a timeout does not cause a rollback.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
}
