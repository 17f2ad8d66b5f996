//! An app with pages that differ between correct replicas, and its sidecars (rules 89 to 93).
//!
//! Its data stands beside the bank, which answers the innocent requests. A replica whose app does not
//! run responds *lost*, or responds only once that app has started.

mod comparison;
mod liar;
mod page;
mod plan;
mod replica;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use byzantine_consensus::{Digest, Execution, Judgement, Settled};
use byzantine_recovery::differences::{Claim, Holding};
use byzantine_recovery::directory::{self as machine, Seat};

use crate::app::Operation;
use crate::check::{ValueChecks, Violation, is_verdict};
use crate::directory;
use crate::plan::Plan;
use crate::random::Random;
use crate::world::replica_id;

pub use liar::Liar;
pub use page::{Coin, Data, PAGE, Page, Shown};
pub use plan::{PagePlan, State};
pub use replica::Replica;

pub const PAGES: &str = "pages";
pub const OPPOSED: &str = "opposed";
pub const TURN: &str = "turn taken";
pub const MUTED: &str = "muted";
pub const UNMUTED: &str = "snapshot for a muted app";
pub const TOLERATED: &str = "replayed write outvoted";
pub const GIVEN_UP: &str = "inherited write differs";
pub const CERTIFIED_FILES: &str = "changed to certified files";
pub const VOUCHED_FILES: &str = "changed to vouched files";
pub const GAP: &str = "replay changed what reads had shown";

/// What the summary of a swarm counts in runs with such pages.
pub const AROUND_PAGES: [&str; 9] = [
    OPPOSED,
    TURN,
    MUTED,
    UNMUTED,
    TOLERATED,
    GIVEN_UP,
    CERTIFIED_FILES,
    VOUCHED_FILES,
    GAP,
];

/// An app's response. That to an innocent request shows nothing.
pub type Response = Option<Shown>;

/// What a member tells the others.
#[derive(Debug, Default)]
pub struct Report {
    pub claim: Claim,
    pub holdings: Vec<Holding>,
    pub said: machine::Report,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    page: Option<Page>,
    is_write: bool,
    /// Absent until it is certified, and for a 502.
    certified: Option<Response>,
}

/// The settings and the committed order, which all machines share.
#[derive(Debug)]
pub struct Service {
    pub plan: PagePlan,
    pub random: Random,
    /// Knows the requests for restart points, and checks the points.
    pub order: directory::Service,
    members: usize,
    /// f+1 and q.
    quorums: (usize, usize),
    calls: Vec<Call>,
    /// The certified sequences that it has read.
    settled: usize,
    /// Each snapshot that a correct member has taken.
    contents: BTreeMap<Digest, Data>,
    /// The last call of the newest snapshot that each correct member has known to be certified.
    witnessed: BTreeMap<u8, u64>,
    /// The correct members that have said at some time that they do not vote.
    pub idle: BTreeSet<usize>,
    pub values: ValueChecks,
    violation: Option<Violation>,
    /// What the world has yet to count, and at which member.
    pub events: Vec<(usize, &'static str)>,
}

impl Service {
    pub fn new(plan: &Plan, pages: PagePlan) -> Self {
        Self {
            plan: pages,
            random: Random::new(plan.options.seed, "pages"),
            order: directory::Service::new(plan),
            members: plan.options.members,
            quorums: (plan.faulty + 1, plan.quorum()),
            calls: Vec::new(),
            settled: 0,
            contents: BTreeMap::new(),
            witnessed: BTreeMap::new(),
            idle: BTreeSet::new(),
            values: ValueChecks::default(),
            violation: None,
            events: Vec::new(),
        }
    }

    /// Takes note of a committed batch, and returns its calls.
    pub fn note_batch(&mut self, execution: &Execution) -> Range<u64> {
        for item in &execution.items {
            if item.judgement == Judgement::Call(self.calls.len() as u64 + 1) {
                let page = match Operation::of(&item.request) {
                    Some(Operation::Page(page)) => Some(page),
                    _ => None,
                };
                self.calls.push(Call {
                    page,
                    is_write: item.request.method != "GET",
                    certified: None,
                });
            }
        }
        self.order.note_batch(execution)
    }

    /// Reads on in the certified log, and checks the values in it.
    pub fn note_log(&mut self, log: &[Rc<Settled>]) {
        for settled in log[self.settled..].iter().flat_map(|it| &it.answers) {
            let Some(ordinal) = settled.call.filter(|_| !is_verdict(&settled.answer)) else {
                continue;
            };
            let (call, shown) = (&mut self.calls[place(ordinal)], Shown::of(&settled.answer));
            call.certified = Some(shown);
            let stored = shown.filter(|it| it.cell > 0);
            match stored.map(|it| self.values.certified(ordinal, it, call.is_write)) {
                Some(Ok(true)) => self.events.push((0, GAP)),
                Some(Err(violation)) => self.note(Err(violation)),
                _ => {}
            }
        }
        self.settled = log.len();
    }

    /// What was broken so far.
    pub fn verdict(&mut self) -> Result<(), Violation> {
        self.order.checks.verdict()?;
        self.violation.take().map_or(Ok(()), Err)
    }

    fn call(&self, ordinal: u64) -> Call {
        self.calls[place(ordinal)]
    }

    fn seat(&self, member: usize) -> Seat {
        Seat::new(replica_id(member).0, self.members - 1, self.quorums)
    }

    /// A member seeks or begins a repair, which no deterministic app needs.
    fn repairs(&mut self, member: usize, event: &'static str) {
        self.events.push((member, event));
        self.require(!self.plan.pages.is_empty(), "needless-repair", || {
            format!("the app of replica {member} is deterministic, and yet: {event}")
        });
    }

    fn witness(&mut self, holding: &Holding) {
        if holding.is_certified {
            let newest = self.witnessed.entry(holding.replica).or_default();
            *newest = holding.place.ordinal.max(*newest);
        }
    }

    /// Rule 90: whoever finds the bodies up to this call pruned must find f+1 correct witnesses.
    fn may_prune(&mut self, member: usize, call: u64) {
        let witnesses = self.witnessed.values().filter(|it| **it >= call).count();
        self.require(
            call == 0 || witnesses >= self.quorums.0,
            "retention",
            || format!("replica {member} prunes up to call {call}, which {witnesses} can witness"),
        );
    }

    fn require(&mut self, holds: bool, invariant: &'static str, detail: impl FnOnce() -> String) {
        self.note(Violation::unless(holds, invariant, detail));
    }

    /// Keeps the first violation for [`Self::verdict`].
    fn note(&mut self, checked: Result<(), Violation>) {
        self.violation = self.violation.take().or(checked.err());
    }
}

fn place(ordinal: u64) -> usize {
    usize::try_from(ordinal - 1).expect("a run has few calls")
}
