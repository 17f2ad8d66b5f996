//! Votes that make calls void. They are ordered like any request, and each process reads them from
//! its own place in the log with the production [`Tally`], and votes with the production [`Voter`].

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use byzantine_consensus::{Body, Request, Sequence, Settled};
use byzantine_recovery::{MAX_VOTED_CALLS, Position, Tally, Vote, Voter};

use super::World;
use crate::app::Operation;
use crate::check::{Counted, Violation, voids_agree, voids_have_quorums};
use crate::fault::Fault;
use crate::node::wall_clock;
use crate::plan::{Plan, SECOND};
use crate::random::Random;

/// The target of a vote's request, before the number of its ballot.
const TARGET: &str = "/vote/";

/// More votes of one member than a tally keeps.
const FLOOD: usize = 36;

/// The votes of one run.
pub(super) struct Voting {
    random: Random,
    /// For how many milliseconds a vote counts.
    lifetime: u64,
    /// Every vote that was ever signed, with the number of the key. Nobody can forge one.
    ballots: Vec<(usize, Vote)>,
    /// How many requests carried one, and how many more the liars may send.
    sent: usize,
    lies_left: usize,
    /// The calls of each sequence that some apps do without, each with a bit for every machine.
    dispensable: Vec<Vec<(Position, u64)>>,
    writes: Vec<Position>,
    /// The write whose voiding administrators approve, and a bit for every machine where they do.
    approved: Option<(Position, u64)>,
    /// The members' votes in the log, and their tally from its beginning.
    counted: Vec<Counted>,
    tally: Tally,
    readers: BTreeMap<usize, Reader>,
}

/// One process's view of the votes.
struct Reader {
    instance: u32,
    first: Sequence,
    next: Sequence,
    tally: Tally,
    voter: Voter,
    dispensable: BTreeSet<Position>,
    /// The own vote that is not in the log yet.
    pending: Option<Vote>,
}

impl Voting {
    pub(super) fn of(plan: &Plan) -> Option<Self> {
        let mut random = Random::new(plan.options.seed, "votes");
        plan.faults.has(Fault::Voids).then(|| Self {
            lifetime: random.pick(&[300, 2000, 60_000, 60_000]),
            ballots: Vec::new(),
            sent: 0,
            lies_left: random.pick(&[6, 12, 12, 2 * FLOOD]),
            dispensable: Vec::new(),
            writes: Vec::new(),
            approved: None,
            counted: Vec::new(),
            tally: Tally::default(),
            readers: BTreeMap::new(),
            random,
        })
    }

    /// Notes the calls and votes of the next sequence, whose members have these keys.
    fn note(&mut self, settled: &Settled, keys: &[usize], (epoch, quorum): (u64, usize)) {
        let mut dispensable = Vec::new();
        for item in settled.call_items().into_iter().flatten() {
            let position = Position::new(settled.sequence.0, item.place.index);
            let number = item
                .request
                .target
                .strip_prefix(TARGET)
                .and_then(|it| it.parse().ok());
            if let Some((key, vote)) = number.and_then(|it: usize| self.ballots.get(it))
                && let Some(member) = keys.iter().position(|it| it == key)
            {
                let (member, vote, time) =
                    (super::replica_id(member).0, vote.clone(), settled.time.0);
                let counted = Counted {
                    member,
                    vote,
                    position,
                    time,
                    epoch,
                    quorum,
                };
                counted.add_to(&mut self.tally);
                self.counted.push(counted);
            }
            let machines = self.random.number() | self.random.pick(&[0, u64::MAX]);
            let has_failed = settled.answers[item.place.index as usize]
                .answer
                .content
                .starts_with(b"refused");
            match Operation::of(&item.request) {
                Some(Operation::Transfer { .. }) if !has_failed => {
                    self.writes.push(position);
                    if self.approved.is_none() && self.random.chance(20) {
                        self.approved = Some((position, machines));
                    }
                }
                Some(_) if self.random.chance(150) => dispensable.push((position, machines)),
                _ => {}
            }
        }
        self.dispensable.push(dispensable);
    }

    fn request(&mut self, ballot: usize) -> Request {
        self.sent += 1;
        Request {
            method: "POST".to_owned(),
            target: format!("{TARGET}{ballot}"),
            headers: Vec::new(),
            body: Body::of(Bytes::new()),
            key: format!("vote-{}", self.sent),
        }
    }

    fn sign(&mut self, key: usize, vote: Vote) -> Request {
        self.ballots.push((key, vote));
        self.request(self.ballots.len() - 1)
    }

    /// A liar repeats anybody's old vote, or votes for writes, dispensable calls and future ones.
    fn lie(&mut self, key: usize, now: u64) -> Request {
        self.lies_left -= 1;
        if !self.ballots.is_empty() && self.random.chance(500) {
            let ballot = self.random.place(self.ballots.len());
            return self.request(ballot);
        }
        let next = self.dispensable.len() as u64 + 1;
        let future = (next..next + 4).map(|it| Position::new(it, 0));
        let dispensable = self.dispensable.iter().flatten().map(|(call, _)| *call);
        let all = future.chain(dispensable).chain(self.writes.iter().copied());
        let calls = all
            .enumerate()
            .filter(|(place, _)| *place == 0 || self.random.chance(700));
        let calls = calls.map(|(_, it)| it).take(MAX_VOTED_CALLS).collect();
        let until = self.random.pick(&[now, now + self.lifetime, u64::MAX]);
        let vote = Vote::new(calls, self.random.chance(500), until);
        self.sign(key, vote.expect("it has a call"))
    }
}

