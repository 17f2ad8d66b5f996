//! Rules 81 to 85: derives this member's stance on restart points, and submits the requests for them.

mod adoption;
mod last_point;
mod report;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_proof::{Membership, ReplicaId, SecretKey};
use byzantine_recovery::{SkipStance, Wish, Wisher};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::config::limits::VOTE_LIFETIME_MS;
use crate::message::point_request::{self, Signed, Statement};
use crate::storage::directory_snapshots::{Condition, DirectorySnapshots, Facts, Peers, Stance};
use crate::storage::ledger::Ledger;
use crate::storage::point_orders::SnapshotRequest;
use crate::submission::{AppHealth, Driver};
use adoption::Adopter;
use report::KeptFilesRecord;

pub(super) use last_point::LastPointTaker;

/// Between two looks at the administrator's files.
const PERIOD: Duration = Duration::from_millis(250);

/// The least time between two stances, however fast a peer changes its own.
const LEAST_PERIOD: Duration = Duration::from_millis(5);

/// Each member leaves a request to those with lower numbers for this long.
const TURN: Duration = Duration::from_millis(200);

/// After a request, so that the executor has seen it before the next one is considered.
const PAUSE: Duration = Duration::from_secs(1);

/// One member of a `Directory` service in one configuration.
pub(super) struct PointMember {
    pub(super) member: ReplicaId,
    pub(super) key: SecretKey,
    pub(super) driver: Driver,
    pub(super) ledger: Arc<Ledger>,
    pub(super) store: Arc<DirectorySnapshots>,
    pub(super) health: watch::Receiver<AppHealth>,
    pub(super) data: PathBuf,
    /// Whether the configuration has requested points and agreed skips.
    pub(super) can_request: bool,
    pub(super) is_crash_safe: bool,
}

impl PointMember {
    /// Runs until it is dropped.
    pub(super) async fn run(self) {
        let board = self.store.board();
        let (mut facts, mut peers) = (board.facts.subscribe(), board.peers.subscribe());
        let (mut adopter, mut record) =
            (Adopter::new(&self.data), KeptFilesRecord::new(&self.data));
        let (mut submitting, mut due_since) = (JoinSet::new(), None);
        loop {
            let (known, others) = (
                *facts.borrow_and_update(),
                peers.borrow_and_update().clone(),
            );
            let mut stance = self.plain_stance(&known);
            let (adoption, approval) = adopter.review(&self, &mut stance, &others).await;
            let wish = || self.wish(&known, &stance, &others).map(Statement::Wish);
            stance.signed = adoption.or_else(wish).map(|it| self.sign(it));
            let files = (approval, adopter.unusable());
            let status = report::status(&self, (&known, &stance), &others, files);
            record.update(&stance, &status, self.member);
            board.set_status(status);

            while submitting.try_join_next().is_some() {}
            let due = self.due(&known, &stance, &others);
            let due = due.filter(|_| submitting.is_empty());
            due_since = due.as_ref().map(|_| due_since.unwrap_or_else(Instant::now));
            let turn = TURN * u32::from(self.member.0);
            if let Some(signed) = due.filter(|_| due_since.is_some_and(|it| it.elapsed() >= turn)) {
                submitting.spawn(submit(self.driver.clone(), signed));
            }
            board
                .stance
                .send_if_modified(|it| std::mem::replace(it, stance.clone()) != stance);

            tokio::select! {
                _ = facts.changed() => {}
                _ = peers.changed() => {}
                () = tokio::time::sleep(PERIOD) => {}
            }
            tokio::time::sleep(LEAST_PERIOD).await;
        }
    }

    fn members(&self) -> &Membership {
        self.driver.membership()
    }

    fn sign(&self, statement: Statement) -> Signed {
        statement.sign(self.members(), &self.key)
    }

