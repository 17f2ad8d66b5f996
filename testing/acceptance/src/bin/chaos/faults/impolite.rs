//! Everyday events that an impolite app survives alone. Before each, the app acknowledges a write
//! that no replay repeats, and its next stop may be set to fail.

use std::time::Duration;

use byzantine_harness::service::Part;
use nix::sys::signal::Signal;

use super::Fault;
use crate::Checked;
use crate::clients::{BRIEFLY, Clients};
use crate::habits::Habit;
use crate::history::Outcome;
use crate::schedule::REPLICAS;
use crate::script::{ANY, Defect, Id};
use crate::setup::{Feature, RESTART_EVERY};
use crate::world::{World, within};

/// A habit that an earlier fault has set off can stop the service during each.
const WRITE_ATTEMPTS: u8 = 3;

/// The write that no replay repeats, a read that starts a timer, and two more writes.
const CALLS_BEFORE_FAULT: u64 = 4;

/// Ctrl-C, and a new start.
pub(super) async fn interrupt(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    amid_requests(&world.clients, fault, world.interrupt()).await?;
    world.restart(&[]).await
}

/// SIGKILL to one part of the targets.
pub(super) async fn crash(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    let part = if fault.variant == "app" {
        Part::App
    } else {
        Part::Sidecar
    };
    let saved = saved_by_all(world);
    let kill = async { world.signal(&fault.targets, part, Signal::SIGKILL) };
    amid_requests(&world.clients, fault, kill).await;
    if fault.others().is_empty() {
        note_unsaved(world, &saved);
    }
    Ok(())
}

/// SIGKILL to every process, `byz run` included, and a new start.
pub(super) async fn crash_all(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    let saved = saved_by_all(world);
    let kill = async { world.service.kill_everything() };
    amid_requests(&world.clients, fault, kill).await;
    note_unsaved(world, &saved);
    world.spawn(&[]).await;
    Ok(())
}

/// A restart point becomes due, and its stop fails.
pub(super) async fn failed_point(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    world.clients.traffic(RESTART_EVERY).await;
    Ok(())
}

/// Half of all faults come while requests are under way.
async fn amid_requests<T>(clients: &Clients, fault: &Fault, event: impl Future<Output = T>) -> T {
    let mut random = fastrand::Rng::with_seed(!fault.seed);
    let requests = if random.bool() { 6 } else { 0 };
    let delayed = async {
        tokio::time::sleep(Duration::from_millis(random.u64(..150))).await;
        event.await
    };
    tokio::join!(clients.traffic(requests), delayed).1
}

async fn set_off_habits(world: &mut World, fault: &Fault) -> Checked {
    let mut random = fault.random();
    // Otherwise the last restart point may be too recent for an automatic repair.
    if random.bool() {
        world.skip_time_between_repairs();
    }
    world.clients.traffic(random.u32(..=12)).await;
    pass_near_point(world).await;
    let id = executed_write(world).await?;
    let mut some = REPLICAS.to_vec();
    random.shuffle(&mut some);
    some.truncate(random.usize(1..=REPLICAS.len()));
    let (clients, script) = (&world.clients, &world.script);
    for habit in &world.setup.habits {
        match habit {
            Habit::ReplayRefuses => script.turn_on(&REPLICAS, Defect::Refuse, id),
            Habit::ReplayRewords => script.turn_on(&REPLICAS, Defect::Differ, id),
            Habit::ReplayCrashes => script.turn_on(&REPLICAS, Defect::CrashBefore, id),
            Habit::StopHangs => script.turn_on_once(&some, Defect::HangAfterSaving, ANY),
            Habit::StopFails => script.turn_on_once(&some, Defect::FailAfterSaving, ANY),
            Habit::StopAwaitsTimer => {
                let read = clients.read();
                script.turn_on(&REPLICAS, Defect::StartTimer, read.id);
                clients.send(read, BRIEFLY).await;
            }
            _ => {}
        }
    }
    for _ in 0..random.u8(..3) {
        clients.send(clients.write(), BRIEFLY).await;
    }
    Ok(())
}

/// A restart point directly after the write would spare it every replay.
async fn pass_near_point(world: &World) {
    let status = world.status(REPLICAS[0]).await;
    let point = status["directory"]["certifiedOrdinal"].as_u64();
    let due = point.unwrap_or_default() + u64::from(RESTART_EVERY);
    let left = due.saturating_sub(status["ordinal"].as_u64().unwrap_or_default());
    if left <= CALLS_BEFORE_FAULT {
        for _ in 0..left {
            world.clients.send(world.clients.read(), BRIEFLY).await;
        }
    }
}

/// An acknowledged write that all apps have executed, so that only a replay can bring it again.
async fn executed_write(world: &mut World) -> Checked<Id> {
    for _ in 0..WRITE_ATTEMPTS {
        let write = world.clients.write();
        let outcome = world.clients.send(write, BRIEFLY).await;
        let has_it = |replica: &u8| world.script.shown(*replica).contains(&write.id);
        if matches!(outcome, Outcome::Listed(_))
            && within(BRIEFLY, async || REPLICAS.iter().all(has_it)).await
        {
            return Ok(write.id);
        }
        world.recover().await?;
    }
    let described = world.describe().await;
    Err(format!("no write reaches all apps\n{described}"))
}

fn saved_by_all(world: &World) -> Vec<Id> {
    let saved = REPLICAS.map(|it| world.script.saved(it));
    saved.into_iter().min_by_key(Vec::len).unwrap_or_default()
}

/// An app that saves only at SIGTERM would lose these writes alone too.
fn note_unsaved(world: &mut World, saved: &[Id]) {
    if world.setup.has(Feature::SavesAtExit) {
        world.unsaved = world.clients.writes();
        world.unsaved.retain(|it| !saved.contains(it));
    }
}
