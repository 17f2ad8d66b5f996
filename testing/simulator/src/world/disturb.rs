//! The nemesis: now and then it breaks something, within what the plan and f allow.

use byzantine_consensus::Event;

use super::{Happening, SILENCE, World};
use crate::check::Violation;
use crate::executor::{Accident, Oddness};
use crate::fault::Fault;
use crate::network::Sieve;
use crate::node::Fuse;
use crate::plan::{MILLISECOND, SECOND};
use crate::random::Random;
use crate::split::Side;

/// In milliseconds.
pub(super) const DAY: i64 = 86_400_000;

/// Faults that strike at a moment, rather than frame by frame.
const STRIKING: [Fault; 28] = [
    Fault::Call,
    Fault::LostSync,
    Fault::PowerThenKill,
    Fault::Shutdown,
    Fault::Ahead,
    Fault::Partition,
    Fault::OneWay,
    Fault::Kill,
    Fault::Power,
    Fault::Blackout,
    Fault::DiskError,
    Fault::FlippedBit,
    Fault::Misdirected,
    Fault::BlankDisk,
    Fault::Rollback,
    Fault::Leap,
    Fault::Pause,
    Fault::AppBefore,
    Fault::AppAfter,
    Fault::AppRecorded,
    Fault::Twin,
    Fault::Sieve,
    Fault::DaysPass,
    Fault::RefusedRestore,
    Fault::SnapshotCrash,
    Fault::CorruptSnapshot,
    Fault::Divergence,
    Fault::Absence,
];

/// Faults that are there all the time.
const FROM_THE_START: [Fault; 6] = [
    Fault::Reorder,
    Fault::SlowApp,
    Fault::Liar,
    Fault::Mutation,
    Fault::KeyReuse,
    Fault::Snapshots,
];

impl World {
    /// What is broken from the start.
    pub(super) fn begin_faults(&mut self) {
        let members = self.plan.options.members;
        if self.plan.faults.has(Fault::Skew) {
            self.trace.count(Fault::Skew.name());
            for slot in 0..members {
                let most = self.plan.clock_bound / MILLISECOND / 2;
                let drawn = self.random.below(2 * most + 1);
                let skew = i64::try_from(drawn).unwrap_or(0) - i64::try_from(most).unwrap_or(0);
                self.places[slot].skew = skew;
                self.places[slot].node.skew = skew;
            }
        }
        if self.plan.faults.has(Fault::OddApp) {
            self.begin_odd_apps();
        }
        if self.plan.faults.has(Fault::Split) {
            self.split_apps();
        }
        for fault in FROM_THE_START {
            if self.plan.faults.has(fault) {
                self.trace.count(fault.name());
            }
        }
    }

    fn begin_odd_apps(&mut self) {
        self.trace.count(Fault::OddApp.name());
        self.checks.odd_apps = true;
        let mut random = Random::new(self.plan.options.seed, "odd apps");
        let manner = random.below(3);
        for (slot, place) in (0..).zip(&mut self.places) {
            let oddness = match manner {
                0 => Some(Oddness::Alone(slot)),
                // Only some of them are odd.
                1 => random.chance(400).then_some(Oddness::Alone(slot)),
                _ => Some(Oddness::OfThree(slot)),
            };
            place.node.executor.oddness = oddness;
        }
    }

    fn split_apps(&mut self) {
        self.trace.count(Fault::Split.name());
        self.checks.odd_apps = true;
        for (slot, place) in (0..).zip(&mut self.places) {
            place.node.executor.oddness = Some(Oddness::Split(Side::new(slot % 2)));
        }
    }

    /// A replica whose disk may be broken: one that is already, or one more while f allows.
    fn victim(&mut self) -> Option<usize> {
        let members = self.newest().roster.slots.iter().copied();
        let impaired: Vec<usize> = members
            .filter(|slot| {
                self.checks
                    .impaired
                    .contains(&self.places[*slot].node.machine)
            })
            .filter(|slot| !self.plan.liars.contains(slot) && !self.admin.keeps_down(*slot))
            .filter(|slot| !self.excused.contains(slot))
            .collect();
        let spare = self.checks.impaired.len() < self.plan.faulty;
        if spare && (impaired.is_empty() || self.random.chance(300)) {
            let whole = self.whole();
            let slot = whole[self.random.place(whole.len())];
            self.checks.impaired.insert(self.places[slot].node.machine);
            return Some(slot);
        }
        (!impaired.is_empty()).then(|| impaired[self.random.place(impaired.len())])
    }

