//! PBFT (Castro & Liskov, OSDI'99) without sockets, files, clocks or randomness.
//!
//! [`Replica::turn`] takes the time and some [`Event`]s, and acts on a [`World`]. A replica is made
//! of machines with private state that know nothing of each other; `replica` alone connects them.
//! "Rule 7" in a comment is that rule of `docs/protocol.md`.

#![warn(clippy::float_arithmetic, reason = "it differs between processors")]

mod abstention;
mod answers;
mod batches;
mod call_times;
mod carry;
mod config;
mod context;
mod execution;
mod follower;
mod judge;
pub mod limits;
mod log;
mod lull;
mod notice;
mod order;
mod outbox;
mod pace;
mod peers;
mod permits;
mod read_call;
mod reads;
mod record;
mod rejection;
mod repair;
mod replica;
mod requests;
mod role;
mod run;
mod sender;
mod standing;
mod state;
mod stopwatch;
mod succession;
mod tentative;
mod ticks;
mod timeouts;
mod timestamps;
mod types;
mod views;
mod vote_count;
mod votes;
mod wire;
mod world;

pub use byzantine_proof::{Digest, Membership, ReplicaId};
pub use call_times::CallTimes;
pub use carry::{Carried, Obstacle};
pub use config::{Config, Recovered, VerdictWriter};
pub use execution::{Answer, Execution, ExecutionItem, Judgement, Outcome, Place};
pub use follower::Follower;
pub use judge::{Find, Judge, Misjudgement};
pub use log::{Certified, LedgerState, Settled, SettledAnswer};
pub use notice::{Dropped, Notice, Reason};
pub use read_call::{Fallback, ProvedRead, ReadCall, ReadEnd, ReadTicket};
pub use record::{Abstention, Record};
pub use rejection::Rejection;
pub use replica::Replica;
pub use standing::Standing;
pub use succession::Approvals;
pub use tentative::Held;
pub use ticks::ScheduleStanding;
pub use types::{RequestId, Sequence, Time, UnixMicros, UnixMillis, View};
pub use vote_count::VoteCount;
pub use wire::*;
pub use world::{Event, Found, Recipients, Remembered, Stopped, World};

use context::Context;
use execution::parse_leaf;
use outbox::Outbox;
use rejection::{Result, ensure};
use run::{Ran, Run};
use stopwatch::Stopwatch;
use votes::Votes;
