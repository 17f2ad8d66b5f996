//! A `Directory` member's snapshots: it takes, counts, fetches and restores them, and votes for more.

use byzantine_consensus::Digest;
use byzantine_recovery::differences::{Choice, Event, Holding, Holdings};
use byzantine_recovery::directory::{self as machine, Condition, Statement, View};
use byzantine_recovery::{
    DirectoryRetention, DirectoryStanding, LastPoint, PointFinder, RestartPlace,
};

use super::{App, Replica};
use crate::directory::BEGINNING;
use crate::pages::{CERTIFIED_FILES, Data, Service, UNMUTED, VOUCHED_FILES};
use crate::world::replica_id;

/// How many downloads in a thousand are complete after one more round.
const FETCHED_PER_MILLE: u32 = 600;

#[derive(Debug)]
pub(super) struct Snapshot {
    holding: Holding,
    data: Data,
}

impl Replica {
    /// Its app's data, its kept files, and its snapshots.
    pub fn all_files(&self) -> impl Iterator<Item = &Data> {
        let snapshots = self.snapshots.iter().map(|it| &it.data);
        snapshots.chain([&self.data, &self.kept])
    }

    /// What it says about restart points, and the statements of a request for one if it has enough.
    pub fn vote_for_point(
        &mut self,
        service: &Service,
        time: u64,
    ) -> (machine::Report, Option<Vec<Statement>>) {
        let ordered =
            machine::Event::Ordered(self.finder.last_point(), self.finder.last_app_call());
        self.member.observe(ordered);
        let mut view = View::default();
        let peers = self.heard.iter();
        view.peers = (peers.map(|(id, it)| (replica_id(*id).0, it.0.said.clone()))).collect();
        view.app = match self.app {
            App::Runs => Condition::Serving,
            App::Halted(_) => Condition::Differs,
            _ => Condition::Starting,
        };
        (view.seat, view.opposed) = (Some(service.seat(self.number)), self.differences.opposed());
        (view.needs_vouchers, view.agreed) = (true, self.holdings.newest_agreed());
        (view.can_request, view.time) = (true, time);
        let own = self.member.report(&view);
        let said = |id: u8| self.heard.get(&id.into()).map_or(&own, |it| &it.0.said);
        let members = self.member.request(&view, &own);
        let request = members.and_then(|it| it.into_iter().map(|id| said(id).statement).collect());
        (own, request)
    }

    /// Whether it seeks a repair, and a call has followed its last restart point.
    pub fn awaits_point(&self) -> bool {
        self.differences.opposed().is_some()
            && self.finder.last_app_call() > self.finder.last_point().ordinal()
    }

    pub(super) fn own_holdings(&self) -> impl Iterator<Item = Holding> {
        self.snapshots.iter().map(|it| it.holding)
    }

    pub(super) fn discard_uncertified(&mut self) {
        self.snapshots.retain(|it| it.holding.is_certified);
    }

    /// The app begins with the newest snapshot, or without any.
    pub(super) fn restore(&mut self, service: &Service) {
        let newest = self.snapshots.first();
        let start = newest.map(|it| (it.holding.place, it.holding.digest, it.holding.is_vouched));
        self.data = newest.map_or_default(|it| it.data.clone());
        self.last_point = start.map_or(BEGINNING, |it| it.0);
        (self.passed, self.app) = (self.last_point.ordinal, App::Runs);
        self.finder = PointFinder::new(service.order.schedule);
        self.finder.count_from(last_point(self.last_point));
        self.differences.observe(Event::Rebuilt(start));
    }

    /// Takes a snapshot if a restart point lies before the `next` call. Returns whether one does.
    pub(super) fn pass_point(&mut self, service: &mut Service, next: Option<u64>) -> bool {
        if let Some(next) = next {
            service.order.show(&mut self.finder, next);
        }
        let point = self.finder.point();
        let Some((place, cause)) = point.filter(|(it, _)| it.ordinal == self.passed) else {
            return false;
        };
        service.order.checks.found(self.last_point, place, cause);
        self.last_point = place;
        self.finder.count_from(last_point(place));
        if self.app == App::Runs {
            let digest = self.data.digest(place.ordinal);
            service.contents.insert(digest, self.data.clone());
            self.store(service, place, digest);
            self.differences.observe(Event::Captured(place, digest));
            self.count_holders(service);
            self.app = App::Chooses(self.now, false);
        }
        true
    }

