//! The files through which `byz exec` and `byz purge` ask a running `byz run` for a switch.
//!
//! The asking process locks the file of its request. A request whose process has ended is never taken up,
//! and is cancelled until its pause is approved.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use byzantine_cli_base::files::{self, write_error};
use byzantine_cli_base::output;
use byzantine_config::Command;
use byzantine_switch::{Attempt, Stage};
use serde::{Deserialize, Serialize};

use super::reconfiguration::Local;
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::activity::is_running;
use crate::signals::StopRequests;

const PERIOD: Duration = Duration::from_millis(100);

/// How long a request waits for a run that is starting, or busy with another change.
const PATIENCE: Duration = Duration::from_mins(2);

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

/// A request that `byz run` has taken.
pub(crate) struct Taken {
    pub(crate) request: Request,
    /// It has no name any more.
    file: File,
}

impl Taken {
    /// Whether the process that asked has ended.
    pub(crate) fn is_abandoned(&self) -> bool {
        !matches!(self.file.try_lock_shared(), Err(TryLockError::WouldBlock))
    }
}

/// How far the last request is.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Progress {
    /// Empty if it was refused before it had one.
    label: String,
    stage: Stage,
    /// What happens in an active stage, or else why it was refused.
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

    /// Fails unless a run can take a request, and keeps other processes from making one.
    pub(crate) fn reserve(&self) -> Result<File, CliError> {
        if !is_running(&self.service) {
            return Err(failure(self.not_running(), "start it, and run this again"));
        }
        files::create_private(&self.directory)?;
        let path = self.directory.join("lock");
        let lock = File::create(&path).map_err(write_error(&path))?;
        let is_free = lock.try_lock().is_ok();
        let last = files::read_record::<Progress>(&self.progress())?;
        if !is_free || last.is_some_and(|it| it.stage.is_active()) {
            let why = "an earlier `byz exec` or `byz purge` is still under way";
            return Err(failure(
                why,
                "run `byz exec --last`, which says whether it takes effect",
            ));
        }
        Ok(lock)
    }

    /// After [`Self::reserve`]: asks for an operation, and waits for the end of its attempt.
    pub(crate) async fn ask(&self, request: &Request) -> Result<Attempt, CliError> {
        let mut interruptions = StopRequests::catch()?;
        let draft = self.request().with_extension("new");
        files::write_record(&draft, request)?;
        let file = File::open(&draft).and_then(|it| it.lock().map(|()| it));
        let _file = file.map_err(write_error(&draft))?;
        files::move_over(&draft, &self.request())?;
        tokio::select! {
                    attempt = self.follow() => attempt,
                    _ = interruptions.next() => Err(CliError::Undecided {
                        why: "interrupted: it still takes effect if the pause has been approved".to_owned(),
        next: "run `byz exec --last`, which says whether it has, before you repeat it".to_owned(),
                    }),
                }
    }

    async fn follow(&self) -> Result<Attempt, CliError> {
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
        let mut shown = String::new();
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
                let (why, next) = (self.not_running(), UNFINISHED.to_owned());
                return Err(CliError::Undecided { why, next });
            }
            if !progress.stage.is_active() {
                let mut attempt = Attempt::default();
                (attempt.version, attempt.stage) = (progress.label, progress.stage);
                attempt.detail = progress.detail;
                return Ok(Some(attempt));
            }
            if progress.detail != shown {
                shown = progress.detail;
                output::note(&shown);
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
    pub(crate) fn take(&self) -> Result<Option<Taken>, CliError> {
        let Ok(file) = File::open(self.request()) else {
            return Ok(None);
        };
        let request = serde_json::from_reader(std::io::BufReader::new(&file)).ok();
        let taken = request.map(|request| Taken { request, file });
        let taken = taken.filter(|it| !it.is_abandoned());
        if taken.is_some() {
            self.begin("")?;
        }
        // The next process may have put its own request in the place of an abandoned one.
        if taken.is_some() || self.is_unattended() {
            files::remove(&self.request())?;
        }
        Ok(taken)
    }

    fn is_unattended(&self) -> bool {
        File::open(self.request()).is_ok_and(|it| it.try_lock_shared().is_ok())
    }

    /// Gives the request that was taken the label of its attempt.
    pub(crate) fn begin(&self, label: &str) -> Result<(), CliError> {
        self.write(label, Stage::Preparing, "")
    }

    /// Records a stage, if the attempt with this label is that of the last request.
    pub(crate) fn note(&self, label: &str, stage: Stage, detail: &str) -> Result<(), CliError> {
        match files::read_record::<Progress>(&self.progress())? {
            Some(it) if it.label == label && (it.stage, it.detail.as_str()) != (stage, detail) => {
                self.write(label, stage, detail)
            }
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

    fn not_running(&self) -> String {
        format!("no `byz run` uses {}", self.service.display())
    }

    fn request(&self) -> PathBuf {
        self.directory.join("request.json")
    }

    fn progress(&self) -> PathBuf {
        self.directory.join("last.json")
    }
}
