//! The administrators: they make the planned changes one after the other, and each tells its own
//! replica in its own time. Some changes are withdrawn, and some reach only a few replicas.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Event, Sequence};
use byzantine_proof::{Change, Handover, Switch};

use super::{Happening, NEVER, Place, World, replica_id};
use crate::adversary::AttackKind;
use crate::check::Violation;
use crate::plan::{MILLISECOND, Plan, SECOND, SnapshotBytes};
use crate::random::Random;
use crate::roster::{Edit, Roster, Unused};

/// The longest time until sidecars read their approvals again.
const POLL: u64 = 250 * MILLISECOND;

/// The successors of a paused configuration, as places in [`Administration::successors`].
const RESUME: usize = 0;
const ABORT: usize = 1;

/// What administrators have done, and still want to do.
pub(super) struct Administration {
    pub(super) random: Random,
    /// Changes that are still to be made. The end of a pause is not counted.
    left: usize,
    /// When the next one begins.
    next_at: u64,
    unused: Unused,
    /// All that were ever offered for the newest configuration.
    pub(super) successors: Vec<Successor>,
    campaign: Option<Campaign>,
    /// Whether a change may still be withdrawn in this configuration.
    may_withdraw: bool,
    liars_approve: bool,
    /// A member that is down until all changes are made.
    pub(super) sleeper: Option<usize>,
    /// Machines that were shut down for good.
    pub(super) retired: BTreeSet<usize>,
    /// In a pause, by machine: when its new version has loaded, and when it gives up.
    loading: BTreeMap<usize, (u64, u64)>,
}

/// A successor, and the machines that approved it at some time.
pub(super) struct Successor {
    pub(super) roster: Roster,
    pub(super) text: String,
    pub(super) approvers: BTreeSet<usize>,
    /// What it is counted as once it is certified.
    pub(super) name: &'static str,
}

/// The attempt to get one successor approved.
struct Campaign {
    successor: usize,
    /// When each machine is given the text.
    given_at: Vec<u64>,
    withdrawn_at: u64,
    /// What joining machines must have fetched before any member approves.
    catch_up: Sequence,
}

/// What can be certified, as it is counted.
pub const CHANGES: [&str; 9] = [
    "member replaced",
    "keys rotated",
    "group grown",
    "group shrunk",
    "HTTP settings changed",
    "paused",
    "resumed",
    "aborted",
    SCHEDULES_CHANGED,
];

const SCHEDULES_CHANGED: &str = "schedules changed";

/// What is also counted for a change of settings that raises the behavior version.
pub const ADOPTED: &str = "behavior version adopted";

impl Administration {
    pub(super) fn new(plan: &Plan, places: usize) -> Self {
        let mut random = Random::new(plan.options.seed, "administrators");
        let postpones = plan.attack == Some(AttackKind::PostponeSuccessor);
        let next_at = random.below(plan.chaos / if plan.is_bounded { 1 } else { 3 });
        Self {
            left: plan.changes,
            next_at: if plan.has_ticks || plan.has_outcalls {
                0
            } else {
                next_at
            },
            unused: Unused {
                slot: places,
                key: plan.options.members,
            },
            successors: Vec::new(),
            campaign: None,
            may_withdraw: true,
            liars_approve: random.chance(700) && !postpones,
            sleeper: None,
            retired: BTreeSet::new(),
            loading: BTreeMap::new(),
            random,
        }
    }

    /// Whether a machine is not to be started.
    pub(super) fn keeps_down(&self, slot: usize) -> bool {
        self.sleeper == Some(slot) || self.retired.contains(&slot)
    }

    fn offer(&mut self, roster: Roster, name: &'static str) {
        self.successors.push(Successor {
            text: roster.configuration.to_text(),
            roster,
            approvers: BTreeSet::new(),
            name,
        });
    }
}

