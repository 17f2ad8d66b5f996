//! The desired state of a service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::application::Application;
use crate::consensus::Consensus;
use crate::exposure::{Exposure, NetworkPolicy};
use crate::http::Http;
use crate::members::{PeerService, RemoteMember};
use crate::operation::{Exec, Purge};
use crate::outbound::Outbound;
use crate::proofs::Proofs;
use crate::replica_override::ReplicaOverride;
use crate::rollout::Rollout;
use crate::schedule::Schedule;
use crate::sidecar::Sidecar;
use crate::storage::Storage;
use crate::template::Template;
use crate::workload::WorkloadRef;

/// The largest `spec.faultTolerance`.
pub const MAX_FAULTS: u32 = 7;

/// The largest number of replicas: 3·7+1.
pub const MAX_REPLICAS: u32 = 22;

/// The most cosignatures in a proof: signed-note guarantees 16 lines, and one is the log's.
const MAX_REPLY_QUORUM: u32 = 15;

/// `spec`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Spec {
    /// Number of replicas that may crash or be malicious at the same time (f). 0 makes a single
    /// provider: one replica, whose signature nobody else has checked.
    #[serde(default = "default_faults")]
    #[schemars(range(min = 0, max = MAX_FAULTS))]
    pub fault_tolerance: u32,
    /// Number of replicas (n). Must be at least 3f+1, which is the default. With f = 0 it must be 1.
    #[serde(default)]
    #[schemars(range(min = 1, max = MAX_REPLICAS))]
    pub replicas: Option<u32>,
    /// Increase to rotate the keys of all replicas, which starts a new epoch. Cannot be decreased.
    /// `byz run` ignores it.
    #[serde(default = "first_generation")]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub key_generation: u64,
    /// Whether to suspend rollouts. The service keeps handling requests.
    #[serde(default)]
    pub paused: bool,
    /// A Deployment to take over, with its pod template, its Services and the files on its volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload_ref: Option<WorkloadRef>,
    /// The application to replicate. Its fields take precedence over those of a pod template.
    #[serde(default = "app_from_template")]
    pub app: Application,
    /// How gateways handle requests and responses. All replicas apply a change at one agreed
    /// request, except that `cors`, `readPaths` and `unorderedPaths` are rolled out.
    #[serde(default)]
    pub http: Http,
    /// Settings of the consensus protocol.
    #[serde(default)]
    pub consensus: Consensus,
    /// Settings of the proofs that responses carry.
    #[serde(default)]
    pub proofs: Proofs,
    /// Persistent volumes of the replicas.
    #[serde(default)]
    pub storage: Storage,
    /// The Kubernetes Service through which clients reach the gateways.
    #[serde(default)]
    pub service: Exposure,
    /// The sidecar container.
    #[serde(default)]
    pub sidecar: Sidecar,
    /// Settings for individual replicas, such as an independent implementation of the app.
    #[serde(default)]
    #[schemars(length(max = 22), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["ordinal"]))]
    pub overrides: Vec<ReplicaOverride>,
    /// The replicas that run in other clusters or on plain hosts. The operator runs all others.
    /// `byz run` ignores it.
    #[serde(default)]
    #[schemars(length(max = 21), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["ordinal"]))]
    pub members: Vec<RemoteMember>,
    /// The Services `NAME-I-peer`, through which the replicas in `members` reach the local ones.
    #[serde(default)]
    pub peer_service: PeerService,
    /// How changes are rolled out to the replicas.
    #[serde(default)]
    pub rollout: Rollout,
    /// The network policy for the replicas' pods.
    #[serde(default)]
    pub network_policy: NetworkPolicy,
    /// The replicas' pods: a pod template in `metadata` and `spec`, or single settings.
    #[serde(default)]
    pub template: Template,
    /// Requests that the replicas send to the app at agreed times, each of which runs at most once.
    /// A change is applied by a reconfiguration.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "map"))]
    #[schemars(extend("x-kubernetes-list-map-keys" = ["name"]))]
    pub schedules: Vec<Schedule>,
    /// The app's connections to other services.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub outbound: Outbound,
    /// A command that changes the files of a `Directory` app once, on all replicas. If the same edit
    /// changes the app, the command runs first, with the old version. `byz exec` sets and removes
    /// this field, and `byz run` ignores it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub exec: Option<Exec>,
    /// Removes every earlier copy of a `Directory` app's data from the replicas, once. It cannot be
    /// undone. `byz purge` sets and removes this field, and `byz run` ignores it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub purge: Option<Purge>,
}

fn default_faults() -> u32 {
    1
}

fn app_from_template() -> Application {
    Application::new("")
}

fn first_generation() -> u64 {
    1
}

impl Spec {
    /// A rule that only a new service must obey. An existing one needs its settings for replays.
    pub fn creation_problem(&self) -> Option<crate::Problem> {
        crate::write_ahead_logs::problem(&self.app.state.exclude)
    }

    /// A spec for that app with every default.
    pub fn new(app: Application) -> Self {
        let given = json!({"app": {"image": app.image}});
        let mut spec: Self = serde_json::from_value(given).expect("an image is all that it needs");
        spec.app = app;
        spec
    }

    /// Whether a pod template may supply what `app` leaves out.
    pub fn has_pod_template(&self) -> bool {
        self.workload_ref.is_some() || self.template.spec.is_some()
    }

    /// What a replica has of its own.
    pub fn override_of(&self, ordinal: u32) -> Option<&ReplicaOverride> {
        self.overrides.iter().find(|own| own.ordinal == ordinal)
    }

    /// The entry of a replica that runs elsewhere.
    pub fn remote(&self, ordinal: u32) -> Option<&RemoteMember> {
        self.members.iter().find(|it| it.ordinal == ordinal)
    }

    /// Whether some replicas run elsewhere.
    pub fn is_distributed(&self) -> bool {
        !self.members.is_empty()
    }

    /// The ordinals below `replicas` that do not run elsewhere.
    pub fn local(&self, replicas: u32) -> impl Iterator<Item = u32> + Clone + '_ {
        (0..replicas).filter(|ordinal| self.remote(*ordinal).is_none())
    }

    /// How often a replica's volume was given up, counted from 1.
    pub fn incarnation_of(&self, ordinal: u32) -> u64 {
        match self.remote(ordinal) {
            Some(remote) => remote.incarnation,
            None => self.override_of(ordinal).map_or(1, |own| own.incarnation),
        }
    }

    /// n.
    pub fn replica_count(&self) -> u32 {
        self.replicas.unwrap_or_else(|| self.fewest_replicas())
    }

    /// 3f+1.
    pub fn fewest_replicas(&self) -> u32 {
        self.fault_tolerance.saturating_mul(3).saturating_add(1)
    }

    /// q = ⌈(n+f+1)/2⌉.
    pub fn order_quorum(&self) -> u32 {
        self.replica_count()
            .saturating_add(self.fault_tolerance)
            .saturating_add(1)
            .div_ceil(2)
    }

    /// k: `spec.consensus.replyQuorum`, else q, at most what a proof can hold.
    pub fn reply_quorum(&self) -> u32 {
        let default = self.order_quorum().min(MAX_REPLY_QUORUM);
        self.consensus.reply_quorum.unwrap_or(default)
    }

    /// The smallest and the largest k allowed: 2f+1 and min(15, n−f).
    pub(crate) fn reply_quorum_range(&self) -> (u32, u32) {
        let highest = self.replica_count().saturating_sub(self.fault_tolerance);
        (
            self.fault_tolerance.saturating_mul(2).saturating_add(1),
            highest.min(MAX_REPLY_QUORUM),
        )
    }
}
