//! Takes a server with `Directory` state through restart points, failures and a replacement.

use std::time::Duration;

use super::catalog::Files;
use super::proxy::Proxy;
use super::stages::{Outcome, await_app, play_stage};
use super::workspace::Workspace;
use crate::eventually::within;
use crate::reconfigure::{apply, configuration};
use crate::service::Part;
use crate::{Call, Launch, Service};

pub const FILE_STAGES: [&str; 5] = ["started", "killed", "point", "restarted", "replaced"];

/// More than the clients send between two restart points.
const RESTART_EVERY: u64 = 60;

/// For four servers to stop and start at once.
const POINT_DEADLINE: Duration = Duration::from_mins(5);

const KILLED: u8 = 1;
const REPLACED: u8 = 2;

pub(super) async fn check(
    launch: Launch,
    files: Files,
    workspace: &Workspace,
    outcome: &mut Outcome,
) {
    let interval = RESTART_EVERY.to_string();
    let mut launch = launch.with_options(&["--state", "directory", "--restart-every", &interval]);
    for pattern in files.logs {
        launch = launch.with_options(&["--state-logs", pattern]);
    }
    let mut service = launch.prepare().await;
    start(&mut service, 0).await;
    let proxy = Proxy::start(&service).await;
    play_stage(workspace, &mut service, &proxy, 0, outcome).await;

    service.kill(KILLED, Part::App);
    await_app(&service, KILLED, 1).await;
    play_stage(workspace, &mut service, &proxy, KILLED, outcome).await;

    pass_point(&service, files).await;
    play_stage(workspace, &mut service, &proxy, 0, outcome).await;

    // An orderly stop would end with a restart point, and leave nothing to replay.
    service.kill_everything();
    outcome.replayed = start(&mut service, 1).await;
    play_stage(workspace, &mut service, &proxy, 3, outcome).await;

    apply(&service, &["--replace", &REPLACED.to_string()]).await;
    configuration(&service, REPLACED, |it| it.number == 1 && it.member).await;
    await_app(&service, REPLACED, 0).await;
    play_stage(workspace, &mut service, &proxy, REPLACED, outcome).await;

    // The new member's files count too.
    let differing = pass_point(&service, files).await;
    outcome.differing = Some(differing.clone());
    let is_known = |file: &String| files.differing.iter().any(|known| file.contains(known));
    assert!(differing.iter().all(is_known), "{differing:?}");
    service.stop().await;
}

/// Returns how many calls a replica replayed.
async fn start(service: &mut Service, least: u64) -> u64 {
    service.spawn();
    let mut replayed = 0;
    for replica in service.replicas() {
        replayed = await_app(service, replica, least).await;
    }
    replayed
}

/// Sends reads until the next restart point is passed. Returns the files that differ there on any
/// replica.
async fn pass_point(service: &Service, files: Files) -> Vec<String> {
    let client = service.following(None);
    let status = service.status(0).await.expect("it is running");
    // The replicas of a crash-safe app may have requested a point, from which the calls then count.
    let last = status.directory.and_then(|it| it.snapshot_ordinal);
    let (executed, ordinal) = (status.ordinal, last.unwrap_or(0) + RESTART_EVERY);
    assert!(
        executed < ordinal,
        "the clients have sent {executed} requests"
    );
    for number in executed..=ordinal {
        let response = client
            .call(&Call::get(files.read, format!("read-{number}")), 0)
            .await;
        assert_eq!(response.status(), 200, "GET {}", files.read);
    }
    let mut differing = Vec::new();
    for replica in service.replicas() {
        let what = format!("replica {replica} has compared its snapshot");
        let compared = within(POINT_DEADLINE, &what, async || {
            let directory = service.status(replica).await?.directory?;
            match directory.difference.filter(|it| it.ordinal == ordinal) {
                Some(difference) => (difference.count > 0).then_some(difference.files),
                None => (directory.certified_ordinal == Some(ordinal)).then(Vec::new),
            }
        });
        differing.extend(compared.await);
    }
    differing.sort();
    differing.dedup();
    differing
}