impl World {
    pub(super) fn begin_administration(&mut self) {
        if self.plan.changes == 0 {
            return;
        }
        self.at(0, Happening::Administer);
        if self.checks.impaired.len() < self.plan.faulty && self.admin.random.chance(300) {
            let whole = self.whole();
            let slot = self.admin.random.pick(&whole);
            self.admin.sleeper = Some(slot);
            self.checks.impaired.insert(replica_id(slot));
            self.trace.count("sleeper");
        }
    }

    /// Whether every change was made, and the service is not paused.
    pub(super) fn is_administered(&self) -> bool {
        self.admin.left == 0 && self.newest().roster.configuration.switch().is_none()
    }

    /// One round of the administrators and of the sidecars' polling, and the next one planned.
    pub(super) fn administer(&mut self) -> Result<(), Violation> {
        let next = self.admin.random.between(POLL / 5, POLL);
        self.at(next, Happening::Administer);
        let now = self.now;
        if let Some(campaign) = self.admin.campaign.take_if(|it| it.withdrawn_at <= now) {
            self.trace.count("approval withdrawn");
            self.trace.line(now, || {
                format!("-- successor {} is withdrawn", campaign.successor)
            });
        }
        let paused = self.newest().roster.configuration.switch().is_some();
        let idle = self.admin.campaign.is_none() && !paused;
        if idle && self.admin.left > 0 && self.admin.next_at <= now {
            self.begin_campaign()?;
        }
        for slot in 0..self.places.len() {
            self.read_approval(slot);
            if self.admin.random.chance(300) {
                self.fetch_proof(slot);
            }
        }
        self.retire();
        self.wake_sleeper()
    }

    fn begin_campaign(&mut self) -> Result<(), Violation> {
        let (edit, name) = self.draw_edit();
        let (admin, roster) = (&mut self.admin, &self.stages[self.stages.len() - 1].roster);
        let next = roster.edited(edit, &mut admin.unused, &mut admin.random);
        let (successor, slots) = (admin.successors.len(), next.slots.clone());
        self.trace.line(self.now, || {
            format!("-- successor {successor}: {edit:?} {slots:?}")
        });
        admin.offer(next, name);
        let withdrawn = std::mem::take(&mut admin.may_withdraw) && admin.random.chance(250);
        let (reached, within) = (
            admin.random.pick(&[300, 700, 1000]),
            admin.random.pick(&[1, POLL]),
        );
        let given_at = |_| {
            let told = !withdrawn || admin.random.chance(reached);
            let at = self.now + admin.random.below(within);
            if told { at } else { NEVER }
        };
        let given_at = (0..admin.unused.slot).map(given_at).collect();
        let lasts = admin.random.between(POLL / 2, SECOND);
        admin.campaign = Some(Campaign {
            successor,
            given_at,
            withdrawn_at: if withdrawn { self.now + lasts } else { NEVER },
            catch_up: Sequence(self.log.borrow().sequences().len() as u64),
        });
        if let Some(switch) = self
            .proposed_switch()
            .filter(|_| self.plan.snapshots.is_some())
        {
            self.plan_switch(&switch);
        }
        while self.places.len() < self.admin.unused.slot {
            self.add_machine()?;
        }
        self.links_change(0);
        Ok(())
    }

    /// The switch for which a pause is proposed.
    pub(super) fn proposed_switch(&self) -> Option<Switch> {
        let next = &self.admin.successors[self.admin.campaign.as_ref()?.successor];
        next.roster.configuration.switch().cloned()
    }

    /// The administrators withdraw their proposal at their next round.
    pub(super) const fn withdraw(&mut self) {
        if let Some(campaign) = &mut self.admin.campaign {
            campaign.withdrawn_at = self.now;
        }
    }

