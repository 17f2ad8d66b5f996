//! What happens to a replica, and what it needs of its surroundings.

use std::time::Duration;

use byzantine_proof::ClientSignature;

use crate::limits::APP_TIMEOUT;
use crate::{
    Blob, Certified, Digest, Entries, Execution, Frame, Notice, Outcall, Outcome, Permit, ReadCall,
    ReadEnd, ReadTicket, Record, ReplicaId, Request, RequestId, Sequence, UnixMillis,
};

/// One input of [`Replica::turn`](crate::Replica::turn).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Clients asked this replica's gateway, and the ledger has no answer for them. Each request
    /// ends in [`World::keep`] or in [`Notice::Dropped`].
    Submitted(Vec<Request>),
    /// A frame came over an authenticated link.
    Received {
        /// The member at the other end.
        from: ReplicaId,
        /// What came.
        frame: Frame,
    },
    /// The app ran a sequence.
    Ran {
        /// The sequence.
        sequence: Sequence,
        /// One outcome for each item, in order.
        outcomes: Vec<Outcome>,
    },
    /// The link to a member came up.
    Connected(ReplicaId),
    /// The link to a member ended, and no new one came up at once.
    Disconnected(ReplicaId),
    /// The journal is long enough: this turn ends with [`World::renew`].
    Renew,
    /// The process will end soon, so a primary hands over its view.
    ShuttingDown,
    /// This replica approves this successor from now on, or none. The world has checked that the text
    /// may follow the configuration, and that the replicas that join have caught up.
    Approve(Option<String>),
    /// A client asked this replica's gateway for an unordered read. It ends in [`World::end_read`].
    Read(Request),
    /// The app responded to a [`ReadCall`]; `None` if it could not.
    WasRead(ReadTicket, Outcome),
}

/// A call of the [`World`] failed. The world knows why; the replica must not be used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the replica's surroundings failed")]
pub struct Stopped;

/// Who is sent a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipients {
    /// All other members.
    All,
    /// One other member.
    One(ReplicaId),
}

/// What the log remembers of a request. The ledger may leave out what its agreed time has passed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Found {
    /// The newest call under the request's key, whichever request made it.
    pub call: Option<Remembered>,
    /// The newest 408 or 422 that this very request got.
    pub refusal: Option<Remembered>,
}

impl Found {
    /// Rule 11: the one test for a duplicate. It gives the leaf that answers `id` at that time.
    pub fn answer(&self, id: RequestId, time: UnixMillis) -> Option<Remembered> {
        let mut leaves = self.call.into_iter().chain(self.refusal);
        leaves.find(|leaf| leaf.id == id && leaf.until >= time)
    }
}

/// Where the leaf of a request is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Remembered {
    /// The request's identity.
    pub id: RequestId,
    /// The leaf's sequence.
    pub sequence: Sequence,
    /// The leaf's place in it.
    pub index: u32,
    /// The last agreed time at which it is remembered.
    pub until: UnixMillis,
}

/// Disk, links, app and ledger: the sidecar's, the simulator's, or a test's.
#[allow(clippy::missing_errors_doc, reason = "each call may end the process")]
pub trait World {
    /// Looks a request up in all that [`World::keep`] was given.
    fn find(&mut self, key: &Digest, id: &RequestId) -> Result<Found, Stopped>;

    /// Reads the ledger from `first` on for the member `to`; `None` where it has nothing to give.
    fn entries(&mut self, to: ReplicaId, first: Sequence) -> Result<Option<Entries>, Stopped>;

    /// What the own app answered in a certified sequence, by place, while that is remembered.
    fn outcomes(&self, sequence: Sequence) -> Option<&[Outcome]>;

    /// Whether a long body is here, and durable with the next sync. If not, the world fetches it
    /// from `holder`, and the replica asks again for what named it.
    fn has(&mut self, blob: &Blob, holder: ReplicaId) -> bool;

    /// Rule 1: whether the service orders extended requests. All members must agree on it.
    fn takes_extended_requests(&self) -> bool {
        false
    }

    /// Rule 11: whether [`ClientSignature::verify`] succeeds. A world may cache the result.
    fn verifies(&mut self, signature: &ClientSignature) -> bool {
        signature.verify().is_ok()
    }

    /// Appends to the journal. A crash may lose any end of what was written since the last sync.
    fn write(&mut self, record: &Record) -> Result<(), Stopped>;

    /// Returns once all records are durable.
    fn sync(&mut self) -> Result<(), Stopped>;

    /// Makes the whole ledger durable, and then replaces the journal by `base`, atomically.
    fn renew(&mut self, base: Vec<Record>) -> Result<(), Stopped>;

    /// Sends a frame. It may be lost.
    fn send(&mut self, to: Recipients, frame: Frame) -> Result<(), Stopped>;

    /// Gives the app a batch. It comes back as [`Event::Ran`], unless it was recorded.
    fn run(&mut self, execution: Execution) -> Result<(), Stopped>;

    /// Whether [`World::has_no_effect`] is true of any request. Members need not agree on it.
    fn executes_tentatively(&self) -> bool {
        false
    }

    /// Rule 57: whether the app can execute a request without leaving a trace.
    fn has_no_effect(&self, _request: &Request) -> bool {
        false
    }

    /// Rule 57: offers the app a batch that may never commit, and that follows all that
    /// [`World::run`] was given. The world may ignore it, and else keeps the results in a
    /// [`Held`](crate::Held).
    fn run_tentatively(&mut self, _execution: Execution) -> Result<(), Stopped> {
        Ok(())
    }

    /// Rule 67: if a restart point is due after so many calls, for how long no other call must come
    /// before the primary proposes an empty batch. Members need not agree on it.
    fn quiet_time(&self, _calls: u64) -> Option<Duration> {
        None
    }

    /// Rule 88: `app.timeout`, which is how long a missing RESULT is waited for. Members need not
    /// agree on it.
    fn app_timeout(&self) -> Duration {
        APP_TIMEOUT
    }

    /// Rule 88: whether another member says that its app does not vote.
    fn is_idle(&self, _member: ReplicaId) -> bool {
        false
    }

    /// Rule 98: lets the sidecar vote on an outcall. It replaces the permit before it.
    fn permit(&mut self, _: Permit) {}
    /// Rule 101: whether the app waits for this outcall, and the sidecar expects no record of it any
    /// more. A turn must follow when that changes.
    fn has_given_up(&self, _: Outcall) -> bool {
        false
    }
    /// Answers clients and appends to the ledger, all or nothing. It need not be durable before
    /// [`World::renew`], since the journal has it.
    fn keep(&mut self, certified: Certified) -> Result<(), Stopped>;

    /// Rules 49 and 51: whether the app declares a request read-only, and is ready for it.
    fn serves_read(&self, _: &Request) -> bool {
        false
    }

    /// Gives the app an unordered read. It comes back as [`Event::WasRead`], or never.
    fn read(&mut self, _: ReadCall) {}

    /// Ends the [`Event::Read`] of the request with this ID.
    fn end_read(&mut self, _: RequestId, _: ReadEnd) {}

    /// Tells people and metrics.
    fn tell(&mut self, notice: Notice);
}
