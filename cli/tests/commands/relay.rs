//! `byz relay` checks its files, and follows the epochs whatever a gateway does.

use std::fs::File;
use std::net::TcpListener;

use byzantine_proof::{Membership, Policy};

use crate::epochs::gateway::{Behavior, Service};
use crate::history::{History, members};
use crate::local::{Project, Run};
use crate::stand_in::until;

const RELAY: &str = "relay -f shop.yaml --key relay.pem --policy policy --listen 127.0.0.1:0";

const MANIFEST: &str = "
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: shop}
spec:
  app: {image: shop}
  outbound:
    paths: [/pay]
    relay: {address: 'relay.test:15084', publicKey: 'KEY'}
    upstreams:
      - name: pay
        env: PAY_URL
        url: http://127.0.0.1:1
        credential: {header: Authorization, file: 'ROOT/project/secret'}
";

/// A project with all that a relay needs.
fn project() -> Project {
    let project = Project::new();
    let (_, key) = project.byz("keygen --relay relay.pem");
    let manifest = MANIFEST.replace("ROOT", project.root.to_str().unwrap());
    project.write("project/shop.yaml", &manifest.replace("KEY", key.trim()));
    project.write("project/secret", "Bearer sk_1\n");
    trust(&project, &members(0, 4, 1, 3), "");
    project
}

fn trust(project: &Project, membership: &Membership, comments: &str) {
    let policy = format!("{}{comments}", Policy::of(membership));
    project.write("project/policy", &policy);
    project.write("project/membership", &membership.to_text());
}

fn start(project: &Project, gateways: &str) -> Run {
    let log = File::create(project.root.join("log")).unwrap();
    let mut command = project.command(&format!("{RELAY} {gateways}"));
    command.stdout(log.try_clone().unwrap()).stderr(log);
    Run(command.spawn().unwrap())
}

fn logs(project: &Project, words: &str) {
    until(words, || project.read("log").contains(words));
}

#[test]
fn each_wrong_file_is_named_at_the_start() {
    let other_epoch = members(1, 4, 1, 3).to_text();
    for (file, text, code, words) in [
        ("relay.pem", None, 2, "not the key of spec.outbound.relay"),
        ("secret", None, 3, "cannot read"),
        ("secret", Some("sk_1\nsk_2"), 2, "it has several lines"),
        ("membership", None, 3, "membership is missing"),
        ("membership", Some(&other_epoch), 3, "but the policy is of"),
    ] {
        let project = project();
        std::fs::remove_file(project.root.join("project").join(file)).unwrap();
        if let Some(text) = text {
            project.write(&format!("project/{file}"), text);
        }
        project.byz("keygen --relay relay.pem");
        let (ended, printed) = project.byz(&format!("{RELAY} http://127.0.0.1:1"));
        let is_named = printed.contains(words) && !printed.contains("sk_");
        assert!(ended == code && is_named, "{ended}: {printed}");
    }
}

#[test]
fn only_the_latest_proven_members_count_and_a_stop_is_clean() {
    let (project, service) = (project(), Service::new(History::new(members(0, 4, 1, 3))));
    service.history().resize(4, 1, &[]);
    service.history().resize(7, 2, &[]);
    let gateways = [Behavior::Withholds, Behavior::Repeats(0), Behavior::Correct];
    let mut relay = start(&project, &gateways.map(|it| service.gateway(it)).join(" "));
    let latest = service.history().log.membership.origin().clone();
    logs(&project, &format!("counting the votes of {latest}"));
    relay.signal(nix::sys::signal::Signal::SIGTERM);
    assert_eq!(relay.0.wait().unwrap().code(), Some(0));
    assert!(!project.root.join("project/policy.epochs").exists());
}

#[test]
fn no_vote_counts_before_a_gateway_responds() {
    let (project, silent) = (project(), TcpListener::bind("127.0.0.1:0").unwrap());
    let _relay = start(
        &project,
        &format!("http://{}", silent.local_addr().unwrap()),
    );
    logs(&project, "no gateway proves the latest epoch");
    assert!(!project.read("log").contains("counting the votes"));
}

#[test]
#[ignore = "slow; it waits twice for the relay to read its policy"]
fn a_changed_policy_ends_an_epoch_but_restores_none() {
    let (project, service) = (project(), Service::new(History::new(members(0, 4, 1, 3))));
    trust(&project, &members(1, 4, 1, 3), "");
    let _relay = start(&project, &service.gateway(Behavior::Withholds));
    logs(&project, "counting the votes");
    trust(&project, &members(0, 4, 1, 3), "");
    logs(&project, "staying at epoch 1");
    trust(&project, &members(1, 4, 1, 3), "# recovery-ended-epoch 1\n");
    logs(&project, "counting no votes");
    assert_eq!(project.read("log").matches("counting the votes").count(), 1);
}
