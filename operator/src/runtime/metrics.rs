//! The operator's Prometheus metrics.

use std::time::Duration;

use prometheus::{
    Encoder as _, HistogramVec, IntCounter, IntCounterVec, IntGaugeVec, Opts, Registry,
    TextEncoder, register_histogram_vec_with_registry, register_int_counter_vec_with_registry,
    register_int_counter_with_registry,
};

use crate::crd::adoption::AdoptionStage;
use crate::observe::facts::count;
use crate::observe::observed::Observed;
use crate::report;

/// The labels of a service's gauges. They have a prefix because Prometheus sets `namespace` to the
/// operator's own.
const SERVICE_LABELS: [&str; 2] = ["service_namespace", "service_name"];

/// The gauges of each service, in the order of [`ServiceFigures::of`].
const SERVICE_GAUGES: [(&str, &str); 7] = [
    (
        "byzantine_operator_service_ready_replicas",
        "Ready pods of a service.",
    ),
    (
        "byzantine_operator_service_desired_replicas",
        "Pods that a service should have in this cluster.",
    ),
    (
        "byzantine_operator_service_starting",
        "1 if no replica of a service has been ready yet and it is not stalled, else 0.",
    ),
    (
        "byzantine_operator_service_epoch",
        "Number of a service's membership, starting at 0.",
    ),
    (
        "byzantine_operator_service_reconfiguring",
        "1 while a service's configuration has a successor, else 0.",
    ),
    (
        "byzantine_operator_service_switching",
        "1 while a service switches its app to another version, else 0.",
    ),
    (
        "byzantine_operator_service_stopped",
        "1 while the annotation byzantine.dev/stopped stops a service, as during a backup, else 0.",
    ),
];

/// The values of one service's gauges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServiceFigures {
    values: [i64; SERVICE_GAUGES.len()],
}

impl ServiceFigures {
    /// Computes the values. Ready replicas are counted from the pods, because the status is not
    /// updated while the spec is invalid.
    pub fn of(observed: &Observed) -> Self {
        let (spec, status) = (&observed.service.spec, observed.status());
        if status.adoption == Some(AdoptionStage::Released) {
            return Self::default();
        }
        let epoch = status.membership.as_ref().map_or(0, |it| it.epoch);
        let values = [
            count(observed.pods().values().filter(|pod| pod.ready)).into(),
            count(spec.local(spec.replica_count())).into(),
            report::is_first_start(&status).into(),
            epoch.try_into().unwrap_or(i64::MAX),
            status.successor().is_some().into(),
            status.is_switching().into(),
            observed.is_stopped().into(),
        ];
        Self { values }
    }
}

/// Upper bounds in seconds: a reconcile takes a few round trips to the API server.
const BUCKETS: [f64; 10] = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The operator's metrics.
#[derive(Clone)]
pub struct Metrics {
    registry: Registry,
    reconciles: IntCounterVec,
    durations: HistogramVec,
    watch_errors: IntCounter,
    services: Vec<IntGaugeVec>,
    /// Counts enrolment requests by result.
    pub enrolments: IntCounterVec,
}

impl Metrics {
    /// Creates and registers the metrics.
    ///
    /// # Errors
    /// Fails if a metric's name is invalid or already registered.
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
        let watch_errors = register_int_counter_with_registry!(
            "byzantine_operator_watch_errors_total",
            "Failures to list or watch objects of the API server.",
            registry
        )?;
        let mut services = Vec::new();
        for (name, help) in SERVICE_GAUGES {
            let gauge = IntGaugeVec::new(Opts::new(name, help), &SERVICE_LABELS)?;
            registry.register(Box::new(gauge.clone()))?;
            services.push(gauge);
        }
        // Create the series at zero, so that alerts see their first increase.
        for result in ["ok", "refused", "conflict", "error"] {
            reconciles.with_label_values(&[result]);
            durations.with_label_values(&[result]);
        }
        enrolments.with_label_values(&["complete"]);
        Ok(Self {
            registry,
            reconciles,
            durations,
            watch_errors,
            services,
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

    /// Counts a failure of a watch.
    pub(crate) fn watch_failed(&self) {
        self.watch_errors.inc();
    }

    /// Sets the gauges of a service.
    pub fn set_service(&self, namespace: &str, name: &str, figures: ServiceFigures) {
        for (gauge, value) in self.services.iter().zip(figures.values) {
            gauge.with_label_values(&[namespace, name]).set(value);
        }
    }

    /// Removes the gauges of a service, if it has any.
    pub fn remove_service(&self, namespace: &str, name: &str) {
        for gauge in &self.services {
            let _ = gauge.remove_label_values(&[namespace, name]);
        }
    }

    /// Encodes all metrics in the Prometheus text format.
    pub fn text(&self) -> Vec<u8> {
        let mut text = Vec::new();
        let encoded = TextEncoder::new().encode(&self.registry.gather(), &mut text);
        encoded.expect("a vector takes everything, and every metric has a name");
        text
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{Value, json};

    use super::*;
    use crate::shared::names::STOPPED_ANNOTATION;
    use crate::shared::settings::Settings;

    /// The gauges `epoch`, `reconfiguring`, `switching` and `stopped` of a service.
    fn gauges(annotations: &Value, status: &Value) -> [u64; 4] {
        let service = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "w", "namespace": "n", "annotations": annotations},
            "spec": {"app": {"image": "app", "port": 80}},
            "status": status,
        });
        let observed = Observed {
            service: serde_json::from_value(service).unwrap(),
            now: 0,
            objects: BTreeMap::new(),
            reports: BTreeMap::new(),
            zones: BTreeMap::new(),
            architectures: None,
            secret_refusal: None,
            settings: Settings {
                sidecar_image: String::new(),
                relay_image: String::new(),
                sidecar_pull_secrets: Vec::new(),
                operator: String::new(),
                namespace: String::new(),
                authority: String::new(),
            },
        };
        let metrics = Metrics::new().unwrap();
        metrics.set_service("n", "w", ServiceFigures::of(&observed));
        let text = String::from_utf8(metrics.text()).unwrap();
        ["epoch", "reconfiguring", "switching", "stopped"].map(|name| {
            let series = format!("byzantine_operator_service_{name}{{");
            let line = text.lines().find(|it| it.starts_with(&series)).unwrap();
            line.rsplit(' ').next().unwrap().parse().unwrap()
        })
    }

    #[test]
    fn the_gauges_show_the_epoch_and_each_planned_change() {
        let none = json!({});
        let switch = |stage| json!({"app": {"switch": {"stage": stage}}});
        let successor = json!({"configuration": {"successor": {"text": "next"}}});
        for (status, expected) in [
            (json!({"membership": {"epoch": 7}}), [7, 0, 0, 0]),
            (successor, [0, 1, 0, 0]),
            (switch("Loading"), [0, 0, 1, 0]),
            (switch("Switched"), [0; 4]),
        ] {
            assert_eq!(gauges(&none, &status), expected, "{status}");
        }
        let stopped = json!({STOPPED_ANNOTATION: "backup"});
        assert_eq!(gauges(&stopped, &none), [0, 0, 0, 1]);
    }
}
