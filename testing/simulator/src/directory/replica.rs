//! One correct member's app and disk. It only performs steps: the production [`Member`] decides on
//! them, the [`PointFinder`] places the points, and [`DirectoryRetention`] keeps the snapshots.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use byzantine_consensus::{Digest, Sequence, UnixMillis};
use byzantine_recovery::directory::{
    Approval, CheckStep, Comparison, Condition, CopyStep, Duty, Event, Held, Member, Obstacle,
    Seat, View,
};
use byzantine_recovery::{
    DirectoryRetention, DirectoryStanding, LastPoint, PointCause, PointFinder, Renewals,
    RestartPlace,
};

use super::{
    BEGINNING, CRASH_IN_PAUSE, Captured, DIFFERS, FAILED_WRITE, FILES_FETCHED, FILES_OFFERED,
    FILES_PINNED, Files, Instruction, Kept, Kind, Offer, PAUSE_REPEATED, POINT_REUSED, REFUSED,
    REPAIRED, RESUMED, Report, SIGNED_UNAIDED, Service, Statement, TRUSTED_SNAPSHOT,
};
use crate::world::replica_id;

#[derive(Debug)]
enum App {
    Runs(Files),
    /// It has halted at this call.
    Differs(u64),
    /// It has reached an adoption without the files.
    Lacks(Offer),
    /// It has stopped at this pause, and another version may have replaced its files.
    Paused(RestartPlace),
}

#[derive(Debug)]
struct Snapshot {
    point: RestartPlace,
    content: Captured,
    is_certified: bool,
}

#[derive(Debug)]
pub struct Replica {
    number: u8,
    member: Member,
    /// The newest first.
    snapshots: Vec<Snapshot>,
    kept: Option<Kept>,
    /// Whether the app has served from its files.
    has_served: bool,
    demanded: Option<u64>,
    approval: Option<Approval>,
    is_asked_for_files: bool,
    /// The approved copy, once it is here.
    staged: Option<Captured>,
    /// The files that it has signed for, each with the call before that adoption.
    pinned: Vec<(u64, Captured)>,
    app: App,
    finder: PointFinder,
    last_point: RestartPlace,
    /// The recoveries around the app's start there. Its key consists of the last one and that point's call.
    renewals: Renewals,
    /// The last call that it has passed, whether or not the app runs.
    passed: u64,
    /// The last call that it knows to have committed, and the last one in its ledger.
    known: u64,
    certified: u64,
    /// The last call of the present replay.
    replayed: u64,
    /// Its paced time.
    now: u64,
    /// The latest report of each member that it has a link to.
    pub heard: BTreeMap<usize, Rc<Report>>,
}

impl Replica {
    pub fn new(service: &mut Service, member: usize) -> Self {
        let mut replica = Self {
            number: replica_id(member).0,
            member: Member::new(service.is_crash_safe, true),
            snapshots: Vec::new(),
            kept: None,
            has_served: false,
            demanded: None,
            approval: None,
            is_asked_for_files: false,
            staged: None,
            pinned: Vec::new(),
            app: App::Runs(Files::default()),
            finder: PointFinder::new(service.schedule),
            last_point: BEGINNING,
            renewals: Renewals::default(),
            passed: 0,
            known: 0,
            certified: 0,
            replayed: 0,
            now: 0,
            heard: BTreeMap::new(),
        };
        replica.restart(service, true);
        replica
    }

    pub const fn is_serving(&self) -> bool {
        matches!(self.app, App::Runs(_)) && self.has_served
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
        self.restore(service, is_saved);
        self.replayed = self.replayed.max(self.known);
        self.advance(service);
    }

    /// Starts the app from the newest snapshot.
    fn restore(&mut self, service: &mut Service, is_saved: bool) {
        self.keep_files(service, is_saved);
        let newest = self.snapshots.first();
        if let App::Paused(pause) = self.app {
            let start = newest.map_or(0, |snapshot| snapshot.point.ordinal);
            service.checks.resumes(pause, start);
            let is_early = service.is_paused_at(pause);
            (service.events).push(if is_early { CRASH_IN_PAUSE } else { RESUMED });
        }
        let files = newest.map(|it| Rc::clone(&it.content.files));
        let files = files.unwrap_or_default();
        self.count_from(service, newest.map_or(BEGINNING, |it| it.point));
        self.passed = self.last_point.ordinal;
        self.app = App::Runs(Files::clone(&files));
        service.checks.uses(self.passed, files);
        self.member.observe(Event::Resumed);
        self.member.observe(Event::Started(self.passed));
        self.replayed = self.kept.as_ref().map_or(0, |it| it.finished);
    }

