//! One running instance of the app, which is called and stopped as a replica's app is.

use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_cli_base::files::write_error;
use byzantine_cli_base::output::instant::milliseconds;
use byzantine_consensus::Sequence;
use byzantine_consensus::{UnixMicros, UnixMillis};
use byzantine_determinism::reader::ReaderRecord;
use byzantine_determinism::timers::Agenda;
use byzantine_executor::{Idleness, SoloApp};
use byzantine_host::app::control::Control;
use byzantine_host::app::instance::{Instance as Process, free_port};
use byzantine_host::app::launch::{AppLaunch, Workspace};
use byzantine_host::app::options::StateOption;
use byzantine_host::app::reader::ReaderFiles;
use byzantine_host::app::upstream_ports::UpstreamPorts;
use byzantine_host::project::ProjectCopy;
use byzantine_resource::Determinism;
use byzantine_store::directory_snapshots::RestartPoint;
use http::HeaderValue;
use hyper::body::Incoming;
use tokio::time::{Instant, sleep};

use super::listing::Listing;
use super::private_files::listing;
use super::settings::Settings;
use super::sidecar;
use crate::commands::doctor::response::{Outcome, Response};
use crate::error::CliError;
use crate::local::exchange::Exchange;

/// What an app does this soon after a response, such as writing an access log, is not reported.
pub(crate) const GRACE: Duration = Duration::from_millis(40);

/// How often the health of a starting app is checked.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// How often the agreed clock moves in an idle period.
const TICK: Duration = Duration::from_millis(100);

/// How much of the end of the app's output is read.
const LOG_BYTES: u64 = 256 << 10;

/// Something that an app did after it had responded.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Wrote(PathBuf),
    DrewRandomNumbers,
}

/// The time and random numbers that an instance gets after a restart point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Variant {
    /// The same as in a service.
    Usual,
    /// Another time and other random numbers while the app starts.
    OtherStart,
    /// As `OtherStart`, and other random numbers in the requests too.
    OtherRequests,
    /// The time of the first start, and then a request for a missing page in place of each earlier one.
    /// That restores an uptime or a count of all requests, but no data.
    Aged,
}

/// What an instance is started for.
#[derive(Debug, Clone, Copy)]
enum Purpose<'a> {
    Rounds,
    /// A replay, whose connections to other services may be blocked.
    Replay,
    /// A trial, which can have a restart point whatever the state type.
    Trial,
    Resuming(RestartPoint),
    Reader(&'a ReaderFiles),
}

/// An instance, treated as the app of a replica.
pub(crate) struct Instance<'a> {
    settings: &'a Settings,
    process: Process,
    solo: Box<SoloApp>,
    copy: &'a ProjectCopy,
    control: Control,
    at_start: Listing,
    has_been_healthy: bool,
    has_failed_a_check: bool,
    /// The number of the last request.
    ordinal: u64,
    /// The agreed time that has passed without requests, in milliseconds.
    skipped: u64,
    /// Changes the random numbers of all requests.
    salt: u64,
    /// The last request that was sent to the app.
    answered: Option<Exchange>,
    _upstream_ports: UpstreamPorts,
}

impl<'a> Instance<'a> {
    /// Starts replica `number` in `copy`. What an earlier instance left there is reset.
    pub(crate) async fn start(
        settings: &'a Settings,
        determinism: Determinism,
        number: usize,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        std::fs::create_dir_all(copy.directory()).map_err(|source| CliError::Runtime { source })?;
        copy.reset()?;
        Self::launch(settings, determinism, number, copy, Purpose::Rounds).await
    }

    /// Starts replica 0 on reset files, as for a rebuild.
    pub(crate) async fn start_for_replay(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        copy.reset()?;
        Self::launch(settings, settings.determinism, 0, copy, Purpose::Replay).await
    }

    /// Starts replica 0 on reset files, so that it can be stopped at a restart point.
    pub(crate) async fn start_for_trial(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
    ) -> Result<Self, CliError> {
        copy.reset()?;
        Self::launch(settings, settings.determinism, 0, copy, Purpose::Trial).await
    }

