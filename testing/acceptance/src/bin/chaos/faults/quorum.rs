//! Two replicas are destroyed in the midst of requests, and `byz recover` must lose none.

use std::fs;
use std::time::Duration;

use byzantine_harness::machine::files_below;
use byzantine_harness::programs::{Ran, byz};
use byzantine_harness::service::Part;
use byzantine_proof::Digest;
use nix::sys::signal::Signal;

use super::Fault;
use crate::Checked;
use crate::administrator::ACCEPT_RANDOMNESS;
use crate::exercised::Event;
use crate::schedule::REPLICAS;
use crate::world::{World, harness};

/// For clients to verify the responses that were sent before all sidecars stood still.
const LAST_RESPONSES: Duration = Duration::from_secs(1);

pub(super) async fn lose(world: &mut World, fault: &Fault) -> Checked {
    let delay = Duration::from_millis(fault.random().u64(..300));
    // `byz run` would restart a sidecar that is killed.
    let freeze = async {
        tokio::time::sleep(delay).await;
        world.signal(&REPLICAS, Part::Sidecar, Signal::SIGSTOP);
    };
    // The outcome of a request that is cut off stays unknown.
    let traffic = tokio::time::timeout(delay + LAST_RESPONSES, world.clients.traffic(24));
    let _ = tokio::join!(traffic, freeze);
    world.service.kill_everything();
    for replica in &fault.targets {
        // The directory of the ledger may be a mount point.
        let home = world.service.replica_directory(*replica);
        for file in ["keys", "ledger"]
            .iter()
            .flat_map(|it| files_below(&home.join(it)))
        {
            harness(fs::remove_file(file))?;
        }
    }
    start_recovered(world, &["--yes"]).await?;
    world.exercised.note(Event::Recovery);
    Ok(())
}

/// Runs `byz recover` with these options, has the clients accept it, and starts the service.
pub(super) async fn start_recovered(world: &mut World, options: &[&str]) -> Checked {
    let data = world.service.data().display().to_string();
    let mut ran = byz([&["recover", "--data", &data], options].concat());
    if ran.errors.contains(ACCEPT_RANDOMNESS) {
        ran = byz([
            "recover",
            "--data",
            &data,
            "--accept-loss",
            ACCEPT_RANDOMNESS,
        ]);
    }
    start_after(world, &ran).await
}

/// The same for a `byz recover` that has run.
pub(super) async fn start_after(world: &mut World, ran: &Ran) -> Checked {
    let digest = ran.output.lines().find_map(|it| it.strip_prefix("digest "));
    let digest = digest
        .and_then(Digest::from_hex)
        .filter(|_| ran.code == Some(0));
    let digest =
        digest.ok_or_else(|| format!("byz recover failed: {}{}", ran.output, ran.errors))?;
    harness(world.clients.accept_recovery(digest).await)?;
    world.spawn(&[]).await;
    Ok(())
}
