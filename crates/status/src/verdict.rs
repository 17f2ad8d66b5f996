//! What clients experience, concluded from the reports of all replicas.

#[cfg(test)]
mod tests;

use serde::Serialize;

use crate::{Cause, ConfigurationStatus, RecentCalls, Reports, Status};

/// The state of a service. The names are part of the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A quorum serves.
    Serving,
    /// Requests wait for the end of an app switch.
    Paused,
    /// It depends on replicas that gave no report, but are connected to those that did.
    Unknown,
    /// Too few replicas run, are connected or have caught up.
    NoQuorum,
    /// So many replicas lost their votes that no quorum can form again.
    VotesLost,
    /// Fewer than a quorum of apps can execute requests.
    AppsFail,
    /// A quorum executes writes, but has no readers.
    #[serde(rename = "apps-fail")]
    ReadsFail,
    /// Most of the latest requests got a certified 502.
    #[serde(rename = "apps-fail")]
    RequestsFail,
    /// Every gateway rejects new requests, or most writes.
    DisksFull,
}

impl Verdict {
    /// Whether the reports show that requests fail.
    pub const fn is_failure(self) -> bool {
        !matches!(self, Self::Serving | Self::Paused | Self::Unknown)
    }
}

impl Reports {
    /// The state of the service.
    pub fn verdict(&self) -> Verdict {
        let (quorum, unheard) = (self.size().quorum(), self.unheard());
        let serving = self.count(Status::serves);
        if self.has_lost_votes(self.settled_sequence()) {
            Verdict::VotesLost
        } else if self.is_paused() {
            Verdict::Paused
        } else if self.count(Status::app_fails) > self.size().spare() {
            Verdict::AppsFail
        } else if self.count(Status::serves_writes) + unheard < quorum {
            Verdict::NoQuorum
        } else if unheard + self.count(|report| report.serves_writes() && !report.is_full()) == 0 {
            Verdict::DisksFull
        } else if serving + unheard < quorum {
            Verdict::ReadsFail
        } else if self.recent_calls().are_failing() {
            Verdict::RequestsFail
        } else if serving < quorum {
            Verdict::Unknown
        } else {
            Verdict::Serving
        }
    }

    /// f less the members that do not serve. One that was asked in vain counts as failed even while
    /// its peers are still connected to it.
    pub fn faults_left(&self) -> usize {
        let (size, serving) = (self.size(), self.count(Status::serves));
        let silent = self.asked().filter(|(_, answer)| answer.is_none()).count();
        let missing = size.members().saturating_sub(serving + self.unheard());
        let failed = missing.max(silent + self.members().count() - serving);
        size.faults().saturating_sub(failed)
    }

    /// The last sequence that enough members have seen certified.
    pub fn settled_sequence(&self) -> u64 {
        let reached = self.reached(|report| Some(report.settled_sequence));
        reached.unwrap_or(0)
    }

    /// The newest configuration on which enough members agree, as one of them reports it.
    pub fn configuration(&self) -> Option<&ConfigurationStatus> {
        fn identity(own: &ConfigurationStatus) -> (u64, u64, &str, Option<&str>) {
            (own.number, own.epoch, &own.app, own.paused_for.as_deref())
        }
        let agreed = self.named(|report| report.configuration.as_ref().map(identity));
        let mut all = self.members().flat_map(|report| &report.configuration);
        all.find(|own| agreed.last() == Some(&identity(own)))
    }

    /// Whether no quorum can form unless a sequence after `settled` is certified, which takes one.
    pub fn has_lost_votes(&self, settled: u64) -> bool {
        let abstains = |cause: &Cause| match cause {
            Cause::VotesLost { until } => until.is_none_or(|sequence| sequence > settled),
            _ => false,
        };
        self.count(|report| report.causes().iter().any(abstains)) > self.size().spare()
    }

    /// The recent calls, with failures that are as bad or worse on enough members.
    pub fn recent_calls(&self) -> RecentCalls {
        let severity = |calls: RecentCalls| (calls.are_failing(), calls.failed, calls);
        let reached = self.reached(|report| report.recent_calls.map(severity));
        reached.map_or_default(|(_, _, calls)| calls)
    }

    fn is_paused(&self) -> bool {
        let configuration = self.configuration();
        configuration.is_some_and(|agreed| agreed.paused_for.is_some())
    }

    /// How many members gave no report, but are connected to members that have a quorum. They can
    /// only make the verdict unknown, so one report suffices unless all members were asked.
    fn unheard(&self) -> usize {
        let needed = self.witnesses().min(self.members().count());
        let is_partial = self.reachable < self.size().members();
        let mut linked = self.tally(|report| {
            let peers = report.peers.iter().filter(|peer| peer.connected);
            let all = peers.map(|peer| peer.replica).chain([report.replica]);
            all.filter(|_| !report.is_cut_off())
        });
        linked.retain(|replica, by| {
            usize::from(*replica) < self.size().members() && (is_partial || by.len() >= needed)
        });
        // A report may bear a false number, so this subtracts reports and not numbers.
        let is_heard =
            |report: &Status| report.serves_writes() || linked.contains_key(&report.replica);
        linked.len().saturating_sub(self.count(is_heard))
    }
}
