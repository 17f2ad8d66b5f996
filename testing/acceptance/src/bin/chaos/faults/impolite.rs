//! Everyday events that an impolite app survives alone. Before each, the app acknowledges a write
//! that no replay repeats, and its next stop may be set to fail.
//!
//! An impolite run tests that a write that any correct replica's disk or running app still had is
//! there after the advice has been followed. With `--impolite`, every seed is such a run. A third
//! of its `Directory` apps are declared crash-safe, a third write through without declaring it, and
//! a third save only at SIGTERM. The seed chooses their habits, which `habits.rs` lists:
//!
//! | Habit | Apps |
//! |---|---|
//! | Closes the connection after a 500; sends a body with HEAD; waits for open connections at SIGTERM; buffers random numbers | Half, for each |
//! | A replay refuses an acknowledged write, answers it differently, or crashes at it | All |
//! | A stop hangs or fails once on some replicas, or a timer prevents every stop | A third, and all with `failed-point` |
//! | The responses to some reads and writes have a random bit that replicas and replays do not agree on; the files stay equal | Two thirds |
//!
//! One more client requests the pages that differ whenever the others send requests. In half of
//! those runs it also continues while the service recovers. Before the first fault, one such page
//! must get a 502, and every request beside it must succeed. A write to such a page that was
//! acknowledged counts like any other. These pages cause restart points, which spare replays. So
//! without `--operations`, such a seed runs a second time without them.
//!
//! A run has one or two faults, each after a write that no replay repeats. It ends with a restart,
//! and a quarter of the runs then rebuild a replica.
//!
//! | Fault | What happens |
//! |---|---|
//! | `interrupt` | Ctrl-C |
//! | `crash` | SIGKILL to one, two or all apps, or to their sidecars |
//! | `crash-three` | The same on three replicas. Or three apps are killed with `byz run`, and the fourth is stopped by its guard. |
//! | `crash-all` | SIGKILL to every process |
//! | `failed-point` | The stop at a restart point fails |
//! | `beside-silent` | One to three apps are killed while another replica has `--fault mute`, or its sidecar stands still. The other three must recover without it, unless it alone has an acknowledged write. |
//! | `lost-disks` | After Ctrl-C or a crash of every process, two replicas lose all their files, and `byz recover` begins a new epoch |
//! | `equal-replay` | Three or four replicas crash with no call in flight. Their replays answer the last write as before, but do not store it. The app is always crash-safe. |
//! | `refused-switch` | The next version fails in its trial, or in the pause. The three replicas outside the trial must serve again without a command, unless the app fails to stop and is not crash-safe. |
//! | `edit-project` | After Ctrl-C or a crash, the project gets new code and another database of the app's name, with or without a journal. Only the code may reach the replicas. |
//!
//! With `--operations` too, a run instead has `byz exec`, `byz purge` and both of these, in any order:
//!
//! | Fault | What happens |
//! |---|---|
//! | `change-variable` | Every process is killed with no call in flight. The next start has a variable with which the app refuses all earlier writes. A crash-safe app must return without a command. |
//! | `restore-unrepeatable` | A backup follows a write that no replay repeats, and is then all that is left of the service. A crash-safe app must return without a further command. |

use std::fs;
use std::time::Duration;

use byzantine_harness::Service;
use byzantine_harness::service::Part;
use nix::sys::signal::{Signal, kill};

use super::Fault;
use super::quorum::start_after;
use crate::Checked;
use crate::administrator::differs;
use crate::app::KEY_VARIABLE;
use crate::clients::{BRIEFLY, Clients};
use crate::exercised::Event;
use crate::habits::Habit;
use crate::history::Outcome;
use crate::schedule::REPLICAS;
use crate::script::{ANY, Defect, Id};
use crate::setup::RESTART_EVERY;
use crate::world::{World, harness, within};

/// For clients to verify the responses that were sent before the service ended.
const LAST_RESPONSES: Duration = Duration::from_secs(1);

/// For a sidecar to record the end of a call that its status already counts.
const RECORDING: Duration = Duration::from_millis(500);

/// A habit that an earlier fault has set off can stop the service during each.
const WRITE_ATTEMPTS: u8 = 3;

/// The write that no replay repeats, a read that starts a timer, and two more requests.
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
    if fault.variant == "app-and-run" {
        return crash_with_run(world, fault).await;
    }
    let kill = async {
        world.signal(&fault.targets, part(fault), Signal::SIGKILL);
        world.losses_after(&fault.targets)
    };
    world.losses = amid_requests(&world.clients, fault, kill).await;
    Ok(())
}

