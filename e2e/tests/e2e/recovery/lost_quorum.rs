//! `byz recover` after more replicas were destroyed than the service tolerates.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::command;
use byzantine_e2e::payer::Follower;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::Call;
use byzantine_harness::programs::{Ran, byz, program};
use serde_json::{Value, json};

use super::apps::{self, App};
use super::holder::Holder;
use super::kubectl;

const LOSSLESS: &str = "No acknowledged request is lost";

pub(crate) fn recover(service: &Service, options: &[&str]) -> Ran {
    let words = ["recover", service.name(), "-n", service.namespace()];
    let ran = byz([&words[..], options].concat());
    println!(
        "$ byz {}\n{}{}",
        [&words[..], options].concat().join(" "),
        ran.output,
        ran.errors
    );
    ran
}

#[track_caller]
pub(crate) fn says(ran: &Ran, code: i32, parts: &[&str]) {
    let printed = format!("{}{}", ran.output, ran.errors);
    let has_all = parts.iter().all(|it| printed.contains(it));
    assert!(
        ran.code == Some(code) && has_all,
        "not {code} and {parts:?}: {ran:#?}"
    );
}

/// The digest that a completed recovery tells clients to accept.
pub(crate) fn digest(ran: &Ran) -> String {
    digest_in(&ran.output)
}

fn digest_in(output: &str) -> String {
    let (_, rest) = output
        .split_once("--accept-recovery ")
        .expect("it names one");
    rest.lines().next().unwrap_or_default().to_owned()
}

/// Recovers a service in epoch 0. The holder refuses it, accepts it, and finds every payment.
pub(crate) fn recover_without_loss(service: &Service, options: &[&str], holder: &mut Holder) {
    let recovered = recover(service, options);
    says(&recovered, 0, &[LOSSLESS]);
    serves_in(service, 1);
    holder.refuses(service);
    holder.accept(&digest(&recovered), &[(1, "survived")]);
    assert!(holder.credited() >= holder.paid());
    holder.settle();
}

fn wallet(namespace: &Namespace) -> Service {
    let mut manifest = apps::durable();
    manifest["metadata"] = json!({"name": "wallet", "namespace": namespace.name()});
    let service = Service::apply(namespace.cluster(), &manifest);
    service.full_strength();
    service
}

/// Deletes the volumes and the pods of these replicas.
pub(crate) fn destroy(namespace: &Namespace, service: &Service, replicas: &str) {
    let name = service.name();
    let selector =
        format!("--selector=byzantine.dev/service={name},byzantine.dev/replica in ({replicas})");
    kubectl(namespace, &["delete", "pvc", &selector, "--wait=false"]);
    kubectl(
        namespace,
        &["delete", "pods", &selector, "--force", "--grace-period=0"],
    );
}

pub(crate) fn await_loss(service: &Service) {
    eventually("the operator names the way out", LIMIT, || {
        let ready = service.condition("Ready").map(|it| it.message);
        let is_told = ready.as_ref().is_some_and(|it| it.contains("byz recover"));
        is_told.then_some(()).ok_or(format!("{ready:?}"))
    });
}

/// The operator makes the app claims of lost replicas again, at any time.
fn ledger_claims(namespace: &Namespace, selector: &str) -> Vec<String> {
    let output = "--output=jsonpath={.items[*].metadata.name}";
    let names = kubectl(namespace, &["get", "pvc", "--selector", selector, output]);
    let ledgers = names.split_whitespace().filter(|it| it.contains("ledger"));
    ledgers.map(str::to_owned).collect()
}

/// Waits until all members of an epoch serve. The status is that of the stopped service at first.
pub(crate) fn serves_in(service: &Service, epoch: u64) {
    reaches(service, epoch);
    service.full_strength();
}

fn replace(service: &Service, replica: &str) {
    let words = [
        "replace",
        service.name(),
        replica,
        "-n",
        service.namespace(),
    ];
    says(
        &byz([&words[..], &["--yes", "--any-node"]].concat()),
        0,
        &[],
    );
}

