//! Runs with a `Directory` app: its members' reports, their requests for points, and its restarts.

use std::rc::Rc;

use byzantine_behavior::Feature;
use byzantine_consensus::{Event, Execution, Judgement, Outcome};

use super::World;
use crate::check::Violation;
use crate::directory::{
    Administrator, FAULTY_MEMBER, Liar, Replica, Report, Service, Standing, Statement,
};
use crate::fault::Fault;
use crate::node::{Node, wall_clock};
use crate::plan::{MILLISECOND, Plan};
use crate::random::Random;

/// How often some apps are restarted in a run at most, apart from the crashes of their machines.
const MOST_RESTARTS: usize = 3;

/// How often the service is paused in a run at most, and how many runs in a thousand have pauses.
const MOST_PAUSES: usize = 4;
const PAUSED_PER_MILLE: u32 = 500;

/// The same for recoveries, and how many batches one carries at most.
const MOST_RECOVERIES: usize = 3;
const RECOVERED_PER_MILLE: u32 = 500;
const MOST_CARRIED: u64 = 2;

/// A record has room for the cosignatures of so many members.
const MOST_SIGNERS: usize = 15;

/// How many restarts in a thousand kill the apps before they have saved their last write.
const KILLED_PER_MILLE: u32 = 250;

/// In how many runs of a thousand the administrator does nothing until the chaos has ended.
const UNATTENDED_PER_MILLE: u32 = 400;

/// How long a member waits for its request for a point before it makes another.
const RETRY: u64 = 600 * MILLISECOND;

/// How many members in a thousand an administrator's command reaches.
const REACHED_PER_MILLE: u32 = 850;

pub(super) struct Repairing {
    service: Service,
    /// By member. That of a liar is not used.
    replicas: Vec<Replica>,
    submits_at: Vec<u64>,
    liar: Liar,
    administrator: Administrator,
    is_unattended: bool,
    restarts_left: usize,
    pauses_left: usize,
    /// A stream of its own, so that a run without pauses does not depend on them.
    pause_random: Random,
    recoveries_left: usize,
}

impl Repairing {
    pub(super) fn of(plan: &Plan) -> Option<Box<Self>> {
        plan.faults.has(Fault::Directory).then(|| {
            let (mut service, members) = (Service::new(plan), plan.options.members);
            let mut pause_random = Random::new(plan.options.seed, "pauses");
            let has_pauses =
                Feature::PausePoints.is_in(plan.behavior) && pause_random.chance(PAUSED_PER_MILLE);
            let is_recovered =
                members <= MOST_SIGNERS && service.random.chance(RECOVERED_PER_MILLE);
            Box::new(Self {
                recoveries_left: if is_recovered { MOST_RECOVERIES } else { 0 },
                pauses_left: if has_pauses { MOST_PAUSES } else { 0 },
                pause_random,
                replicas: (0..members)
                    .map(|it| Replica::new(&mut service, it))
                    .collect(),
                submits_at: vec![0; members],
                liar: Liar::new(plan.liars.len()),
                administrator: Administrator::new(&mut service),
                is_unattended: service.random.chance(UNATTENDED_PER_MILLE),
                restarts_left: MOST_RESTARTS,
                service,
            })
        })
    }
}

impl World {
    /// A batch has run on the bank. A member whose files lack a call cannot know its response.
    pub(super) fn run_on_files(&mut self, slot: usize, ran: &Execution, outcomes: &mut [Outcome]) {
        let has_files = self.has_files(slot);
        let Some(state) = &mut self.repairing else {
            return;
        };
        let calls = state.service.note_batch(ran);
        if !has_files {
            return;
        }
        let lost = state.replicas[slot].run(&mut state.service, calls);
        for (item, outcome) in ran.items.iter().zip(outcomes) {
            if matches!(item.judgement, Judgement::Call(it) if lost.contains(&it)) {
                *outcome = None;
            }
        }
    }

    /// A process has ended; `power` when its machine did too.
    pub(super) fn keep_files(&mut self, slot: usize, power: bool) {
        let has_files = self.has_files(slot);
        if let Some(state) = self.repairing.as_mut().filter(|_| has_files) {
            let is_saved = !(power && state.service.random.chance(300));
            let certified = certified_calls(&self.places[slot].node);
            state.replicas[slot].crash(&mut state.service, certified, is_saved);
        }
    }

    /// One round of every member's tasks, of the liars' and of the administrator's.
    pub(super) fn tend_files(&mut self) -> Result<(), Violation> {
        let Some(mut state) = self.repairing.take() else {
            return Ok(());
        };
        state.service.note_log(self.log.borrow().sequences());
        self.pause_or_abort(&mut state);
        self.recover(&mut state);
        self.restart_apps(&mut state);
        let members = 0..state.replicas.len();
        let all = members
            .filter_map(|slot| self.standing(&mut state, slot))
            .collect::<Vec<_>>();
        self.gossip(&mut state, &all);
        if (!state.is_unattended || self.healed_at.is_some())
            && let Some(instruction) =
                (state.administrator).look(&mut state.service, &all, self.now)
        {
            self.trace.line(self.now, || format!("-- {instruction:?}"));
            for it in all.iter().filter(|it| !it.is_liar) {
                if state.service.random.chance(REACHED_PER_MILLE) {
                    state.replicas[it.member].obey(&mut state.service, instruction);
                }
            }
        }
        self.repairing = Some(state);
        self.watch_files()
    }

    /// Whether all healed and correct members serve from their files.
    pub(super) fn files_serve(&self) -> bool {
        self.repairing.as_ref().is_none_or(|state| {
            let mut whole = self.whole().into_iter();
            whole.all(|slot| state.replicas[slot].is_serving())
        })
    }

