//! A real Prometheus finds operator and sidecars by their annotations alone.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::{LIMIT, wallet};
use byzantine_e2e::{Customer, Namespace, Service};
use byzantine_harness::exchange::Http;
use byzantine_harness::programs;
use serde_json::{Value, json};

/// Set it where Prometheus is unavailable: the test then reports that it checked nothing.
const WITHOUT: &str = "BYZANTINE_WITHOUT_PROMETHEUS";

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn prometheus_scrapes_by_annotations_alone() {
    if std::env::var_os(WITHOUT).is_some() {
        println!("    NOT TOLD: {WITHOUT} is set");
        return;
    }
    let namespace = Namespace::new("e2e-prometheus");
    let mut manifest = wallet(namespace.name(), "watched");
    // Only a schedule has series. With this deadline, its latest tick runs at once.
    let daily = json!({"name": "daily", "cron": "0 3 * * *", "path": "/jobs/a", "deadline": "24h"});
    manifest["spec"]["schedules"] = json!([daily]);
    // This Prometheus runs outside the cluster, from where the policy closes the admin ports.
    manifest["spec"]["networkPolicy"] = json!({"enabled": false});
    let service = Service::apply(namespace.cluster(), &manifest);
    let elsewhere = Namespace::new("e2e-prometheus-upstream");
    Service::apply(elsewhere.cluster(), &with_upstream(&elsewhere));
    service.full_strength();
    let prometheus = Prometheus::start();

    let sidecars = format!(
        "up{{namespace='{}',byzantine_dev_service='watched'}} == 1",
        namespace.name()
    );
    prometheus.until(&sidecars, |series| series.len() == 4);
    let operator = "up{namespace='byzantine-system',app_kubernetes_io_component='operator'} == 1";
    prometheus.until(operator, |series| series.len() == 1);
    let ticked = "byzantine_schedule_last_tick_timestamp_seconds{schedule='daily'} > 0";
    prometheus.until(ticked, |series| series.len() == 4);
    prometheus.until("byzantine_outcalls_total", |series| !series.is_empty());
    every_recorded_metric_is_there(&prometheus).await;
    the_alerts_are_loaded(&prometheus).await;
    let mut customer = Customer::start(service.endpoint(), service.policy(), "watched");
    a_dead_primary_shows(&prometheus, &service, &mut customer).await;
    every_dashboard_query_has_data(&prometheus, &service);
    customer.satisfied().await;
    the_overview_shows(&prometheus, &service, 4.0);
    no_alert_says_that_it_is_down(&prometheus, &namespace).await;
    forbid_new_pods(&namespace);
    delete_pods(&namespace, "watched-0-0");
    the_overview_shows(&prometheus, &service, 3.0);
    delete_pods(&namespace, "--all");
    an_alert_fires_when_all_replicas_are_down(&prometheus, &namespace);
    the_overview_shows(&prometheus, &service, 0.0);
    a_deleted_service_has_no_gauges(&prometheus, &namespace);
}

/// Only a service with an upstream has the series of outcalls. Its relay need not run.
fn with_upstream(namespace: &Namespace) -> Value {
    let mut manifest = wallet(namespace.name(), "calling");
    let spec = &mut manifest["spec"];
    spec["faultTolerance"] = json!(0);
    spec["app"]["args"] = json!(["--data", "/tmp"]);
    spec["app"]["state"] = json!({"type": "Memory"});
    spec["networkPolicy"] = json!({"enabled": false});
    let key = "iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w=";
    spec["outbound"] = json!({
        "paths": ["/pay"],
        "relay": {"address": "relay:15084", "publicKey": key},
        "upstreams": [{"name": "payments", "env": "PAYMENTS_URL", "url": "http://provider:8080"}],
    });
    manifest
}

/// The names in the golden files, and so those of documents, alerts and dashboard.
async fn every_recorded_metric_is_there(prometheus: &Prometheus) {
    let stored = prometheus.get("/api/v1/label/__name__/values").await;
    let stored: BTreeSet<&str> = stored
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect();
    let golden = [
        "sidecar/tests/golden/metrics.txt",
        "operator/tests/golden/metrics.txt",
    ];
    let texts = golden.map(|path| fs::read_to_string(programs::repository().join(path)));
    let texts = texts
        .map(|text| text.expect("metric names are recorded"))
        .join("\n");
    let types = texts
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE "));
    let mut count = 0;
    for (name, kind) in types.filter_map(|line| line.split_once(' ')) {
        let series = if kind == "histogram" {
            format!("{name}_bucket")
        } else {
            name.to_owned()
        };
        assert!(
            stored.contains(series.as_str()),
            "Prometheus has no {series}"
        );
        count += 1;
    }
    assert!(count > 0, "no metrics were compared");
    println!("    Prometheus has all {count} metrics");
}

