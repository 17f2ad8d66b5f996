//! Runs with pages that differ: the apps' responses, the members' reports, and what must hold of them.

use std::rc::Rc;

use byzantine_consensus::{Event, Execution, Frame, Judgement, Outcome, ReplicaId};
use byzantine_proof::LeafKind;

use super::{HEALED_LIMIT, Happening, World, replica_id};
use crate::app::Operation;
use crate::check::{Violation, WaitChecks};
use crate::fault::Fault;
use crate::node::wall_clock;
use crate::pages::{Liar, PAGES, PagePlan, Replica, Report, Service, State};
use crate::plan::{MILLISECOND, Plan};

/// How long a member waits for its request for a point before it makes another.
const RETRY: u64 = 600 * MILLISECOND;

/// After so many more requests, each with a restart point, an opposed app must have been repaired.
const MOST_ROUNDS: usize = 8;

pub(super) struct Differing {
    service: Service,
    /// By member. That of a liar is not used.
    replicas: Vec<Replica>,
    submits_at: Vec<u64>,
    liar: Liar,
    waits: WaitChecks,
    crashes_left: usize,
    is_calm: bool,
}

impl Differing {
    pub(super) fn of(plan: &Plan) -> Option<Box<Self>> {
        let (mut service, members) = (
            Service::new(plan, plan.pages.clone()?),
            plan.options.members,
        );
        Some(Box::new(Self {
            replicas: (0..members).map(|it| Replica::new(&service, it)).collect(),
            submits_at: vec![0; members],
            liar: Liar::new(&mut service.random),
            waits: WaitChecks::default(),
            crashes_left: service.plan.crashes,
            is_calm: PagePlan::is_calm(plan.faults),
            service,
        }))
    }

    /// The sidecars' time passes so many times as fast, so that a run spans some of their waits.
    fn pace(&self) -> u64 {
        match self.service.plan.state {
            State::Memory => 12,
            State::Directory | State::None => 4,
        }
    }

    /// Whether nothing stops an app but its own sidecar.
    const fn is_undisturbed(&self) -> bool {
        self.is_calm && self.service.plan.crashes == 0
    }

    fn repairs_by_itself(&self) -> bool {
        self.service.plan.state == State::Directory && self.service.order.is_crash_safe
    }
}

impl World {
    /// Runs the next batch on a member's pages. False if that must wait, and with it the bank.
    pub(super) fn run_pages(&mut self, slot: usize) -> bool {
        let (has_pages, node) = (self.has_pages(slot), &mut self.places[slot].node);
        let Some((state, batch)) = self.differing.as_mut().zip(node.executor.next_batch()) else {
            return true;
        };
        state.service.note_batch(&batch);
        state.service.note_log(self.log.borrow().sequences());
        let is_done =
            !has_pages || state.replicas[slot].run(&mut state.service, &batch, &node.ledger);
        node.executor.rebuild.is_waiting = !is_done;
        is_done
    }

    /// Adds what the pages show to the bank's outcomes. A liar takes the side of any correct member.
    pub(super) fn show_pages(&mut self, slot: usize, ran: &Execution, outcomes: &mut [Outcome]) {
        let Some(mut state) = self.differing.take() else {
            return;
        };
        let (has_pages, correct) = (self.has_pages(slot), self.with_pages());
        for (item, outcome) in ran.items.iter().zip(&mut *outcomes) {
            let Judgement::Call(call) = item.judgement else {
                continue;
            };
            let response = match Operation::of(&item.request) {
                _ if has_pages => state.replicas[slot].response(call),
                Some(Operation::Page(page)) => {
                    let side = state.replicas[state.service.random.pick(&correct)].data();
                    Some(Liar::respond(&mut state.service, page, call, side))
                }
                _ => Some(None),
            };
            match response {
                Some(Some(it)) => {
                    *outcome = Some(self.answers.write(item, LeafKind::App, it.content()));
                }
                Some(None) => {}
                None => *outcome = None,
            }
        }
        if has_pages {
            state.replicas[slot].ran(ran, ran.recorded.as_deref().unwrap_or(outcomes));
        }
        self.differing = Some(state);
    }

    /// How much longer than usual a member's app takes for its next batch.
    pub(super) fn lag_of_pages(&mut self, slot: usize) -> u64 {
        let state = self.differing.as_mut();
        let lagging = state.filter(|it| it.service.plan.slow == Some(slot));
        let lags = lagging.is_some_and(|it| it.service.random.chance(200));
        u64::from(lags) * self.plan.request_timeout / 2
    }

