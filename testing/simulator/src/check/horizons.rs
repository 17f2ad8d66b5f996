//! A ledger with a horizon lacks nothing that a judgement needs. The world's whole log is the
//! reference.

use byzantine_consensus::{LedgerState, Sequence, Standing, UnixMillis};

use super::Violation;
use crate::log::Log;

/// Rule 62: no leaf up to a horizon is remembered beyond its expiry. Rule 64: the log has passed
/// that expiry, so a wait for it ends even if no request ever comes.
pub fn expires_in_time(log: &Log, horizon: Sequence, expiry: UnixMillis) -> Result<(), Violation> {
    let until = remembered_until(log, horizon);
    Violation::unless(until <= Some(expiry), "expiry", || {
        format!("s{horizon} expires at {expiry:?}, and has a leaf until {until:?}")
    })?;
    let time = log.sequences().last().map(|it| it.time);
    Violation::unless(time > Some(expiry), "endless-wait", || {
        format!("s{horizon} expires at {expiry:?}, and the log ends at {time:?}")
    })
}

/// Rule 64: what a replica reads from an anchor is what the whole log has there.
pub fn is_a_state_of(log: &Log, anchor: &LedgerState) -> Result<(), Violation> {
    let at = anchor.sequence;
    let due = log.at(at).map(|it| (it.time, it.ordinal)).zip(log.tree(at));
    let found = ((anchor.time, anchor.ordinal), &anchor.frontier);
    Violation::unless(due == Some(found), "anchor", || {
        format!("an anchor gives {found:?} at s{at}, and the log has {due:?}")
    })
}

/// Rule 65: a replica that has started an uncertified batch has judged it, and so must have every
/// leaf that is still remembered.
pub fn judges_with_all_keys(log: &Log, horizon: Sequence, at: &Standing) -> Result<(), Violation> {
    if at.committed == at.certified {
        return Ok(());
    }
    let (until, time) = (remembered_until(log, horizon), at.time);
    Violation::unless(until < Some(time), "missing-keys", || {
        format!(
            "s{} is judged at {time:?} without the leaves up to s{horizon}, which last until {until:?}",
            at.committed
        )
    })
}

fn remembered_until(log: &Log, horizon: Sequence) -> Option<UnixMillis> {
    let all = log.sequences().iter();
    let gone = all.take_while(|it| it.sequence <= horizon);
    gone.flat_map(|it| &it.answers).map(|it| it.until).max()
}
