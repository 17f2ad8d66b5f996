//! The page `/voids`.

use byzantine_base::config::limits::LISTED_VOIDS;
use byzantine_base::message::void_vote::Ground;
use byzantine_base::telemetry::status::{BlockingRequest, VoidStatus};
use byzantine_proof::Membership;
use byzantine_submission::voids::{Blocker, VoidView};

pub(super) fn status(view: &VoidView, members: &Membership, now: u64) -> VoidStatus {
    let last = |ground| {
        let voids = view.log.voids().iter().rev();
        let alike = voids.filter(move |(_, void)| void.ground == ground);
        alike.take(LISTED_VOIDS).map(|(call, _)| *call)
    };
    let mut void: Vec<_> = last(Ground::Approved).collect();
    void.extend(last(Ground::Dispensable));
    void.sort_unstable();
    let tally = view.log.tally(Ground::Approved);
    let blocking = |blocker: &Blocker| {
        let Blocker { call, summary, .. } = blocker;
        let mut blocking = BlockingRequest::default();
        (blocking.request, blocking.summary) = (call.to_string(), summary.clone());
        blocking.votes = tally.voters(*call, now).collect();
        blocking.records.clone_from(&blocker.records);
        blocking
    };
    let mut status = VoidStatus::default();
    (status.members, status.quorum) = (members.n(), members.order_quorum());
    status.void = void.iter().map(ToString::to_string).collect();
    status.blocked_by = view.blocker.as_ref().map(blocking);
    status
}
