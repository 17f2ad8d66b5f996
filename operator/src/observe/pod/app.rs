//! Finds out from a sidecar's report why the app keeps its pod from being ready.

use std::net::SocketAddr;

use byzantine_status::{Cause, Remedy, Status as Report, without_advice};

use super::{PodView, Trouble};
use crate::shared::names;
use crate::shared::quotation::quoted;

/// The most listening addresses that a message names.
const NAMED_ADDRESSES: usize = 4;

impl PodView {
    /// What the sidecar reports about an app that keeps this pod from being ready.
    pub(crate) fn app_trouble(&self, report: &Report, remedy: Option<Remedy>) -> Option<Trouble> {
        let causes = report.causes();
        if report.app.replay_mismatch || remedy.is_some() {
            let is_acknowledged = causes.iter().any(|it| it.stopped_write().is_some());
            let remark = match remedy {
                Some(remedy) if is_automatic(remedy) => "; it is being repaired",
                None if is_acknowledged => "; that write was acknowledged",
                _ => "",
            };
            // Drop the sidecar's advice: it is written for `byz run`, and one replica's report does
            // not justify voiding a request.
            let detail = quoted(without_advice(&report.app.detail)) + remark;
            return Some(Trouble::ReplayMismatch { detail });
        }
        if causes.contains(&Cause::AppDown) {
            return Some(self.silent_app(report, causes));
        }
        // In steps of ten, so that a replay changes the status ten times at most.
        let replay = report.app.replay?;
        let tenths = replay.done.saturating_mul(10).checked_div(replay.total);
        let percent = 10 * tenths.unwrap_or_default().min(9);
        Some(Trouble::Replaying { percent })
    }

    fn silent_app(&self, report: &Report, causes: &[Cause]) -> Trouble {
        let detail = &report.app.detail;
        if let Some(crashing) = &self.last_crash {
            crashing.clone()
        } else if !self.running {
            Trouble::AppNotStarted
        } else if let Some(address) = causes.iter().find_map(refused_address) {
            let others = self.other_addresses(report, address);
            Trouble::NotListening { address, others }
        } else if detail.is_empty() {
            Trouble::AppUnhealthy
        } else {
            let detail = quoted(detail);
            Trouble::AppFailing { detail }
        }
    }

    /// The addresses on which the app listens instead of `wanted`. Empty if the pod has other
    /// containers, because a socket could belong to any of them.
    fn other_addresses(&self, report: &Report, wanted: SocketAddr) -> Vec<SocketAddr> {
        let own = [names::HTTP_PORT, names::PEER_PORT, names::ADMIN_PORT];
        let all = report.app.listening.iter().filter_map(|it| it.parse().ok());
        let mut others: Vec<SocketAddr> = all.collect();
        others.retain(|it| !own.contains(&it.port()));
        // The sidecar's last probe may be older than its list of sockets.
        let accepts = |it: &SocketAddr| {
            *it == wanted || it.ip().is_unspecified() && it.port() == wanted.port()
        };
        if self.has_other_containers || others.iter().any(accepts) {
            return Vec::new();
        }
        others.truncate(NAMED_ADDRESSES);
        others
    }
}

/// Whether a remedy needs no administrator.
pub(crate) const fn is_automatic(remedy: Remedy) -> bool {
    matches!(remedy, Remedy::Fetch | Remedy::Repair)
}

fn refused_address(cause: &Cause) -> Option<SocketAddr> {
    match cause {
        Cause::NotListening { address } => address.parse().ok(),
        _ => None,
    }
}
