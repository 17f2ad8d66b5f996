//! What `/status` says: facts that this replica measured or can prove, and nothing else.
//!
//! A replica is named in an observation only on proof or own measurement; silence is reported as
//! silence, not as blame. [`Reports`] decides what is believed of the reports of several replicas.

mod adoption;
mod availability;
mod backup;
mod cause;
mod configuration;
mod differences;
pub mod direct_calls;
mod directory;
mod evidence;
mod file_causes;
mod held_data;
mod ledger;
mod lenient;
mod message;
mod outbound;
mod outcalls;
mod points;
mod recovery;
mod remedies;
mod reports;
mod schedule;
mod verdict;
mod version;
mod void;

use std::collections::BTreeMap;

use lenient::{known, known_causes, known_items};
use serde::{Deserialize, Serialize};

pub use adoption::{AdoptionDelay, AdoptionSummary, BehaviorAdoption};
pub use availability::RecentCalls;
pub use backup::{BackupMessage, BackupReport, BackupRequest, UncertifiedSnapshot};
pub use cause::{Cause, OUTVOTED_IN_MEMORY, RequestPosition};
pub use configuration::{ConfigurationStatus, SuccessorStatus};
pub use differences::{Differences, DifferingPage};
pub use directory::{DirectoryDifference, DirectoryStatus};
pub use evidence::EvidenceStatus;
pub use file_causes::{ExplainedFile, FileCause};
pub use file_causes::{ORDER_ADVICE, ORDER_SOURCE};
pub use held_data::{HeldCopy, HeldData, HeldKind, PurgeStatus, SwitchRoom};
pub use ledger::{LedgerStatus, NotPruning, PruningObstacle};
pub use message::inert;
pub use message::without_advice;
pub use outbound::{OutboundDestination, OutboundStatus};
pub use outcalls::{CallingStatus, OutcallCount, OutcallOutcome};
pub use points::{
    FileGroup, FilesApprovalStatus, KEPT_FILES_FILE, KeptFiles, PeerSnapshot, PointStatus, Remedy,
};
pub use recovery::{RecoveryPlan, RecoveryRequest};
pub use reports::{Document, GroupSize, Reports};
pub use schedule::ScheduleStatus;
pub use verdict::Verdict;
pub use version::{AppVersionStatus, VersionPhase};
pub use void::{BlockingRequest, Position, RecordedOutcall, VoidStatus};

/// The file in a replica's data directory that lists each [`Divergence`] with its contents.
pub const EXCERPTS_FILE: &str = "divergences.json";

/// Digests of what all replicas must share, by the name of each part.
pub type Fingerprint = BTreeMap<String, String>;

/// The answer of `/status`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// `<name>.<namespace>.<domain>`.
    pub service: String,
    /// The origin under which this epoch signs.
    pub origin: String,
    /// The behavior version of the service; 0 if the replica does not report one.
    #[serde(default)]
    pub behavior: u32,
    /// The later version that this member is about to adopt, and what delays that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "known")]
    pub behavior_adoption: Option<BehaviorAdoption>,
    /// The library version of its app version; 0 if the replica does not report one.
    #[serde(default)]
    pub library: u32,
    /// Which replica speaks.
    pub replica: u8,
    /// Its view.
    pub view: u64,
    /// The primary of that view.
    pub primary: u8,
    /// Whether it is leaving that view.
    pub in_view_change: bool,
    /// Whether it neither proposes nor prepares in that view, as after a restart. That is no fault.
    #[serde(default)]
    pub sits_out: bool,
    /// n.
    pub members: usize,
    /// q.
    pub quorum: usize,
    /// k.
    pub reply_quorum: usize,
    /// f.
    pub fault_tolerance: usize,
    /// Whether clients should be sent here.
    pub ready: bool,
    /// Everything that is not as it should be, with the next step; a missing quorum is told here
    /// and makes nobody unready.
    pub reasons: Vec<String>,
    /// The last sequence that the app executed.
    pub executed_sequence: u64,
    /// The last sequence that is certified.
    pub settled_sequence: u64,
    /// Leaves in the ledger.
    pub ledger_size: u64,
    /// The root of the ledger's leaves, in base64.
    pub ledger_root: String,
    /// App calls so far.
    pub ordinal: u64,
    /// The app beside the replica.
    pub app: AppStatus,
    /// Its version; absent if the replica cannot switch versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app_version: Option<AppVersionStatus>,
    /// How far back calls are kept, and what an app is rebuilt from.
    #[serde(default)]
    pub past: PastStatus,
    /// The snapshots of a `Directory` app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<DirectoryStatus>,
    /// The configuration; absent before it has enrolled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<ConfigurationStatus>,
    /// Digests of the secret and the settings that all replicas must share.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fingerprint: Fingerprint,
    /// The other replicas as seen from here.
    pub peers: Vec<PeerStatus>,
    /// Counts since the start of this process.
    pub counters: Counters,
    /// What was noticed, newest last.
    #[serde(deserialize_with = "known_items")]
    pub observations: Vec<Observation>,
    /// Where an app's answer differed from the settled one, newest last.
    pub divergences: Vec<Divergence>,
    /// The evidence files that it holds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<EvidenceStatus>,
    /// While the replica is not a member yet: how that goes. Nothing above is known then but who
    /// it wants to be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enrolment: Option<EnrolmentStatus>,
    /// Its ledger; absent while the replica is not a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "known")]
    pub ledger: Option<LedgerStatus>,
    /// Its app's connections to other services; absent if the app has its own determinism.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "known")]
    pub outbound: Option<OutboundStatus>,
    /// The settings for outcalls; absent if its configuration allows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calling: Option<CallingStatus>,
    /// What has become of the app's outcalls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outcalls: Vec<OutcallCount>,
    /// The schedules of its configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<ScheduleStatus>,
    /// Settings with which the service can break later, each with its next step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The pages whose responses differed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differences: Option<Differences>,
    /// The latest calls of the app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recent_calls: Option<RecentCalls>,
    /// The copies of the app's data that it holds.
    #[serde(default, rename = "heldData", skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "known")]
    pub held: Option<HeldData>,
    /// The facts behind `reasons` and `app.detail`; absent before it has enrolled.
    #[serde(
        default,
        deserialize_with = "known_causes",
        skip_serializing_if = "Option::is_none"
    )]
    pub causes: Option<Vec<Cause>>,
}

