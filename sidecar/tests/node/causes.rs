//! A sidecar sends the causes that earlier programs read from its text.

use std::fs;

use byzantine_status::{Cause, Status};
use serde_json::{Value, json};

use crate::service::{Replica, serving};
use crate::support::{Sidecar, eventually, free_address, page};

/// Whether the replica sends these causes.
fn reports(replica: &Replica, expected: &[Cause]) -> bool {
    let answer = page(replica.admin, "/status").ok();
    let status = answer.and_then(|(_, it)| serde_json::from_str::<Status>(&it).ok());
    status.is_some_and(|it| it.causes.as_deref() == Some(expected))
}

#[test]
fn the_causes_follow_the_app_and_the_links() {
    let (_directory, [mut replica, mut others @ ..]) = serving();
    eventually("an empty list", || reports(&replica, &[]));

    replica.process.stop();
    let mut settings: Value = serde_json::from_slice(&fs::read(&replica.config).unwrap()).unwrap();
    let address = free_address().to_string();
    settings["app"]["address"] = json!(address);
    fs::write(&replica.config, settings.to_string()).unwrap();
    replica.process = Sidecar::start(0, &replica.config);
    let mut causes = vec![Cause::AppDown, Cause::NotListening { address }];
    eventually("an app that is down", || reports(&replica, &causes));

    others[0].process.kill();
    others[1].process.kill();
    let (connected, members, quorum) = (2, 4, 3);
    causes.insert(
        1,
        Cause::CutOff {
            connected,
            members,
            quorum,
        },
    );
    eventually("a missing quorum", || reports(&replica, &causes));
}
