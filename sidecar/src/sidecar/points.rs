//! Rules 81 to 86: performs the member's duties, publishes its point report, and submits its requests.

mod last_point;
mod report;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::limits::VOTE_LIFETIME_MS;
use byzantine_base::message::point_request::{self, Signed};
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::Operation;
use byzantine_executor::AcknowledgedWrites;
use byzantine_proof::{Digest, ReplicaId, SecretKey, Switch};
use byzantine_recovery::directory::{Condition, Duty, Event, Report, View};
use byzantine_recovery::{Order, OrderKind, RestartPlace};
use byzantine_store::differences::SharedDifferences;
use byzantine_store::directory_snapshots::{DirectorySnapshots, Kept, Peers, PointReport};
use byzantine_store::ledger::Ledger;
use byzantine_store::orders::Orders;
use byzantine_submission::{AppHealth, Driver};
pub(super) use last_point::LastPointTaker;
use report::Reporter;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::driver::Proposal;

/// Between two looks at the administrator's files.
const PERIOD: Duration = Duration::from_millis(250);

/// The least time between two point reports, however fast a peer changes its own.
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
    pub(super) differences: Arc<SharedDifferences>,
    pub(super) data: PathBuf,
    pub(super) orders: Orders,
    pub(super) proposal: watch::Receiver<Proposal>,
    /// Whether the configuration has requested points and agreed skips.
    pub(super) can_request: bool,
    /// Whether all members can read a report that names databases.
    pub(super) reports_databases: bool,
    pub(super) is_crash_safe: bool,
}

impl PointMember {
    /// Runs until it is dropped.
    pub(super) async fn run(self) {
        let point_state = self.store.point_state();
        let (mut news, mut peers) = (point_state.news.subscribe(), point_state.peers.subscribe());
        let [mut after_own, mut after_approved] = [AcknowledgedWrites::default(); 2];
        let mut reporter = Reporter::new(&self.data);
        let (mut submitting, mut due_since) = (JoinSet::new(), None);
        let (mut proposal, mut demanded_for) = (self.proposal.clone(), None);
        loop {
            news.mark_unchanged();
            let others = peers.borrow_and_update().clone();
            let kept = match self.store.kept() {
                Some(kept) => {
                    let lacks = self.first_write(&mut after_own, kept.extent.finished).await;
                    let failed = self.store.failed_writes_of(kept.summary.digest());
                    Some((kept, lacks.or(failed.first().copied())))
                }
                None => None,
            };
            let view = self.view(kept.as_ref());
            self.demand_for_successor(&view, &mut demanded_for);
            self.do_duties(&view, &mut after_approved).await;
            let report = point_state.member().report(&view);
            let point_report = self.point_report(&report, kept);
            reporter.publish(&self, &view, &point_report, &others).await;

            while submitting.try_join_next().is_some() {}
            let due = point_state.member().request(&view, &report);
            let due = due.filter(|_| submitting.is_empty());
            due_since = due.as_ref().map(|_| due_since.unwrap_or_else(Instant::now));
            let turn = TURN * u32::from(self.member.0);
            if let Some(members) = due.filter(|_| due_since.is_some_and(|it| it.elapsed() >= turn))
            {
                let signed = self.signatures(&members, &point_report, &others);
                submitting.spawn(submit(self.driver.clone(), signed));
            }
            point_state
                .own_report
                .send_if_modified(|it| std::mem::replace(it, point_report.clone()) != point_report);

            tokio::select! {
                _ = news.changed() => {}
                _ = peers.changed() => {}
                Ok(()) = proposal.changed() => {}
                () = tokio::time::sleep(PERIOD) => {}
            }
            tokio::time::sleep(LEAST_PERIOD).await;
        }
    }

    fn view(&self, kept: Option<&(Kept, Option<u64>)>) -> View {
        let mut view = self.store.view();
        (view.app, view.can_request) = (condition(&self.health.borrow()), self.can_request);
        if !self.can_request {
            (view.skips.supports, view.skips.skipped) = (None, Vec::new());
        }
        // The copy may have been replaced since the ledger was searched.
        view.kept = view.kept.zip(kept).and_then(|(mut copy, (kept, lacks))| {
            copy.is_complete = lacks.is_none();
            (copy.digest == kept.summary.digest()).then_some(copy)
        });
        let newest = self.store.clean_offers().into_iter().next();
        view.offered = newest.map(|it| (it.summary.point.ordinal, it.summary.digest()));
        (view.needs_vouchers, view.agreed) = (
            self.differences.is_active(),
            self.differences.newest_agreed(),
        );
        view.opposed = self.differences.opposed();
        view.staged = self.store.staged().map(|it| it.digest());
        self.orders.add_to(&mut view);
        let is_proposed = matches!(&*self.proposal.borrow(), Proposal::Valid(next) if next.configuration.switch().is_some());
        // After a failed stop the healthy replicas would replay too, and meet the same difference.
        if !is_proposed && self.store.stops_safely() {
            view.demanded = view.demanded.max(self.orders.before_trial());
        }
        view.is_approval_used = view.approval.is_some_and(|approved| {
            self.store.offers().iter().any(|offer| {
                let summary = &offer.summary;
                summary.digest() == approved.digest
                    || (offer.certified
                        && summary.point.ordinal > approved.finished
                        && summary.as_copy().digest() == approved.digest)
            })
        });
        let tip = self.ledger.tip();
        view.tip = Some(RestartPlace::new(tip.ordinal, tip.sequence, tip.time));
        view.time = self.driver.now().0;
        view
    }

