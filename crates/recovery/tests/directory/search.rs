//! The search, with an administrator who does what `byz status` and `byz recover --from-files` advise.
//!
//! Safety: unless a loss was accepted, a serving app has every acknowledged write, and no step takes
//! the last copy of one. Progress: whichever lie the faulty member keeps telling, the steps of correct
//! members and advised commands lead from every state to one in which all correct members serve.

use std::collections::HashMap;
use std::hash::Hash;
use std::rc::Rc;

use byzantine_recovery::directory::{Approval, Condition, Report, Statement};
use byzantine_recovery::{KeptCopy, choose_copy, needs_serving_files};
use byzantine_status::Remedy;

use crate::replica::{
    Call, FORGED, Files, Replay, Replica, Scenario, digest, files_of, snapshot_digest, writes,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lie {
    Silent,
    Starts,
    Serves,
    /// It serves, and has a forged snapshot.
    HasSnapshot,
    /// Its replay differs, and it has forged files.
    HasCopy,
    /// Its replay differs, and it has the files of the first write.
    Echoes,
}

const LIES: [Lie; 6] = [
    Lie::Silent,
    Lie::Starts,
    Lie::Serves,
    Lie::HasSnapshot,
    Lie::HasCopy,
    Lie::Echoes,
];

/// The lies under which a step counts as progress, as bits. None does for a fault.
type Lies = u8;

const ANY: Lies = (1 << LIES.len()) - 1;

#[derive(Debug, Default)]
pub(crate) struct Found {
    states: usize,
    steps: usize,
    pub(crate) adoptions: usize,
    /// Those that no administrator has approved.
    pub(crate) unaided: usize,
    pub(crate) stopped_apps: usize,
    pub(crate) choices: usize,
}

/// The members are interchangeable, so they are sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    log: usize,
    replicas: [usize; 3],
    accepts_loss: bool,
}

/// Numbers values, so that states are small.
struct Table<T> {
    values: Vec<T>,
    numbers: HashMap<T, usize>,
}

/// A member's successors, and the remedies that it reports at once and later, under each lie.
struct Local {
    steps: Vec<(usize, Lies)>,
    remedies: [[Option<Remedy>; 2]; LIES.len()],
    are_files_needed: Lies,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Snapshot,
    StopApps,
    /// With whether a loss is accepted.
    Approve(Approval, bool),
}

struct Search {
    scenario: Scenario,
    logs: Table<Vec<Call>>,
    replicas: Table<Replica>,
    states: Table<State>,
    /// By log and replica: the place of its report among the distinct ones.
    said: HashMap<(usize, usize), usize>,
    reports: Vec<Report>,
    locals: HashMap<[usize; 4], Rc<Local>>,
    /// For each state, those that lead to it.
    sources: Vec<Vec<(usize, Lies)>>,
    /// What the administrator does in the present state, and under which lies.
    orders: Vec<(Order, Lies)>,
    found: Found,
}

impl<T: Clone + Eq + Hash> Table<T> {
    fn new() -> Self {
        Self {
            values: Vec::new(),
            numbers: HashMap::new(),
        }
    }

    fn number(&mut self, value: T) -> usize {
        *self.numbers.entry(value).or_insert_with_key(|value| {
            self.values.push(value.clone());
            self.values.len() - 1
        })
    }
}

impl Lie {
    fn report(self, log: &[Call]) -> Option<Report> {
        let (mut report, end) = (Report::default(), log.len() as u64);
        let copy = |files| Some(KeptCopy::new(3, digest(files), end));
        (report.app, report.kept) = match self {
            Self::Silent => return None,
            Self::Starts => (Condition::Starting, None),
            Self::Serves | Self::HasSnapshot => (Condition::Serving, None),
            Self::HasCopy => (Condition::Differs, copy(FORGED)),
            Self::Echoes => (Condition::Differs, copy(1)),
        };
        report.newest = (self == Self::HasSnapshot).then(|| (end, snapshot_digest(FORGED, end)));
        Some(report)
    }
}

