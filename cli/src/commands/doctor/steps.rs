//! Runs the steps of an examination in order, and collects what the checks observe.
//!
//! [Two instances](super::checks::two_instances) run twice: with their own clock and randomness,
//! and with the agreed ones. One instance is then restarted for a [replay](super::checks::replay).
//! If responses differ, [agreed timing](agreed_timing) is tried, and these steps are repeated with
//! it if it helps. If none differ, the [trials](trial) follow, then a comparison of
//! [snapshots](super::checks::snapshots), and [readers] for an app that survives a kill. [Reused
//! connections](super::checks::reused_connections) are tried last.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_determinism::Destination;
use byzantine_host::app::options::StateOption;
use byzantine_host::project::{Base, ProjectCopy};
use byzantine_resource::Determinism;
use byzantine_status::direct_calls;

use super::checks::history::History;
use super::checks::outside_files::Outside;
use super::checks::readers::{self, ReaderTest};
use super::checks::replay::restart;
use super::checks::restart_point::{self, PointEffects};
use super::checks::reused_connections::Reuse;
use super::checks::slow_requests::slow_requests;
use super::checks::snapshots::Snapshots;
use super::checks::state_type::StateChoice;
use super::checks::timers::{self, IdlePeriod};
use super::checks::two_instances::{Pair, differs};
use super::checks::warm_up::{self, WarmUp};
use super::checks::{agreed_timing, other_services, reads_by_post, unordered_paths};
use super::problem::{Kind, Problem};
use super::run::orphans::Orphans;
use super::run::progress::Progress;
use super::run::rounds::{Pace, Rounds};
use super::run::settings::Settings;
use super::run::trial;
use crate::error::CliError;
use crate::local::exchange::Exchange;

/// Everything that was observed.
#[derive(Default)]
pub(super) struct Observations {
    pub(super) own: Pair,
    pub(super) provided: Pair,
    /// The replay of step 3; `None` if an instance had hung or exited earlier.
    pub(super) replay: Option<Rounds>,
    /// A second replay with the original pauses; only if the first gave other responses.
    pub(super) paused_replay: Option<Rounds>,
    /// Whether agreed timing ends the differences; absent if it was not tried.
    pub(super) timing_helps: Option<bool>,
    /// The result of step 5, if it ran.
    pub(super) restart_point: Option<PointEffects>,
    /// Whether the app responds after a kill as it does after a clean stop; `None` if it was not
    /// killed.
    pub(super) survives_kill: Option<bool>,
    /// The result of step 6; `None` if a bounded history was already ruled out.
    pub(super) snapshots: Option<Snapshots>,
    /// The result of step 4, if it ran.
    pub(super) idle: Option<IdlePeriod>,
    /// The problems that requests to unordered paths cause; `None` if none was sent.
    pub(super) unordered: Option<Vec<Problem>>,
    /// The result of step 7; `None` unless the app survived a kill.
    pub(super) readers: Option<ReaderTest>,
    pub(super) reuse: Reuse,
    /// The other services to which the app connected.
    pub(super) destinations: Vec<Destination>,
    /// The destinations that the replay could not reach.
    pub(super) blocked: Vec<String>,
    /// Whether the app failed to start without the blocked destinations.
    pub(super) has_blocked_start: bool,
    /// The step that the time limit ended.
    pub(super) unfinished: Option<String>,
    pub(super) duration: Duration,
}

/// Where the instances run.
struct Places {
    own: [ProjectCopy; 2],
    provided: [ProjectCopy; 2],
    outside: Outside,
}

impl Places {
    const fn of(&self, determinism: Determinism) -> &[ProjectCopy; 2] {
        match determinism {
            Determinism::Own => &self.own,
            Determinism::Provided => &self.provided,
        }
    }
}

/// Runs all steps, with the instances' files under `directory`. Updates `settings` with what the
/// first steps show, such as slow reads and the need for agreed timing.
pub(super) async fn examine(
    settings: &mut Settings,
    base: &Arc<Base>,
    directory: &Path,
    orphans: &Orphans,
) -> Result<Observations, CliError> {
    let copy = |name: &str| ProjectCopy::new(base, &directory.join(name));
    let places = Places {
        own: ["own-0", "own-1"].map(copy),
        provided: ["replica-0", "replica-1"].map(copy),
        outside: Outside::named_in(settings.template.words(), base.project(), directory),
    };
    let (mut observations, limit) = (Observations::default(), settings.time_limit);
    let progress = Progress::start(orphans, limit);
    let steps = Box::pin(observations.run(settings, &places, &progress));
    let result = tokio::time::timeout(limit, steps).await;
    if matches!(result, Ok(Ok(()))) && !observations.differs(settings) {
        let (pair, copy) = (observations.replicas(settings), copy("reuse"));
        observations.reuse = Reuse::examine(settings, pair, &copy, &progress).await;
    }
    observations.duration = progress.elapsed();
    observations.destinations = other_services::destinations(&places.provided[0]);
    if matches!(result, Ok(Err(_))) && settings.refuses_direct() {
        // There will be no report, and the app may have failed to start for this reason.
        for it in &observations.destinations {
            let refusal = direct_calls::refusal(&it.address, it.is_database);
            let advice = direct_calls::advice([it.is_database], true);
            output::warn(format_args!("{refusal}\n  next: {advice}"));
        }
    }
    match result {
        Ok(result) => result?,
        Err(_) => observations.unfinished = Some(progress.into_step()),
    }
    Ok(observations)
}

