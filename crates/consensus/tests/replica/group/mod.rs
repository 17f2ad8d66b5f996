//! A group of replicas in one thread. Nothing here waits: time moves when a test says so.
//!
//! After every turn a replica checks itself, and the referee checks it against the others.
#![allow(missing_docs, unreachable_pub, reason = "tests are its only readers")]

pub mod app;
pub mod clients;
mod faults;
pub mod forge;
mod host;
mod keys;
mod ledger;
mod network;
mod recovery;
mod referee;
pub mod succession;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    Body, Config, Event, Frame, Notice, Reason, Recipients, Replica, ReplicaId, Request, Standing,
    Time, UnixMillis,
};
use byzantine_proof::HttpSettings;

use host::Host;
use keys::Seal;
use network::Network;
pub use network::Sent;
use referee::Referee;
use succession::History;

/// T, in milliseconds like all times of these tests.
pub const TIMEOUT: u64 = 2_000;
pub const MINUTE: u64 = 60_000;
pub const DAY: u64 = 24 * 60 * MINUTE;
/// The members of a group of four, and the backups of its view 0.
pub const ALL: &[usize] = &[0, 1, 2, 3];
pub const BACKUPS: &[usize] = &[1, 2, 3];

/// One member.
pub struct Node {
    pub replica: Option<Replica>,
    pub host: Host,
    pub seal: Arc<Seal>,
    /// What came while it waited for its disk.
    inbox: Vec<Event>,
    /// How many proofs it has stored, and the configuration that its journal names.
    configuration: usize,
    journal_of: usize,
}

/// All members, and the network between them.
pub struct Group {
    pub nodes: Vec<Node>,
    pub network: Network,
    pub notices: Vec<(usize, Notice)>,
    pub now: Duration,
    /// What the wall clocks would have shown when `now` was zero.
    pub origin: UnixMillis,
    pub config: Config,
    /// Whether members that start from now on put the reads of a batch first.
    pub puts_reads_first: bool,
    history: History,
    referee: Referee,
    requests: usize,
}

impl Group {
    /// Members that have started and greeted each other.
    pub fn new(members: usize, faults: usize, window: u64) -> Self {
        Self::of_version(members, faults, window, byzantine_behavior::LATEST)
    }

    /// Like `new`, in a behavior version.
    pub fn of_version(members: usize, faults: usize, window: u64, behavior: u32) -> Self {
        let mut group = Self {
            nodes: (0..members).map(Node::new).collect(),
            network: Network::default(),
            notices: Vec::new(),
            now: Duration::from_secs(1),
            origin: UnixMillis(1_700_000_000_000),
            config: config(members, faults, window),
            puts_reads_first: false,
            history: History::new(members, faults),
            referee: Referee::default(),
            requests: 0,
        };
        group.set_initial(|http| HttpSettings { behavior, ..http });
        (0..members).for_each(|id| group.start(id));
        group.stabilize();
        group
    }

    pub fn of_four() -> Self {
        Self::new(4, 1, WINDOW)
    }

    pub fn time(&self) -> Time {
        Time {
            monotonic: self.now,
            unix: self.origin.after(self.now),
        }
    }

    pub fn submit(&mut self, gateway: usize, request: &Request) {
        self.handle(gateway, Event::Submitted(vec![request.clone()]));
    }

    /// A request under a key of its own.
    pub fn new_request(&mut self) -> Request {
        self.requests += 1;
        post(&format!("key-{}", self.requests), "/")
    }

    /// Submits new requests one after the other, each once the group is at rest.
    pub fn serve(&mut self, gateway: usize, count: u64) {
        for _ in 0..count {
            let request = self.new_request();
            self.submit(gateway, &request);
            self.stabilize();
        }
    }

    pub fn handle(&mut self, id: usize, event: Event) {
        self.handle_all(id, vec![event]);
    }

    /// Gives a replica several events for one turn.
    pub fn handle_all(&mut self, id: usize, events: Vec<Event>) {
        self.nodes[id].inbox.extend(events);
        if self.nodes[id].host.clock <= self.now {
            self.turn(id);
        }
    }

