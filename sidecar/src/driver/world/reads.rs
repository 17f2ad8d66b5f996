//! The driver's part in unordered reads: waiting clients, and which peers take a READ.
//!
//! Sidecars whose apps declare read-only paths greet each other on every new link, in a `Frame::State`.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use byzantine_consensus::{
    Event, Fallback, Frame, Read, ReadCall, ReadEnd, ReadResult, Recipients, Request, RequestId,
    request_id,
};
use byzantine_proof::ReplicaId;
use byzantine_submission::reads::{ReadInput, ReadPort};
use tokio::sync::{mpsc, oneshot};

use super::DriverIo;

/// No state transfer message begins with the byte 255.
const GREETING: &[u8] = b"\xffreads?";
const REPLY: &[u8] = b"\xffreads";

pub(in crate::driver) struct Reads {
    /// Absent if the app declares no read-only path.
    port: Option<ReadPort>,
    /// At most as many as the core holds.
    clients: HashMap<RequestId, oneshot::Sender<ReadEnd>>,
    /// The peers that have greeted since their link last changed.
    readers: BTreeSet<ReplicaId>,
}

impl Reads {
    pub(super) fn new(port: Option<ReadPort>) -> Self {
        Self {
            port,
            clients: HashMap::new(),
            readers: BTreeSet::new(),
        }
    }

    pub(in crate::driver) fn inputs(&mut self) -> Option<&mut mpsc::Receiver<ReadInput>> {
        Some(&mut self.port.as_mut()?.inputs)
    }

    pub(super) fn is_declared(&self, request: &Request) -> bool {
        let app = self.port.as_ref().map(|it| &it.app);
        app.is_some_and(|it| it.declares_read_only(&request.method, &request.target))
    }

    /// Registers the client of a read. False, after a refusal, if another waits for the same one.
    pub(in crate::driver) fn accept(
        &mut self,
        id: RequestId,
        reply: oneshot::Sender<ReadEnd>,
    ) -> bool {
        if let Entry::Vacant(vacant) = self.clients.entry(id) {
            vacant.insert(reply);
            return true;
        }
        let _ = reply.send(Err(Fallback::Busy));
        false
    }

    pub(super) fn end(&mut self, id: &RequestId, end: ReadEnd) {
        if let Some(client) = self.clients.remove(id) {
            // A client that has gone needs no answer.
            let _ = client.send(end);
        }
    }

    /// The gateway orders the reads that are dropped here.
    pub(super) fn abandon(&mut self) {
        self.clients.clear();
    }
}

impl DriverIo {
    /// A new link may lead to another version of the app.
    pub(in crate::driver) fn greet_reader(&mut self, peer: ReplicaId) {
        self.reads.readers.remove(&peer);
        self.tell_reader(peer, GREETING);
    }

    /// Takes a greeting or its reply; false if the message is something else.
    pub(in crate::driver) fn hear_reader(&mut self, peer: ReplicaId, message: &[u8]) -> bool {
        if message == GREETING {
            self.tell_reader(peer, REPLY);
        }
        let heard = [GREETING, REPLY].contains(&message);
        self.reads.readers.extend(heard.then_some(peer));
        heard
    }

    fn tell_reader(&self, peer: ReplicaId, message: &'static [u8]) {
        if self.reads.port.is_some() {
            let frame = Frame::State(Bytes::from_static(message));
            self.queue(Recipients::One(peer), &frame);
        }
    }

    /// Sends a READ to the peers that take it. The core is told that the others refuse, so that it
    /// does not wait for them.
    pub(super) fn send_read(&mut self, read: &Read, frame: &Frame) {
        for &from in &self.others {
            if self.reads.readers.contains(&from) && self.parts.peers.is_connected(from) {
                self.queue(Recipients::One(from), frame);
            } else {
                let frame = Frame::ReadResult(ReadResult {
                    id: request_id(&read.request),
                    sequence: read.sequence,
                    signed: None,
                });
                self.passed.push(Event::Received { from, frame });
            }
        }
    }

    pub(super) fn run_read(&mut self, call: ReadCall) {
        let ticket = call.ticket;
        if !self.reads.port.as_ref().is_some_and(|it| it.run(call)) {
            self.passed.push(Event::WasRead(ticket, None));
        }
    }
}
