//! Voiding by quorum, among four members.

use std::collections::BTreeSet;

use byzantine_recovery::{MAX_VOTED_CALLS, Position, Tally, Vote, Voter};

const CALL: Position = Position::new(5, 1);
const LIFETIME: u64 = 60;

/// A log in which every vote has a batch of its own.
struct Log {
    tally: Tally,
    sequence: u64,
    time: u64,
    epoch: u64,
}

impl Log {
    fn after(sequence: u64) -> Self {
        Self {
            tally: Tally::default(),
            sequence,
            time: 0,
            epoch: 0,
        }
    }

    fn order(&mut self, member: u8, vote: Vote) -> Position {
        self.sequence += 1;
        let position = Position::new(self.sequence, 0);
        self.tally
            .count((member, vote), (position, self.time), (self.epoch, 3));
        position
    }

    fn vote(&mut self, member: u8) -> Position {
        let vote = Vote::new([CALL].into(), true, self.time + LIFETIME);
        self.order(member, vote.expect("one call fits into a vote"))
    }

    /// Lets the members vote for `seconds`, and returns the number of their votes.
    fn run(&mut self, voters: &mut [Voter], calls: &BTreeSet<Position>, seconds: u64) -> u64 {
        let before = self.sequence;
        for _ in 0..seconds {
            self.time += 1;
            for (member, voter) in (0..).zip(&mut *voters) {
                let times = (self.time, self.time + LIFETIME);
                if let Some(vote) = voter.next(&self.tally, (calls, None), times) {
                    voter.ordered(&vote);
                    self.order(member, vote);
                }
            }
        }
        self.sequence - before
    }
}

#[test]
fn the_third_member_decides_and_a_repeated_vote_does_not() {
    let mut log = Log::after(5);
    for member in [0, 0, 0, 1, 1] {
        log.vote(member);
    }
    assert_eq!(log.tally.voided_by(CALL), None);
    let deciding = log.vote(3);
    log.vote(2);
    assert_eq!(log.tally.voids().collect::<Vec<_>>(), [(CALL, deciding)]);
}

#[test]
fn votes_count_neither_early_nor_late_nor_in_another_epoch() {
    type Change = fn(&mut Log);
    let changes: [(u64, Change); 3] = [
        (2, |log| log.sequence = 9),
        (5, |log| log.time += LIFETIME + 1),
        (5, |log| log.epoch += 1),
    ];
    for (start, change) in changes {
        let mut log = Log::after(start);
        log.vote(0);
        log.vote(1);
        change(&mut log);
        log.vote(2);
        assert_eq!(log.tally.voided_by(CALL), None);
    }
}

#[test]
fn members_that_come_to_agree_hours_apart_reach_a_quorum_with_few_votes() {
    let (mut log, calls) = (Log::after(5), [CALL].into());
    let mut voters = [0, 1, 2].map(Voter::new);
    assert_eq!(log.run(&mut voters[..1], &calls, 30), 1);
    assert_eq!(log.run(&mut voters[..2], &calls, 10_000), 2);
    assert_eq!(log.tally.voided_by(CALL), None);
    assert_eq!(log.run(&mut voters, &calls, 10_000), 3);
    assert!(log.tally.voided_by(CALL).is_some());
}

#[test]
fn more_calls_than_fit_into_the_counted_votes_all_become_void() {
    let calls: BTreeSet<_> = (1..=4096).map(|it| Position::new(it, 0)).collect();
    let (mut log, mut voters) = (Log::after(5000), [0, 1, 2].map(Voter::new));
    log.run(&mut voters[..1], &calls, 70);
    log.run(&mut voters, &calls, 140);
    assert_eq!(log.tally.voids().count(), calls.len());
}

#[test]
fn an_approved_call_is_voted_for_until_it_is_void() {
    let (mut log, mut voter) = (Log::after(5), Voter::new(0));
    let mut casts = |log: &mut Log| {
        let times = (log.time, log.time + LIFETIME);
        let vote = voter.next(&log.tally, (&BTreeSet::new(), Some(CALL)), times);
        vote.inspect(|it| voter.ordered(it))
            .map(|it| log.order(0, it))
            .is_some()
    };
    assert!(casts(&mut log) && !casts(&mut log));
    log.time += LIFETIME + 1;
    assert!(casts(&mut log));
    log.vote(1);
    log.vote(2);
    log.time += LIFETIME + 1;
    assert!(!casts(&mut log));
}

#[test]
fn the_result_for_a_call_is_the_same_wherever_before_it_the_count_begins() {
    let mut voids = 0;
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let start = random.u64(1..300);
        let (mut whole, mut part) = (Log::after(0), Log::after(start - 1));
        for sequence in 1..400_u64 {
            whole.time += random.u64(..2);
            whole.epoch += u64::from(random.u8(..) == 0);
            let near = |_| Position::new((sequence + 3).saturating_sub(random.u64(..60)), 1);
            let calls = (0..2).map(near).collect();
            let until = (whole.time + random.u64(..200)).saturating_sub(20);
            let vote = Vote::new(calls, random.bool(), until).unwrap();
            let member = random.u8(..8).saturating_sub(4);
            whole.order(member, vote.clone());
            if sequence >= start {
                (part.time, part.epoch) = (whole.time, whole.epoch);
                part.order(member, vote);
            }
        }
        let later = |log: &Log| -> Vec<_> {
            let voids = log.tally.voids();
            voids.filter(|it| it.0.sequence() >= start).collect()
        };
        assert_eq!(later(&whole), later(&part), "seed {seed}");
        voids += later(&part).len();
    }
    assert!(voids > 300, "{voids}");
}

#[test]
fn a_vote_names_some_calls_but_not_too_many() {
    let vote = |count| Vote::new((0..count).map(|it| Position::new(1, it)).collect(), true, 0);
    let most = u32::try_from(MAX_VOTED_CALLS).unwrap();
    assert!(vote(0).is_none() && vote(most).is_some() && vote(most + 1).is_none());
}

#[test]
fn a_position_is_read_as_it_is_written_and_nothing_else_is_one() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..1000 {
        let position = Position::new(random.u64(..), random.u32(..));
        assert_eq!(format!(" {position}\r\n").parse(), Ok(position));
    }
    for text in ["", "5", "5.", ".1", "5.1.2", "-5.1", "5,1", "5.4294967296"] {
        assert!(text.parse::<Position>().is_err(), "{text}");
    }
}
