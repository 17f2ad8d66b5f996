//! Asks each peer with another snapshot in turn, to learn whether a quorum differs only in times.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_proof::{Digest, ReplicaId};
use byzantine_store::directory_snapshots::{DirectorySnapshots, OtherTimes, RestartPoint, Summary};
use tokio::time::Instant;

use super::reports::Reports;

/// How often the peers are asked about one restart point. Replicas that have heard different peers
/// choose different times, and need another round.
const MAX_ROUNDS: usize = 8;

/// How long the first round waits for members that have reported no snapshot at the point. If one
/// reports during a round, two quorums can certify different times, and neither gets all members.
const LATE_WAIT: Duration = Duration::from_secs(1);

/// What the peers have in place of one local snapshot.
#[derive(Default)]
pub(super) struct Survey {
    /// The last call and the digest of that snapshot.
    own: Option<(u64, Digest)>,
    rounds: usize,
    /// The point of the latest survey, and when that became due.
    due: Option<(RestartPoint, Instant)>,
    /// The peers that were asked in this round, with their times if nothing else differs.
    asked: BTreeMap<ReplicaId, Option<OtherTimes>>,
}

impl Survey {
    /// The peer to ask now. At the end of a round there is none, and the result is offered.
    pub(super) fn next<'a>(
        &mut self,
        store: &DirectorySnapshots,
        reports: &Reports,
        own: &Summary,
        (dissent, now): (&[(ReplicaId, &'a Summary)], Instant),
    ) -> Option<(ReplicaId, &'a Summary)> {
        self.due.take_if(|(point, _)| *point != own.point);
        let (_, since) = *self.due.get_or_insert((own.point, now));
        let heard = 1 + dissent.len() + reports.holders(own.digest()).count();
        if heard < reports.members && now < since + LATE_WAIT {
            return None;
        }
        let subject = (own.point.ordinal, own.digest());
        match self.own.replace(subject) {
            Some(last) if last == subject => {}
            Some((call, _)) if call == subject.0 => self.asked.clear(),
            _ => (self.rounds, self.asked) = Default::default(),
        }
        let Some(next) = dissent.iter().find(|it| !self.asked.contains_key(&it.0)) else {
            self.end_round(store, reports, own);
            return None;
        };
        self.asked.insert(next.0, None);
        Some(*next)
    }

    pub(super) fn record(&mut self, peer: ReplicaId, times: Option<OtherTimes>) {
        self.asked.insert(peer, times);
    }

    fn end_round(&mut self, store: &DirectorySnapshots, reports: &Reports, own: &Summary) {
        let (mut asked, equal) = (std::mem::take(&mut self.asked), OtherTimes::default());
        let holders = reports.holders(own.digest());
        asked.extend(holders.map(|(peer, _)| (peer, Some(equal.clone()))));
        let peers: Vec<&OtherTimes> = asked.values().flatten().collect();
        if peers.len() + 1 >= reports.quorum
            && let Err(error) = store.offer_with_common_times(own, &peers, reports.weak_quorum)
        {
            tracing::warn!(%error, "cannot store a snapshot with common modification times");
        }
        self.rounds += 1;
        if self.rounds == MAX_ROUNDS || asked.len() - peers.len() >= reports.weak_quorum {
            store.retiming().close();
        }
    }
}