fn reaches(service: &Service, epoch: u64) {
    eventually("the status has the new epoch", LIMIT, || {
        let status = service.object()["status"].take();
        let is_new = status["membership"]["epoch"] == epoch;
        is_new.then_some(()).ok_or(format!("{status:#}"))
    });
}

#[test]
fn two_of_four_are_destroyed_and_no_payment_is_lost() {
    let namespace = Namespace::new("e2e-two-lost");
    let service = wallet(&namespace);
    let mut holder = Holder::open_accounts(&service);
    service.becomes("QuorumAvailable", "True");
    says(
        &recover(&service, &["--yes"]),
        1,
        &["the quorum is not lost"],
    );
    holder.pay_through(|| destroy(&namespace, &service, "0,3"));
    await_loss(&service);

    recover_without_loss(&service, &["--yes"], &mut holder);

    // A member that joins later follows the log through the recovery.
    replace(&service, "1");
    serves_in(&service, 2);
    holder.settle();
    let kept = ledger_claims(&namespace, "byzantine.dev/before-recovery=wallet");
    assert_eq!(kept, ["wallet-1-ledger", "wallet-2-ledger"]);
}

#[test]
#[ignore = "long"]
fn with_three_destroyed_it_serves_again_although_the_command_is_interrupted() {
    let namespace = Namespace::new("e2e-three-lost");
    let service = wallet(&namespace);
    let mut holder = Holder::open_accounts(&service);
    holder.pay_through(|| destroy(&namespace, &service, "0,1,3"));
    await_loss(&service);
    let before = ledger_claims(&namespace, "byzantine.dev/replica");

    says(
        &recover(&service, &["--yes"]),
        1,
        &["MAY BE LOST", "add --accept-loss"],
    );
    assert_eq!(ledger_claims(&namespace, "byzantine.dev/replica"), before);
    assert_eq!(mark(&service), Value::Null);
    // Killed before the commitment, after the keys were erased, and with some claims exchanged.
    for step in ["*-1-volume-copy*prepare*", "*-3-volume-copy*complete*"] {
        kill_at(&service, step);
        let blocked = recover(&service, &["--accept-loss"]);
        says(&blocked, 1, &["belongs to another", "kubectl delete"]);
        kubectl(
            &namespace,
            &["delete", "pods", "--selector=byzantine.dev/copy"],
        );
    }
    // The only survivor is lost too, with its new volume. The other new volumes have the log.
    let survivor = "--selector=byzantine.dev/replica=2";
    kubectl(&namespace, &["delete", "pvc", survivor]);
    kill_at(&service, "*0-ledger.i2*before-recovery*");
    let recovered = recover(&service, &[]);
    says(
        &recovered,
        0,
        &[
            "continuing the recovery",
            "replica 2 has lost its new volume",
        ],
    );
    reaches(&service, 1);
    service.ready();
    holder.refuses(&service);
    learn_fate(&holder, &digest(&recovered));
    replace(&service, "2");
    serves_in(&service, 2);
    holder.settle();
}

/// The survivor may or may not have seen the last payment, and the verdict must fit the balance.
fn learn_fate(holder: &Holder, digest: &str) {
    holder.accept(digest, &[(1, "survived")]);
    let (paid, credited) = (holder.paid(), holder.credited());
    let fate = if credited >= paid { "survived" } else { "lost" };
    holder.accept(digest, &[(paid, fate)]);
    holder.resume_after(paid.min(credited));
}

fn mark(service: &Service) -> Value {
    service.object()["metadata"]["annotations"]["byzantine.dev/stopped"].take()
}

/// Runs a recovery, and kills it when it starts a `kubectl` whose arguments match a pattern.
fn kill_at(service: &Service, pattern: &str) {
    let ran = intercept(service, pattern, "sleep 2; kill -9 $PPID; exit 1");
    assert!(
        !ran.success && !ran.errors.contains("error:"),
        "{pattern}: {}",
        ran.errors
    );
}

