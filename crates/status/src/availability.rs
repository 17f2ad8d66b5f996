//! Whether a replica serves. The sidecar's metrics and `byz status` both decide by these rules.

use serde::{Deserialize, Serialize};

use crate::{Cause, Status};

/// The latest certified calls of the app, the same on all correct replicas.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct RecentCalls {
    /// How many there are; at most [`Self::MAX`].
    pub count: u32,
    /// How many of them got a certified 502.
    pub failed: u32,
    /// Whether those were all for one page, and another page has worked.
    pub confined: bool,
}

impl RecentCalls {
    /// How many calls are considered.
    pub const MAX: u32 = 16;

    /// Whether so many have failed that the service does not count as serving.
    pub const fn are_failing(self) -> bool {
        self.failed > Self::MAX / 2 && !self.confined
    }
}

impl Status {
    /// Whether the replica belongs to its configuration.
    pub fn is_member(&self) -> bool {
        let configuration = self.configuration.as_ref();
        configuration.is_none_or(|it| it.member)
    }

    /// Whether requests wait for the end of an app switch.
    pub fn is_paused(&self) -> bool {
        let configuration = self.configuration.as_ref();
        configuration.is_some_and(|it| it.paused_for.is_some())
    }

    /// Whether it is connected to fewer than a quorum.
    pub fn is_cut_off(&self) -> bool {
        self.has(|it| matches!(it, Cause::CutOff { .. }))
    }

    /// Whether its app has failed. One that is being brought up to date has not.
    pub fn app_fails(&self) -> bool {
        let app = &self.app;
        app.diverged || app.replay_mismatch || self.has(Cause::is_app_failure)
    }

    /// Whether it has readers, and none of them starts.
    pub fn has_no_reader(&self) -> bool {
        self.has(|it| *it == Cause::NoReader)
    }

    /// Whether its gateway rejects new requests, or most writes, for lack of space.
    pub fn is_full(&self) -> bool {
        self.has(|it| matches!(it, Cause::DiskFull | Cause::AppVolumeFull))
    }

    /// Whether it can be part of the quorum for a write.
    pub fn serves_writes(&self) -> bool {
        self.ready && !self.is_cut_off() && !self.app_fails()
    }

    /// Whether it can be part of the quorum for any request.
    pub fn serves(&self) -> bool {
        self.serves_writes() && !self.has_no_reader()
    }

    fn has(&self, is_it: impl Fn(&Cause) -> bool) -> bool {
        self.causes().iter().any(is_it)
    }
}