    pub(super) fn files_are_right(&mut self) -> Result<(), Violation> {
        self.watch_files()?;
        let Some(mut state) = self.repairing.take() else {
            return Ok(());
        };
        self.trace.count(Fault::Directory.name());
        if !self.plan.liars.is_empty() {
            self.trace.count(FAULTY_MEMBER);
        }
        let Repairing {
            service, replicas, ..
        } = &mut *state;
        service.note_log(self.log.borrow().sequences());
        for replica in replicas {
            replica.show_files(service);
        }
        let acknowledged = service.acknowledged_after(0).collect::<Vec<_>>();
        service.checks.files_are_right(&acknowledged)
    }

    fn watch_files(&mut self) -> Result<(), Violation> {
        let Some(state) = &mut self.repairing else {
            return Ok(());
        };
        for event in state.service.events.drain(..) {
            self.trace.count(event);
            self.trace.line(self.now, || format!("-- {event}"));
        }
        state.service.checks.verdict()
    }

    fn has_files(&self, slot: usize) -> bool {
        slot < self.plan.options.members && !self.is_liar(slot)
    }

    /// Rule 46: now and then during the chaos the service pauses, and soon the pause is aborted.
    fn pause_or_abort(&self, state: &mut Repairing) {
        let (is_paused, is_healed) = (state.service.is_paused(), self.healed_at.is_some());
        let is_due = if is_paused {
            is_healed || state.pause_random.chance(200)
        } else {
            !is_healed && state.pauses_left > 0 && state.pause_random.chance(150)
        };
        if is_due {
            state.service.pause_or_abort();
            let is_paused = state.service.is_paused();
            state.pauses_left -= usize::from(is_paused);
            (self.trace).line(self.now, || format!("-- paused: {is_paused}"));
        }
    }

    /// Rule 107: now and then during the chaos the service is recovered.
    fn recover(&self, state: &mut Repairing) {
        let random = &mut state.service.random;
        if self.healed_at.is_some() || state.recoveries_left == 0 || !random.chance(100) {
            return;
        }
        let carried = random.below(MOST_CARRIED + 1);
        if state.service.recover(carried) {
            state.recoveries_left -= 1;
            (self.trace).line(self.now, || format!("-- recovered, carrying {carried}"));
            for slot in (0..state.replicas.len()).filter(|it| self.has_files(*it)) {
                state.replicas[slot].restart(&mut state.service, true);
            }
        }
    }

    /// Now and then during the chaos, one app, f+1, all but one, or all are restarted.
    fn restart_apps(&self, state: &mut Repairing) {
        let (members, random) = (state.replicas.len(), &mut state.service.random);
        if self.healed_at.is_some() || state.restarts_left == 0 || !random.chance(50) {
            return;
        }
        state.restarts_left -= 1;
        let count = random.pick(&[1, 1, self.plan.faulty + 1, members - 1, members, members]);
        let is_saved = !random.chance(KILLED_PER_MILLE);
        for slot in random.distinct(count, members) {
            if self.has_files(slot) {
                (self.trace).line(self.now, || format!("-- the app of r{slot} is restarted"));
                state.replicas[slot].restart(&mut state.service, is_saved);
            }
        }
    }

    fn standing(&mut self, state: &mut Repairing, slot: usize) -> Option<Standing> {
        let place = Some(&self.places[slot]).filter(|it| it.node.is_up())?;
        let is_whole = !self.checks.impaired.contains(&place.node.machine);
        let is_liar = self.is_liar(slot);
        let (report, request) = match (is_liar, self.resting) {
            (true, true) => (Report::default(), None),
            (true, false) => (
                state.liar.report(&mut state.service),
                state.liar.request(&mut state.service),
            ),
            (false, _) => self.tend_member(state, slot),
        };
        if let Some(statements) = request {
            (self.trace).line(self.now, || format!("r{slot} requests {statements:?}"));
            let request = state.service.request(statements);
            self.input(slot, Event::Submitted(vec![request]));
        }
        Some(Standing {
            member: slot,
            report: Rc::new(report),
            is_liar,
            is_whole,
        })
    }

    fn tend_member(&self, state: &mut Repairing, slot: usize) -> (Report, Option<Vec<Statement>>) {
        let (node, service) = (&self.places[slot].node, &mut state.service);
        let now = service.paced(wall_clock(self.now, node.skew).max(node.ledger.time()));
        let replica = &mut state.replicas[slot];
        let report = replica.tend(service, certified_calls(node), now);
        state.liar.hear(slot, &report);
        let may_submit = self.now >= state.submits_at[slot] && service.random.chance(400);
        let request = may_submit
            .then(|| replica.request(service, &report))
            .flatten();
        if request.is_some() {
            state.submits_at[slot] = self.now + RETRY;
        }
        (report, request)
    }

    /// A report that does not arrive leaves the one before it in place.
    fn gossip(&self, state: &mut Repairing, all: &[Standing]) {
        for to in all.iter().filter(|it| !it.is_liar).map(|it| it.member) {
            let is_linked = |it: &&Standing| it.member != to && !self.network.is_cut(it.member, to);
            let linked = all.iter().filter(is_linked);
            let heard = &mut state.replicas[to].heard;
            heard.retain(|from, _| linked.clone().any(|it| it.member == *from));
            for from in linked.filter(|_| state.service.random.chance(700)) {
                heard.insert(from.member, Rc::clone(&from.report));
            }
        }
    }
}

fn certified_calls(node: &Node) -> u64 {
    node.ledger.calls_up_to(node.ledger.last())
}
