//! What a member knows of its disk and its peers, and what it tells them.

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::Digest;

use super::Comparison;
use crate::copies::KeptCopy;
use crate::point_votes::PointVote;
use crate::restart_schedule::RestartPlace;
use crate::skips::SkipReport;

/// A member's place in its configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seat {
    pub(crate) replica: u8,
    /// How many peers tell it their reports when it asks. None do for a guest.
    pub(crate) peers: usize,
    pub(super) weak_quorum: usize,
    pub(crate) quorum: usize,
}

/// The condition of a member's app. Releases exchange its encoding.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub enum Condition {
    /// It is being rebuilt, or is not healthy.
    #[default]
    Starting,
    /// It has every call.
    Serving,
    /// Its replay differs.
    Differs,
    /// Its rebuild goes on only once the other members have reported.
    Waiting,
}

/// How far a sidecar that was told to stop has come. Releases exchange its encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub enum Stop {
    /// Its gateway finishes the open requests.
    Draining,
    /// It has done so.
    Drained,
}

/// What a member signs. Logs contain its encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub enum Statement {
    /// The member votes for a restart point.
    Vote(PointVote),
    /// The service continues from kept files.
    Adoption {
        /// Names the files.
        digest: Digest,
        /// They have every write up to this call.
        finished: u64,
        /// It counts only as the next call after this one, so no write can be acknowledged between
        /// the signer's check and the adoption.
        after: u64,
    },
}

/// The approval of kept files, or of another member's snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Approval {
    /// Names the files.
    pub digest: Digest,
    /// They have every write up to this call.
    pub finished: u64,
    /// Whether they are approved even if they lack an acknowledged write.
    pub accepts_loss: bool,
    /// Tells a repeated approval from the first.
    pub given: u128,
}

/// What one member tells the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The condition of its app.
    pub app: Condition,
    /// The last call of the newest snapshot that it offers, and the digest.
    pub newest: Option<(u64, Digest)>,
    /// Present once it was told to stop.
    pub stop: Option<Stop>,
    /// What it says about skipping restart points.
    pub skips: SkipReport,
    /// What it has signed.
    pub statement: Option<Statement>,
    /// Its kept files, until its app serves again.
    pub kept: Option<KeptCopy>,
}

/// What a member knows when it takes a step.
#[derive(Debug, Clone, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct View {
    /// Absent until it has links to its peers.
    pub seat: Option<Seat>,
    /// Whether the configuration has requested points, so that all its sidecars send reports.
    pub can_request: bool,
    /// The reports that have not expired, by member.
    pub peers: Vec<(u8, Report)>,
    /// The app's health, as the member has published it.
    pub app: Condition,
    /// Its kept files.
    pub kept: Option<KeptCopy>,
    /// The last call of the newest snapshot that may be certified, and the digest.
    pub offered: Option<(u64, Digest)>,
    /// Whether f+1 holders make a snapshot trusted only if they vouch for it (rule 90).
    pub needs_vouchers: bool,
    /// The last call of the newest agreed snapshot that any member offers.
    pub agreed: Option<u64>,
    /// The last call at which f+1 members have differed from its serving app, until its repair.
    pub opposed: Option<u64>,
    /// The last call of its newest certified snapshot.
    pub certified: Option<u64>,
    /// Its newest snapshot of any kind, and its skips.
    pub skips: SkipReport,
    /// The approved copy, once all of it is here.
    pub staged: Option<Digest>,
    /// The call that its administrator wants in a snapshot.
    pub demanded: Option<u64>,
    /// Its administrator's approval.
    pub approval: Option<Approval>,
    /// Whether the files of that approval have become a snapshot here.
    pub is_approval_used: bool,
    /// Whether its administrator asks for the files of its serving app.
    pub is_asked_for_files: bool,
    /// While its administrator asks for a pause: the call that the app must have before it is stopped.
    pub pause: Option<u64>,
    /// The end of its certified ledger.
    pub tip: Option<RestartPlace>,
    /// Its estimate of the agreed time, in milliseconds.
    pub time: u64,
}

impl Seat {
    /// That of `replica`, which exchanges reports with so many peers, given f+1 and q.
    pub const fn new(replica: u8, peers: usize, (weak_quorum, quorum): (usize, usize)) -> Self {
        Self {
            replica,
            peers,
            weak_quorum,
            quorum,
        }
    }

    /// Whether the others are no quorum without so many members.
    pub(super) const fn needs_one_of(self, members: usize) -> bool {
        self.peers + 1 < self.quorum + members
    }
}

impl Approval {
    /// That of the files with this digest, which have every write up to the call `finished`.
    pub const fn new(digest: Digest, finished: u64, accepts_loss: bool) -> Self {
        Self {
            digest,
            finished,
            accepts_loss,
            given: 0,
        }
    }
}

impl Statement {
    /// The point vote, if this statement is one.
    pub const fn vote(&self) -> Option<PointVote> {
        match self {
            Self::Vote(vote) => Some(*vote),
            Self::Adoption { .. } => None,
        }
    }
}

impl View {
    pub(super) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.peers.iter().map(|(_, report)| report)
    }

    pub(super) fn count(&self, says: impl Fn(&Report) -> bool) -> usize {
        self.reports().filter(|it| says(it)).count()
    }

    /// Whether its peers are a quorum that serves without this member.
    pub fn is_spare(&self) -> bool {
        let serving = self.count(|it| it.app == Condition::Serving);
        self.seat.is_some_and(|it| serving >= it.quorum)
    }

    /// Whether too many peers report that their replays differ for a quorum to serve.
    pub(super) fn has_lost_quorum(&self) -> bool {
        let differing = self.count(|it| it.app == Condition::Differs);
        (self.seat).is_some_and(|it| differing >= it.weak_quorum && it.needs_one_of(differing))
    }

    /// How many copies contradict a replay that differs from this member's in that way, with that one.
    /// They must be known to have every acknowledged write, and no part of a later one.
    pub(super) fn witnesses(&self, found: Comparison) -> usize {
        // Rule 89: a page that differs outvotes nearly every app, and says nothing against its files.
        let counts_outvoted = self.needs_vouchers;
        let is_sound = move |it: &KeptCopy| {
            it.is_exact && it.is_complete && (counts_outvoted || !it.is_outvoted)
        };
        let own = self.kept.filter(is_sound);
        let all = self.reports().filter_map(|it| it.kept).chain(own);
        let by_databases = found == Comparison::OtherDatabases;
        let is_equal = |one: KeptCopy, other: &KeptCopy| {
            one.digest == other.digest
                || (by_databases && one.databases.is_some() && one.databases == other.databases)
        };
        all.filter(|copy| is_sound(copy) && own.is_some_and(|own| is_equal(own, copy)))
            .count()
    }
}
