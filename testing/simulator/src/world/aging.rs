//! What a run with bounded ledgers needs within its few seconds: hours pass, clients retry old
//! keys, replicas prune their entries, and some fall behind the horizons.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_consensus::limits::KEY_GRACE;
use byzantine_consensus::{Event, Frame, Give, Sequence, Vote};
use byzantine_proof::TICK_MEMORY_MS;

use super::World;
use crate::check::{Violation, expires_in_time, judges_with_all_keys};
use crate::fault::Fault;
use crate::node::{Turn, wall_clock};
use crate::plan::{Plan, SECOND};
use crate::random::Random;

/// What is counted in every run with bounded ledgers.
pub const BOUNDED: &str = "bounded";

/// What must occur in those runs.
pub const AROUND_HORIZONS: [&str; 10] = [
    "entries pruned",
    "old key retried",
    "anchor adopted",
    "anchor adopted by a lagging replica",
    "anchor adopted after a reconfiguration",
    "false anchor",
    "late commits in a wait",
    "cut after pruning",
    "cut before an adoption",
    "cut after an adoption",
];

/// Both also happen after the healing, so both are limited.
const MOST_JUMPS: usize = 8;
const MOST_CUTS: usize = 3;

pub(super) struct Aging {
    pub(super) random: Random,
    /// A bit for each machine that keeps its history.
    keeping: u64,
    /// The length of the log at which the clocks jump next, and at which a machine goes away.
    jump_at: usize,
    absence_at: Option<usize>,
    wipes: bool,
    jumps_left: usize,
    cuts_left: usize,
    /// The COMMITs that were sent for each sequence, with the sender's place and configuration.
    commits: BTreeMap<Sequence, Vec<(usize, usize, Vote)>>,
}

impl Aging {
    pub(super) fn new(plan: &Plan) -> Self {
        let (mut random, allowed) = (
            Random::new(plan.options.seed, "aging"),
            plan.options.allowed,
        );
        let some = random.number() & random.number();
        let is_absent = random.chance(700) && allowed.has(Fault::Absence);
        Self {
            keeping: if random.chance(400) { some } else { 0 },
            jump_at: 2 + random.place(8),
            absence_at: is_absent.then(|| random.place(6)),
            wipes: random.chance(500) && allowed.has(Fault::BlankDisk),
            jumps_left: MOST_JUMPS,
            cuts_left: if allowed.has(Fault::Power) {
                MOST_CUTS
            } else {
                0
            },
            commits: BTreeMap::new(),
            random,
        }
    }

    /// Whether a machine's history is `Keep`.
    pub(super) const fn keeps(&self, slot: usize) -> bool {
        self.keeping >> (slot % 64) & 1 == 1
    }

    /// An administrator sets a machine's history to `Bounded`.
    pub(super) const fn bound(&mut self, slot: usize) {
        self.keeping &= !(1 << (slot % 64));
    }
}

impl World {
    /// One round, for as long as clients have requests.
    pub(super) fn age(&mut self) {
        if !self.plan.is_bounded || self.clients.unanswered() == 0 {
            return;
        }
        self.trace.count(BOUNDED);
        let retention = self.newest().plan.key_retention;
        self.clients.farthest_end = Some(retention + KEY_GRACE * 9 / 10);
        let length = self.log.borrow().sequences().len();
        if self.aging.jump_at <= length && self.aging.jumps_left > 0 {
            self.aging.jumps_left -= 1;
            self.aging.jump_at = length + 2 + self.aging.random.place(10);
            self.jump(retention);
            self.retry_old_keys();
        }
        let is_due = |at: &mut usize| *at <= length && self.healed_at.is_none();
        if self.aging.absence_at.take_if(is_due).is_some() {
            let slot = self.aging.random.place(self.places.len());
            self.break_recovery(Fault::Absence, slot);
        }
        let horizons = self.places.iter().filter_map(|it| it.node.ledger.anchor());
        if horizons.count() > self.plan.faulty + 1 && std::mem::take(&mut self.aging.wipes) {
            self.break_disk(Fault::BlankDisk);
        }
    }

