//! Backup and restore, by the commands of the manual.

use std::fs;
use std::time::Instant;

use byzantine_e2e::command::{self, Ran};
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::programs::{byz, program, repository};
use serde_json::{Value, json};

use super::apps::{self, App};

const PAGE: &str = "docs/operations/backup-and-recovery.md";

/// An administrator's working directory.
struct Desk(tempfile::TempDir);

impl Desk {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("there is a temporary directory"))
    }

    /// Runs the first shell block under a heading of the manual, with these variables.
    fn try_section(&self, heading: &str, variables: &[(&str, &str)]) -> Ran {
        let page = fs::read_to_string(repository().join(PAGE)).expect("the page exists");
        let section = page.split_once(&format!("\n## {heading}\n"));
        let block = section.and_then(|(_, rest)| rest.split_once("```sh\n")?.1.split_once("```"));
        let (commands, _) = block.expect("the section has a shell block");
        let (byz, path) = (program("byz"), std::env::var("PATH").unwrap_or_default());
        let programs = byz.parent().expect("it is in a directory").display();
        let mut words = vec![format!("--chdir={}", self.0.path().display())];
        words.push(format!("PATH={programs}:{path}"));
        words.extend(variables.iter().map(|(name, it)| format!("{name}={it}")));
        let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
        words.extend(["bash", "-euo", "pipefail", "-c", commands]);
        command::run("env", &words, "")
    }

    /// Runs a section for each app at once.
    fn section(&self, heading: &str, apps: &[App]) {
        let run = |service: &Service| {
            let (started, name) = (Instant::now(), service.name());
            let variables = [("NAMESPACE", service.namespace()), ("NAME", name)];
            let ran = self.try_section(heading, &variables);
            let last = ran.errors.lines().last().unwrap_or_default().to_owned();
            let output = ran.expected();
            println!("  {heading}, {:.0?}: {last}\n{output}", started.elapsed());
        };
        std::thread::scope(|scope| {
            for app in apps {
                scope.spawn(|| run(&app.service));
            }
        });
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Why a restore into that namespace fails.
    fn refusal(&self, namespace: &str, name: &str) -> String {
        let variables = [("NAMESPACE", namespace), ("NAME", name)];
        let errors = self
            .try_section("Restore a whole service", &variables)
            .refused();
        let (_, error) = errors.split_once("error: ").expect("byz says why");
        println!("  refused: {}", error.trim_end());
        error.to_owned()
    }

    /// A call of a client that has the backup's policy, and remembers its checkpoints.
    fn call(&self, service: &Service) -> byzantine_harness::programs::Ran {
        let policy = self.path("client-policy");
        let saved = self.path(&format!("{}-backup/policy", service.name()));
        fs::copy(saved, &policy).expect("the backup has the policy");
        let endpoint = service.endpoint();
        let url = format!("{}/accounts/ada", endpoint.url());
        byz(["call", &url, "--policy", &policy])
    }
}

/// Moves a wallet that has the account `ada` into another namespace.
pub(crate) async fn moves(service: Service, target: &Namespace) {
    let (desk, mut app) = (Desk::new(), App::seen(service, Value::Null).await);
    let (name, namespace) = (app.service.name().to_owned(), app.service.namespace());
    let variables = [
        ("NAMESPACE", namespace),
        ("NAME", &name),
        ("TARGET", target.name()),
    ];
    let moved = desk.try_section("Move a service to another namespace or cluster", &variables);
    print!("{}", moved.expected());
    app.service = Service::named(target.cluster(), target.name(), &name);
    app.is_unchanged("moved to another namespace").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn restored_into_its_deleted_namespace() {
    let (desk, namespace) = (Desk::new(), Namespace::new("e2e-restore"));
    let apps = App::start(&namespace, [apps::memory(), apps::directory()]).await;
    desk.section("Back up a service on Kubernetes", &apps);
    for app in &apps {
        app.is_unchanged("backed up").await;
        apps::write(&app.service, ["late".to_owned()]).await;
    }
    let before = desk.call(&apps[0].service);
    assert_eq!(before.code, Some(0), "{before:?}");
    let refusal = desk.refusal(namespace.name(), "memory");
    assert!(refusal.contains("is not empty"), "{refusal}");

    drop(namespace);
    let _namespace = Namespace::new("e2e-restore");
    desk.section("Restore a whole service", &apps);
    for app in &apps {
        app.service.full_strength();
        app.is_unchanged("restored").await;
    }
    // The client has seen a later log. It notices while the restored one is shorter, and afterwards.
    for round in 0..2 {
        let after = desk.call(&apps[0].service);
        assert!(after.errors.contains("E_ROLLBACK"), "{after:?}");
        apps::write(&apps[0].service, (0..5).map(|it| format!("new{round}{it}"))).await;
    }
    println!("  a client that saw a later checkpoint reports E_ROLLBACK");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn restored_elsewhere_after_a_switch_and_a_rotation() {
    let (desk, namespace) = (Desk::new(), Namespace::new("e2e-origin"));
    let target = Namespace::new("e2e-elsewhere");
    let mut apps = App::start(&namespace, [apps::durable()]).await;
    let service = apps[0].service.clone();
    let env = json!([{"name": "WALLET_SCHEMA", "value": "2"}]);
    for (spec, result) in [
        (json!({"keyGeneration": 2}), "Epoch 1"),
        (json!({"app": {"env": env}}), "Switched"),
    ] {
        service.patch(&json!({"spec": spec}));
        service.changes_until(result);
        service.full_strength();
    }
    apps[0] = App::seen(service.clone(), Value::Null).await;
    let configuration = service.object()["status"]["configuration"]["text"].clone();
    desk.section("Back up a service on Kubernetes", &apps);
    apps::write(&service, ["late".to_owned()]).await;
    let refusal = desk.refusal(target.name(), "durable");
    assert!(refusal.contains("still runs in namespace"), "{refusal}");

    super::delete_all(&namespace);
    let refusal = desk.refusal(target.name(), "durable");
    assert!(refusal.contains("still has volumes"), "{refusal}");
    super::kubectl(&namespace, &["delete", "pvc", "--all"]);
    apps[0].service = Service::named(target.cluster(), target.name(), "durable");
    desk.section("Restore a whole service", &apps);
    apps[0].service.full_strength();
    apps[0].is_unchanged("restored elsewhere").await;
    let status = apps[0].service.object()["status"].clone();
    assert_eq!(status["configuration"]["text"], configuration);
    assert_eq!(status["keyGeneration"], 2);
    apps[0].service.comes_to("Progressing", "UpToDate");
}
