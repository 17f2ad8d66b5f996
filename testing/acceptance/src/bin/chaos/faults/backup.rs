//! Online backups: one amid requests, and one that is all that is left of the service.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_harness::backups::{identity, recipient};
use byzantine_harness::programs::{Ran, byz};

use super::Fault;
use super::quorum::start_recovered;
use crate::Checked;
use crate::exercised::Event;
use crate::world::{World, harness, within};

pub(super) async fn back_up(world: &mut World, fault: &Fault) -> Checked {
    let world = &*world;
    let taken = take(world, fault.targets[0], "busy.age");
    let (file, ()) = tokio::join!(taken, world.clients.traffic(24));
    let [file, key, policy] = [file?.0, identity(), world.clients.policy()].map(|it| text(&it));
    let ran = byz(["verify-backup", &file, "-i", &key, "--policy", &policy]);
    if ran.code != Some(0) {
        return Err(format!("the backup does not verify: {}", ran.errors));
    }
    world.exercised.note(Event::Backup);
    Ok(())
}

/// No request follows the target's backup, so none may be lost with the data directory.
pub(super) async fn restore(world: &mut World, fault: &Fault) -> Checked {
    let source = fault.targets[0];
    if !within(world.patience, async || {
        world.clients.reads_at(source).await
    })
    .await
    {
        let state = world.describe().await;
        return Err(format!("replica {source} answers no read\n{state}"));
    }
    let (mut file, warnings) = take(world, source, "last.age").await?;
    if warnings.contains("run `byz snapshot`") {
        let data = text(&world.service.data());
        world.byz(&["snapshot", "--data", &data]).await?;
        (file, _) = take(world, source, "advised.age").await?;
    }
    world.service.kill_everything();
    harness(fs::remove_dir_all(world.service.data()))?;
    let [file, key, policy] = [file, identity(), world.clients.policy()].map(|it| text(&it));
    let backup = ["--backup", &file, "--identity", &key, "--policy", &policy];
    start_recovered(world, &[&backup[..], &["--accept-loss"]].concat()).await?;
    world.exercised.note(Event::Backup);
    world.exercised.note(Event::Restore);
    Ok(())
}

/// Repeats the command for as long as its refusal says so, as an administrator would. Returns the
/// file and the warnings.
async fn take(world: &World, replica: u8, name: &str) -> Checked<(PathBuf, String)> {
    let data = world.service.data();
    let (file, mut last) = (data.with_file_name(name), Err(String::new()));
    let is_final = async || {
        let ran = online_backup(&file, &data, replica).await;
        let is_final = ran.code == Some(0) || !ran.errors.contains("try again");
        last = if ran.code == Some(0) {
            Ok(ran.errors)
        } else {
            Err(ran.errors)
        };
        is_final
    };
    within(world.patience, is_final).await;
    let warnings = last.map_err(|errors| format!("byz online-backup failed: {errors}"))?;
    Ok((file, warnings))
}

/// On a thread of its own, so that clients go on meanwhile.
async fn online_backup(file: &Path, data: &Path, replica: u8) -> Ran {
    let (file, data, replica) = (text(file), text(data), replica.to_string());
    let ran = tokio::task::spawn_blocking(move || {
        let key = recipient();
        byz([
            "online-backup",
            &file,
            "--data",
            &data,
            "-r",
            &key,
            "--from",
            &replica,
        ])
    });
    ran.await.expect("byz starts")
}

fn text(path: &Path) -> String {
    path.display().to_string()
}