impl World {
    /// Every process reads on in its ledger. Until shortly after the healing, it also votes.
    pub(super) fn vote_on_voids(&mut self) -> Result<(), Violation> {
        let Some(mut voting) = self.voting.take() else {
            return Ok(());
        };
        let known = voting.counted.len();
        for settled in &self.log.borrow().sequences()[voting.dispensable.len()..] {
            let begun = self
                .stages
                .partition_point(|it| it.chain.start() < settled.sequence.0);
            let stage = &self.stages[begun - 1];
            let epoch = stage.chain.current().membership().epoch();
            voting.note(settled, &stage.roster.keys, (epoch, stage.plan.quorum()));
        }
        if voting.counted.len() > known {
            self.trace.count(Fault::Voids.name());
            voids_have_quorums(&voting.tally, &voting.counted)?;
            if voting.tally.voids().next().is_some() {
                self.trace.count("call voided");
            }
        }
        for slot in 0..self.places.len() {
            let node = &self.places[slot].node;
            if node.is_up() && !node.is_guest() && !node.is_suspended() {
                self.read_votes(slot, &mut voting)?;
                if self.healed_at.is_none_or(|it| self.now < it + SECOND) {
                    self.cast_votes(slot, &mut voting)?;
                }
            }
        }
        self.voting = Some(voting);
        Ok(())
    }

    /// A new process begins wherever its replay does.
    fn read_votes(&self, slot: usize, voting: &mut Voting) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let (oldest, end) = (node.ledger.first_bodies(), node.ledger.last().next());
        let goes_on = |it: &Reader| it.instance == node.instance && it.next >= oldest;
        let mut reader = voting
            .readers
            .remove(&slot)
            .filter(goes_on)
            .unwrap_or_else(|| {
                let first = Sequence(voting.random.between(oldest.0, end.0));
                Reader {
                    instance: node.instance,
                    first,
                    next: first,
                    tally: Tally::default(),
                    voter: Voter::new(node.id().0),
                    dispensable: BTreeSet::new(),
                    pending: None,
                }
            });
        let new = reader.next.0..end.0;
        if !new.is_empty() {
            for counted in voting
                .counted
                .iter()
                .filter(|it| new.contains(&it.position.sequence()))
            {
                counted.add_to(&mut reader.tally);
                if let Some(own) = reader
                    .pending
                    .take_if(|it| *it == counted.vote && counted.member == node.id().0)
                {
                    reader.voter.ordered(&own);
                }
            }
            let calls = voting.dispensable.iter().flatten();
            let own = calls.filter(|(call, machines)| {
                new.contains(&call.sequence()) && machines >> slot & 1 == 1
            });
            reader.dispensable.extend(own.map(|(call, _)| *call));
            reader.next = end;
            voids_agree(&voting.tally, &reader.tally, reader.first.0..end.0)?;
        }
        voting.readers.insert(slot, reader);
        Ok(())
    }

    fn cast_votes(&mut self, slot: usize, voting: &mut Voting) -> Result<(), Violation> {
        let node = &self.places[slot].node;
        let key = self.stage(slot).roster.keys[usize::from(node.id().0)];
        let now = wall_clock(self.now, node.skew).max(node.ledger.time()).0;
        let mut requests = Vec::new();
        if self.is_liar(slot) && self.plan.faults.has(Fault::FalseVotes) {
            let count = if voting.lies_left > FLOOD { FLOOD } else { 1 };
            if voting.lies_left > 0 && !voting.ballots.is_empty() && voting.random.chance(200) {
                self.trace.count(Fault::FalseVotes.name());
                requests.extend((0..count).map(|_| voting.lie(key, now)));
            }
        } else if let Some(reader) = voting
            .readers
            .get_mut(&slot)
            .filter(|it| it.pending.is_none())
        {
            let approved = voting.approved.filter(|(call, machines)| {
                (reader.first.0..reader.next.0).contains(&call.sequence())
                    && machines >> slot & 1 == 1
            });
            let wanted = (&reader.dispensable, approved.map(|(call, _)| call));
            reader.pending = reader
                .voter
                .next(&reader.tally, wanted, (now, now + voting.lifetime));
            if let Some(vote) = reader.pending.clone() {
                let is_wanted =
                    |call: &Position| wanted.0.contains(call) || wanted.1 == Some(*call);
                Violation::unless(vote.calls().iter().all(is_wanted), "void", || {
                    format!(
                        "replica {} votes for a call that its app needs: {vote:?}",
                        node.id()
                    )
                })?;
                requests.push(voting.sign(key, vote));
            }
        }
        if !requests.is_empty() {
            self.input(slot, byzantine_consensus::Event::Submitted(requests));
        }
        Ok(())
    }
}
