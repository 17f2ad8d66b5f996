//! Requests outside the agreed order: whether the app is up, and what a durable app has applied.
//!
//! Each replica sends HTTP checks at its own times, and they use up the random numbers that an
//! unmodified app has drawn in advance. With provided determinism, an instance therefore gets them
//! only until it has passed one.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::config::App;
use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::runtime::tasks::lock;
use byzantine_base::telemetry::detail::Detail;
use byzantine_behavior::Feature;
use byzantine_determinism::Outbound;
use byzantine_status::Cause;
use byzantine_status::direct_calls::{IF_UNREACHED, UNREACHED};
use http::StatusCode;
use serde::Deserialize;
use tokio::time::Instant;

use super::client::AppClient;
use super::failure::CallFailure;
use super::health::Health;
use super::instance::{Instance, Instances};
use crate::determinism::Inputs;

const STARTING: &str = "It may still be starting.";

/// The first pause before an app that is down is probed again.
const FIRST_PAUSE: Duration = Duration::from_millis(25);

/// The longest such pause.
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The shortest pause between probes of an app whose start requests are waiting for.
const START_PAUSE: Duration = Duration::from_millis(5);

/// What a durable app serves at `appliedPath`.
#[derive(Deserialize)]
struct Applied {
    ordinal: u64,
}

/// Probes the app.
#[derive(Clone)]
pub(crate) struct Prober {
    client: Arc<AppClient>,
    instances: Arc<Instances>,
    health_path: Option<String>,
    applied_path: String,
    is_provided: bool,
    /// Whether an instance must pass an HTTP check, and not only listen.
    starts_by_http: bool,
    /// The last instance that has passed one.
    started: Arc<Mutex<Option<Instance>>>,
    /// Whether the last HTTP check has got a response, and has failed by its status.
    is_refusing: Arc<AtomicBool>,
    awaits_loading: bool,
    /// The page of an app that may serve only if the library or the launcher reaches it.
    guarded_page: Option<PathBuf>,
}

impl Prober {
    pub(crate) fn new(
        client: Arc<AppClient>,
        instances: Arc<Instances>,
        app: &App,
        inputs: &Inputs,
        may_only_listen: bool,
    ) -> Self {
        let is_provided = inputs.are_provided();
        let guarded = app.determinism.as_ref().filter(|_| inputs.must_reach_app());
        Self {
            client,
            instances,
            health_path: app.health_path.clone(),
            applied_path: app.state.applied_path.clone().unwrap_or_default(),
            is_provided,
            starts_by_http: !(is_provided && may_only_listen && app.health_path.is_none()),
            started: Arc::default(),
            is_refusing: Arc::default(),
            awaits_loading: false,
            guarded_page: guarded.map(|it| it.page.clone()),
        }
    }

    /// From now on, an app that only listens has not started yet. A call would wait for it anyway, but
    /// another process could meet it at work on the files.
    pub(crate) const fn await_loading(&mut self) {
        self.awaits_loading = true;
    }

    /// Whether an instance that has started gets HTTP checks; otherwise only its port is checked.
    pub(crate) fn uses_http(&self) -> bool {
        self.starts_by_http
            && !(self.is_provided && self.client.behavior().has(Feature::StartupHealth))
    }

    /// Whether the next health check is an HTTP request.
    fn needs_http(&self) -> bool {
        let has_started = |instance: Instance| {
            lock(&self.started).as_ref() == Some(&instance) || self.instances.was_used(&instance)
        };
        self.uses_http()
            || (self.starts_by_http && !self.instances.current().is_some_and(has_started))
    }

