//! Runs the app with a main process and readers, as a service would.
//!
//! One reader lives through the trial, and serves every read just before and just after each write.
//! Its responses are compared with those of a reader that has just started, and so has cached
//! nothing. The main process is no reference, because it may have the same cache. State that no
//! reader can see, such as the main process's memory, shows in a comparison with a run without
//! readers.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use byzantine_cli_base::output::summary;
use byzantine_config::ReaderPaths;
use byzantine_determinism::reader::Reach;
use byzantine_host::app::AppError;
use byzantine_host::app::reader::ReaderFiles;
use byzantine_host::project::ProjectCopy;

use super::ReaderTest;
use crate::commands::doctor::checks::crash_safety::is_in_wal_mode;
use crate::commands::doctor::checks::logs::is_log;
use crate::commands::doctor::problem::{Kind, Problem, cause};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::private_files::listing;
use crate::commands::doctor::run::progress::Progress;
use crate::commands::doctor::run::settings::Settings;
use crate::commands::doctor::shell;
use crate::error::CliError;
use crate::local::exchange::Exchange;

/// A cache may keep only successes, so that only the second write to a place makes it stale.
const ROUNDS: usize = 2;

/// The limits without `--readers`: the most writes, each of which costs starts of the app, and the
/// time that the trial gets even after a short examination.
const UNASKED_WRITES: usize = 4;
const UNASKED_TIME: Duration = Duration::from_secs(30);

const START_READ_ONLY: &str = "a reader runs the app's command on read-only files: skip setup steps \
    such as migrations if the variable BYZANTINE_READER is set, and log to standard error. An app \
    that locks its files cannot have readers";

const KEEP_OPEN: &str = "SQLite in WAL mode is readable only while the main process has it open: \
    make the app open a connection as it starts and keep it, or use PRAGMA journal_mode=DELETE";

const OWN_SOCKETS: &str = "a reader may use no socket of the main process, because a GET could \
    write through it. An app that starts a database server cannot have readers";

const MAIN_ONLY: &str = "the main process no longer gets the reads, and readers may hold locks: \
    exclude the GET that prepares this request with --read-only-path '!PATH', here and in `byz run`";

/// What an app without readers does with the rounds.
#[derive(Default)]
struct WithoutReaders {
    outcomes: Vec<Outcome>,
    /// The data that each request changes, by its index.
    written: Vec<BTreeSet<PathBuf>>,
    has_wal: bool,
}

struct Trial<'a> {
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    without_readers: WithoutReaders,
    /// The requests that readers serve, each once.
    reads: Vec<&'a Exchange>,
    /// The files of the reader that lives through the trial.
    old: ReaderFiles,
    test: ReaderTest,
}

/// Fails if this machine cannot run readers.
pub(crate) fn check_support(copy: &ProjectCopy) -> Result<(), CliError> {
    Ok(ReaderFiles::create(copy.directory(), 0)?.check_support()?)
}

/// Runs the trial. Without `--readers` it has a short time limit, and its errors do not fail the
/// examination.
pub(crate) async fn run(
    settings: &Settings,
    copy: &ProjectCopy,
    progress: &Progress<'_>,
) -> Result<ReaderTest, CliError> {
    let mut settings = settings.clone();
    settings.send_slow_reads_once(&[]);
    let trial = Box::pin(examine(&settings, copy, progress));
    if settings.readers.is_asked() {
        return trial.await;
    }
    let writes = settings.exchanges.iter().filter(|it| !settings.is_read(it));
    if writes.count() > UNASKED_WRITES {
        let obstacle = format!("that takes long with more than {UNASKED_WRITES} writes");
        return Ok(ReaderTest::prevented(obstacle));
    }
    let left = settings.time_limit.saturating_sub(progress.elapsed());
    let limit = UNASKED_TIME.max(progress.elapsed() / 2).min(left / 2);
    Ok(match tokio::time::timeout(limit, trial).await {
        Ok(tested) => {
            tested.unwrap_or_else(|error| ReaderTest::prevented(cause(&error.to_string())))
        }
        Err(_) => ReaderTest::prevented(format!("it took more than {} s", limit.as_secs())),
    })
}

async fn examine(
    settings: &Settings,
    copy: &ProjectCopy,
    progress: &Progress<'_>,
) -> Result<ReaderTest, CliError> {
    check_support(copy)?;
    progress.next("looking for reads that write");
    let old = ReaderFiles::create(copy.directory(), 0)?;
    let mut trial = Trial::new(
        settings,
        copy,
        old,
        WithoutReaders::run(settings, copy).await?,
    );
    if !trial.reads.is_empty() {
        progress.next("comparing readers after each write");
        let mut main = Instance::start_for_trial(settings, copy).await?;
        trial.beside(&mut main, progress).await?;
        main.stop().await;
        trial.explain();
    }
    Ok(trial.test)
}