    /// Delivers frames and runs the apps until nothing moves. Time stands still.
    pub fn stabilize(&mut self) {
        assert!(
            (0..200_000).any(|_| !self.step()),
            "the group never came to rest"
        );
    }

    pub fn advance(&mut self, milliseconds: u64) {
        self.advance_until(milliseconds, |_| false);
    }

    /// Lets time pass until `done`, and returns how long that took; `None` if it took too long.
    pub fn advance_until(
        &mut self,
        milliseconds: u64,
        mut done: impl FnMut(&mut Self) -> bool,
    ) -> Option<Duration> {
        let (start, end) = (self.now, self.now + millis(milliseconds));
        self.stabilize();
        while !done(self) {
            if self.now == end {
                return None;
            }
            let next = self
                .nodes
                .iter()
                .filter_map(Node::due)
                .chain(self.network.due());
            self.now = next.fold(end, Duration::min).max(self.now);
            self.stabilize();
        }
        self.now.checked_sub(start)
    }

    /// Lets time pass as if all machines had been suspended.
    pub fn jump(&mut self, milliseconds: u64) {
        self.now += millis(milliseconds);
        self.stabilize();
    }

    fn step(&mut self) -> bool {
        let is_due = |node: &Node| node.due().is_some_and(|due| due <= self.now);
        if let Some(id) = self.nodes.iter().position(is_due) {
            self.turn(id);
        } else if let Some((id, event)) = self.network.arrival(self.now) {
            self.handle(id, event);
        } else {
            return self.run_app().is_some();
        }
        true
    }

    fn run_app(&mut self) -> Option<()> {
        let mut nodes = self.nodes.iter_mut().enumerate();
        let (id, ran) =
            nodes.find_map(|(id, it)| Some((id, it.host.app.run_next(id, self.now)?)))?;
        self.network
            .schedule(self.nodes[id].host.app.clock, id, id, ran);
        Some(())
    }

    fn turn(&mut self, id: usize) {
        let (time, node) = (self.time(), &mut self.nodes[id]);
        let mut events = std::mem::take(&mut node.inbox);
        let Some(replica) = &mut node.replica else {
            return;
        };
        if node.host.ledger.undurable() as u64 >= self.config.window {
            events.push(Event::Renew);
        }
        node.host.clock = self.now;
        if replica.turn(time, events, &mut node.host).is_ok() {
            assert_eq!(replica.check(), Ok(()), "replica {id}");
            assert!(replica.wake() > self.now, "replica {id} would spin");
        } else {
            node.end_process();
        }
        self.publish(id);
    }

    /// Rule 40: the other machines that are in the same configuration.
    fn linked(&self, id: usize) -> Vec<usize> {
        let same = |it: &usize| self.nodes[*it].configuration == self.nodes[id].configuration;
        (0..self.nodes.len())
            .filter(|it| *it != id && same(it))
            .collect()
    }

    /// Passes on what a turn kept, told and sent.
    fn publish(&mut self, from: usize) {
        let (linked, configuration) = (self.linked(from), self.nodes[from].configuration);
        let host = &mut self.nodes[from].host;
        self.referee.check_ledger(&host.ledger);
        for notice in host.notices.drain(..) {
            self.referee.check_notice(from, &notice);
            self.notices.push((from, notice));
        }
        for (at, recipients, frame) in host.outbox.drain(..) {
            self.referee.check_frame(from, configuration, &frame);
            assert_ne!(recipients, Recipients::One(replica_id(from)), "{frame:?}");
            let named =
                |to| [Recipients::All, Recipients::One(replica_id(to))].contains(&recipients);
            for to in linked.iter().copied().filter(|to| named(*to)) {
                let frame = frame.clone();
                self.network.send(at, Sent { from, to, frame });
            }
        }
    }
}

/// What tests look at. A list has a value for each replica that runs.
impl Group {
    pub fn replica(&self, id: usize) -> &Replica {
        self.nodes[id].replica.as_ref().expect("it runs")
    }

    pub fn standing(&self, id: usize) -> Standing {
        self.replica(id).standing()
    }

