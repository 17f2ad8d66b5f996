//! What leaves a replica, a client or an app, and where it arrives.

use std::rc::Rc;

use byzantine_consensus::{Event, Frame, Recipients, ReplicaId};

use super::happening::Delivery;
use super::{Happening, World};
use crate::check::Violation;
use crate::client::{Disbelief, Reply};
use crate::executor::DISCARDED;
use crate::fault::Fault;
use crate::node::{Node, Sent, Turn, wall_clock};
use crate::plan::MILLISECOND;
use crate::trace::describe;

impl World {
    /// Carries out what a turn brought about, whose sync took `delay`.
    pub(super) fn carry_out(&mut self, slot: usize, turn: &mut Turn, delay: u64) {
        for reply in turn.replies.drain(..) {
            self.answer(slot, reply, delay);
        }
        self.end_reads(slot, turn, delay);
        self.tell_pruned(slot, &turn.too_late);
        let speak = if self.lies(slot) {
            Self::speak_falsely
        } else {
            Self::speak
        };
        speak(self, slot, &mut turn.early, 0);
        speak(self, slot, &mut turn.late, delay);
        self.inject(slot, delay);
    }

    fn answer(&mut self, slot: usize, reply: Reply, delay: u64) {
        if let Some(reply) = self.told(slot, reply) {
            self.at(delay + MILLISECOND, Happening::Reply(Box::new(reply)));
        }
    }

    pub(super) fn speak(&mut self, slot: usize, sent: &mut Sent, delay: u64) {
        if sent.is_empty() {
            return;
        }
        let peers = self.peers(slot);
        for (to, frame) in sent.drain(..) {
            let frame = Rc::new(frame);
            for peer in &peers {
                if [Recipients::All, Recipients::One(*peer)].contains(&to) {
                    self.send(slot, *peer, &frame, delay);
                }
            }
        }
    }

    pub(super) fn send(&mut self, from: usize, to: ReplicaId, frame: &Rc<Frame>, delay: u64) {
        // A correct replica's frames are witnessed once, and a liar's for each recipient.
        if !self.is_correct(from) {
            self.witness(from, frame);
        }
        let passes = |to: &usize| !self.network.sieves_out(*to, frame);
        let Some(to) = self.route(from, to).filter(passes) else {
            return;
        };
        let fate = self.network.fate(from, to);
        if let Some(struck) = fate.struck {
            self.trace.count(struck.name());
        }
        for arrival in fate.arrivals.into_iter().flatten() {
            let delivery = Delivery {
                from,
                to,
                configuration: self.places[from].node.configuration(),
                frame: Rc::clone(frame),
            };
            self.at(delay + arrival, Happening::Deliver(delivery));
        }
    }

    /// Rule 39: a replica that has left a configuration has dropped its links. What it sent before
    /// is lost with its queues in every second run, and arrives in the others.
    pub(super) fn deliver(&mut self, delivery: Delivery) {
        let (to, frame) = (delivery.to, delivery.frame);
        let (sender, receiver) = (&self.places[delivery.from].node, &self.places[to].node);
        let left = |node: &Node| node.configuration() != delivery.configuration;
        let dropped = left(receiver) || (left(sender) && self.plan.options.seed % 4 < 2);
        if self.network.is_cut(delivery.from, to) || !receiver.is_up() || dropped {
            return;
        }
        let roster = &self.stages[delivery.configuration].roster;
        let (from, receiver) = (roster.id_of(usize::from(sender.machine.0)), receiver.id());
        self.trace.line(self.now, || {
            format!("r{receiver} <- r{from} {}", describe(&frame))
        });
        if self.lies(to) {
            self.heard.hear(&frame);
            self.vouch(to, from, &frame);
        }
        self.hear_result(to, from, &frame);
        let frame = Rc::unwrap_or_clone(frame);
        self.input(to, Event::Received { from, frame });
    }

    /// Sets the app to work, if there is something to run.
    pub(super) fn start_app(&mut self, slot: usize) {
        let place = &mut self.places[slot];
        let executor = &place.node.executor;
        if !place.running && (executor.has_work() || !executor.reads.is_empty()) {
            place.running = true;
            let instance = place.node.instance;
            let time = self.random.between(20, self.plan.app_time) + self.lag_of_pages(slot);
            self.at(time, Happening::RunApp { slot, instance });
        }
    }

    pub(super) fn run_app(&mut self, slot: usize) -> Result<(), Violation> {
        self.run_batch(slot)?;
        self.after_recovery_step(slot)
    }

