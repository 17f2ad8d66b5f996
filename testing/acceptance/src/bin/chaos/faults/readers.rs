//! Faults of readers.
//!
//! With `--readers`, a seed has a crash-safe `Directory` app with one to three readers, with either
//! determinism, and in half of the seeds an excluded path. A quarter of the services get their
//! readers by a switch. Each must first serve a read after a restart point. It then has one of the
//! ordinary faults, half of the time a kill of sidecars or main processes, and two or three of
//! these:
//!
//! | Fault | What happens | Passes if |
//! |---|---|---|
//! | `kill-readers` | One or all readers of a replica are killed amid reads, alone or with its main process or sidecar | The service recovers |
//! | `bad-read` | One read of a burst always crashes its reader, hangs, or tries to write | All others succeed. If it does so on all replicas, it gets a certified 502 or 500, unless it has responded, and no app replays. |
//! | `stale-cache` | A read omits the last write, on one replica or on all | One is outvoted. On all, the response is certified, and the check of the history must report it. |
//! | `change-readers` | A switch turns readers off and on, or changes their paths, in half of the cases with a crash during its pause; or a restart changes their number | The service recovers, also from a kill of all processes after each switch |
//!
//! A reader marks its responses, so clients check that readers served exactly the declared reads.
//! With provided determinism, the response to a write depends on the reads that the main process
//! has had, so a replay that sends it others differs.

use std::time::Duration;

use byzantine_harness::service::Part;
use futures_util::future::join_all;
use nix::sys::signal::Signal;

use super::Fault;
use super::app::strikes;
use crate::Checked;
use crate::exercised::Event;
use crate::history::{Outcome, STALE};
use crate::readers::Readers;
use crate::schedule::REPLICAS;
use crate::script::{ANY, Defect};
use crate::world::{World, within};

/// The requests that are sent at the same time as a bad read.
const BYSTANDERS: u8 = 8;

/// Readers die amid slow reads, in some forms together with another process of their replica.
pub(super) async fn kill(world: &mut World, fault: &Fault) -> Checked {
    world.await_readers().await?;
    let count = match fault.variant {
        "one" => 1,
        _ => world.readers().count,
    };
    let kill = async {
        tokio::time::sleep(Duration::from_millis(fault.random().u64(..1500))).await;
        // At a restart point there are none.
        let kill_them = async || {
            let kill = |it| world.signal(&fault.targets, Part::Reader(it), Signal::SIGKILL);
            (0..count).flat_map(kill).count() > 0
        };
        let has_struck = within(world.patience, kill_them).await;
        for (variant, part) in [("with-app", Part::App), ("with-sidecar", Part::Sidecar)] {
            if fault.variant == variant {
                world.signal(&fault.targets, part, Signal::SIGKILL);
            }
        }
        has_struck
    };
    world.script.turn_on(&REPLICAS, Defect::Slow, ANY);
    let ((), has_struck) = tokio::join!(world.clients.traffic(24), kill);
    world.script.turn_off(&REPLICAS, Defect::Slow, ANY);
    if !has_struck {
        return Err("the harness failed: it finds no reader".to_owned());
    }
    world.exercised.note(Event::ReaderKill);
    Ok(())
}

/// A bug that one read always triggers. No other request may suffer from it.
pub(super) async fn bad_read(world: &mut World, fault: &Fault) -> Checked {
    let defect = match fault.variant {
        "crash-before" => Defect::CrashBefore,
        "crash-after" => Defect::CrashAfter,
        "hang" => Defect::Hang,
        _ => Defect::WriteInRead,
    };
    world.await_readers().await?;
    let (clients, replayed) = (&world.clients, replayed_calls(world).await);
    let read = clients.read();
    world.script.turn_on(&fault.targets, defect, read.id);
    let others = (0..BYSTANDERS).map(|number| match number % 4 {
        0 => clients.write(),
        _ => clients.read(),
    });
    let mut burst: Vec<_> = others.chain([read]).collect();
    fault.random().shuffle(&mut burst);
    let outcomes = join_all(burst.iter().map(|it| clients.send(*it, world.patience))).await;
    strikes(world, fault, defect, read.id).await?;
    for (request, outcome) in burst.iter().zip(outcomes) {
        let is_right = match defect {
            _ if request.id != read.id || fault.targets.len() == 1 => {
                matches!(outcome, Outcome::Listed(_))
            }
            Defect::CrashAfter => matches!(outcome, Outcome::Listed(_)),
            Defect::WriteInRead => outcome == Outcome::Failed,
            _ => clients.has_certified_502(read.id),
        };
        if !is_right {
            let (id, bad, state) = (request.id, read.id, world.describe().await);
            return Err(format!(
                "request {id} ended as {outcome:?}; the bad read is {bad}\n{state}"
            ));
        }
    }
    clients.traffic(3).await;
    // A replica that is outvoted repeatedly may rebuild its app.
    if fault.targets == REPLICAS && replayed_calls(world).await != replayed {
        return Err(format!("read {} has caused a replay", read.id));
    }
    world.exercised.note(Event::BadRead);
    Ok(())
}

async fn replayed_calls(world: &World) -> Vec<Option<u64>> {
    let statuses = world.statuses(&REPLICAS).await;
    let calls = statuses
        .iter()
        .map(|it| it["past"]["replayedCalls"].as_u64());
    calls.collect()
}

/// A cache in readers hides the last write. One replica is outvoted. On all of them the response is
/// certified, which no service can prevent, so that tests the run's own check of the history.
pub(super) async fn stale_cache(world: &mut World, fault: &Fault) -> Checked {
    let clients = &world.clients;
    let (write, read) = (clients.write(), clients.read());
    world.script.turn_on(&fault.targets, Defect::Cache, read.id);
    for request in [write, read] {
        clients.check()?;
        let outcome = clients.send(request, world.patience).await;
        if !matches!(outcome, Outcome::Listed(_)) {
            return Err(format!("request {} ended as {outcome:?}", request.id));
        }
    }
    strikes(world, fault, Defect::Cache, read.id).await?;
    if fault.targets.len() == 1 {
        return Ok(());
    }
    match clients.check() {
        Err(error) if error.starts_with(STALE) => {
            clients.void(read.id);
            world.exercised.note(Event::StaleRead);
            Ok(())
        }
        other => Err(format!(
            "the harness failed: its check of stale read {} gives {other:?}",
            read.id
        )),
    }
}

/// Readers are turned off and on again, or get other paths, or only their number changes.
pub(super) async fn change(world: &mut World, fault: &Fault) -> Checked {
    let (mut random, now) = (fault.random(), world.readers());
    match fault.variant {
        "off-and-on" => {
            world.switch_readers(Readers::OFF, random.bool()).await?;
            let readers = Readers::draw(&mut random);
            world.switch_readers(readers, random.bool()).await
        }
        "paths" => {
            let excludes = !now.excludes;
            let readers = Readers { excludes, ..now };
            world.switch_readers(readers, random.bool()).await
        }
        _ => {
            let count = now.count % 3 + 1;
            world.setup.readers = Some(Readers { count, ..now });
            world.edit_manifest();
            world.restart(&[]).await?;
            world.await_readers().await
        }
    }
}
