//! The end of a run: everything answered, nothing moving, and the checkers of whole histories.

use byzantine_consensus::{Abstention, Replica, Standing};

use super::disturb::DAY;
use super::{HEALED_LIMIT, Happening, Report, TICKS, World};
use crate::check::{
    LoggedPoints, Violation, judged_rightly, linearizable, place_reads, rebuild, stands_at, witness,
};
use crate::fault::Fault;
use crate::node::{Node, wall_clock};
use crate::plan::{MILLISECOND, SECOND};
use crate::restart_points::RestartRule;
use crate::split::one_side_wins;

impl World {
    /// Of the replicas that were healed and are correct: everything is up to them.
    fn standings(&self) -> Vec<Standing> {
        let nodes = self.whole().into_iter().map(|slot| &self.places[slot].node);
        nodes
            .filter_map(|node| Some(node.replica()?.standing()))
            .collect()
    }

    pub(super) fn highest_view(&self) -> u64 {
        self.standings()
            .iter()
            .map(|at| at.view.0)
            .max()
            .unwrap_or(0)
    }

    /// Replicas that abstain still, though nothing is broken any more that f must excuse but
    /// their memory: those must come back. Where somebody lies nothing is said of them, for one
    /// liar who claims to be far ahead can keep an abstainer silent, as long as f allows both.
    fn abstainers(&self) -> Vec<usize> {
        if !self.plan.liars.is_empty() {
            return Vec::new();
        }
        let members = self.newest().roster.slots.iter().copied();
        members
            .filter(|slot| {
                let place = &self.places[*slot];
                let abstains = |it: &Replica| it.standing().abstention.is_some();
                let comes_back = self.is_correct(*slot) && !place.remains;
                comes_back && place.node.replica().is_some_and(abstains)
            })
            .collect()
    }

    /// Whether everything is answered and at rest; that must be so in time.
    pub(super) fn is_finished(&mut self) -> Result<bool, Violation> {
        let healed = self.healed_at.unwrap_or(self.now);
        let answered = self.clients.unanswered() == 0 && self.admin.sleeper.is_none();
        if self.now > healed + self.answers_take() {
            return Err(Violation::new("liveness", self.what_is_missing()));
        }
        Ok(answered && self.is_at_rest())
    }

    /// How long a healed quorum may take to answer all. Two clients whose messages take a quarter
    /// of a second each way ask one after the other: six times as many take six times as long.
    fn answers_take(&self) -> u64 {
        HEALED_LIMIT * self.plan.length()
    }

    fn is_at_rest(&self) -> bool {
        let rests = |at: &Standing| {
            at.waiting == 0 && !at.changing && [at.committed, at.executed] == [at.certified; 2]
        };
        // A look at every replica costs more than most events: first those that are quick to tell.
        let nodes = self.newest().roster.slots.iter();
        let nodes = nodes.map(|slot| &self.places[*slot].node);
        let mut waits = nodes.filter_map(|node| Some((node, node.replica()?)));
        let behind = |node: &Node| node.configuration() + 1 < self.stages.len();
        if !self.is_administered()
            || waits.any(|(node, replica)| {
                (behind(node) || !rests(&replica.standing()) || !node.submitted.is_empty())
                    && !self.checks.impaired.contains(&node.machine)
            })
        {
            return false;
        }
        let standings = self.standings();
        let Some(first) = standings.first() else {
            return false;
        };
        let alike = |at: &Standing| {
            (first.root, first.view, first.certified) == (at.root, at.view, at.certified)
        };
        // Before its first turn, a core may have entries from the journal that the ledger lacks.
        let has_turned = |slot: usize| self.places[slot].node.has_turned();
        self.whole().into_iter().all(has_turned)
            && (self.stages.len() == 1 || first.certified.0 > self.newest().chain.start())
            && standings.iter().all(|at| rests(at) && alike(at))
            && self.abstainers_follow(alike)
            && self.whole().into_iter().all(|slot| self.is_recovered(slot))
            && self.files_serve()
            && self.unrepaired().is_none()
    }

    /// A replica that abstains takes no part, and yet must be where the others are.
    fn abstainers_follow(&self, alike: impl Fn(&Standing) -> bool) -> bool {
        let mut replicas = self.abstainers().into_iter();
        replicas.all(|slot| {
            let replica = self.places[slot].node.replica();
            replica.is_some_and(|replica| alike(&replica.standing()))
        })
    }

