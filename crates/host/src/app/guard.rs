//! The hidden `byz guard`: an app's parent, which ends it when `byz run` ends.
//!
//! The guard leads a process group in which the app runs. When its standard input ends, because
//! `byz run` stops or was killed, it sends the app SIGTERM, waits, and kills the whole group. When
//! the guard itself is killed, `byz run` kills the group. Only an app that leaves its process
//! group (setsid), or a SIGKILL for both of them, can leave something running, and neither can in a
//! [PID namespace](super::pid_namespace).
//!
//! A `Directory` app that has served gets its whole grace period, and its end is [recorded](Saving).

use std::ffi::OsString;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use byzantine_behavior::{LATEST, LibraryVersion, Version, is_known};
use byzantine_cli_base::files;
use byzantine_cli_base::files::write_error;
use byzantine_cli_base::output;
use clap::Args;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{Pid, getpgrp};
use tokio::signal::unix::{SignalKind, signal};

use super::AppError;
use super::control;
use super::launcher;
use super::pid_namespace::{self, Init};
use super::process::{is_orderly, was_killed};
use super::saving::Saving;
use super::wrappers;
use crate::project::home::{self, Home};
use crate::project::{Confinement, Mounts, ReadOnlyView, enter_namespace};

/// How long an app may take to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);

/// Arguments of `byz guard`.
#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct GuardArguments {
    /// Receives the app's process id
    #[arg(long)]
    pid_file: PathBuf,
    /// NAME=VALUE for the app alone: what is loaded into it must not be loaded into its guard
    #[arg(long = "variable")]
    variables: Vec<String>,
    /// The parts of the app's mount namespace, as JSON
    #[arg(long = "mount")]
    mounts: Vec<String>,
    /// A file that stays locked while a process of the app is alive
    #[arg(long)]
    lock: Option<PathBuf>,
    /// Where the end of a replica's Directory app is recorded, and its grace period, as JSON
    #[arg(long, value_parser = Saving::parse)]
    saving: Option<Saving>,
    /// The app's private home directory, as JSON
    #[arg(long)]
    home: Option<String>,
    /// The directory of a replica whose app gets no private home directory, and must not have used one
    #[arg(long)]
    without_home: Option<PathBuf>,
    /// What stays writable for the app, as JSON
    #[arg(long)]
    confine: Option<String>,
    /// The app is a reader with this view of the main process's files, as JSON
    #[arg(long)]
    reader: Option<String>,
    /// The app has nothing to save, so kill it without SIGTERM
    #[arg(long)]
    expendable: bool,
    /// Start the app in a new PID namespace
    #[arg(long)]
    new_pids: bool,
    /// Be process 1 of that namespace
    #[arg(long)]
    init: bool,
    /// Let the daemons in that namespace save their data when the app ends
    #[arg(long)]
    durable: bool,
    /// The app's library version, which decides which programs the launcher serves
    #[arg(long, value_parser = behavior, default_value = "2")]
    behavior: LibraryVersion,
    /// Only try the namespaces, and print why they fail
    #[arg(long)]
    probe: bool,
    /// The app's command
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

fn behavior(number: &str) -> Result<LibraryVersion, String> {
    let known = number.parse().ok().filter(|it| is_known(*it));
    let library = known.map(|it| Version::of(it).library);
    library.ok_or_else(|| format!("use a version from 1 to {LATEST}"))
}

enum Event {
    Ended(std::io::Result<ExitStatus>),
    Abandoned,
}

/// What this guard does, once its namespaces are set up.
enum Role {
    /// It starts the app, as process 1 or without a PID namespace.
    Parent(Option<Init>),
    /// It runs this guard, which becomes process 1.
    Outside(Box<Command>),
}

/// Runs `byz guard`: isolates and supervises the app, or only probes whether isolation works.
pub fn execute(arguments: &GuardArguments) -> Result<ExitCode, AppError> {
    let (role, _home_lock) = match isolate(arguments) {
        Ok((Role::Parent(_), _)) if arguments.probe => return Ok(ExitCode::SUCCESS),
        Err(error) if arguments.probe => {
            output::print(error);
            return Ok(ExitCode::FAILURE);
        }
        Err(source) if arguments.reader.is_some() => return Err(AppError::ReaderView { source }),
        isolated => isolated.map_err(|source| AppError::Mount { source })?,
    };
    if let Some(file) = arguments
        .without_home
        .as_deref()
        .and_then(home::stored_file)
    {
        return Err(AppError::HomeUnavailable { file });
    }
    match role {
        Role::Parent(init) => supervise(arguments, init.map(Arc::new)),
        Role::Outside(mut inner) => {
            if arguments.lock.is_some() {
                outlive_termination().map_err(|source| AppError::Runtime { source })?;
            }
            Ok(code(inner.status()))
        }
    }
}

