//! Whether the replicas can get the chosen files. This command may reach a replica that they cannot.

use std::time::Instant;

use byzantine_cli_base::output;
use byzantine_status::{PointStatus, Remedy, Reports, Status};

use super::PERIOD;
use super::gathering::{PATIENCE, ask};
use super::plan::{Choice, Plan, named};
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::target::Replicas;

/// Watches whether enough replicas hear of the files of a plan.
pub(super) struct Reach<'a> {
    plan: &'a Plan,
    choice: &'a Choice<'a>,
    /// Since when too few do.
    since: Option<Instant>,
}

impl<'a> Reach<'a> {
    pub(super) const fn new(plan: &'a Plan, choice: &'a Choice<'a>) -> Self {
        Self {
            plan,
            choice,
            since: None,
        }
    }

    /// Before the approval. The plan stays the same meanwhile, since a later one might lose more.
    pub(super) async fn confirm(
        mut self,
        replicas: &Replicas,
        statuses: &Reports,
    ) -> Result<(), CliError> {
        self.check(statuses)?;
        if self.since.is_some() {
            let holders = named(&self.plan.holders);
            output::print(format_args!("waiting until the others hear of {holders}"));
        }
        while self.since.is_some() {
            tokio::time::sleep(PERIOD).await;
            let checked = self.check(&ask(replicas).await?);
            checked.inspect_err(|_| output::print(&self.plan.text))?;
        }
        Ok(())
    }

    /// Fails once too few have heard of the files for so long that no report is still on its way.
    pub(super) fn check(&mut self, statuses: &Reports) -> Result<(), CliError> {
        let Some(deaf) = self.cut_off(statuses) else {
            self.since = None;
            return Ok(());
        };
        if self.since.get_or_insert_with(Instant::now).elapsed() < PATIENCE {
            return Ok(());
        }
        let (deaf, holders) = (named(&deaf), named(&self.plan.holders));
        Err(failure(
            format!("{deaf} cannot fetch these files: no messages arrive from {holders}"),
            self.advice(statuses),
        ))
    }

    /// Whether a replica has an approval of the files, and not yet the files.
    pub(super) fn is_fetching(&self, status: &Status) -> bool {
        status.points().and_then(|it| self.fetches(it)) == Some(true)
    }

    /// First the way that keeps the files, and then the other one with its cost.
    pub(super) fn advice(&self, statuses: &Reports) -> String {
        let holders = named(&self.plan.holders);
        let first = format!(
            "restore the connection of {holders} to the others, and run this again; that keeps \
             these files. `byz status{}` shows what the replicas observe",
            self.choice.service
        );
        if self.choice.replica.is_some() {
            return format!("{first}.\n  Otherwise choose another replica");
        }
        let holders = self.plan.holders.iter().map(|it| usize::from(*it));
        let mut without: Vec<usize> = holders.chain(self.choice.without.to_vec()).collect();
        without.sort_unstable();
        without.dedup();
        let other = Choice {
            without: &without,
            digest: None,
            ..*self.choice
        };
        let Ok(plan) = other.of_running(statuses) else {
            return first;
        };
        let options: Vec<String> = without.iter().map(|it| format!("--without {it}")).collect();
        format!(
            "{first}.\n  Otherwise `byz recover{} --from-files {}` continues from the files of {}. {}",
            other.service,
            options.join(" "),
            named(&plan.holders),
            plan.outlook
        )
    }

    /// The replicas that need the files and hear of none, if the rest are too few. Replicas that do
    /// not respond count for the rest, unless nobody else is visible, as on a plain host.
    pub(super) fn cut_off(&self, statuses: &Reports) -> Option<Vec<u8>> {
        let is_deaf = |it: &&Status| {
            self.plan.is_for(it.replica.into()) && it.points().is_some_and(|it| self.is_deaf(it))
        };
        let deaf = statuses.present().filter(is_deaf);
        let deaf: Vec<u8> = deaf.map(|it| it.replica).collect();
        let asked = self
            .plan
            .only
            .as_ref()
            .map_or(statuses.asked().len(), Vec::len);
        let needed = statuses.size().quorum().min(asked);
        (asked < needed + deaf.len()).then_some(deaf)
    }

    fn is_deaf(&self, points: &PointStatus) -> bool {
        let digest = self.plan.digest.to_string();
        // The holder of a snapshot may have made a later one.
        let mut offering = points.snapshots.iter().map(|it| it.replica);
        points.remedy.is_some_and(|it| it != Remedy::Fetch)
            && self.fetches(points) != Some(false)
            && points.copies.iter().all(|it| it.digest != digest)
            && !offering.any(|it| self.plan.holders.contains(&it))
    }

    /// `None` without an approval of these files.
    fn fetches(&self, points: &PointStatus) -> Option<bool> {
        let approval = points.approval.as_ref()?;
        let is_same = approval.digest == self.plan.digest.to_string();
        is_same.then(|| approval.detail.starts_with("fetching"))
    }
}