    /// All but the signed statement and the kept files.
    fn plain_stance(&self, facts: &Facts) -> Stance {
        let health = self.health.borrow().clone();
        let app = if health.healthy {
            Condition::Serving
        } else if health.replay_mismatch && facts.differs_at.is_some() {
            Condition::Differs
        } else if facts.lacks_space {
            Condition::LacksSpace
        } else {
            Condition::Starting
        };
        let newest = self.store.clean_offers().into_iter().next();
        let newest = newest.map(|it| (it.summary.point.ordinal, it.summary.digest()));
        let mut skips = SkipStance::default();
        skips.restarted = self.store.newest().map_or(0, |it| it.ordinal);
        if self.can_request {
            // In this order, a point that is skipped meanwhile is not missed.
            skips.supports = self.store.gave_up_at();
            let skipped = self.store.skipped_points();
            let runs = skipped.runs().iter();
            skips.skipped = runs.map(|it| (*it.start(), *it.end())).collect();
        }
        Stance {
            app,
            newest,
            stop: facts.stop,
            skips,
            ..Stance::default()
        }
    }

    fn wish(&self, facts: &Facts, stance: &Stance, peers: &Peers) -> Option<Wish> {
        if !self.can_request {
            return None;
        }
        let asked = SnapshotRequest::of(&self.data).covering();
        let mut wisher = Wisher::default();
        (wisher.last_point, wisher.last_call) = (facts.last_point, facts.last_call);
        // A wish for a later call would count again after each point until then.
        wisher.demanded = asked
            .filter(|it| *it <= facts.last_call)
            .max(facts.stop_covers);
        wisher.differs_at = facts
            .differs_at
            .filter(|_| stance.app == Condition::Differs);
        wisher.is_serving = stance.app == Condition::Serving && self.store.kept().is_none();
        wisher.is_crash_safe = self.is_crash_safe;
        let others = peers.all().filter_map(|(_, it)| it.signed.as_ref());
        let others: Vec<_> = others.filter_map(|it| it.statement.wish()).collect();
        wisher.wish(&others, self.driver.now().0)
    }

    /// The statements of a request that would count now.
    fn due(&self, facts: &Facts, own: &Stance, peers: &Peers) -> Option<BTreeMap<u8, Signed>> {
        let all = peers.all().chain([(self.member, own)]);
        let signed = all.filter_map(|(id, it)| Some((id.0, it.signed.clone()?)));
        let mut signed: BTreeMap<_, _> = signed.collect();
        let statement = own.signed.as_ref().map(|it| it.statement);
        if let Some(adoption @ Statement::Adoption { .. }) = statement {
            signed.retain(|_, it| it.statement == adoption);
            return (signed.len() >= self.members().order_quorum()).then_some(signed);
        }
        let is_known = |it: Wish| it.covering() <= facts.last_call;
        signed.retain(|_, it| it.statement.wish().is_some_and(is_known));
        let wishes = signed.values().filter_map(|it| it.statement.wish());
        let wishes: Vec<_> = wishes.collect();
        let (last, weak_quorum) = (facts.last_point, self.members().weak_quorum());
        let is_enough = self.can_request
            && own.app == Condition::Serving
            && facts.last_call > last.ordinal()
            && last.yields_to(&wishes, weak_quorum, self.driver.now().0);
        is_enough.then_some(signed)
    }
}

async fn submit(driver: Driver, signed: BTreeMap<u8, Signed>) {
    let mut nonce = [0; 16];
    // Without randomness the key is only easier to take, which delays the request.
    let _ = getrandom::fill(&mut nonce);
    let request = point_request::to_request(&signed, driver.now().0 + VOTE_LIFETIME_MS, nonce);
    let members = signed.keys().collect::<Vec<_>>();
    match driver.submit(request, Ipv4Addr::LOCALHOST.into()).await {
        Ok(_) => tracing::info!(?members, "requested a restart point"),
        Err(error) => tracing::debug!(%error, "cannot request a restart point"),
    }
    tokio::time::sleep(PAUSE).await;
}