pub(crate) fn explore(scenario: Scenario) -> Found {
    let mut search = Search {
        scenario,
        logs: Table::new(),
        replicas: Table::new(),
        states: Table::new(),
        said: HashMap::new(),
        reports: Vec::new(),
        locals: HashMap::new(),
        sources: vec![Vec::new()],
        orders: Vec::new(),
        found: Found::default(),
    };
    let first = State {
        log: search.logs.number(Vec::new()),
        replicas: [search.replicas.number(Replica::new(scenario)); 3],
        accepts_loss: false,
    };
    search.states.number(first);
    while let Some(&state) = search.states.values.get(search.found.states) {
        search.faults(state);
        search.progress(state);
        search.found.states += 1;
    }
    search.require_progress();
    search.found
}

impl Search {
    fn log(&self, state: State) -> &[Call] {
        &self.logs.values[state.log]
    }

    fn members(&self, state: State) -> [&Replica; 3] {
        state.replicas.map(|it| &self.replicas.values[it])
    }

    fn holdings(&self, state: State) -> Files {
        self.members(state)
            .iter()
            .fold(0, |all, it| all | it.holdings())
    }

    /// `is_crash` excuses what only the memory of an app had.
    fn reach(&mut self, from: State, mut to: State, lies: Lies, is_crash: bool) {
        to.replicas.sort_unstable();
        let lost = self.holdings(from) & !self.holdings(to);
        let is_wrong = |(files, calls)| files != writes(self.log(to), calls);
        let is_wrong = self
            .members(to)
            .iter()
            .any(|it| it.state().is_some_and(is_wrong));
        let is_lost = lost != 0 && (self.scenario.is_crash_safe || !is_crash);
        assert!(
            to.accepts_loss || !(is_wrong || is_lost),
            "a write is lost:\n{}\n{}",
            self.history(self.found.states),
            self.shown(to)
        );
        let number = self.states.number(to);
        self.sources.resize_with(self.states.values.len(), Vec::new);
        self.sources[number].push((self.found.states, lies));
        self.found.steps += 1;
    }

    fn with_all(&mut self, state: State, change: impl Fn(&mut Replica)) -> State {
        let replicas = state.replicas.map(|it| {
            let mut replica = self.replicas.values[it].clone();
            change(&mut replica);
            let log = &self.logs.values[state.log];
            replica.do_duties(log, &replica.view(self.scenario, log, &[]));
            self.replicas.number(replica)
        });
        State { replicas, ..state }
    }

    fn with_call(&mut self, state: State, call: Call) -> State {
        let log = self.logs.number([self.log(state), &[call]].concat());
        self.with_all(State { log, ..state }, |_| {})
    }

    /// Crashes, and the writes of clients. With the faulty member, one correct app acknowledges a write,
    /// or two where that takes a quorum.
    fn faults(&mut self, state: State) {
        let (scenario, end) = (self.scenario, self.log(state).len() as u64);
        let is_current = |it: &&Replica| it.state().is_some_and(|it| it.1 == end);
        let current = self.members(state).into_iter().filter(is_current).count();
        let must_be_together = scenario.replay == Replay::Drops && self.holdings(state) != 0;
        let is_together = must_be_together && self.members(state).iter().any(|it| it.serves());
        if is_together {
            let crashed = self.with_all(state, |it| *it = it.crashed(scenario));
            self.reach(state, crashed, 0, true);
        }
        for place in (0..3).filter(|_| !is_together) {
            let (mut crashed, mut next) = (self.members(state)[place].crashed(scenario), state);
            crashed.do_duties(
                self.log(state),
                &crashed.view(scenario, self.log(state), &[]),
            );
            next.replicas[place] = self.replicas.number(crashed);
            self.reach(state, next, 0, true);
        }
        let is_open = writes(self.log(state), end).count_ones() < scenario.writes.into()
            && !matches!(self.log(state).last(), Some(Call::Adoption(_)));
        if is_open
            && current
                >= if scenario.replay == Replay::Drops {
                    3
                } else {
                    1 + usize::from(scenario.is_unaided)
                }
        {
            let next = self.with_call(state, Call::Write);
            let next = self.with_all(next, |it| it.write(scenario, end + 1));
            self.reach(state, next, 0, false);
        }
    }

