//! `byz exec` and `byz purge` amid requests, with a kill at one of their stages.
//!
//! With `--operations`, a seed has a `Directory` app, and in any order one `byz exec`, one
//! `byz purge` and one of the ordinary faults. At a stage that the seed
//! chooses, half of them meet a kill of every process, and a third a kill of one or two sidecars or
//! apps. If a command then ends with code 3, `byz exec --last` gives its outcome. One that the kill
//! has undone is repeated, and must succeed.
//!
//! | Fault | What happens | Passes if |
//! |---|---|---|
//! | `exec` | The command adds a write to the app's list | The write is there exactly once if `byz` says that it has taken effect, and otherwise never |
//! | `purge` | Requests store a secret in the app's files, and delete it | The data directory has the secret until the purge, and no file has it afterwards. Every gateway answers the retry of an earlier write with 410. |

use std::fs;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use byzantine_harness::machine::files_below;
use byzantine_harness::programs::Ran;
use byzantine_harness::service::Part;
use nix::sys::signal::Signal;
use serde_json::Value;

use super::Fault;
use crate::Checked;
use crate::clients::{LARGE_BYTES, Request, SECRET_TEXT};
use crate::exercised::Event;
use crate::history::Outcome;
use crate::schedule::REPLICAS;
use crate::setup::RESTART_EVERY;
use crate::world::{World, harness, within};

/// In their order. A purge has no trial, and so begins with the third.
pub(super) const STAGES: &[&str] = &["Preparing", "Testing", "Pausing", "Loading", "Switched"];

/// The exit code for an outcome that is not known yet.
const UNDECIDED: Option<i32> = Some(3);

/// How long a killed service stays down, and how long clients wait between their requests.
const BREAK: Duration = Duration::from_millis(500);

/// The command is a write, which the history judges like any other.
pub(super) async fn exec(world: &mut World, fault: &Fault) -> Checked {
    let own = harness(std::env::current_exe())?.display().to_string();
    let mut kill = Some(fault).filter(|it| !it.targets.is_empty());
    loop {
        let id = world.clients.begin_command();
        let words = ["exec", "--", &own, "append", "{data}", &id.to_string()];
        let (asked, has_struck) = operate(world, &words, &mut kill).await?;
        let ran = conclusion(world, asked).await?;
        let has_effect = ran.code == Some(0);
        // The output of a single replica may be that of the trial.
        let list = serde_json::from_str(&ran.output).ok();
        let outcome = match list.filter(|_| !ran.errors.contains("no other confirms")) {
            _ if !has_effect => Outcome::Failed,
            Some(list) => Outcome::Listed(list),
            None => Outcome::Unlisted,
        };
        world.clients.end_command(id, outcome);
        world.recover().await?;
        if has_effect {
            world.exercised.note(Event::Command);
            let missing = || format!("command {id} is lost, after: {}", ran.errors);
            return world.clients.has_seen(id).then_some(()).ok_or_else(missing);
        } else if !has_struck {
            fault.blame(world, &format!("byz exec failed: {}", ran.errors));
            return Ok(());
        }
        world.exercised.note(Event::UndoneOperation);
    }
}

pub(super) async fn purge(world: &mut World, fault: &Fault) -> Checked {
    for length in [SECRET_TEXT.len(), LARGE_BYTES] {
        acknowledged(world, world.clients.secret(length)).await?;
    }
    // So that a snapshot has it too.
    world.clients.traffic(RESTART_EVERY).await;
    acknowledged(world, world.clients.secret(0)).await?;
    let write = acknowledged(world, world.clients.write()).await?;
    let (mut kill, mut may_snapshot) = (Some(fault).filter(|it| !it.targets.is_empty()), true);
    let is_finished = loop {
        if holders(world).is_empty() {
            return Err("no file has the secret, and nothing was purged".to_owned());
        }
        let (asked, has_struck) = operate(world, &["purge", "--yes"], &mut kill).await?;
        let is_finished = asked.code == Some(0);
        let ran = conclusion(world, asked).await?;
        if ran.code == Some(0) {
            break is_finished;
        } else if ran.errors.contains("run `byz snapshot`") && std::mem::take(&mut may_snapshot) {
            let data = world.service.data().display().to_string();
            world.byz(&["snapshot", "--data", &data]).await?;
        } else if has_struck {
            world.exercised.note(Event::UndoneOperation);
        } else {
            fault.blame(world, &format!("byz purge failed: {}", ran.errors));
            return Ok(());
        }
        world.recover().await?;
    };
    if !is_finished {
        within(world.patience, async || holders(world).is_empty()).await;
    }
    let left = holders(world);
    if !left.is_empty() {
        fault.blame(
            world,
            &format!("the purge has left the secret in {left:#?}"),
        );
    }
    world.recover().await?;
    if !within(world.patience, async || world.clients.is_gone(write).await).await {
        fault.blame(
            world,
            &format!("the retry of write {} gets no 410", write.id),
        );
    }
    world.exercised.note(Event::Purge);
    Ok(())
}

