//! What an upgraded service can do next, with one administrator for each replica.

use std::process::Command;

use byzantine_harness::Service;
use byzantine_harness::reconfigure::{for_one, save};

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

/// The release's `byz call` verifies a response of every gateway by the first policy.
pub(crate) fn released_client_verifies(service: &Service, target: &str) {
    for replica in service.replicas() {
        let mut call = Command::new(released_byz());
        call.args(["call", &(service.gateway(replica) + target), "--policy"]);
        let output = call.arg(service.policy_file()).output().unwrap();
        assert!(output.status.success(), "at {replica}: {output:?}");
    }
}
