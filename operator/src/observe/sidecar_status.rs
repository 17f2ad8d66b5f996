//! The parts of a sidecar's `/status` that the operator reads, as a [`Report`].
//!
//! A single report proves nothing, because it may come from a faulty replica. [`super::facts`]
//! finds what f+1 reports agree on.

use std::collections::BTreeMap;

use byzantine_status::{BehaviorAdoption, Cause, HeldData, Remedy, known_causes};
use serde::Deserialize;

/// The longest answer that is read, in bytes.
pub(crate) const MAX_REPORT_BYTES: usize = 1 << 20;

/// The longest text of a sidecar that a message quotes.
const MAX_QUOTED_CHARS: usize = 1000;

/// The status that one sidecar reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Report {
    /// The ordinal that the sidecar claims to have.
    pub replica: u32,
    /// The behavior version that it runs; 0 if it reports none.
    pub behavior: u32,
    /// The library version of its app version; 0 if it reports none.
    pub library: u32,
    /// What delays its adoption of a later one. A sidecar that has none reports nothing.
    #[serde(deserialize_with = "crate::crd::lenient::known")]
    pub behavior_adoption: Option<BehaviorAdoption>,
    /// Its app.
    pub app: AppReport,
    /// The snapshots of its `Directory` app.
    pub directory: Option<DirectoryReport>,
    /// Its view.
    pub view: u64,
    /// The primary of that view.
    pub primary: u32,
    /// The replica's problems, as text.
    pub reasons: Vec<String>,
    /// The facts behind `reasons` and `app.detail`.
    #[serde(deserialize_with = "known_causes")]
    pub causes: Option<Vec<Cause>>,
    /// The last sequence that its app executed.
    pub executed_sequence: u64,
    /// The other replicas as it sees them.
    pub peers: Vec<PeerReport>,
    /// The faults that the sidecar has observed.
    pub observations: Vec<Observation>,
    /// Responses that differed between replicas.
    pub divergences: Vec<Divergence>,
    /// The evidence files that it holds.
    pub evidence: Vec<EvidenceReport>,
    /// The state of its enrolment, while it is not a member.
    pub enrolment: Option<EnrolmentReport>,
    /// Its configuration, once it has enrolled.
    pub configuration: Option<ConfigurationReport>,
    /// The version of its app, and its part in a switch.
    pub app_version: Option<VersionReport>,
    /// Digests of the secret and the settings that all replicas must share.
    pub fingerprint: BTreeMap<String, String>,
    /// What it says about its app's connections, if it can see them.
    #[serde(deserialize_with = "crate::crd::lenient::known")]
    pub outbound: Option<byzantine_status::OutboundStatus>,
    /// What it says about purges.
    #[serde(deserialize_with = "crate::crd::lenient::known")]
    pub held_data: Option<HeldData>,
}

impl Report {
    /// Whether the sidecar is older than release 0.4.0, the first to report `heldData`.
    pub(crate) fn is_old(&self) -> bool {
        self.enrolment.is_none() && self.held_data.is_none()
    }

    /// Whether the sidecar says that its membership does not list its keys.
    pub(crate) fn is_guest(&self) -> bool {
        self.configuration.as_ref().is_some_and(|it| !it.member)
    }

    /// Whether the sidecar says that it does not have a member's keys.
    pub(crate) fn is_outside(&self) -> bool {
        let state = self.enrolment.as_ref().map(|it| it.state);
        self.is_guest() || state.is_some_and(|it| it != EnrolmentState::Other)
    }

    /// The replica's remedy, while the replay of its `Directory` app differs.
    pub(crate) fn remedy(&self) -> Option<Remedy> {
        self.directory.as_ref()?.points.remedy
    }
}

/// What a sidecar reports about its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ConfigurationReport {
    /// The number of the configuration.
    pub number: u64,
    /// The last sequence before this configuration began.
    pub start: u64,
    /// Whether it lists the sidecar's keys.
    pub member: bool,
    /// The successor that the sidecar was given.
    pub successor: Option<SuccessorReport>,
    /// The text, from `/configuration`; empty if that failed.
    #[serde(skip)]
    pub text: String,
}

/// What a sidecar reports about the successor that it was given.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct SuccessorReport {
    /// The number of the successor.
    pub number: u64,
    /// Its digest, in hexadecimal.
    pub digest: String,
    /// Whether the sidecar approves it.
    pub approves: bool,
    /// What it waits for, or why it refuses.
    pub detail: String,
}

/// What a sidecar reports about the version of its app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct VersionReport {
    /// The label of the version.
    pub label: String,
    /// Its part in a switch.
    pub phase: VersionPhase,
    /// The digest of its snapshot for the switch.
    pub snapshot: Option<String>,
    /// Why it failed.
    pub detail: String,
}