    /// A correct member sends a frame.
    pub(super) fn watch_result(&mut self, slot: usize, frame: &Frame) {
        if let Some(state) = &mut self.differing {
            state.waits.sent(slot, frame, self.now);
            if let Frame::Result(signed) = frame {
                state.replicas[slot].voted(&mut state.service, signed.body.sequence);
            }
        }
    }

    pub(super) fn hear_result(&mut self, slot: usize, from: ReplicaId, frame: &Frame) {
        let state = self.differing.as_mut();
        if let (Some(to), Frame::Result(signed)) =
            (state.and_then(|it| it.replicas.get_mut(slot)), frame)
            && signed.sender == from
        {
            to.hear_result(from.0, &signed.body);
        }
    }

    /// The ledger has changed while no process runs.
    pub(super) fn recount_pages(&mut self, slot: usize) {
        let (has_pages, ledger) = (self.has_pages(slot), &self.places[slot].node.ledger);
        if let Some(state) = self.differing.as_mut().filter(|_| has_pages) {
            state.replicas[slot].begin_after(ledger.calls_up_to(ledger.last()));
        }
    }

    /// A process has ended.
    pub(super) fn end_pages(&mut self, slot: usize) {
        let (has_pages, ledger) = (self.has_pages(slot), &self.places[slot].node.ledger);
        if let Some(state) = self.differing.as_mut().filter(|_| has_pages) {
            state.replicas[slot].crash(&mut state.service, ledger.calls_up_to(ledger.last()));
        }
    }

    /// One round of every member's tasks, and of the liars'.
    pub(super) fn tend_pages(&mut self) -> Result<(), Violation> {
        let Some(mut state) = self.differing.take() else {
            return Ok(());
        };
        state.service.note_log(self.log.borrow().sequences());
        self.crash_apps(&mut state);
        let mut running = self.with_pages();
        running.retain(|it| {
            self.places[*it].node.is_up() && self.places[*it].paused_until <= self.now
        });
        let tend = |slot: &usize| (*slot, Rc::new(self.tend_member_pages(&mut state, *slot)));
        let reports = running.iter().map(tend).collect::<Vec<_>>();
        self.exchange_reports(&mut state, &reports);
        let out = state.replicas.iter().filter(|it| it.is_out()).count();
        let is_spared = out + self.plan.quorum() <= state.replicas.len() || !state.is_undisturbed();
        self.differing = Some(state);
        self.watch_pages()?;
        Violation::unless(is_spared, "quorum", || {
            format!("{out} correct apps do not vote, although none has crashed")
        })
    }

    /// What must still happen to the apps. A repair needs q correct members that vote, and an agreed
    /// time that does not stand a day ahead.
    pub(super) fn unrepaired(&self) -> Option<String> {
        let (state, whole) = (self.differing.as_ref()?, self.whole());
        let votes = whole.iter().filter(|it| !state.replicas[**it].is_out());
        let can_repair = state.repairs_by_itself()
            && !self.plan.faults.has(Fault::Ahead)
            && votes.count() >= self.plan.quorum();
        whole.into_iter().find_map(|slot| {
            let replica = &state.replicas[slot];
            let what = match replica.is_out() {
                _ if replica.is_busy() => "starts or waits at a restart point",
                true if can_repair && state.service.plan.has_equal_data() => "stays muted",
                false if can_repair && replica.awaits_point() => "gets no restart point",
                _ => return None,
            };
            Some(format!("the app of r{slot} {what}"))
        })
    }

    pub(super) fn pages_are_right(&mut self) -> Result<(), Violation> {
        self.files_merge()?;
        self.watch_pages()?;
        let Some(state) = &self.differing else {
            return Ok(());
        };
        self.trace.count(PAGES);
        let Service { plan, values, .. } = &state.service;
        if plan.state == State::Directory {
            let files = state.replicas.iter().flat_map(Replica::all_files);
            values.writes_are_kept(&files.collect::<Vec<_>>())?;
        }
        if !state.is_calm {
            return Ok(());
        }
        let are_reliable =
            plan.pages.is_empty() && plan.skips_per_mille == 0 && state.service.idle.is_empty();
        (state.waits).innocents_are_answered(
            self.log.borrow().sequences(),
            &self.plan,
            are_reliable,
        )
    }

    /// While clients send requests, an opposed app gets the files of f+1 vouchers that outnumber it.
    fn files_merge(&mut self) -> Result<(), Violation> {
        for _ in 0..MOST_ROUNDS {
            if self.outnumbered().is_none() {
                return Ok(());
            }
            self.clients.want_one_more();
            self.at(MILLISECOND, Happening::Invoke(0));
            let limit = self.now + HEALED_LIMIT;
            while self.clients.unanswered() > 0 && self.advance(limit)? {}
            self.come_to_rest()?;
        }
        self.outnumbered().map_or(Ok(()), |slot| {
            let detail = format!("replica {slot} never gets the files of f+1 vouchers");
            Err(Violation::new("merge", detail))
        })
    }