    fn said(&mut self, state: State, place: usize) -> usize {
        let (key, scenario) = ((state.log, state.replicas[place]), self.scenario);
        if let Some(known) = self.said.get(&key) {
            return *known;
        }
        let replica = self.members(state)[place];
        let mut report = replica
            .member()
            .report(&replica.view(scenario, self.log(state), &[]));
        report.statement.take_if(|it| it.vote().is_some());
        let number = self.reports.iter().position(|it| *it == report);
        let number = number.unwrap_or_else(|| {
            self.reports.push(report);
            self.reports.len() - 1
        });
        *self.said.entry(key).or_insert(number)
    }

    fn local(&mut self, state: State, place: usize, said: [usize; 3]) -> Rc<Local> {
        let (one, other) = (said[(place + 1) % 3], said[(place + 2) % 3]);
        let key = [
            state.log,
            state.replicas[place],
            one.min(other),
            one.max(other),
        ];
        if let Some(known) = self.locals.get(&key) {
            return Rc::clone(known);
        }
        let (replica, log) = (self.members(state)[place].clone(), self.log(state).to_vec());
        let (mut steps, mut are_files_needed) = (HashMap::<usize, Lies>::new(), 0);
        let remedies = std::array::from_fn(|lie| {
            let correct = [one, other].map(|it| self.reports[it].clone());
            let peers: Vec<_> = correct.into_iter().chain(LIES[lie].report(&log)).collect();
            let next = replica.step(self.scenario, &log, &peers);
            if next != replica {
                *steps.entry(self.replicas.number(next)).or_default() |= 1 << lie;
            }
            let view = replica.view(self.scenario, &log, &peers);
            are_files_needed |= u8::from(replica.member().are_files_needed(&view)) << lie;
            [replica.member(), &replica.stalled()].map(|it| it.remedy(&view))
        });
        let mut steps = Vec::from_iter(steps);
        steps.sort_unstable();
        let local = Local {
            steps,
            remedies,
            are_files_needed,
        };
        Rc::clone(self.locals.entry(key).or_insert(Rc::new(local)))
    }

    fn progress(&mut self, state: State) {
        let said = [0, 1, 2].map(|place| self.said(state, place));
        let locals = [0, 1, 2].map(|place| self.local(state, place, said));
        for (place, local) in locals.iter().enumerate() {
            for (replica, lies) in &local.steps {
                let mut next = state;
                next.replicas[place] = *replica;
                self.reach(state, next, *lies, false);
            }
        }
        let reports = said.map(|it| self.reports[it].clone());
        let is_full = |it: &usize| self.members(state)[*it].is_disk_full;
        if (0..3)
            .filter(is_full)
            .any(|it| reports[it].app == Condition::Waiting)
        {
            let next = self.with_all(state, |it| it.is_disk_full = false);
            self.reach(state, next, ANY, false);
        }
        self.pause(state, &reports);
        // Nothing is adopted twice, since no write follows an adoption here.
        if matches!(self.log(state).last(), Some(Call::Adoption(_))) {
            return self.orders.clear();
        }
        let statements = reports.each_ref().map(|it| it.statement);
        for one in statements {
            let signers = statements.iter().filter(|it| **it == one).count();
            if let (Some(Statement::Adoption { digest, .. }), 2..) = (one, signers) {
                self.found.adoptions += 1;
                let is_unaided = self.members(state).iter().all(|own| own.approval.is_none());
                self.found.unaided += usize::from(is_unaided);
                let next = self.with_call(state, Call::Adoption(files_of(digest)));
                self.reach(state, next, if signers == 3 { ANY } else { 0 }, false);
            }
        }
        for lie in 0..LIES.len() {
            let at = |time: usize| {
                locals
                    .iter()
                    .filter_map(|it| it.remedies[lie][time])
                    .collect()
            };
            let mut advice = Vec::from([0, 1].map(|time| -> Vec<_> { at(time) }));
            advice.dedup();
            let is_needed = locals.iter().any(|it| it.are_files_needed & 1 << lie != 0);
            for remedies in advice {
                self.advise(state, (&reports, &remedies), lie, is_needed);
            }
        }
        while let Some((order, lies)) = self.orders.pop() {
            let next = self.obey(state, order);
            self.reach(state, next, lies, false);
        }
    }

