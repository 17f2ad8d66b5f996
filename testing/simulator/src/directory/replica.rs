//! One correct member's app and snapshots. The production [`PointFinder`] places its points, the
//! [`Wisher`] decides on its wish, and [`DirectoryRetention`] on the snapshots that it keeps.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use byzantine_consensus::Digest;
use byzantine_recovery::{
    DirectoryRetention, DirectoryStanding, LastPoint, PointCause, PointFinder, RestartPlace, Wish,
    Wisher,
};

use super::{
    Approval, Captured, DIFFERS, FILES_FETCHED, FILES_PINNED, Files, Instruction, Kept, Kind,
    Offer, REFUSED, REPAIRED, Report, Service, Statement, TRUSTED_SNAPSHOT,
};

#[derive(Debug)]
enum App {
    Runs(Files),
    /// Its replay has differed at this call.
    Differs(u64),
    /// It has reached an adoption without the files.
    Lacks(Offer),
}

#[derive(Debug)]
struct Snapshot {
    point: LastPoint,
    content: Captured,
    is_certified: bool,
}

#[derive(Debug)]
pub struct Replica {
    /// The newest first.
    snapshots: Vec<Snapshot>,
    kept: Option<Kept>,
    demanded: Option<u64>,
    approval: Option<Approval>,
    /// The approved copy, once it is here.
    staged: Option<Captured>,
    /// The files that it has signed for, each with the call before that adoption.
    pinned: Vec<(u64, Captured)>,
    app: App,
    finder: PointFinder,
    last_point: LastPoint,
    /// The last call that it has passed, whether or not the app runs.
    passed: u64,
    /// The last call that it knows to have committed.
    known: u64,
    /// The last call of the present replay.
    replayed: u64,
    /// The latest report of each member that it has a link to.
    pub heard: BTreeMap<usize, Rc<Report>>,
}

impl Replica {
    pub fn new(service: &Service) -> Self {
        Self {
            snapshots: Vec::new(),
            kept: None,
            demanded: None,
            approval: None,
            staged: None,
            pinned: Vec::new(),
            app: App::Runs(Files::default()),
            finder: PointFinder::new(service.schedule),
            last_point: LastPoint::default(),
            passed: 0,
            known: 0,
            replayed: 0,
            heard: BTreeMap::new(),
        }
    }

    pub const fn is_serving(&self) -> bool {
        matches!(self.app, App::Runs(_)) && self.kept.is_none()
    }

    /// Passes the calls of a committed batch, and returns those that get no response from the app.
    pub fn run(&mut self, service: &mut Service, calls: Range<u64>) -> Vec<u64> {
        self.known = self.known.max(calls.end.saturating_sub(1));
        let executed = self.advance(service);
        let is_for_app = |it: &u64| !matches!(service.call(*it).kind, Kind::Request(_));
        let unanswered = calls.filter(is_for_app).filter(|it| !executed.contains(it));
        unanswered.collect()
    }

    /// The app ends, and is rebuilt. Unless it `is_saved`, its files lose their last write.
    pub fn restart(&mut self, service: &mut Service, is_saved: bool) {
        if let (App::Runs(files), None) = (&self.app, &self.kept) {
            let mut files = files.clone();
            files.writes.pop_if(|_| !is_saved);
            self.kept = Some(Kept {
                content: files.capture(),
                finished: self.passed,
                is_saved,
            });
        }
        self.rebuild(service);
    }

    /// The process ends. The next one begins with a ledger that has so many calls.
    pub fn crash(&mut self, service: &mut Service, certified: u64, is_saved: bool) {
        self.heard.clear();
        self.known = certified;
        self.restart(service, is_saved);
    }

    pub fn obey(&mut self, service: &mut Service, instruction: Instruction) {
        match instruction {
            Instruction::Demand(call) => self.demanded = Some(call),
            Instruction::Approve(approval) => self.approval = Some(approval),
            Instruction::Rebuild => self.restart(service, true),
        }
    }

    /// One round of its tasks, with so many calls in its certified ledger. `now` is paced.
    pub fn tend(&mut self, service: &mut Service, certified: u64, now: u64) -> Report {
        self.known = self.known.max(certified);
        self.advance(service);
        self.certify(service);
        self.repair(service);
        if self.is_serving() {
            (self.approval, self.staged) = (None, None);
        }
        let decided = certified.min(self.passed);
        self.pinned.retain(|(after, _)| *after >= decided);
        let wish = self.wish(service, now).map(Statement::Wish);
        let adoption = self.sign_adoption(service, certified);
        let offer = |it: &Snapshot| (it.offer(), it.is_certified);
        Report {
            is_serving: self.is_serving(),
            last_call: self.finder.last_app_call(),
            statements: wish.into_iter().chain(adoption).collect(),
            snapshots: self.snapshots.iter().map(offer).collect(),
            kept: self.kept.clone(),
            contents: self.contents().cloned().collect(),
        }
    }

