//! Agreement: all correct replicas run one batch at a sequence and one request as a call, ever,
//! and these are the log's. The state of a replica follows from its ledger alone.

use std::rc::Rc;

use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    BatchId, Follower, LedgerState, Members, ReplicaId, Settled, Standing, UnixMillis,
};

use super::{Checks, Violation};
use crate::executor::Called;
use crate::ledger::Ledger;

impl Checks {
    /// A correct replica gave a batch to its app.
    pub fn started(&mut self, batch: BatchId) -> Result<(), Violation> {
        let first = *self.batches.entry(batch.sequence).or_insert(batch.digest);
        Violation::unless(first == batch.digest, "agreement", || {
            format!("two batches run at sequence {}", batch.sequence)
        })
    }

    /// A correct replica's app was called.
    pub fn called(&mut self, call: Called) -> Result<(), Violation> {
        let first = *self.calls.entry(call.ordinal).or_insert(call);
        let both = || format!("both {first:?} and {call:?}");
        Violation::unless(first.id == call.id, "exactly-once", both)?;
        Violation::unless(first.time == call.time, "call-times", both)
    }

    /// What apps ran is what the log says.
    pub fn ran_the_log(&mut self, log: &[Rc<Settled>]) -> Result<(), Violation> {
        let times = self.call_times(log);
        for settled in log {
            let (sequence, digest) = (settled.sequence, BatchId::digest_of(&settled.batch));
            self.started(BatchId { sequence, digest })?;
            let calls = settled
                .answers
                .iter()
                .filter_map(|it| Some((it.call?, it.request_id)));
            for (ordinal, id) in calls {
                self.called(Called {
                    ordinal,
                    id,
                    time: times[&ordinal],
                })?;
            }
        }
        Ok(())
    }
}

/// Follows a ledger from its beginning or its horizon, by leaves and certificates alone.
pub fn rebuild(ledger: &Ledger, members: &Members) -> Result<LedgerState, Violation> {
    let mut copy = ledger.clone();
    copy.wipe();
    if let Some(anchor) = ledger.anchor() {
        copy.adopt(anchor.clone(), UnixMillis(0));
    }
    let mut follower = Follower::new(&copy.state());
    while let Some(entries) = ledger.entries(follower.next(), WINDOW) {
        match follower.follow(entries, members, |_| true) {
            Ok(Some(certified)) => copy.keep(certified)?,
            other => {
                return Err(Violation::new(
                    "state",
                    format!("a follower came to {other:?}"),
                ));
            }
        }
    }
    Ok(copy.state())
}

/// A replica at rest stands where the rebuilt state does.
pub fn stands_at(id: ReplicaId, at: &Standing, rebuilt: &LedgerState) -> Result<(), Violation> {
    let tree = &rebuilt.frontier;
    let due = (
        rebuilt.sequence,
        rebuilt.time,
        rebuilt.ordinal,
        (tree.size() > 0).then(|| tree.root()),
    );
    let found = (at.certified, at.time, at.ordinal, at.root);
    Violation::unless(found == due, "state", || {
        format!("replica {id} stands at {found:?}, its ledger at {due:?}")
    })
}
