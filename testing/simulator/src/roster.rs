//! A configuration together with the machines and keys of its members, and the changes that
//! simulated administrators make to it.

use std::time::Duration;

use byzantine_consensus::ReplicaId;
use byzantine_proof::{Change, Configuration, Handover, HttpSettings, Membership, Seat, Switch};

use crate::member::member;
use crate::outcalls::other_outcalls;
use crate::random::Random;
use crate::schedules::other_schedules;
use crate::world::replica_id;

/// A machine that is not a member has this number plus its slot, as a guest.
const FIRST_GUEST: usize = 128;

/// A group grows and shrinks by so many members, which changes f by one.
const GROWTH: usize = 3;

/// The most machines that one change adds.
pub const MOST_JOINING: usize = GROWTH;

/// A configuration, and who its members are.
#[derive(Debug, Clone)]
pub struct Roster {
    pub configuration: Configuration,
    /// The machine of each member.
    pub slots: Vec<usize>,
    /// The number of each member's keys.
    pub keys: Vec<usize>,
}

/// What an administrator changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Edit {
    /// A new machine takes over this number.
    Replace(usize),
    RotateKeys,
    Grow,
    Shrink,
    /// Other settings, with this retention and this behavior version.
    Http(Duration, u32),
    Pause(Handover),
    Schedules,
    Outcalls,
}

/// The first slot and the first key that nothing has used yet.
#[derive(Debug)]
pub struct Unused {
    pub slot: usize,
    pub key: usize,
}

impl Roster {
    /// Configuration 0: each member has the slot and the keys of its own number.
    pub fn initial(membership: Membership, http: HttpSettings) -> Self {
        let numbers: Vec<_> = (0..membership.n()).collect();
        Self {
            configuration: Configuration::initial(membership, http),
            slots: numbers.clone(),
            keys: numbers,
        }
    }

    /// The number of a machine: that of its seat, or else that of a guest.
    pub fn id_of(&self, slot: usize) -> ReplicaId {
        let seat = self.slots.iter().position(|it| *it == slot);
        replica_id(seat.unwrap_or(FIRST_GUEST + slot))
    }

    /// The machine with a number, if there can be one.
    pub fn slot_of(&self, id: ReplicaId) -> Option<usize> {
        let number = usize::from(id.0);
        let guest = number.checked_sub(FIRST_GUEST);
        self.slots.get(number).copied().or(guest)
    }

    /// The successor with a change that keeps all members and keys.
    #[must_use]
    pub fn changed(&self, change: Change) -> Self {
        let next = self.configuration.successor(change);
        Self {
            configuration: next.expect("administrators make valid changes"),
            ..self.clone()
        }
    }

    /// The successor with an edit.
    #[must_use]
    pub fn edited(&self, edit: Edit, unused: &mut Unused, random: &mut Random) -> Self {
        let (mut next, mut seats) = (self.clone(), self.configuration.seats().to_vec());
        let size = seats.len();
        match edit {
            Edit::Http(retention, behavior) => {
                let signs = self.configuration.http().client_signatures;
                let settings = http(2 + unused.key(), behavior, signs, retention);
                return self.changed(Change::Http(settings));
            }
            Edit::Pause(handover) => {
                return self.changed(Change::Pause(switch(unused.key(), handover, random)));
            }
            Edit::Schedules => {
                let others = other_schedules(self.configuration.schedules(), random);
                return self.changed(Change::Schedules(others));
            }
            Edit::Outcalls => {
                let others = other_outcalls(self.configuration.outcalls());
                return self.changed(Change::Outcalls(Some(others.into())));
            }
            Edit::Replace(number) => {
                (next.slots[number], next.keys[number]) = (unused.slot(), unused.key());
                seats[number].incarnation += 1;
            }
            Edit::RotateKeys => next.keys.fill_with(|| unused.key()),
            Edit::Grow => {
                next.slots.resize_with(size + GROWTH, || unused.slot());
                next.keys.resize_with(size + GROWTH, || unused.key());
            }
            Edit::Shrink => {
                next.slots.truncate(size - GROWTH);
                next.keys.truncate(size - GROWTH);
            }
        }
        seats.resize(next.slots.len(), Seat::default());
        next.changed(Change::Members(next.next_membership(random), seats))
    }

    fn next_membership(&self, random: &mut Random) -> Membership {
        let (old, size) = (self.configuration.membership(), self.keys.len() as u64);
        let faulty = (size - 1) / 3;
        let small = |number| u8::try_from(number).expect("a small group");
        let (f, k) = (faulty, random.between(2 * faulty + 1, size - faulty));
        let members = self.keys.iter().enumerate();
        let members = members.map(|(id, key)| member(id, *key)).collect();
        let (service, epoch) = (old.service().clone(), old.epoch() + 1);
        Membership::new(service, epoch, small(f), small(k), members)
            .expect("n, f and k fit together")
    }
}

impl Unused {
    const fn slot(&mut self) -> usize {
        self.slot += 1;
        self.slot - 1
    }

    const fn key(&mut self) -> usize {
        self.key += 1;
        self.key - 1
    }
}

fn switch(number: usize, handover: Handover, random: &mut Random) -> Switch {
    Switch {
        version: format!("v{number}"),
        handover,
        max_pause_ms: random.pick(&[300, 600, 2000])
            * if handover == Handover::Snapshot { 3 } else { 1 },
    }
}

/// HTTP settings that differ for each number.
pub fn http(
    number: usize,
    behavior: u32,
    client_signatures: bool,
    retention: Duration,
) -> HttpSettings {
    HttpSettings {
        behavior,
        max_body_bytes: number as u64,
        key_retention_ms: u64::try_from(retention.as_millis()).expect("a day at most"),
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures,
    }
}
