//! Chooses the kept files from which a service continues when no replay succeeds.

use byzantine_proof::Digest;

/// What a member says about the files that it has kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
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
    /// Whether the app is crash-safe or has stopped in order, and its machine has run since.
    pub is_saved: bool,
    /// Whether the app got SIGTERM after its last write, and so could save.
    pub is_terminated: bool,
    /// Whether the app had given a response that the others did not.
    pub is_outvoted: bool,
    /// Whether the app is declared crash-safe.
    pub is_crash_safe: bool,
    /// Whether the files are known to have nothing of a later write than `finished`.
    pub is_exact: bool,
    /// A read after `finished` that was under way, and may have changed the files.
    pub open_read: Option<u64>,
    /// Names the `SQLite` databases among the files, if there are any and the member has said so.
    pub databases: Option<Digest>,
    /// Whether f+1 [credible](Self::is_credible) copies agree on another content of one of its files.
    pub is_contradicted: bool,
}

/// The files to continue from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenCopy {
    /// Names the files.
    pub digest: Digest,
    /// They have every write up to this call.
    pub finished: u64,
    /// The members that have them, and vouch for all that is said here.
    pub holders: Vec<u8>,
    /// Whether f+1 members have them. Otherwise the administrator trusts those that do.
    pub is_agreed: bool,
    /// Whether they may lack an acknowledged write, or have a wrong one. That is never ruled out
    /// for files that fewer than f+1 members have.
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
            is_crash_safe: false,
            is_exact: true,
            open_read: None,
            databases: None,
            is_contradicted: false,
        }
    }

    /// Whether its member says that it holds every acknowledged write, unless a disk has failed it.
    pub const fn is_credible(&self) -> bool {
        self.is_complete && !self.is_outvoted && (self.is_saved || self.is_crash_safe)
    }

    /// Whether it has the same files, and says everything in their favor that the other one says.
    fn backs(&self, other: &Self) -> bool {
        self.digest == other.digest
            && self.finished >= other.finished
            && (self.is_complete || !other.is_complete)
            && (self.is_saved || !other.is_saved)
            && (self.is_credible() || !other.is_credible())
            && (self.is_terminated || self.is_saved || !other.is_terminated)
            && (other.is_outvoted || !self.is_outvoted)
    }
}

/// The best of the copies of distinct members. A credible one that f+1 have comes first, whatever a
/// single member claims. Then one that is not contradicted, one with every acknowledged write, one
/// that was not outvoted, and one whose app could save: killed apps that save only at SIGTERM agree on
/// files without their writes. Then one that f+1 have, and the one with the most calls.
///
/// What is said for a copy that f+1 have is said by f+1, so a faulty member cannot improve it.
pub fn choose_copy(copies: &[KeptCopy], weak_quorum: usize) -> Option<ChosenCopy> {
    let is_agreed = |one| copies.iter().filter(|it| it.backs(one)).count() >= weak_quorum;
    let best = copies.iter().rev().max_by_key(|it| {
        let is_agreed = is_agreed(it);
        let is_proven = is_agreed && it.is_credible();
        let fitness = (!it.is_contradicted, it.is_complete, !it.is_outvoted);
        let could_save = it.is_saved || it.is_crash_safe || it.is_terminated;
        let claims = (it.is_saved, it.finished);
        (is_proven, fitness, could_save, is_agreed, claims)
    })?;
    let holders = copies.iter().filter(|it| it.backs(best));
    Some(ChosenCopy {
        digest: best.digest,
        finished: best.finished,
        holders: holders.map(|it| it.replica).collect(),
        is_agreed: is_agreed(best),
        may_lose: !(best.is_credible() && best.is_saved && is_agreed(best)),
    })
}

/// Rule 89: clears [`KeptCopy::is_outvoted`] on complete copies that `quorum` distinct members have.
///
/// It is only for a service in which a quorum gives each certified response, so that one of the
/// correct members with these files has given it.
pub fn excuse_outvoted(copies: &mut [KeptCopy], quorum: usize) {
    let complete = copies.iter().filter(|it| it.is_complete);
    let complete: Vec<Digest> = complete.map(|it| it.digest).collect();
    for copy in copies.iter_mut().filter(|it| it.is_complete) {
        copy.is_outvoted &= complete.iter().filter(|it| **it == copy.digest).count() < quorum;
    }
}

/// Whether the apps that still serve must be stopped for their files before a copy is approved: they
/// may have a better one, or too few members have halted to sign.
pub fn needs_serving_files(best: Option<&ChosenCopy>, halted: usize, quorum: usize) -> bool {
    halted < quorum || best.is_none_or(|it| it.may_lose)
}