    /// All clocks jump past the expiry of everything, or to just before a leaf is forgotten.
    fn jump(&mut self, retention: Duration) {
        let (clock, log) = (wall_clock(self.now, self.days), self.log.borrow());
        let leaves = log.sequences().iter().flat_map(|it| &it.answers);
        let mut ends: Vec<_> = leaves.map(|it| it.until).filter(|it| *it > clock).collect();
        drop(log);
        // Half of the jumps leave ticks remembered after everything else is forgotten.
        let outlasts_ticks = self.plan.has_ticks && self.aging.random.chance(500);
        let retention =
            retention.max(Duration::from_millis(TICK_MEMORY_MS) * u32::from(outlasts_ticks));
        let all = clock.after(retention + 2 * KEY_GRACE + Duration::from_secs(10));
        ends.push(all);
        let random = &mut self.aging.random;
        let to = if random.chance(600) {
            all
        } else {
            random.pick(&ends)
        };
        let passed = (to.0 - clock.0).saturating_sub(random.below(1000));
        self.trace.line(self.now, || format!("-- {passed} ms pass"));
        self.days += passed.cast_signed();
        self.move_clocks(passed.cast_signed());
    }

    fn retry_old_keys(&mut self) {
        for _ in 0..2 {
            let number = self.aging.random.place(self.clients.calls.len());
            let call = self.clients.calls.get(number);
            if call.is_some_and(|it| it.returned.is_some() && !it.unordered) {
                self.trace.count("old key retried");
                self.submit_somewhere(number, SECOND);
            }
        }
    }

    /// Rule 63, by each replica in its own time.
    pub(super) fn prune_entries(&mut self, slot: usize) -> Result<(), Violation> {
        let prunes = self.plan.is_bounded && self.places[slot].node.is_up();
        if !prunes || self.aging.keeps(slot) || self.aging.random.chance(300) {
            return Ok(());
        }
        let node = &mut self.places[slot].node;
        let chain = &self.stages[node.configuration()].chain;
        let Some(expiry) = node.ledger.prune_entries(chain) else {
            return Ok(());
        };
        let (id, horizon) = (node.id(), node.ledger.horizon());
        self.trace.count("entries pruned");
        self.trace
            .line(self.now, || format!("r{id} has its horizon at s{horizon}"));
        self.is_cut(slot, "cut after pruning", 20);
        expires_in_time(&self.log.borrow(), horizon, expiry)
    }

    /// Now and then a process ends at this point.
    pub(super) fn is_cut(&mut self, slot: usize, point: &'static str, per_mille: u32) -> bool {
        let is_cut = self.aging.cuts_left > 0 && self.aging.random.chance(per_mille);
        if is_cut {
            self.aging.cuts_left -= 1;
            self.trace.count(point);
            let power = self.aging.random.chance(500);
            self.crash(slot, power);
        }
        is_cut
    }

    /// Notes the COMMITs of a turn, and checks that it judged nothing without keys.
    pub(super) fn watch_horizon(&mut self, slot: usize, turn: &Turn) -> Result<(), Violation> {
        if !self.plan.is_bounded {
            return Ok(());
        }
        let node = &self.places[slot].node;
        for (_, frame) in turn.frames() {
            if let Frame::Commit(vote) = frame {
                let sent = self.aging.commits.entry(vote.sequence).or_default();
                sent.push((slot, node.configuration(), *vote));
            }
        }
        let core = node.replica().filter(|_| !node.is_suspended());
        core.map_or(Ok(()), |it| {
            judges_with_all_keys(&self.log.borrow(), node.ledger.horizon(), &it.standing())
        })
    }

    /// A replica that waits is behind its peers, so a batch commits there only by frames that were
    /// delayed for long. They arrive as soon as its core runs.
    pub(super) fn deliver_late_commits(&mut self, slot: usize) {
        let node = &self.places[slot].node;
        let (next, own) = (node.ledger.last().next(), node.id());
        if node.ledger.anchor_expiry() < Some(node.ledger.time()) {
            return;
        }
        let sent = self.aging.commits.get(&next).into_iter().flatten();
        let sent = sent.filter(|(_, of, _)| *of == node.configuration());
        let roster = &self.stage(slot).roster;
        let id = |sender: usize| roster.id_of(usize::from(self.places[sender].node.machine.0));
        let frames = sent.map(|(sender, _, vote)| (id(*sender), Frame::Commit(*vote)));
        let mut frames: Vec<_> = frames.filter(|(from, _)| *from != own).collect();
        let settled = self.log.borrow().at(next).cloned();
        let Some((settled, from)) = settled.zip(frames.last().map(|it| it.0)) else {
            return;
        };
        frames.push((from, Frame::Give(Give::Batch(settled.batch.clone()))));
        frames.push((from, Frame::Give(Give::Bodies(settled.requests.clone()))));
        self.trace.count("late commits in a wait");
        for (from, frame) in frames {
            self.input(slot, Event::Received { from, frame });
        }
    }
}
