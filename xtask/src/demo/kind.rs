//! `cargo xtask demo kind`: from a clone to verified payments on four Kubernetes nodes.

use std::env::consts::EXE_SUFFIX;
use std::path::PathBuf;
use std::time::{Duration, Instant, UNIX_EPOCH};

use super::monitoring::Monitoring;
use crate::command::{built, command, eventually, run as run_command, shown_output};
use crate::kind::session::{CHART, Session};
use crate::kind::{NAME, Nodes};
use crate::{Done, images, options, tools};

const USAGE: &str = "\
Usage: cargo xtask demo kind [OPTIONS]

Creates a kind cluster with four nodes, installs the operator and the wallet, verifies a payment,
kills the primary, and verifies another. It needs Docker, kind, kubectl and Helm.

  --keep                    leave the cluster running
  --monitoring              add Prometheus and Grafana with the dashboard; implies --keep
  --prometheus-image IMAGE  use this image for Prometheus
  --grafana-image IMAGE     use this image for Grafana; `none` leaves Grafana out";

const PODS: &str = "byzantine.dev/service=wallet";

/// How long replicas may take to become ready on a slow machine.
const LIMIT: Duration = Duration::from_mins(5);

#[derive(Debug, PartialEq, Eq)]
struct Options {
    keep: bool,
    monitoring: Option<Monitoring>,
}

/// The container of a replica's sidecar.
struct Sidecar {
    replica: u32,
    node: String,
    container: String,
}

impl Sidecar {
    fn of(session: &Session, replica: u32) -> Result<Self, String> {
        let id = r#"{.status.initContainerStatuses[?(@.name=="sidecar")].containerID}"#;
        let pod = format!("wallet-{replica}-0");
        let get = format!("kubectl get pod {pod} --output jsonpath={{.spec.nodeName}},{id}");
        let found = session.query(&get)?;
        let place = found.split_once(",containerd://");
        let (node, container) = place.ok_or_else(|| format!("{pod} has no running sidecar"))?;
        Ok(Self {
            replica,
            node: node.to_owned(),
            container: container.to_owned(),
        })
    }
}

pub(super) fn run(arguments: &[String]) -> Done {
    if arguments.iter().any(|it| it == "--help" || it == "-h") {
        println!("{USAGE}");
        return Ok(());
    }
    let options = parse(arguments).map_err(|error| format!("{error}\n\n{USAGE}"))?;
    tools::require(&tools::for_kind())?;
    let started = Instant::now();
    heading("Create the cluster");
    let mut session = Session::start(NAME, Nodes::Four)?;
    let done = demonstrate(&mut session, &options);
    if done.is_ok() {
        heading(&format!("Done after {} s", started.elapsed().as_secs()));
        print_next_steps(&session, &options);
    }
    session.end(done, options.keep)
}

fn parse(arguments: &[String]) -> Result<Options, String> {
    let (prometheus, rest) = options::take(arguments, "--prometheus-image")?;
    let (grafana, rest) = options::take(&rest, "--grafana-image")?;
    let flags = ["--keep", "--monitoring"];
    if let Some(unknown) = rest.iter().find(|it| !flags.contains(&it.as_str())) {
        return Err(format!("unknown argument {unknown:?}"));
    }
    let [keep, monitored] = flags.map(|flag| rest.iter().any(|it| it == flag));
    if !monitored && (prometheus.is_some() || grafana.is_some()) {
        return Err("--prometheus-image and --grafana-image need --monitoring".to_owned());
    }
    let monitoring = monitored.then(|| Monitoring::new(prometheus, grafana));
    Ok(Options {
        keep: keep || monitored,
        monitoring: monitoring.transpose()?,
    })
}

