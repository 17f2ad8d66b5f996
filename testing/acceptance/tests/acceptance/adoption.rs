//! Adoption: a service moves to the latest behavior version by itself, once that is safe.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use byzantine_base::config::Behavior;
use byzantine_base::telemetry::status::AdoptionDelay;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::reconfigure::{adopted, all_in, delayed, for_all, for_one, save};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use byzantine_store::behavior_record;
use serde_json::{Value, json};
use tempfile::TempDir;

/// A stopped service of version 7, whose apps can be kept from starting.
struct Journal {
    service: Service,
    faults: TempDir,
}

impl Journal {
    async fn of_version_7() -> Self {
        let faults = tempfile::tempdir().unwrap();
        let mut service = Self::launch(&faults, "first").of_version(7).start().await;
        write(&service, "first").await;
        service.stop().await;
        service.allow_adoption();
        Self { service, faults }
    }

    fn launch(faults: &TempDir, app_version: &str) -> Launch {
        let app = repository().join("testing/acceptance/apps/journal.py");
        let script = format!(
            "while [ -e {}/$BYZANTINE_REPLICA ]; do sleep 0.1; done; exec python3 {}",
            faults.path().display(),
            app.display()
        );
        let launch = Launch::command(&["sh", "-c", &script, app_version]);
        launch.with_options(&["--no-project"])
    }

    fn hold_app(&self, replica: u8) {
        std::fs::write(self.faults.path().join(replica.to_string()), "").unwrap();
    }

    fn release_app(&self, replica: u8) {
        std::fs::remove_file(self.faults.path().join(replica.to_string())).unwrap();
    }

    /// Starts it without the apps of replicas 2 and 3, and waits until the others approve.
    async fn start_with_two_apps(&mut self) {
        self.hold_app(2);
        self.hold_app(3);
        self.service.spawn();
        for replica in [2, 3] {
            delayed(&self.service, replica, AdoptionDelay::AppNotServing).await;
        }
        for replica in [0, 1] {
            delayed(&self.service, replica, approvals(2)).await;
        }
    }
}

const fn approvals(count: usize) -> AdoptionDelay {
    AdoptionDelay::Approvals { count, needed: 3 }
}

async fn write(service: &Service, key: &str) {
    let call = Call::post("/entries", &json!(key), key);
    assert_eq!(service.client().call(&call, 1).await.status(), 201);
}

async fn entries(service: &Service, key: &str) -> Vec<Value> {
    let state = service.client().call(&Call::get("/entries", key), 1).await;
    state.json()["entries"].as_array().unwrap().clone()
}

fn status_text(service: &Service) -> String {
    byz(["status", "--data", service.data().to_str().unwrap()]).output
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_approves_only_while_its_app_serves() {
    let mut journal = Journal::of_version_7().await;
    journal.start_with_two_apps().await;
    journal.hold_app(1);
    journal.service.kill(1, Part::App);
    delayed(&journal.service, 1, AdoptionDelay::AppNotServing).await;
    delayed(&journal.service, 0, approvals(1)).await;

    (1..4).for_each(|replica| journal.release_app(replica));
    let service = &mut journal.service;
    adopted(service).await;
    service.printed("has adopted behavior version").await;
    assert!(!status_text(service).contains("not adopted"));
    assert_eq!(entries(service, "last").await.len(), 1);
    let again = for_all(service, &["apply", "--behavior", "8"]).await;
    assert_eq!(again.code, Some(0), "{again:#?}");
    all_in(service, 1, 0).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_without_an_app_lets_the_others_adopt_in_its_view() {
    let mut journal = Journal::of_version_7().await;
    journal.start_with_two_apps().await;
    let service = &journal.service;
    let primary = async || {
        let status = service.status(1).await?;
        (!status.in_view_change && !status.sits_out).then_some(status.primary)
    };
    let primary = until("a primary", primary, Option::is_some).await.unwrap();
    if primary < 2 {
        journal.hold_app(primary);
        service.kill(primary, Part::App);
        delayed(service, primary, AdoptionDelay::AppNotServing).await;
    }
    let view_changes = async || service.status(1).await.unwrap().counters.view_changes;
    let before = view_changes().await;
    let others = [2, 3].into_iter().filter(|it| *it != primary);
    others.for_each(|replica| journal.release_app(replica));
    let behavior = async || Some(service.status(1).await?.behavior);
    let latest = Some(Behavior::LATEST.number());
    until("the adoption", behavior, |it| *it == latest).await;
    assert_eq!(view_changes().await, before);
    write(service, "second").await;
    journal.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_delays_its_member_and_is_outdated_once_the_others_have_adopted() {
    let mut journal = Journal::of_version_7().await;
    journal.start_with_two_apps().await;
    let service = &journal.service;
    let proposed = for_one(service, 1, &["propose", "--max-body", "1MiB"]).await;
    let file = save(service, "next", &proposed);
    let approved = for_one(service, 1, &["approve", "--no-wait", &file]).await;
    assert_eq!(approved.code, Some(0), "{approved:#?}");
    delayed(service, 1, AdoptionDelay::Proposal).await;
    assert!(status_text(service).contains("1 of 3 approvals"));

    journal.release_app(2);
    journal.release_app(3);
    adopted(&mut journal.service).await;
    let service = &journal.service;
    let text = async || status_text(service);
    until("it is outdated", text, |it| it.contains("outdated: ")).await;
    let late = for_one(service, 2, &["approve", "--no-wait", &file]).await;
    assert!(
        late.errors.contains("propose the change again"),
        "{late:#?}"
    );
    journal.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_changes_of_the_first_run_of_this_release_follow_the_adoption() {
    let mut journal = Journal::of_version_7().await;
    let options = ["--max-body", "1MiB", "--reconfigure", "--switch"];
    let service = &mut journal.service;
    service.reconfigure(Journal::launch(&journal.faults, "second").with_options(&options));
    service.start().await;
    service.printed("switched: ").await;
    adopted(service).await;
    let large = Call::post("/entries", &json!("x".repeat(2 << 20)), "large");
    let refused = service.client().send(&large, 0).await.unwrap();
    assert_eq!(refused.status, 413);
    assert_eq!(entries(service, "last").await.len(), 1);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_has_the_latest_version_whatever_its_manifest_names() {
    let launch = Launch::wallet_with("  http: {behavior: 4}");
    let project = tempfile::tempdir().unwrap();
    let mut service = launch.in_project(project.path()).start().await;
    let created = behavior_record::read(&service.data()).unwrap();
    assert_eq!(created, Some(Behavior::LATEST));
    let status = service.status(0).await.unwrap();
    assert_eq!(status.behavior, Behavior::LATEST.number());
    service.stop().await;
}
