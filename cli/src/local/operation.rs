//! The files through which `byz exec` and `byz purge` ask a running `byz run` for a switch.
//!
//! The asking process holds a lock. A request whose process has ended is never taken up.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use byzantine_config::Command;
use byzantine_switch::{Attempt, Stage};
use serde::{Deserialize, Serialize};

use super::reconfiguration::Local;
use crate::error::CliError;
use crate::files::{self, write_error};
use crate::kubernetes::kubectl::failure;
use crate::output;
use crate::service::activity::is_running;

const PERIOD: Duration = Duration::from_millis(100);

/// How long a request waits for a run that is starting, or busy with another change.
const PATIENCE: Duration = Duration::from_mins(2);

/// `byz run` holds the lock for a moment when it looks at it.
const LOCK_PATIENCE: Duration = Duration::from_secs(1);

const INTERRUPTED: &str = "`byz run` ended in the middle of it\n  next: run this again";

const UNFINISHED: &str = "start it as before. It finishes or undoes the operation, which takes effect \
    at most once. `byz exec --last` then says which";

/// What an administrator asks for.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Request {
    /// Absent for a purge.
    pub(crate) command: Option<Command>,
    pub(crate) is_dry_run: bool,
    /// Whether the new version has the project as it is now.
    pub(crate) takes_project: bool,
    pub(crate) max_pause: Option<Duration>,
}

/// How far the last request is.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Progress {
    /// Empty if it was refused before it had one.
    label: String,
    stage: Stage,
    detail: String,
}

/// Those files, in a data directory.
pub(crate) struct Desk {
    service: PathBuf,
    directory: PathBuf,
}

impl Desk {
    pub(crate) fn of(service: &Path) -> Self {
        Self {
            service: service.to_owned(),
            directory: service.join("operation"),
        }
    }

    /// Asks for an operation, and waits for the end of its attempt.
    pub(crate) async fn ask(&self, request: &Request) -> Result<Attempt, CliError> {
        if !is_running(&self.service) {
            return Err(self.not_running("start it, and run this again"));
        }
        files::create_private(&self.directory)?;
        let _lock = self.lock().await?;
        files::write_record(&self.request(), request)?;
        let (began, mut has_told) = (Instant::now(), false);
        while self.request().exists() {
            if began.elapsed() > PATIENCE || !is_running(&self.service) {
                files::remove(&self.request())?;
                let next = "see `byz status`. It must be ready, of this release, and without another change";
                return Err(failure("`byz run` has not taken up the request", next));
            }
            if began.elapsed() > 20 * PERIOD && !std::mem::replace(&mut has_told, true) {
                output::note("waiting until `byz run` is ready, and has finished other changes");
            }
            tokio::time::sleep(PERIOD).await;
        }
        let last = self.last().await?;
        last.ok_or_else(|| failure("`byz run` has dropped the request", "see its output"))
    }

    /// Waits for the end of the last attempt, if there was one.
    pub(crate) async fn last(&self) -> Result<Option<Attempt>, CliError> {
        let mut shown = None;
        loop {
            // In this order, an attempt that ends meanwhile does not look interrupted.
            let has_run = is_running(&self.service);
            let Some(mut progress) = files::read_record::<Progress>(&self.progress())? else {
                return Ok(None);
            };
            // The members decide, whatever became of `byz run`.
            if !(has_run && progress.stage.is_active()) && self.has_served(&progress.label)? {
                progress.stage = Stage::Switched;
            }
            if progress.stage.is_active() && !has_run {
                return Err(self.not_running(UNFINISHED));
            }
            if !progress.stage.is_active() {
                let mut attempt = Attempt::default();
                (attempt.version, attempt.stage) = (progress.label, progress.stage);
                attempt.detail = progress.detail;
                return Ok(Some(attempt));
            }
            if shown.replace(progress.stage) != Some(progress.stage) && !progress.label.is_empty() {
                output::note(match progress.stage {
                    Stage::Preparing => "trying the command on one replica",
                    Stage::Testing => "starting the app on the result",
                    Stage::Pausing => "pausing the service",
                    _ => "starting the app on all replicas",
                });
            }
            tokio::time::sleep(PERIOD).await;
        }
    }

    fn has_served(&self, label: &str) -> Result<bool, CliError> {
        let chain = Local::new(&self.service).chain()?;
        Ok(chain.is_some_and(|chain| chain.configurations().any(|it| it.app() == label)))
    }

    /// For a run that starts: ends the attempt of an earlier one, unless it is the `resumed` one.
    pub(crate) fn end_interrupted(&self, resumed: Option<&str>) -> Result<(), CliError> {
        match files::read_record::<Progress>(&self.progress())? {
            Some(it) if it.stage.is_active() && Some(it.label.as_str()) != resumed => {
                self.write(&it.label, Stage::Refused, INTERRUPTED)
            }
            _ => Ok(()),
        }
    }

    /// For `byz run`: the request of a process that still waits. It is gone from the disk then.
    pub(crate) fn take(&self) -> Result<Option<Request>, CliError> {
        if !self.request().exists() {
            return Ok(None);
        }
        let request = files::read_record(&self.request());
        let is_wanted = !self.is_abandoned();
        if is_wanted {
            self.begin("")?;
        }
        files::remove(&self.request())?;
        Ok(request?.filter(|_| is_wanted))
    }

    /// Whether no process waits for an operation.
    pub(crate) fn is_abandoned(&self) -> bool {
        let lock = File::open(self.directory.join("lock"));
        !lock.is_ok_and(|it| matches!(it.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// Gives the request that was taken the label of its attempt.
    pub(crate) fn begin(&self, label: &str) -> Result<(), CliError> {
        self.write(label, Stage::Preparing, "")
    }

    /// Records a stage, if the attempt with this label is that of the last request.
    pub(crate) fn note(&self, label: &str, stage: Stage, detail: &str) -> Result<(), CliError> {
        match files::read_record::<Progress>(&self.progress())? {
            Some(it) if it.label == label && it.stage != stage => self.write(label, stage, detail),
            _ => Ok(()),
        }
    }

    fn write(&self, label: &str, stage: Stage, detail: &str) -> Result<(), CliError> {
        let (label, detail) = (label.to_owned(), detail.to_owned());
        Ok(files::write_record(
            &self.progress(),
            &Progress {
                label,
                stage,
                detail,
            },
        )?)
    }

    async fn lock(&self) -> Result<File, CliError> {
        let (path, began) = (self.directory.join("lock"), Instant::now());
        let lock = File::create(&path).map_err(write_error(&path))?;
        while lock.try_lock().is_err() {
            if began.elapsed() > LOCK_PATIENCE {
                let why = "another `byz exec` or `byz purge` is under way";
                return Err(failure(why, "run this again when that has ended"));
            }
            tokio::time::sleep(PERIOD).await;
        }
        Ok(lock)
    }

    fn not_running(&self, next: &str) -> CliError {
        let why = format!("no `byz run` uses {}", self.service.display());
        let next = next.to_owned();
        CliError::Undecided { why, next }
    }

    fn request(&self) -> PathBuf {
        self.directory.join("request.json")
    }

    fn progress(&self) -> PathBuf {
        self.directory.join("last.json")
    }
}