/// Runs a recovery, and shell commands before each `kubectl` whose arguments match a pattern.
fn intercept(service: &Service, pattern: &str, commands: &str) -> command::Ran {
    let directory = tempfile::tempdir().expect("there is a directory");
    let (wrapper, path) = (
        directory.path().join("kubectl"),
        std::env::var("PATH").unwrap_or_default(),
    );
    let script = format!(
        "#!/bin/sh\nPATH='{path}'\ncase \"$*\" in {pattern}) {commands};; esac\n\
         exec kubectl \"$@\"\n"
    );
    fs::write(&wrapper, script).expect("it is writable");
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).expect("it is ours");
    let (path, byz) = (
        format!("PATH={}:{path}", directory.path().display()),
        program("byz"),
    );
    let words = [
        &*path,
        &byz.to_string_lossy(),
        "recover",
        service.name(),
        "--accept-loss",
    ];
    let words = [&words[..], &["-n", service.namespace()]].concat();
    command::run("env", &words, "")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_ledger_may_exceed_the_ephemeral_storage_of_a_pod() {
    let namespace = Namespace::new("e2e-small-nodes");
    let apps = App::start(&namespace, [apps::memory()]).await;
    let service = &apps[0].service;
    let mut client = Follower::of(service);
    for number in 0..48 {
        let body = json!(format!("{number:04}").repeat(128 << 10));
        let call = Call::post("/", &body, format!("half-a-mebibyte-{number}"));
        assert_eq!(client.call(&call).await.leaf.status, 200);
    }
    let mut holder = Holder::open_accounts(service);
    let before = holder.read("/");
    destroy(&namespace, service, "1,2");
    await_loss(service);
    // A node that enforces no such limit reports no capacity, and would take no pod with a request.
    let [limit, request] = ["8Mi", "0"].map(|it| json!({"ephemeral-storage": it}));
    let limits = json!([{"type": "Container", "default": limit, "defaultRequest": request}]);
    let range = json!({
        "apiVersion": "v1", "kind": "LimitRange", "spec": {"limits": limits},
        "metadata": {"name": "small", "namespace": namespace.name()},
    });
    namespace.cluster().apply(&range.to_string());

    // The pod has its copy by then. A kubelet measures volumes at least every two minutes.
    let (file, place) = (holder.file("pod.json"), namespace.name());
    let look =
        format!("kubectl get pod memory-1-volume-copy -n {place} -o json >{file}; sleep 135");
    let recovered = intercept(service, "*-1-volume-copy*prepare*", &look).expected();
    // Not every kubelet enforces the limit.
    let pod = fs::read(file).expect("the pod was saved");
    let pod: Value = serde_json::from_slice(&pod).expect("kubectl writes JSON");
    let limits = &pod["spec"]["containers"][0]["resources"]["limits"];
    assert_eq!(limits["ephemeral-storage"], "8Mi");
    let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    assert!(volumes.any(|it| it["name"] == "scratch" && it["ephemeral"].is_object()));

    assert!(recovered.contains(LOSSLESS), "{recovered}");
    serves_in(service, 1);
    holder.refuses(service);
    holder.accept(&digest_in(&recovered), &[]);
    assert_eq!(holder.read("/").output, before.output);
    let claims = kubectl(&namespace, &["get", "pvc", "--output=name"]);
    assert!(!claims.contains("scratch"), "{claims}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn memory_and_directory_apps_keep_their_time_and_their_random_numbers() {
    let namespace = Namespace::new("e2e-lost-states");
    for app in App::start(&namespace, [apps::memory(), apps::directory()]).await {
        let service = &app.service;
        let mut holder = Holder::open_accounts(service);
        let before = holder.read("/");
        says(&before, 0, &["dice"]);
        destroy(&namespace, service, "1,2");
        await_loss(service);
        let recovered = recover(service, &["--yes"]);
        // The words depend on whether a write is ordered again, and `--yes` accepts no loss.
        says(&recovered, 0, &["acknowledged request"]);
        serves_in(service, 1);
        holder.refuses(service);
        holder.accept(&digest(&recovered), &[]);
        assert_eq!(holder.read("/").output, before.output);
    }
}
