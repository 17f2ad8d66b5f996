//! Decides which calls share a connection, for an app that declares `connections: Reuse`.
//!
//! An app can see where a connection begins, so that follows from the log: a call gets the connection
//! of the call before it in the same batch. A server that breaks its declaration ends the reuse from
//! one call on. Replays still make the earlier calls as they were made, also after a restart.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::Place;
use byzantine_status::{Cause, RequestPosition};
use byzantine_store::record;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::instance::Instance;
use super::plain_connection::PlainConnection;

/// Where a call is in the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Turn {
    pub(super) ordinal: u64,
    pub(super) place: Place,
    /// Whether the next call is in the same batch, and goes to the same process.
    pub(super) is_followed: bool,
    pub(super) has_body: bool,
}

/// A connection that waits for the next call.
pub(super) struct Kept {
    pub(super) connection: PlainConnection,
    pub(super) instance: Instance,
    /// The call that it carried last.
    pub(super) after: Turn,
    pub(super) since: Instant,
}

/// The reuse of connections to one process. The default reuses none.
#[derive(Clone, Default)]
pub(crate) struct Reuse(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    is_declared: bool,
    /// The file that keeps `end` for the next sidecar process.
    record: Option<PathBuf>,
    end: Option<End>,
    kept: Option<Kept>,
}

#[derive(Serialize, Deserialize)]
struct End {
    /// The first call that has a connection of its own.
    from: u64,
    /// Unknown if the record is unreadable.
    cause: Option<Cause>,
}

impl Turn {
    const fn request(self) -> RequestPosition {
        RequestPosition::new(self.place.sequence.0, self.place.index)
    }
}

impl Reuse {
    /// Turns it on. An end that `record` holds still applies.
    pub(crate) fn declare(&self, record: Option<PathBuf>) {
        let parse = |bytes: Vec<u8>| serde_json::from_slice(&bytes).ok();
        let unknown = End {
            from: 0,
            cause: None,
        };
        let effect = "no connection to the app is reused";
        *lock(&self.0) = State {
            is_declared: true,
            end: (record.as_ref())
                .and_then(|path| record::load_or(path, parse, Some(unknown), effect)),
            record,
            kept: None,
        };
    }

    /// Whether this call may get the connection of the one before it.
    pub(super) fn applies_to(&self, ordinal: u64) -> bool {
        let state = lock(&self.0);
        state.is_declared && state.end.as_ref().is_none_or(|it| ordinal < it.from)
    }

    /// Why it has ended, if it has.
    pub(super) fn trouble(&self) -> Option<Cause> {
        lock(&self.0).end.as_ref()?.cause.clone()
    }

    pub(super) fn keep(&self, kept: Kept) {
        lock(&self.0).kept = Some(kept);
    }

    pub(super) fn take(&self) -> Option<Kept> {
        lock(&self.0).kept.take()
    }

    /// The server has sent something behind its response to this call.
    pub(super) fn note_stray_bytes(&self, after: Turn) {
        let request = after.request();
        self.end(after.ordinal + 1, Cause::StrayBytes { request });
    }

    /// The server has refused the call after this one, which had a body.
    pub(super) fn note_unread_body(&self, of: Turn) {
        let request = of.request();
        self.end(of.ordinal + 1, Cause::UnreadBody { request });
    }

    /// The server has closed the connection that this call was to get, or had got.
    pub(super) fn note_close(&self, at: Turn) {
        let request = at.request();
        self.end(at.ordinal, Cause::UnannouncedClose { request });
    }

    fn end(&self, from: u64, cause: Cause) {
        if !self.applies_to(from) {
            return;
        }
        tracing::warn!("{cause}");
        let cause = Some(cause);
        let (mut state, end) = (lock(&self.0), End { from, cause });
        let bytes = serde_json::to_vec(&end).expect("text and numbers always serialize");
        let write = |path: &PathBuf| byzantine_files::write_atomically(path, &bytes);
        if let Some(Err(error)) = state.record.as_ref().map(write) {
            tracing::warn!(
                %error,
                "cannot record that connections are no longer reused, so a restart may meet the \
                 same fault; check the disk"
            );
        }
        state.end = Some(end);
    }
}
