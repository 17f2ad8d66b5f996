//! The release's clients keep a checkpoint while the service prunes its hashes, or is recovered.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use byzantine_harness::aging::{Aging, checkpoint, keep_fewest_hashes, page};
use byzantine_harness::comeback::caught_up;
use byzantine_harness::programs::byz;
use byzantine_harness::reconfigure::all_in;
use byzantine_harness::recovery::{destroy, recover};
use byzantine_harness::{Launch, Service};
use serde_json::json;

use super::{Outcome, driver, gateways, javascript, output, python};
use crate::released_byz;
use crate::request::Request;

/// The libraries' default deadline, in seconds.
const DEADLINE: u32 = 30;

/// For a call that is retried until its deadline.
const SHORT_DEADLINE: u32 = 10;

const CLIENTS: [Client; 3] = [Client::Call, Client::JavaScript, Client::Python];

#[derive(Debug, Clone, Copy)]
enum Client {
    Call,
    JavaScript,
    Python,
}

/// A client with a policy and a checkpoint of its own, which last from one call to the next.
struct User {
    client: Client,
    gateways: Vec<String>,
    policy: PathBuf,
    checkpoint: PathBuf,
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_verifies_within_the_hashes_and_is_no_fork_below_them() {
    let mut aging = Aging::start("keep", &[]).await;
    let old = User::all(&aging.service, "old");
    aging.pay(150).await;
    let recent = User::all(&aging.service, "recent");
    aging.age(&[0, 1, 2, 3]).await;
    aging.restart("keep", keep_fewest_hashes).await;
    all_in(&mut aging.service, 0, 0).await;
    caught_up(&mut aging.service, 0).await;

    for user in &recent {
        user.gets_for_its_proof(&aging.service, 200).await;
        user.advances();
    }
    for user in &old {
        user.gets_for_its_proof(&aging.service, 410).await;
        user.fails(SHORT_DEADLINE, "E_CHECKPOINT_EXPIRED");
        fs::remove_file(&user.checkpoint).unwrap();
        user.advances();
    }
    aging.service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_is_refused_until_the_policy_is_replaced() {
    let mut service = Launch::wallet().start().await;
    let users = User::all(&service, "user");
    caught_up(&mut service, 1).await;
    service.stop().await;
    destroy(&service, &[0, 3]);
    let recovered = recover(&service, &["--yes"]);
    assert_eq!(recovered.code, Some(0), "{recovered:#?}");
    service.start().await;

    let printed = byz(["policy", "--data", service.data().to_str().unwrap()]);
    assert_eq!(printed.code, Some(0), "{printed:#?}");
    for user in &users {
        user.fails(DEADLINE, "E_RECOVERED");
        fs::write(&user.policy, &printed.output).unwrap();
        user.advances();
        let saved = user.saved().unwrap();
        assert!(saved.lines().next().unwrap().contains("/1-"), "{saved}");
    }
    service.stop().await;
}

impl User {
    /// One for each client, after its first call.
    fn all(service: &Service, name: &str) -> [Self; 3] {
        CLIENTS.map(|client| {
            let directory = service.data().with_file_name(format!("{name}-{client:?}"));
            fs::create_dir(&directory).unwrap();
            let user = Self {
                client,
                gateways: gateways(service),
                policy: directory.join("policy"),
                checkpoint: directory.join("checkpoint"),
            };
            fs::copy(service.policy_file(), &user.policy).unwrap();
            user.advances();
            user
        })
    }

    /// A call verifies, and leaves a larger checkpoint.
    #[track_caller]
    fn advances(&self) {
        let (client, before) = (self.client, self.size());
        assert_eq!(self.read(DEADLINE), Ok(()), "{client:?}");
        assert!(self.size() > before, "{client:?} is still at {before:?}");
    }

    /// A call fails with this code, reports no fork, and leaves the checkpoint as it was.
    #[track_caller]
    fn fails(&self, deadline: u32, code: &str) {
        let (client, before) = (self.client, self.saved());
        let Err(error) = self.read(deadline) else {
            panic!("{client:?} has accepted a response");
        };
        assert!(
            error.contains(code),
            "{client:?} does not say {code}: {error}"
        );
        assert!(!error.contains("E_ROLLBACK"), "{client:?}: {error}");
        assert_eq!(self.saved(), before, "{client:?}");
    }

    /// Every gateway responds with this status to a request for a proof from its checkpoint.
    async fn gets_for_its_proof(&self, service: &Service, status: u16) {
        for replica in service.replicas() {
            let (old, new) = (
                self.size().unwrap(),
                checkpoint(service, replica).await.size,
            );
            let name = format!("consistency/{old}/{new}");
            assert_eq!(page(service, replica, &name).await.status, status, "{name}");
        }
    }

    fn saved(&self) -> Option<String> {
        fs::read_to_string(&self.checkpoint).ok()
    }

    fn size(&self) -> Option<u64> {
        self.saved()?.lines().nth(1)?.parse().ok()
    }

    /// An ordered read. `byz call` has no deadline, and gives up after three rounds.
    fn read(&self, deadline: u32) -> Result<(), String> {
        match self.client {
            Client::Call => self.call(),
            Client::JavaScript => self.drive(&mut javascript(), deadline),
            Client::Python => self.drive(python().arg(driver("client.py")), deadline),
        }
    }

    fn call(&self) -> Result<(), String> {
        let mut command = Command::new(released_byz());
        command.args(["call", "--fail"]);
        command.args(self.gateways.iter().map(|it| format!("{it}/total")));
        command.arg("--policy").arg(&self.policy);
        command.arg("--checkpoint").arg(&self.checkpoint);
        let ran = command.output().unwrap();
        let failure = || format!("{}\n{}", ran.status, String::from_utf8_lossy(&ran.stderr));
        ran.status.success().then_some(()).ok_or_else(failure)
    }

    fn drive(&self, command: &mut Command, deadline: u32) -> Result<(), String> {
        let input = json!({
            "servers": self.gateways,
            "policy": self.policy,
            "requests": [Request::new("GET", "/total", 200)],
            "checkpoint": self.checkpoint,
            "deadline": deadline,
        });
        let printed = output(command.arg(input.to_string())).unwrap();
        let [outcome]: [Outcome; 1] = serde_json::from_str(&printed).unwrap();
        outcome.map(|(status, body)| assert_eq!(status, 200, "{body}"))
    }
}