    fn count_from(&mut self, service: &Service, point: RestartPlace) {
        self.last_point = point;
        (self.finder).count_from(LastPoint::new(point.ordinal, point.time.0));
        self.renewals = Renewals::around(service.recoveries.chain(), point.sequence);
    }

    /// The process ends. The next one begins with a ledger that has so many calls.
    pub fn crash(&mut self, service: &mut Service, certified: u64, is_saved: bool) {
        self.heard.clear();
        (self.member, self.staged) = (Member::new(service.is_crash_safe, true), None);
        (self.known, self.certified) = (certified, certified);
        self.restart(service, is_saved);
    }

    pub fn obey(&mut self, service: &mut Service, instruction: Instruction) {
        match instruction {
            Instruction::Demand(call) => self.demanded = Some(call),
            Instruction::Approve(approval) => {
                service.checks.approves(approval.digest);
                self.approval = Some(approval);
            }
            Instruction::RequestFiles => self.is_asked_for_files = true,
            Instruction::Rebuild => self.restart(service, true),
        }
    }

    /// One round of its tasks, with so many calls in its certified ledger. `now` is paced.
    pub fn tend(&mut self, service: &mut Service, certified: u64, now: u64) -> Report {
        let passed = now.saturating_sub(std::mem::replace(&mut self.now, now));
        self.member.observe(Event::Elapsed(passed));
        (self.known, self.certified) = (self.known.max(certified), certified);
        self.advance(service);
        self.certify(service);
        self.repair(service);
        let decided = certified.min(self.passed);
        self.pinned.retain(|(after, _)| *after >= decided);
        self.do_duties(service);
        let view = self.view(service);
        match (self.member.endorsement(&view), &self.staged) {
            (Some(Err(Obstacle::Lacks(_))), _) => service.events.push(REFUSED),
            (Some(Ok(_)), Some(copy)) if self.approval.is_none() => {
                let due = service
                    .acknowledged_after(0)
                    .take_while(|it| *it <= certified)
                    .collect::<Vec<_>>();
                service.checks.signs_unaided(self.number, copy, &due);
                service.events.push(SIGNED_UNAIDED);
            }
            _ => {}
        }
        let (said, offer) = (self.member.report(&view), |it: &Snapshot| {
            (it.offer(), it.is_certified)
        });
        Report {
            kept: said.kept.and(self.kept.clone()),
            said,
            last_call: self.member.last_call(),
            are_files_needed: self.member.are_files_needed(&view),
            snapshots: self.snapshots.iter().map(offer).collect(),
            contents: self.contents().cloned().collect(),
        }
    }

    /// The statements that would make a point as the next call, if it has enough of them.
    pub fn request(&self, service: &Service, own: &Report) -> Option<Vec<Statement>> {
        let members = self.member.request(&self.view(service), &own.said)?;
        let report = |it: u8| self.heard.get(&it.into()).map_or(own, Rc::as_ref);
        members
            .into_iter()
            .map(|it| report(it).said.statement)
            .collect()
    }

    /// Shows the checker the files that its app has now.
    pub fn show_files(&self, service: &mut Service) {
        if let App::Runs(files) = &self.app {
            service.checks.uses(self.passed, Rc::new(files.clone()));
        }
    }

    fn view(&self, service: &Service) -> View {
        let mut view = View::default();
        let quorums = (service.weak_quorum, service.quorum);
        view.seat = Some(Seat::new(self.number, service.members - 1, quorums));
        let said = |(id, it): (&usize, &Rc<Report>)| (replica_id(*id).0, it.said.clone());
        view.peers = self.heard.iter().map(said).collect();
        view.app = match self.app {
            App::Differs(_) => Condition::Differs,
            _ if self.is_serving() => Condition::Serving,
            _ => Condition::Starting,
        };
        let judged = |it: &Kept| it.judged(service, self.number, self.certified);
        view.kept = self.kept.as_ref().map(judged);
        let newest = self.snapshots.first();
        view.offered = newest.map(|it| (it.point.ordinal, it.offer().name()));
        view.skips.restarted = view.offered.map_or(0, |it| it.0);
        let certified = self.snapshots.iter().find(|it| it.is_certified);
        view.certified = certified.map(|it| it.point.ordinal);
        view.staged = self.staged.as_ref().map(|it| it.digest);
        (view.demanded, view.approval) = (self.demanded, self.approval);
        view.is_asked_for_files = self.is_asked_for_files;
        view.tip = Some(RestartPlace::new(
            self.certified,
            Sequence(0),
            UnixMillis(0),
        ));
        (view.can_request, view.time) = (true, self.now);
        view.needs_vouchers = service.has_quorum_responses;
        view
    }