    /// The steps of `--replica`. None counts as progress but the end of a request, since the command
    /// may die after any of them.
    fn pause(&mut self, state: State, reports: &[Report; 3]) {
        let paused = self.members(state).map(|it| it.pause.is_some());
        let is_first = self.log(state) == [Call::Write] && paused == [false; 3];
        if self.scenario.has_pause && is_first && self.members(state).iter().all(|it| it.serves()) {
            let next = self.with_all(state, |it| it.pause = Some(1));
            self.reach(state, next, 0, false);
        }
        if paused == [true; 3] && self.log(state).last() == Some(&Call::Write) {
            self.order(Order::Snapshot, 0);
        }
        let halted = reports.iter().filter(|it| it.app == Condition::Differs);
        let copies = halted
            .filter_map(|it| it.kept)
            .filter(|it| it.is_complete && it.is_saved);
        for copy in copies.filter(|_| paused == [true; 3]) {
            self.found.choices += 1;
            let approval = Approval::new(copy.digest, copy.finished, false);
            self.order(Order::Approve(approval, false), 0);
        }
        for place in (0..3).filter(|it| paused[*it]) {
            let (mut replica, mut next) = (self.members(state)[place].clone(), state);
            replica.pause = None;
            let log = self.log(state);
            replica.do_duties(log, &replica.view(self.scenario, log, &[]));
            next.replicas[place] = self.replicas.number(replica);
            self.reach(state, next, ANY, false);
        }
    }

    fn advise(
        &mut self,
        state: State,
        known: (&[Report; 3], &[Remedy]),
        lie: usize,
        is_needed: bool,
    ) {
        let ((reports, remedies), lies) = (known, 1 << lie);
        match Remedy::most_reported(remedies).map(|it| it.0) {
            Some(Remedy::Repair | Remedy::Snapshot)
                if self.log(state).last() == Some(&Call::Write) =>
            {
                self.order(Order::Snapshot, lies);
            }
            // Trust in the faulty member's snapshot is an accepted risk, so only a correct one's counts.
            Some(Remedy::TrustSnapshot) => {
                for (at, name) in reports.iter().filter_map(|it| it.newest) {
                    self.order(Order::Approve(Approval::new(name, at, false), false), lies);
                }
            }
            Some(Remedy::KeptFiles) => {
                let own = (0..).zip(reports).filter_map(|(replica, it)| {
                    let mut copy = it.kept?;
                    copy.replica = replica;
                    Some(copy)
                });
                let mut copies: Vec<KeptCopy> = own.collect();
                let claimed = LIES[lie].report(self.log(state)).and_then(|it| it.kept);
                // The second plan is that with `--without`.
                for claimed in [claimed, None] {
                    copies.retain(|it| it.replica < 3);
                    copies.extend(claimed);
                    self.plan(state, (reports, &copies), lies, is_needed);
                }
            }
            _ => {}
        }
    }

