//! Runs the instances and records what they do.
//!
//! Two instances run side by side as two replicas would, in different
//! directories: once with their own clock and randomness, once with the agreed ones. The first is
//! then restarted and gets the same requests without pauses, as in a replay. An app that is never
//! replayed is instead restarted before the last round, with the files that it has by then.
//! The [trials](super::trial) come last.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use byzantine_resource::Determinism;

use super::call::Outcome;
use super::crash_safety::Storage;
use super::finding::Kind;
use super::generators::Code;
use super::host;
use super::instances::{Pace, ROUNDS, Series, Subject, differing, log_patterns};
use super::linkage::{self, Unreached};
use super::orphans::Orphans;
use super::outbound;
use super::outside::Outside;
use super::rejection::Rejection;
use super::restart_point::{self, Effects};
use super::settings::Settings;
use super::trial::{self, Idled};
use crate::app::options::StateOption;
use crate::app::shared_files::SharedFiles;
use crate::error::CliError;
use crate::output;
use crate::project::{Base, ProjectCopy};

/// How far the second instance runs behind the first: longer than the second that most clocks show.
const LAG: Duration = Duration::from_millis(1100);

/// The time between two checks for shared files.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// Everything that was observed.
pub(super) struct Examination {
    pub(super) own: Pair,
    pub(super) provided: Pair,
    /// Absent if an instance had got stuck or ended.
    pub(super) replay: Option<Series>,
    /// A second replay with the original pauses; only if the first gave other responses.
    pub(super) paused_replay: Option<Series>,
    /// Absent if none was tried.
    pub(super) restart_point: Option<Effects>,
    /// Whether the app responds after a kill as after that point; absent if it was not killed.
    pub(super) survives_kill: Option<bool>,
    /// Absent if none was tried.
    pub(super) idle: Option<Idled>,
    /// The other services to which the app connected.
    pub(super) destinations: Vec<String>,
    /// Those that the replay could not reach.
    pub(super) blocked: Vec<String>,
    /// Whether the app failed to start without them.
    pub(super) has_blocked_start: bool,
}

/// What two instances did side by side.
#[derive(Default)]
pub(super) struct Pair {
    pub(super) series: [Series; 2],
    /// Files outside the private directories that both wrote to.
    pub(super) shared: BTreeSet<PathBuf>,
    /// Files that changed under the outside paths that the command names.
    pub(super) left_outside: Vec<PathBuf>,
    /// Files that the first wrote in its private directory.
    pub(super) written: Vec<PathBuf>,
    /// The files other than logs that they wrote, perhaps only as they stopped.
    pub(super) storage: Storage,
    /// Written files whose content differs between the two.
    pub(super) differing: Vec<PathBuf>,
    /// The patterns that cover the logs among them.
    pub(super) logs: BTreeSet<String>,
    /// By index of the request.
    pub(super) rejections: BTreeMap<usize, Rejection>,
    pub(super) unreached: Option<Unreached>,
    /// What the first one's listening process has executed.
    pub(super) code: Code,
    /// Whether the instances could not be run, so that nothing is known.
    pub(super) has_failed: bool,
}

impl Examination {
    /// The pair that ran as the replicas of `byz run` would.
    pub(super) const fn replicas(&self, settings: &Settings) -> &Pair {
        match settings.determinism {
            Determinism::Own => &self.own,
            Determinism::Provided => &self.provided,
        }
    }
}

impl Pair {
    pub(super) fn outcomes(&self) -> [&[Outcome]; 2] {
        self.series.each_ref().map(|series| &series.outcomes[..])
    }
}