    /// Ends the app, and goes on until the member allows its files to be replaced.
    fn keep_files(&mut self, service: &mut Service, is_saved: bool) {
        let served = match &self.app {
            App::Runs(files) if std::mem::take(&mut self.has_served) => Some(files.clone()),
            _ => None,
        };
        let last_write = |it: &Files| is_saved.then(|| it.writes.last().copied().unwrap_or(0));
        let held = (served.as_ref()).map_or(Held::Unfinished, |it| Held::Served(last_write(it)));
        self.member.observe(Event::Stopped);
        loop {
            let view = self.view(service);
            let event = match self.member.before_replacing(held, &view) {
                CopyStep::Replace(_) => return,
                CopyStep::Verify => Event::Verified(view.offered.map(|it| it.0)),
                _ => {
                    let files = served.clone().expect("only served files are kept");
                    self.copy(service, files, is_saved);
                    Event::Copied(true)
                }
            };
            self.member.observe(event);
        }
    }

    /// Only here does it turn out that the app has failed its last write, so no snapshot lacks one.
    fn copy(&mut self, service: &mut Service, mut files: Files, is_saved: bool) {
        let last = files.writes.last().map(|it| service.call(*it));
        let has_failed = last.is_some_and(|it| it.is_acknowledged == Some(true))
            && service.random.chance(service.failed_per_mille);
        service.events.extend(has_failed.then_some(FAILED_WRITE));
        files.writes.pop_if(|_| has_failed || !is_saved);
        let content = files.capture();
        service.checks.keeps(self.number, content.digest);
        self.kept = Some(Kept {
            content,
            finished: self.passed,
            is_saved,
            has_failed,
        });
    }

    fn do_duties(&mut self, service: &mut Service) {
        if let Some(approved) = self.member.approved() {
            self.staged = self.fetch(approved);
        }
        if let Some((digest, _)) = self.member.trial() {
            self.member.observe(Event::Tried(digest, true));
        }
        let view = self.view(service);
        while let Some(duty) = self.member.duty(&view) {
            match duty {
                Duty::WithdrawApproval => self.approval = None,
                Duty::WithdrawRequest => self.is_asked_for_files = false,
                Duty::Check(after) => {
                    let first = service.acknowledged_after(after).next();
                    let first = first.filter(|it| *it <= self.certified);
                    self.member.observe(Event::Checked(first));
                }
                Duty::Promise(after) => {
                    self.pinned
                        .extend(self.staged.clone().map(|it| (after, it)));
                    self.member.observe(Event::Promised(self.staged.is_some()));
                }
                Duty::Unstage => self.staged = None,
            }
        }
        if self.member.may_resume(&view) {
            self.restart(service, true);
        } else if self.is_serving() && self.member.take_offer() {
            service.events.push(FILES_OFFERED);
            self.keep_files(service, true);
            self.halt(self.passed + 1);
        }
    }

    fn halt(&mut self, call: u64) {
        self.app = App::Differs(call);
        self.member.observe(Event::Halted(call));
    }

