//! Request fields that SDKs and proxies set anew for each attempt (from behavior version 2).
//!
//! If they reached the app, a retry would be another request and get a 422. A proof lists them as
//! dropped, like those of `http.dropRequestHeaders`, so verifiers need not know this table.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_behavior::Feature;

use crate::config::Behavior;

/// Positions are stored in ledgers, and names are certified: only a new version adds to the table,
/// and only at its end.
const NAMES: [&str; 53] = [
    // Retry counters of SDKs.
    "retry-attempt",
    "x-retry-count",
    "x-stainless-retry-count",
    "x-stainless-read-timeout",
    "x-stainless-timeout",
    "x-stripe-client-telemetry",
    // Tracing.
    "b3",
    "sentry-trace",
    "uber-trace-id",
    "x-amzn-trace-id",
    "x-b3-flags",
    "x-b3-parentspanid",
    "x-b3-sampled",
    "x-b3-spanid",
    "x-b3-traceid",
    "x-cloud-trace-context",
    "x-datadog-parent-id",
    "x-datadog-sampling-priority",
    "x-datadog-tags",
    "x-datadog-trace-id",
    // Ingress controllers, meshes and CDNs.
    "cf-connecting-ip",
    "cf-ipcountry",
    "cf-ray",
    "cf-visitor",
    "l5d-client-id",
    "l5d-dst-canonical",
    "x-amz-cf-id",
    "x-appgw-trace-id",
    "x-azure-ref",
    "x-envoy-attempt-count",
    "x-envoy-decorator-operation",
    "x-envoy-expected-rq-timeout-ms",
    "x-envoy-external-address",
    "x-envoy-internal",
    "x-envoy-original-path",
    "x-envoy-peer-metadata",
    "x-envoy-peer-metadata-id",
    "x-original-forwarded-for",
    "x-original-forwarded-host",
    "x-scheme",
    // Version 3: attempt counters. Google's SDKs count in the field that names them.
    "grpc-previous-rpc-attempts",
    "amz-sdk-request",
    "amz-sdk-retry",
    "x-envoy-is-timeout-retry",
    "x-goog-api-client",
    // Version 3: deadlines.
    "connect-timeout-ms",
    "grpc-timeout",
    "x-envoy-upstream-rq-per-try-timeout-ms",
    "x-envoy-upstream-rq-timeout-ms",
    "x-envoy-upstream-stream-duration-ms",
    "x-request-deadline",
    "x-request-timeout",
    "x-server-timeout",
];

/// How many of them version 2 has.
const VERSION_2_NAMES: usize = 40;

/// The retry counters. Every proof lists them, since a retry may be the first to carry one; the
/// others are listed where the request had them, which keeps proofs short.
const ALWAYS_LISTED: u64 = 0b111 | 1 << VERSION_2_NAMES;

/// A set of per-attempt fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct PerAttempt(u64);

impl PerAttempt {
    /// The per-attempt fields among these lower-case names.
    pub(super) fn among<'a>(names: impl Iterator<Item = &'a str>, behavior: Behavior) -> Self {
        let positions = names.filter_map(|name| position(name, behavior));
        Self(positions.fold(0, |set, at| set | 1 << at))
    }

    /// The names that a proof lists as dropped.
    pub(super) fn listed<'a>(self, behavior: Behavior) -> impl Iterator<Item = &'a str> {
        Self(self.0 | ALWAYS_LISTED).names(behavior)
    }

    /// The names in this set. A faulty gateway can order any bits: those of a later version count
    /// for nothing, as they do for the releases that do not know it.
    pub(super) fn names<'a>(self, behavior: Behavior) -> impl Iterator<Item = &'a str> {
        let listed = move |(at, _): &(usize, &&str)| self.0 & (1 << at) != 0;
        let table = table(behavior).iter().enumerate();
        table.filter(listed).map(|(_, name)| *name)
    }
}

