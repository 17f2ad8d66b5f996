//! Chooses the kept files from which a service continues when no replay succeeds.

use byzantine_proof::Digest;

/// What a member says about the files that it has kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools, reason = "they are independent claims")]
pub struct KeptCopy {
    /// The member.
    pub replica: u8,
    /// Equal files have equal digests.
    pub digest: Digest,
    /// The files have every write up to this call.
    pub finished: u64,
    /// Whether no later write was acknowledged.
    pub is_complete: bool,
    /// Whether the app is crash-safe, and its machine has run since.
    pub is_saved: bool,
    /// Whether an app that is not crash-safe got SIGTERM after its last write, and so could save.
    pub is_terminated: bool,
    /// Whether the app had given a response that the others did not.
    pub is_outvoted: bool,
}

/// The files to continue from.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChosenCopy {
    /// Names the files.
    pub digest: Digest,
    /// They have every write up to this call.
    pub finished: u64,
    /// The members that have them, and vouch for all that is said here.
    pub holders: Vec<u8>,
    /// Whether f+1 members have them. Otherwise the administrator trusts those that do.
    pub is_agreed: bool,
    /// Whether they may lack an acknowledged write, or have a wrong one.
    pub may_lose: bool,
}

impl KeptCopy {
    /// A complete and saved copy that was not outvoted.
    pub const fn new(replica: u8, digest: Digest, finished: u64) -> Self {
        Self {
            replica,
            digest,
            finished,
            is_complete: true,
            is_saved: true,
            is_terminated: false,
            is_outvoted: false,
        }
    }

    /// Whether it has the same files, and says everything in their favor that the other one says.
    fn backs(&self, other: &Self) -> bool {
        self.digest == other.digest
            && self.finished >= other.finished
            && (self.is_complete || !other.is_complete)
            && (self.is_saved || !other.is_saved)
            && (self.is_terminated || !other.is_terminated)
            && (other.is_outvoted || !self.is_outvoted)
    }
}

/// The best of the copies of distinct members: one with every acknowledged write, then one that was
/// not outvoted, one that f+1 have, a saved one, and the one with the most calls. But killed apps that
/// save only at SIGTERM agree on files without their writes, so one that got that signal comes before them.
///
/// What is said for a copy that f+1 have is said by f+1, so a faulty member cannot improve it.
pub fn choose_copy(copies: &[KeptCopy], weak_quorum: usize) -> Option<ChosenCopy> {
    let is_agreed = |one| copies.iter().filter(|it| it.backs(one)).count() >= weak_quorum;
    let best = copies.iter().rev().max_by_key(|it| {
        let is_agreed = is_agreed(it);
        let saving = (is_agreed && it.is_saved, it.is_terminated);
        let fitness = (it.is_complete, !it.is_outvoted);
        (fitness, saving, is_agreed, it.is_saved, it.finished)
    })?;
    let holders = copies.iter().filter(|it| it.backs(best));
    Some(ChosenCopy {
        digest: best.digest,
        finished: best.finished,
        holders: holders.map(|it| it.replica).collect(),
        is_agreed: is_agreed(best),
        may_lose: !best.is_complete || best.is_outvoted || !best.is_saved,
    })
}
