//! What an administrator changes about an impolite app: its version, and the files of its project.

use std::fs;

use super::Fault;
use super::impolite::{kill_everything, set_off_habits};
use crate::Checked;
use crate::administrator::differs;
use crate::app::{CODE, DATABASE, JOURNAL, forged_database};
use crate::clients::BRIEFLY;
use crate::exercised::Event;
use crate::maintenance::QUORUM;
use crate::schedule::REPLICAS;
use crate::script::{Defect, Id};
use crate::world::{World, harness, within};

/// If the old version fails to stop, the refusal takes this long. The trial may take half of it.
const MAX_PAUSE: &str = "40s";

/// The next version does not start, in its trial or else on the other replicas in the pause. The
/// write that no replay repeats comes during the trial, so that no snapshot has it.
pub(super) async fn refuse_switch(world: &mut World, fault: &Fault) -> Checked {
    world.stop().await?;
    world.setup.version += 1;
    world.edit_manifest();
    let next = Id::from(world.setup.version);
    world.script.turn_on(&REPLICAS, Defect::DelayStart, next);
    world.spawn(&["--switch", "--max-pause", MAX_PAUSE]).await;
    let trial = await_trial(world, next).await?;
    world.set_absent(Some(trial));
    set_off_habits(world, fault).await?;
    let failing = match fault.variant {
        "trial" => vec![trial],
        _ => world.present(),
    };
    world.script.turn_on(&failing, Defect::FailAtStart, next);
    world.script.turn_off(&REPLICAS, Defect::DelayStart, next);
    let is_refused = async || world.printed().contains("was refused");
    if !within(world.patience, is_refused).await {
        let described = world.describe().await;
        return Err(format!("the switch is not refused\n{described}"));
    }
    // Otherwise every start would try that version again.
    world.setup.version -= 1;
    world.edit_manifest();
    if !world.setup.may_fail_to_stop() {
        await_old_version(world).await?;
    }
    world.set_absent(None);
    world.exercised.note(Event::RefusedSwitch);
    Ok(())
}

/// The replica on which this version is tried.
async fn await_trial(world: &World, version: Id) -> Checked<u8> {
    let waits = |it: &u8| world.script.has_struck(*it, Defect::DelayStart, version);
    within(world.patience, async || REPLICAS.iter().any(waits)).await;
    match REPLICAS.into_iter().find(waits) {
        Some(replica) => Ok(replica),
        None => Err(format!("no trial begins\n{}", world.describe().await)),
    }
}

/// It needs no command, except on the replica of the trial, which has missed writes.
async fn await_old_version(world: &World) -> Checked {
    let present = world.present();
    let has_ended = async || {
        let statuses = world.statuses(&present).await;
        let differing = statuses.iter().filter(|it| differs(it));
        differing.count() >= QUORUM || statuses.iter().all(|it| it["ready"] == true)
    };
    within(world.patience, has_ended).await;
    if within(BRIEFLY, async || world.are_ready(&present).await).await {
        return Ok(());
    }
    let described = world.describe().await;
    Err(format!(
        "the old version does not serve again by itself\n{described}"
    ))
}

/// While the service is stopped, its project gets new code, and another database of the app's name,
/// as if the app had run there alone. Only the code may reach the replicas.
pub(super) async fn edit_project(world: &mut World, fault: &Fault) -> Checked {
    set_off_habits(world, fault).await?;
    if fault.variant.ends_with("after-crash") {
        kill_everything(&mut world.service);
        world.losses = world.losses_after(&REPLICAS);
    } else {
        world.stop().await?;
    }
    let (project, code) = (world.project(), fault.seed.to_string());
    harness(fs::write(project.join(CODE), &code))?;
    harness(fs::write(project.join(DATABASE), forged_database()))?;
    if fault.variant.starts_with("journal") {
        harness(fs::write(project.join(JOURNAL), forged_database()))?;
    }
    world.spawn(&[]).await;
    world.recover().await?;
    if let Some(replica) = REPLICAS.iter().find(|it| world.script.code(**it) != code) {
        return Err(format!("replica {replica} does not run the edited code"));
    }
    world.exercised.note(Event::ProjectEdit);
    Ok(())
}
