//! `--replica` while apps serve: stops them at one restart point, and approves the chosen files.
//!
//! A sidecar keeps its app stopped only while this command repeats its request.

use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_cli_base::output::prompt;
use byzantine_status::{Reports, Status};
use futures_util::future::join_all;

use super::adoption::Adoption;
use super::choices::{Choices, is_certified};
use super::gathering::{PATIENCE, ask};
use super::plan::{Choice, Plan, halted_files};
use super::reach::Reach;
use super::{PERIOD, RECOVERED, wait};
use crate::commands::recover::RecoverArguments;
use crate::commands::recover::consent::Consent;
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::target::{Order, Replicas};

/// The default of `--timeout`, which limits the whole pause.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Between two requests to one sidecar, where each stands for 30 s.
const RENEWAL: Duration = Duration::from_secs(5);

const AGREED: &str = "no choice is needed any more: the replicas have certified a snapshot, and the \
    service continues from that";

const SEE_STATUS: &str = "see `byz status`, and run this again; a longer pause needs --timeout";

struct Pause<'a> {
    replicas: &'a Replicas,
    choice: &'a Choice<'a>,
    chosen: u8,
    /// The replicas that responded at the start.
    asked: Vec<usize>,
    /// The last call at the start.
    covering: u64,
    consent: Consent,
}

/// Shows the plan, asks, and continues from the files of the chosen replica.
pub(super) async fn choose(
    replicas: &Replicas,
    choice: &Choice<'_>,
    (chosen, statuses): (u8, &Reports),
    arguments: &RecoverArguments,
) -> Result<(), CliError> {
    let preview = Choices::new(statuses, choice.service).preview(chosen)?;
    let consent = arguments.consent;
    output::print(&preview.text);
    if preview.loses && !consent.accept_loss {
        let next = "choose another replica; to give up these writes, add --accept-loss";
        return Err(failure("nothing is stopped", next));
    }
    if preview.is_trusted && !consent.accept_loss {
        let next = "to continue although a loss cannot be ruled out, add --accept-loss";
        return Err(failure("nothing is stopped", next));
    }
    let is_given = consent.yes || consent.accept_loss;
    if !is_given && prompt::confirm("Pause the service?", None) != Some(true) {
        return Err(failure("nothing is stopped", "to go on, add --yes"));
    }
    // The question may have been open for long.
    let statuses = ask(replicas).await?;
    let pause = Pause {
        replicas,
        choice,
        chosen,
        asked: statuses.present().map(|it| it.replica.into()).collect(),
        covering: last_call(&statuses),
        consent,
    };
    let timeout = arguments.files.timeout_or(TIMEOUT);
    let outcome = tokio::select! {
        outcome = pause.run(timeout) => outcome,
        () = tokio::time::sleep(timeout) => {
            let timeout = humantime::format_duration(timeout);
            Err(failure(format!("the pause has not ended after {timeout}"), SEE_STATUS))
        }
        Ok(()) = tokio::signal::ctrl_c() => Err(failure("interrupted", "run this again")),
    };
    // A request that stays ends by itself.
    let _ = pause.give(Order::Pause(None)).await;
    let done = outcome.inspect_err(|_| output::note("the apps that were stopped resume"))?;
    output::print(done);
    Ok(())
}