    /// The statements that would make a point as the next call, if it has enough of them.
    pub fn request(&self, service: &Service, own: &Report, now: u64) -> Option<Vec<Statement>> {
        let reports = self.heard.values().map(Rc::as_ref).chain([own]);
        let all = reports.flat_map(|it| it.statements.iter().copied());
        if let Some(adoption @ Statement::Adoption { after, .. }) = own.statements.last() {
            let equal = all.filter(|it| it == adoption).collect::<Vec<_>>();
            return (equal.len() >= service.quorum && *after == self.known).then_some(equal);
        }
        let last = self.finder.last_point();
        let counts = |it: Wish| it.covering() <= self.known && last.yields_to(&[it], 1, now);
        let wishes = all
            .filter(|it| it.wish().is_some_and(counts))
            .collect::<Vec<_>>();
        let has_news = self.is_serving() && self.finder.last_app_call() > last.ordinal();
        (has_news && wishes.len() >= service.weak_quorum).then_some(wishes)
    }

    /// Shows the checker the files that its app has now.
    pub fn show_files(&self, service: &mut Service) {
        if let App::Runs(files) = &self.app {
            service.checks.uses(self.passed, Rc::new(files.clone()));
        }
    }

    fn rebuild(&mut self, service: &mut Service) {
        let newest = self.snapshots.first();
        let files = newest.map(|it| Rc::clone(&it.content.files));
        let files = files.unwrap_or_default();
        self.last_point = newest.map_or_else(LastPoint::default, |it| it.point);
        self.passed = self.last_point.ordinal();
        self.app = App::Runs(Files::clone(&files));
        service.checks.uses(self.passed, files);
        self.finder = PointFinder::new(service.schedule);
        self.finder.count_from(self.last_point);
        self.replayed = self.kept.as_ref().map_or(0, |it| it.finished);
        self.replayed = self.replayed.max(self.known);
        self.advance(service);
    }

    /// Passes all known calls and their points, and returns the calls that the app has executed.
    fn advance(&mut self, service: &mut Service) -> Vec<u64> {
        let mut executed = Vec::new();
        loop {
            let next = Some(self.passed + 1).filter(|it| *it <= self.known);
            if let Some(next) = next {
                let request = |ordinal| match &service.call(ordinal).kind {
                    Kind::Request(request) => Some(request.clone()),
                    _ => None,
                };
                let batch = service.call(next).batch.clone();
                self.finder.observe(batch, request);
            }
            let point = self.finder.point();
            if let Some(point) = point.filter(|(it, _)| it.ordinal == self.passed) {
                self.pass_point(service, point);
            } else if let Some(next) = next {
                self.passed = next;
                executed.extend(self.execute(service, next).then_some(next));
            } else {
                break;
            }
        }
        let (runs, passed) = (matches!(self.app, App::Runs(_)), self.passed);
        self.kept.take_if(|it| runs && passed >= it.finished);
        executed
    }

    fn execute(&mut self, service: &mut Service, ordinal: u64) -> bool {
        let (App::Runs(files), call) = (&mut self.app, service.call(ordinal)) else {
            return false;
        };
        let Kind::Write { is_fickle } = call.kind else {
            return true;
        };
        let is_compared = ordinal <= self.replayed && call.is_acknowledged != Some(false);
        if is_fickle && is_compared && !service.is_corrected {
            service.events.push(DIFFERS);
            self.snapshots.retain(|it| it.is_certified);
            self.app = App::Differs(ordinal);
            return false;
        }
        files.writes.push(ordinal);
        true
    }

    fn pass_point(&mut self, service: &mut Service, (place, cause): (RestartPlace, PointCause)) {
        let point = LastPoint::new(place.ordinal, place.time.0);
        let event = service.checks.found(self.last_point, place, cause);
        service.events.extend(event);
        self.last_point = point;
        self.finder.count_from(point);
        if let PointCause::Adoption(digest) = cause {
            self.adopt(service, Offer { point, digest });
        } else if let App::Runs(files) = &self.app {
            self.store(service, point, files.clone().capture(), false);
        }
    }

    fn adopt(&mut self, service: &mut Service, adopted: Offer) {
        let is_it = |it: &&Captured| it.digest == adopted.digest;
        let Some(content) = self.contents().find(is_it).cloned() else {
            self.app = App::Lacks(adopted);
            return;
        };
        let is_pinned = self.pinned.iter().any(|(_, it)| is_it(&it));
        if is_pinned && !self.staged.iter().any(|it| is_it(&it)) {
            service.events.push(FILES_PINNED);
        }
        self.app = App::Runs(Files::clone(&content.files));
        self.store(service, adopted.point, content, true);
    }