    /// A group that has grown mostly shrinks again, and a broken member is often the one replaced.
    fn draw_edit(&mut self) -> (Edit, &'static str) {
        let lacks_outcalls = self.newest().chain.current().outcalls().is_none();
        if self.plan.has_outcalls && (lacks_outcalls || self.admin.random.chance(100)) {
            return (Edit::Outcalls, "relay key set");
        }
        let is_first = self.stages.len() == 1 + usize::from(self.plan.has_outcalls);
        if self.plan.has_ticks && (is_first || self.admin.random.chance(500)) {
            return (Edit::Schedules, SCHEDULES_CHANGED);
        }
        let (slots, whole) = (self.newest().roster.slots.clone(), self.whole());
        let latest = self.plan.lasting_behavior();
        let is_outdated = self.newest().chain.current().http().behavior < latest;
        let random = &mut self.admin.random;
        let broken = slots.iter().position(|slot| !whole.contains(slot));
        let replaced = broken.filter(|_| random.chance(400));
        let replaced = replaced.unwrap_or_else(|| random.place(slots.len()));
        let grown = slots.len() > self.plan.options.members;
        let pauses = self.plan.attack == Some(AttackKind::OrderInPause);
        let kind = match random.pick(&[0, 0, 1, 1, 2, 4, 5, 5, 5]) {
            _ if self.plan.adopts && is_outdated => 4,
            _ if pauses && random.chance(700) => 5,
            _ if self.plan.is_bounded && random.chance(300) => 4,
            kind if grown && (kind == 2 || random.chance(700)) => 3,
            kind => kind,
        };
        // No change may keep too few members, so a single provider is neither replaced nor restored.
        let kind = match kind {
            0 | 3 if self.plan.options.members == 1 => 1,
            kind => kind,
        };
        let handover = match self.plan.snapshots.map(|it| it.bytes) {
            None | Some(SnapshotBytes::Absent) => Handover::Replay,
            Some(_) => Handover::Snapshot,
        };
        let edits = [
            Edit::Replace(replaced),
            Edit::RotateKeys,
            Edit::Grow,
            Edit::Shrink,
            Edit::Http(self.plan.draw_retention(random), latest),
            Edit::Pause(handover),
        ];
        (edits[kind], CHANGES[kind])
    }

    /// A new machine knows only configuration 0, and has to fetch the proofs.
    fn add_machine(&mut self) -> Result<(), Violation> {
        let slot = self.places.len();
        let mut place = Place::new(self.new_node(slot));
        place.node.skew = self.common_skew();
        self.places.push(place);
        self.wakes.push(NEVER);
        self.start(slot)
    }

    /// A new configuration has begun somewhere.
    pub(super) fn plan_next_change(&mut self) {
        let (admin, roster) = (&mut self.admin, &self.stages[self.stages.len() - 1].roster);
        let ended_pause = self.stages[self.stages.len() - 2]
            .roster
            .configuration
            .switch();
        admin.left = admin
            .left
            .saturating_sub(usize::from(ended_pause.is_none()));
        let within = admin.random.pick(&[1, self.plan.chaos / 4]);
        admin.next_at = self.now + admin.random.below(within);
        (admin.campaign, admin.may_withdraw) = (None, true);
        admin.successors.clear();
        admin.loading.clear();
        if roster.configuration.switch().is_some() && self.plan.snapshots.is_none() {
            admin.offer(roster.changed(Change::Resume(None)), "resumed");
            admin.offer(roster.changed(Change::Abort), "aborted");
        }
        self.ask_soon();
    }

    /// One more request, so that changes happen under load however few requests a run has.
    fn ask_soon(&mut self) {
        self.clients.want_one_more();
        let client = self.admin.random.place(self.plan.clients);
        let delay = self.admin.random.below(POLL);
        self.at(delay, Happening::Invoke(client));
    }

    /// Tells the core of a member what its sidecar approves now, if that has changed.
    fn read_approval(&mut self, slot: usize) {
        let node = &self.places[slot].node;
        let current = node.configuration() + 1 == self.stages.len();
        let declines = self.is_liar(slot) && !self.admin.liars_approve;
        if !node.is_up() || !current || node.is_guest() || declines {
            return;
        }
        let machine = usize::from(node.machine.0);
        let approved = self.approval_in_pause(slot).or_else(|| self.approval(slot));
        if std::mem::replace(&mut self.places[slot].approves, approved) == approved {
            return;
        }
        let text = approved.map(|place| {
            let successor = &mut self.admin.successors[place];
            successor.approvers.insert(machine);
            successor.text.clone()
        });
        self.trace
            .line(self.now, || format!("m{machine} approves {approved:?}"));
        self.input(slot, Event::Approve(text));
        if self.admin.random.chance(300) {
            self.ask_soon();
        }
    }

