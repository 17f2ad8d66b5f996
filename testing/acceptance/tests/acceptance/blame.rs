//! `byz status` names the stored data that differs, and advises what works.

use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::{Call, Launch, Service};

/// The status once the service serves and it contains a text.
async fn status_with(service: &Service, text: &str) -> String {
    let data = service.data().display().to_string();
    let status = async || byz(["status", "--data", &data]);
    let has_it = |it: &Ran| it.code == Some(0) && it.output.contains(text);
    until(text, status, has_it).await.output
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_data_that_differs_is_named_with_the_command_that_chooses_a_replica() {
    let project = tempfile::tempdir().expect("a temporary directory can be made");
    let app = repository().join("testing/acceptance/apps/tosses.py");
    let launch = Launch::command(&["python3", &app.display().to_string()]);
    let launch = launch.with_options(&["--state", "directory"]);
    let mut service = launch.in_project(project.path()).start().await;
    let call = Call::post("/noise", &serde_json::Value::Null, "noise");
    assert_eq!(service.client().call(&call, 0).await.status(), 502);
    let data = service.data().display().to_string();
    let ran = byz(["snapshot", "--data", &data]);
    assert_eq!(ran.code, Some(1), "{ran:#?}");
    assert!(ran.errors.contains("their files differ"), "{ran:#?}");
    let command = format!("`byz recover --data {data} --from-files --replica N`");
    let text = status_with(&service, &command).await;
    assert!(text.contains("stored.txt (content)"), "{text}");
    service.stop().await;
}
