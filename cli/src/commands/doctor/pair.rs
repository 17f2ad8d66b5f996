//! Runs two instances side by side, in different directories, as two replicas would run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_resource::Determinism;

use super::crash_safety::Storage;
use super::file_causes::{self, FileCauses};
use super::generators::Code;
use super::host;
use super::instances::Subject;
use super::linkage::{self, Unreached};
use super::outcome::Outcome;
use super::outside::Outside;
use super::private_files::{differing, is_covered, log_patterns};
use super::rejection::Rejection;
use super::series::{Pace, Series};
use super::settings::Settings;
use super::warm_up::{self, WarmUp};
use crate::error::CliError;
use crate::host::app::shared_files::SharedFiles;
use crate::host::project::ProjectCopy;

/// How far the second instance runs behind the first: longer than the second that most clocks show.
const LAG: Duration = Duration::from_millis(1100);

/// The time between two checks for shared files.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// What two instances did side by side.
#[derive(Default)]
pub(super) struct Pair {
    /// Empty if the instances could not be run.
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
    pub(super) causes: FileCauses,
    /// The patterns that cover the logs among them.
    pub(super) logs: BTreeSet<String>,
    /// Whether these leave any.
    pub(super) has_differing_data: bool,
    /// By index of the request.
    pub(super) rejections: BTreeMap<usize, Rejection>,
    pub(super) unreached: Option<Unreached>,
    /// Whether one of them has shown several worker processes.
    pub(super) has_workers: bool,
    /// Set if that outlasted the first one's series.
    pub(super) warm_up: Option<WarmUp>,
    /// What the first one's listening process has executed.
    pub(super) code: Code,
    /// That process's executable.
    pub(super) program: Option<File>,
}

impl Pair {
    pub(super) fn outcomes(&self) -> [&[Outcome]; 2] {
        self.series.each_ref().map(|series| &series.outcomes[..])
    }

    pub(super) fn has_run(&self) -> bool {
        !self.series[0].outcomes.is_empty()
    }

    pub(super) async fn run(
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
        let mut first = Subject::start(settings, determinism, 0, &copies[0]).await?;
        let (mut second, mut shared, mut by_first) = (None, BTreeSet::new(), Vec::new());
        let ahead = async {
            (
                Series::run(&mut first, pace, false).await,
                outside.listing(),
            )
        };
        let behind = async {
            tokio::time::sleep(LAG).await;
            by_first = outside.listing().changed_since(&before);
            let started = Subject::start(settings, determinism, 1, &copies[1]).await?;
            // Replicas are probed at different times, so only one of these is.
            Series::run(second.insert(started), pace, true).await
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
        let has_workers = first.has_workers() || second.as_ref().is_some_and(Subject::has_workers);
        let mut written = BTreeSet::from_iter(first.finish(ordinal).await);
        if let Some(second) = second {
            written.extend(second.finish(ordinal).await);
        }
        let storage = Storage::of(&copies[0], &written);
        let (differing, pair) = (differing(copies, written), pair?);
        let logs = log_patterns(&copies[0], &pair.written, &differing);
        Ok(Self {
            shared,
            storage,
            has_workers,
            has_differing_data: !differing.iter().all(|it| is_covered(&copies[0], it, &logs)),
            logs,
            causes: file_causes::of(copies, &differing),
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
    first: &mut Subject<'_>,
    series: [Series; 2],
) -> Result<Pair, CliError> {
    let settings = first.settings();
    let mut pair = Pair {
        series,
        written: first.written(),
        ..Pair::default()
    };
    if pace == Pace::Survey || !pair.series[0].is_complete() {
        return Ok(pair);
    }
    pair.unreached = first.unreached();
    if let Some(process) = linkage::listener(first.port()) {
        pair.code = Code::of(&process);
        pair.program = File::open(process.join("exe")).ok();
    }
    pair.warm_up = warm_up::outlast(first, &pair.series[0]).await?;
    for (index, exchange) in settings.exchanges.iter().enumerate() {
        let outcomes: Vec<_> = pair.series[0].of(index, settings.exchanges.len()).collect();
        let rejection = host::rejection(first, exchange, &settings.host, &outcomes).await?;
        pair.rejections.extend(rejection.map(|one| (index, one)));
    }
    Ok(pair)
}