impl Status {
    /// What keeps the replica from serving.
    pub fn causes(&self) -> &[Cause] {
        self.causes.as_deref().unwrap_or_default()
    }

    /// What a member of a `Directory` service says about restart points and kept files.
    pub fn points(&self) -> Option<&PointStatus> {
        self.directory.as_ref()?.points.as_ref()
    }

    /// The replica's remedy, while the replay of its `Directory` app differs.
    pub fn remedy(&self) -> Option<Remedy> {
        self.points()?.remedy
    }

    /// The replicas against which it has an observation of this kind.
    pub fn accused_of(&self, kind: ObservationKind) -> impl Iterator<Item = u8> {
        let observations = self.observations.iter();
        observations.filter_map(move |seen| seen.replica.filter(|_| seen.kind == kind))
    }
}

/// How far a replica is on its way to be a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EnrolmentStatus {
    /// In one word.
    #[serde(deserialize_with = "known")]
    pub state: EnrolmentState,
    /// Cause and next step in plain words.
    pub detail: String,
}

/// In one word, how far a replica is on its way to be a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EnrolmentState {
    /// It has begun.
    #[default]
    Enrolling,
    /// Its keys are pinned, others' are missing.
    Waiting,
    /// The operator cannot be reached, or who asks cannot be shown to it.
    Unreachable,
    /// The operator says no.
    Refused,
    /// It is a member, but its keys are gone.
    KeysLost,
    /// What lies on its volume is not its own, or cannot be used.
    ForeignVolume,
}

/// The app beside the replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "the fields of a JSON document"
)]
pub struct AppStatus {
    /// Whether it answers its health path.
    pub healthy: bool,
    /// `None`, `Memory` or `Durable`.
    pub state: String,
    /// Whether its state can no longer be that of the others.
    pub diverged: bool,
    /// Whether that lies on its own disk, so that a new start alone does not help.
    #[serde(default)]
    pub data_differ: bool,
    /// What it is doing, or what is wrong with it.
    pub detail: String,
    /// On Kubernetes, while it is not healthy: the addresses that listen in the pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub listening: Vec<String>,
    /// How far the replay has come; absent when none is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<ReplayProgress>,
    /// Whether a replayed write gave another response than the certified one. The replica stays
    /// unready, and `detail` names the request. Restarting the same app does not help.
    #[serde(default)]
    pub replay_mismatch: bool,
    /// Differences in the latest replay that did not stop it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_differences: Option<ReplayDifferences>,
}

/// The progress of a replay, in calls.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplayProgress {
    /// Calls replayed so far.
    pub done: u64,
    /// Calls to replay in all.
    pub total: u64,
}

/// Replayed calls whose responses were not the certified ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReplayDifferences {
    /// How many.
    pub count: u64,
    /// The first one: the request, the difference and the likely causes.
    pub first: String,
}