fn demonstrate(session: &mut Session, options: &Options) -> Done {
    heading("Build and load the images (the first build takes a few minutes)");
    let archives = build(options.keep)?;
    session.load(&archives)?;
    session.add_plugin(&built(&format!("byz{EXE_SUFFIX}")))?;

    heading("Install the operator");
    println!("$ {}", session.exports());
    session.install(CHART)?;

    heading("Start the wallet on four replicas");
    // The pods of an earlier run have its images. Their volumes remain.
    session.delete_any("pod --namespace default", PODS)?;
    session.run("kubectl apply -f examples/wallet/byzantineservice.yaml")?;
    await_replicas(session)?;
    // A new operator may still be replacing pods, and the demo must kill only one.
    session.run(
        "kubectl wait --for=condition=Progressing=False byzantineservice/wallet --timeout=5m",
    )?;
    session.run("kubectl wait --for=condition=Ready byzantineservice/wallet --timeout=5m")?;
    session.run(&format!("kubectl get pods --selector {PODS} --output wide"))?;
    if let Some(monitoring) = &options.monitoring {
        heading("Install the monitoring");
        monitoring.install(session)?;
    }

    heading("Make a payment, and verify its proof");
    // The wallet may have the accounts of an earlier run.
    let run = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    for (owner, opening) in [("alice", 1000), ("bob", 0)] {
        let account = format!(r#"{{"owner":"{owner}-{run}","opening":{opening}}}"#);
        post(session, "/accounts", &account)?;
    }
    pay(session, run, 250)?;

    heading("Kill the primary");
    let killed = kill_primary(session)?;

    heading("Make another payment");
    pay(session, run, 500)?;

    heading("Wait until the killed replica is back");
    eventually("the sidecar has a new container", LIMIT, || {
        let now = Sidecar::of(session, killed.replica)?.container;
        (now != killed.container).then_some(()).ok_or(now)
    })?;
    await_replicas(session)?;
    session.run("kubectl byz status wallet")?;
    let monitoring = options.monitoring.as_ref();
    monitoring.map_or(Ok(()), |_| Monitoring::await_metrics(session))
}

/// Builds `byz` for this host, and returns the archives of the images.
fn build(keep: bool) -> Result<Vec<PathBuf>, String> {
    let mut names = vec!["operator", "sidecar", "wallet"];
    // For `helm test`, which the chart's notes suggest.
    names.extend(keep.then_some("byz"));
    if !cfg!(target_os = "linux") {
        run_command(&mut command("cargo build --locked --package byz"))?;
        return images::in_container(&names, "dev");
    }
    let programs = images::compile(&[&names[..], &["byz"]].concat(), "dev", &[])?;
    names.iter().map(|it| images::own(it, &programs)).collect()
}

/// Asks the pods, because the resource's status may be older than their last restart.
fn await_replicas(session: &Session) -> Done {
    eventually("four replicas are ready", LIMIT, || {
        let pods = session.query(&format!("kubectl get pods --no-headers --selector {PODS}"))?;
        let ready = pods.lines().filter(|pod| pod.contains(" 2/2 ")).count();
        (ready == 4).then_some(()).ok_or(pods)
    })
}

fn post(session: &Session, path: &str, body: &str) -> Result<String, String> {
    let line = format!("kubectl byz call wallet {path} --fail-with-body --json");
    shown_output(session.command(&line).arg(body))
}

/// Pays 250, and checks the payee's new balance.
fn pay(session: &Session, run: u64, balance: u64) -> Done {
    let payment = format!(r#"{{"from":"alice-{run}","to":"bob-{run}","amount":250}}"#);
    let response = post(session, "/payments", &payment)?;
    if response.contains(&format!(r#"{{"balance":{balance},"owner":"bob-{run}"}}"#)) {
        return Ok(());
    }
    Err(format!("Bob's balance should be {balance}: {response}"))
}

/// Sends SIGKILL to the primary's sidecar. Deleting its pod would let it shut down in order.
fn kill_primary(session: &Session) -> Result<Sidecar, String> {
    let table = shown_output(&mut session.command("kubectl byz status wallet"))?;
    let primary = primary(&table).ok_or("no replica says that it is the primary")?;
    let sidecar = Sidecar::of(session, primary)?;
    let (node, container) = (&sidecar.node, &sidecar.container);
    println!("The primary is replica {primary}, on the node {node}.");
    session.run(&format!(
        "docker exec {node} ctr --namespace k8s.io tasks kill --signal SIGKILL {container}"
    ))?;
    Ok(sidecar)
}

/// The number of the replica that the table of `byz status` marks as the primary.
fn primary(table: &str) -> Option<u32> {
    let row = table.lines().find(|row| row.contains("(primary)"))?;
    let mut numbers = row.split(|it: char| !it.is_ascii_digit());
    numbers.find_map(|it| it.parse().ok())
}

fn print_next_steps(session: &Session, options: &Options) {
    if !options.keep {
        println!("Next: --keep leaves the cluster running, and --monitoring adds a dashboard.");
        return;
    }
    println!("To go on:\n\n  {}", session.exports());
    println!("  kubectl get byzantineservices");
    println!("  kubectl byz call wallet /balances");
    println!("  kubectl byz proxy wallet   # verifies responses for curl and browsers");
    println!("  docker kill {NAME}-worker  # a node fails; `docker start` brings it back");
    if let Some(monitoring) = &options.monitoring {
        monitoring.print_next_steps();
    }
    println!("\ndocs/operations/install.md shows how to run your own app.");
}

fn heading(text: &str) {
    println!("\n== {text}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Options, String> {
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        parse(&words)
    }

    #[test]
    fn monitoring_keeps_the_cluster_and_mistakes_are_refused() {
        assert!(!parsed("").unwrap().keep);
        assert!(parsed("--monitoring --grafana-image none").unwrap().keep);
        for wrong in [
            "--kep",
            "--grafana-image a",
            "--monitoring --prometheus-image",
            "--monitoring --prometheus-image a\"b",
        ] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_primary_is_read_from_its_row() {
        let table = "wallet: 4 of 4\n 0  ready  6\n 2  ready (primary)  6";
        assert_eq!(primary(table), Some(2));
        assert_eq!(primary("wallet: 0 of 4"), None);
    }
}
