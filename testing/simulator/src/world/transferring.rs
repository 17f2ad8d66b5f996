//! State transfer between the machines: messages, certifying, pruning, and following without bodies.

use byzantine_consensus::{Entries, Event, ReplicaId, Sequence};
use byzantine_recovery::{Floor, Retention, Snapshot as _, is_pruned_by_peers};

use super::happening::Parcel;
use super::{Happening, NEVER, World};
use crate::check::Violation;
use crate::executor::Versions;
use crate::log::Log;
use crate::plan::{MILLISECOND, SECOND};
use crate::snapshots::{Image, Store};
use crate::transfer::{Following, Message, Outbox, Transfer};

/// Between two rounds of the tasks beside the core.
const TICK: u64 = 80 * MILLISECOND;

/// After this long, another peer is asked for entries.
const ASK_TIMEOUT: u64 = 3 * SECOND;

impl World {
    /// One round of every process's tasks, and the next one planned.
    pub(super) fn tick(&mut self) -> Result<(), Violation> {
        self.at(TICK, Happening::Tick);
        self.vote_on_voids()?;
        self.approach_ticks();
        self.tend_files()?;
        self.tend_pages()?;
        if self.plan.snapshots.is_none() {
            return Ok(());
        }
        self.damage_now_and_then();
        self.age();
        self.orchestrate()?;
        for slot in 0..self.places.len() {
            if self.places[slot].node.is_up() && self.places[slot].paused_until <= self.now {
                self.tend_app(slot)?;
                self.exchange_snapshots(slot);
                self.prune(slot);
                self.check_following(slot)?;
                self.after_recovery_step(slot)?;
                self.help_by_hand(slot)?;
                self.prune_entries(slot)?;
            }
        }
        Ok(())
    }

    /// A core has started, in a new process or in a new configuration.
    pub(super) fn begin_transfer(&mut self, slot: usize) {
        if self.plan.snapshots.is_none() {
            return;
        }
        let place = &mut self.places[slot];
        let (chain, node) = (
            &self.stages[place.node.configuration()].chain,
            &mut place.node,
        );
        place.transfer = Some(Transfer::new(&node.role.config.membership, node.id()));
        place.attempt = None;
        node.executor.start_after(&node.ledger);
        if let Some(floor) = Floor::of(chain) {
            let store = node.executor.versions.store_mut(chain.current().app());
            store.set_floor(floor);
        }
    }

    /// The store that a machine offers and fills: in a pause, that of the handover.
    pub(super) fn exchanged(&self, slot: usize) -> Option<&Store> {
        let current = self.stage(slot).chain.current();
        let versions = &self.places[slot].node.executor.versions;
        match current.switch() {
            Some(_) => Some(&versions.handover),
            None => versions.store(current.app()),
        }
    }

    fn exchange_snapshots(&mut self, slot: usize) {
        let (place, log, mut out) = (&mut self.places[slot], self.log.borrow(), Outbox::new());
        let current = self.stages[place.node.configuration()].chain.current();
        let Some(transfer) = &mut place.transfer else {
            return;
        };
        let (end, paused) = (place.node.ledger.last(), current.switch().is_some());
        let names_state = self.plan.snapshots.is_some_and(|it| it.names_state) && !paused;
        let is_named = |image: &Image| names_state && has_last_call(&log, image);
        let anchor = place.node.ledger.anchor();
        let gone = anchor.map(|it| place.node.ledger.calls_up_to(it.sequence()));
        let store = exchanged_mut(&mut place.node.executor.versions, current.app(), paused);
        transfer.certify(
            store,
            |it| it.sequence() <= end && Some(it.bank().applied) > gone && is_named(it),
            self.now,
            &mut out,
        );
        transfer.fetch(store, is_named, self.now, &mut out);
        drop(log);
        self.post(slot, out);
    }

    /// Bodies are kept for longer than joining takes. That matters only where a single provider
    /// grows, since no f+1 members could then say that they are pruned.
    fn kept_for_joiners(&self) -> Sequence {
        let joiners = (1..self.places.len())
            .filter(|it| self.plan.faulty == 0 && !self.admin.keeps_down(*it));
        let ends = joiners.map(|it| self.places[it].node.ledger.last());
        ends.min().unwrap_or(Sequence(u64::MAX))
    }

    fn prune(&mut self, slot: usize) {
        let kept = self.kept_for_joiners();
        let node = &mut self.places[slot].node;
        let (versions, service) = (
            &node.executor.versions,
            self.stages[node.configuration()].chain.current().app(),
        );
        let covered = versions.store(service).and_then(|it| {
            it.catalog()
                .retention()
                .prunable(node.ledger.last(), self.plan.window)
        });
        if let Some((covered, replica)) = covered.zip(node.replica())
            && !versions.is_cut()
        {
            let executed = replica.standing().executed;
            if node.ledger.prune(covered.min(executed).min(kept)) {
                self.trace.count("pruned");
                let (id, first) = (node.id(), node.ledger.first_bodies());
                self.trace
                    .line(self.now, || format!("r{id} has bodies from s{first} on"));
            }
        }
    }