/// SIGKILL to the targets' apps and to `byz run`. The other app is stopped by its guard, so it counts
/// only with what it then saves.
async fn crash_with_run(world: &mut World, fault: &Fault) -> Checked {
    await_rest(world).await;
    let run = world.run().ok_or("byz run has ended")?;
    let signal = |signal| harness(kill(run, signal).map_err(Into::into));
    // It would restart the apps.
    signal(Signal::SIGSTOP)?;
    world.signal(&fault.targets, Part::App, Signal::SIGKILL);
    signal(Signal::SIGKILL)?;
    let has_ended = |it: &u8| world.service.pid(*it, Part::App).is_none();
    within(world.patience, async || REPLICAS.iter().all(has_ended)).await;
    tokio::time::sleep(RECORDING).await;
    world.service.kill_everything();
    world.losses = world.losses_after(&REPLICAS);
    world.spawn(&[]).await;
    Ok(())
}

/// SIGKILL to every process, `byz run` included, and a new start.
pub(super) async fn crash_all(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    kill_amid_requests(world, fault).await;
    world.losses = world.losses_after(&REPLICAS);
    world.spawn(&[]).await;
    Ok(())
}

/// The targets' apps are killed while another replica is silent. It stays so until the last restart.
pub(super) async fn crash_beside_silent(world: &mut World, fault: &Fault) -> Checked {
    let silent = fault.others()[0];
    if fault.variant == "mute" {
        world.mute(silent).await?;
    } else {
        world.freeze(silent);
    }
    world.recover().await?;
    crash(world, fault).await
}

/// The service ends, the targets lose all their files, and `byz recover` begins a new epoch.
pub(super) async fn lose_disks(world: &mut World, fault: &Fault) -> Checked {
    let unrepeatable = set_off_habits(world, fault).await?;
    let killed = if fault.variant == "after-stop" {
        world.stop().await?;
        &fault.targets[..]
    } else {
        kill_amid_requests(world, fault).await;
        &REPLICAS
    };
    for replica in &fault.targets {
        harness(fs::remove_dir_all(
            world.service.replica_directory(*replica),
        ))?;
        harness(world.script.clear_saved(*replica))?;
    }
    world.losses = world.losses_after(killed);
    // The last requests are executed again, and no survivor may know their first responses.
    world.excuse(unrepeatable);
    let data = world.service.data().display().to_string();
    let words = ["recover", "--data", &data].map(str::to_owned);
    let ran = world.confirm_recovery(&words).await?;
    start_after(world, &ran).await?;
    world.exercised.note(Event::Recovery);
    Ok(())
}

/// A quorum crashes at rest, and its replays answer the last write as before without storing it.
/// Any later response would show the difference.
pub(super) async fn replay_equally(world: &mut World, fault: &Fault) -> Checked {
    let id = last_write(world, &mut fault.random()).await?;
    await_rest(world).await;
    world.script.turn_on(&REPLICAS, Defect::Forget, id);
    for replica in &fault.targets {
        harness(world.script.clear_shown(*replica))?;
    }
    world.signal(&fault.targets, part(fault), Signal::SIGKILL);
    // Until a sidecar has noticed the crash it is ready, and a request would be a call in flight.
    let has_forgotten = |it: &u8| world.script.has_struck(*it, Defect::Forget, id);
    for replica in &fault.targets {
        let has_replayed = async || {
            has_forgotten(replica)
                || world.script.shown(*replica).contains(&id)
                || differs(&world.status(*replica).await)
        };
        within(world.patience, has_replayed).await;
    }
    if fault.targets.iter().all(has_forgotten) {
        world.exercised.note(Event::EqualReplay);
    }
    Ok(())
}

/// Every process is killed at rest, and the app's key changes before the next start.
pub(super) async fn change_variable(world: &mut World, fault: &Fault) -> Checked {
    last_write(world, &mut fault.random()).await?;
    await_rest(world).await;
    kill_everything(&mut world.service);
    world.losses = world.losses_after(&REPLICAS);
    world.keep_variable(KEY_VARIABLE, &world.clients.read().id.to_string());
    world.spawn(&[]).await;
    recover_unaided(world, fault).await?;
    world.exercised.note(Event::ChangedVariable);
    Ok(())
}

