//! Unordered reads: what they need to know of the other machines.

use super::Replica;
use crate::limits::READ_BYTES;
use crate::reads::{self, Position};
use crate::sender::Sender;
use crate::{
    Fallback, KnownRequest, Read, ReadTicket, Rejection, ReplicaId, Request, Result, World,
};

impl Replica {
    /// Takes a read of the own gateway.
    pub(super) fn on_own_read(&mut self, request: &Request, world: &mut dyn World) {
        let known = self.admitted(&request.encode(), world);
        match known.filter(|it| self.is_eligible(it, world)) {
            None => reads::end(&self.cx, request.id(), Err(Fallback::Ineligible)),
            Some(known) if world.serves_read(request) => {
                self.reads.begin(&self.cx, self.position(), &known);
            }
            Some(known) => reads::end(&self.cx, known.id, Err(Fallback::Unavailable)),
        }
    }

    pub(super) fn on_read(
        &mut self,
        from: ReplicaId,
        read: &Read,
        world: &mut dyn World,
    ) -> Result {
        let request = self
            .admitted(&read.request, world)
            .ok_or(Rejection::Request)?;
        let served = self.is_eligible(&request, world) && world.serves_read(&request.decoded());
        let ticket = ReadTicket {
            gateway: from,
            id: request.id,
            sequence: read.sequence,
        };
        let at = self.position();
        self.reads.on_read(&self.cx, at, (ticket, &request), served);
        Ok(())
    }

    /// Rule 49: an anonymous GET or HEAD without a body. A signed request must run at most once, so
    /// it has to be remembered.
    fn is_eligible(&self, request: &KnownRequest, world: &mut dyn World) -> bool {
        request.safe
            && request.bytes.len() <= READ_BYTES
            && request.decoded().body.length() == 0
            && Sender::of(&self.cx, request, world) == Sender::Anonymous
    }

    /// Gives the app the reads that waited for the sequence that has just started.
    pub(super) fn start_reads(&mut self) {
        if !self.reads.is_empty() {
            self.reads.start(&self.cx, self.position());
        }
    }

    /// Follows all votes of a turn, so a signature leaves after the sync that it relies on.
    pub(super) fn advance_reads(&mut self) {
        if !self.reads.is_empty() {
            self.reads.advance(&self.cx, self.position());
        }
    }

    /// Rules 49 and 51: a replica serves reads while it votes in a configuration that orders
    /// requests, has not ended, and whose clients require a quorum of signatures.
    fn position(&self) -> Position {
        let cx = &self.cx;
        let intersecting = cx.config.membership.reply_quorum() >= cx.members.quorum;
        Position {
            open: intersecting && cx.votes && !cx.members.paused && !self.succession.has_started(),
            started: self.state.started(),
            time: self.state.time(),
            calls: self.state.calls(),
            durable: cx.certified.max(self.answers.last_vote()),
        }
    }
}
