//! Sets the files of the members' apps aside, and lets a `Durable` app continue from a survivor's.
//!
//! The new files are copied before the reports are stored, so a full disk stops the recovery while
//! nothing has changed. After that, every step here is a rename that can be repeated.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use byzantine_cli_base::files::paths::{
    LABEL_FILE, RECOVERY_DIRECTORY, ReplicaDirectory, SERVING_FILE,
};
use byzantine_cli_base::files::{self, read_error, write_error};
use byzantine_host::project::{Base, duplicate};
use byzantine_maintenance::recover::Plan;
use byzantine_proof::ReplicaId;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::choice::{Choice, Usable};
use super::trial;
use crate::error::CliError;
use crate::local::versions::Description;

/// In the directory of the recovery: a copy on which an app is tried.
const TRIAL: &str = "trial";

/// There too: the members' new files, and the same once all old ones are set aside.
const STAGED: &str = "apps";
const DUE: &str = "apps-due";

/// The files of the apps in a data directory of `byz run`.
pub(super) struct AppData {
    directory: PathBuf,
}

impl AppData {
    pub(super) fn of(directory: &Path) -> Result<Self, CliError> {
        let directory = std::path::absolute(directory).map_err(read_error(directory))?;
        Ok(Self { directory })
    }

    /// Removes what an attempt has left that never stored its reports.
    pub(super) fn discard(&self) -> Result<(), CliError> {
        let mut names = [TRIAL, STAGED, DUE].into_iter();
        Ok(names.try_for_each(|it| files::remove_all(&self.own(it)))?)
    }

    /// Tries the data of each survivor's `Durable` app, and adds the outcome to the plan. After an
    /// edit a rebuild is doubtful, so the plan then proposes to trust a survivor.
    pub(super) fn choose(
        &self,
        plan: Plan,
        accepts_loss: bool,
    ) -> Result<(Plan, Choice), CliError> {
        let members = plan.chain().current().membership();
        let (mut usable, mut lines) = (Vec::new(), Vec::new());
        for id in members
            .ids()
            .filter(|it| !files::is_empty(&self.replica(it.0).app()))
        {
            match self.examine(&plan, id)? {
                Ok(found) => usable.push(found),
                Err(why) => lines.push(format!("The app data of replica {id} is not used: {why}")),
            }
        }
        let is_edited = Base::was_edited(&self.directory);
        let may_trust = accepts_loss || is_edited || plan.may_lose();
        let choice = Choice::of(usable, members.f() + 1, may_trust);
        lines.push(choice.text());
        Ok((
            plan.with_app_data(lines.join("\n"), choice.risk(is_edited)),
            choice,
        ))
    }

    /// The inner error says why a replica's data cannot be used.
    fn examine(&self, plan: &Plan, id: ReplicaId) -> Result<Result<Usable, String>, CliError> {
        let Some(limit) = plan.last_usable_call(id) else {
            return Ok(Err(
                "it has diverged or was outvoted, or its replica has no usable ledger.".to_owned(),
            ));
        };
        let (replica, label) = (self.replica(id.0), plan.chain().current().app());
        let serving = Description::read(&self.directory.join(SERVING_FILE))?;
        let Some(serving) =
            serving.filter(|it| it.label == label && replica.active_label() == label)
        else {
            return Ok(Err("it is not of the recorded app version.".to_owned()));
        };
        let (copy, names) = (self.own(TRIAL), duplicate::names().collect::<Vec<_>>());
        let copied = duplicate::copy(&names, &replica.0, (&copy, &copy));
        let asking = trial::last_call(&self.directory, &serving, (id.0, &copy));
        let answer = copied.map(|()| block_in_place(|| Handle::current().block_on(asking)));
        files::remove_all(&copy)?;
        Ok(match answer? {
            Ok(0) => Err("it has no call.".to_owned()),
            Ok(ordinal) if ordinal > limit => Err(format!(
                "it has call {ordinal}, and the log allows none after call {limit}."
            )),
            Ok(ordinal) => Ok(Usable {
                replica: id.0,
                ordinal,
                files: duplicate::digest(&replica.0)?,
            }),
            Err(why) => Err(why),
        })
    }

    /// Copies each member's new files, and makes them durable.
    pub(super) fn stage(&self, plan: &Plan, choice: &Choice) -> Result<(), CliError> {
        let staged = self.own(STAGED);
        fs::create_dir_all(&staged).map_err(write_error(&staged))?;
        for id in plan.chain().current().membership().ids() {
            let Some(donor) = choice.donor(id.0) else {
                continue;
            };
            let (copy, place) = (
                ReplicaDirectory::of(&staged, id.0.into()),
                self.replica(id.0),
            );
            let names = names(plan);
            duplicate::copy(&names, &self.replica(donor).0, (&copy.0, &place.0))?;
        }
        let synced = File::open(&staged).and_then(|it| Ok(nix::unistd::syncfs(it)?));
        Ok(synced.map_err(write_error(&staged))?)
    }

    /// An app may have executed requests that the recovered log lacks, so none keeps its files. Those
    /// of a `Directory` app continue as a kept copy.
    pub(super) fn set_aside(&self, plan: &Plan) -> Result<(), CliError> {
        if self.own(DUE).exists() {
            return Ok(());
        }
        for id in plan.chain().current().membership().ids() {
            set_aside(&self.replica(id.0), &plan.aside())?;
        }
        Ok(files::move_over(&self.own(STAGED), &self.own(DUE))?)
    }

    /// Puts the new files in place. The sidecars' must be there already.
    pub(super) fn install(&self, plan: &Plan) -> Result<(), CliError> {
        for id in plan.chain().current().membership().ids() {
            let copy = ReplicaDirectory::of(&self.own(DUE), id.0.into());
            for name in names(plan) {
                files::move_over(&copy.0.join(&name), &self.replica(id.0).0.join(name))?;
            }
        }
        Ok(())
    }

    fn own(&self, name: &str) -> PathBuf {
        self.directory.join(RECOVERY_DIRECTORY).join(name)
    }

    fn replica(&self, replica: u8) -> ReplicaDirectory {
        ReplicaDirectory::of(&self.directory, replica.into())
    }
}

/// The app's files and what is recorded about them, relative to a replica's directory.
fn names(plan: &Plan) -> Vec<PathBuf> {
    let ledger = ReplicaDirectory(PathBuf::new()).ledger();
    let records = plan.app_records().map(|it| ledger.join(it));
    let own = duplicate::names().chain([LABEL_FILE.into()]);
    own.chain(records).collect()
}

fn set_aside(replica: &ReplicaDirectory, aside: &str) -> Result<(), CliError> {
    let stays = [replica.keys(), replica.ledger(), replica.configuration()];
    for entry in fs::read_dir(&replica.0).map_err(read_error(&replica.0))? {
        let entry = entry.map_err(read_error(&replica.0))?;
        let (path, name) = (entry.path(), entry.file_name());
        if !stays.contains(&path) && !name.to_string_lossy().starts_with("before-recovery-") {
            files::move_over(&path, &replica.0.join(aside).join(name))?;
        }
    }
    Ok(())
}