    /// Members of the newest configuration that f does not need to excuse.
    pub(super) fn whole(&self) -> Vec<usize> {
        let members = self.newest().roster.slots.iter().copied();
        members
            .filter(|slot| {
                !self
                    .checks
                    .impaired
                    .contains(&self.places[*slot].node.machine)
            })
            .collect()
    }

    /// One disturbance, and the next one planned.
    pub(super) fn disturb(&mut self) {
        if self.healed_at.is_some() {
            return;
        }
        let next = self.random.between(1, 2 * self.plan.disturbance);
        self.at(next, Happening::Disturb);
        if self.random.chance(300) {
            self.mend();
        }
        let present: Vec<Fault> = STRIKING
            .into_iter()
            .filter(|fault| self.plan.faults.has(*fault))
            .collect();
        if present.is_empty() {
            return;
        }
        let fault = self.random.pick(&present);
        self.strike(fault);
    }

    /// Damage needs room among the f, which a disturbance seldom finds. So each tick tries too.
    pub(super) fn damage_now_and_then(&mut self) {
        let fault = self
            .random
            .pick(&[Fault::CorruptSnapshot, Fault::Divergence]);
        let is_possible = self.healed_at.is_none()
            && self.plan.faults.has(fault)
            && self.checks.impaired.len() < self.plan.faulty
            && self.checks.most_pruned.0 > 0;
        if is_possible && self.random.chance(100) {
            self.strike(fault);
        }
    }

    fn strike(&mut self, fault: Fault) {
        let slot = self.random.place(self.places.len());
        self.trace
            .line(self.now, || format!("-- {} (r{slot})", fault.name()));
        match fault {
            Fault::FlippedBit | Fault::Misdirected | Fault::BlankDisk | Fault::Rollback => {
                return self.break_disk(fault);
            }
            Fault::Partition | Fault::OneWay | Fault::Twin | Fault::Sieve => {
                self.break_network(fault, slot);
            }
            _ if Fault::OF_SNAPSHOTS.contains(&fault) => {
                if self.plan.snapshots.is_none() || !self.break_recovery(fault, slot) {
                    return;
                }
            }
            Fault::Blackout => (0..self.places.len()).for_each(|slot| self.crash(slot, true)),
            Fault::DaysPass => {
                let passed = self.random.pick(&[595_000, 661_000, DAY + 601_000]);
                self.days += passed;
                self.move_clocks(passed);
            }
            Fault::Ahead => {
                self.ahead = !self.ahead;
                self.move_clocks(if self.ahead { DAY } else { -DAY });
            }
            _ => self.break_machine(fault, slot),
        }
        self.trace.count(fault.name());
    }

    fn break_network(&mut self, fault: Fault, slot: usize) {
        // A twin is cut off only with its side, unless machines have joined after it.
        let joined = self.places.len() > self.sides.len() + 1;
        let members = if joined {
            self.places.len()
        } else {
            self.sides.len()
        };
        match fault {
            Fault::Partition => {
                let size = self.random.place(members - 1) + 1;
                self.network.part(&self.random.distinct(size, members));
            }
            Fault::OneWay => self.network.set_cut(slot, self.random.place(members), true),
            Fault::Twin => self.sides.fill_with(|| self.random.chance(500)),
            _ => {
                let sieve = Sieve::draw(&mut self.random, members);
                self.trace.line(self.now, || sieve.to_string());
                self.network.hold_up(sieve);
            }
        }
        self.links_change(SILENCE);
    }

    fn break_machine(&mut self, fault: Fault, slot: usize) {
        let (place, random) = (&mut self.places[slot], &mut self.random);
        match fault {
            Fault::Kill | Fault::Power | Fault::PowerThenKill => {
                place.doomed = fault == Fault::PowerThenKill;
                self.crash(slot, fault != Fault::Kill);
            }
            Fault::Shutdown => {
                self.input(slot, Event::ShuttingDown);
                self.kill_soon(slot);
            }
            Fault::Call => place.node.fuse = Some(Fuse::Call(random.below(60))),
            Fault::LostSync => place.node.fuse = Some(Fuse::Sync(random.below(6))),
            Fault::DiskError => place
                .node
                .disk
                .set_fuse(u32::try_from(random.below(30)).ok()),
            Fault::Leap => place.node.skew += random.below(20_000).cast_signed() - 10_000,
            Fault::Pause => {
                place.paused_until = self.now + random.between(10 * MILLISECOND, 3 * SECOND);
            }
            point => {
                place.accident = Some(Accident {
                    item: random.place(2),
                    point,
                });
            }
        }
    }

