//! What an upgraded service can do next, with one administrator for each replica.

use std::process::Command;

use byzantine_harness::Service;
use byzantine_harness::reconfigure::{configuration, for_all, for_one, save};

use crate::released_byz;

/// Replica 0 proposes a change, and the first three approve it.
pub(crate) async fn agree(service: &Service, change: &[&str]) {
    let proposed = for_one(service, 0, &[&["propose"], change].concat()).await;
    let next = save(service, "next", &proposed);
    for replica in [0, 1] {
        let approved = for_one(service, replica, &["approve", "--no-wait", &next]).await;
        assert_eq!(approved.code, Some(0), "{approved:#?}");
    }
    let last = for_one(service, 2, &["approve", &next]).await;
    assert!(last.output.contains("is in effect"), "{last:#?}");
    println!("{}", last.output);
}

/// Rule 56, while replica 3 is upgraded and replica 0 is not.
pub(crate) async fn nothing_is_approved(service: &Service) {
    let change = ["propose", "--key-retention", "2h"];
    let next = save(service, "early", &for_one(service, 3, &change).await);
    for ran in [
        for_one(service, 0, &["approve", &next]).await,
        for_all(service, &["approve", &next]).await,
    ] {
        assert_eq!(ran.code, Some(1), "{ran:#?}");
        assert!(ran.errors.contains("an earlier release"), "{ran:#?}");
    }
    // This administrator cannot see the others' admin ports, so the sidecar holds the approval back.
    let ran = for_one(service, 3, &["approve", "--no-wait", &next]).await;
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    let found = configuration(service, 3, |it| {
        let successor = it.successor.as_ref();
        successor.is_some_and(|it| it.detail.contains("release"))
    });
    assert!(!found.await.successor.unwrap().approves);
    assert_eq!(for_one(service, 3, &["withdraw"]).await.code, Some(0));
}

/// The release's `byz call` verifies a response of every gateway by the first policy.
pub(crate) fn released_client_verifies(service: &Service, target: &str) {
    for replica in service.replicas() {
        let mut call = Command::new(released_byz());
        call.args(["call", &(service.gateway(replica) + target), "--policy"]);
        let output = call.arg(service.policy_file()).output().unwrap();
        assert!(output.status.success(), "at {replica}: {output:?}");
    }
}
