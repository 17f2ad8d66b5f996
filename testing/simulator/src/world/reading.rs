//! Unordered reads, from the client to a gateway and back, and what liars do with them.

use std::rc::Rc;

use byzantine_consensus::{
    Fallback, Frame, Place, ProvedRead, ReadResult, ReplicaId, Request, UnixMillis,
};

use super::{Happening, World};
use crate::adversary::AttackKind;
use crate::check::bank_after;
use crate::client::ReadReply;
use crate::fault::Fault;
use crate::node::Turn;
use crate::plan::MILLISECOND;

impl World {
    pub(super) fn read(&mut self, number: usize, gateway: usize) {
        let (call, node) = (&self.clients.calls[number], &mut self.places[gateway].node);
        self.trace.line(self.now, || {
            format!(
                "c{} -> r{gateway} reads {}",
                call.client, call.request.target
            )
        });
        if node.is_up() && !node.is_guest() {
            self.trace.count(Fault::Reads.name());
            node.read(number, call);
            self.plan_wake(gateway);
        }
    }

    /// A gateway answers the reads that have a proof, and orders the others.
    pub(super) fn end_reads(&mut self, slot: usize, turn: &mut Turn, delay: u64) {
        for (call, end) in turn.reads.drain(..) {
            match end {
                Ok(read) => {
                    let reply = ReadReply {
                        call,
                        read: self.perhaps_replayed(slot, read),
                        configuration: self.places[slot].node.configuration(),
                    };
                    self.at(delay + MILLISECOND, Happening::ReadReply(Box::new(reply)));
                }
                Err(why) => {
                    self.trace.count(label(why));
                    self.order(call, slot);
                }
            }
        }
    }

    /// A liar's gateway often answers with the proof of an earlier read.
    fn perhaps_replayed(&mut self, slot: usize, read: ProvedRead) -> ProvedRead {
        if !self.lies(slot) {
            return read;
        }
        let earlier = self.last_read.replace(read.clone());
        earlier
            .filter(|_| self.lie_random.chance(500))
            .unwrap_or(read)
    }

    pub(super) fn read_reply(&mut self, reply: &ReadReply) {
        let stage = &self.stages[reply.configuration];
        let judge = (stage.chain.current().membership(), &stage.judge as _);
        let believed = self.clients.read_reply(reply, self.now, judge);
        let client = self.clients.calls[reply.call].client;
        self.trace
            .line(self.now, || format!("c{client} <- {believed:?}"));
        self.after_reply(client, believed);
    }

    /// Under `stale-reads`, a liar signs what was true at any certified sequence that it is asked for.
    pub(super) fn vouch(&mut self, liar: usize, gateway: ReplicaId, frame: &Frame) {
        let (Frame::Read(read), Some(AttackKind::StaleReads)) = (frame, self.plan.attack) else {
            return;
        };
        let (log, sequence) = (self.log.borrow().sequences().to_vec(), read.sequence);
        let settled = log.iter().find(|it| it.sequence == sequence);
        let Some((settled, request)) = settled.zip(Request::decode(&read.request)) else {
            return;
        };
        let place = Place {
            sequence,
            index: 0,
            time: settled.time,
            until: UnixMillis(0),
        };
        let answer = self
            .answers
            .read(&bank_after(&log, sequence), place, &request);
        let (leaf, keys) = (answer.leaf_hash(), &self.places[liar].node.role.members);
        let result = ReadResult {
            id: request.id(),
            sequence,
            signed: Some((leaf, keys.sign_read(leaf))),
        };
        self.send(liar, gateway, &Rc::new(Frame::ReadResult(result)), 0);
    }
}

const fn label(why: Fallback) -> &'static str {
    match why {
        Fallback::Ineligible => "read ordered: ineligible",
        Fallback::Unavailable => "read ordered: unavailable",
        Fallback::Stale => "read ordered: stale",
        Fallback::Busy => "read ordered: busy",
        Fallback::Unmatched => "read ordered: unmatched",
        Fallback::Timeout => "read ordered: timeout",
    }
}