/// The part that a replica's app has in a switch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum VersionPhase {
    /// The old version has taken a snapshot for the trial.
    Prepared,
    /// The old version is paused.
    Paused,
    /// The new version has loaded the state.
    Passed,
    /// The app could not hand over or load the state.
    Failed,
    /// Any other phase.
    #[default]
    #[serde(other)]
    Other,
}

/// What a sidecar reports about its own app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AppReport {
    /// What it is doing, or what is wrong with it.
    pub detail: String,
    /// The addresses that listen in the pod, while the app does not answer.
    pub listening: Vec<String>,
    /// The progress of a running replay.
    pub replay: Option<ReplayProgress>,
    /// Whether a replayed write gave another response than the certified one, and the replay stopped.
    pub replay_mismatch: bool,
    /// Differences in the latest replay that did not stop it.
    pub replay_differences: Option<ReplayDifferences>,
}

/// What a sidecar reports about the snapshots of a `Directory` app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DirectoryReport {
    /// How its latest snapshot differs from a peer's, if it does.
    pub difference: Option<DirectoryDifference>,
    /// The label of the app's version, while its conversion from `Memory` awaits confirmation.
    pub unconfirmed_conversion: Option<String>,
    points: PointReport,
}

/// What a sidecar reports about restart points.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct PointReport {
    remedy: Option<Remedy>,
}

/// How two snapshots of a directory differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct DirectoryDifference {
    /// The first paths that differ, each with the kind of difference.
    pub files: Vec<String>,
}

/// The progress of a replay, in calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ReplayProgress {
    /// Calls replayed so far.
    pub done: u64,
    /// Calls to replay in all.
    pub total: u64,
}

impl ReplayProgress {
    /// Rounded down to a multiple of ten, so that a replay changes the status ten times at most.
    pub(crate) fn percent(self) -> u64 {
        let tenths = self.done.saturating_mul(10).checked_div(self.total);
        10 * tenths.unwrap_or_default().min(9)
    }
}

/// Replayed calls whose responses were not the certified ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ReplayDifferences {
    /// The number of differing responses.
    pub count: u64,
    /// The first one: the request, the difference and the likely causes.
    pub first: String,
}

/// A sidecar's text for use in a message: one line of limited length, without control characters.
pub(crate) fn quoted(text: &str) -> String {
    let text = text.trim_end().trim_end_matches('.');
    let start: String = text.chars().take(MAX_QUOTED_CHARS).collect();
    start.replace(char::is_control, " ")
}

/// Another replica as a sidecar sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PeerReport {
    /// The peer's ordinal.
    pub replica: u32,
    /// Whether the sidecar is connected to the peer.
    pub connected: bool,
    /// The last executed sequence that the peer announced.
    pub executed_sequence: u64,
}

/// A fault that a sidecar has observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Observation {
    /// The kind of fault. `equivocation` means that the sidecar has evidence against `replica`.
    pub kind: String,
    /// The replica that the observation is about.
    pub replica: Option<u32>,
}

/// An evidence file. What the sidecar says about it is not read, since the file can be verified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct EvidenceReport {
    /// Its lines; empty if it is not against a current member.
    pub lines: Vec<String>,
}

/// A response that differed from the certified one, or for which no quorum agreed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Divergence {
    /// The replica whose app gave the differing response.
    pub replica: u32,
    /// The sequence of the request.
    pub sequence: u64,
    /// Its index in the sequence.
    pub index: u32,
    /// Method and target.
    pub request: String,
    /// Whether the others agreed on an answer.
    pub settled: bool,
}

/// The progress of a replica's enrolment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EnrolmentReport {
    /// The state of the enrolment.
    pub state: EnrolmentState,
    /// Cause and next step.
    pub detail: String,
}

/// The state of a replica's enrolment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum EnrolmentState {
    /// The enrolment server has rejected the replica.
    Refused,
    /// It is a member, but its keys are gone.
    KeysLost,
    /// Its volume holds the data of another replica or service.
    ForeignVolume,
    /// Enrolment is in progress, or has a state that this release does not know.
    #[default]
    #[serde(other)]
    Other,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_and_fewer_fields_are_read() {
        let text = r#"{"replica":2,"view":7,"colour":"red","enrolment":{"state":"Dreaming"},
            "peers":[{"replica":1,"connected":true}],
            "observations":[{"kind":"slow","count":1}]}"#;
        let report: Report = serde_json::from_str(text).unwrap();
        assert_eq!((report.replica, report.view), (2, 7));
        assert_eq!(report.enrolment.unwrap().state, EnrolmentState::Other);
        assert!(report.peers[0].connected);
    }
}