    pub(super) fn kill_soon(&mut self, slot: usize) {
        let instance = self.places[slot].node.instance;
        let delay = self.random.pick(&[0, 1, 10, 200]) * MILLISECOND;
        self.at(delay, Happening::Kill { slot, instance });
    }

    /// What a clock without an error of its own is ahead, in milliseconds.
    pub(super) fn common_skew(&self) -> i64 {
        self.days + DAY * i64::from(self.ahead && self.healed_at.is_none())
    }

    /// Moves all wall clocks, also those of machines that are down.
    pub(super) fn move_clocks(&mut self, milliseconds: i64) {
        for place in &mut self.places {
            place.node.skew += milliseconds;
        }
    }

    pub(super) fn break_disk(&mut self, fault: Fault) {
        let Some(slot) = self.victim() else { return };
        self.checks.gave_up_history(slot);
        let broken = match fault {
            Fault::Rollback => self.roll_back(slot),
            Fault::BlankDisk => {
                self.crash(slot, true);
                let what = self.random.below(3);
                self.places[slot].node.wipe(what != 1, what != 2);
                self.recount_pages(slot);
                self.places[slot].backup = None;
                true
            }
            // Power that fails in the same moment would take the last seal along, and then the last
            // group is a torn end: only what was written as well as synced is promised.
            _ if !self.places[slot].node.is_up() => false,
            _ => {
                self.crash(slot, false);
                let disk = self.places[slot].node.disk.clone();
                if fault == Fault::FlippedBit {
                    disk.flip_bit(&mut self.disk_random)
                } else {
                    disk.misdirect(&mut self.disk_random)
                }
            }
        };
        if broken {
            self.trace.count(fault.name());
        }
    }

    /// First a backup is made, and some later time it is put back.
    fn roll_back(&mut self, slot: usize) -> bool {
        if self.places[slot].backup.is_none() {
            let backup = self.places[slot].node.backup();
            self.places[slot].backup = Some(Box::new(backup));
            return false;
        }
        self.crash(slot, true);
        let place = &mut self.places[slot];
        if let Some(backup) = place.backup.take() {
            place.node.roll_back(*backup);
            let id = place.node.machine;
            self.checks.faulty.insert(id);
        }
        true
    }

    fn mend(&mut self) {
        self.network.mend();
        self.links_change(0);
    }

    /// The chaos ends: a quorum is healed, the rest stays as broken as it is.
    pub(super) fn heal(&mut self) -> Result<(), Violation> {
        self.trace
            .line(self.now, || "-- a quorum is healed".to_owned());
        self.network.heal();
        self.healed_at = Some(self.now);
        self.leave_some_down();
        for slot in 0..self.places.len() {
            let place = &mut self.places[slot];
            place.paused_until = 0;
            (place.accident, place.node.fuse, place.doomed) = (None, None, false);
            place.node.skew = self.days + place.skew;
            place.node.disk.set_fuse(None);
            place.node.executor.failures.clear();
            place
                .node
                .executor
                .versions
                .all_mut()
                .for_each(|it| it.fuse = None);
            self.start(slot)?;
            self.plan_wake(slot);
        }
        self.mend();
        self.plan.app_time = self.plan.app_time.min(20 * MILLISECOND);
        self.view_at_healing = self.highest_view();
        Ok(())
    }

    fn leave_some_down(&mut self) {
        if !self.plan.faults.has(Fault::Remain) {
            return;
        }
        while self.checks.impaired.len() < self.plan.faulty {
            let whole = self.whole();
            let slot = whole[self.random.place(whole.len())];
            self.trace.count(Fault::Remain.name());
            let id = self.places[slot].node.machine;
            self.checks.impaired.insert(id);
            self.places[slot].remains = true;
            self.crash(slot, true);
        }
    }
}
