//! One running instance of the program, and a series of requests to it.

use std::collections::BTreeSet;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use byzantine_resource::Determinism;
use byzantine_sidecar::executor::{Idleness, wait_until_idle};
use http::{HeaderValue, Request, header};
use tokio::time::{Instant, sleep};

use super::agreed::Agreed;
use super::call::{Outcome, call};
use super::linkage::Unreached;
use super::settings::Settings;
use super::written::Listing;
use super::{logs, outbound};
use crate::app::control::Control;
use crate::app::instance::{Instance, free_port};
use crate::app::launch::{AppLaunch, Workspace};
use crate::app::options::StateOption;
use crate::error::CliError;
use crate::exchange::Exchange;
use crate::paths::ReplicaDirectory;
use crate::project::{ProjectCopy, digest_of, home};

/// How reports name the app's data directory.
const DATA_PREFIX: &str = "{data}";

/// The same for the private home directory.
pub(super) const HOME_PREFIX: &str = "~";

/// Every request is sent so often to each instance: what is random may be equal once.
pub(super) const ROUNDS: usize = 3;

/// What an app does this soon after a response, such as writing an access log, is not reported.
const GRACE: Duration = Duration::from_millis(40);

/// How long a health path may fail after the app has begun to listen, and how often it is tried.
const HEALTHY_WITHIN: Duration = Duration::from_secs(5);
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// How often the agreed clock moves in an idle period.
const TICK: Duration = Duration::from_millis(100);

/// How much of the end of the app's output is read.
const LOG_BYTES: u64 = 256 << 10;

/// How a series of requests is spaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// As in a replay, or under load.
    BackToBack,
    /// With a pause after each response, during which the app is watched.
    Paused,
}

/// Something that an app did after it had responded.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    Wrote(PathBuf),
    DrewRandomNumbers,
}

/// What one instance did with [`ROUNDS`] rounds of all requests.
#[derive(Debug, Default)]
pub(super) struct Series {
    /// In the order sent; shorter if the instance got stuck or ended.
    pub(super) outcomes: Vec<Outcome>,
    /// How long each outcome took.
    durations: Vec<Duration>,
    /// With the index of the request that it followed.
    pub(super) late: BTreeSet<(usize, Activity)>,
    /// Whether the instance then failed to stop as at a restart point.
    pub(super) has_unclean_stop: bool,
}

impl Series {
    pub(super) fn is_complete(&self) -> bool {
        !self.outcomes.last().is_some_and(Outcome::is_final)
    }

    /// The median time of one of `count` requests, so that a cold start does not count.
    pub(super) fn usual_duration(&self, index: usize, count: usize) -> Duration {
        let rounds = self.durations.iter().skip(index).step_by(count);
        let mut durations: Vec<Duration> = rounds.copied().collect();
        durations.resize(ROUNDS, Duration::ZERO);
        durations.sort_unstable();
        durations[ROUNDS / 2]
    }

    /// The outcomes of one of `count` requests, round by round.
    pub(super) fn of(&self, index: usize, count: usize) -> impl Iterator<Item = &Outcome> {
        self.outcomes.iter().skip(index).step_by(count)
    }
}

/// The place of a restart point.
#[derive(Debug, Clone, Copy)]
pub(super) struct RestartPoint {
    /// The number of the last request before it.
    pub(super) ordinal: u64,
    /// The app starts with the time and randomness of a point so many requests later.
    pub(super) variant: u64,
}

/// What an instance is started for.
#[derive(Debug, Clone, Copy)]
enum Purpose {
    Series,
    /// It may be kept from other services.
    Replay,
    /// It can be stopped at a restart point, whatever the state type.
    Trial,
    Resuming(RestartPoint),
}

/// An instance, treated as the app of a replica.
pub(super) struct Subject<'a> {
    settings: &'a Settings,
    instance: Instance,
    copy: &'a ProjectCopy,
    agreed: Option<Agreed>,
    at_start: Listing,
    /// The number of the last request.
    ordinal: u64,
    /// The agreed time that has passed without requests, in milliseconds.
    skipped: u64,
}

impl<'a> Subject<'a> {
    /// Starts replica `number` in `view`. What an earlier instance left there is reset.
    pub(super) async fn start(
        settings: &'a Settings,
        determinism: Determinism,
        number: usize,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        std::fs::create_dir_all(copy.directory()).map_err(runtime)?;
        copy.reset()?;
        Self::launch(settings, determinism, number, copy, Purpose::Series).await
    }

