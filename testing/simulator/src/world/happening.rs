//! What can happen in a world, and the queue of what will.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;

use byzantine_consensus::Frame;

use super::calling::Step;
use crate::client::{ReadReply, Reply};
use crate::transfer::Message;

#[derive(Debug)]
pub(super) enum Happening {
    Deliver(Delivery),
    RunApp { slot: usize, instance: u32 },
    Kill { slot: usize, instance: u32 },
    Restart(usize),
    Links(usize),
    Invoke(usize),
    Submit { call: usize, gateway: usize },
    Timeout { call: usize },
    Reply(Box<Reply>),
    ReadReply(Box<ReadReply>),
    Disturb,
    Administer,
    Heal,
    Tick,
    Transfer(Box<Parcel>),
    Outcall(Box<Step>),
}

/// A message of state transfer on its way.
#[derive(Debug)]
pub(super) struct Parcel {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) configuration: usize,
    pub(super) message: Message,
}

/// A frame on its way from one place to another.
#[derive(Debug)]
pub(super) struct Delivery {
    pub(super) from: usize,
    pub(super) to: usize,
    /// The configuration whose link it is on.
    pub(super) configuration: usize,
    pub(super) frame: Rc<Frame>,
}

impl Happening {
    /// What goes into the hash.
    pub(super) fn fingerprint(&self) -> [usize; 2] {
        match self {
            Self::Deliver(it) => [it.frame.kind().len() << 8, it.from * 64 + it.to],
            Self::Kill { slot, .. } => [2, *slot],
            Self::RunApp { slot, .. } => [3, *slot],
            Self::Restart(slot) => [4, *slot],
            Self::Links(slot) => [5, *slot],
            Self::Invoke(client) => [6, *client],
            Self::Submit { call, gateway } => [7, call * 64 + gateway],
            Self::Timeout { call } => [8, *call],
            Self::Reply(reply) => [9, reply.client],
            Self::Disturb => [10, 0],
            Self::Heal => [11, 0],
            Self::Administer => [12, 0],
            Self::Tick => [13, 0],
            Self::Transfer(it) => [14, it.from * 64 + it.to],
            Self::Outcall(_) => [21, 0],
            Self::ReadReply(reply) => [20, reply.call],
        }
    }
}

/// Happenings by time; those of one moment keep the order in which they were planned.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Time, number, and place in `planned`: small, since the heap moves them all the time.
    due: BinaryHeap<Reverse<(u64, u64, usize)>>,
    planned: Vec<Option<Happening>>,
    free: Vec<usize>,
    count: u64,
}

impl Queue {
    pub(super) fn push(&mut self, at: u64, happening: Happening) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.planned.push(None);
            self.planned.len() - 1
        });
        self.planned[place] = Some(happening);
        self.count += 1;
        self.due.push(Reverse((at, self.count, place)));
    }

    pub(super) fn next_time(&self) -> Option<u64> {
        self.due.peek().map(|Reverse((at, ..))| *at)
    }

    pub(super) fn pop(&mut self) -> Option<Happening> {
        let Reverse((.., place)) = self.due.pop()?;
        self.free.push(place);
        self.planned[place].take()
    }
}
