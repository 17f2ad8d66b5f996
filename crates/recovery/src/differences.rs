//! Rules 89 to 93: what follows when a member's responses differ from the others', without I/O.
//!
//! A quorum gives every certified response, so any two of them share a correct member. It is
//! therefore enough that each member stays true to the responses that it gave itself.
//!
//! | Question | Method | File |
//! |---|---|---|
//! | Does the app need a repair? | [`Differences::opposed`] | this one |
//! | Does the member vouch for its snapshot? | [`Differences::vouched`] | this one |
//! | Which writes must a replay reproduce? | [`Differences::owed`] | this one |
//! | Which snapshots are agreed, and what may be pruned? | [`Holdings`] | `holdings.rs` |
//! | With which files does the app continue at a restart point? | [`Differences::choose`] | `choice.rs` |
//! | May the app be rebuilt by replay now? | [`Differences::take_turn`] | `turns.rs` |

mod choice;
mod holdings;
mod turns;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::Digest;
pub use choice::Choice;
pub use holdings::{Holding, Holdings};
use turns::Turns;

use crate::restart_schedule::RestartPlace;

/// What has happened at a member. Calls are named by their ordinals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// The ledger ends with this call when the process starts, or when the service adopts these rules.
    Inherited(u64),
    /// This call is the first of a batch that is about to run, and has no certificate yet. Not
    /// while the member abstains, since it may have voted on that batch and lost the record.
    Live(u64),
    /// The member may have voted with the app's responses up to this call.
    Voted(u64),
    /// The calls from the first to the second are certified. True if the app gave every response
    /// among them, apart from the 502s of disputes.
    Compared(u64, u64, bool),
    /// The app has not given the certified response to this call, or its files may lack the effect.
    Missed(u64),
    /// It has given another one.
    Outvoted(u64),
    /// f+1 members have given another response to this call than the app.
    Opposed(u64),
    /// The app was opposed on this write.
    OnWrite(u64),
    /// It has answered a write with a 5xx, at this call or before, and f+1 members have not.
    Failed(u64),
    /// A replay has got a 5xx for this write, which has a certified 502.
    FailedAgain(u64),
    /// Whether the app has done without a write for so long that the members will not void it.
    Lacks(bool),
    /// The responses to this call have differed. The mask has a bit for each member that was opposed,
    /// and the last number is f+1.
    Split(u64, u64, usize),
    /// This member says that it does not vote, so its app may return with another state.
    Absent(u8),
    /// An earlier process has recorded that the app was outvoted, at this call or before.
    Restarted(u64),
    /// The app's state was given up. The new one begins with a snapshot, or without any. True if the
    /// member vouches for that snapshot.
    Rebuilt(Option<(RestartPlace, Digest, bool)>),
    /// The app has restarted from its own files, which are now this snapshot.
    Captured(RestartPlace, Digest),
    /// q members have the snapshot that a `Memory` or `Durable` app gave after this call.
    Certified(u64),
}

/// What a member tells the others every second. Releases exchange its encoding.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub struct Claim {
    /// Whether its app is up to date and gets calls.
    pub votes: bool,
    /// Whether it wants to rebuild that app by replay.
    pub wants_turn: bool,
    /// The snapshots for which it vouches.
    pub vouched: Vec<Digest>,
}

/// What one process knows of its app's responses. Nothing in it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Differences {
    /// Earlier processes, or the member that this one replaces, may have voted up to this call.
    inherited: u64,
    /// Whether [`Event::Live`] has happened. Until then, `inherited` is a lower bound.
    has_joined: bool,
    voted: u64,
    compared: u64,
    /// The snapshot from which the app has started last.
    origin: Option<(RestartPlace, Digest)>,
    /// The last call of the newest agreed snapshot from which the app's state descends.
    agreed: u64,
    /// Calls after that one which enclose all that the app has missed.
    missed: Option<(u64, u64)>,
    outvoted: u64,
    opposed: u64,
    /// Opposition up to this call has had its repair.
    repaired: u64,
    turns: Turns,
}