/// Also returns the lock of the home directory.
fn isolate(arguments: &GuardArguments) -> std::io::Result<(Role, Option<File>)> {
    if arguments.init {
        return Ok((Role::Parent(Some(Init::begin()?)), None));
    }
    let mounts = Mounts::parse(&arguments.mounts)?;
    let home = arguments.home.as_deref().map(serde_json::from_str::<Home>);
    let confine = arguments.confine.as_deref();
    let confinement = confine.map(serde_json::from_str::<Confinement>);
    if let Some(view) = &arguments.reader {
        serde_json::from_str::<ReadOnlyView>(view)?.enter()?;
    } else if mounts.is_some() || home.is_some() || confinement.is_some() || arguments.new_pids {
        enter_namespace()?;
    }
    let confinement = confinement
        .transpose()?
        .map(Confinement::prepare)
        .transpose()?;
    mounts.as_ref().map_or(Ok(()), Mounts::enter)?;
    let home_lock = home.transpose()?.map(|it| it.mount()).transpose()?;
    if let Some(confinement) = confinement {
        confinement.apply(&mounts.map_or_default(|it| it.repositories()))?;
    }
    if !arguments.new_pids {
        return Ok((Role::Parent(None), home_lock));
    }
    // This starts processes, whose ids the app must not depend on.
    let app = app_command(arguments);
    let mut inner = pid_namespace::create()?;
    inner
        .args(["guard", "--init", "--pid-file"])
        .arg(&arguments.pid_file);
    inner.args(
        arguments
            .variables
            .iter()
            .map(|it| format!("--variable={it}")),
    );
    if let Some(lock) = &arguments.lock {
        inner.arg("--lock").arg(lock);
    }
    inner.args(arguments.saving.as_ref().and_then(Saving::option));
    inner.args(arguments.durable.then_some("--durable"));
    inner.args(arguments.expendable.then_some("--expendable"));
    inner.args(arguments.probe.then_some("--probe"));
    inner.arg("--").arg(app.get_program()).args(app.get_args());
    Ok((Role::Outside(Box::new(inner)), home_lock))
}

fn supervise(arguments: &GuardArguments, init: Option<Arc<Init>>) -> Result<ExitCode, AppError> {
    let saving = arguments.saving.as_ref();
    let announcement = saving.and_then(Saving::announce);
    let app = start(arguments)?;
    let id = Pid::from_raw(i32::try_from(app.id()).expect("process ids are positive"));
    let outer_id = init.as_ref().map_or(Ok(id.to_string()), |it| it.outer_id());
    let outer_id = outer_id.map_err(|source| AppError::Runtime { source })?;
    files::write_atomically(&arguments.pid_file, format!("{outer_id}\n").as_bytes())?;
    let (events, received) = mpsc::channel();
    let is_stopping = Arc::new(AtomicBool::new(false));
    if arguments.lock.is_some() || init.is_some() {
        // 0 selects the children in this process group. Either way they are those that get SIGTERM.
        let stopped = Pid::from_raw(if init.is_some() { -1 } else { 0 });
        watch_group(id, stopped, Arc::clone(&is_stopping), events.clone());
    } else {
        watch_app(app, events.clone());
    }
    watch_input(init.clone(), Arc::clone(&is_stopping), events);
    // Both senders live until their event.
    let status = match received.recv() {
        Ok(Event::Ended(status)) => {
            if let Some(saving) = saving.filter(|_| !is_stopping.load(Ordering::SeqCst)) {
                saving.note_exit(&status);
            }
            Some(status)
        }
        _ if arguments.expendable => None,
        Ok(Event::Abandoned) | Err(_) => {
            let wait = |limit| match received.recv_timeout(limit) {
                Ok(Event::Ended(status)) => Some(status),
                _ => None,
            };
            if let Some((saving, record)) = saving.zip(saving.and_then(Saving::begin)) {
                // A second signal makes some apps give up their save.
                if !is_stopping.swap(true, Ordering::SeqCst) {
                    terminate_all(init.as_deref());
                }
                saving.finish(&record, wait);
            } else {
                drop(announcement);
                // It may have ended in this moment.
                let _ = kill(id, Signal::SIGTERM);
                wait(STOP_TIMEOUT);
            }
            None
        }
    };
    if let Some(init) = init.filter(|_| arguments.durable) {
        init.end_daemons(STOP_TIMEOUT);
    }
    Ok(status.map_or_else(
        || {
            // This ends the guard too, unless it is process 1.
            let _ = killpg(getpgrp(), Signal::SIGKILL);
            ExitCode::FAILURE
        },
        code,
    ))
}

/// The app's command, through the launcher if it needs that and the outer guard has not added it.
fn app_command(arguments: &GuardArguments) -> Command {
    let program = &arguments.command[0];
    let mut variables = arguments.variables.iter();
    let path = variables.find_map(|one| one.strip_prefix(launcher::VARIABLE)?.strip_prefix('='));
    let mut command = match path.filter(|_| !arguments.init) {
        Some(path) => launcher::command(path.as_ref(), program.as_ref(), arguments.behavior),
        None => Command::new(program),
    };
    command.args(&arguments.command[1..]);
    command
}