    pub fn running(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|id| self.nodes[*id].replica.is_some())
    }

    pub fn views(&self) -> Vec<u64> {
        self.running()
            .map(|id| self.replica(id).standing().view.0)
            .collect()
    }

    pub fn committed(&self) -> Vec<u64> {
        self.running()
            .map(|id| self.replica(id).standing().committed.0)
            .collect()
    }

    pub fn certified(&self) -> Vec<u64> {
        self.running()
            .map(|id| self.replica(id).standing().certified.0)
            .collect()
    }

    pub fn calls(&self) -> Vec<usize> {
        self.running()
            .map(|id| self.nodes[id].host.app.calls.len())
            .collect()
    }

    /// The status codes of all answers in a member's ledger.
    pub fn statuses(&self, id: usize) -> Vec<u16> {
        let answers = self.nodes[id]
            .host
            .ledger
            .sequences
            .iter()
            .flat_map(|it| &it.answers);
        answers.map(|it| app::leaf(&it.answer).status).collect()
    }

    /// The distinct frames of one kind that a replica sent, lost ones included.
    pub fn said(&self, id: usize, kind: &str) -> Vec<Frame> {
        let mut frames = Vec::new();
        for sent in &self.network.sent {
            if sent.from == id && sent.is(kind) && !frames.contains(&sent.frame) {
                frames.push(sent.frame.clone());
            }
        }
        frames
    }

    pub fn told(&self, id: usize) -> impl Iterator<Item = &Notice> {
        self.notices
            .iter()
            .filter(move |(by, _)| *by == id)
            .map(|(_, notice)| notice)
    }

    /// Why a replica suspected its primaries, in order.
    pub fn reasons(&self, id: usize) -> Vec<Reason> {
        let reason = |notice: &Notice| match notice {
            Notice::Suspected(_, reason) => Some(*reason),
            _ => None,
        };
        self.told(id).filter_map(reason).collect()
    }

    /// Asserts that all have one log, wait for nothing, and repeat STATUS and SUSPECT at most.
    #[track_caller]
    pub fn assert_at_rest(&mut self) {
        let before = self.network.sent.len();
        self.advance(2 * TIMEOUT);
        for id in self.running() {
            let standing = self.standing(id);
            let done = [standing.executed, standing.certified] == [standing.committed; 2];
            assert!(
                done && !standing.changing && standing.waiting == 0,
                "{id} waits: {standing:?}"
            );
            assert_eq!(standing.certified.0, self.certified()[0], "replica {id}");
        }
        let heard = |sent: &&Sent| {
            self.nodes[sent.to].replica.is_some() && !sent.is("STATUS") && !sent.is("SUSPECT")
        };
        assert_eq!(self.network.sent[before..].iter().find(heard), None);
    }
}

impl Node {
    fn new(id: usize) -> Self {
        Self {
            replica: None,
            host: Host::default(),
            seal: Arc::new(Seal::new(id)),
            inbox: Vec::new(),
            configuration: 0,
            journal_of: 0,
        }
    }

    /// When its next turn begins, unless something comes.
    fn due(&self) -> Option<Duration> {
        let wake = self.replica.as_ref()?.wake();
        Some(if self.inbox.is_empty() {
            wake.max(self.host.clock)
        } else {
            self.host.clock
        })
    }

    fn end_process(&mut self) {
        self.replica = None;
        self.inbox.clear();
        self.host.app.disconnect();
    }
}

fn config(members: usize, faults: usize, window: u64) -> Config {
    Config {
        replica: ReplicaId(0),
        membership: keys::membership(members, faults, 0),
        request_timeout: millis(TIMEOUT),
        window,
        clock_bound: Duration::from_secs(1),
        key_retention: millis(DAY),
        verdicts: Arc::new(app::Verdicts),
    }
}

pub fn post(key: &str, target: &str) -> Request {
    Request {
        method: "POST".into(),
        target: target.into(),
        headers: vec![],
        body: Body::of(Bytes::from_static(b"1")),
        key: key.into(),
    }
}

pub fn replica_id(id: usize) -> ReplicaId {
    ReplicaId(u8::try_from(id).unwrap())
}

pub const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}
