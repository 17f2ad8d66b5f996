//! One run: prepare the service, inject each fault, and end as every run does.
//!
//! 1. Depending on the features, the service is reconfigured, given a new secret, switched, left
//!    idle until it has passed a restart point, and aged until it has pruned bodies.
//! 2. Each fault is injected between concurrent requests, and healed. Apps crash, hang or differ;
//!    disks fill up or flip bits; replicas are killed, cut off, lose power, have wrong clocks, or
//!    lie. The service must recover before the next fault.
//! 3. Everything is restarted, and then one replica is rebuilt from its keys. The service must
//!    recover from both.
//!
//! | Criterion | Passes if |
//! |---|---|
//! | Proofs | Every response verifies, except at the gateway of a faulty replica |
//! | Linearizability | One list could have given all responses, in an order consistent with real time. A write with a 410, a 502, a 504 or no response may take effect once or not at all; one with the app's 500 must not. |
//! | Recovery | Within `--patience` (120 s, after the five minutes that a hung write gets), a write succeeds, and all replicas are ready and hold the list in its response |
//! | Stopping | Only more than f bit flips, or apps that disagree on more than f replicas, may prevent recovery. A status must then give a reason. |
//!
//! A run goes on after a violation that leaves the service usable, such as a refused operation. It
//! then fails with all of them, and names lost writes first.
//!
//! The test restarts `byz run` if that gives up, and runs the `byz void` command that a status
//! names. A preloaded library, which needs a C compiler, shifts clocks, cuts links and records
//! unsynced writes. Creations, renames, deletions and the app's files always survive a power loss.
//! `full-disk` mounts tmpfs, which needs user namespaces.

use std::path::Path;
use std::time::Duration;

use crate::exercised::Event;
use crate::schedule::{REPLICAS, Schedule};
use crate::setup::Feature;
use crate::world::{World, harness};
use crate::{Checked, Options};

/// How long a service that need not recover is watched for wrong responses.
const WATCHED: Duration = Duration::from_secs(15);

pub(crate) fn run(schedule: &Schedule, directory: &Path, options: &Options) -> Checked {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    harness(runtime)?.block_on(async {
        let patience = Duration::from_secs(options.patience);
        let mut world = World::start(schedule, directory, patience).await;
        let ended = play(&mut world, schedule).await;
        let ended = ended.and_then(|ending| check_exercised(&world, schedule).map(|()| ending));
        let ended = verdict(&world, ended);
        let summary = world.clients.summary();
        world.abandon();
        ended.map(|ending| println!("{summary}{ending}"))
    })
}

/// Fails with every violation on a line of its own, and a lost write first.
fn verdict(world: &World, ended: Checked<String>) -> Checked<String> {
    let mut all: Vec<String> = world.clients.loss().into_iter().collect();
    all.extend(ended.clone().err());
    let others = world.violations.iter().cloned();
    for other in others.chain(world.clients.complaint()) {
        if !all.iter().any(|it| it.ends_with(&other)) {
            all.push(other);
        }
    }
    if all.is_empty() {
        ended
    } else {
        Err(all.join("\n"))
    }
}

fn check_exercised(world: &World, schedule: &Schedule) -> Checked {
    let seen = world.exercised.events();
    let mut missing = schedule.required();
    missing.retain(|it| !seen.contains(it));
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!("the run has not exercised {missing:?}"))
}

/// Returns a remark if the service has stopped, as it may after more than it can survive.
async fn play(world: &mut World, schedule: &Schedule) -> Checked<String> {
    prepare(world, schedule.seed)
        .await
        .map_err(during("the preparation"))?;
    let mut may_stop = false;
    let mut serves = true;
    for fault in &schedule.faults {
        // Damage can stay hidden until a later step needs the data.
        may_stop |= !fault.is_survivable(&schedule.setup);
        // The faults of an impolite app begin with requests of their own.
        if !world.setup.is_impolite() {
            world.clients.traffic(9).await;
        }
        let injected = (fault.kind.inject)(world, fault).await;
        let checked = world.clients.check().map_err(during(fault));
        let injected = injected.map_err(during(fault));
        world.violations.extend(injected.clone().err());
        checked.and(injected)?;
        serves = settle(world, may_stop).await.map_err(during(fault))?;
        if !serves || world.accepts_differences {
            break;
        }
    }
    let mut reasons = if serves {
        String::new()
    } else {
        world.describe().await
    };
    if world.present() != REPLICAS {
        world.exercised.note(Event::BesideSilent);
    }
    world.end_silence();
    world.restart(&[]).await?;
    if settle(world, may_stop)
        .await
        .map_err(during("the restart"))?
    {
        let Some(rebuilt) = schedule.rebuilt else {
            return Ok(String::new());
        };
        world.rebuild(rebuilt).await?;
        if settle(world, may_stop)
            .await
            .map_err(during("the rebuild"))?
        {
            world.look_for_anchor(rebuilt).await;
            return Ok(String::new());
        }
    }
    if reasons.is_empty() {
        reasons = world.describe().await;
    }
    Ok(format!(
        "; stopped by more faults than it must survive\n{reasons}"
    ))
}

fn during(step: impl std::fmt::Display) -> impl FnOnce(String) -> String {
    move |error| format!("in {step}: {error}")
}

async fn prepare(world: &mut World, seed: u64) -> Checked {
    if world.setup.has_differing_pages() {
        world.dispute().await?;
    }
    world.clients.traffic(9).await;
    if world.setup.readers.is_some() {
        world.prepare_readers().await?;
    }
    if world.setup.has(Feature::Reconfigured) {
        let changes = [["--rotate", "all"], ["--rotate", "0"], ["--replace", "2"]];
        let change = changes[fastrand::Rng::with_seed(seed).usize(..changes.len())];
        world.reconfigure(&change).await?;
    }
    if world.setup.has(Feature::Rotated) {
        let crashes = fastrand::Rng::with_seed(!seed).bool();
        world.rotate_secret(crashes).await?;
    }
    if world.setup.has(Feature::Switched) {
        world.switch().await?;
    }
    if world.setup.has(Feature::IdlePoints) {
        world.idle().await?;
    }
    if world.setup.has(Feature::Aged) {
        world.age(&REPLICAS).await?;
    }
    world.recover().await
}

/// Whether the service has recovered. If it has not, it must be allowed to stop, and say why.
async fn settle(world: &mut World, may_stop: bool) -> Checked<bool> {
    if !may_stop {
        return world.recover().await.map(|()| true);
    }
    if world.recovers(WATCHED).await? {
        return Ok(true);
    }
    if world.says_why().await {
        return Ok(false);
    }
    let recovered = world.recovers(world.patience).await?;
    if recovered || world.says_why().await {
        return Ok(recovered);
    }
    Err(format!(
        "the service has stopped and gives no reason\n{}",
        world.describe().await
    ))
}
