//! The port that the apps of all replicas see, and the fallback to their own ports.
//!
//! The preloaded library and the launcher turn [`SHARED_PORT`] into each replica's real port. An app
//! that they do not reach binds the shared port itself, and one that derives a second port from it
//! would share that with the other replicas. Nothing shows either before the app starts.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::listeners::{self, Listener};
use super::opt_outs::OptOuts;
use super::process_group::ProcessGroup;
use super::transcript::Transcript;

/// Part of behavior version 3: responses and files can contain it.
pub(super) const SHARED_PORT: u16 = 9475;

/// What users are told when the fallback begins.
pub const FALLBACK: &str = "each replica's app gets its own port, because the app bypasses \
    the preloaded library or listens on a second port\n  next: keep the port out of its responses \
    and files, and add --own-ports to skip the first attempt";

/// From here on, a port is taken to be one that the kernel has picked.
const EPHEMERAL: u16 = 32_768;

const PERIOD: Duration = Duration::from_millis(200);

/// For how long after its own port an app is watched for a second one.
const SECOND_PORT: Duration = Duration::from_secs(3);

/// After this time, a new listener outside the app counts as the app's, such as a container's. That
/// of another service's app is gone sooner.
const FOREIGN: Duration = Duration::from_secs(5);

/// Whether a command has failed with the shared port. Clones share the answer.
#[derive(Debug, Clone)]
pub(crate) struct Fallback(watch::Sender<bool>);

impl Default for Fallback {
    fn default() -> Self {
        Self::new(&OptOuts::default())
    }
}

impl Fallback {
    pub(super) fn new(opt_outs: &OptOuts) -> Self {
        Self(watch::Sender::new(opt_outs.has_own_ports()))
    }
}

/// One app's use of the shared port.
#[derive(Clone)]
pub struct SharedPort {
    real: u16,
    /// Holds `app.pid`.
    directory: PathBuf,
    fallback: Fallback,
}

impl SharedPort {
    pub(super) fn new(real: u16, directory: &Path, fallback: Fallback) -> Self {
        Self {
            real,
            directory: directory.to_owned(),
            fallback,
        }
    }

    /// The variable that names both ports to the library.
    pub(super) fn variable(real: u16) -> (String, String) {
        ("BYZANTINE_PORT".to_owned(), format!("{SHARED_PORT}:{real}"))
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        *self.fallback.0.borrow()
    }

    /// Waits until the start of any replica has failed with the shared port.
    pub async fn abandoned(&self) {
        // The sender is at hand, so this cannot fail.
        let _ = self.fallback.0.subscribe().wait_for(|it| *it).await;
    }

    /// Makes all later starts of the command use their own ports. Returns whether that is news.
    pub fn abandon(&self) -> bool {
        !self.fallback.0.send_replace(true)
    }

    /// Whether an app that exited with `output` failed on a port other than its real one.
    pub fn has_collided(&self, output: &Transcript) -> bool {
        output.reports_port_in_use() && self.is_real_port_free()
    }

    /// Watches an app that was just started. Returns true if it needs its own port, and false a while
    /// after it has begun to listen.
    pub async fn is_unsuitable(&self) -> bool {
        let earlier = listeners::on(&[SHARED_PORT]);
        let (mut foreign_since, mut listens_since) = (None, None);
        let has_lasted = |since: &mut Option<Instant>, time| {
            since.get_or_insert_with(Instant::now).elapsed() > time
        };
        loop {
            tokio::time::sleep(PERIOD).await;
            let all = listeners::all();
            if self.holds_another_port(&all) {
                return true;
            }
            if all.iter().any(|it| it.port == self.real) {
                if has_lasted(&mut listens_since, SECOND_PORT) {
                    return false;
                }
            } else if all
                .iter()
                .all(|it| it.port != SHARED_PORT || earlier.contains(it))
            {
                foreign_since = None;
            } else if has_lasted(&mut foreign_since, FOREIGN) {
                return true;
            }
        }
    }

    /// Whether the app listens on a port other than its real one now.
    pub(crate) fn has_another_port(&self) -> bool {
        self.holds_another_port(&listeners::all())
    }

    fn is_real_port_free(&self) -> bool {
        listeners::on(&[self.real]).is_empty()
    }

    fn holds_another_port(&self, all: &[Listener]) -> bool {
        let others = all
            .iter()
            .filter(|it| it.port != self.real && it.port < EPHEMERAL);
        let is_one = |target: PathBuf| others.clone().any(|it| it.link == target);
        let app = ProcessGroup::of(&self.directory);
        app.is_some_and(|app| app.descriptors().flat_map(fs::read_link).any(is_one))
    }
}