async fn the_alerts_are_loaded(prometheus: &Prometheus) {
    let rules = prometheus.get("/api/v1/rules").await;
    let groups = rules["groups"].as_array().cloned().unwrap_or_default();
    let rules: Vec<Value> = groups
        .iter()
        .flat_map(|group| group["rules"].as_array().cloned().unwrap_or_default())
        .collect();
    for rule in &rules {
        assert_eq!(rule["health"], "ok", "{rule}");
    }
    assert!(rules.len() > 10, "{} rules", rules.len());
    println!("    Prometheus evaluates all {} alerts", rules.len());
}

/// The others leave the view, and their metric says so.
async fn a_dead_primary_shows(prometheus: &Prometheus, service: &Service, customer: &mut Customer) {
    customer.more(2).await;
    // A slow start may have ended a view, which the resource's status shows only later.
    let primary = service.replica_status(0).await["primary"].as_u64();
    let primary = primary.expect("there is a primary");
    let others = format!(
        "byzantine_dev_service='watched',pod!='{}'",
        service.pod(primary)
    );
    let query = &format!("sum(byzantine_view_changes_total{{{others}}})");
    let before = prometheus.value(query).await.unwrap_or(0.0);
    service.replace_pod(primary);
    customer.more(5).await;
    prometheus.until(query, |series| series.iter().any(|value| *value > before));
    println!("    view_changes_total moved when the primary was killed");
}

/// Each query with its panel's title, and with the variables as Grafana would fill them in.
fn dashboard_queries(service: &Service) -> Vec<(String, String)> {
    let path = programs::repository().join("helm/byzantine-operator/files/dashboard.json");
    let dashboard = fs::read_to_string(path).expect("the dashboard is there");
    let dashboard = dashboard
        .replace("$namespace", service.namespace())
        .replace("$service", service.name())
        .replace("$__rate_interval", "15m");
    let dashboard: Value = serde_json::from_str(&dashboard).expect("it is JSON");
    let text = |value: &Value| value.as_str().expect("it is text").to_owned();
    let mut queries = Vec::new();
    for panel in dashboard["panels"].as_array().into_iter().flatten() {
        let targets = panel["targets"].as_array().into_iter().flatten();
        queries.extend(targets.map(|it| (text(&panel["title"]), text(&it["expr"]))));
    }
    queries
}

/// A quantile of nothing is NaN, which is no data.
fn every_dashboard_query_has_data(prometheus: &Prometheus, service: &Service) {
    let queries = dashboard_queries(service);
    assert!(queries.len() > 30, "{queries:?}");
    for (_, query) in &queries {
        prometheus.until(query, |series| series.iter().any(|it| it.is_finite()));
    }
    println!("    all {} dashboard queries return data", queries.len());
}

/// With this many of four replicas running. Without any, only the operator has a value.
fn the_overview_shows(prometheus: &Prometheus, service: &Service, running: f64) {
    let reported = |value: f64| (running > 0.0).then_some(value);
    let queries = dashboard_queries(service);
    for (title, expected) in [
        ("Ready replicas", Some(running)),
        ("Serving", reported(1.0)),
        ("Connected", reported(running)),
        ("Remaining fault tolerance", reported(running - 3.0)),
        ("Replicas", reported(4.0)),
        ("Primary", reported(1.0)),
    ] {
        let (_, query) = queries.iter().find(|it| it.0 == title).expect(title);
        prometheus.until(query, |series| series == expected.as_slice());
        println!("    with {running} running, {title}: {expected:?}");
    }
}

async fn no_alert_says_that_it_is_down(prometheus: &Prometheus, namespace: &Namespace) {
    let name = namespace.name();
    let unscraped = format!("ALERTS{{alertname='ByzantineSidecarsNotScraped',namespace='{name}'}}");
    assert_eq!(prometheus.value(&unscraped).await, None);
    assert_eq!(prometheus.value(&service_down(name, ".*")).await, None);
}

/// A quota keeps deleted pods from coming back.
fn forbid_new_pods(namespace: &Namespace) {
    let (cluster, name) = (namespace.cluster(), namespace.name());
    let quota = json!({
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "no-pods", "namespace": name},
        "spec": {"hard": {"pods": "0"}},
    });
    cluster.apply(&quota.to_string());
    cluster.wait(
        name,
        "resourcequota/no-pods",
        "jsonpath={.status.hard.pods}=0",
        LIMIT,
    );
}

fn delete_pods(namespace: &Namespace, which: &str) {
    let delete = ["delete", "pods", which, "--grace-period=1", "--wait=false"];
    let words = [&delete[..], &["--namespace", namespace.name()]].concat();
    namespace.cluster().kubectl(&words);
}

