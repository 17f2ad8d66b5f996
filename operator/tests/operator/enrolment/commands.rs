//! The command of `spec.exec` reaches the sidecars that are to run it, and nobody else.

use byzantine_config::Command;
use byzantine_proof::Digest;
use byzantine_test_support::eventually_async;
use serde_json::{Value, json};

use super::replica::{Replica, enrol_all, send};
use super::service::Service;

const WORD: &str = "forget-alice";

/// Puts a command with the longest input into the spec, and returns the label that names it.
fn ask(service: &Service) -> String {
    let input = "x".repeat(Command::MAX_INPUT_BYTES);
    let exec = json!({"ticket": "t1", "command": [WORD], "input": input});
    service.edit("spec", json!({"app": {"image": "x"}, "exec": exec}));
    let path = "/apis/byzantine.dev/v1alpha1/namespaces/bank/byzantineservices/wallet";
    let resource = service.api.get(path).unwrap();
    let uid = resource["metadata"]["uid"].as_str().unwrap();
    let salt = Digest::tagged("byzantine-command-salt/v1", &[uid.as_bytes(), b"t1"]);
    let command = Command::new(vec![WORD.to_owned()], input.into(), salt.to_string());
    command.unwrap().name("v2")
}

fn reach(service: &Service, label: &str, stage: &str) {
    let switch = json!({"stage": stage, "version": label, "trial": 3});
    service.edit("status", json!({"app": {"switch": switch}}));
}

async fn fetch(service: &Service, replica: u8, holder: Option<u8>) -> (u16, Value) {
    let token = holder.map(|it| service.api.issue(service.token(it)));
    let field = token.map(|it| format!("\r\nauthorization: Bearer {it}"));
    let field = field.unwrap_or_default();
    let head = format!("GET /v1/commands/bank/wallet/{replica} HTTP/1.1{field}");
    send(service, &head, "").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sidecars_have_a_command_only_while_they_are_to_run_it() {
    let service = Service::start().await;
    let replicas: Vec<Replica> = (0..4).map(|it| Replica::new(&service, it)).collect();
    let [first, ..] = enrol_all(&replicas).await;
    let follow = |it: usize| tokio::spawn(replicas[it].follower().follow(first.membership.clone()));
    let (label, following) = (ask(&service), [0, 3].map(follow));
    let have = |kind: &str| {
        let file = format!("keys/{kind}-command");
        [0, 3].map(|it: usize| replicas[it].volume.join(&file).exists())
    };
    reach(&service, &label, "Preparing");
    eventually_async("the trial's", || have("proposed") == [false, true]).await;
    assert_eq!(have("approved"), [false; 2]);
    reach(&service, &label, "Pausing");
    eventually_async("the pause's", || have("approved") == [true; 2]).await;
    reach(&service, &label, "Switched");
    eventually_async("the withdrawal", || have("approved") == [false; 2]).await;
    assert_eq!(have("proposed"), [false; 2]);
    for task in following {
        task.abort();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_pod_that_is_to_run_a_command_gets_it() {
    let service = Service::start().await;
    let label = ask(&service);
    let directive = || send(&service, "GET /v1/directives/bank/wallet HTTP/1.1", "");
    assert_eq!(directive().await.1.get("command"), None);
    reach(&service, &label, "Preparing");
    let notice = json!({"label": label, "trial": 3});
    assert_eq!(directive().await.1["command"], notice);
    assert_eq!(fetch(&service, 3, Some(3)).await.1["words"][0], WORD);
    for (replica, holder, status) in [(3, None, 401), (3, Some(0), 403), (0, Some(0), 404)] {
        assert_eq!(fetch(&service, replica, holder).await.0, status);
    }
    let edited = json!({"ticket": "t1", "command": ["another"]});
    service.edit("spec", json!({"app": {"image": "x"}, "exec": edited}));
    assert_eq!(fetch(&service, 3, Some(3)).await.0, 404);
}