impl Pause<'_> {
    async fn run(&self, timeout: Duration) -> Result<&'static str, CliError> {
        let (order, chosen) = (Order::Pause(Some(self.covering)), usize::from(self.chosen));
        // An idle app stops at once, and the others must acknowledge no write without the chosen one.
        let is_other = |it| it != chosen && self.asked.contains(&it);
        self.replicas.give(order, is_other).await?;
        self.replicas.give(order, |it| it == chosen).await?;
        output::print("stopping the apps");
        // Each on its own, so that a replica that hangs ends no other's pause.
        let renew = async |replica: &usize| {
            loop {
                tokio::time::sleep(RENEWAL).await;
                let _ = self.replicas.give(order, |it| it == *replica).await;
            }
        };
        tokio::select! {
            outcome = self.adopt(timeout) => outcome,
            _ = join_all(self.asked.iter().map(renew)) => unreachable!("the renewals never end"),
        }
    }

    async fn adopt(&self, timeout: Duration) -> Result<&'static str, CliError> {
        let Some((plan, statuses)) = self.gather().await? else {
            return Ok(AGREED);
        };
        output::print(&plan.text);
        if plan.lacks_write {
            return Err(failure(
                format!("replica {} has missed an acknowledged write", self.chosen),
                "run this again, or choose another replica",
            ));
        }
        if plan.may_lose && !self.consent.accept_loss {
            let next = "to continue although a loss cannot be ruled out, add --accept-loss";
            return Err(failure("nothing is approved", next));
        }
        let adoption = Adoption::new(&plan, self.give(plan.order()).await?, &statuses);
        let reach = Reach::new(&plan, self.choice);
        wait(self.replicas, &adoption, reach, timeout).await?;
        // An adoption lies after the restart point of the pause.
        let point = statuses.reached(|it| it.directory.as_ref()?.snapshot_ordinal);
        let statuses = ask(self.replicas).await?;
        if is_certified(&statuses, point.unwrap_or(0).saturating_add(1)) {
            Ok(RECOVERED)
        } else if is_certified(&statuses, self.covering) {
            Ok(AGREED)
        } else {
            Err(failure(
                "the apps have resumed from their own files",
                SEE_STATUS,
            ))
        }
    }

    /// The plan, once the chosen replica and a quorum have stopped. `None` if their files agree.
    async fn gather(&self) -> Result<Option<(Plan, Reports)>, CliError> {
        let (began, mut requested, mut limit) = (Instant::now(), None::<Instant>, None);
        loop {
            // The sidecars have seen the request for the pause before that for its restart point.
            tokio::time::sleep(PERIOD).await;
            let statuses = ask(self.replicas).await?;
            if is_certified(&statuses, self.covering) {
                return Ok(None);
            }
            self.check_point(&statuses)?;
            let reports = || statuses.present();
            let halted = reports().filter_map(Status::remedy).count();
            let has_quorum = halted >= statuses.size().quorum();
            // The others have as many files as those that have stopped, but may be faulty.
            let since_start = began.elapsed();
            limit = limit.or(has_quorum.then(|| since_start + since_start.max(PATIENCE)));
            let is_late = limit.is_some_and(|it| since_start >= it);
            let has_chosen =
                reports().any(|it| it.replica == self.chosen && halted_files(it).is_some());
            if has_quorum && (has_chosen || is_late) {
                let plan = self.choice.of_paused(&statuses)?;
                // Only to save it from a refusal does it wait for more equal copies.
                let is_final = self.consent.accept_loss || !plan.may_lose;
                if is_final || is_late || halted == reports().count() {
                    return Ok(Some((plan, statuses)));
                }
            }
            // An app that has missed the restart point needs another.
            if requested.is_none_or(|it| it.elapsed() >= RENEWAL) {
                self.give(Order::Snapshot(last_call(&statuses))).await?;
                requested = Some(Instant::now());
            }
        }
    }

    fn check_point(&self, statuses: &Reports) -> Result<(), CliError> {
        let skipped = statuses.reached(|report| report.points()?.skipped_ordinal);
        if skipped < Some(self.covering) {
            return Ok(());
        }
        Err(failure(
            "the restart point was skipped, because the app does not stop cleanly",
            "see `byz status` for the cause. Correct the app, raise --stop-grace, or declare the \
             app crash-safe if it is; then send a request, and run this again",
        ))
    }

    async fn give(&self, order: Order) -> Result<Vec<usize>, CliError> {
        self.replicas
            .give(order, |it| self.asked.contains(&it))
            .await
    }
}

/// The latest call that f+1 replicas report, so that a faulty one cannot name one that never comes.
fn last_call(statuses: &Reports) -> u64 {
    let reached = statuses.reached(|report| Some(report.points()?.last_call));
    reached.unwrap_or(0)
}
