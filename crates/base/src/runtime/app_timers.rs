//! Moves the time of an app with agreed timers. It stands still unless somebody here moves it.
//!
//! `library/timers/watcher.c` in `byzantine-determinism` obeys the commands.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use byzantine_determinism::timers::{Agenda, socket};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::tasks::lock;
use super::unix_socket;

/// Most waits for the app end sooner than this, and so cost no command.
const FIRST_PAUSE: Duration = Duration::from_millis(5);

/// The pause after the app's socket could not be reached.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The pause between looks at an outcall that is in progress.
const OUTCALL_PAUSE: Duration = Duration::from_millis(1);

/// The pause between checks that the process which fires the timers still runs.
const LOSS_PAUSE: Duration = Duration::from_millis(500);

/// How long a step waits for the refusal of a timer's outcall.
const OUTCALL_LIMIT: Duration = Duration::from_secs(1);

const AWAIT_IDLENESS: u8 = b'I';
const PASS: u8 = b'P';
const PASS_IF_DOWN: u8 = b'D';

/// Added to the pause in the reply to `PASS` if a timer has fired.
const HAS_FIRED: u8 = 0x80;

/// The reply to a step that a timer's outcall has suspended, and to one that has gone wrong.
const AWAITS_OUTCALL: u8 = 1;
const IN_TROUBLE: u8 = 2;

/// Whether the app waits for the response to an outcall.
type IsCalling = Box<dyn Fn() -> bool + Send + Sync>;

/// What follows a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Step {
    /// The timers that are due fire.
    Call = b'S',
    /// With agreed timing, so do those with which the app defers work by a few milliseconds.
    TimedCall = b'T',
    /// So do those of the next two seconds, which may be about to save the app's state.
    Stop = b'E',
}

/// The timers of one app. The default stands for an app without any, and does nothing.
#[derive(Clone, Default)]
pub struct AppTimers(Option<Arc<Shared>>);

struct Shared {
    page: PathBuf,
    socket: PathBuf,
    /// The connection of the last command, if that has its reply.
    connection: Mutex<Option<UnixStream>>,
    /// Held by the one wait that lets time pass for all.
    turn: tokio::sync::Mutex<()>,
    outcalls: OnceLock<IsCalling>,
    /// Whether the app was idle when its last health check began.
    was_idle: AtomicBool,
}

impl AppTimers {
    /// Those of the app that uses `page`, which may turn out to have none.
    pub fn of(page: &Path) -> Self {
        Self(Some(Arc::new(Shared {
            page: page.to_owned(),
            socket: socket(page),
            connection: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
            outcalls: OnceLock::new(),
            was_idle: AtomicBool::new(false),
        })))
    }

    /// Stops the app's time while it waits for an outcall, which takes another time on each replica.
    pub fn follow_outcalls(&self, is_calling: impl Fn() -> bool + Send + Sync + 'static) {
        if let Some(shared) = &self.0 {
            let is_first = shared.outcalls.set(Box::new(is_calling)).is_ok();
            assert!(is_first, "an app has one set of ports for outcalls");
        }
    }

    /// Puts the moment that was announced last in force, and fires timers. Returns false if the
    /// app's agenda has a trouble to report.
    ///
    /// # Errors
    /// The process that fires them has ended, usually with the app.
    pub async fn step(&self, step: Step) -> io::Result<bool> {
        let Some(shared) = &self.0 else {
            return Ok(true);
        };
        loop {
            let reply = shared.command(step as u8).await?;
            if reply != AWAITS_OUTCALL {
                return Ok(reply != IN_TROUBLE);
            }
            let limit = Instant::now() + OUTCALL_LIMIT;
            while shared.is_calling() && Instant::now() < limit {
                sleep(OUTCALL_PAUSE).await;
            }
        }
    }

    /// Lets time pass for the app until `work`, which waits for it, has ended.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        self.passing(PASS, work).await
    }

    /// Ends if the process that fires the timers has been killed. The end of the whole app shows earlier,
    /// on its connections.
    pub async fn lost(&self) {
        let Some(shared) = &self.0 else {
            return std::future::pending().await;
        };
        let mut is_gone = false;
        loop {
            sleep(LOSS_PAUSE).await;
            let was_gone = is_gone;
            let connected = Box::pin(unix_socket::connect(&shared.socket)).await;
            is_gone = connected.is_err_and(|it| it.kind() == io::ErrorKind::ConnectionRefused)
                && Agenda::at(&shared.page).is_agreed();
            if was_gone && is_gone {
                return;
            }
        }
    }

    /// Waits between two checks of an app that does not listen, and may need its timers to do so.
    pub async fn pause_while_down(&self, length: Duration) {
        if let Some(shared) = &self.0 {
            shared.was_idle.store(false, Relaxed);
        }
        self.passing(PASS_IF_DOWN, sleep(length)).await;
    }

    /// The same for an app that listens and is not healthy. It gets a check after each timer, so that
    /// every replica finds it healthy at the same point.
    pub async fn pause_while_unhealthy(&self, length: Duration) {
        let end = Instant::now() + length;
        let Some(shared) = &self.0 else {
            return sleep_until(end).await;
        };
        if shared.was_idle.load(Relaxed) {
            let fired = async { while !shared.pass_once(PASS).await {} };
            // An app without timers may become healthy too.
            let _ = timeout_at(end, fired).await;
        }
        let reply = shared.command(AWAIT_IDLENESS).await;
        shared.was_idle.store(matches!(reply, Ok(1)), Relaxed);
        if reply.is_err() {
            sleep_until(end).await;
        }
    }

    async fn passing<T>(&self, command: u8, work: impl Future<Output = T>) -> T {
        let Some(shared) = &self.0 else {
            return work.await;
        };
        let pass = async {
            sleep(FIRST_PAUSE).await;
            Box::pin(shared.pass(command)).await
        };
        // No command may follow a response that has arrived.
        tokio::select! {
            biased;
            result = work => result,
            never = pass => match never {},
        }
    }
}

impl Shared {
    fn is_calling(&self) -> bool {
        self.outcalls.get().is_some_and(|is_calling| is_calling())
    }

    async fn pass(&self, command: u8) -> Infallible {
        let _turn = self.turn.lock().await;
        loop {
            self.pass_once(command).await;
        }
    }

    /// Sends a command and waits until the next is due. Returns whether a timer has fired.
    async fn pass_once(&self, command: u8) -> bool {
        if self.is_calling() {
            sleep(FIRST_PAUSE).await;
            return false;
        }
        let Ok(reply) = self.command(command).await else {
            sleep(RETRY_PAUSE).await;
            return false;
        };
        match reply & !HAS_FIRED {
            // The tasks that read the app's response must run first.
            0 => yield_now().await,
            millis => sleep(Duration::from_millis(millis.into())).await,
        }
        reply & HAS_FIRED != 0
    }

    async fn command(&self, command: u8) -> io::Result<u8> {
        let kept = lock(&self.connection).take();
        // It may lead to an app that has since been restarted.
        if let Some(kept) = kept
            && let Ok(reply) = self.exchange(kept, command).await
        {
            return Ok(reply);
        }
        let new = unix_socket::connect(&self.socket).await?;
        self.exchange(new, command).await
    }

    async fn exchange(&self, mut connection: UnixStream, command: u8) -> io::Result<u8> {
        connection.write_u8(command).await?;
        // A buffer that is not filled tells Tokio that nothing more is there to read.
        let mut reply = [0; 2];
        if connection.read(&mut reply).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        *lock(&self.connection) = Some(connection);
        Ok(reply[0])
    }
}
