//! Rule 60: submits this member's votes for voiding calls.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use byzantine_base::config::limits::VOTE_LIFETIME_MS;
use byzantine_base::message::void_vote::{Ground, VoidVote};
use byzantine_proof::{ReplicaId, SecretKey};
use byzantine_recovery::{OrderKind, Position, Voter};
use byzantine_store::orders::Orders;
use byzantine_submission::voids::VoidView;
use byzantine_submission::{AppHealth, Driver};
use tokio::sync::watch;

/// Between two looks for a reason to vote.
const PERIOD: Duration = Duration::from_millis(250);

/// After a vote, so that the executor has counted it before the next one is considered.
const PAUSE: Duration = Duration::from_secs(2);

/// One member in one configuration.
pub(super) struct Voting {
    pub(super) member: ReplicaId,
    pub(super) key: SecretKey,
    pub(super) driver: Driver,
    pub(super) orders: Orders,
    pub(super) view: watch::Receiver<VoidView>,
    pub(super) health: watch::Receiver<AppHealth>,
}

impl Voting {
    /// Rule 60: votes until it is dropped.
    pub(super) async fn run(self) {
        let grounds = [Ground::Approved, Ground::Dispensable];
        let mut voters = grounds.map(|ground| (ground, Voter::new(self.member.0)));
        let mut may_be_approved = true;
        loop {
            tokio::time::sleep(PERIOD).await;
            // An approval must not outlast the trouble for which it was given.
            if !self.health.borrow().healthy {
                may_be_approved = true;
            } else if may_be_approved {
                may_be_approved = self.orders.withdraw(OrderKind::Void).is_err();
            }
            for (ground, voter) in &mut voters {
                self.vote_if_due(*ground, voter).await;
            }
        }
    }

    async fn vote_if_due(&self, ground: Ground, voter: &mut Voter) {
        let Some(cast) = self.next(ground, voter) else {
            return;
        };
        let mut nonce = [0; 16];
        // Without randomness the key is only easier to take, which delays the vote.
        let _ = getrandom::fill(&mut nonce);
        let request = cast.to_request(self.driver.membership(), &self.key, nonce);
        let calls = cast.vote.calls().iter().map(ToString::to_string);
        let requests = calls.collect::<Vec<_>>().join(" ");
        match self
            .driver
            .submit(request, Ipv4Addr::LOCALHOST.into())
            .await
        {
            Ok(_) => {
                tracing::info!(requests, "voted for voiding requests");
                voter.ordered(&cast.vote);
            }
            Err(error) => tracing::debug!(requests, %error, "cannot vote for voiding requests"),
        }
        tokio::time::sleep(PAUSE).await;
    }

    fn next(&self, ground: Ground, voter: &mut Voter) -> Option<VoidVote> {
        let approved = self.approved().filter(|_| ground == Ground::Approved);
        let (now, none) = (self.driver.now().0, BTreeSet::new());
        let view = self.view.borrow();
        let dispensable = match ground {
            Ground::Dispensable => &view.dispensable,
            Ground::Approved => &none,
        };
        let times = (now, now + VOTE_LIFETIME_MS);
        Some(VoidVote {
            member: self.member,
            ground,
            vote: voter.next(view.log.tally(ground), (dispensable, approved), times)?,
        })
    }

    fn approved(&self) -> Option<Position> {
        let blocker = self.view.borrow().blocker.as_ref()?.call;
        self.orders.approve_void(blocker).then_some(blocker)
    }
}