    /// Rule 91. Returns whether the app may go on.
    pub(super) fn choose(&mut self, service: &mut Service, since: u64) -> bool {
        let seat = (service.seat(self.number), &self.peers()[..]);
        let is_idle = match self
            .differences
            .choose(&self.holdings, seat, self.now - since)
        {
            Choice::Take(snapshot, _) if self.fetch(service, snapshot) => {
                let event = if self.holdings.is_certified(snapshot) {
                    CERTIFIED_FILES
                } else {
                    VOUCHED_FILES
                };
                service.repairs(self.number, event);
                self.kept = self.data.clone();
                self.restore(service);
                service.values.changed(self.number, &self.data);
                return true;
            }
            Choice::Wait(is_idle) | Choice::Take(_, is_idle) => is_idle,
            Choice::Keep => {
                self.app = App::Runs;
                return true;
            }
        };
        self.app = App::Chooses(since, is_idle);
        false
    }

    /// Rule 90: counts the reports, and records what follows from them.
    pub(super) fn count_holders(&mut self, service: &mut Service) {
        self.count(service);
        self.differences.review(&self.holdings);
        for Snapshot { holding, data } in &mut self.snapshots {
            let was_vouched = holding.is_vouched;
            holding.is_certified |= self.holdings.is_certified(holding.digest);
            holding.is_vouched |=
                holding.is_certified || self.differences.vouched() == Some(holding.digest);
            service.witness(holding);
            if holding.is_vouched && !was_vouched {
                service.note(
                    service
                        .values
                        .may_vouch(self.number, holding.place.ordinal, data),
                );
            }
        }
        self.count(service);
        service.may_prune(self.number, self.holdings.prunable());
    }

    /// Rule 92: fetches an agreed snapshot that has the call at which its replay has differed.
    pub(super) fn fetch_for_muted_app(&mut self, service: &mut Service) {
        let App::Halted(call) = self.app else { return };
        let offered = self.heard.values().flat_map(|it| &it.0.holdings);
        let useful =
            offered.filter(|it| it.place.ordinal >= call && self.holdings.is_agreed(it.digest));
        if let Some(best) = useful.max_by_key(|it| it.place.ordinal).copied()
            && self.fetch(service, best.digest)
        {
            service.repairs(self.number, UNMUTED);
            self.stop_app(service);
        }
    }

    fn count(&mut self, service: &Service) {
        let others = self.heard.values().flat_map(|it| &it.0.holdings).copied();
        let all = others.chain(self.own_holdings()).collect();
        self.holdings = Holdings::new(all, service.quorums);
    }

    /// Returns whether the download of a snapshot that a peer offers has ended.
    fn fetch(&mut self, service: &mut Service, snapshot: Digest) -> bool {
        let mut offered = self.heard.values().flat_map(|it| &it.0.holdings);
        let offer = offered.find(|it| it.digest == snapshot).copied();
        let Some(offer) = offer.filter(|_| service.random.chance(FETCHED_PER_MILLE)) else {
            return false;
        };
        self.store(service, offer.place, snapshot);
        true
    }

    /// Keeps a snapshot in place of any other at its point.
    fn store(&mut self, service: &mut Service, place: RestartPlace, digest: Digest) {
        let mut holding = Holding::new(replica_id(self.number).0, place, digest);
        holding.is_certified = self.holdings.is_certified(digest);
        holding.is_vouched = holding.is_certified;
        service.witness(&holding);
        let (data, all) = (service.contents[&digest].clone(), &mut self.snapshots);
        all.retain(|it| it.holding.place != place);
        all.push(Snapshot { holding, data });
        all.sort_by_key(|it| std::cmp::Reverse(it.holding.place.ordinal));
        let mut retention = DirectoryRetention::default();
        all.retain(|Snapshot { holding, .. }| {
            let standing = if holding.is_certified {
                DirectoryStanding::Certified
            } else {
                DirectoryStanding::Uncertified
            };
            retention.keeps(holding.place.ordinal, standing, false)
        });
    }
}

const fn last_point(place: RestartPlace) -> LastPoint {
    LastPoint::new(place.ordinal, place.time.0)
}