    pub(super) fn post(&mut self, from: usize, out: Outbox) {
        for (to, message) in out {
            let Some(to) = self.route(from, to) else {
                continue;
            };
            let configuration = self.places[from].node.configuration();
            for arrival in self.network.fate(from, to).arrivals.into_iter().flatten() {
                let message = message.clone();
                let parcel = Parcel {
                    from,
                    to,
                    configuration,
                    message,
                };
                self.at(arrival, Happening::Transfer(Box::new(parcel)));
            }
        }
    }

    pub(super) fn receive(&mut self, parcel: Parcel) -> Result<(), Violation> {
        let (slot, place) = (parcel.to, &self.places[parcel.to]);
        let listens = place.node.is_up() && place.node.configuration() == parcel.configuration;
        if !listens || self.network.is_cut(parcel.from, slot) {
            return Ok(());
        }
        if place.paused_until > self.now {
            self.at(
                place.paused_until - self.now,
                Happening::Transfer(Box::new(parcel)),
            );
            return Ok(());
        }
        let machine = usize::from(self.places[parcel.from].node.machine.0);
        let (id, from) = (place.node.id(), self.stage(slot).roster.id_of(machine));
        self.trace.line(self.now, || {
            format!(
                "r{id} <- r{from} {}",
                crate::trace::describe_transfer(&parcel.message)
            )
        });
        let replies = self.false_anchor(slot, parcel.from, &parcel.message);
        let replies = replies.or_else(|| self.false_replies(slot, parcel.from, &parcel.message));
        let replies = replies.unwrap_or_else(|| self.replies(slot, from, &parcel.message));
        self.post(slot, replies.into_iter().map(|it| (from, it)).collect());
        self.take_in(slot, from, parcel.message)?;
        // A process that has just ended knows its floor again only at its next start.
        if self.places[slot].node.is_up() {
            self.after_recovery_step(slot)?;
        }
        Ok(())
    }

    /// What a correct replica responds.
    pub(super) fn replies(&self, slot: usize, asker: ReplicaId, message: &Message) -> Vec<Message> {
        let (ledger, store) = (&self.places[slot].node.ledger, self.exchanged(slot));
        match *message {
            Message::AskEntries(first) => {
                let entries = ledger.entries(first.min(ledger.last()), self.plan.window);
                let entries = entries.map(|it| Message::Entries(Box::new(it)));
                let anchor = ledger
                    .anchor()
                    .filter(|it| first.min(ledger.last()) <= it.sequence());
                [self.bodies_for(slot, asker)]
                    .into_iter()
                    .chain(anchor.map(|it| Message::Anchor(Box::new(it.clone()))))
                    .chain(entries)
                    .collect()
            }
            Message::AskOffers => {
                let offered = store.map(|it| it.catalog().offered());
                vec![Message::Offers(offered.unwrap_or_default())]
            }
            Message::AskChunk(snapshot, index) if store.is_some_and(|it| it.can_read(snapshot)) => {
                vec![Message::Chunk(snapshot, index, true)]
            }
            _ => Vec::new(),
        }
    }

    /// Rule 35: nothing that a guest says is counted.
    fn take_in(&mut self, slot: usize, from: ReplicaId, message: Message) -> Result<(), Violation> {
        let place = &mut self.places[slot];
        let Some(transfer) = place
            .transfer
            .as_mut()
            .filter(|it| it.others.contains(&from))
        else {
            return Ok(());
        };
        match message {
            Message::Bodies(first) => {
                transfer.bodies.insert(from, first);
                return self.check_following(slot);
            }
            Message::Entries(entries) => return self.follow(slot, from, *entries),
            Message::Anchor(anchor) => return self.on_anchor(slot, from, *anchor),
            Message::Offers(offered) => transfer.offers.record(from, offered),
            Message::Chunk(snapshot, index, is_right) => {
                let (chunk, mut out) = ((snapshot, index, is_right), Outbox::new());
                if let Some((image, is_candidate)) =
                    transfer.on_chunk(from, chunk, self.now, &mut out)
                {
                    let current = self.stages[place.node.configuration()].chain.current();
                    let versions = &mut place.node.executor.versions;
                    exchanged_mut(versions, current.app(), current.switch().is_some())
                        .take_over(image, is_candidate);
                    self.trace.count("snapshot fetched");
                }
                self.post(slot, out);
            }
            _ => {}
        }
        Ok(())
    }