/// Each request with its index and its ordinal.
fn rounds(settings: &Settings) -> impl Iterator<Item = ((usize, &Exchange), u64)> {
    let all = settings.exchanges.iter().enumerate().cycle();
    all.take(ROUNDS * settings.exchanges.len()).zip(1..)
}

impl WithoutReaders {
    async fn run(settings: &Settings, copy: &ProjectCopy) -> Result<Self, CliError> {
        let mut instance = Instance::start_for_trial(settings, copy).await?;
        let (mut without_readers, mut before) = (Self::default(), listing(copy));
        without_readers.written = vec![BTreeSet::new(); settings.exchanges.len()];
        for ((index, exchange), _) in rounds(settings) {
            without_readers
                .outcomes
                .push(instance.send(exchange).await?);
            let after = listing(copy);
            let written = after.written_since(&before);
            without_readers.written[index].extend(written.filter(|it| !is_log(copy, it)));
            before = after;
        }
        without_readers.has_wal = instance.written().iter().any(|it| is_in_wal_mode(copy, it));
        instance.stop().await;
        Ok(without_readers)
    }
}

impl<'a> Trial<'a> {
    /// Chooses the reads that readers serve. A read that writes a file is reported, and then left
    /// to the main process.
    fn new(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
        old: ReaderFiles,
        without_readers: WithoutReaders,
    ) -> Self {
        let (paths, mut reads) = (settings.readers.paths(), Vec::new());
        let mut test = ReaderTest {
            is_asked: settings.readers.is_asked(),
            ..ReaderTest::default()
        };
        for (exchange, written) in settings.exchanges.iter().zip(&without_readers.written) {
            let is_covered = paths.covers(&exchange.method, &exchange.target);
            if !is_covered || settings.is_unordered(exchange) {
                continue;
            }
            if let Some(file) = written.first() {
                let message = format!("it writes {}, which a reader cannot", file.display());
                let advice = exclusion(exchange);
                test.add(Problem::without_values(
                    Kind::ReadWrites,
                    exchange,
                    message,
                    &advice,
                ));
            } else if !reads.contains(&exchange) {
                reads.push(exchange);
                test.reads.insert(exchange.to_string());
            }
        }
        Self {
            settings,
            copy,
            without_readers,
            reads,
            old,
            test,
        }
    }

    async fn beside(
        &mut self,
        main: &mut Instance<'a>,
        progress: &Progress<'_>,
    ) -> Result<(), CliError> {
        let (settings, mut outcomes) = (self.settings, Vec::new());
        let Some(mut old) = self.reader(0).await? else {
            return Ok(());
        };
        for ((index, exchange), ordinal) in rounds(settings) {
            let total = ROUNDS * settings.exchanges.len();
            progress.remind(&format!("request {ordinal} of {total}"));
            let is_read = self.reads.contains(&exchange);
            let is_write =
                !settings.is_read(exchange) || !self.without_readers.written[index].is_empty();
            let mut before = None;
            if is_write && !is_read {
                before = Some(self.send_reads(&mut old, ordinal).await?);
            }
            let server = if is_read { &mut old } else { &mut *main };
            outcomes.push(server.send_as(exchange, ordinal).await?);
            if outcomes.last().is_some_and(Outcome::is_final) {
                break;
            }
            let Some(before) = before else { continue };
            let Some(mut new) = self.reader(1).await? else {
                break;
            };
            let after = self.send_reads(&mut old, ordinal).await?;
            let truth = self.send_reads(&mut new, ordinal).await?;
            new.kill_reader().await;
            if !self.judge(exchange, [&before, &after, &truth]) {
                break;
            }
        }
        old.kill_reader().await;
        self.compare_with_plain_run(&outcomes);
        Ok(())
    }

    /// Adds the causes that the old reader has left evidence of.
    fn explain(&mut self) {
        let (reach, files) = (self.old.reach(), self.old.temporary_files());
        self.test.is_unwatched = reach == Reach::Unwatched;
        for problem in &mut self.test.problems {
            match (problem.kind, &reach) {
                (Kind::ReaderStart | Kind::WithReaders, Reach::Foreign(address)) => {
                    problem.remark(&format!("it was refused the use of {address}"));
                    OWN_SOCKETS.clone_into(&mut problem.advice);
                }
                (Kind::StaleReader, _) if !files.is_empty() => {
                    problem.remark(&format!("its own TMPDIR has {}", summary(&files)));
                }
                _ => {}
            }
        }
    }

