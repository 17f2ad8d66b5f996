//! What a plan makes of the files of `Directory` apps.

use byzantine_base::config::StateKind;
use byzantine_base::message::point_request::is_point_request;
use byzantine_base::message::request::is_safe;
use byzantine_behavior::Feature;
use byzantine_consensus::{Carried, LedgerState, Record, Request};
use byzantine_proof::{Chain, ReplicaId};

use super::Plan;
use crate::recover::copies::{Copies, Offered, Setting};
use crate::recover::sources::Proved;

pub(super) const NOT_CHECKED: &str = "NOT CHECKED: whether the writes that are ordered again have \
    the same effect as before. Look at the latest writes before you delete the survivors' old files.";

impl Plan {
    /// A carried write has no certified response, so only the app's files can show that it differs.
    pub(super) fn repeats_unchecked_writes(&self) -> bool {
        let is_write = |it: Request| !is_safe(&it.method) && !is_point_request(&it);
        self.state == StateKind::Directory
            && !self.copies.is_checked
            && requests(&self.carried).any(|it| Request::decode(it).is_none_or(is_write))
    }
}

/// `start` is the last call of the apps' snapshot, and `may_lose` says that there are other risks.
pub(super) fn copies(
    (chain, end, carried): (&Chain, &LedgerState, &Carried),
    proved: &[Proved<'_>],
    start: u64,
    may_lose: bool,
) -> Copies {
    let current = chain.current();
    let last_carried = end.ordinal.saturating_add(requests(carried).count() as u64);
    let offers = proved.iter().map(|it| {
        // Then every batch that it has executed is carried.
        let is_carried = carried.obstacle.is_none() && (it.remains.remembers_votes || !may_lose);
        Offered {
            replica: it.report.replica,
            files: &it.remains.app_files,
            last_common: match (it.remains.configuration == current.number(), is_carried) {
                (true, true) => last_carried,
                (true, false) => end.ordinal,
                // An earlier recovery may have dropped what followed its log.
                (false, _) => it.end.ordinal,
            },
        }
    });
    let setting = Setting {
        members: current.membership(),
        label: current.app(),
        start,
        may_trust: may_lose,
        has_quorum_responses: has_quorum_responses(chain),
    };
    Copies::choose(&offers.collect::<Vec<_>>(), &setting)
}

pub(super) fn has_quorum_responses(chain: &Chain) -> bool {
    chain.current().http().has(Feature::QuorumResponses)
}

/// Adds the survivor whose copy the members get to those whose data they need.
pub(super) fn with_donor(
    mut sources: Vec<(ReplicaId, String)>,
    copies: &Copies,
    proved: &[Proved<'_>],
) -> Vec<(ReplicaId, String)> {
    let missing = copies
        .donor()
        .filter(|id| sources.iter().all(|it| it.0 != *id));
    let report = proved.iter().find(|it| Some(it.report.replica) == missing);
    sources.extend(report.map(|it| (it.report.replica, it.report.name())));
    sources
}

fn requests(carried: &Carried) -> impl Iterator<Item = &bytes::Bytes> {
    carried.records.iter().flat_map(|record| match record {
        Record::Batch(_, requests) => &requests[..],
        _ => &[],
    })
}