    /// Starts replica 0 on the files that it left at the restart point after request `ordinal`.
    pub(crate) async fn start_at(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
        ordinal: u64,
        variant: Variant,
    ) -> Result<Self, CliError> {
        let start = match variant {
            Variant::Usual => point(settings, ordinal),
            Variant::OtherStart | Variant::OtherRequests => point(settings, ordinal + 1),
            Variant::Aged => RestartPoint {
                time: settings.time(0),
                ..point(settings, ordinal)
            },
        };
        let purpose = Purpose::Resuming(start);
        let mut instance = Self::launch(settings, settings.determinism, 0, copy, purpose).await?;
        if variant == Variant::Aged {
            // A secret that the first request draws must not come back.
            instance.salt = 1;
            for (number, exchange) in (1..=ordinal).zip(&settings.exchanges) {
                if settings.omits(exchange, number).is_none() {
                    instance.send_as(&missing(), number).await?;
                }
            }
        }
        instance.ordinal = ordinal;
        instance.salt = u64::from(variant == Variant::OtherRequests);
        Ok(instance)
    }

    /// Starts a reader of replica 0, which must be running since its first start.
    pub(crate) async fn start_reader(
        settings: &'a Settings,
        copy: &'a ProjectCopy,
        number: usize,
    ) -> Result<Self, CliError> {
        let files = ReaderFiles::create(copy.directory(), number)?;
        Self::launch(
            settings,
            settings.determinism,
            0,
            copy,
            Purpose::Reader(&files),
        )
        .await
    }

    /// Replaces the process of replica 0 by a new one, which keeps its files and its place in the order.
    pub(crate) async fn restart(self) -> Result<Self, CliError> {
        let (settings, copy, ordinal) = (self.settings, self.copy, self.ordinal);
        self.stop().await;
        let restarted =
            Self::launch(settings, settings.determinism, 0, copy, Purpose::Rounds).await?;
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
        purpose: Purpose<'_>,
    ) -> Result<Self, CliError> {
        let mut policy = sidecar::policy(settings, matches!(purpose, Purpose::Replay));
        let (port, mut home) = (free_port()?, ReplicaDirectory(copy.directory().to_owned()));
        let is_trial = !matches!(purpose, Purpose::Rounds | Purpose::Replay);
        let at_start = listing(copy);
        let mut upstream_ports = UpstreamPorts::default();
        let wiring =
            upstream_ports.wire(&settings.outbound, determinism == Determinism::Provided)?;
        let given = [settings.variables.clone(), settings.timing.variables()].concat();
        let variables = wiring.variables(&given, byzantine_behavior::LibraryVersion::LATEST);
        let mut launch = AppLaunch::new(&settings.template, Workspace::Project(copy), number, port)
            .variables(&variables)
            .preload(sidecar::preload(determinism, copy.directory()))
            .sparing_home(settings.determinism == Determinism::Provided)
            .restart_points(is_trial || settings.state == StateOption::Directory);
        if let Purpose::Reader(files) = purpose {
            (launch, home) = (launch.reader(files), files.directory().clone());
            (policy.blocks_replays, policy.refuses_direct) = (true, false);
        }
        let solo = sidecar::open(settings, determinism, (&home.0, port), &policy)?;
        let mut solo = solo.open_upstreams(&wiring.section.upstreams)?;
        if matches!(purpose, Purpose::Reader(_)) {
            let page = home.page();
            ReaderRecord::create(&page, true).map_err(write_error(&page))?;
        }
        if let Purpose::Resuming(point) = purpose {
            solo.start_at(point);
        }
        let mut instance = Self {
            settings,
            process: Process::start(&launch.build()?, port).await?,
            solo: Box::new(solo),
            copy,
            control: Control::of(&home),
            at_start,
            has_been_healthy: false,
            has_failed_a_check: false,
            ordinal: 0,
            skipped: 0,
            salt: 0,
            answered: None,
            _upstream_ports: upstream_ports,
        };
        instance.has_been_healthy = instance.wait_until_healthy().await;
        Ok(instance)
    }

