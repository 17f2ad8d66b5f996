//! The operator's chart: installed once for all tests, upgraded by those that are about that.

use std::fs::File;
use std::io::Write as _;
use std::sync::OnceLock;

use crate::cluster::Cluster;
use crate::command;

pub const NAMESPACE: &str = "byzantine-system";

/// The release, and the name of the operator's objects.
pub const RELEASE: &str = "byzantine-operator";

/// Names a file that is empty until a test process of this run has installed the chart.
const MARKER: &str = "BYZANTINE_CHART_MARKER";

pub fn path() -> String {
    let root = byzantine_harness::programs::repository();
    let chart = root.join("helm/byzantine-operator");
    chart.to_string_lossy().into_owned()
}

/// Installs the operator if this run has not yet, and returns the cluster.
pub fn installed() -> Cluster {
    static INSTALLED: OnceLock<Cluster> = OnceLock::new();
    *INSTALLED.get_or_init(|| {
        let cluster = Cluster::find();
        let Some(path) = std::env::var_os(MARKER) else {
            upgrade(&[]);
            return cluster;
        };
        let marker = File::options().create(true).append(true).open(path);
        let mut marker = marker.expect("the marker can be opened");
        // Two tests must not install the chart at once.
        marker.lock().expect("the marker can be locked");
        if marker.metadata().expect("the marker is open").len() == 0 {
            upgrade(&[]);
            writeln!(marker, "installed").expect("the marker can be written");
        }
        cluster
    })
}

/// Makes the next test install the chart again, because a failed one may have left it changed.
pub(crate) fn invalidate() {
    if let Some(path) = std::env::var_os(MARKER) {
        let _ = File::create(path);
    }
}

/// Installs or upgrades the release with these settings, and waits until it is ready.
pub fn upgrade(settings: &[&str]) -> String {
    let options = ["--install", "--create-namespace", "--wait", "--timeout=3m"];
    // Without any setting, Helm would keep those of the previous upgrade.
    let options = [&options[..], &["--reset-values"]].concat();
    helm("upgrade", &options, settings)
}

/// Restores the chart's default settings when it is dropped.
#[derive(Debug)]
pub struct DefaultChart;

impl Drop for DefaultChart {
    fn drop(&mut self) {
        let restored = std::thread::spawn(|| upgrade(&[])).join();
        assert!(restored.is_ok() || std::thread::panicking());
    }
}

/// Stops the operator, or starts it again, and waits until that is done.
pub fn scale(replicas: u8) {
    let (cluster, deployment) = (Cluster::find(), format!("deployment/{RELEASE}"));
    let replicas = format!("--replicas={replicas}");
    cluster.kubectl(&["scale", &deployment, &replicas, "--namespace", NAMESPACE]);
    cluster.kubectl(&["rollout", "status", &deployment, "--namespace", NAMESPACE]);
}

/// What the chart makes with these settings.
pub fn template(settings: &[&str]) -> String {
    helm("template", &[], settings)
}

fn helm(verb: &str, options: &[&str], settings: &[&str]) -> String {
    let chart = path();
    let mut arguments = vec![verb, RELEASE, &chart, "--namespace", NAMESPACE];
    arguments.extend(options);
    arguments.extend(settings.iter().flat_map(|setting| ["--set", setting]));
    command::run("helm", &arguments, "").expected()
}