/// How far back calls are kept, and what an app is rebuilt from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PastStatus {
    /// The first sequence whose request and response bodies are kept.
    pub first_bodies: u64,
    /// The sequence of the newest snapshot of the app's state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_sequence: Option<u64>,
    /// Its size in bytes.
    pub snapshot_bytes: u64,
    /// The sequence of the snapshot from which the app was last rebuilt, since this process
    /// started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_sequence: Option<u64>,
    /// Calls sent to the app again since this process started.
    pub replayed_calls: u64,
    /// Why the last snapshot could not be made or used, or why bodies are not pruned below it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
}

/// Another replica as seen from here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PeerStatus {
    /// Which one.
    pub replica: u8,
    /// Whether the link to it stands.
    pub connected: bool,
    /// What it last said it had executed.
    pub executed_sequence: u64,
    /// The view it last said it was in.
    pub view: u64,
}

/// Counts since the start of this process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Counters {
    /// Requests that clients handed to this gateway's driver.
    pub requests: u64,
    /// Of these, answered with a proof.
    pub answered: u64,
    /// Refused because too many were waiting.
    pub refused: u64,
    /// Views entered.
    pub view_changes: u64,
    /// Messages of peers that were refused.
    pub rejections: u64,
    /// Links dropped because a peer did not read.
    pub dropped_links: u64,
}

/// The kinds of observations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObservationKind {
    /// Two different signed statements where one is allowed: proof.
    Equivocation,
    /// A signature that does not verify came over the authenticated link of this replica.
    BadSignature,
    /// Its result differs from the settled leaf.
    WrongAnswer,
    /// A message that no correct replica sends.
    InvalidMessage,
    /// Nothing valid was heard from it for long.
    Silent,
    /// It answers, but late.
    Slow,
    /// No quorum gave one answer, so clients got a certified 502.
    NoQuorumAnswer,
    /// The view changed.
    ViewChange,
    /// The journal was damaged: this replica abstains until it has caught up.
    DamagedJournal,
}

/// Something that was noticed, with how often and when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Observation {
    /// What.
    pub kind: ObservationKind,
    /// About which replica; absent where nobody can be named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<u8>,
    /// How often.
    #[serde(default)]
    pub count: u64,
    /// The last sequence it concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    /// In plain words.
    #[serde(default)]
    pub detail: String,
    /// What to do about it.
    #[serde(default)]
    pub next_step: String,
    /// First seen, in milliseconds since 1970.
    #[serde(default)]
    pub first_unix_ms: u64,
    /// Last seen, in milliseconds since 1970.
    #[serde(default)]
    pub last_unix_ms: u64,
}

/// One answer that differed from what was settled, or could not be settled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Divergence {
    /// Whose app answered otherwise.
    pub replica: u8,
    /// The sequence of the request.
    pub sequence: u64,
    /// Its index in the sequence.
    pub index: u32,
    /// Method and target.
    pub request: String,
    /// Whether the others agreed on an answer.
    pub settled: bool,
    /// What differed first.
    pub differs: Differs,
}

impl Divergence {
    /// What anybody may know: the path that was asked for, and where the answers part.
    #[must_use]
    pub fn without_contents(mut self) -> Self {
        let path = self.request.find('?').unwrap_or(self.request.len());
        self.request.truncate(path);
        if self.differs.part != "status" {
            self.differs.ours.clear();
            self.differs.theirs.clear();
        }
        self
    }
}

/// Where two answers part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Differs {
    /// `status`, `header` or `content`; `state` or `leaf` where the response itself is equal.
    pub part: String,
    /// The header's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The JSON pointer (RFC 6901) or byte range in the content; absent where only the order or
    /// spacing of JSON members differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pointer: Option<String>,
    /// What it said, shortened; empty where contents are not told.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub ours: String,
    /// What the others said, likewise.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub theirs: String,
}

impl Differs {
    /// Where that is, for people.
    pub fn place(&self) -> String {
        match (&self.name, &self.pointer) {
            (Some(name), _) => format!("header `{name}`"),
            (None, Some(pointer)) => format!("content at `{pointer}`"),
            (None, None) => self.part.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_on_the_wire_are_camel_case_and_kinds_kebab_case() {
        let observation = Observation {
            kind: ObservationKind::WrongAnswer,
            replica: Some(2),
            count: 1,
            sequence: None,
            detail: String::new(),
            next_step: String::new(),
            first_unix_ms: 1,
            last_unix_ms: 2,
        };
        let text = serde_json::to_string(&observation).unwrap();
        assert!(text.contains("\"kind\":\"wrong-answer\""), "{text}");
        assert!(text.contains("\"firstUnixMs\":1"), "{text}");
        assert_eq!(
            serde_json::from_str::<Observation>(&text).unwrap(),
            observation
        );
        let status = serde_json::to_string(&Status::default()).unwrap();
        assert!(status.contains("\"sitsOut\":false"), "{status}");
    }
}