fn an_alert_fires_when_all_replicas_are_down(prometheus: &Prometheus, namespace: &Namespace) {
    let name = namespace.name();
    prometheus.until(&format!("up{{namespace='{name}'}} == 1"), <[f64]>::is_empty);
    prometheus.until(&service_down(name, "firing"), |series| series.len() == 1);
    println!("    ByzantineServiceDown fires with no sidecar left");
}

fn a_deleted_service_has_no_gauges(prometheus: &Prometheus, namespace: &Namespace) {
    let (cluster, name) = (namespace.cluster(), namespace.name());
    cluster.kubectl(&["delete", "byzantineservice", "watched", "--namespace", name]);
    prometheus.until(
        &format!("{{service_namespace='{name}'}}"),
        <[f64]>::is_empty,
    );
    prometheus.until(&service_down(name, ".*"), <[f64]>::is_empty);
    println!("    the gauges and the alert go with the service");
}

fn service_down(namespace: &str, state: &str) -> String {
    format!(
        "ALERTS{{alertname='ByzantineServiceDown',alertstate=~'{state}',namespace='{namespace}',\
         byzantine_dev_service='watched'}}"
    )
}

/// A Prometheus on this machine, with the configuration of the operations guide.
struct Prometheus {
    process: Child,
    url: String,
    http: Http,
    _directory: tempfile::TempDir,
}

impl Prometheus {
    fn start() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener
            .local_addr()
            .expect("it has an address")
            .to_string();
        drop(listener);
        let configuration = directory.path().join("prometheus.yml");
        fs::write(&configuration, configured()).expect("it can be written");
        let mut command = Command::new("prometheus");
        command
            .arg(format!("--config.file={}", configuration.display()))
            .arg(format!(
                "--storage.tsdb.path={}",
                directory.path().join("data").display()
            ))
            .arg(format!("--web.listen-address={address}"));
        let log = fs::File::create(directory.path().join("log")).expect("it can be written");
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let process = command.spawn().unwrap_or_else(|error| {
            panic!("cannot start prometheus: {error}; install version 3, or set {WITHOUT}=1")
        });
        Self {
            process,
            url: format!("http://{address}"),
            http: Http::default(),
            _directory: directory,
        }
    }

    async fn get(&self, path: &str) -> Value {
        let received = self
            .http
            .get(&format!("{}{path}", self.url), ANSWER_TIMEOUT)
            .await;
        let text = received.expect("Prometheus answers").text();
        let mut answer: Value = serde_json::from_str(&text).expect("Prometheus writes JSON");
        answer["data"].take()
    }

    /// The values of an instant query; none where Prometheus does not answer yet.
    async fn values(&self, query: &str) -> Vec<f64> {
        let query = query.bytes().fold(String::new(), |mut encoded, byte| {
            write!(encoded, "%{byte:02X}").expect("a String takes every text");
            encoded
        });
        let url = format!("{}/api/v1/query?query={query}", self.url);
        let Ok(received) = self.http.get(&url, ANSWER_TIMEOUT).await else {
            return Vec::new();
        };
        let answer: Value = serde_json::from_str(&received.text()).unwrap_or_default();
        assert_ne!(answer["errorType"], "bad_data", "{answer}");
        let series = answer["data"]["result"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let values = series.iter().filter_map(|one| one["value"][1].as_str());
        values.filter_map(|value| value.parse().ok()).collect()
    }

    async fn value(&self, query: &str) -> Option<f64> {
        self.values(query).await.first().copied()
    }

    fn until(&self, query: &str, enough: impl Fn(&[f64]) -> bool) {
        let handle = tokio::runtime::Handle::current();
        tokio::task::block_in_place(|| {
            eventually(query, LIMIT, || {
                let values = handle.block_on(self.values(query));
                if enough(&values) {
                    Ok(())
                } else {
                    Err(format!("{values:?}"))
                }
            });
        });
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The scrape configuration that the operations guide shows, taken from there.
fn configured() -> String {
    let guide = fs::read_to_string(programs::repository().join("docs/operations/monitoring.md"));
    let guide = guide.expect("the guide is there");
    let block = guide
        .split("```yaml\n")
        .find(|block| block.starts_with("scrape_configs:"));
    let block = block.and_then(|block| block.split("```").next());
    let block = block.expect("the guide shows a scrape configuration");
    let kubeconfig = std::env::var("KUBECONFIG").unwrap_or_else(|_| {
        let home = std::env::var("HOME").unwrap_or_default();
        Path::new(&home).join(".kube/config").display().to_string()
    });
    let discovery = format!("[{{role: pod, kubeconfig_file: '{kubeconfig}'}}]");
    let block = block.replace("[{role: pod}]", &discovery);
    let block = block.replace("scrape_interval: 30s", "scrape_interval: 2s");
    let rules = programs::repository().join("helm/byzantine-operator/files/alerts.yaml");
    format!(
        "global: {{scrape_interval: 2s, evaluation_interval: 2s}}\nrule_files: ['{}']\n{block}",
        rules.display()
    )
}
