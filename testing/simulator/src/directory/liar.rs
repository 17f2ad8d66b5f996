//! Faulty members that want as many restart points as they can get, and their own files adopted.

use std::collections::BTreeMap;

use byzantine_recovery::PointVote;
use byzantine_recovery::directory::{self as machine, Condition};

use super::{Captured, FALSE_REQUEST, Files, Kept, Kind, Offer, Report, Service, Statement};

/// The most requests that they make in a run. Each can delay an adoption.
const MOST_REQUESTS: usize = 30;

/// All liars of a run, who collude.
#[derive(Debug)]
pub struct Liar {
    members: usize,
    forged: Captured,
    /// All that each correct member has ever signed, the latest last.
    hoard: BTreeMap<usize, Vec<Statement>>,
    /// The newest snapshot of a correct member, and the copy that one has last reported.
    newest: Option<Offer>,
    copy: Option<Kept>,
    requests_left: usize,
}

impl Liar {
    pub fn new(members: usize) -> Self {
        let forged = Files {
            writes: Vec::new(),
            is_forged: true,
        };
        Self {
            members,
            forged: forged.capture(),
            hoard: BTreeMap::new(),
            newest: None,
            copy: None,
            requests_left: MOST_REQUESTS,
        }
    }

    pub fn hear(&mut self, member: usize, report: &Report) {
        let signed = self.hoard.entry(member).or_default();
        let statement = report.said.statement;
        signed.extend(statement.filter(|it| !signed.contains(it)));
        let offered = report.snapshots.first().map(|(offer, _)| *offer);
        let both = self.newest.into_iter().chain(offered);
        self.newest = both.max_by_key(|it| it.point.ordinal);
        if report.kept.is_some() {
            self.copy.clone_from(&report.kept);
        }
    }

    /// It needs a repair, serves, has the newest snapshot and the best copy, all at once.
    pub fn report(&self, service: &mut Service) -> Report {
        let last = service.last_call();
        let differs_at = service.last_app_call();
        let random = &mut service.random;
        let vote = random.pick(&[PointVote::repair(differs_at), PointVote::demand(differs_at)]);
        let forge = |offer| Offer {
            digest: self.forged.digest,
            ..offer
        };
        let echoed = self.copy.as_ref().filter(|_| random.chance(400));
        let kept = Kept {
            content: echoed.map_or(&self.forged, |it| &it.content).clone(),
            finished: random.pick(&[last, last, last, last / 2, u64::MAX]),
            is_saved: random.chance(900),
            has_failed: false,
        };
        let mut said = machine::Report::default();
        (said.app, said.statement) = (Condition::Serving, Some(Statement::Vote(vote)));
        said.kept = Some(kept.judged(service, 0, 0));
        let random = &mut service.random;
        said.newest = self.newest.map(|it| (it.point.ordinal, forge(it).name()));
        Report {
            said,
            are_files_needed: false,
            last_call: random.pick(&[last, last + 3, u64::MAX]),
            snapshots: Vec::from_iter(self.newest.map(|it| (forge(it), true))),
            kept: Some(kept),
            contents: Vec::from_iter(random.chance(700).then(|| self.forged.clone())),
        }
    }

    /// Their own statements, with the latest or any earlier ones of the correct members.
    pub fn request(&mut self, service: &mut Service) -> Option<Vec<Statement>> {
        let (last, random) = (service.last_call(), &mut service.random);
        let is_news = (service.calls.last()).is_some_and(|it| !matches!(it.kind, Kind::Request(_)));
        if self.requests_left == 0 || !random.chance(if is_news { 800 } else { 100 }) {
            return None;
        }
        self.requests_left -= 1;
        let is_latest = random.chance(700);
        let mut choose = |signed: &Vec<Statement>| {
            let any = signed.get(random.place(signed.len()));
            if is_latest { signed.last() } else { any }.copied()
        };
        let mut chosen = self
            .hoard
            .values()
            .filter_map(&mut choose)
            .collect::<Vec<_>>();
        let own = match chosen.iter().find(|it| it.vote().is_none()).copied() {
            Some(adoption) if random.chance(700) => {
                let signers = self.hoard.values().filter(|it| it.contains(&adoption));
                chosen = vec![adoption; signers.count()];
                adoption
            }
            _ if random.chance(100) => Statement::Adoption {
                digest: self.forged.digest,
                finished: last,
                after: last,
            },
            _ => Statement::Vote(PointVote::demand(last)),
        };
        service.events.push(FALSE_REQUEST);
        Some([vec![own; self.members], chosen].concat())
    }
}