    /// Whether an abstainer does not vote again yet. In some sizes it may wait for a view that too
    /// few others want: so long as they stay below it, so does it.
    fn waits_for_memory(&self) -> bool {
        let highest = self.highest_view();
        let plan = &self.newest().plan;
        let (n, f, q) = (plan.options.members, plan.faulty, plan.quorum());
        // The members that make it wait for a view, and it, are enough to bring that about.
        let enough = 2 * q + 1 - n - f + 1 >= q;
        self.abstainers().into_iter().any(|slot| {
            let replica = self.places[slot].node.replica();
            match replica.and_then(|it| it.standing().abstention) {
                Some(Abstention::Until { view, .. }) => view.0 <= highest || enough,
                Some(Abstention::Unbounded) => true,
                None => false,
            }
        })
    }

    /// A replica that lost its votes votes again, once nothing else is broken and there is work: an
    /// idle group keeps a primary that abstains, as it keeps one that is down.
    fn vote_again_in_the_end(&mut self) -> Result<(), Violation> {
        if self.abstainers().is_empty() {
            return Ok(());
        }
        self.trace.count("one more for abstainers");
        self.clients.want_one_more();
        self.at(MILLISECOND, Happening::Invoke(0));
        let limit = self.now + HEALED_LIMIT;
        while self.waits_for_memory() || self.clients.unanswered() > 0 {
            if !self.advance(limit)? {
                let silent = self.abstainers();
                let detail = format!("{silent:?} abstain for ever; {}", self.what_is_missing());
                return Err(Violation::new("votes-again", detail));
            }
        }
        self.come_to_rest()
    }

    fn what_is_missing(&self) -> String {
        let places: Vec<String> = (0..self.places.len())
            .map(|slot| self.state_of(slot))
            .collect();
        format!(
            "{} requests are unanswered; {}{}{}",
            self.clients.unanswered(),
            self.unrepaired()
                .map_or_else(String::new, |it| format!("{it}; ")),
            if self.files_serve() {
                ""
            } else {
                "an app lacks its files; "
            },
            places.join("; ")
        )
    }

    fn state_of(&self, slot: usize) -> String {
        let node = &self.places[slot].node;
        let Some(at) = node.replica().map(Replica::standing) else {
            return format!("m{} is down", node.machine);
        };
        let flags = [
            (at.changing, "?"),
            (at.sits_out, " sits out"),
            (at.abstention.is_some(), " abstains"),
            (!self.is_recovered(slot), " recovers"),
            (!self.is_correct(slot), " (faulty)"),
        ];
        let flags: String = flags.iter().filter(|it| it.0).map(|it| it.1).collect();
        format!(
            "r{} c{} v{}{flags} committed {} executed {} certified {} waiting {} own {}",
            node.id(),
            node.configuration(),
            at.view,
            at.committed,
            at.executed,
            at.certified,
            at.waiting,
            node.submitted.len()
        )
    }

    /// Everything was answered: views must come to an end, and the whole history be sound.
    pub(super) fn finish(&mut self) -> Result<(), Violation> {
        let answered_at = self.now;
        self.due_ticks_run()?;
        self.grow_quiet()?;
        self.vote_again_in_the_end()?;
        self.states_follow_from_ledgers()?;
        self.pages_are_right()?;
        self.log_is_sound()?;
        self.restart_points_agree()?;
        self.files_are_right()?;
        self.now = answered_at;
        Ok(())
    }

    fn states_follow_from_ledgers(&mut self) -> Result<(), Violation> {
        let whole = self.whole();
        let node = &self.places[self.random.pick(&whole)].node;
        let rebuilt = rebuild(&node.ledger, &node.role.members)?;
        let mut all = whole.into_iter().zip(self.standings());
        all.try_for_each(|(slot, at)| stands_at(self.places[slot].node.id(), &at, &rebuilt))
    }

    fn log_is_sound(&mut self) -> Result<(), Violation> {
        let log = self.log.borrow().sequences().to_vec();
        let ahead = DAY * i64::from(self.plan.faults.has(Fault::Ahead));
        self.checks
            .judged(&log, wall_clock(self.now, self.days + ahead).0)?;
        self.checks.ran_the_log(&log)?;
        for event in self.checks.calls_keep_time(&log)? {
            self.trace.count(event);
        }
        self.checks.follows_its_configurations(&log)?;
        self.checks.only_the_log_has_proofs(&log)?;
        log.iter()
            .try_for_each(|it| self.checks.outvotes_nobody(it))?;
        log.iter().try_for_each(|it| self.checks.has_quorums(it))?;
        let outcalls = self.outcalls_are_right()?;
        let (signed, ticks, expired) =
            judged_rightly(&log, &self.newest().chain, &self.clients.calls, outcalls)?;
        for event in ticks
            .fates
            .into_iter()
            .chain(expired)
            .chain(self.plan.has_ticks.then_some(TICKS))
        {
            self.trace.count(event);
        }
        if signed.genuine > 0 {
            self.trace.count(Fault::Signatures.name());
        }
        if signed.forged > 0 {
            self.trace.count("forgery ordered");
        }
        place_reads(&log, &mut self.clients.calls)?;
        let (bank, runs) = witness(&log, &self.clients.calls, self.checks.odd_apps)?;
        if runs.values().any(|places| places.len() > 1) {
            self.trace.count("ran anew");
        }
        if !self.checks.odd_apps {
            match linearizable(&self.clients.calls, &runs) {
                Some(judged) => judged?,
                None => self.trace.count("history too tangled"),
            }
        }
        if self.plan.faults.has(Fault::Split) && self.has_one_winner() {
            self.trace.count("split judged");
            one_side_wins(&log)?;
        }
        self.apps_agree(&bank)
    }

