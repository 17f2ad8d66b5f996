//! One reader: its supervisor, its starts, and what the result of a call to it means.

use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_config::Reader;
use byzantine_consensus::Outcome;
use tokio::sync::watch;
use tokio::time::timeout;

use super::Reads;
use crate::error::SidecarError;
use crate::executor::app::caller::{Caller, interposed};
use crate::executor::app::failure::CallFailure;
use crate::executor::app::health::Health;
use crate::executor::app::instance::Instance;
use crate::executor::app::stamp::{ordinal, summary};
use crate::executor::app::supervisor::{Stopped, Supervisor};
use crate::executor::determinism::Occasion;
use crate::message::response::AppBody;
use crate::runtime::backoff::Backoff;
use crate::telemetry::Telemetry;

/// How long a supervisor may take to connect, when that is waited for.
const SUPERVISOR_WAIT: Duration = Duration::from_secs(10);

/// A start may take this long, or `app.timeout` if that is longer.
const START_LIMIT: Duration = Duration::from_mins(1);

/// The pauses after starts that have failed in a row; a first one that was short is repeated at once.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Writes wait during a start, so such a pause is also this many times as long as the failed start.
const PAUSE_FACTOR: u32 = 4;

/// How much a start is wanted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    /// A supervisor that has not connected is not waited for.
    Spare,
    /// Reads wait, and no reader runs.
    Needed,
    /// Like `Needed`, but earlier failures cause no pause.
    Trial,
}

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
    /// Absent during a start or a call, so that one which is canceled leaves no reader in use.
    ready: Option<Instance>,
    is_used: bool,
    pauses: Backoff,
    /// How the last start has failed, and when the next may begin.
    failed: Option<(&'static str, Instant)>,
    telemetry: Arc<Telemetry>,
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
            supervisor,
            stopped: None,
            ready: None,
            is_used: false,
            pauses: PAUSES,
            failed: None,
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

    /// What it did instead of starting, the last time.
    pub(super) fn failure(&self) -> Option<&'static str> {
        self.failed.map(|(why, _)| why)
    }

    /// Kills it, and waits for the end of all its processes unless its supervisor is gone too.
    pub(super) async fn kill(&mut self) {
        self.ready = None;
        self.app.cancel_late_call();
        self.app.client().close_all();
        if self.supervisor.has_started() {
            self.stopped = timeout(SUPERVISOR_WAIT, self.supervisor.kill()).await.ok();
        }
    }

    /// Starts it with the time and key of the main process's start, unless it runs or must pause.
    pub(super) async fn start(&mut self, main: &Caller, urgency: Urgency) {
        let began = Instant::now();
        let pauses = self.failed.is_some_and(|(_, until)| began < until);
        if self.is_ready() || (pauses && urgency != Urgency::Trial) {
            return;
        }
        self.kill().await;
        if self.stopped.is_none() {
            let patience = SUPERVISOR_WAIT * u32::from(urgency != Urgency::Spare);
            self.stopped = timeout(patience, self.supervisor.kill()).await.ok();
        }
        let why = match self.stopped.take() {
            None if urgency == Urgency::Spare => return,
            None => "has no supervisor",
            Some(stopped) => {
                let limit = START_LIMIT.max(self.app.timeout());
                match timeout(limit, self.boot(stopped, main)).await {
                    Ok(true) => {
                        self.failed = None;
                        return self.pauses.reset();
                    }
                    Ok(false) => "exited during its start",
                    Err(_) => "did not serve within a minute or app.timeout, whichever is longer",
                }
            }
        };
        self.kill().await;
        let took = began.elapsed();
        let is_repeated_at_once = !self.pauses.has_failed() && took < START_LIMIT;
        let pause =
            (self.pauses.pause()).max(took * PAUSE_FACTOR * u32::from(!is_repeated_at_once));
        self.pauses.fail();
        self.failed = Some((why, Instant::now() + pause));
    }

    /// False if it exits.
    async fn boot(&mut self, stopped: Stopped, main: &Caller) -> bool {
        self.telemetry.metrics().reader_starts.inc();
        self.app.start_like(main);
        let instances = self.app.shared_instances();
        let instance = self.supervisor.start(stopped, instances).await;
        let (prober, unseen) = (self.app.prober(), Health::new(watch::Sender::default()));
        let up = prober.wait_for_start(&instance, &unseen, Duration::ZERO);
        if !up.await {
            return false;
        }
        self.app.wait_until_idle().await;
        (self.ready, self.is_used) = (Some(instance), false);
        self.is_ready()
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
        let outcome = answer.ok();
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