    fn run_batch(&mut self, slot: usize) -> Result<(), Violation> {
        self.pass_over(slot);
        let serves = self.plan.snapshots.is_none() || self.serves(slot);
        for outcome in self.places[slot].node.executor.run_reads(serves) {
            self.input(slot, outcome);
        }
        let place = &mut self.places[slot];
        place.running = false;
        if !place.node.executor.has_work() {
            return Ok(());
        }
        if let Some(offer) = place.node.executor.due_offer() {
            let (id, sequence) = (place.node.id(), offer.sequence);
            if place.node.executor.run_tentatively(offer) {
                self.trace.count(DISCARDED);
            }
            self.trace.count(Fault::Tentative.name());
            self.trace
                .line(self.now, || format!("r{id} was offered s{sequence}"));
            self.start_app(slot);
            return Ok(());
        }
        let Some(is_lost) = self.run_outcalls(slot)? else {
            return Ok(());
        };
        if !self.run_pages(slot) {
            return Ok(());
        }
        let place = &mut self.places[slot];
        let ran = place
            .node
            .executor
            .run(&place.node.ledger, place.accident.take())?;
        let Some(mut ran) = ran else {
            self.start_app(slot);
            return Ok(());
        };
        let (id, sequence, calls) = (place.node.id(), ran.execution.sequence, ran.calls.len());
        let outcomes = ran.outcomes.as_deref_mut().unwrap_or_default();
        if is_lost {
            outcomes.fill(None);
        }
        self.run_on_files(slot, &ran.execution, outcomes);
        self.show_pages(slot, &ran.execution, outcomes);
        self.trace.line(self.now, || {
            format!("r{id} ran s{sequence} ({calls} calls)")
        });
        if let Some(fate) = ran.held {
            self.trace.count(fate);
        }
        if self.is_correct(slot) {
            ran.calls
                .into_iter()
                .try_for_each(|call| self.checks.called(call))?;
        }
        if let Some(mut outcomes) = ran.outcomes {
            self.own_outcomes(slot, &mut outcomes);
            self.input(slot, Event::Ran { sequence, outcomes });
        }
        self.start_app(slot);
        Ok(())
    }

    pub(super) fn invoke(&mut self, client: usize) {
        let clock = wall_clock(self.now, self.days);
        let agreed = self
            .log
            .borrow()
            .sequences()
            .last()
            .map_or(clock, |it| it.time);
        let Some(call) = self
            .clients
            .next(client, self.now, [clock, clock.max(agreed)])
        else {
            return;
        };
        self.submit_somewhere(call, 2 * MILLISECOND);
        if self.plan.faults.has(Fault::Retry) && self.random.chance(200) {
            self.trace.count(Fault::Retry.name());
            // At once, or when it is long answered and perhaps forgotten.
            let within = self.random.pick(&[2 * MILLISECOND, self.plan.chaos]);
            self.submit_somewhere(call, within);
        }
        self.at(self.plan.client_timeout, Happening::Timeout { call });
    }

    pub(super) fn submit_somewhere(&mut self, call: usize, within: u64) {
        let number = self.clients.gateway(call, self.newest().roster.slots.len());
        let gateway = self.newest().roster.slots[number];
        let delay = self.random.between(100, within);
        self.at(delay, Happening::Submit { call, gateway });
    }

    pub(super) fn submit(&mut self, call: usize, gateway: usize) {
        if self.clients.calls[call].unordered {
            self.read(call, gateway);
        } else {
            self.order(call, gateway);
        }
    }

    pub(super) fn order(&mut self, call: usize, gateway: usize) {
        let (call, node) = (&self.clients.calls[call], &mut self.places[gateway].node);
        let (client, id, request) = (call.client, call.id, &call.request);
        self.trace.line(self.now, || {
            format!(
                "c{client} -> r{gateway} {:.6} {} {}",
                id.0.to_string(),
                request.target,
                request.key
            )
        });
        if node.is_up() && !node.is_guest() {
            if self.plan.faults.has(Fault::Context) {
                self.trace.count(Fault::Context.name());
            }
            match node.submit(call) {
                None => self.plan_wake(gateway),
                proven => self.answer(gateway, Reply { client, id, proven }, 0),
            }
        }
    }

    pub(super) fn time_out(&mut self, call: usize) {
        if self.clients.tries_again(call) {
            self.trace.count("client tries again");
            self.submit_somewhere(call, 2 * MILLISECOND);
            self.at(self.plan.client_timeout, Happening::Timeout { call });
        }
    }

    pub(super) fn reply(&mut self, reply: &Reply) {
        let certified = reply
            .proven
            .as_ref()
            .map_or(0, |it| it.certificate.sequence.0);
        let begun = self
            .stages
            .partition_point(|it| it.chain.start() < certified);
        let stage = &self.stages[begun.saturating_sub(1)];
        let judge = (stage.chain.current().membership(), &stage.judge as _);
        let (client, believed) = (reply.client, self.clients.reply(reply, self.now, judge));
        self.trace.line(self.now, || {
            format!("c{client} <- {:.6}: {believed:?}", reply.id.0.to_string())
        });
        self.after_reply(client, believed);
    }

    pub(super) fn after_reply(&mut self, client: usize, believed: Result<&'static str, Disbelief>) {
        match believed {
            Ok(kind) => {
                self.trace.count(kind);
                let longest = self
                    .healed_at
                    .map_or(self.plan.think_time(), |_| MILLISECOND);
                let think = self.random.below(longest);
                self.at(think, Happening::Invoke(client));
            }
            Err(Disbelief::Stale) => {}
            Err(_) => self.trace.count("reply disbelieved"),
        }
    }
}