    fn store(
        &mut self,
        service: &mut Service,
        point: LastPoint,
        content: Captured,
        is_certified: bool,
    ) {
        service
            .checks
            .uses(point.ordinal(), Rc::clone(&content.files));
        self.snapshots.retain(|it| it.point != point);
        self.snapshots.push(Snapshot {
            point,
            content,
            is_certified,
        });
        self.snapshots
            .sort_by_key(|it| std::cmp::Reverse(it.point.ordinal()));
        let mut retention = DirectoryRetention::default();
        self.snapshots
            .retain(|it| retention.keeps(it.point.ordinal(), it.standing(), false));
    }

    fn certify(&mut self, service: &Service) {
        for snapshot in self.snapshots.iter_mut().filter(|it| !it.is_certified) {
            let (holders, certifiers) = count(&self.heard, snapshot.offer());
            snapshot.is_certified =
                holders + 1 >= service.quorum || certifiers >= service.weak_quorum;
        }
    }

    /// Fetches the adopted files, or a snapshot beyond the call that it cannot pass.
    fn repair(&mut self, service: &mut Service) {
        let needed = match self.app {
            App::Runs(_) => return,
            App::Differs(call) => call,
            App::Lacks(adopted) => match self.fetch(adopted.digest) {
                Some(content) => {
                    service.events.push(FILES_FETCHED);
                    self.store(service, adopted.point, content, true);
                    return self.rebuild(service);
                }
                None => adopted.point.ordinal(),
            },
        };
        let is_agreed = |it: Offer| count(&self.heard, it).0 >= service.weak_quorum;
        let offers = self.heard.values().flat_map(|it| &it.snapshots);
        let best = offers
            .map(|(offer, _)| *offer)
            .filter(|it| it.point.ordinal() >= needed)
            .filter(|it| is_agreed(*it) || self.approval == Some(Approval::Snapshot(*it)))
            .max_by_key(|it| it.point.ordinal());
        if let Some(best) = best
            && let Some(content) = self.fetch(best.digest)
        {
            let event = if is_agreed(best) {
                REPAIRED
            } else {
                TRUSTED_SNAPSHOT
            };
            service.events.push(event);
            self.store(service, best.point, content, false);
            self.rebuild(service);
        }
    }

    fn wish(&self, service: &Service, now: u64) -> Option<Wish> {
        let mut wisher = Wisher::default();
        wisher.last_point = self.last_point;
        wisher.last_call = self.finder.last_app_call();
        wisher.demanded = self.demanded;
        wisher.is_serving = self.is_serving();
        wisher.is_crash_safe = service.is_crash_safe;
        if let App::Differs(call) = self.app {
            wisher.differs_at = Some(call);
        }
        let heard = self.heard.values().flat_map(|it| &it.statements);
        wisher.wish(&heard.filter_map(Statement::wish).collect::<Vec<_>>(), now)
    }

    /// Rule 85: signs for the call after its certified ledger, and keeps the files until that is decided.
    fn sign_adoption(&mut self, service: &mut Service, after: u64) -> Option<Statement> {
        let (
            App::Differs(_),
            Some(Approval::Copy {
                digest,
                finished,
                accepts_loss,
            }),
        ) = (&self.app, self.approval)
        else {
            return None;
        };
        self.staged = self.fetch(digest);
        let content = self.staged.clone().filter(|_| finished <= after)?;
        if !accepts_loss && service.acknowledged_after(finished).any(|it| it <= after) {
            service.events.push(REFUSED);
            return None;
        }
        if !(self.pinned.iter()).any(|(call, it)| (*call, it.digest) == (after, digest)) {
            self.pinned.push((after, content));
        }
        Some(Statement::Adoption { digest, after })
    }

    /// Files that are here, or that a peer has. Their digest is checked, so any peer will do.
    fn fetch(&self, digest: Digest) -> Option<Captured> {
        let others = self.heard.values().flat_map(|it| &it.contents);
        let mut all = self.contents().chain(others);
        all.find(|it| it.digest == digest).cloned()
    }

    fn contents(&self) -> impl Iterator<Item = &Captured> {
        let snapshots = self.snapshots.iter().map(|it| &it.content);
        let pinned = self.pinned.iter().map(|(_, it)| it);
        let kept = self.kept.iter().map(|it| &it.content);
        snapshots.chain(pinned).chain(kept).chain(&self.staged)
    }
}

impl Snapshot {
    const fn offer(&self) -> Offer {
        Offer {
            point: self.point,
            digest: self.content.digest,
        }
    }

    const fn standing(&self) -> DirectoryStanding {
        if self.is_certified {
            DirectoryStanding::Certified
        } else {
            DirectoryStanding::Uncertified
        }
    }
}

/// How many peers have a snapshot, and how many of them call it certified.
fn count(heard: &BTreeMap<usize, Rc<Report>>, offer: Offer) -> (usize, usize) {
    let said = |report: &Rc<Report>| report.snapshots.iter().find(|it| it.0 == offer).copied();
    let all = heard.values().filter_map(said);
    (all.clone().count(), all.filter(|it| it.1).count())
}