    /// Waits until the app is up, and returns the instance that is.
    pub(crate) async fn wait_until_up(&self, health: &Health) -> Instance {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            let before = self.instances.current();
            let detail = match (self.check_start().await, before) {
                (Ok(()), Some(instance))
                    if self.instances.current().as_ref() == Some(&instance) =>
                {
                    self.try_leftovers(&instance).await;
                    return instance;
                }
                (Ok(()), Some(_)) => "The app has just restarted.".into(),
                (Ok(()), None) => self.instances.unknown().into(),
                (Err(detail), _) => detail,
            };
            health.unhealthy(detail);
            self.pause(backoff.fail()).await;
        }
    }

    /// Waits until a supervised instance is up; false if it exits first. The replica's health stays
    /// as it is for `silent_for`.
    pub(crate) async fn wait_for_start(
        &self,
        instance: &Instance,
        health: &Health,
        silent_for: Duration,
    ) -> bool {
        let began = Instant::now();
        while self.instances.current().as_ref() == Some(instance) {
            match self.check_start().await {
                Ok(()) => {
                    self.try_leftovers(instance).await;
                    self.instances.note_up(instance);
                    return true;
                }
                Err(detail) if began.elapsed() >= silent_for => health.unhealthy(detail),
                Err(_) => {}
            }
            // Probing adds at most a twentieth to the start.
            let pause = (began.elapsed() / 20).clamp(START_PAUSE, LONGEST_PAUSE);
            self.pause(pause).await;
        }
        false
    }

    /// Waits between two checks of an app that is not up.
    pub(crate) async fn pause(&self, length: Duration) {
        let timers = self.client.timers();
        if self.is_refusing.load(Relaxed) {
            timers.pause_while_unhealthy(length).await;
        } else {
            timers.pause_while_down(length).await;
        }
    }

    async fn check_start(&self) -> Result<(), Detail> {
        if self.needs_http() {
            self.ask_health().await?;
        } else if self.awaits_loading {
            self.port_health(self.client.has_loaded().await)?;
        } else {
            self.port_health(self.client.accepts().await)?;
        }
        self.check_reached()
    }

    /// Call this only once the app listens.
    fn check_reached(&self) -> Result<(), Detail> {
        if (self.guarded_page.as_deref()).is_some_and(Outbound::is_unreached) {
            return Err(format!("The app is refused: {UNREACHED}. Next: {IF_UNREACHED}.").into());
        }
        Ok(())
    }

    async fn try_leftovers(&self, instance: &Instance) {
        if !self.client.may_share_connections() {
            return;
        }
        if self.starts_by_http {
            let path = self.health_path.as_deref().unwrap_or("/");
            self.client.try_leftovers(instance, path).await;
        } else if !matches!(instance, Instance::Supervised(_)) {
            // A `Directory` app might log the invalid byte among its state.
            self.client.identify_library(instance).await;
        }
    }

    /// One health check. The error is a message for the operator.
    pub(crate) async fn check_health(&self) -> Result<(), Detail> {
        if self.needs_http() {
            self.ask_health().await?;
        } else {
            self.port_health(self.client.listens().await)?;
        }
        self.check_reached()
    }

    /// One HTTP check.
    pub(crate) async fn ask_health(&self) -> Result<(), Detail> {
        let asked = self.instances.current();
        let (path, wanted) = match &self.health_path {
            Some(path) => (path.as_str(), 200..300),
            None => ("/", 100..500),
        };
        let probed = self.client.probe(path).await;
        let is_refusing = matches!(&probed, Ok((status, _)) if !wanted.contains(&status.as_u16()));
        self.is_refusing.store(is_refusing, Relaxed);
        match probed {
            Ok((status, _)) if wanted.contains(&status.as_u16()) => {
                *lock(&self.started) = asked.or_else(|| self.instances.current());
                Ok(())
            }
            Ok((status, _)) => Err(unwanted(status).within(|status| {
                format!(
                    "GET {path} (app.healthPath) returned {status}, which is not a healthy status."
                )
            })),
            Err(failure) => {
                self.note_down(&failure);
                Err(failure.detail().within(|failure| {
                    format!("GET {path} (app.healthPath) failed: {failure}. {STARTING}")
                }))
            }
        }
    }

    /// Whether the app would take another call. One that serves one request at a time does so only
    /// after the last.
    pub(crate) async fn is_free(&self) -> bool {
        self.client.close_idle();
        if self.uses_http() {
            self.ask_health().await.is_ok()
        } else {
            let closes = self.client.closes_empty_connection().await;
            closes.unwrap_or(false)
        }
    }

    /// Whether the app listens and does not react.
    pub(crate) async fn hangs(&self) -> bool {
        self.client.close_idle();
        let reacts = if self.uses_http() {
            let path = self.health_path.as_deref().unwrap_or("/");
            self.client.probe(path).await.map(|_| true)
        } else {
            self.client.closes_empty_connection().await
        };
        match reacts {
            // Its queue of connections is full.
            Err(CallFailure::Unreachable { source, .. }) => source.kind() == ErrorKind::TimedOut,
            other => matches!(other, Ok(false) | Err(CallFailure::TimedOut)),
        }
    }

    fn port_health(&self, checked: Result<(), CallFailure>) -> Result<(), Detail> {
        checked.map_err(|failure| {
            self.note_down(&failure);
            let message = |it: &str| format!("The app is not listening: {it}. {STARTING}");
            failure.detail().within(message)
        })
    }

    /// Without an instance file, an app that is down comes back as another instance.
    pub(crate) fn note_down(&self, failure: &CallFailure) {
        if matches!(failure, CallFailure::Unreachable { .. }) {
            self.instances.note_down();
        }
    }

    /// The last call that a durable app has stored.
    pub(crate) async fn ask_applied(&self) -> Result<u64, Detail> {
        let path = &self.applied_path;
        let refused = |what: &str| {
            format!(
                "GET {path} (app.state.appliedPath) must return {{\"ordinal\": N}}, but {what}."
            )
        };
        let probed = self.client.probe(path).await;
        let (status, body) = probed.map_err(|failure| failure.detail().within(refused))?;
        if !status.is_success() {
            return Err(unwanted(status).within(|it| refused(&format!("its status is {it}"))));
        }
        let applied: Result<Applied, _> = serde_json::from_slice(&body);
        applied
            .map(|applied| applied.ordinal)
            .map_err(|error| refused(&error.to_string()).into())
    }
}

/// A status that a probe must not get.
fn unwanted(status: StatusCode) -> Detail {
    match status {
        StatusCode::NOT_FOUND => Cause::PathNotFound.into(),
        _ => status.to_string().into(),
    }
}
