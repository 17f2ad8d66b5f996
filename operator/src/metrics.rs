//! The operator's own numbers.

use std::time::Duration;

use prometheus::{
    Encoder as _, HistogramVec, IntCounterVec, Registry, TextEncoder,
    register_histogram_vec_with_registry, register_int_counter_vec_with_registry,
};

/// Upper bounds in seconds: a reconcile takes a few round trips to the API server.
const BUCKETS: [f64; 10] = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The operator's own numbers.
#[derive(Clone)]
pub struct Metrics {
    registry: Registry,
    reconciles: IntCounterVec,
    durations: HistogramVec,
    /// What became of enrolments.
    pub enrolments: IntCounterVec,
}

impl Metrics {
    /// Registers all of them.
    ///
    /// # Errors
    /// What the library says of names that are not valid or taken twice.
    pub fn new() -> Result<Self, prometheus::Error> {
        let registry = Registry::new();
        let reconciles = register_int_counter_vec_with_registry!(
            "byzantine_operator_reconciles_total",
            "Reconciliations, by result: ok, refused (the API server rejected a write), conflict \
             (an object changed concurrently) or error.",
            &["result"],
            registry
        )?;
        let durations = register_histogram_vec_with_registry!(
            "byzantine_operator_reconcile_duration_seconds",
            "Duration of reconciliations, by result.",
            &["result"],
            BUCKETS.to_vec(),
            registry
        )?;
        let enrolments = register_int_counter_vec_with_registry!(
            "byzantine_operator_enrolments_total",
            "Enrolment requests from sidecars, by result: complete, pinned, or the reason for \
             rejection.",
            &["result"],
            registry
        )?;
        // Series that are there from the start can be alerted on.
        for result in ["ok", "refused", "conflict", "error"] {
            reconciles.with_label_values(&[result]);
            durations.with_label_values(&[result]);
        }
        enrolments.with_label_values(&["complete"]);
        Ok(Self {
            registry,
            reconciles,
            durations,
            enrolments,
        })
    }

    /// Counts a reconcile of a service.
    pub fn reconciled(&self, result: &str, took: Duration) {
        self.reconciles.with_label_values(&[result]).inc();
        self.durations
            .with_label_values(&[result])
            .observe(took.as_secs_f64());
    }

    /// All of them in the text format of Prometheus.
    pub fn text(&self) -> Vec<u8> {
        let mut text = Vec::new();
        let encoded = TextEncoder::new().encode(&self.registry.gather(), &mut text);
        encoded.expect("a vector takes everything, and every metric has a name");
        text
    }
}
