//! Finds the requests that make outcalls, and the outcalls that a service could not send.
//!
//! The outcalls come from the [log](crate::commands::doctor::run::outcall_log) of all instances.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_proof::SecretKey;
use byzantine_resource::Outbound;
use serde::Serialize;

use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::run::outcall_log::Moment;
use crate::commands::doctor::run::settings::Settings;
use crate::local::exchange::Exchange;

const ONLY_IN_WRITES: &str = "only a POST, PUT, PATCH or DELETE can make an outcall, before its \
    response: move the call into one, or into a request of spec.schedules; otherwise it gets a 503";

const ONE_AT_A_TIME: &str = "replicas would number such outcalls differently: await each response \
    before the next call, without Promise.all, gather or threads";

const LIST_PATH: &str = "add the path, or one above it, to spec.outbound.paths; otherwise the \
    outcall gets a 503";

/// A request that makes outcalls, as it appears in the JSON output.
#[derive(Clone, Serialize)]
pub(crate) struct Caller {
    pub(crate) request: String,
    pub(crate) upstreams: BTreeSet<String>,
    /// Whether `spec.outbound.paths` covers the request.
    listed: bool,
}

/// The writes that have made outcalls, sorted by request.
pub(crate) fn callers(settings: &Settings) -> Vec<Caller> {
    let mut callers = BTreeMap::new();
    for outcall in settings.outcalls.all() {
        if matches!(outcall.moment, Moment::InWrite { .. }) {
            let request = outcall.exchange.to_string();
            let caller = callers.entry(request.clone()).or_insert_with(|| Caller {
                request,
                upstreams: BTreeSet::new(),
                listed: is_listed(&settings.outbound, &outcall.exchange),
            });
            caller.upstreams.insert(outcall.upstream);
        }
    }
    callers.into_values().collect()
}

/// The problems of all outcalls so far, with each message at most once for a request.
pub(crate) fn problems(settings: &Settings) -> Vec<Problem> {
    let mut found: Vec<Problem> = Vec::new();
    for outcall in settings.outcalls.all() {
        let (exchange, name) = (&outcall.exchange, &outcall.upstream);
        let mut add = |kind, message, advice| {
            let new = Problem::without_values(kind, exchange, message, advice);
            let is_same = |it: &Problem| it.request == new.request && it.message == new.message;
            if !found.iter().any(is_same) {
                found.push(new);
            }
        };
        let (kind, when) = match outcall.moment {
            Moment::AtStart => (
                Kind::StartUpOutcall,
                "while it starts, or in a health check",
            ),
            Moment::InRead => (Kind::MisplacedOutcall, "during a read"),
            Moment::AfterResponse => (Kind::MisplacedOutcall, "after its response"),
            Moment::InWrite { overlaps } => {
                if overlaps {
                    let message =
                        format!("the app calls {name} while another outcall is under way");
                    add(Kind::OverlappingOutcalls, message, ONE_AT_A_TIME);
                }
                if !is_listed(&settings.outbound, exchange) {
                    let path = exchange.path();
                    let message =
                        format!("the app calls {name}, but spec.outbound.paths lacks {path}");
                    add(Kind::OutcallPath, message, LIST_PATH);
                }
                continue;
            }
        };
        add(kind, format!("the app calls {name} {when}"), ONLY_IN_WRITES);
    }
    found
}

fn is_listed(outbound: &Outbound, exchange: &Exchange) -> bool {
    // The relay's key does not affect which paths are listed, so any key will do.
    let agreed = outbound.agreed(SecretKey::from_seed(&[0; 32]).public_key());
    let agreed = agreed.ok().flatten();
    agreed.is_some_and(|it| it.is_calling(&exchange.method, &exchange.target))
}