    /// Begins to follow without bodies, asks another peer, or ends.
    fn check_following(&mut self, slot: usize) -> Result<(), Violation> {
        let place = &mut self.places[slot];
        let node = &mut place.node;
        let Some(transfer) = place.transfer.as_mut().filter(|_| node.is_up()) else {
            return Ok(());
        };
        let (next, bodies) = (node.ledger.last().next(), transfer.bodies.values().copied());
        let is_needed = is_pruned_by_peers(next, bodies, &node.role.config.membership);
        match (&mut transfer.following, is_needed) {
            (None, true) if node.has_turned() => {
                node.suspend();
                (self.wakes[slot], place.running) = (NEVER, false);
                transfer.following = Some(Following::new(&node.ledger.state(), self.now));
                self.ask_for_entries(slot, 0);
                return self.may_do_without_bodies(slot);
            }
            (Some(it), true) if self.now > it.asked + ASK_TIMEOUT => {
                it.fail(transfer.others[it.source], self.now);
                self.ask_for_entries(slot, 1);
            }
            (Some(_), false) => {
                transfer.following = None;
                node.resume(self.now);
                place.approves = None;
                place.links.clear();
                self.trace.count("followed without bodies");
                self.notice_links(slot);
                self.input(slot, Event::Renew);
                self.deliver_late_commits(slot);
            }
            _ => {}
        }
        Ok(())
    }

    /// Asks the peer that comes `step` places after the last one.
    pub(super) fn ask_for_entries(&mut self, slot: usize, step: usize) {
        if let Some(transfer) = &mut self.places[slot].transfer
            && let Some(following) = &mut transfer.following
        {
            following.source = (following.source + step) % transfer.others.len();
            following.asked = self.now;
            let ask = Message::AskEntries(following.follower.next());
            let out = vec![(transfer.others[following.source], ask)];
            self.post(slot, out);
        }
    }

    fn follow(&mut self, slot: usize, from: ReplicaId, entries: Entries) -> Result<(), Violation> {
        let place = &mut self.places[slot];
        let Some(following) = place.transfer.as_mut().and_then(|it| it.on_entries(from)) else {
            return Ok(());
        };
        let (node, next) = (&mut place.node, following.follower.next());
        match following
            .follower
            .follow(entries, &node.role.members, |_| true)
        {
            Ok(Some(certified)) => {
                node.ledger.keep_bare(certified)?;
                self.checks.gave_up_history(slot);
            }
            Ok(None) if following.follower.next() == next => return Ok(()),
            Ok(None) => {}
            Err(_) => {
                following.fail(from, self.now);
                following.source += 1;
            }
        }
        if following.follower.next() > next {
            (following.fruitless, following.futile) = (0, (0, None));
        }
        if let Some(ending) = node
            .ledger
            .ending()
            .filter(|it| it.sequence() > node.role.members.start())
        {
            let number = node.configuration();
            self.ends(number, &ending)?;
            return self.leave(slot);
        }
        self.check_following(slot)?;
        self.ask_for_entries(slot, 0);
        Ok(())
    }

    /// Tells the peers that asked the core for pruned entries where bodies begin.
    pub(super) fn tell_pruned(&mut self, slot: usize, peers: &[ReplicaId]) {
        let first = self.places[slot].node.ledger.first_bodies();
        for &peer in peers {
            if let Some(transfer) = &mut self.places[slot].transfer {
                transfer.disclosure.note_refusal(peer, first);
            }
            let out = vec![(peer, self.bodies_for(slot, peer))];
            self.post(slot, out);
        }
    }

    /// Rule 32: tells a peer which bodies to do without.
    fn bodies_for(&self, slot: usize, peer: ReplicaId) -> Message {
        let (place, service) = (&self.places[slot], self.stage(slot).chain.current().app());
        let (first, certified) = (place.node.ledger.first_bodies(), place.node.ledger.last());
        let store = place.node.executor.versions.store(service);
        let retention = store.map_or_else(|| Retention::new([]), |it| it.catalog().retention());
        let assured = retention.assured(first, certified, self.plan.window);
        let transfer = place.transfer.as_ref();
        Message::Bodies(transfer.map_or(first, |it| it.disclosure.told(peer, first, assured)))
    }

    /// Only a correct peer's pruning is a reason to give up bodies.
    fn may_do_without_bodies(&self, slot: usize) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let is_justified =
            self.checks.most_pruned > Sequence(0) && self.checks.most_pruned > node.ledger.last();
        Violation::unless(is_justified || !self.is_correct(slot), "retention", || {
            format!(
                "replica {} gives up bodies that no correct replica has pruned",
                node.id()
            )
        })
    }
}

fn exchanged_mut<'a>(versions: &'a mut Versions, service: &str, paused: bool) -> &'a mut Store {
    if paused {
        &mut versions.handover
    } else {
        versions.store_mut(service)
    }
}

/// Whether the certified log has a snapshot's sequence, and the same last call there.
fn has_last_call(log: &Log, image: &Image) -> bool {
    log.at(image.sequence())
        .is_some_and(|it| it.ordinal == image.bank().applied)
}