async fn acknowledged(world: &World, request: Request) -> Checked<Request> {
    if let Outcome::Listed(_) = world.clients.send(request, world.patience).await {
        return Ok(request);
    }
    let described = world.describe().await;
    Err(format!("request {} failed\n{described}", request.id))
}

/// The files in the data directory that have the secret.
fn holders(world: &World) -> Vec<PathBuf> {
    let has_secret = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains(SECRET_TEXT);
    let mut files = files_below(&world.service.data());
    files.retain(|it| fs::read(it).is_ok_and(has_secret));
    files
}

/// Runs `byz` with these words, and says whether that has used up the kill. The outcome of a request
/// that its end cuts off stays unknown.
async fn operate(
    world: &mut World,
    words: &[&str],
    kill: &mut Option<&Fault>,
) -> Checked<(Ran, bool)> {
    let data = world.service.data().display().to_string();
    let pause = format!("{}ms", world.patience.as_millis() / 2);
    let options = [words[0], "--data", &data, "--max-pause", &pause];
    let (earlier, clients) = (progress(world), Rc::clone(&world.clients));
    let asking = world.byz(&[&options, &words[1..]].concat());
    let has_ended = std::cell::Cell::new(false);
    let asking = async {
        let ran = asking.await;
        has_ended.set(true);
        ran
    };
    let killing = async {
        let Some(fault) = *kill else { return false };
        while !has_reached(&progress(world), &earlier, fault.variant) {
            if has_ended.get() {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        strike(world, fault).await;
        *kill = None;
        true
    };
    let traffic = async {
        loop {
            clients.traffic(3).await;
            tokio::time::sleep(BREAK).await;
        }
    };
    tokio::select! {
        (ran, has_struck) = async { tokio::join!(asking, killing) } => Ok((ran?, has_struck)),
        never = traffic => never,
    }
}

/// What `byz run` has recorded about the last operation.
fn progress(world: &World) -> Value {
    let bytes = fs::read(world.service.data().join("operation/last.json"));
    serde_json::from_slice(&bytes.unwrap_or_default()).unwrap_or_default()
}

fn has_reached(progress: &Value, earlier: &Value, stage: &str) -> bool {
    let mut from_there = STAGES.iter().skip_while(|it| **it != stage);
    progress != earlier && from_there.any(|it| progress["stage"] == *it)
}

/// Kills the sidecars or the apps of the targets. If all are targets, it kills every process.
async fn strike(world: &mut World, fault: &Fault) {
    let mut random = fault.random();
    tokio::time::sleep(Duration::from_millis(random.u64(..300))).await;
    println!("killed at the stage {}", progress(world)["stage"]);
    world.exercised.note(Event::OperationKill);
    if fault.targets == REPLICAS {
        world.service.kill_everything();
        note_losses(world, fault);
        tokio::time::sleep(BREAK).await;
        world.spawn(&[]).await;
    } else {
        let part = [Part::Sidecar, Part::App][random.usize(..2)];
        world.signal(&fault.targets, part, Signal::SIGKILL);
        note_losses(world, fault);
    }
}

/// The kill may have destroyed the last holder of a write that an impolite app had not saved.
fn note_losses(world: &mut World, fault: &Fault) {
    if !world.setup.habits.is_empty() {
        world.losses = world.losses_after(&fault.targets);
    }
}

/// What `byz exec --last` says, if the command itself could not tell.
async fn conclusion(world: &mut World, asked: Ran) -> Checked<Ran> {
    let ran = if asked.code == UNDECIDED {
        world.recover().await?;
        let data = world.service.data().display().to_string();
        world.byz(&["exec", "--last", "--data", &data]).await?
    } else {
        asked
    };
    match ran.code {
        // The last is that of a command that was killed.
        Some(0 | 1 | 137) => Ok(ran),
        _ => Err(format!("the operation has no outcome: {ran:#?}")),
    }
}