    /// Starts replica 0 on reset files, as for a rebuild.
    pub(super) async fn start_for_replay(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        copy.reset()?;
        Self::launch(settings, settings.determinism, 0, copy, Purpose::Replay).await
    }

    /// Starts replica 0 on reset files, so that it can be stopped at a restart point.
    pub(super) async fn start_for_trial(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        copy.reset()?;
        Self::launch(settings, settings.determinism, 0, copy, Purpose::Trial).await
    }

    /// Starts replica 0 on the files that it left at a restart point.
    pub(super) async fn start_at(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
        point: RestartPoint,
    ) -> Result<Self, CliError> {
        let purpose = Purpose::Resuming(point);
        let mut subject = Self::launch(settings, settings.determinism, 0, copy, purpose).await?;
        subject.ordinal = point.ordinal;
        Ok(subject)
    }

    /// Gives the app the time and randomness for its shutdown.
    pub(super) fn reach_restart_point(&mut self) -> Result<RestartPoint, CliError> {
        if let Some(agreed) = &mut self.agreed {
            let time = self.settings.time(self.ordinal);
            agreed.stop_at(self.ordinal, time).map_err(runtime)?;
        }
        Ok(RestartPoint {
            ordinal: self.ordinal,
            variant: 0,
        })
    }

    /// Replaces the process of replica 0 by a new one, which keeps its files and its place in the order.
    pub(super) async fn restart(self) -> Result<Self, CliError> {
        let (settings, copy, ordinal) = (self.settings, self.copy, self.ordinal);
        self.stop().await;
        let restarted =
            Self::launch(settings, settings.determinism, 0, copy, Purpose::Series).await?;
        Ok(Self {
            ordinal,
            ..restarted
        })
    }

    async fn launch(
        settings: &'a Settings,
        determinism: Determinism,
        number: usize,
        copy: &'a ProjectCopy,
        purpose: Purpose,
    ) -> Result<Self, CliError> {
        let directory = copy.directory();
        let policy = outbound::policy(settings, matches!(purpose, Purpose::Replay));
        let agreed = match determinism {
            Determinism::Own => None,
            Determinism::Provided => Some(
                Agreed::install(directory, settings.time(0), settings.timeout, &policy)
                    .map_err(runtime)?,
            ),
        };
        if let (Some(agreed), Purpose::Resuming(point)) = (&agreed, purpose) {
            let ordinal = point.ordinal + point.variant;
            agreed
                .start_at(ordinal, settings.time(ordinal))
                .map_err(runtime)?;
        }
        let is_trial = !matches!(purpose, Purpose::Series | Purpose::Replay);
        let at_start = listing(copy);
        let port = free_port()?;
        let variables = settings.timing.variables();
        let launch = AppLaunch::new(&settings.template, Workspace::Project(copy), number, port)
            .variables(&variables)
            .preload(agreed.as_ref().map(Agreed::preload))
            .sparing_home(settings.determinism == Determinism::Provided)
            .restart_points(is_trial || settings.state == StateOption::Directory)
            .build()?;
        let instance = Instance::start(&launch, port).await?;
        let subject = Self {
            settings,
            instance,
            copy,
            agreed,
            at_start,
            ordinal: 0,
            skipped: 0,
        };
        subject.wait_until_healthy().await;
        subject.wait_until_idle().await;
        Ok(subject)
    }

    /// Sends all requests, [`ROUNDS`] times. With `probed`, the health path is probed between them.
    pub(super) async fn series(&mut self, pace: Pace, probed: bool) -> Result<Series, CliError> {
        let mut series = Series::default();
        self.extend(&mut series, ROUNDS, pace, probed).await?;
        Ok(series)
    }

    /// Adds so many `rounds` of all requests to a series.
    pub(super) async fn extend(
        &mut self,
        series: &mut Series,
        rounds: usize,
        pace: Pace,
        probed: bool,
    ) -> Result<(), CliError> {
        let settings = self.settings;
        let exchanges = settings.exchanges.iter().enumerate().cycle();
        for (index, exchange) in exchanges.take(rounds * settings.exchanges.len()) {
            let sent = Instant::now();
            let outcome = self.send(exchange, &settings.host).await?;
            series.durations.push(sent.elapsed());
            series.outcomes.push(outcome);
            if !series.is_complete() {
                break;
            }
            if pace == Pace::Paused {
                let late = self.watch().await.into_iter();
                series.late.extend(late.map(|activity| (index, activity)));
            }
            if probed {
                self.probe().await;
            }
        }
        Ok(())
    }