fn start(arguments: &GuardArguments) -> Result<Child, AppError> {
    let mut command = app_command(arguments);
    command.stdin(Stdio::null());
    if let Some(lock) = &arguments.lock {
        let input = control::locked_input(lock).map_err(write_error(lock))?;
        command.stdin(input);
        outlive_termination().map_err(|source| AppError::Runtime { source })?;
    }
    let variables = arguments.variables.iter();
    command.envs(variables.filter_map(|variable| variable.split_once('=')));
    // The app of a `byz run` that was killed may still be shutting down.
    let mut variables = arguments.variables.iter();
    if let Some(page) = variables.find_map(|variable| variable.strip_prefix("BYZANTINE_PAGE=")) {
        byzantine_determinism::expect_start(page.as_ref())
            .map_err(|source| AppError::Runtime { source })?;
    }
    // Our allocator has turned huge pages off, which the app would inherit. It also runs without them.
    let _ = nix::sys::prctl::set_thp_disable(false);
    let what = arguments.command[0].to_string_lossy().into_owned();
    command
        .spawn()
        .map_err(|source| AppError::Spawn { what, source })
}

/// At a restart point the whole group gets SIGTERM, and the guard must report how the app ended.
/// Tokio's handler stays installed for the life of the process, and is not inherited by the app.
fn outlive_termination() -> std::io::Result<()> {
    nix::sys::prctl::set_child_subreaper(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()?;
    let entered = runtime.enter();
    let handler = signal(SignalKind::terminate()).map(drop);
    drop(entered);
    runtime.shutdown_background();
    handler
}

fn watch_group(app: Pid, stopped: Pid, is_stopping: Arc<AtomicBool>, events: mpsc::Sender<Event>) {
    std::thread::spawn(move || {
        let status = group_status(app, stopped, &is_stopping).map_err(std::io::Error::from);
        // The receiver is gone only when this process ends.
        let _ = events.send(Event::Ended(status));
    });
}

/// The status of the app's first process. After SIGTERM, the processes that it leaves behind count
/// too: a shell dies of the signal at once, while the real app is still saving. `stopped`
/// selects them, as for `waitpid`.
fn group_status(app: Pid, stopped: Pid, is_stopping: &AtomicBool) -> nix::Result<ExitStatus> {
    let (mut first, mut failed) = (None, None);
    while first.is_none() || is_stopping.load(Ordering::SeqCst) {
        let (id, status) = match waitpid(first.map(|_| stopped), None) {
            Ok(WaitStatus::Exited(id, code)) => (id, ExitStatus::from_raw(code << 8)),
            Ok(WaitStatus::Signaled(id, signal, _)) => (id, ExitStatus::from_raw(signal as i32)),
            Ok(_) | Err(Errno::EINTR) => continue,
            Err(Errno::ECHILD) => break,
            Err(errno) => return Err(errno),
        };
        let is_failure = is_stopping.load(Ordering::SeqCst) && !is_orderly(status);
        failed = failed.or(is_failure.then_some(status));
        first = first.or((id == app).then_some(status));
    }
    let first = first.ok_or(Errno::ECHILD)?;
    Ok(match failed.filter(|_| is_orderly(first)) {
        // That status would count as a crash, which only the first process can have.
        Some(other) if was_killed(&Ok(other)) => {
            output::note("a process of the app was killed by SIGKILL, which counts as code 1");
            ExitStatus::from_raw(1 << 8)
        }
        other => other.unwrap_or(first),
    })
}

fn watch_app(mut app: Child, events: mpsc::Sender<Event>) {
    std::thread::spawn(move || {
        let status = app.wait();
        // The receiver is gone only when this process ends.
        let _ = events.send(Event::Ended(status));
    });
}

/// A byte asks for SIGTERM to the whole group, or to the whole namespace. The guard sends it, so that
/// it knows of the stop before any process ends.
fn watch_input(init: Option<Arc<Init>>, is_stopping: Arc<AtomicBool>, events: mpsc::Sender<Event>) {
    std::thread::spawn(move || {
        let mut byte = [0];
        while std::io::stdin()
            .lock()
            .read(&mut byte)
            .is_ok_and(|count| count > 0)
        {
            is_stopping.store(true, Ordering::SeqCst);
            terminate_all(init.as_deref());
        }
        let _ = events.send(Event::Abandoned);
    });
}

fn terminate_all(init: Option<&Init>) {
    wrappers::end(init.is_some());
    match init {
        Some(init) => init.signal_all(Signal::SIGTERM),
        // A process may always signal its own group.
        None => drop(killpg(getpgrp(), Signal::SIGTERM)),
    }
}

/// As a shell tells it: the exit code, or 128 and the signal's number.
fn code(status: std::io::Result<ExitStatus>) -> ExitCode {
    match status {
        Ok(status) => {
            let code = status
                .code()
                .or_else(|| status.signal().map(|signal| 128 + signal));
            ExitCode::from(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1))
        }
        Err(error) => {
            output::note(format_args!("cannot get the app's exit status: {error}"));
            ExitCode::FAILURE
        }
    }
}
