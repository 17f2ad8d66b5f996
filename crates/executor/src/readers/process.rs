//! One reader: its supervisor, its starts, and what the result of a call to it means.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::error::SidecarError;
use byzantine_base::message::response::AppBody;
use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::telemetry::Telemetry;
use byzantine_config::Reader;
use byzantine_consensus::Outcome;
use byzantine_determinism::reader::Reach;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::Reads;
use super::locks::locked_file;
use crate::app::caller::{Caller, interposed};
use crate::app::control::{PAUSE_READER, RESUME_READER};
use crate::app::failure::CallFailure;
use crate::app::health::Health;
use crate::app::instance::Instance;
use crate::app::stamp::{ordinal, summary};
use crate::app::supervisor::{Stopped, Supervisor};
use crate::contents::set_read_apart;
use crate::determinism::Occasion;

/// How long a supervisor may take to connect, or to reply.
const SUPERVISOR_WAIT: Duration = Duration::from_secs(10);

/// A start may take this long, or `app.timeout` if that is longer. Its pauses do not count.
pub(super) const START_LIMIT: Duration = Duration::from_mins(1);

/// The pauses after starts that have failed in a row; the first one is repeated at once.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

const EXITED: &str = "exited during its start";

/// What came of a read.
pub(super) enum Served {
    Final(Outcome),
    /// The reader failed, perhaps because of an earlier read.
    Doubtful(Outcome),
}

pub(super) struct Process {
    app: Caller,
    supervisor: Supervisor,
    stopped: Option<Stopped>,
    /// Since when a start has lacked only the supervisor.
    unsupervised_since: Option<Instant>,
    starting: Option<Start>,
    /// Absent during a start or a call, so that one which is canceled leaves no reader in use.
    ready: Option<Instance>,
    is_used: bool,
    pauses: Backoff,
    /// How the last start has failed, and when the next may begin.
    failed: Option<(&'static str, Instant)>,
    /// The starts that have failed in a row.
    failures: usize,
    telemetry: Arc<Telemetry>,
}

/// A start, which goes on in the background.
struct Start {
    instance: Instance,
    /// Ends when the reader is up, or with false when it exits.
    probe: JoinHandle<bool>,
    /// How long it has run before `running_since`, which is absent while it is paused.
    spent: Duration,
    running_since: Option<Instant>,
}

impl Start {
    fn elapsed(&self) -> Duration {
        self.spent + self.running_since.map_or(Duration::ZERO, |it| it.elapsed())
    }
}

impl Drop for Start {
    fn drop(&mut self) {
        self.probe.abort();
    }
}

impl Process {
    pub(super) fn open(
        reader: &Reader,
        main: &Caller,
        telemetry: Arc<Telemetry>,
    ) -> Result<Self, SidecarError> {
        let supervisor = Supervisor::listen(&reader.control).map_err(|source| {
            let path = reader.control.clone();
            SidecarError::ControlSocket { path, source }
        })?;
        Ok(Self {
            app: main.reader(reader)?,
            supervisor: supervisor.of_reader(),
            stopped: None,
            unsupervised_since: None,
            starting: None,
            ready: None,
            is_used: false,
            pauses: PAUSES,
            failed: None,
            failures: 0,
            telemetry,
        })
    }

    pub(super) fn is_ready(&self) -> bool {
        self.ready.is_some() && self.ready == self.app.instances().current()
    }

    /// Whether it has got a call since its start.
    pub(super) const fn is_used(&self) -> bool {
        self.is_used
    }

    /// Whether it is neither ready, nor waits after a failure.
    pub(super) fn is_coming(&self) -> bool {
        !self.is_ready() && self.failed.is_none_or(|(_, until)| until <= Instant::now())
    }

    pub(super) const fn failures(&self) -> usize {
        self.failures
    }

    /// Lets the next start begin at once, as if it were the first.
    pub(super) fn forget_failures(&mut self) {
        (self.failed, self.failures) = (None, 0);
        self.pauses.reset();
    }

    /// What it does instead of starting, if a start should take at most `usual`.
    pub(super) fn trouble(&self, usual: Duration) -> Option<&'static str> {
        let slow = self.starting.as_ref().filter(|it| it.elapsed() >= usual);
        (self.failed.map(|(why, _)| why)).or(slow.map(|_| "has not finished its start"))
    }

    /// What it has reached, as far as that is known yet.
    pub(super) fn reach(&self) -> Option<Reach> {
        let reach = self.supervisor.has_started().then(|| self.app.reach());
        reach.filter(|it| self.is_ready() || *it != Reach::Unwatched)
    }

    /// Kills it, and waits for the end of all its processes unless its supervisor is gone too.
    pub(super) async fn kill(&mut self) {
        (self.ready, self.starting) = (None, None);
        self.app.cancel_late_call();
        self.app.client().close_all();
        if self.supervisor.has_started() {
            self.stopped = timeout(SUPERVISOR_WAIT, self.supervisor.kill()).await.ok();
        }
    }

    /// Keeps it out of the way of the main process: pauses its start, and kills it if it holds a lock.
    pub(super) async fn give_way(&mut self) {
        if !self.supervisor.has_started() || self.app.instances().current().is_none() {
            return match self.starting {
                Some(_) => self.fail(EXITED).await,
                None => self.kill().await,
            };
        }
        if let Some(start) = &mut self.starting {
            (start.spent, start.running_since) = (start.elapsed(), None);
            self.supervisor.tell(PAUSE_READER);
        }
        // A cancellation must leave no reader that has an unread reply.
        let (ready, starting) = (self.ready.take(), self.starting.take());
        let report = timeout(SUPERVISOR_WAIT, self.supervisor.locks()).await;
        match report.ok().flatten().as_deref().map(locked_file) {
            Some(None) => return (self.ready, self.starting) = (ready, starting),
            Some(Some(file)) => tracing::warn!(
                ?file,
                "a reader holds a lock between calls, so it is replaced before a write; make the \
                 app end each transaction and release each lock, also after an error"
            ),
            None => tracing::warn!("a reader has ended, or its locks cannot be seen; replacing it"),
        }
        self.kill().await;
    }