impl Observations {
    /// The pair that ran as the replicas of `byz run` would.
    pub(super) const fn replicas(&self, settings: &Settings) -> &Pair {
        match settings.determinism {
            Determinism::Own => &self.own,
            Determinism::Provided => &self.provided,
        }
    }

    pub(super) fn unsteady_reads<'a>(&self, settings: &'a Settings) -> Vec<&'a Exchange> {
        let replicas = &self.replicas(settings).rounds;
        reads_by_post::unsteady(settings, replicas, self.replay.as_ref())
    }

    /// The requests that were slow in all instances so far.
    pub(super) fn slow_requests(&self, settings: &Settings) -> Vec<(usize, Duration)> {
        let all = self.own.rounds.iter().chain(&self.provided.rounds);
        slow_requests(settings, &all.collect::<Vec<_>>())
    }

    pub(super) fn warm_up(&self, settings: &Settings) -> Option<WarmUp> {
        let pair = self.replicas(settings);
        let first = warm_up::statuses(&pair.rounds[0]);
        let recorded = settings.exchanges.iter().map(Exchange::recorded_status);
        let others = [&pair.rounds[1]].into_iter().chain(&self.replay);
        let mut others = others.map(warm_up::statuses).chain([recorded.collect()]);
        let count = settings.exchanges.len();
        let between = || others.find_map(|other| warm_up::between(count, [&first, &other]));
        pair.warm_up.or_else(between)
    }

    /// Whether two of the replicas' instances gave different responses.
    fn differs(&self, settings: &Settings) -> bool {
        let [first, second] = &self.replicas(settings).rounds;
        let mut others = [second].into_iter().chain(&self.replay);
        others.any(|other| differs(settings, [first, other]))
    }

    async fn run(
        &mut self,
        settings: &mut Settings,
        places: &Places,
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        let copies = places.of(settings.determinism);
        if settings.readers.is_asked() {
            readers::trial::check_support(&copies[0])?;
        }
        self.pairs(settings, places, progress).await?;
        self.follow_up(settings, copies, progress).await?;
        if self.timing_helps != Some(true) {
            return Ok(());
        }
        settings.timing.agreed_timing = true;
        settings.comparison.excused.clear();
        *self = Self {
            own: std::mem::take(&mut self.own),
            timing_helps: self.timing_helps,
            ..Self::default()
        };
        progress.next("starting again with --agreed-timing");
        self.provided = Pair::run(settings, settings.determinism, copies, &places.outside).await?;
        self.follow_up(settings, copies, progress).await
    }

    /// Runs steps 3 to 7.
    async fn follow_up(
        &mut self,
        settings: &mut Settings,
        copies: &[ProjectCopy; 2],
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        let pair = self.replicas(settings);
        if !pair.rounds.iter().all(Rounds::is_complete) || self.warm_up(settings).is_some() {
            return Ok(());
        }
        self.replays(settings, &copies[0], progress).await?;
        self.blocked = other_services::blocked(&copies[0]);
        if self.warm_up(settings).is_some() || !self.replicas(settings).rejections.is_empty() {
            return Ok(());
        }
        // Trials would only show the same differences again.
        if self.differs(settings) {
            self.try_timing(settings, copies, progress).await;
            return Ok(());
        }
        self.trials(settings, &copies[0], progress).await?;
        if self.may_prune(settings) {
            progress.next("comparing the files of two instances under load");
            self.snapshots = Some(Snapshots::examine(settings, copies).await?);
        }
        if self.survives_kill == Some(true) {
            self.readers = Some(readers::trial::run(settings, &copies[0], progress).await?);
        }
        Ok(())
    }

    pub(super) fn choice(&self, settings: &Settings) -> StateChoice {
        StateChoice::new(
            settings,
            self.replicas(settings),
            self.restart_point.as_ref(),
        )
    }

    pub(super) fn history(&self, state: StateOption, settings: &Settings) -> History {
        let (point, snapshots) = (self.restart_point.as_ref(), self.snapshots.as_ref());
        History::new(state, self.replicas(settings), point, snapshots)
    }

    /// Returns true if nothing observed so far rules out certified snapshots.
    fn may_prune(&self, settings: &Settings) -> bool {
        let (pair, point) = (self.replicas(settings), self.restart_point.as_ref());
        point.is_some_and(PointEffects::has_passed)
            && self.choice(settings).state == StateOption::Directory
            && settings.exchanges.iter().any(|it| !settings.is_read(it))
            && !pair.has_differing_data
            && !pair.storage.is_compacted
    }

    /// Runs steps 1 and 2. The pair whose differences are only for information runs first, and
    /// shows which requests are slow.
    async fn pairs(
        &mut self,
        settings: &mut Settings,
        places: &Places,
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        let mut order = [Determinism::Own, Determinism::Provided];
        order.sort_by_key(|it| *it == settings.determinism);
        for determinism in order {
            progress.next(match determinism {
                Determinism::Own => "comparing two instances as they are",
                Determinism::Provided => "comparing two instances with agreed time and randomness",
            });
            let copies = places.of(determinism);
            let pair = match Pair::run(settings, determinism, copies, &places.outside).await {
                // An app that fails with the agreed values is one reason to choose `--determinism
                // own`.
                Err(error)
                    if determinism != settings.determinism && order[1] == Determinism::Own =>
                {
                    output::note(format_args!("with the agreed time and randomness: {error}"));
                    continue;
                }
                other => other?,
            };
            if pair.rounds.iter().all(|it| it.is_unready) {
                settings.expect_no_health();
            }
            match determinism {
                Determinism::Own => self.own = pair,
                Determinism::Provided => self.provided = pair,
            }
            if determinism != settings.determinism {
                settings.send_slow_reads_once(&self.slow_requests(settings));
            }
        }
        Ok(())
    }

    async fn replays(
        &mut self,
        settings: &mut Settings,
        copy: &ProjectCopy,
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        progress.next("restarting one");
        match restart(settings, copy, Pace::BackToBack).await {
            Err(_) if !other_services::blocked(copy).is_empty() => self.has_blocked_start = true,
            replayed => self.replay = Some(replayed?),
        }
        let unsteady = self.unsteady_reads(settings).into_iter();
        let declared: Vec<_> = unsteady
            .filter(|it| settings.declares(it))
            .cloned()
            .collect();
        settings.comparison.excused.extend(declared);
        if self.warm_up(settings).is_none() && self.differs_only_in_replay(settings) {
            progress.next("restarting it again, with pauses between requests");
            self.paused_replay = Some(restart(settings, copy, Pace::Paused).await?);
        }
        Ok(())
    }

    /// Whether a request that two instances agree on got another response in the replay.
    fn differs_only_in_replay(&self, settings: &Settings) -> bool {
        let [first, second] = self.replicas(settings).outcomes();
        let replayed = self.replay.as_ref().map_or(&[][..], |it| &it.outcomes);
        let (comparison, exchanges) = (&settings.comparison, &settings.exchanges);
        let known = comparison.problems(Kind::Difference, exchanges, [first, second]);
        let found = comparison.problems(Kind::Restart, exchanges, [first, replayed]);
        let mut found = found.iter();
        found.any(|problem| known.iter().all(|other| other.request != problem.request))
    }

    /// Tries agreed timing, unless the differences have another known cause.
    async fn try_timing(
        &mut self,
        settings: &Settings,
        copies: &[ProjectCopy; 2],
        progress: &Progress<'_>,
    ) {
        let pair = &self.provided;
        let has_other_cause = pair.unreached.is_some()
            || !pair.shared.is_empty()
            || !pair.left_outside.is_empty()
            || !self.blocked.is_empty();
        let is_possible = settings.determinism == Determinism::Provided && settings.replays();
        if settings.timing.agreed_timing || has_other_cause || !is_possible {
            return;
        }
        progress.next("comparing two instances with agreed timing");
        self.timing_helps = Some(agreed_timing::helps(settings, copies).await);
    }

    async fn trials(
        &mut self,
        settings: &Settings,
        copy: &ProjectCopy,
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        let Some(replay) = self.replay.as_ref().filter(|it| it.is_complete()) else {
            return Ok(());
        };
        let has_restart_point = if settings.is_state_given {
            settings.state == StateOption::Directory && replay.failed_stop.is_none()
        } else {
            !self.replicas(settings).storage.is_empty()
        };
        let has_unordered = !settings.unordered_paths.is_empty();
        if !has_restart_point && !has_unordered && settings.idle.is_zero() {
            return Ok(());
        }
        progress.next("running one without an interruption");
        let expected = trial::uninterrupted(settings, copy).await?;
        if has_unordered {
            progress.next("sending requests to the unordered paths");
            self.unordered = Some(unordered_paths::examine(settings, copy, &expected).await?);
        }
        if !settings.idle.is_zero() {
            let period = humantime::format_duration(settings.idle);
            progress.next(&format!("trying its timers, for at most {period}"));
            self.idle = Some(timers::examine(settings, copy, &expected).await?);
        }
        if has_restart_point {
            progress.next("trying a restart point");
            let effects = restart_point::examine(settings, copy, &expected, &replay.outcomes);
            let effects = effects.await?;
            if self
                .replicas(settings)
                .storage
                .needs_kill(settings, &effects)
            {
                progress.next("killing one at a restart point");
                let outcomes = trial::with_kill(settings, copy).await?;
                let survives = outcomes.is_some_and(|it| effects.is_repeated_by(settings, &it));
                self.survives_kill = Some(survives);
            }
            self.restart_point = Some(effects);
        }
        Ok(())
    }
}