    /// Rule 35: the administrator's text, once every machine that joins with it has caught up.
    fn approval(&self, slot: usize) -> Option<usize> {
        let campaign = self.admin.campaign.as_ref()?;
        let next = &self.admin.successors[campaign.successor].roster;
        let stays = |slot: &&usize| self.newest().roster.slots.contains(slot);
        let ready = next.slots.iter().filter(|it| !stays(it)).all(|joining| {
            let node = &self.places[*joining].node;
            node.configuration() + 1 == self.stages.len() && node.ledger.last() >= campaign.catch_up
        });
        let ready =
            ready && (next.configuration.switch().is_none() || self.switches.allows_pause());
        let goes_on = self.places[slot].approves == Some(campaign.successor);
        (campaign.given_at[slot] <= self.now && (ready || goes_on)).then_some(campaign.successor)
    }

    /// Rule 47: the new version once it has loaded, and the old one when the time is up.
    fn approval_in_pause(&mut self, slot: usize) -> Option<usize> {
        let longest = self.newest().roster.configuration.switch()?.max_pause_ms * MILLISECOND;
        let (now, random) = (self.now, &mut self.admin.random);
        let (loaded_at, given_up_at) = *self.admin.loading.entry(slot).or_insert_with(|| {
            let takes = random.pick(&[0, longest / 4, longest * 3 / 4, longest]);
            (now + takes, now + longest)
        });
        if self.plan.snapshots.is_some() {
            let change = self.end_of_pause(slot, given_up_at <= now)?;
            return Some(self.successor_with(change));
        }
        let loaded = (loaded_at <= now).then_some(RESUME);
        (given_up_at <= now).then_some(ABORT).or(loaded)
    }

    /// The place of the successor that ends the pause in this way.
    fn successor_with(&mut self, change: Change) -> usize {
        let name = if change == Change::Abort {
            "aborted"
        } else {
            "resumed"
        };
        let (next, admin) = (self.newest().roster.changed(change), &mut self.admin);
        let known = admin
            .successors
            .iter()
            .position(|it| it.roster.configuration == next.configuration);
        known.unwrap_or_else(|| {
            admin.offer(next, name);
            admin.successors.len() - 1
        })
    }

    /// Whether a member holds a successor that names a machine, and so lets it fetch the ledger.
    pub(super) fn admits(&self, member: usize, guest: usize) -> bool {
        let current = self.places[member].node.configuration() + 1 == self.stages.len();
        self.admin.campaign.as_ref().is_some_and(|campaign| {
            let next = &self.admin.successors[campaign.successor].roster;
            current && campaign.given_at[member] != NEVER && next.slots.contains(&guest)
        })
    }

    /// Rule 40: a removed member is shut down once its successor has certified something.
    fn retire(&mut self) {
        let newest = self.newest();
        if self.log.borrow().sequences().len() as u64 <= newest.chain.start() {
            return;
        }
        let offered = self.admin.successors.iter().map(|it| &it.roster);
        let needed = || offered.clone().chain([&newest.roster]);
        let is_needed = |slot: &usize| needed().any(|it| it.slots.contains(slot));
        let removed = (0..self.places.len()).filter(|it| !is_needed(it) && !self.is_liar(*it));
        for slot in removed.collect::<Vec<_>>() {
            if self.admin.retired.insert(slot) {
                self.crash(slot, false);
            }
        }
    }

    fn wake_sleeper(&mut self) -> Result<(), Violation> {
        let done = self.is_administered();
        let Some(slot) = self.admin.sleeper.take_if(|_| done) else {
            return Ok(());
        };
        self.checks.impaired.remove(&replica_id(slot));
        self.start(slot)?;
        self.links_change(0);
        Ok(())
    }
}
