//! What a sidecar's report adds to its pod's status: why the app keeps it from being ready.

use std::net::SocketAddr;

use byzantine_resource::app_detail::{stopped_write, without_advice};
use byzantine_status::Remedy;

use super::{ACKNOWLEDGED, ADVICE, PodView, REPAIRING, Trouble};
use crate::names;
use crate::report::{Report, quoted};

/// What precedes the address in a sidecar's report of a refused connection.
const REFUSED: &str = "nothing accepts connections at ";

/// The most listening addresses that a message names.
const NAMED_ADDRESSES: usize = 4;

impl PodView {
    /// Adds what the sidecar reports, unless the pod is ready or the kubelet names a cause.
    /// `service` has the arguments of the command for the `remedy`.
    pub(crate) fn explain(&mut self, report: &Report, remedy: Option<Remedy>, service: &str) {
        if !self.ready && self.trouble.is_none() {
            let remedied = remedy.map(|it| remedied(report, it, service));
            self.trouble = remedied.or_else(|| self.app_trouble(report));
        }
    }

    fn app_trouble(&self, report: &Report) -> Option<Trouble> {
        if report.app.replay_mismatch {
            // One sidecar's word is no reason to advise voiding.
            if let Some((cause, _)) = stopped_write(&report.app.detail) {
                let detail = quoted(cause) + ACKNOWLEDGED;
                return Some(Trouble::ReplayMismatch { detail });
            }
            // The sidecar's next step is written for `byz run`.
            let cause = report.app.detail.split(" Next: ").next();
            let detail = quoted(cause.unwrap_or_default());
            return Some(Trouble::ReplayMismatch { detail });
        }
        if report.misses_app() {
            return Some(self.silent_app(report));
        }
        let percent = report.app.replay?.percent();
        Some(Trouble::Replaying { percent })
    }

    fn silent_app(&self, report: &Report) -> Trouble {
        let detail = &report.app.detail;
        if let Some(crashing) = &self.last_crash {
            crashing.clone()
        } else if !self.running {
            Trouble::AppNotStarted
        } else if let Some(address) = refused_address(detail) {
            let others = self.other_addresses(report, address);
            Trouble::NotListening { address, others }
        } else if detail.is_empty() {
            Trouble::AppUnhealthy
        } else {
            let detail = quoted(detail);
            Trouble::AppFailing { detail }
        }
    }

    /// Where the app listens instead. With further containers, a socket may be anyone's.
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

fn remedied(report: &Report, remedy: Remedy, service: &str) -> Trouble {
    let cause = quoted(without_advice(&report.app.detail));
    let is_automatic = matches!(remedy, Remedy::Fetch | Remedy::Repair);
    let repairing = if is_automatic { REPAIRING } else { "" };
    let detail = format!("{cause}{repairing}{ADVICE}{}", remedy.next_step(service));
    Trouble::ReplayMismatch { detail }
}

fn refused_address(detail: &str) -> Option<SocketAddr> {
    let (_, rest) = detail.split_once(REFUSED)?;
    rest.split(": ").next()?.parse().ok()
}
