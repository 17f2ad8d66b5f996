//! The page `/voids`.

use byzantine_proof::Membership;

use crate::config::limits::LISTED_VOIDS;
use crate::message::void_vote::Ground;
use crate::peers::Releases;
use crate::submission::voids::{Blocker, VoidView};
use crate::telemetry::status::{BlockingRequest, VoidStatus};

pub(super) fn status(
    view: &VoidView,
    (members, releases): (&Membership, &Releases),
    now: u64,
) -> VoidStatus {
    let last = |ground| {
        let voids = view.log.voids().iter().rev();
        let alike = voids.filter(move |(_, void)| void.ground == ground);
        alike.take(LISTED_VOIDS).map(|(call, _)| *call)
    };
    let mut void: Vec<_> = last(Ground::Approved).collect();
    void.extend(last(Ground::Dispensable));
    void.sort_unstable();
    let tally = view.log.tally(Ground::Approved);
    let blocking = |Blocker { call, summary }: &Blocker| BlockingRequest {
        request: call.to_string(),
        summary: summary.clone(),
        votes: tally.voters(*call, now).collect(),
    };
    VoidStatus {
        members: members.n(),
        quorum: members.order_quorum(),
        outdated_members: releases.outdated().map(|it| it.0).collect(),
        void: void.iter().map(ToString::to_string).collect(),
        blocked_by: view.blocker.as_ref().map(blocking),
    }
}
