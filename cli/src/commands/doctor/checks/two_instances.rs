//! Steps 1 and 2: runs two instances side by side, in different directories, as two replicas would
//! run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_host::app::refusals::{Refusal, Table};
use byzantine_host::app::shared_files::SharedFiles;
use byzantine_host::project::ProjectCopy;
use byzantine_resource::Determinism;

use super::concurrent_clients;
use super::crash_safety::Storage;
use super::differing_files::{self, FileCauses, differing};
use super::logs::{is_covered, log_patterns};
use super::outside_files::Outside;
use super::preloaded_library::{self, Unreached};
use super::random_sources::Code;
use super::rejected_host::{self, Rejection};
use super::warm_up::{self, WarmUp};
use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::rounds::{Pace, Rounds};
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::run::sidecar::page_in;
use crate::error::CliError;

/// How far the second instance runs behind the first: longer than the second that most clocks show.
const LAG: Duration = Duration::from_millis(1100);

/// The time between two checks for shared files.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// What two instances did side by side.
#[derive(Default)]
pub(crate) struct Pair {
    /// The rounds of each instance; empty if the instances could not be run.
    pub(crate) rounds: [Rounds; 2],
    /// Files outside the private directories that both wrote to.
    pub(crate) shared: BTreeSet<PathBuf>,
    /// What the first instance could not write.
    pub(crate) refused: Vec<Refusal>,
    /// Files that changed under the outside paths that the command names.
    pub(crate) left_outside: Vec<PathBuf>,
    /// Files that the first instance wrote in its private directory.
    pub(crate) written: Vec<PathBuf>,
    /// The files other than logs that the instances wrote, including as they stopped.
    pub(crate) storage: Storage,
    /// Written files whose content differs between the two.
    pub(crate) differing: Vec<PathBuf>,
    pub(crate) causes: FileCauses,
    /// The `--state-logs` patterns for the logs among the differing files.
    pub(crate) logs: BTreeSet<String>,
    /// Whether a file other than those logs differs.
    pub(crate) has_differing_data: bool,
    /// The rejections of the host, by the index of the request.
    pub(crate) rejections: BTreeMap<usize, Rejection>,
    pub(crate) unreached: Option<Unreached>,
    /// Whether a service would refuse the app for that.
    pub(crate) is_refused: bool,
    /// Whether either instance had several worker processes.
    pub(crate) has_workers: bool,
    /// A warm-up that lasted longer than the first instance's rounds.
    pub(crate) warm_up: Option<WarmUp>,
    /// The machine code that the first instance's listening process has mapped.
    pub(crate) code: Code,
    /// That process's executable.
    pub(crate) program: Option<File>,
}

impl Pair {
    pub(crate) fn outcomes(&self) -> [&[Outcome]; 2] {
        self.rounds.each_ref().map(|rounds| &rounds.outcomes[..])
    }

    pub(crate) fn has_run(&self) -> bool {
        !self.rounds[0].outcomes.is_empty()
    }

    pub(crate) async fn run(
        settings: &Settings,
        determinism: Determinism,
        copies: &[ProjectCopy; 2],
        outside: &Outside,
    ) -> Result<Self, CliError> {
        let pace = if determinism == settings.determinism {
            Pace::Paused
        } else {
            Pace::Survey
        };
        let directories = copies.iter().map(|copy| copy.directory().to_owned());
        let mut watcher = SharedFiles::new(directories.collect());
        let before = outside.listing();
        let mut first = Instance::start(settings, determinism, 0, &copies[0]).await?;
        let (mut second, mut shared, mut by_first) = (None, BTreeSet::new(), Vec::new());
        let ahead = async {
            (
                Rounds::run(&mut first, pace, false).await,
                outside.listing(),
            )
        };
        let behind = async {
            tokio::time::sleep(LAG).await;
            by_first = outside.listing().changed_since(&before);
            let started = Instance::start(settings, determinism, 1, &copies[1]).await?;
            // Replicas get health checks at different times, so only the second instance gets them.
            Rounds::run(second.insert(started), pace, true).await
        };
        let both = Box::pin(async { tokio::join!(ahead, behind) });
        let ((ours, after_first), theirs) = sampling(&mut watcher, &mut shared, both).await;
        let (after, ordinal) = (outside.listing(), first.ordinal());
        let by_second = after.changed_since(&after_first).into_iter();
        shared.extend(by_second.filter(|path| by_first.binary_search(path).is_ok()));
        let pair = match (ours, theirs) {
            (Ok(ours), Ok(theirs)) => inspect(pace, &mut first, [ours, theirs]).await,
            (Err(error), _) | (_, Err(error)) => Err(error),
        };
        let has_workers = first.has_workers() || second.as_ref().is_some_and(Instance::has_workers);
        let mut written = BTreeSet::from_iter(first.finish(ordinal).await);
        if let Some(second) = second {
            written.extend(second.finish(ordinal).await);
        }
        let storage = Storage::of(&copies[0], &written);
        let (differing, pair) = (differing(copies, written), pair?);
        let logs = log_patterns(&copies[0], &pair.written, &differing);
        Ok(Self {
            shared,
            refused: Table::beside(&page_in(copies[0].directory())).read(),
            storage,
            has_workers,
            has_differing_data: !differing.iter().all(|it| is_covered(&copies[0], it, &logs)),
            logs,
            causes: differing_files::causes(copies, &differing),
            differing,
            left_outside: after.changed_since(&before),
            ..pair
        })
    }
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
    pace: Pace,
    first: &mut Instance<'_>,
    rounds: [Rounds; 2],
) -> Result<Pair, CliError> {
    let settings = first.settings();
    let mut pair = Pair {
        rounds,
        written: first.written(),
        ..Pair::default()
    };
    if pace == Pace::Survey || !pair.rounds[0].is_complete() {
        return Ok(pair);
    }
    if first.bypasses_library() {
        pair.unreached = Unreached::of_listener(first.port(), &first.page_file());
        pair.is_refused = byzantine_determinism::Outbound::is_unreached(&first.page_file());
    }
    if let Some(process) = preloaded_library::listener(first.port()) {
        pair.code = Code::of(&process);
        pair.program = File::open(process.join("exe")).ok();
    }
    pair.warm_up = warm_up::outlast(first, &pair.rounds[0]).await?;
    for (index, exchange) in settings.exchanges.iter().enumerate() {
        let outcomes: Vec<_> = pair.rounds[0].of(index, settings.exchanges.len()).collect();
        let rejection =
            rejected_host::rejection(first, exchange, &settings.host, &outcomes).await?;
        pair.rejections.extend(rejection.map(|one| (index, one)));
    }
    Ok(pair)
}

pub(crate) fn differs(settings: &Settings, [first, second]: [&Rounds; 2]) -> bool {
    let rounds = [&first.outcomes[..], &second.outcomes];
    let mut found = (settings.comparison).problems(Kind::Difference, &settings.exchanges, rounds);
    found.extend(concurrent_clients::problems(
        settings,
        [&first.added, &second.added],
    ));
    found.iter().any(Problem::is_difference)
}