    fn plan(
        &mut self,
        state: State,
        known: (&[Report; 3], &[KeptCopy]),
        lies: Lies,
        is_needed: bool,
    ) {
        let (reports, copies) = known;
        let chosen = choose_copy(copies, 2);
        let halted = reports
            .iter()
            .filter(|it| it.app == Condition::Differs)
            .count();
        if is_needed && needs_serving_files(chosen.as_ref(), halted, 3) {
            return self.order(Order::StopApps, lies);
        }
        let has_shown = |it: &Report| it.app == Condition::Differs || it.kept.is_some();
        let Some(chosen) = chosen.filter(|it| !it.may_lose || reports.iter().all(has_shown)) else {
            return;
        };
        let files = files_of(chosen.digest);
        if chosen.may_lose && chosen.holders == [3] {
            // Whatever follows is excused.
            return;
        }
        let best = copies.iter().map(|it| files_of(it.digest) & !FORGED).max();
        assert_eq!(
            Some(files),
            best,
            "{copies:?}\n{}",
            self.history(self.found.states)
        );
        let is_held = |it: &&KeptCopy| chosen.holders.contains(&it.replica);
        let lacks = copies.iter().filter(is_held).any(|it| !it.is_complete);
        let approval = Approval::new(chosen.digest, chosen.finished, lacks);
        // A plan that trusts a correct member must lose nothing either.
        let loses = files != writes(self.log(state), self.log(state).len() as u64);
        self.order(Order::Approve(approval, chosen.may_lose && loses), lies);
    }

    fn order(&mut self, order: Order, lies: Lies) {
        match self.orders.iter_mut().find(|it| it.0 == order) {
            Some((_, known)) => *known |= lies,
            None => self.orders.push((order, lies)),
        }
    }

    fn obey(&mut self, state: State, order: Order) -> State {
        match order {
            // `byz status` names a full disk too.
            Order::Snapshot => {
                let freed = self.with_all(state, |it| it.is_disk_full = false);
                self.with_call(freed, Call::Point)
            }
            Order::StopApps => {
                self.found.stopped_apps += 1;
                let (scenario, log) = (self.scenario, self.log(state).to_vec());
                self.with_all(state, |it| it.ask(scenario, &log))
            }
            Order::Approve(approval, accepts_loss) => State {
                accepts_loss: accepts_loss || state.accepts_loss,
                ..self.with_all(state, |it| it.approval = Some(approval))
            },
        }
    }

    fn require_progress(&self) {
        let is_done = |state: &State| {
            let end = self.log(*state).len() as u64;
            let has_all = |it: &&Replica| it.state().is_some_and(|it| it.1 == end);
            if self.members(*state).iter().all(has_all) {
                ANY
            } else {
                0
            }
        };
        let mut ends: Vec<Lies> = self.states.values.iter().map(is_done).collect();
        let mut open: Vec<usize> = (0..ends.len()).filter(|it| ends[*it] != 0).collect();
        while let Some(state) = open.pop() {
            for (source, lies) in &self.sources[state] {
                let known = ends[*source] | (ends[state] & lies);
                if std::mem::replace(&mut ends[*source], known) != known {
                    open.push(*source);
                }
            }
        }
        if let Some(stuck) = ends.iter().position(|it| *it != ANY) {
            let lie = LIES[ends[stuck].trailing_ones() as usize];
            panic!("no advice helps beside {lie:?}:\n{}", self.history(stuck));
        }
    }

    fn shown(&self, state: State) -> String {
        let members = self.members(state).map(|it| format!("  {it:?}"));
        format!("{:?}\n{}", self.log(state), members.join("\n"))
    }

    /// The last states on a shortest way to one.
    fn history(&self, last: usize) -> String {
        let earlier = |it: &usize| (*it > 0).then(|| self.sources[*it][0].0);
        let way: Vec<usize> = std::iter::successors(Some(last), earlier).take(4).collect();
        let shown = way
            .iter()
            .rev()
            .map(|it| self.shown(self.states.values[*it]));
        shown.collect::<Vec<_>>().join("\n")
    }
}
