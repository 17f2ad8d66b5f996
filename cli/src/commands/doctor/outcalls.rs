//! The outcalls of the instances: which requests make them, and which a service could not send.
//!
//! Each gets a 504, as it does without a relay, so nothing reaches an upstream.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use byzantine_proof::SecretKey;
use byzantine_resource::Outbound;
use byzantine_sidecar::executor::SoloOutcall;
use byzantine_sidecar::relay::OutcallRequest;
use serde::Serialize;

use super::finding::{Finding, Kind};
use crate::local::exchange::Exchange;

const ONLY_IN_WRITES: &str = "only a POST, PUT, PATCH or DELETE can make an outcall, before its \
    response: move the call into one, or into a request of spec.schedules; otherwise it gets a 503";

const ONE_AT_A_TIME: &str = "replicas would number such outcalls differently: await each response \
    before the next call, without Promise.all, gather or threads";

const LIST_PATH: &str = "add the path, or one above it, to spec.outbound.paths; otherwise the \
    outcall gets a 503";

/// What all instances have done so far.
#[derive(Clone, Default)]
pub(super) struct OutcallLog(Arc<Mutex<Seen>>);

#[derive(Default)]
struct Seen {
    /// By request.
    callers: BTreeMap<String, Caller>,
    /// Each message once for a request.
    findings: Vec<Finding>,
}

/// A request that makes outcalls, as it appears in the JSON output.
#[derive(Clone, Serialize)]
pub(super) struct Caller {
    pub(super) request: String,
    pub(super) upstreams: BTreeSet<String>,
    /// Whether `spec.outbound.paths` covers it.
    listed: bool,
}

impl OutcallLog {
    /// Notes outcalls before the `first` request.
    pub(super) fn at_start(&self, first: &Exchange, outcalls: &[SoloOutcall]) {
        let when = "while it starts, or in a health check";
        self.misplaced(Kind::StartUpOutcall, first, when, outcalls);
    }

    /// Notes outcalls between the response to `exchange` and the next request.
    pub(super) fn after(&self, exchange: &Exchange, outcalls: &[SoloOutcall]) {
        self.misplaced(
            Kind::MisplacedOutcall,
            exchange,
            "after its response",
            outcalls,
        );
    }

    /// Notes the outcalls during a request, and returns those that its replicas must agree on.
    pub(super) fn during(
        &self,
        outbound: &Outbound,
        exchange: &Exchange,
        outcalls: Vec<SoloOutcall>,
    ) -> Vec<OutcallRequest> {
        let (voted, others): (Vec<_>, _) = outcalls.into_iter().partition(|it| it.is_in_write);
        if exchange.is_read() {
            self.misplaced(Kind::MisplacedOutcall, exchange, "during a read", &others);
        } else {
            self.after(exchange, &others);
        }
        for outcall in &voted {
            let (name, listed) = (&outcall.request.upstream, is_listed(outbound, exchange));
            if outcall.overlaps {
                let message = format!("the app calls {name} while another outcall is under way");
                self.add(Kind::OverlappingOutcalls, exchange, message, ONE_AT_A_TIME);
            }
            if !listed {
                let path = exchange.path();
                let message = format!("the app calls {name}, but spec.outbound.paths lacks {path}");
                self.add(Kind::OutcallPath, exchange, message, LIST_PATH);
            }
            let new = Caller {
                request: exchange.to_string(),
                upstreams: BTreeSet::new(),
                listed,
            };
            let mut seen = self.seen();
            let caller = seen.callers.entry(new.request.clone()).or_insert(new);
            caller.upstreams.insert(name.clone());
        }
        voted.into_iter().map(|it| it.request).collect()
    }

    pub(super) fn callers(&self) -> Vec<Caller> {
        self.seen().callers.values().cloned().collect()
    }

    pub(super) fn findings(&self) -> Vec<Finding> {
        self.seen().findings.clone()
    }

    fn misplaced(&self, kind: Kind, exchange: &Exchange, when: &str, outcalls: &[SoloOutcall]) {
        for outcall in outcalls {
            let message = format!("the app calls {} {when}", outcall.request.upstream);
            self.add(kind, exchange, message, ONLY_IN_WRITES);
        }
    }

    fn add(&self, kind: Kind, exchange: &Exchange, message: String, advice: &str) {
        let new = Finding::lacking(kind, exchange, message, advice);
        let is_same = |it: &Finding| it.request == new.request && it.message == new.message;
        let mut seen = self.seen();
        if !seen.findings.iter().any(is_same) {
            seen.findings.push(new);
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The first thing in which the outcalls of two instances differ, without any value.
pub(super) fn difference([ours, theirs]: [&[OutcallRequest]; 2]) -> Option<String> {
    let mut pairs = (1..).zip(ours.iter().zip(theirs));
    let first = pairs.find_map(|(number, (ours, theirs))| {
        let (name, what) = (&ours.upstream, ours.difference(theirs)?);
        Some(format!("{what} of outcall {number} to {name}"))
    });
    first.or_else(|| (ours.len() != theirs.len()).then(|| "the number of outcalls".to_owned()))
}

fn is_listed(outbound: &Outbound, exchange: &Exchange) -> bool {
    // The relay's key has no part in this.
    let agreed = outbound.agreed(SecretKey::from_seed(&[0; 32]).public_key());
    let agreed = agreed.ok().flatten();
    agreed.is_some_and(|it| it.is_calling(&exchange.method, &exchange.target))
}
