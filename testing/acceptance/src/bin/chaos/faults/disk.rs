//! Faults of the ledger's volume.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_harness::service::Part;
use byzantine_harness::stored_bodies;
use futures_util::future::join_all;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::Fault;
use crate::Checked;
use crate::app::body_of;
use crate::clients::{BRIEFLY, LARGE_BYTES};
use crate::machine::files_below;
use crate::schedule::REPLICAS;
use crate::script::{ANY, Defect};
use crate::setup::State;
use crate::world::{World, harness, within};

const ROOMY_MEGABYTES: u32 = 1000;

/// A little more than a replica needs to accept requests.
const SCARCE_MEGABYTES: u32 = 45;

/// Responses of a megabyte each.
const BURST: usize = 80;

/// Volumes fill up. Their sidecars must still start, and go on when there is space.
pub(super) async fn full_disk(world: &mut World, fault: &Fault) -> Checked {
    world.stop().await?;
    world.mount_volumes(ROOMY_MEGABYTES)?;
    world.spawn(&[]).await;
    within(world.patience, async || world.are_ready(&REPLICAS).await).await;
    let by_responses = fault.variant == "by-responses";
    for target in &fault.targets {
        let free = if by_responses { SCARCE_MEGABYTES } else { 1 };
        harness(world.volume(*target).leave_free(free))?;
    }
    if by_responses {
        let reads: Vec<_> = (0..BURST).map(|_| world.clients.read()).collect();
        for read in &reads {
            world.script.turn_on(&REPLICAS, Defect::Bloat, read.id);
        }
        // All are accepted before the first response takes any space.
        world.script.turn_on_once(&REPLICAS, Defect::VerySlow, ANY);
        join_all(reads.into_iter().map(|it| world.clients.send(it, BRIEFLY))).await;
    } else {
        world.clients.traffic(9).await;
    }
    world.stop().await?;
    for target in fault.targets.iter().filter(|_| !by_responses) {
        harness(world.volume(*target).leave_free(0))?;
    }
    world.expire_bodies();
    world.spawn(&[]).await;
    stay_up(world).await?;
    for target in &fault.targets {
        harness(world.volume(*target).resize(ROOMY_MEGABYTES))?;
    }
    Ok(())
}

async fn stay_up(world: &World) -> Checked {
    let respond = async || {
        let are_up = join_all(REPLICAS.map(|it| world.is_up(it))).await;
        are_up.into_iter().all(|it| it)
    };
    let sidecars = || REPLICAS.map(|it| world.service.pid(it, Part::Sidecar));
    if within(world.patience, respond).await {
        let before = sidecars();
        tokio::time::sleep(Duration::from_secs(2)).await;
        if sidecars() == before && respond().await {
            return Ok(());
        }
    }
    Err(format!(
        "a sidecar cannot start on a full disk\n{}",
        world.describe().await
    ))
}

/// One bit changes in the stored body of an acknowledged write.
pub(super) async fn flip_body(world: &mut World, fault: &Fault) -> Checked {
    let write = world.clients.write_of(LARGE_BYTES);
    world.clients.send(write, world.patience).await;
    let body = body_of(write.id, LARGE_BYTES);
    let stores = fault
        .targets
        .iter()
        .map(|it| world.ledger(*it).join("blobs"));
    let stores: Vec<_> = stores.collect();
    let is_stored = |it: &PathBuf| stored_bodies::place(it, &body).is_some();
    within(world.patience, async || stores.iter().all(is_stored)).await;
    world.stop().await?;
    for store in stores {
        let at = fault.random().usize(..body.len());
        harness(stored_bodies::corrupt(&store, &body, at))?;
    }
    world.spawn(&[]).await;
    Ok(())
}

/// One bit changes in a file of one kind, if the replica has any.
pub(super) async fn flip_bit(world: &mut World, fault: &Fault) -> Checked {
    world.stop().await?;
    let mut random = fault.random();
    for target in &fault.targets {
        let files = files_of(world, *target, fault.variant);
        if let Some(file) = random.choice(&files) {
            flip(file, &mut random)?;
        }
    }
    world.spawn(&[]).await;
    Ok(())
}

/// The files with contents whose path in the ledger's directory contains `kind`.
pub(super) fn files_of(world: &World, replica: u8, kind: &str) -> Vec<PathBuf> {
    let ledger = world.ledger(replica);
    let mut files = files_below(&ledger);
    files.retain(|file| {
        let name = file.strip_prefix(&ledger).unwrap_or(file).to_string_lossy();
        name.contains(kind)
            && !name.ends_with("lock")
            && file.metadata().is_ok_and(|it| it.len() > 0)
    });
    files
}

/// Prefers a byte that is in use: much of a journal or a database is zeros.
pub(super) fn flip(file: &Path, random: &mut fastrand::Rng) -> Checked {
    let mut bytes = harness(fs::read(file))?;
    let start = random.usize(..bytes.len());
    let mut places = (start..bytes.len()).chain(0..start);
    let place = places.find(|it| bytes[*it] != 0).unwrap_or(start);
    bytes[place] ^= 1 << random.u8(..8);
    harness(fs::write(file, bytes))
}

/// Machines lose power in the middle of a batch, and with it all that was not synced.
pub(super) async fn power_loss(world: &mut World, fault: &Fault) -> Checked {
    let world = &*world;
    let writes: Vec<_> = (0..12).map(|_| world.clients.write()).collect();
    world.script.turn_on(&REPLICAS, Defect::Slow, ANY);
    // So that the writes share few batches.
    world.signal(&REPLICAS, Part::Sidecar, Signal::SIGSTOP);
    let clients = join_all(writes.iter().map(|it| world.clients.send(*it, 3 * BRIEFLY)));
    let cut = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        world.signal(&REPLICAS, Part::Sidecar, Signal::SIGCONT);
        tokio::time::sleep(Duration::from_millis(fault.random().u64(400..1100))).await;
        let stopped = world.signal(&fault.targets, Part::Sidecar, Signal::SIGSTOP);
        if !within(world.patience, async || {
            stopped.iter().all(|it| stands_still(*it))
        })
        .await
        {
            return Err("the harness failed: a sidecar does not stop".to_owned());
        }
        world.signal(&fault.targets, Part::App, Signal::SIGKILL);
        for target in &fault.targets {
            harness(world.machine.lose_unsynced(*target, &world.ledger(*target)))?;
        }
        world.script.turn_off(&REPLICAS, Defect::Slow, ANY);
        world.signal(&fault.targets, Part::Sidecar, Signal::SIGKILL);
        Ok(())
    };
    tokio::join!(clients, cut).1?;
    // No app has failed, and a `Durable` one is never asked for a response again.
    let executed = world.script.shown(fault.targets[0]);
    let is_lost = |id| world.clients.has_certified_502(id) && executed.contains(&id);
    match writes.iter().find(|it| is_lost(it.id)) {
        Some(write) if world.setup.state == State::Durable => Err(format!(
            "write {} took effect, but has a certified 502",
            write.id
        )),
        _ => Ok(()),
    }
}

/// Whether every thread has stopped, so that none is in the middle of a write.
fn stands_still(process: Pid) -> bool {
    let threads = fs::read_dir(format!("/proc/{process}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let mut states = threads.filter_map(|it| fs::read_to_string(it.path().join("stat")).ok());
    states.all(|it| {
        it.rsplit_once(") ")
            .is_some_and(|it| it.1.starts_with(['T', 'Z', 'X']))
    })
}