    /// Starts a reader. If it does not start, records a problem and returns `None`.
    async fn reader(&mut self, number: usize) -> Result<Option<Instance<'a>>, CliError> {
        let how = match Instance::start_reader(self.settings, self.copy, number).await {
            Ok(reader) if reader.has_been_healthy() => return Ok(Some(reader)),
            Ok(_) => "its health check fails".to_owned(),
            Err(CliError::App(error @ (AppError::Ended { .. } | AppError::Unhealthy { .. }))) => {
                cause(&error.to_string())
            }
            Err(error) => return Err(error),
        };
        let message = format!("a reader does not start: {how}");
        let (first, advice) = (
            &self.settings.exchanges[0],
            self.unless_wal(START_READ_ONLY),
        );
        let problem = Problem::without_values(Kind::ReaderStart, first, message, &advice);
        self.test.problems.push(problem);
        Ok(None)
    }

    /// Sends every read with the time and randomness of request `ordinal`, so that no cache expires,
    /// and only the state can change a response.
    async fn send_reads(
        &self,
        reader: &mut Instance<'_>,
        ordinal: u64,
    ) -> Result<Vec<Outcome>, CliError> {
        let mut outcomes = Vec::new();
        for read in &self.reads {
            outcomes.push(reader.send_as(read, ordinal).await?);
        }
        Ok(outcomes)
    }

    /// Compares the old reader's responses around a `write` with the new one's. Returns whether the
    /// readers have survived.
    fn judge(&mut self, write: &Exchange, sweeps: [&[Outcome]; 3]) -> bool {
        for send_reads in sweeps {
            let mut all = self.reads.iter().zip(send_reads);
            if let Some((read, outcome)) = all.find(|(_, it)| it.is_final()) {
                let message = format!("a reader does not survive it: {outcome}");
                let advice = self.unless_wal(&exclusion(read));
                let problem = Problem::without_values(Kind::WithReaders, read, message, &advice);
                self.test.add(problem);
                return false;
            }
        }
        for (index, read) in self.reads.iter().enumerate() {
            let [before, after, truth] = sweeps.map(|it| &it[index]);
            let has_changed = self
                .change(Kind::Difference, read, [before, after])
                .is_some();
            let kind = if has_changed {
                Kind::ReaderHistory
            } else {
                Kind::StaleReader
            };
            if let Some(mut problem) = self.change(kind, read, [after, truth]) {
                problem.remark(&format!("after {write}"));
                self.test.add(problem);
            } else if has_changed && truth.status().is_some_and(|it| it < 500) {
                self.test.followed.insert(read.to_string());
            }
        }
        let failed = |read: &String| self.test.problems.iter().any(|it| it.request == *read);
        self.test.followed.retain(|it| !failed(it));
        true
    }

    /// Reports the first response that differs from the run without readers, since later ones may
    /// follow from it. Random values may differ, because the main process no longer draws any for
    /// reads.
    fn compare_with_plain_run(&mut self, outcomes: &[Outcome]) {
        let pairs = self.without_readers.outcomes.iter().zip(outcomes);
        let mut all = self.settings.exchanges.iter().cycle().zip(pairs);
        let first = all.find_map(|(exchange, pair)| {
            let found = self.change(Kind::WithReaders, exchange, pair.into());
            Some((exchange, found.filter(|it| !it.has_random_values())?))
        });
        if let Some((exchange, mut problem)) = first {
            problem.advice = if self.reads.contains(&exchange) {
                self.unless_wal(&format!("{}. Or {}", problem.advice, exclusion(exchange)))
            } else {
                MAIN_ONLY.to_owned()
            };
            self.test.add(problem);
        }
    }

    /// A place where two outcomes differ, preferably not a random one. Error pages are not compared.
    fn change(&self, kind: Kind, exchange: &Exchange, outcomes: [&Outcome; 2]) -> Option<Problem> {
        let [first, second] = outcomes;
        if first.label() != second.label() {
            return Some(Problem::other_outcome(kind, exchange, outcomes));
        }
        first.status().filter(|it| *it < 500)?;
        let found = self.settings.comparison.compare(kind, exchange, outcomes);
        found.into_iter().min_by_key(Problem::has_random_values)
    }

    fn unless_wal(&self, advice: &str) -> String {
        if self.without_readers.has_wal {
            return format!("{KEEP_OPEN}. If it does: {advice}");
        }
        advice.to_owned()
    }
}

/// The advice for leaving a read to the main process.
fn exclusion(read: &Exchange) -> String {
    let mut path = read.path();
    if let Some((start, _)) = path.split_once("{i}") {
        path = start.rsplit_once('/').map_or("", |it| it.0);
    }
    let entry = format!("!{path}");
    if ReaderPaths::new(vec![entry.clone()]).check().is_err() {
        return "name only the other paths with --read-only-path, here and in `byz run`".to_owned();
    }
    let word = shell::line(&[entry]);
    format!("exclude it with --read-only-path {word}, here and in `byz run`")
}
