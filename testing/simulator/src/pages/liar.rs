//! Faulty members that take sides where correct apps differ, and tell each member what suits them.

use std::collections::BTreeMap;

use byzantine_recovery::PointVote;
use byzantine_recovery::differences::Holding;
use byzantine_recovery::directory::{Condition, Statement};

use super::{Data, Page, Report, Response, Service};
use crate::random::Random;
use crate::world::replica_id;

/// Which snapshot of a restart point they claim to hold, vouch for, and know to be certified.
#[derive(Debug, Clone, Copy)]
enum Side {
    Rarest,
    Listeners,
    Any,
    Neither,
}

/// All liars of a run, who collude.
#[derive(Debug)]
pub struct Liar {
    side: Side,
    votes_per_mille: u32,
    wants_turn_per_mille: u32,
    votes_for_points: bool,
}

impl Liar {
    pub fn new(random: &mut Random) -> Self {
        use Side::{Any, Listeners, Neither, Rarest};
        Self {
            side: random.pick(&[Rarest, Rarest, Rarest, Listeners, Any, Neither]),
            votes_per_mille: random.pick(&[1000, 1000, 500, 0]),
            wants_turn_per_mille: random.pick(&[0, 0, 300, 1000]),
            votes_for_points: random.chance(600),
        }
    }

    /// What the app of a correct member might respond.
    pub fn respond(service: &mut Service, page: Page, call: u64, data: &Data) -> Response {
        let toss = service.plan.coin.toss(&mut service.random);
        data.before(call).execute(page, call, toss)
    }

    /// What one of them tells a correct member, given the snapshots of all correct members.
    pub fn report(
        &self,
        service: &mut Service,
        (from, to): (usize, usize),
        all: &[Holding],
    ) -> Report {
        let mut points = BTreeMap::<_, Vec<Holding>>::new();
        for holding in all {
            points.entry(holding.place).or_default().push(*holding);
        }
        let (mut report, random) = (Report::default(), &mut service.random);
        for there in points.values() {
            let holders =
                |one: &&Holding| there.iter().filter(|it| it.digest == one.digest).count();
            let chosen = match self.side {
                Side::Rarest => there.iter().min_by_key(holders),
                Side::Listeners => there.iter().find(|it| usize::from(it.replica) == to),
                Side::Any => there.get(random.place(there.len())),
                Side::Neither => None,
            };
            report.holdings.extend(chosen.map(|it| {
                let mut claimed = Holding::new(replica_id(from).0, it.place, it.digest);
                (claimed.is_vouched, claimed.is_certified) = (true, true);
                claimed
            }));
        }
        report.claim.votes = random.chance(self.votes_per_mille);
        report.claim.wants_turn = random.chance(self.wants_turn_per_mille);
        let vote = PointVote::repair(service.order.last_app_call());
        report.said.app = Condition::Serving;
        report.said.statement = self.votes_for_points.then_some(Statement::Vote(vote));
        report
    }
}