    /// Passes all known calls and their points, and returns the calls that the app has executed.
    fn advance(&mut self, service: &mut Service) -> Vec<u64> {
        let mut executed = Vec::new();
        loop {
            if matches!(self.app, App::Paused(pause) if !service.is_paused_at(pause)) {
                self.restore(service, true);
            }
            self.check_files(service);
            service.show_pauses(&mut self.finder, self.passed);
            let next = Some(self.passed + 1).filter(|it| *it <= self.known);
            if let Some(next) = next {
                self.finder.renew_after(self.renewals.next);
                service.show(&mut self.finder, next);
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
        let ordered = Event::Ordered(self.finder.last_point(), self.finder.last_app_call());
        self.member.observe(ordered);
        self.member.observe(Event::Committed(self.known));
        let kept = self.kept.as_ref().map(|it| it.finished);
        if matches!(self.app, App::Runs(_)) && kept <= Some(self.passed) {
            self.has_served = true;
            let certified = kept.and_then(|_| self.view(service).certified);
            if self.member.serve(kept, certified, false) {
                self.kept = None;
            }
        }
        executed
    }

    /// Rule 86. Here only a copy that an adoption has superseded can differ from its replay.
    fn check_files(&mut self, service: &Service) {
        let (App::Runs(files), Some(kept)) = (&self.app, &self.kept) else {
            return;
        };
        let compare_after = self.member.compare_after(Some(kept.judged(service, 0, 0)));
        if compare_after == Some(self.passed) {
            let is_equal = files.writes == kept.content.files.writes;
            if self.member.after_replaying(&self.view(service)) == CheckStep::Compare {
                self.member.observe(Event::Compared(if is_equal {
                    Comparison::Equal
                } else {
                    Comparison::OtherFiles
                }));
            }
            if !is_equal {
                self.halt(self.passed);
            }
        }
    }

    fn execute(&mut self, service: &mut Service, ordinal: u64) -> bool {
        let App::Runs(files) = &mut self.app else {
            return false;
        };
        (service.checks).executes(ordinal, self.last_point.ordinal, self.renewals.last);
        let call = service.call(ordinal);
        let Kind::Write { is_fickle } = call.kind else {
            return true;
        };
        let is_compared = ordinal <= self.replayed && call.is_acknowledged != Some(false);
        if is_fickle && is_compared && !service.is_corrected {
            service.events.push(DIFFERS);
            self.snapshots.retain(|it| it.is_certified);
            self.halt(ordinal);
            return false;
        }
        files.writes.push(ordinal);
        true
    }

    fn pass_point(&mut self, service: &mut Service, (point, cause): (RestartPlace, PointCause)) {
        if cause == PointCause::Recovery {
            service.checks.renews(point);
            if point.ordinal == self.last_point.ordinal {
                return self.start_anew(service, point.sequence);
            }
        }
        let events = service.checks.found(self.last_point, point, cause);
        service.events.extend(events);
        self.count_from(service, point);
        if let PointCause::Adoption(digest) = cause {
            self.adopt(service, Offer { point, digest });
        } else if let App::Runs(files) = &self.app {
            self.store(service, point, files.clone().capture(), false);
            if service.is_paused_at(point) {
                self.keep_files(service, true);
                self.app = App::Paused(point);
            } else if cause == PointCause::Pause && point.ordinal < self.replayed {
                service.events.push(PAUSE_REPEATED);
            }
        }
    }

    /// Rule 107: the app starts from the last point again, with the key for the calls after a sequence.
    fn start_anew(&mut self, service: &mut Service, passed: Sequence) {
        if matches!(self.app, App::Runs(_)) {
            let replayed = self.replayed;
            self.restore(service, true);
            self.replayed = self.replayed.max(replayed);
            service.events.push(POINT_REUSED);
        }
        self.finder.start_over();
        self.renewals = Renewals::around(service.recoveries.chain(), passed);
    }

    fn adopt(&mut self, service: &mut Service, adopted: Offer) {
        self.keep_files(service, true);
        self.member.observe(Event::Resumed);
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
        self.member.observe(Event::Started(self.passed));
        self.store(service, adopted.point, content, true);
    }

    fn store(
        &mut self,
        service: &mut Service,
        point: RestartPlace,
        content: Captured,
        is_certified: bool,
    ) {
        service
            .checks
            .uses(point.ordinal, Rc::clone(&content.files));
        self.snapshots.retain(|it| it.point != point);
        self.snapshots.push(Snapshot {
            point,
            content,
            is_certified,
        });
        self.snapshots
            .sort_by_key(|it| std::cmp::Reverse(it.point.ordinal));
        let mut retention = DirectoryRetention::default();
        self.snapshots
            .retain(|it| retention.keeps(it.point.ordinal, it.standing(), false));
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
            App::Runs(_) | App::Paused(_) => return,
            App::Differs(call) => call,
            App::Lacks(adopted) => match self.fetch(adopted.digest) {
                Some(content) => {
                    service.events.push(FILES_FETCHED);
                    self.store(service, adopted.point, content, true);
                    return self.restart(service, true);
                }
                None => adopted.point.ordinal,
            },
        };
        let is_agreed = |it: Offer| count(&self.heard, it).0 >= service.weak_quorum;
        let offers = self.heard.values().flat_map(|it| &it.snapshots);
        let best = offers
            .map(|(offer, _)| *offer)
            .filter(|it| it.point.ordinal >= needed)
            .filter(|it| is_agreed(*it) || self.member.approved() == Some(it.name()))
            .max_by_key(|it| it.point.ordinal);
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
            self.restart(service, true);
        }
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