/// Examines the program, with the instances' files under `directory`.
pub(super) async fn examine(
    settings: &Settings,
    base: &Arc<Base>,
    directory: &Path,
    orphans: &Orphans,
) -> Result<Examination, CliError> {
    let copy = |name: &str| ProjectCopy::new(base, &directory.join(name));
    let outside = Outside::named_in(settings.template.words(), base.project(), directory);
    next_step(orphans, "comparing two instances as they are");
    let own_copies = ["own-0", "own-1"].map(copy);
    let own = pair(settings, Determinism::Own, &own_copies, &outside).await?;
    next_step(
        orphans,
        "comparing two instances with agreed time and randomness",
    );
    let copies = ["replica-0", "replica-1"].map(copy);
    let provided = match pair(settings, Determinism::Provided, &copies, &outside).await {
        // That is one of the reasons to choose `--determinism own`.
        Err(error) if settings.determinism == Determinism::Own => {
            output::note(format_args!("with the agreed time and randomness: {error}"));
            Pair {
                has_failed: true,
                ..Pair::default()
            }
        }
        other => other?,
    };
    let mut examination = Examination {
        own,
        provided,
        replay: None,
        paused_replay: None,
        restart_point: None,
        survives_kill: None,
        idle: None,
        destinations: Vec::new(),
        blocked: Vec::new(),
        has_blocked_start: false,
    };
    let copy = match settings.determinism {
        Determinism::Own => &own_copies[0],
        Determinism::Provided => &copies[0],
    };
    replays(settings, copy, orphans, &mut examination).await?;
    examination.blocked = outbound::blocked(copy);
    // Trials would only make more real calls for an app that is known to depend on them.
    if examination.blocked.is_empty() || examination.paused_replay.is_none() {
        trials(settings, copy, orphans, &mut examination).await?;
    }
    examination.destinations = outbound::destinations(&copies[0]);
    Ok(examination)
}

async fn replays(
    settings: &Settings,
    copy: &ProjectCopy,
    orphans: &Orphans,
    examination: &mut Examination,
) -> Result<(), CliError> {
    let series = &examination.replicas(settings).series;
    if !series.iter().all(Series::is_complete) {
        return Ok(());
    }
    next_step(orphans, "restarting one");
    let replayed = match restart(settings, copy, Pace::BackToBack).await {
        Err(_) if !outbound::blocked(copy).is_empty() => {
            examination.has_blocked_start = true;
            return Ok(());
        }
        replayed => replayed?,
    };
    if differs_only_in_replay(settings, examination.replicas(settings), &replayed) {
        next_step(orphans, "restarting it again, with pauses between requests");
        examination.paused_replay = Some(restart(settings, copy, Pace::Paused).await?);
    }
    examination.replay = Some(replayed);
    Ok(())
}

async fn trials(
    settings: &Settings,
    copy: &ProjectCopy,
    orphans: &Orphans,
    examination: &mut Examination,
) -> Result<(), CliError> {
    let Some(replay) = examination.replay.as_ref().filter(|it| it.is_complete()) else {
        return Ok(());
    };
    let has_restart_point = if settings.is_state_given {
        settings.state == StateOption::Directory && !replay.has_unclean_stop
    } else {
        !examination.replicas(settings).storage.is_empty()
    };
    if !has_restart_point && settings.idle.is_zero() {
        return Ok(());
    }
    next_step(orphans, "running one without an interruption");
    let expected = trial::uninterrupted(settings, copy).await?;
    if !settings.idle.is_zero() {
        let period = humantime::format_duration(settings.idle);
        next_step(orphans, &format!("leaving one idle for {period}"));
        examination.idle = Some(trial::with_idle_period(settings, copy, &expected).await?);
    }
    if has_restart_point {
        next_step(orphans, "trying a restart point");
        let effects = restart_point::examine(settings, copy, &expected, &replay.outcomes);
        let effects = effects.await?;
        orphans.end();
        let storage = &examination.replicas(settings).storage;
        examination.survives_kill = storage.survives_kill(settings, copy, &effects).await?;
        examination.restart_point = Some(effects);
    }
    Ok(())
}

