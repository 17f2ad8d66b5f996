//! What the journals of a lost quorum's survivors add to the certified log.

use crate::{
    Batch, BatchId, Certified, Content, Follower, KnownRequest, Members, Record, Recovered,
    Sequence,
};

/// The batches that a recovery orders again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Carried {
    /// Consecutive ones, from the sequence after the certificate on.
    pub batches: Vec<BatchId>,
    /// The carried batches with their requests, for the journals of the new members.
    pub records: Vec<Record>,
    /// Why the next sequence is not carried although it may have committed.
    pub obstacle: Option<Obstacle>,
}

/// What ends the carried batches early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// A RESOLVE. Its evidence is signed with the old keys, about responses that will be made anew.
    Resolve,
    /// A RECONFIGURE. It names the old configuration as its predecessor.
    Reconfigure,
    /// The batch would take the last slot of the window, which a RESOLVE may need.
    Window,
    /// An earlier recovery carries a batch that no survivor has.
    Missing,
}

impl Carried {
    /// Rule 71: what follows the highest certificate, given the records of all survivors.
    /// `members` are those of the configuration that lost its quorum. Nothing in a record is trusted.
    pub fn above(certified: Sequence, members: &Members, window: u64, records: &[Record]) -> Self {
        let whole: Vec<_> = records.iter().filter_map(whole_batch).collect();
        let find = |id: BatchId| whole.iter().find(|(found, ..)| *found == id);
        let mut carried = Self::default();
        for at in (certified.next().0..).map(Sequence) {
            let proofs = records.iter().filter_map(|record| match record {
                Record::Prepared(proof) if proof.vote.sequence == at => Some(proof),
                _ => None,
            });
            let sound = proofs.filter(|it| find(it.vote.batch()).is_some());
            let sound = sound.filter(|it| it.check(members).is_ok());
            let proved = sound
                .max_by_key(|it| it.vote.view)
                .map(|it| it.vote.batch());
            let Some(id) = members.carried().find(|it| it.sequence == at).or(proved) else {
                break;
            };
            carried.obstacle = match find(id) {
                None => Some(Obstacle::Missing),
                Some((_, Content::Resolve(_), _)) => Some(Obstacle::Resolve),
                Some((_, Content::Reconfigure(_), _)) => Some(Obstacle::Reconfigure),
                Some(_) if at >= certified + window => Some(Obstacle::Window),
                Some((.., record)) => {
                    carried.batches.push(id);
                    carried.records.push((*record).clone());
                    continue;
                }
            };
            break;
        }
        carried
    }
}

impl Recovered {
    /// Rule 70: what the journal has certified above the ledger, as far as it has no gap.
    pub fn journaled(&self) -> Vec<Certified> {
        let mut follower = Follower::new(&self.ledger);
        let restore = |record: &Record| match record {
            Record::Certified(it) if it.sequence() >= follower.next() => None,
            _ => follower.restore(record),
        };
        self.records.iter().filter_map(restore).collect()
    }
}

/// The batch in a record, if the record has exactly the requests that it names.
fn whole_batch(record: &Record) -> Option<(BatchId, Content, &Record)> {
    let Record::Batch(bytes, bodies) = record else {
        return None;
    };
    let batch = Batch::decode(bytes)?;
    let ids = bodies.iter().map(|it| Some(KnownRequest::parse(it)?.id));
    let is_whole = ids.eq(batch.requests().iter().copied().map(Some));
    is_whole.then(|| (batch.id(), batch.content, record))
}
