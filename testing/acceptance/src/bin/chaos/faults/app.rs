//! Faults of the app.

use std::time::{Duration, Instant};

use byzantine_executor::LATE_TIMEOUT;
use byzantine_harness::service::Part;
use futures_util::future::join_all;
use nix::unistd::Pid;

use super::Fault;
use crate::Checked;
use crate::clients::BRIEFLY;
use crate::history::Outcome;
use crate::schedule::REPLICAS;
use crate::script::{ANY, Defect, Id};
use crate::setup::{RESTART_EVERY, State};
use crate::world::{World, within};

/// For a passing reason, such as low memory, a write crashes the app whenever it is tried.
pub(super) async fn crash_before(world: &mut World, fault: &Fault) -> Checked {
    let write = world.clients.write();
    world
        .script
        .turn_on(&fault.targets, Defect::CrashBefore, write.id);
    world.clients.send(write, 2 * BRIEFLY).await;
    let struck = strikes(world, fault, Defect::CrashBefore, write.id).await;
    world.clients.traffic(3).await;
    world
        .script
        .turn_off(&fault.targets, Defect::CrashBefore, write.id);
    struck
}

pub(super) async fn crash_after(world: &mut World, fault: &Fault) -> Checked {
    once_in_traffic(world, fault, Defect::CrashAfter).await
}

/// A write blocks the app, which is restarted only after [`LATE_TIMEOUT`].
pub(super) async fn hang(world: &mut World, fault: &Fault) -> Checked {
    once_in_traffic(world, fault, Defect::Hang).await?;
    await_replacement(world, fault, &apps(world, fault)).await;
    Ok(())
}

fn apps(world: &World, fault: &Fault) -> Vec<Option<Pid>> {
    let app = |replica: &u8| world.service.pid(*replica, Part::App);
    fault.targets.iter().map(app).collect()
}

/// Waits for as long as the sidecars allow a write to take, unless they restart these apps sooner.
async fn await_replacement(world: &World, fault: &Fault, hung: &[Option<Pid>]) {
    let is_replaced = || apps(world, fault).iter().zip(hung).all(|it| it.0 != it.1);
    let began = Instant::now();
    while world.setup.state != State::None && began.elapsed() < LATE_TIMEOUT && !is_replaced() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// A write fails without effect, and would succeed in a replay.
pub(super) async fn transient_500(world: &mut World, fault: &Fault) -> Checked {
    once_in_traffic(world, fault, Defect::Fail).await
}

async fn once_in_traffic(world: &World, fault: &Fault, defect: Defect) -> Checked {
    let write = world.clients.write();
    world.script.turn_on_once(&fault.targets, defect, write.id);
    tokio::join!(world.clients.send(write, BRIEFLY), world.clients.traffic(6));
    strikes(world, fault, defect, write.id).await
}

/// A bug that one read triggers, also in every replay. It is never healed.
pub(super) async fn fatal_read(world: &mut World, fault: &Fault) -> Checked {
    let defect = match fault.variant {
        "crash-before" => Defect::CrashBefore,
        "crash-after" => Defect::CrashAfter,
        _ => Defect::Hang,
    };
    let read = world.clients.read();
    world.script.turn_on(&fault.targets, defect, read.id);
    world.clients.send(read, BRIEFLY).await;
    strikes(world, fault, defect, read.id).await?;
    // If probes do not need the lock that the read holds, only the next write shows the hang.
    if defect == Defect::Hang && world.setup.state != State::None {
        let began = Instant::now();
        let is_served = async || {
            let outcome = world.clients.send(world.clients.write(), BRIEFLY).await;
            matches!(outcome, Outcome::Listed(_))
        };
        while began.elapsed() < LATE_TIMEOUT && !is_served().await {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
    Ok(())
}

/// The same with an acknowledged write, which only an administrator may take back.
pub(super) async fn fatal_write(world: &mut World, fault: &Fault) -> Checked {
    let write = world.clients.write();
    world
        .script
        .turn_on(&fault.targets, Defect::CrashAfter, write.id);
    world.voidable.set(Some(write.id));
    world.clients.send(write, BRIEFLY).await;
    strikes(world, fault, Defect::CrashAfter, write.id).await
}

/// Each target is outvoted on another read of one burst. No state differs.
pub(super) async fn differ_once(world: &mut World, fault: &Fault) -> Checked {
    let World {
        clients, script, ..
    } = &*world;
    // Every app gets the whole burst before the first verdict.
    let mut reads = vec![clients.read(), clients.read()];
    for read in &reads {
        script.turn_on_once(&REPLICAS, Defect::Slow, read.id);
    }
    for target in &fault.targets {
        let read = clients.read();
        script.turn_on_once(&[*target], Defect::Differ, read.id);
        reads.push(read);
    }
    join_all(reads.iter().map(|it| clients.send(*it, BRIEFLY))).await;
    // An app that was outvoted earlier in the burst may not get to its own read.
    tokio::time::sleep(Duration::from_secs(1)).await;
    for read in reads {
        script.turn_off(&fault.targets, Defect::Differ, read.id);
    }
    Ok(())
}

/// The service restarts, and for a while the app responds to its snapshots with 503.
pub(super) async fn refuse_snapshot(world: &mut World, fault: &Fault) -> Checked {
    world
        .script
        .turn_on(&fault.targets, Defect::RefuseSnapshot, ANY);
    world.restart(&[]).await?;
    let struck = strikes(world, fault, Defect::RefuseSnapshot, ANY).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    world
        .script
        .turn_off(&fault.targets, Defect::RefuseSnapshot, ANY);
    struck
}

/// The app cannot save its state at one restart point.
pub(super) async fn fail_at_exit(world: &mut World, fault: &Fault) -> Checked {
    world
        .script
        .turn_on_once(&fault.targets, Defect::FailAtExit, ANY);
    for _ in 0..=RESTART_EVERY {
        if world.clients.send(world.clients.write(), BRIEFLY).await == Outcome::Unknown {
            break;
        }
    }
    strikes(world, fault, Defect::FailAtExit, ANY).await
}

/// A run whose fault never happened must not pass.
pub(super) async fn strikes(world: &World, fault: &Fault, defect: Defect, id: Id) -> Checked {
    let struck = |replica: &u8| world.script.has_struck(*replica, defect, id);
    if within(world.patience, async || fault.targets.iter().any(struck)).await {
        return Ok(());
    }
    Err(format!(
        "no app got to the defect\n{}",
        world.describe().await
    ))
}