    fn restart_points_agree(&mut self) -> Result<(), Violation> {
        let Some(rule) = RestartRule::of(&self.plan) else {
            return Ok(());
        };
        let log = self.log.borrow().sequences().to_vec();
        let times = self.checks.call_times(&log);
        for slot in self.whole() {
            let Node {
                ledger,
                points,
                role,
                ..
            } = &mut self.places[slot].node;
            let points = points.as_mut().expect("every machine has the rule");
            points.follow(ledger, &role.members);
            LoggedPoints::of(&log, &times, rule).check(points.found())?;
        }
        let logged = LoggedPoints::of(&log, &times, rule);
        for (event, occurred) in [
            (Fault::IdlePoints.name(), logged.idle > 0),
            ("forced point", logged.forced > 0),
            ("point left due", logged.is_pending),
        ] {
            if occurred {
                self.trace.count(event);
            }
        }
        Ok(())
    }

    /// Whether n−f PROMISEs can contain f+1 of only one group of apps. A liar can join both.
    fn has_one_winner(&self) -> bool {
        self.plan.liars.is_empty()
            && self.plan.changes == 0
            && self.plan.options.members == 3 * self.plan.faulty + 1
    }

    /// Lets time pass until then.
    fn rest(&mut self, until: u64) -> Result<(), Violation> {
        while self.advance(until)? {}
        Ok(())
    }

    /// What was suspected before may still end a view or two, and liars' requests some more; then
    /// no view follows another.
    fn grow_quiet(&mut self) -> Result<(), Violation> {
        let quiet = 2 * self.plan.request_timeout + SECOND;
        let first = self.highest_view();
        for _ in 0..=2 * self.plan.options.members {
            let view = self.highest_view();
            self.rest(self.now + quiet)?;
            if self.highest_view() == view {
                return self.come_to_rest();
            }
            self.come_to_rest()?;
        }
        let last = self.highest_view();
        let detail = format!("views go on from {first} to {last}");
        Err(Violation::new("quiet", detail))
    }

    /// A liar's gateway may send requests for ever; once it stops, all must come to rest.
    pub(super) fn come_to_rest(&mut self) -> Result<(), Violation> {
        let limit = self.now + HEALED_LIMIT;
        self.resting = true;
        while !self.is_at_rest() {
            if !self.advance(limit)? {
                return Err(Violation::new("liveness", self.what_is_missing()));
            }
        }
        Ok(())
    }

    fn apps_agree(&self, bank: &crate::app::Bank) -> Result<(), Violation> {
        for slot in self.whole() {
            let node = &self.places[slot].node;
            let app = &node.executor.bank;
            if app.applied == bank.applied && app.balances != bank.balances {
                let detail = format!("the app of replica {} is not where it should be", node.id());
                return Err(Violation::new("state", detail));
            }
        }
        Ok(())
    }

    pub(super) fn report(self, violation: Option<Violation>) -> Report {
        if let Some(violation) = &violation {
            let (invariant, detail) = (violation.invariant, violation.detail.clone());
            self.trace
                .line(self.now, || format!("!! {invariant}: {detail}"));
        }
        let calls = self.clients.calls.iter();
        let returned = calls.filter_map(|call| call.returned.as_ref());
        let mut times: Vec<u64> = returned.map(|it| it.at).collect();
        times.sort_unstable();
        let answered = times.len();
        let middle = times.get(answered / 2).copied().unwrap_or(0);
        let busy = times.last().copied().unwrap_or(0) - middle;
        let healed = self.healed_at.unwrap_or(self.now);
        let views = self.highest_view().saturating_sub(self.view_at_healing);
        Report {
            violation,
            hash: self.trace.hash(),
            events: self.trace.events(),
            counts: self.trace.counts(),
            ended: self.now,
            healed_in: self.now.saturating_sub(healed),
            views,
            answered,
            busy,
        }
    }
}