/// The service is restored from a backup that has a write which no replay repeats. An app that is not
/// crash-safe may have that write only in memory, so it first gets the snapshot that the manual advises.
pub(super) async fn restore(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    if !world.setup.is_crash_safe {
        let data = world.service.data().display().to_string();
        world.byz(&["snapshot", "--data", &data]).await?;
    }
    super::backup::restore(world, fault).await?;
    recover_unaided(world, fault).await
}

/// Waits until the service has recovered from a fault that has left all replicas with the same files.
async fn recover_unaided(world: &mut World, fault: &Fault) -> Checked {
    let earlier = world.exercised.events().len();
    world.recover().await?;
    let events = world.exercised.events();
    if world.setup.is_crash_safe && events[earlier..].contains(&Event::Administrator) {
        let violation = "a crash-safe app with equal copies has needed a command";
        fault.blame(world, violation);
    }
    Ok(())
}

/// A restart point becomes due, and its stop fails.
pub(super) async fn failed_point(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    world.clients.traffic(RESTART_EVERY).await;
    Ok(())
}

fn part(fault: &Fault) -> Part {
    if fault.variant == "sidecar" {
        Part::Sidecar
    } else {
        Part::App
    }
}

/// The apps first stand still, or one might save in the moment between the end of `byz run` and its own.
pub(super) fn kill_everything(service: &mut Service) {
    for app in REPLICAS.iter().filter_map(|it| service.pid(*it, Part::App)) {
        // It may have ended a moment ago.
        let _ = kill(app, Signal::SIGSTOP);
    }
    service.kill_everything();
}

/// Clients do not wait for the next start. The outcome of a request that is cut off stays unknown.
async fn kill_amid_requests(world: &mut World, fault: &Fault) {
    let (requests, delay) = timing(fault);
    let traffic = tokio::time::timeout(delay + LAST_RESPONSES, world.clients.traffic(requests));
    let kill = async {
        tokio::time::sleep(delay).await;
        kill_everything(&mut world.service);
    };
    let _ = tokio::join!(traffic, kill);
}

async fn amid_requests<T>(clients: &Clients, fault: &Fault, event: impl Future<Output = T>) -> T {
    let (requests, delay) = timing(fault);
    let delayed = async {
        tokio::time::sleep(delay).await;
        event.await
    };
    tokio::join!(clients.traffic(requests), delayed).1
}

/// Half of all faults come while requests are under way: how many, and after how long.
fn timing(fault: &Fault) -> (u32, Duration) {
    let mut random = fastrand::Rng::with_seed(!fault.seed);
    let requests = if random.bool() { 6 } else { 0 };
    (requests, Duration::from_millis(random.u64(..150)))
}

/// Waits until all replicas have made the same calls.
async fn await_rest(world: &World) {
    let are_level = async || {
        let statuses = world.statuses(&REPLICAS).await;
        let is_level = |key: &&str| statuses.iter().all(|it| it[key] == statuses[0][key]);
        ["ordinal", "executedSequence"].iter().all(is_level)
    };
    // A failed stop may have left some behind.
    within(BRIEFLY, are_level).await;
    tokio::time::sleep(RECORDING).await;
}

/// Some requests, and then a write that all apps have executed, and that no restart point follows.
async fn last_write(world: &mut World, random: &mut fastrand::Rng) -> Checked<Id> {
    // Otherwise the last restart point may be too recent for an automatic repair.
    if random.bool() {
        world.skip_time_between_repairs();
    }
    world.clients.traffic(random.u32(..=12)).await;
    pass_near_point(world).await;
    executed_write(world).await
}

/// Returns the write that no replay repeats.
pub(super) async fn set_off_habits(world: &mut World, fault: &Fault) -> Checked<Id> {
    let mut random = fault.random();
    let id = last_write(world, &mut random).await?;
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
    for number in 0..random.u8(..3) {
        let differs = number == 0 && world.setup.has_differing_pages();
        let request = if differs {
            clients.differing()
        } else {
            clients.write()
        };
        clients.send(request, BRIEFLY).await;
    }
    Ok(id)
}

/// A restart point directly after the write would spare it every replay.
async fn pass_near_point(world: &World) {
    let status = world.status(world.present()[0]).await;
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
            && within(BRIEFLY, async || world.present().iter().all(has_it)).await
        {
            return Ok(write.id);
        }
        world.recover().await?;
    }
    let described = world.describe().await;
    Err(format!("no write reaches all apps\n{described}"))
}
