//! Free space on the volumes of a `Directory` or `Durable` app, and which requests it allows.
//!
//! A write that fails for lack of space succeeds in a later replay, which then differs. So writes are
//! refused before the volume is full. Only the app can free the space, and the sidecar cannot tell
//! which requests make it do so: DELETE always passes, and other writes do at a low rate.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use byzantine_base::config::{APP_VOLUME_VARIABLE, StateKind};
use byzantine_base::runtime::tasks::lock;
use byzantine_config::Config;
use tokio::time::Instant;

use super::disk_space::Space;

/// The reserve is this part of a volume, up to a limit.
const PART: u64 = 16;
const MAX_RESERVE: u64 = 256_000_000;

/// Between two writes that one gateway lets into the reserve.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// No app fills this much in [`AMPLE_TIME`], so writes are admitted without a measurement meanwhile.
const AMPLE_BYTES: u64 = 2_000_000_000;
const AMPLE_TIME: Duration = Duration::from_millis(100);

/// The directories of the app's state; none if the sidecar cannot see them.
#[derive(Debug, Default)]
pub struct AppVolume {
    roots: Vec<PathBuf>,
    admitted: Mutex<Option<Instant>>,
    /// When the volumes were last found to have more than [`AMPLE_BYTES`] free.
    ample: Mutex<Option<Instant>>,
}

impl AppVolume {
    /// Watches the roots of a `Directory` or `Durable` app. Other apps have no roots.
    pub fn of(config: &Config) -> Self {
        let roots = config.directory.iter().flat_map(|it| &it.roots);
        let mut roots: Vec<_> = roots.map(|it| it.path.clone()).collect();
        if config.app.state.kind == StateKind::Durable {
            roots.extend(durable_root());
        }
        Self {
            roots,
            ..Self::default()
        }
    }

    /// With less free space than this, writes are refused.
    pub fn reserve(space: Space) -> u64 {
        (space.total / PART).min(MAX_RESERVE)
    }

    /// The volume that is closest to its reserve.
    pub fn space(&self) -> Option<Space> {
        let spaces = self.roots.iter().map(|root| Space::of(root));
        spaces.min_by_key(|it| i128::from(it.free) - i128::from(Self::reserve(*it)))
    }

    /// Whether less than the reserve is free.
    pub fn is_low(&self) -> bool {
        if lock(&self.ample).is_some_and(|it| it.elapsed() < AMPLE_TIME) {
            return false;
        }
        let space = self.space();
        *lock(&self.ample) = space
            .filter(|it| it.free > AMPLE_BYTES)
            .map(|_| Instant::now());
        space.is_some_and(|it| it.free < Self::reserve(it))
    }

    /// Whether a request with an unsafe method may be ordered.
    pub fn admits_write(&self, method: &str, has_large_body: bool) -> bool {
        if method == "DELETE" || !self.is_low() {
            return true;
        }
        let mut admitted = lock(&self.admitted);
        if has_large_body || admitted.is_some_and(|it| it.elapsed() < WRITE_INTERVAL) {
            return false;
        }
        tracing::warn!("{}", byzantine_status::Cause::AppVolumeFull);
        *admitted = Some(Instant::now());
        true
    }
}

/// A directory that is missing is still watched, since it may be mounted later.
fn durable_root() -> Option<PathBuf> {
    let root = PathBuf::from(std::env::var_os(APP_VOLUME_VARIABLE)?);
    if let Err(error) = root.metadata() {
        let path = root.display();
        tracing::warn!(%error, %path, "cannot watch the app's volume; check {APP_VOLUME_VARIABLE}");
    }
    Some(root)
}