/// Whether a field of this lower-case name is kept from the app.
pub(super) fn is_per_attempt(name: &str, behavior: Behavior) -> bool {
    position(name, behavior).is_some()
}

fn table(behavior: Behavior) -> &'static [&'static str] {
    if behavior.has(Feature::HiddenDeadlines) {
        &NAMES
    } else if behavior.has(Feature::HiddenRetryCounters) {
        &NAMES[..VERSION_2_NAMES]
    } else {
        &[]
    }
}

/// `_` counts as `-`, as it does for verifiers.
fn position(name: &str, behavior: Behavior) -> Option<usize> {
    let plain = || {
        name.bytes()
            .map(|byte| if byte == b'_' { b'-' } else { byte })
    };
    table(behavior)
        .iter()
        .position(|known| known.len() == name.len() && known.bytes().eq(plain()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::Request;
    use byzantine_proof::FieldNames;

    use super::super::{Context, RequestRules};
    use super::*;

    /// What version 3 adds, in the order of the stored bits.
    const ADDED: &str = "grpc-previous-rpc-attempts amz-sdk-request amz-sdk-retry \
        x-envoy-is-timeout-retry x-goog-api-client connect-timeout-ms grpc-timeout \
        x-envoy-upstream-rq-per-try-timeout-ms x-envoy-upstream-rq-timeout-ms \
        x-envoy-upstream-stream-duration-ms x-request-deadline x-request-timeout x-server-timeout";

    /// Old data: requests that version 2 ordered keep their identities.
    fn version_2_and_current() -> [RequestRules; 2] {
        let rules = || RequestRules::new(FieldNames::default(), 100);
        [rules().of_version(Behavior::V2), rules()]
    }

    fn attempt(rules: &RequestRules, name: &str, value: &str) -> Request {
        let sent = http::Request::post("/").header("idempotency-key", "k");
        let (head, ()) = sent.header(name, value).body(()).unwrap().into_parts();
        rules.canonicalise(&head, Bytes::new()).unwrap()
    }

    fn dropped(rules: &RequestRules, request: &Request) -> Vec<String> {
        let dropped = rules.check(request).unwrap().fields.dropped;
        dropped.iter().map(str::to_owned).collect()
    }

    #[test]
    fn a_retry_may_change_a_deadline_only_from_version_3() {
        let [old, new] = version_2_and_current();
        for (name, bit) in ADDED.split(' ').zip(40..) {
            let [first, retry] = ["1", "2"].map(|value| attempt(&new, name, value));
            assert_eq!(first.identity(), retry.identity(), "{name}");
            assert_eq!(new.app_fields(&first).count(), 0, "{name}");
            assert_eq!(
                Context::of_request(&first, Behavior::LATEST).per_attempt.0,
                1 << bit
            );
            assert!(dropped(&new, &first).contains(&name.to_owned()));

            let [first, retry] = ["1", "2"].map(|value| attempt(&old, name, value));
            assert_ne!(first.identity(), retry.identity(), "{name}");
            assert_eq!(old.app_fields(&first).count(), 1, "{name}");
            assert_eq!(
                Context::of_request(&first, Behavior::LATEST).per_attempt.0,
                0
            );
            assert!(new.check(&first).is_err(), "no correct gateway orders it");
        }
    }

    #[test]
    fn every_proof_lists_the_counters_that_only_a_retry_has() {
        let [old, new] = version_2_and_current().map(|it| dropped(&it, &attempt(&it, "x-a", "1")));
        assert_eq!(old, ["retry-attempt", "x-retry-count", NAMES[2]]);
        assert_eq!(new[0], "grpc-previous-rpc-attempts");
        assert_eq!(new[1..], old);
    }

    /// Old data: what version 2 certified.
    #[test]
    fn version_2_certifies_no_later_name_whatever_a_gateway_orders() {
        let listed: Vec<_> = PerAttempt(u64::MAX).listed(Behavior::V2).collect();
        assert_eq!((listed.len(), listed.last()), (40, Some(&"x-scheme")));
    }
}
