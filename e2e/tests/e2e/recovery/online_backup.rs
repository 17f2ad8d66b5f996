//! Online backups through `kubectl exec`, with no more rights than the scheduled job has, and their
//! restore into an empty namespace.

use std::fs;

use byzantine_e2e::customer::Customer;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::backups;
use byzantine_harness::programs::{byz, repository};

use super::apps::{self, App};
use super::holder::Holder;
use super::kubectl;
use super::lost_quorum::{digest, recover, says, serves_in};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn backed_up_while_it_serves() {
    let namespace = Namespace::new("e2e-online-backup");
    let mut manifest = apps::durable();
    manifest["metadata"]["name"] = "wallet".into();
    let apps = App::start(&namespace, [manifest]).await;
    let (service, desk) = (
        &apps[0].service,
        tempfile::tempdir().expect("there is a directory"),
    );
    let example = repository().join("examples/kubernetes/backup-schedule.yaml");
    kubectl(
        &namespace,
        &["apply", "--filename", &example.to_string_lossy()],
    );

    let path = |name: &str| desk.path().join(name).display().to_string();
    let config = kubectl(
        &namespace,
        &["config", "view", "--minify", "--flatten", "--output=json"],
    );
    let mut config: serde_json::Value = serde_json::from_str(&config).expect("it prints JSON");
    let token = kubectl(&namespace, &["create", "token", "wallet-backup"]);
    config["users"][0]["user"] = serde_json::json!({"token": token.trim()});
    fs::write(path("kubeconfig"), config.to_string()).expect("it can be written");
    let back_up = |replica| {
        let (file, config, recipient) =
            (path("wallet.age"), path("kubeconfig"), backups::recipient());
        let words = ["online-backup", &file, "wallet", "-n", namespace.name()];
        let options = ["--kubeconfig", &config, "-r", &recipient, "--from", replica];
        tokio::task::block_in_place(|| byz([&words[..], &options].concat()))
    };

    let refused = back_up("1");
    assert!(refused.errors.contains("forbidden"), "{refused:?}");
    let mut customer = Customer::start(service.endpoint(), service.policy(), "backup");
    customer.more(50).await;
    let written = back_up("3");
    assert_eq!(written.code, Some(0), "{written:?}");
    customer.more(10).await;
    let tally = customer.satisfied().await;
    assert!(tally.refusals.is_empty(), "{:?}", tally.refusals);

    fs::write(path("policy"), service.policy().to_string()).expect("it can be written");
    let [file, policy, plain] = ["wallet.age", "policy", "plain"].map(|it| desk.path().join(it));
    let report = backups::unpack(&file, &policy, &plain);
    assert!(report["sequence"].as_u64() >= Some(50), "{report}");
    assert!(plain.join("shared/resource.json").exists() && !plain.join("data/journal").exists());
}

#[test]
#[ignore = "long"]
fn restored_into_an_empty_namespace_after_a_rotation() {
    let (namespace, target) = (Namespace::new("e2e-saved"), Namespace::new("e2e-empty"));
    let mut manifest = apps::durable();
    manifest["metadata"]["namespace"] = namespace.name().into();
    let service = Service::apply(namespace.cluster(), &manifest);
    service.full_strength();
    let mut holder = Holder::open_accounts(&service);
    holder.pay(5);
    service.patch(&serde_json::json!({"spec": {"app": {"secretGeneration": 1}}}));
    service.changes_until("Switched");
    service.comes_to("Progressing", "UpToDate");
    service.full_strength();
    holder.pay(5);
    assert_eq!(holder.credited(), 10);
    let (file, recipient) = (holder.file("backup.age"), backups::recipient());
    let words = ["online-backup", &file, "durable", "-n", namespace.name()];
    says(&byz([&words[..], &["-r", &recipient]].concat()), 0, &[]);
    holder.pay(2);

    let copy = Service::named(target.cluster(), target.name(), "durable");
    let (identity, policy) = (
        backups::identity().display().to_string(),
        holder.file("policy"),
    );
    let options = [
        "--backup",
        &file,
        "--identity",
        &identity,
        "--policy",
        &policy,
    ];
    let accepted = [&options[..], &["--accept-loss"]].concat();
    says(&recover(&service, &accepted), 1, &["is not empty"]);
    says(&recover(&copy, &accepted), 1, &["still runs in namespace"]);
    kubectl(&namespace, &["delete", "bzs,pvc", "--all"]);
    says(&recover(&copy, &options), 1, &["LOST", "add --accept-loss"]);
    assert_eq!(
        kubectl(&target, &["get", "pvc,secrets,pods", "--output=name"]),
        ""
    );

    let recovered = recover(&copy, &accepted);
    says(&recovered, 0, &["is starting in namespace e2e-empty"]);
    serves_in(&copy, 1);
    holder.refuses(&copy);
    holder.accept(&digest(&recovered), &[(10, "survived"), (12, "lost")]);
    assert_eq!(holder.credited(), 10);
    holder.resume_after(10);
    holder.settle();
    copy.comes_to("Progressing", "UpToDate");
}