    /// Begins its start, lets that continue, or takes note of its end. Returns how long a start has
    /// taken that has just succeeded. The main process must be idle.
    pub(super) async fn advance(&mut self, main: &Caller, is_separate: bool) -> Option<Duration> {
        let Some(start) = &mut self.starting else {
            if self.is_coming() {
                self.begin(main, is_separate).await;
            }
            return None;
        };
        if start.running_since.is_none() {
            start.running_since = Some(Instant::now());
            self.supervisor.tell(RESUME_READER);
        }
        let took = start.elapsed();
        if !start.probe.is_finished() {
            if took >= START_LIMIT.max(self.app.timeout()) {
                let why = "did not serve within a minute or app.timeout, whichever is longer";
                self.fail(why).await;
            }
            return None;
        }
        let mut start = self.starting.take()?;
        if (&mut start.probe).await.unwrap_or(false) {
            self.app.wait_until_idle().await;
            (self.ready, self.is_used) = (Some(start.instance.clone()), false);
        }
        if self.is_ready() {
            self.forget_failures();
            return Some(took);
        }
        self.fail(EXITED).await;
        None
    }

    /// Starts it with the time and key of the main process's start, if its supervisor has connected.
    async fn begin(&mut self, main: &Caller, is_separate: bool) {
        self.kill().await;
        if self.stopped.is_none() {
            self.stopped = timeout(Duration::ZERO, self.supervisor.kill()).await.ok();
        }
        let Some(stopped) = self.stopped.take() else {
            let since = self.unsupervised_since.get_or_insert_with(Instant::now);
            if since.elapsed() >= SUPERVISOR_WAIT {
                *since = Instant::now();
                self.failed = Some(("has no supervisor", *since));
                self.failures += 1;
            }
            return;
        };
        self.unsupervised_since = None;
        if let Err(error) = self.app.start_like(main, is_separate) {
            tracing::error!(%error, "cannot write beside a reader's page; check the free space there");
            return self.fail("cannot be prepared").await;
        }
        self.telemetry.metrics().reader_starts.inc();
        let instances = self.app.shared_instances();
        let instance = self.supervisor.start(stopped, instances);
        let (prober, target) = (self.app.prober().clone(), instance.clone());
        let probe = tokio::spawn(async move {
            let unseen = Health::new(watch::Sender::default());
            (prober.wait_for_start(&target, &unseen, Duration::ZERO)).await
        });
        self.starting = Some(Start {
            instance,
            probe,
            spent: Duration::ZERO,
            running_since: Some(Instant::now()),
        });
    }

    async fn fail(&mut self, why: &'static str) {
        self.kill().await;
        self.failed = Some((why, Instant::now() + self.pauses.pause()));
        self.failures += 1;
        self.pauses.fail();
    }

    /// Sends one of the reads, and returns when the reader is idle or dead.
    pub(super) async fn serve(&mut self, reads: Reads<'_>, position: usize) -> Served {
        let item = &reads.items[position];
        let (place, number) = (item.place, ordinal(item).unwrap_or_default());
        let base = match self.app.rules(place).responder.admit(place, &item.request) {
            Ok(base) => base,
            Err(refusal) => return Served::Final(Some(*refusal)),
        };
        // As in a replay, its connections to other services are blocked.
        let request = self.app.begin(reads.batch, item, number, Occasion::Replay);
        let Ok(Some(request)) = request else {
            return Served::Final(None);
        };
        let Some(instance) = self.ready.take() else {
            return Served::Doubtful(None);
        };
        let was_used = std::mem::replace(&mut self.is_used, true);
        self.telemetry.metrics().reader_calls.inc();
        let result = self.app.call(request, &instance, number).await;
        let result = result.map(|it| interposed(it, reads.interposer));
        if let Some(drift) = self.app.drift_of(number) {
            (self.telemetry).note_drift(place.sequence.0, place.index, drift);
        }
        let is_doubtful = (result.as_ref()).is_err_and(|it| is_doubtful(it, was_used));
        let has_ended = match &result {
            Ok(received) => received.response.body != AppBody::TooLarge,
            Err(failure) => matches!(failure, CallFailure::Dropped | CallFailure::Cut(_)),
        };
        let answer = self.app.answer(item, &base, number, result);
        if let Some(failure) = answer.as_ref().err().filter(|_| !has_ended) {
            tracing::warn!(call = summary(item), %failure, "a reader failed, and is replaced");
        }
        if has_ended {
            self.app.wait_until_idle().await;
            self.ready = Some(instance);
        } else {
            // Its handler may still run.
            self.kill().await;
        }
        let outcome = set_read_apart(reads.blobs, reads.disk, answer.ok()).await;
        if is_doubtful {
            Served::Doubtful(outcome)
        } else {
            Served::Final(outcome)
        }
    }
}

/// Whether a failure may not be that of the read. A reader can end some time after a call.
const fn is_doubtful(failure: &CallFailure, was_used: bool) -> bool {
    match failure {
        CallFailure::Unreachable { .. }
        | CallFailure::InstanceChanged
        | CallFailure::NotSent(_) => true,
        CallFailure::Broken(_) | CallFailure::Dropped => was_used,
        _ => false,
    }
}
