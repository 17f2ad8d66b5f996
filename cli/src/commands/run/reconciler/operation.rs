//! Takes up the requests of `byz exec` and `byz purge`, and does what their switches need besides the
//! usual stages.

use byzantine_config::Operation;
use byzantine_proof::Digest;
use byzantine_status::VersionPhase;
use byzantine_store::configurations::Configurations;
use byzantine_store::handed_over;
use byzantine_switch::{Attempt, Replica, Stage};
use tokio::task::block_in_place;

use super::Reconciler;
use crate::commands::run::version::Version;
use crate::error::CliError;
use crate::local::error::ReconfigurationError;
use crate::local::operation::{Desk, Request, Taken};

impl Reconciler {
    /// Carries out the next request, if there is one and nothing else is under way.
    pub(super) async fn operate(&mut self) -> Result<(), CliError> {
        let is_settled = self.supervisor.has_been_ready()
            && self.current.switch().is_none()
            && self.local.successor()?.is_none();
        let desk = self.desk();
        let Some(taken) = is_settled.then(|| desk.take()).transpose()?.flatten() else {
            return Ok(());
        };
        let staged = block_in_place(|| self.serving.stage_operation(&taken.request, &self.current));
        let next = match staged {
            Ok(next) => next,
            Err(error) => return desk.note("", Stage::Refused, &error.to_string()),
        };
        desk.begin(&next.label)?;
        (self.next, self.taken) = (Some(next), Some(taken));
        self.switch().await;
        self.taken = None;
        Ok(())
    }

    pub(super) fn desk(&self) -> Desk {
        Desk::of(self.local.path())
    }

    /// Whether the administrator who asked for this attempt has given up.
    pub(super) fn is_cancelled(&self) -> bool {
        self.taken.as_ref().is_some_and(Taken::is_abandoned)
    }

    pub(super) fn request(&self) -> Option<&Request> {
        self.taken.as_ref().map(|it| &it.request)
    }

    /// Tells the waiting administrator what happens. Nothing else depends on that.
    pub(super) fn show(&self, attempt: &Attempt, obstacle: Option<&CliError>) {
        let (label, trial) = (&attempt.version, attempt.trial);
        let text = match attempt.stage {
            Stage::Preparing => format!("trying the command of version {label} on replica {trial}"),
            Stage::Testing => "starting the app on the result".to_owned(),
            Stage::Pausing => format!("pausing the service for version {label}"),
            Stage::Loading => "starting the app on all replicas".to_owned(),
            Stage::Switched | Stage::Refused => return,
        };
        let text = obstacle.map_or(text, |it| {
            format!("waiting, since the service is paused: {it}")
        });
        let _ = self.desk().note(label, attempt.stage, &text);
    }

    /// Rule 94: gives the command to the replicas that run it in the attempt's stage.
    pub(super) fn give_command(&self, attempt: &Attempt) -> Result<(), CliError> {
        let Some(Request {
            command: Some(command),
            ..
        }) = self.request()
        else {
            return Ok(());
        };
        let trial = self.serving.run.replica(attempt.trial as usize);
        Ok(match attempt.stage {
            Stage::Preparing => Configurations::new(&trial.keys()).propose_command(command),
            Stage::Pausing => {
                (self.member_files().iter()).try_for_each(|it| it.approve_command(command))
            }
            _ => Ok(()),
        }?)
    }

    pub(super) fn withdraw_command(&self) -> Result<(), CliError> {
        let members = self.member_files();
        Ok(members
            .iter()
            .try_for_each(Configurations::withdraw_command)?)
    }

    /// Rule 95: the version that purges, without what a quorum's handover replaces or deletes in its
    /// base. Every replica must start it from the same base, so that is never changed afterwards.
    pub(super) fn without_earlier_data(
        &self,
        next: &Version,
        replicas: &[Replica],
    ) -> Result<Version, CliError> {
        let has_started = (0..self.size()).any(|it| next.is_active(it));
        if has_started || Operation::of_label(&next.label) != Some(Operation::Purge) {
            return Ok(next.clone());
        }
        let given = |replica: &Replica| {
            let app = replica
                .app
                .as_ref()
                .filter(|it| it.phase == VersionPhase::Paused)?;
            Digest::from_hex(app.snapshot.as_deref()?)
        };
        let all: Vec<Digest> = replicas.iter().filter_map(given).collect();
        let quorum = self.current.membership().order_quorum();
        let agreed = all
            .iter()
            .find(|one| all.iter().filter(|it| it == one).count() >= quorum);
        let listing = agreed.and_then(|digest| {
            let data = (0..self.size()).map(|it| self.serving.run.replica(it).ledger());
            data.into_iter()
                .find_map(|it| handed_over(&it, &self.serving.label, *digest))
        });
        let listing = listing.ok_or_else(|| ReconfigurationError::Refused {
            why: "the snapshot that the replicas have handed over cannot be read".to_owned(),
            next: "check the disk".to_owned(),
        })?;
        block_in_place(|| next.without(&listing))
    }
}