    /// Sends one request as the next in the order.
    pub(super) async fn send(
        &mut self,
        exchange: &Exchange,
        host: &HeaderValue,
    ) -> Result<Outcome, CliError> {
        self.ordinal += 1;
        let Settings { scheme, fields, .. } = self.settings;
        let mut request = exchange.customized(self.ordinal, scheme, host, fields)?;
        let time = self.settings.time(self.ordinal) + self.skipped;
        request.headers_mut().insert("byzantine-time", time.into());
        if let Some(agreed) = &mut self.agreed {
            agreed.begin(self.ordinal, time).map_err(runtime)?;
        }
        let (timeout, limit) = (self.settings.timeout, self.settings.max_body_bytes);
        let outcome = call(self.port(), request, timeout, limit).await;
        if !outcome.is_final() && !self.wait_until_idle().await {
            return Ok(Outcome::Busy(timeout));
        }
        Ok(outcome)
    }

    /// Only an app with agreed timing is waited for. Returns false if it stays busy.
    async fn wait_until_idle(&self) -> bool {
        match &self.agreed {
            Some(agreed) => {
                wait_until_idle(agreed.page_file(), self.settings.timeout).await != Idleness::Busy
            }
            None => true,
        }
    }

    /// Makes the agreed time of all further requests later by this much.
    pub(super) fn skip(&mut self, time: Duration) {
        self.skipped += milliseconds(time);
    }

    /// Waits for the idle period, and returns the files that the app has written meanwhile.
    ///
    /// The agreed clock runs on, as it does in a service with other clients. A scheduler that reads
    /// it would otherwise find no job due.
    pub(super) async fn idle(&mut self) -> Result<Vec<PathBuf>, CliError> {
        let (started, last) = (Instant::now(), self.settings.time(self.ordinal));
        sleep(GRACE).await;
        let files = listing(self.copy);
        while let passed = started.elapsed()
            && passed < self.settings.idle
        {
            if let Some(agreed) = &mut self.agreed {
                agreed.tick(last + milliseconds(passed)).map_err(runtime)?;
            }
            sleep(TICK).await;
        }
        Ok(listing(self.copy).changed_since(&files))
    }

    pub(super) fn port(&self) -> u16 {
        self.instance.port()
    }

    /// Why it does not get the agreed time and randomness that it was started with, if so.
    pub(super) fn unreached(&self) -> Option<Unreached> {
        let agreed = self.agreed.as_ref()?;
        if agreed.page().is_request_read().unwrap_or(false) {
            return None;
        }
        Unreached::of_listener(self.port(), agreed.page_file())
    }

    /// The files in its private directory that it has created, changed or removed.
    pub(super) fn written(&self) -> Vec<PathBuf> {
        listing(self.copy).changed_since(&self.at_start)
    }