    fn outnumbered(&self) -> Option<usize> {
        let state = self
            .differing
            .as_ref()
            .filter(|_| self.plan.liars.is_empty());
        let all = &state
            .filter(|it| it.is_undisturbed() && it.repairs_by_itself())?
            .replicas;
        let holders = |of: usize| all.iter().filter(move |it| it.data() == all[of].data());
        let is_vouched = |of: usize| {
            holders(of).filter(|it| it.differences().vouches()).count() > self.plan.faulty
        };
        let best = (0..all.len()).max_by_key(|it| holders(*it).count());
        let most = holders(best.filter(|it| is_vouched(*it))?).count();
        (0..all.len())
            .find(|it| all[*it].differences().opposed().is_some() && holders(*it).count() < most)
    }

    fn watch_pages(&mut self) -> Result<(), Violation> {
        let Some(state) = &mut self.differing else {
            return Ok(());
        };
        state.service.note_log(self.log.borrow().sequences());
        for (member, event) in state.service.events.drain(..) {
            self.trace.count(event);
            self.trace.line(self.now, || format!("r{member}: {event}"));
        }
        state.service.verdict()
    }

    fn has_pages(&self, slot: usize) -> bool {
        slot < self.plan.options.members && !self.is_liar(slot)
    }

    fn with_pages(&self) -> Vec<usize> {
        let members = 0..self.plan.options.members;
        members.filter(|it| self.has_pages(*it)).collect()
    }

    /// Now and then during the chaos, one app crashes, or f+1, or all; and a halted one starts again.
    fn crash_apps(&self, state: &mut Differing) {
        let is_restless = self.healed_at.is_none() && !state.is_undisturbed();
        for replica in &mut state.replicas {
            if is_restless
                && replica.is_out()
                && !replica.is_busy()
                && state.service.random.chance(40)
            {
                replica.stop_app(&mut state.service);
            }
        }
        let (members, random) = (state.replicas.len(), &mut state.service.random);
        if self.healed_at.is_some() || state.crashes_left == 0 || !random.chance(50) {
            return;
        }
        state.crashes_left -= 1;
        let count = random.pick(&[1, 1, 1, 1, self.plan.faulty + 1, members]);
        for slot in random.distinct(count, members) {
            if self.has_pages(slot) {
                (self.trace).line(self.now, || format!("-- the app of r{slot} crashes"));
                state.replicas[slot].stop_app(&mut state.service);
            }
        }
    }

    fn tend_member_pages(&mut self, state: &mut Differing, slot: usize) -> Report {
        let (now, node) = (
            self.now * state.pace() / MILLISECOND,
            &mut self.places[slot].node,
        );
        let (service, replica) = (&mut state.service, &mut state.replicas[slot]);
        let time = now.saturating_add_signed(node.skew);
        let mut report = replica.tend(service, &node.ledger, (now, time));
        node.idle = replica.idle_peers().map(replica_id).collect();
        node.executor.rebuild.is_waiting = false;
        if service.plan.state == State::Directory {
            let time = wall_clock(self.now, node.skew).max(node.ledger.time());
            let request;
            (report.said, request) = replica.vote_for_point(service, service.order.paced(time));
            let may_submit = self.now >= state.submits_at[slot] && service.random.chance(400);
            if let Some(statements) = request.filter(|_| may_submit) {
                (self.trace).line(self.now, || format!("r{slot} requests {statements:?}"));
                state.submits_at[slot] = self.now + RETRY;
                self.input(
                    slot,
                    Event::Submitted(vec![service.order.request(statements)]),
                );
            }
        }
        self.start_app(slot);
        report
    }

    /// A report that does not arrive leaves the one before it in place, until that expires.
    fn exchange_reports(&self, state: &mut Differing, reports: &[(usize, Rc<Report>)]) {
        let holdings = reports.iter().flat_map(|it| &it.1.holdings).copied();
        let holdings = holdings.collect::<Vec<_>>();
        let arrives_per_mille = if state.is_calm { 1000 } else { 700 };
        for (to, _) in reports {
            let lie = |from: &usize| {
                let report = state
                    .liar
                    .report(&mut state.service, (*from, *to), &holdings);
                (*from, Rc::new(report))
            };
            let lies = self.plan.liars.iter().map(lie).collect::<Vec<_>>();
            for (from, report) in reports.iter().chain(&lies) {
                let is_linked = from != to && !self.network.is_cut(*from, *to);
                if is_linked && state.service.random.chance(arrives_per_mille) {
                    state.replicas[*to].hear(*from, Rc::clone(report));
                }
            }
        }
    }
}