    pub(crate) const fn settings(&self) -> &'a Settings {
        self.settings
    }

    /// The number of the last request.
    pub(crate) const fn ordinal(&self) -> u64 {
        self.ordinal
    }

    pub(crate) const fn has_been_healthy(&self) -> bool {
        self.has_been_healthy
    }

    /// The agreed time of the next request.
    pub(crate) fn next_time(&self) -> UnixMillis {
        UnixMillis(self.settings.time(self.ordinal + 1) + self.skipped)
    }

    /// Sends one request as the next in the order.
    pub(crate) async fn send(&mut self, exchange: &Exchange) -> Result<Outcome, CliError> {
        let (host, time) = (&self.settings.host, self.next_time());
        self.send_with(exchange, host, time.micros()).await
    }

    /// Sends a request with the number `ordinal`, whichever number this instance got last.
    pub(crate) async fn send_as(
        &mut self,
        exchange: &Exchange,
        ordinal: u64,
    ) -> Result<Outcome, CliError> {
        self.ordinal = ordinal - 1;
        self.send(exchange).await
    }

    /// Sends the next request with the given host and agreed time. A request that is left out uses
    /// up its number, so that the later ones get the random numbers that they were recorded with.
    pub(crate) async fn send_with(
        &mut self,
        exchange: &Exchange,
        host: &HeaderValue,
        time: UnixMicros,
    ) -> Result<Outcome, CliError> {
        self.ordinal += 1;
        let (settings, ordinal) = (self.settings, self.ordinal);
        if let Some(why) = settings.omits(exchange, ordinal) {
            return Ok(Outcome::Omitted(why));
        }
        let request = exchange.customized(ordinal, &settings.scheme, host, &settings.fields)?;
        // An app that stays busy is reported after its response.
        self.solo.settle().await;
        let seed = sidecar::seed(ordinal, self.salt);
        self.note_stray_outcalls();
        let called = self.solo.call(request, ordinal, time, seed).await;
        let outcalls = settings
            .outcalls
            .during(exchange, self.solo.take_outcalls());
        self.answered = Some(exchange.clone());
        let outcome = match called {
            Ok(response) => Outcome::Response(Box::new(Response {
                status: response.status,
                headers: response.headers,
                answer: response.answer,
                drift: self.solo.page().and_then(|page| page.drift().ok()?),
                outcalls,
            })),
            Err(failure) => Outcome::of_failure(failure, settings.timeout),
        };
        if !outcome.is_final() && self.solo.settle().await == Idleness::Busy {
            return Ok(Outcome::Busy(settings.timeout));
        }
        Ok(outcome)
    }

    /// Builds the next request in the order for a caller that has its own connection, and gives the
    /// app that request's time and randomness. Returns `None` if the request is omitted.
    pub(crate) async fn prepare(
        &mut self,
        exchange: &Exchange,
    ) -> Result<Option<http::Request<Bytes>>, CliError> {
        let (settings, time, ordinal) = (self.settings, self.next_time().0, self.ordinal + 1);
        self.ordinal = ordinal;
        if settings.omits(exchange, ordinal).is_some() {
            return Ok(None);
        }
        let seed = sidecar::seed(ordinal, self.salt);
        self.solo.pass_time(time, seed).await;
        let (scheme, host) = (&settings.scheme, &settings.host);
        let mut request = exchange.customized(ordinal, scheme, host, &settings.fields)?;
        let own = std::mem::take(request.headers_mut());
        let (length, headers) = (request.body().len(), request.headers_mut());
        // The preloaded library recognizes a request by its first field.
        headers.insert("byzantine-time", time.into());
        headers.extend(own);
        let seed = seed.to_string().parse().expect("a digest is printable");
        headers.insert("byzantine-seed", seed);
        headers.insert("byzantine-ordinal", ordinal.into());
        headers.insert(http::header::CONTENT_LENGTH, length.into());
        Ok(Some(request))
    }

    /// Begins a request outside the order. The future yields the head of its response, if one comes.
    pub(crate) async fn pass(
        &self,
        exchange: &Exchange,
    ) -> Result<impl Future<Output = Option<http::Response<Incoming>>> + use<>, CliError> {
        let Settings {
            scheme,
            host,
            fields,
            ..
        } = self.settings;
        let request = exchange.customized(self.ordinal, scheme, host, fields)?;
        let begun = self.solo.pass(request).await.ok();
        Ok(async move { begun?.await.ok() })
    }

    /// Makes the agreed time of all further requests later by this much.
    pub(crate) fn skip(&mut self, time: Duration) {
        self.skipped += milliseconds(time);
    }

    /// Like `skip`, and fires the agreed timers that are due then.
    pub(crate) async fn step(&mut self, time: Duration) {
        self.skip(time);
        self.solo.settle().await;
        let time = self.settings.time(self.ordinal) + self.skipped;
        self.solo.pass_time(time, sidecar::seed(time, 0)).await;
    }

    /// Waits for the idle period, and returns the files that the app has written meanwhile.
    ///
    /// The agreed clock runs on, as it does in a service with other clients. A scheduler that reads
    /// it would otherwise find no job due.
    pub(crate) async fn idle(&mut self) -> Vec<PathBuf> {
        let (started, last) = (Instant::now(), self.settings.time(self.ordinal));
        sleep(GRACE).await;
        let files = listing(self.copy);
        while let passed = started.elapsed()
            && passed < self.settings.idle
        {
            let time = last + milliseconds(passed);
            self.solo.pass_time(time, sidecar::seed(time, 0)).await;
            sleep(TICK).await;
        }
        listing(self.copy).changed_since(&files)
    }

    /// What the app reports of its timers.
    pub(crate) fn agenda(&self) -> Agenda {
        let read = self.solo.page().and_then(|it| it.agenda().ok());
        read.unwrap_or_default()
    }

    /// For a caller that has its own connection.
    pub(crate) fn timers(&self) -> AppTimers {
        self.solo.timers()
    }

    pub(crate) fn port(&self) -> u16 {
        self.process.port()
    }

    /// Whether the instance was started with the preloaded library, which has seen no request.
    pub(crate) fn bypasses_library(&self) -> bool {
        let page = self.solo.page();
        page.is_some_and(|it| !it.is_request_read().unwrap_or(false))
    }

    /// The file that the doctor shares with the preloaded library.
    pub(crate) fn page_file(&self) -> PathBuf {
        sidecar::page_in(self.copy.directory())
    }

    /// Returns true if the preloaded library has seen several worker processes in the app.
    pub(crate) fn has_workers(&self) -> bool {
        self.solo.page().is_some() && byzantine_determinism::workers::are_several(&self.page_file())
    }

    /// The files that the app has created, changed or removed in its private directories.
    pub(crate) fn written(&self) -> Vec<PathBuf> {
        listing(self.copy).changed_since(&self.at_start)
    }

    /// The end of the app's output; empty if that cannot be read.
    pub(crate) fn log(&self) -> String {
        let mut bytes = Vec::new();
        let _ = std::fs::File::open(self.copy.directory().join("app.log")).and_then(|mut file| {
            let start = file.metadata()?.len().saturating_sub(LOG_BYTES);
            file.seek(SeekFrom::Start(start))?;
            file.take(LOG_BYTES).read_to_end(&mut bytes)
        });
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub(crate) async fn stop(self) {
        self.process.stop().await;
    }

    /// Stops the app with the time and randomness of a restart point after request `ordinal`.
    /// Returns the files that it has written, including those written as it stopped.
    pub(crate) async fn finish(mut self, ordinal: u64) -> Vec<PathBuf> {
        self.note_stray_outcalls();
        let mut written = self.written();
        self.solo.stop_at(point(self.settings, ordinal)).await;
        self.process.stop().await;
        written.extend(listing(self.copy).changed_since(&self.at_start));
        written
    }

    /// Stops a `Directory` app at a restart point. Returns how that failed, if a service would then
    /// take no snapshot.
    pub(crate) async fn terminate(mut self) -> Option<String> {
        let control = self.control;
        self.solo.stop_at(point(self.settings, self.ordinal)).await;
        let failure = self.process.terminate(control.wait_for_exit()).await;
        let unsettled = "left files in its home directory that no snapshot can hold";
        let unsettled = (!control.settle_files()).then(|| unsettled.to_owned());
        let failure = failure.filter(|_| !self.settings.is_crash_safe);
        failure.or(unsettled)
    }

    /// Ends a `Directory` app as a crash does.
    pub(crate) async fn kill(self) {
        self.process.kill().await;
        // A failure to settle the files shows in the responses after the next start.
        self.control.settle_files();
    }

    /// Kills a reader, and waits until another reader can use its shared page.
    pub(crate) async fn kill_reader(self) {
        self.process.kill().await;
        self.control.wait_for_exit().await;
    }

    /// Waits for `--pause`, and returns what the app did meanwhile.
    pub(crate) async fn watch(&self) -> Vec<Activity> {
        sleep(GRACE.min(self.settings.pause)).await;
        let (drawn, files) = (self.drawn(), listing(self.copy));
        sleep(self.settings.pause.saturating_sub(GRACE)).await;
        let written = listing(self.copy).changed_since(&files).into_iter();
        let drew = (self.drawn() != drawn).then_some(Activity::DrewRandomNumbers);
        written.map(Activity::Wrote).chain(drew).collect()
    }

    /// How many blocks of agreed random bytes the app has drawn since the last request began.
    pub(crate) fn drawn(&self) -> Option<u64> {
        self.solo.page()?.random_blocks().ok()
    }

    /// Records the outcalls since the app's last response, or since its start.
    fn note_stray_outcalls(&self) {
        let (settings, outcalls) = (self.settings, self.solo.take_outcalls());
        match &self.answered {
            Some(exchange) => settings.outcalls.after(exchange, &outcalls),
            // A new recording has no request to attribute the outcalls to. The later steps see them
            // again.
            None => {
                if let Some(first) = settings.exchanges.first() {
                    settings.outcalls.at_start(first, &outcalls);
                }
            }
        }
    }

    async fn wait_until_healthy(&mut self) -> bool {
        let settings = self.settings;
        let deadline = Instant::now() + settings.healthy_within;
        let uses_http = settings.health.is_some() || settings.determinism == Determinism::Own;
        while uses_http && !self.solo.is_healthy().await {
            self.has_failed_a_check = true;
            if Instant::now() >= deadline {
                return false;
            }
            self.solo.pause(PROBE_INTERVAL).await;
        }
        true
    }

    /// Whether its start took several health checks, so that replicas would get different numbers.
    pub(crate) const fn has_needed_checks(&self) -> bool {
        self.has_been_healthy && self.has_failed_a_check
    }

    /// Makes a health check, if a replica's app could get one that another does not get. With
    /// several workers, it gives the next request to another one, as chance does on a replica.
    pub(crate) async fn probe(&self) {
        let shifts_workers = self.settings.health.is_some() && self.has_workers();
        let has_own = self.settings.determinism == Determinism::Own;
        if self.has_failed_a_check || shifts_workers || has_own {
            self.solo.is_healthy().await;
        }
    }
}

/// The restart point after request `ordinal`.
fn point(settings: &Settings, ordinal: u64) -> RestartPoint {
    RestartPoint {
        sequence: Sequence(ordinal),
        ordinal,
        time: settings.time(ordinal),
    }
}

/// A request for a page that no app has.
pub(crate) fn missing() -> Exchange {
    Exchange::parse("GET /byz-doctor-missing").expect("it is a method and a path")
}