    /// The end of its output; empty if that cannot be read.
    pub(super) fn log(&self) -> String {
        let mut bytes = Vec::new();
        let _ = std::fs::File::open(self.copy.directory().join("app.log")).and_then(|mut file| {
            let start = file.metadata()?.len().saturating_sub(LOG_BYTES);
            file.seek(SeekFrom::Start(start))?;
            file.take(LOG_BYTES).read_to_end(&mut bytes)
        });
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub(super) async fn stop(self) {
        self.instance.stop().await;
    }

    /// Stops it, and returns what it has written before or meanwhile.
    pub(super) async fn finish(self) -> Vec<PathBuf> {
        let mut written = self.written();
        self.instance.stop().await;
        written.extend(listing(self.copy).changed_since(&self.at_start));
        written
    }

    /// Stops a `Directory` app as at a restart point. Returns whether it exited cleanly.
    pub(super) async fn terminate(self) -> bool {
        let control = Control::of(&ReplicaDirectory(self.copy.directory().to_owned()));
        self.instance.terminate(control.wait_for_exit()).await && control.settle_files()
    }

    /// Ends a `Directory` app as a crash does.
    pub(super) async fn kill(self) {
        let control = Control::of(&ReplicaDirectory(self.copy.directory().to_owned()));
        self.instance.kill().await;
        // What this cannot settle shows in the responses after the next start.
        control.settle_files();
    }

    /// What the app does during one pause.
    async fn watch(&self) -> Vec<Activity> {
        sleep(GRACE.min(self.settings.pause)).await;
        let (drawn, files) = (self.drawn(), listing(self.copy));
        sleep(self.settings.pause.saturating_sub(GRACE)).await;
        let written = listing(self.copy).changed_since(&files).into_iter();
        let drew = (self.drawn() != drawn).then_some(Activity::DrewRandomNumbers);
        written.map(Activity::Wrote).chain(drew).collect()
    }

    fn drawn(&self) -> Option<u64> {
        self.agreed.as_ref()?.page().random_blocks().ok()
    }

    /// A health path that keeps failing shows in the statuses of the series.
    async fn wait_until_healthy(&self) {
        let deadline = Instant::now() + HEALTHY_WITHIN;
        while !self.probe().await && Instant::now() < deadline {
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Probes the health path outside the order, as a sidecar does. Without one nothing is sent,
    /// and the app counts as healthy.
    async fn probe(&self) -> bool {
        let Some(health) = &self.settings.health else {
            return true;
        };
        let request = Request::get(&health.target).header(header::HOST, &self.settings.host);
        let Ok(request) = request.body(Bytes::new()) else {
            return false;
        };
        let outcome = call(
            self.port(),
            request,
            HEALTHY_WITHIN,
            self.settings.max_body_bytes,
        )
        .await;
        let response = outcome.response();
        response.is_some_and(|response| response.status.is_success())
    }
}

/// The app's private files, named as the user knows them.
fn listing(copy: &ProjectCopy) -> Listing {
    let (working, data) = (copy.working_directory(), copy.data_directory());
    let mut listing = Listing::default();
    listing.add(&working, "");
    if data != working {
        listing.add(&data, DATA_PREFIX);
    }
    listing.add_except(&copy.home_layer(), HOME_PREFIX, home::is_cached);
    listing
}

/// Those of the `written` files whose content differs between two stopped instances.
pub(super) fn differing(copies: &[ProjectCopy; 2], written: BTreeSet<PathBuf>) -> Vec<PathBuf> {
    let digest = |copy: &ProjectCopy, name: &Path| {
        let (root, inside) = locate(copy, name);
        digest_of(&root.join(inside)).ok()
    };
    let differs = |name: &PathBuf| digest(&copies[0], name) != digest(&copies[1], name);
    written.into_iter().filter(differs).collect()
}

/// The patterns for `--state-logs` that cover the logs among the `differing` files. A file that is
/// equal may be state, whatever it is called, unless it is the log of a web server.
pub(super) fn log_patterns(
    copy: &ProjectCopy,
    written: &[PathBuf],
    differing: &[PathBuf],
) -> BTreeSet<String> {
    // A pattern applies in all directories, and another file of that name may be data.
    let roots = BTreeSet::from([
        copy.working_directory(),
        copy.data_directory(),
        copy.home_layer(),
    ]);
    let is_unique = |path: &Path| roots.iter().filter(|it| it.join(path).exists()).count() == 1;
    let of_server = written.iter().filter(|it| it.ends_with("access.log"));
    let places = differing
        .iter()
        .chain(of_server)
        .map(|name| locate(copy, name));
    let places = places.filter(|(_, inside)| is_unique(inside));
    places
        .filter_map(|(root, inside)| logs::pattern(&root, inside))
        .collect()
}

/// Whether a file that the app has written is evidently a log.
pub(super) fn is_log(copy: &ProjectCopy, name: &Path) -> bool {
    let (root, inside) = locate(copy, name);
    logs::pattern(&root, inside).is_some()
}

/// The directory that holds a file of [`listing`], and its path there.
pub(super) fn locate<'a>(copy: &ProjectCopy, name: &'a Path) -> (PathBuf, &'a Path) {
    match [DATA_PREFIX, HOME_PREFIX].map(|it| name.strip_prefix(it)) {
        [Ok(inside), _] => (copy.data_directory(), inside),
        [_, Ok(inside)] => (copy.home_layer(), inside),
        _ => (copy.working_directory(), name),
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).expect("the idle period has a limit")
}

fn runtime(source: std::io::Error) -> CliError {
    CliError::Runtime { source }
}
