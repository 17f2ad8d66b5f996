//! Unordered reads at any replica: which are held, when they run, and when they are signed.
//!
//! A read names the sequence at which it must run. A replica takes it only if it has not passed
//! that sequence, even in an earlier process, and signs only once a crash cannot take it back
//! before that sequence. Any two quorums share a correct replica, so no read is older than a read
//! or a write that had finished when it began.

mod poll;

use std::collections::BTreeMap;
use std::time::Duration;

use self::poll::Poll;
use crate::limits::GATEWAY_READS;
use crate::{
    Answer, Context, Fallback, Frame, KnownRequest, Outcome, Place, Read, ReadCall, ReadEnd,
    ReadResult, ReadTicket, ReplicaId, Request, RequestId, Sequence, UnixMillis,
};

/// Where a replica stands, as far as reads depend on it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Position {
    /// Whether this replica serves reads in this configuration.
    pub(crate) open: bool,
    /// The last sequence that has started, with its time and the calls up to it.
    pub(crate) started: Sequence,
    pub(crate) time: UnixMillis,
    pub(crate) calls: u64,
    /// The last sequence that is certified, or for which it has sent a RESULT or an ATTEST.
    pub(crate) durable: Sequence,
}

#[derive(Debug, Default)]
pub(crate) struct Reads {
    held: BTreeMap<ReadTicket, Held>,
    /// The reads of this replica's own gateway.
    polls: BTreeMap<RequestId, Poll>,
}

#[derive(Debug)]
struct Held {
    until: Duration,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Waiting(Request),
    Running,
    Ran(Answer),
    Refused(Fallback),
}

impl Reads {
    /// Rule 50: asks all members to read at the last sequence that has started here.
    pub(crate) fn begin(&mut self, cx: &Context, at: Position, request: &KnownRequest) {
        let (id, sequence) = (request.id, at.started);
        let gateway = cx.own();
        let ticket = ReadTicket {
            gateway,
            id,
            sequence,
        };
        let refusal = if self.polls.len() >= GATEWAY_READS || self.polls.contains_key(&id) {
            Some(Fallback::Busy)
        } else {
            self.refusal(at, ticket).or_else(|| obstacle(cx, at))
        };
        if let Some(why) = refusal {
            return end(cx, id, Err(why));
        }
        let bytes = request.bytes.clone();
        cx.out.broadcast(Frame::Read(Read {
            sequence,
            request: bytes,
        }));
        self.polls
            .insert(id, Poll::new(sequence, cx.now() + patience(cx)));
        self.hold(cx, at, ticket, request);
    }

    /// Takes another gateway's read; `served` is whether the app would take it.
    pub(crate) fn on_read(
        &mut self,
        cx: &Context,
        at: Position,
        (ticket, request): (ReadTicket, &KnownRequest),
        served: bool,
    ) {
        if self.held.contains_key(&ticket) {
            return;
        }
        if served && self.refusal(at, ticket).is_none() {
            self.hold(cx, at, ticket, request);
        } else {
            reply(cx, ticket, None);
        }
    }

    /// Rule 51: why a read is refused on arrival.
    fn refusal(&self, at: Position, ticket: ReadTicket) -> Option<Fallback> {
        let others = self.held.keys().filter(|it| it.gateway == ticket.gateway);
        if !at.open || ticket.sequence < at.started.max(at.durable) {
            Some(Fallback::Unavailable)
        } else {
            (others.count() >= GATEWAY_READS).then_some(Fallback::Busy)
        }
    }

    fn hold(&mut self, cx: &Context, at: Position, ticket: ReadTicket, request: &KnownRequest) {
        let (until, stage) = (cx.now() + patience(cx), Stage::Waiting(request.decoded()));
        self.held.insert(ticket, Held { until, stage });
        self.start(cx, at);
    }

    /// Rule 50: gives the app the reads of the sequence that started last, before the next batch.
    pub(crate) fn start(&mut self, cx: &Context, at: Position) {
        for (ticket, held) in &mut self.held {
            if ticket.sequence <= at.started
                && let Stage::Waiting(request) = &held.stage
            {
                let passed = (ticket.sequence < at.started).then_some(Fallback::Unavailable);
                if let Some(why) = passed.or_else(|| obstacle(cx, at)) {
                    held.stage = Stage::Refused(why);
                    continue;
                }
                let call = ReadCall {
                    ticket: *ticket,
                    request: request.clone(),
                    place: Place {
                        sequence: at.started,
                        index: 0,
                        time: at.time,
                        until: UnixMillis(0),
                    },
                    calls: at.calls,
                    patience: held.until.saturating_sub(cx.now()),
                };
                held.stage = Stage::Running;
                cx.out.act(|world| {
                    world.read(call);
                    Ok(())
                });
            }
        }
    }

    pub(crate) fn on_outcome(&mut self, ticket: ReadTicket, outcome: Outcome) {
        if let Some(held) = self.held.get_mut(&ticket)
            && matches!(held.stage, Stage::Running)
        {
            held.stage = outcome.map_or(Stage::Refused(Fallback::Unavailable), Stage::Ran);
        }
    }

    pub(crate) fn on_result(&mut self, from: ReplicaId, result: ReadResult) {
        if let Some(poll) = self.polls.get_mut(&result.id) {
            poll.on_result(from, result);
        }
    }

    /// Rules 52 and 53: signs what has run at a durable sequence, and ends the gateway's reads.
    pub(crate) fn advance(&mut self, cx: &Context, at: Position) {
        self.start(cx, at);
        let is_over = |ticket: &ReadTicket, held: &mut Held| match held.stage {
            Stage::Refused(_) => true,
            Stage::Ran(_) if ticket.sequence <= at.durable => true,
            _ => cx.has_come(held.until),
        };
        for (ticket, held) in self.held.extract_if(.., is_over) {
            let outcome = match held.stage {
                Stage::Ran(answer) if ticket.sequence <= at.durable => Ok(answer),
                Stage::Refused(why) => Err(why),
                _ => Err(Fallback::Timeout),
            };
            if ticket.gateway != cx.own() {
                reply(cx, ticket, outcome.ok().as_ref());
            } else if let Some(poll) = self.polls.get_mut(&ticket.id) {
                poll.on_own(cx, ticket.sequence, outcome);
            }
        }
        self.polls.retain(|id, poll| {
            let ended = poll.conclude(cx);
            ended.map(|it| end(cx, *id, it)).is_none()
        });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.held.is_empty() && self.polls.is_empty()
    }
}

/// Rule 51: why no read runs at the sequence that started last.
fn obstacle(cx: &Context, at: Position) -> Option<Fallback> {
    let lifetime = cx.config.request_timeout + cx.config.clock_bound;
    if at.time.after(lifetime) < cx.time.unix {
        Some(Fallback::Stale)
    } else {
        (!at.open || at.started <= cx.members.start()).then_some(Fallback::Unavailable)
    }
}

/// Rule 53: how long a read may take.
fn patience(cx: &Context) -> Duration {
    cx.config.request_timeout / 8
}

fn reply(cx: &Context, ticket: ReadTicket, answer: Option<&Answer>) {
    let leaf = answer.map(Answer::leaf_hash);
    let result = ReadResult {
        id: ticket.id,
        sequence: ticket.sequence,
        signed: leaf.map(|leaf| (leaf, cx.members.sign_read(leaf))),
    };
    cx.out.send(ticket.gateway, Frame::ReadResult(result));
}

pub(crate) fn end(cx: &Context, id: RequestId, how: ReadEnd) {
    cx.out.act(move |world| {
        world.end_read(id, how);
        Ok(())
    });
}