impl Differences {
    /// Takes note of an event.
    pub fn observe(&mut self, event: Event) {
        match event {
            Event::Inherited(call) => {
                self.inherited = self.inherited.max(call);
                self.compared = self.compared.max(call);
            }
            Event::Live(call) if !self.has_joined => {
                self.inherited = self.inherited.max(call.saturating_sub(1));
                self.has_joined = true;
            }
            Event::Voted(call) => self.voted = self.voted.max(call),
            Event::Compared(first, last, is_given) => {
                self.miss(self.compared + 1, first.saturating_sub(1));
                if !is_given {
                    self.miss(first, last);
                }
                self.compared = self.compared.max(last);
            }
            Event::Missed(call) => self.miss(call, call),
            Event::Outvoted(call) => {
                self.miss(call, call);
                self.outvoted = self.outvoted.max(call);
                self.observe(Event::Opposed(call));
            }
            Event::Opposed(call) if call > self.opposed => {
                self.opposed = call;
                self.turns.note_opposition(call);
            }
            Event::Live(_) | Event::Opposed(_) => {}
            Event::OnWrite(call) => self.turns.note_write(call),
            Event::Failed(call) => self.turns.note_failure(call),
            Event::FailedAgain(call) => self.turns.note_failure_in_replay(call),
            Event::Lacks(lacks) => self.turns.set_lacking(lacks),
            Event::Split(call, opposed, weak_quorum) => {
                self.turns.note_split(call, opposed, weak_quorum);
            }
            Event::Absent(member) => self.turns.forget(member),
            Event::Restarted(call) => {
                self.observe(Event::Outvoted(call));
                self.observe(Event::OnWrite(call));
            }
            Event::Rebuilt(start) => {
                let (after, is_vouched) = start.map_or((0, true), |it| (it.0.ordinal, it.2));
                self.origin = start.map(|it| (it.0, it.1));
                self.agreed = if is_vouched { after } else { 0 };
                self.missed = (!is_vouched).then_some((0, after));
                (self.outvoted, self.repaired) = (0, self.repaired.max(self.opposed));
                self.turns.end();
            }
            Event::Captured(place, digest) => self.origin = Some((place, digest)),
            Event::Certified(call) => {
                self.agree(call);
                self.turns.note_snapshot(call);
                self.repaired = self.repaired.max(call);
            }
        }
    }

    /// Rule 90: takes note of what the members say about the snapshot from which the app has started.
    pub fn review(&mut self, holdings: &Holdings) {
        let Some((place, digest)) = self.origin else {
            return;
        };
        if holdings.is_agreed(digest) {
            self.agree(place.ordinal);
        }
        if !holdings.is_certified(digest) && holdings.certified_at(place).is_some() {
            self.opposed = self.opposed.max(place.ordinal + 1);
        }
    }

    /// Rule 89: the last call at which f+1 members have differed from the app, until its repair.
    pub fn opposed(&self) -> Option<u64> {
        Some(self.opposed).filter(|it| *it > self.repaired)
    }

    /// Whether the app has given another response than the certified one since its last agreed snapshot.
    pub const fn is_outvoted(&self) -> bool {
        self.outvoted > self.agreed
    }

    /// The last call of the newest agreed snapshot from which the app's state descends.
    pub const fn agreed(&self) -> u64 {
        self.agreed
    }

    /// Whether it may have given another response to this call than the certified one.
    pub const fn is_outvoted_from(&self, call: u64) -> bool {
        self.outvoted >= call
    }

    /// Rule 89: whether the app must be given up at once if it is outvoted on this write. A new member
    /// stands in for one that may have acknowledged it.
    pub const fn has_inherited(&self, call: u64) -> bool {
        !self.has_joined || call <= self.inherited
    }

    /// Rule 92: the last call to which this member may have given the certified response.
    pub fn owed(&self) -> u64 {
        if self.has_joined {
            self.inherited.max(self.voted)
        } else {
            u64::MAX
        }
    }

    /// Whether the app has given every certified response since its last agreed snapshot.
    pub const fn vouches(&self) -> bool {
        self.missed.is_none()
    }

    /// Rule 90: the snapshot from which the app has started, if the member vouches for it.
    pub fn vouched(&self) -> Option<Digest> {
        let (RestartPlace { ordinal, .. }, digest) = self.origin?;
        let has_given = self.compared >= ordinal && self.missed.is_none_or(|it| it.0 > ordinal);
        (self.agreed >= ordinal || has_given).then_some(digest)
    }

    fn agree(&mut self, call: u64) {
        self.agreed = self.agreed.max(call);
        if let Some((first, last)) = self.missed.take() {
            self.miss(first, last);
        }
    }

    fn miss(&mut self, first: u64, last: u64) {
        let first = first.max(self.agreed + 1);
        if first <= last {
            let known = self.missed.unwrap_or((first, last));
            self.missed = Some((known.0.min(first), known.1.max(last)));
        }
    }
}

/// How many of these members say that they vote.
pub fn voters(peers: &[(u8, Claim)]) -> usize {
    peers.iter().filter(|(_, it)| it.votes).count()
}