async fn pair(
    settings: &Settings,
    determinism: Determinism,
    copies: &[ProjectCopy; 2],
    outside: &Outside,
) -> Result<Pair, CliError> {
    let pace = if determinism == settings.determinism {
        Pace::Paused
    } else {
        Pace::BackToBack
    };
    let directories = copies.iter().map(|copy| copy.directory().to_owned());
    let mut watcher = SharedFiles::new(directories.collect());
    let before = outside.listing();
    let mut first = Subject::start(settings, determinism, 0, &copies[0]).await?;
    let (mut second, mut shared) = (None, BTreeSet::new());
    let ahead = async { (first.series(pace, false).await, outside.listing()) };
    let mut by_first = Vec::new();
    let behind = async {
        tokio::time::sleep(LAG).await;
        by_first = outside.listing().changed_since(&before);
        let started = Subject::start(settings, determinism, 1, &copies[1]).await?;
        // Replicas are probed at different times, so only one of these is.
        second.insert(started).series(pace, true).await
    };
    let both = Box::pin(async { tokio::join!(ahead, behind) });
    let ((ours, after_first), theirs) = sampling(&mut watcher, &mut shared, both).await;
    let after = outside.listing();
    let by_second = after.changed_since(&after_first).into_iter();
    shared.extend(by_second.filter(|path| by_first.binary_search(path).is_ok()));
    let pair = match (ours, theirs) {
        (Ok(ours), Ok(theirs)) => inspect(settings, determinism, &mut first, [ours, theirs]).await,
        (Err(error), _) | (_, Err(error)) => Err(error),
    };
    let mut written = BTreeSet::from_iter(first.finish().await);
    if let Some(second) = second {
        written.extend(second.finish().await);
    }
    let storage = Storage::of(&copies[0], &written);
    let (differing, pair) = (differing(copies, written), pair?);
    Ok(Pair {
        shared,
        storage,
        logs: log_patterns(&copies[0], &pair.written, &differing),
        differing,
        left_outside: after.changed_since(&before),
        ..pair
    })
}

/// Runs `work`, and collects the files that are shared meanwhile.
async fn sampling<T>(
    watcher: &mut SharedFiles,
    shared: &mut BTreeSet<PathBuf>,
    work: impl Future<Output = T>,
) -> T {
    let mut work = std::pin::pin!(work);
    loop {
        let result = tokio::time::timeout(SAMPLE_INTERVAL, &mut work).await;
        shared.extend(watcher.check());
        if let Ok(result) = result {
            return result;
        }
    }
}

/// Collects what can only be learned from a running instance.
async fn inspect(
    settings: &Settings,
    determinism: Determinism,
    first: &mut Subject<'_>,
    series: [Series; 2],
) -> Result<Pair, CliError> {
    let mut pair = Pair {
        series,
        written: first.written(),
        ..Pair::default()
    };
    if determinism != settings.determinism || !pair.series[0].is_complete() {
        return Ok(pair);
    }
    pair.unreached = first.unreached();
    pair.code = linkage::listener(first.port()).map_or_else(Code::default, |it| Code::of(&it));
    for (index, exchange) in settings.exchanges.iter().enumerate() {
        let outcomes: Vec<_> = pair.series[0].of(index, settings.exchanges.len()).collect();
        let rejection = host::rejection(first, exchange, &settings.host, &outcomes).await?;
        pair.rejections.extend(rejection.map(|one| (index, one)));
    }
    Ok(pair)
}

async fn restart(settings: &Settings, copy: &ProjectCopy, pace: Pace) -> Result<Series, CliError> {
    let mut subject = Subject::start_for_replay(settings, copy).await?;
    let (mut series, later) = (Series::default(), usize::from(!settings.replays()));
    let mut sent = subject
        .extend(&mut series, ROUNDS - later, pace, false)
        .await;
    if later > 0 && sent.is_ok() && series.is_complete() {
        subject = subject.restart().await?;
        sent = subject.extend(&mut series, later, pace, false).await;
    }
    if settings.state == StateOption::Directory {
        series.has_unclean_stop = !subject.terminate().await;
    } else {
        subject.stop().await;
    }
    sent.map(|()| series)
}

/// Whether a request that two instances agree on got another response in the replay.
fn differs_only_in_replay(settings: &Settings, pair: &Pair, replay: &Series) -> bool {
    let [first, second] = pair.outcomes();
    let (comparison, exchanges) = (&settings.comparison, &settings.exchanges);
    let known = comparison.findings(Kind::Difference, exchanges, [first, second]);
    let found = comparison.findings(Kind::Restart, exchanges, [first, &replay.outcomes]);
    let mut found = found.iter();
    found.any(|finding| known.iter().all(|other| other.request != finding.request))
}

/// What the last step left running must not disturb the next.
fn next_step(orphans: &Orphans, step: &str) {
    orphans.end();
    if output::is_watched() {
        output::note(format_args!("{step} ..."));
    }
}