    /// Rule 81: demands a point once for each successor that leaves a replica without the app's files:
    /// at once for approved guests, and for a trial once its switch has ended. A guest cannot vote for a
    /// point although its replay may differ. The demand is stored, because the successor may begin, or
    /// this process end, before the point. `last` is the successor of the last demand.
    fn demand_for_successor(&self, view: &View, last: &mut Option<Digest>) {
        let Proposal::Valid(successor) = self.proposal.borrow().clone() else {
            return;
        };
        let next = &successor.configuration;
        // The dry run of a command must restart no app.
        let is_release = |switch: &Switch| Operation::of_label(&switch.version).is_none();
        let is_trial = !successor.approved
            && next.pauses_at_restart_point()
            && next.switch().is_some_and(is_release);
        let has_guests = successor.approved && !successor.joining.is_empty();
        // Until its app serves, the member may not know the last call.
        if !(is_trial || has_guests)
            || view.app != Condition::Serving
            || last.replace(next.digest()) == Some(next.digest())
        {
            return;
        }
        let call = self.store.point_state().member().last_call();
        let stored = match is_trial {
            true => self.orders.set_before_trial(call),
            false if view.demanded < Some(call) => self.orders.give(Order::Snapshot(call)),
            false => Ok(()),
        };
        if let Err(error) = stored {
            tracing::warn!(%error, "cannot demand a snapshot for other replicas; run `byz snapshot`");
        }
    }

    async fn do_duties(&self, view: &View, search: &mut AcknowledgedWrites) {
        let (point_state, next) = (self.store.point_state(), || {
            self.store.point_state().member().duty(view)
        });
        if view.app == Condition::Serving {
            // A promise that stays only takes space.
            let _ = self.store.promise(None, self.ledger.tip().ordinal);
        }
        while let Some(duty) = next() {
            let mut done = Ok(());
            match duty {
                Duty::WithdrawApproval => done = self.orders.withdraw(OrderKind::Files),
                Duty::WithdrawRequest => done = self.orders.withdraw(OrderKind::Stop),
                Duty::Check(after) => {
                    point_state.tell(Event::Checked(self.first_write(search, after).await));
                }
                Duty::Promise(last) => {
                    let staged = self.store.staged();
                    let promised = staged.map(|it| self.store.promise(Some(it), last));
                    point_state.tell(Event::Promised(matches!(promised, Some(Ok(())))));
                }
                Duty::Unstage => self.store.set_staged(None),
            }
            if let Err(error) = done {
                tracing::debug!(%error, "cannot delete an order of the administrator");
            }
        }
    }

    fn point_report(&self, report: &Report, kept: Option<(Kept, Option<u64>)>) -> PointReport {
        let sign = |it| Signed::new(it, self.driver.membership(), &self.key);
        let databases = report.kept.and_then(|copy| copy.databases);
        PointReport {
            app: report.app,
            newest: report.newest,
            stop: report.stop,
            skips: report.skips.clone(),
            signed: report.statement.map(sign),
            kept: report.kept.and(kept),
            databases: databases.filter(|_| self.reports_databases),
        }
    }

    fn signatures(&self, members: &[u8], own: &PointReport, peers: &Peers) -> BTreeMap<u8, Signed> {
        let all = peers.all().chain([(self.member, own)]);
        let chosen = all.filter(|(id, _)| members.contains(&id.0));
        let signed = chosen.filter_map(|(id, it)| Some((id.0, it.signed.clone()?)));
        signed.collect()
    }

    async fn first_write(&self, search: &mut AcknowledgedWrites, after: u64) -> Option<u64> {
        let (mut moved, ledger) = (*search, Arc::clone(&self.ledger));
        let found;
        (found, *search) = run_blocking(move || (moved.first_after(after, &*ledger), moved)).await;
        found
    }
}

const fn condition(health: &AppHealth) -> Condition {
    match (health.healthy, health.replay_mismatch) {
        (true, _) => Condition::Serving,
        (false, true) => Condition::Differs,
        (false, false) => Condition::Starting,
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
