//! Vouching, the choice of files at a restart point, and turns.

use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_proof::Digest;
use byzantine_recovery::RestartPlace;
use byzantine_recovery::differences::{Choice, Claim, Differences, Event, Holding, Holdings};
use byzantine_recovery::directory::Seat;

const QUORUMS: (usize, usize) = (2, 3);

const POINT: RestartPlace = RestartPlace::new(8, Sequence(8), UnixMillis(0));

fn files(name: char) -> Digest {
    Digest::of(&[name.to_ascii_lowercase() as u8])
}

/// Each member's snapshot at the point: a capital letter if it vouches, and `-` if it has none.
fn holdings(members: &str) -> Holdings {
    let held = (0..).zip(members.chars()).filter(|it| it.1 != '-');
    let all = held.map(|(id, name)| {
        let mut holding = Holding::new(id, POINT, files(name));
        holding.is_vouched = name.is_uppercase();
        holding
    });
    Holdings::new(all.collect(), QUORUMS)
}

/// The claims of the peers of `own`, of which those in `idle` do not vote.
fn peers(own: u8, idle: &[u8]) -> Vec<(u8, Claim)> {
    let claim = |id| {
        let claim = Claim {
            votes: !idle.contains(&id),
            ..Claim::default()
        };
        (id, claim)
    };
    (0..4).filter(|it| *it != own).map(claim).collect()
}

fn after(events: &[Event]) -> Differences {
    let mut differences = Differences::default();
    for event in [Event::Rebuilt(None), Event::Live(1)].iter().chain(events) {
        differences.observe(*event);
    }
    differences
}

fn choice(members: &str, own: u8, events: &[Event], (waited, idle): (u64, &[u8])) -> Choice {
    let mut differences = after(events);
    let name = members.chars().nth(own.into()).unwrap();
    differences.observe(Event::Captured(POINT, files(name)));
    let seat = Seat::new(own, 3, QUORUMS);
    differences.choose(&holdings(members), (seat, &peers(own, idle)), waited)
}

#[test]
fn a_member_vouches_only_once_every_call_of_its_snapshot_is_known_to_be_given() {
    use Event::{Compared, Missed, Outvoted};
    for (events, vouches) in [
        (&[Compared(1, 8, true)][..], true),
        (&[Compared(1, 8, true), Compared(9, 9, false)], true),
        (&[Compared(1, 7, true)], false),
        (&[Compared(1, 3, false), Compared(4, 8, true)], false),
        (&[Compared(1, 3, true), Compared(5, 8, true)], false),
        (&[Compared(1, 8, true), Outvoted(8)], false),
        (&[Missed(2), Compared(1, 8, true)], false),
    ] {
        let mut differences = after(events);
        differences.observe(Event::Captured(POINT, files('a')));
        assert_eq!(differences.vouched().is_some(), vouches, "{events:?}");
        differences.review(&holdings("aA-b"));
        assert_eq!(differences.vouched().is_some(), vouches, "{events:?}");
        differences.review(&holdings("aaab"));
        assert_eq!(differences.vouched(), Some(files('a')), "{events:?}");
        assert!(!differences.is_outvoted());
    }
}

#[test]
fn a_snapshot_that_is_not_vouched_for_taints_its_descendants() {
    let earlier = RestartPlace::new(4, Sequence(4), UnixMillis(0));
    for is_vouched in [false, true] {
        let differences = after(&[
            Event::Inherited(4),
            Event::Rebuilt(Some((earlier, files('e'), is_vouched))),
            Event::Compared(5, 8, true),
            Event::Captured(POINT, files('a')),
        ]);
        assert_eq!(differences.vouched().is_some(), is_vouched);
    }
}

#[test]
fn bodies_stay_until_a_quorum_knows_of_the_certificate() {
    for (witnesses, prunable) in [(2, 0), (3, 8)] {
        let all = (0..4).map(|id| {
            let mut holding = Holding::new(id, POINT, files('a'));
            holding.is_certified = id < witnesses;
            holding
        });
        assert_eq!(Holdings::new(all.collect(), QUORUMS).prunable(), prunable);
    }
}

#[test]
fn an_app_takes_only_agreed_files_and_only_before_a_later_vote() {
    let (opposed, early, late) = (&[Event::Opposed(5)][..], (0, &[][..]), (9_000, &[][..]));
    let take = |name| Choice::Take(files(name), false);
    assert_eq!(choice("aaab", 0, opposed, early), Choice::Keep);
    assert_eq!(choice("aaab", 3, &[], early), take('a'));
    assert_eq!(choice("aaab", 3, &[Event::Voted(9)], early), Choice::Keep);
    assert_eq!(choice("AAbc", 3, opposed, early), take('a'));
    assert_eq!(choice("AAbc", 3, &[], early), Choice::Keep);
    assert_eq!(choice("Aabc", 3, opposed, early), Choice::Wait(false));
    assert_eq!(choice("Aabc", 3, opposed, late), Choice::Wait(true));
    assert_eq!(choice("Aabc", 3, opposed, (15_000, &[])), Choice::Keep);
    assert_eq!(choice("abcd", 3, opposed, early), Choice::Keep);
}

#[test]
fn an_even_split_moves_one_way() {
    let choices = [0, 1, 2, 3].map(|own| choice("AABB", own, &[Event::Opposed(5)], (0, &[])));
    let take = Choice::Take(files('b'), false);
    assert_eq!(choices, [take, take, Choice::Keep, Choice::Keep]);
}

#[test]
fn a_member_waits_long_only_while_a_quorum_votes_without_it() {
    let opposed = &[Event::Opposed(5)];
    assert_eq!(choice("ab-c", 0, &[], (0, &[])), Choice::Keep);
    assert_eq!(choice("ab-c", 0, opposed, (0, &[])), Choice::Wait(false));
    assert_eq!(choice("ab-b", 0, &[], (0, &[])), Choice::Wait(false));
    assert_eq!(choice("ab-b", 0, &[], (0, &[2])), Choice::Keep);
    assert_eq!(choice("ab-b", 0, &[], (9_000, &[])), Choice::Keep);
    let take = Choice::Take(files('b'), true);
    assert_eq!(choice("AABB", 0, opposed, (9_000, &[])), take);
    assert_eq!(choice("AABB", 0, opposed, (9_000, &[1])), Choice::Keep);
}

#[test]
fn a_comparison_that_lacked_a_report_is_no_repair() {
    for (members, is_repaired) in [("abcd", true), ("aaa-", true), ("ab-c", false)] {
        let mut differences = after(&[Event::Opposed(5), Event::Captured(POINT, files('a'))]);
        let others = (Seat::new(0, 3, QUORUMS), &peers(0, &[])[..]);
        assert_eq!(
            differences.choose(&holdings(members), others, 9_000),
            Choice::Keep
        );
        assert_eq!(differences.opposed().is_none(), is_repaired, "{members}");
    }
}

#[test]
fn a_member_owes_everything_until_it_has_taken_part() {
    let mut differences = Differences::default();
    differences.observe(Event::Inherited(3));
    assert_eq!(differences.owed(), u64::MAX);
    assert!(differences.has_inherited(20));
    for event in [Event::Live(11), Event::Live(15)] {
        differences.observe(event);
    }
    assert_eq!(differences.owed(), 10);
    differences.observe(Event::Voted(12));
    assert_eq!(differences.owed(), 12);
    assert!(differences.has_inherited(10) && !differences.has_inherited(11));
}

#[test]
fn an_app_is_given_up_only_if_the_evidence_points_at_it() {
    use Event::{
        Absent, Certified, Failed, FailedAgain, Lacks, OnWrite, Opposed, Outvoted, Rebuilt,
        Restarted, Split,
    };
    let (own, peer, write) = (Split(1, 0b01, 2), Split(2, 0b10, 2), OnWrite(1));
    for (events, asks) in [
        (&[own][..], true),
        (&[own, peer], false),
        (&[own, peer, Absent(1)], true),
        (&[own, peer, Absent(2)], false),
        (&[own, peer, Certified(1)], false),
        (&[own, peer, Certified(2)], true),
        (&[own, peer, Failed(1)], true),
        (&[own, peer, FailedAgain(1)], false),
        (&[Failed(1), Rebuilt(None), own, peer], false),
        (&[Failed(1), Rebuilt(None), FailedAgain(1), own, peer], true),
        (&[own, peer, Lacks(true)], true),
        (&[own, peer, Lacks(true), Lacks(false)], false),
        (&[Failed(2), Certified(1), own, peer], true),
        (&[Opposed(1), write, Outvoted(1)], false),
        (&[Opposed(1), write, Opposed(2)], true),
        (&[Opposed(1), write, peer, Opposed(2)], true),
        (&[Opposed(1), write, own, peer, Opposed(2)], false),
        (&[Restarted(1)], false),
        (&[Restarted(1), Opposed(2)], true),
    ] {
        let mut differences = after(events);
        differences.observe(Opposed(3));
        assert_eq!(differences.ask_for_turn(true, 0), asks, "{events:?}");
    }
}

/// All four are opposed without end, at clocks up to 2 s apart, and a claim takes up to 1.5 s to arrive.
#[test]
fn members_are_rebuilt_one_at_a_time_and_at_most_twice_in_eleven_minutes() {
    const STEP: u64 = 250;
    for seed in 0..100 {
        let mut random = fastrand::Rng::with_seed(seed);
        let skews = [(); 4].map(|()| random.u64(..2_000));
        let (delay, begins) = (random.usize(..7), [(); 4].map(|()| random.u64(..40_000)));
        let mut members = [(); 4].map(|()| after(&[]));
        let (mut history, mut back_at, mut turns) = (Vec::new(), [0; 4], [0; 4]);
        for now in (0..2_600).map(|it| it * STEP) {
            let claims = [0, 1, 2, 3].map(|id| {
                if now >= begins[id] {
                    members[id].observe(Event::Opposed(now + 1));
                }
                let mut claim = Claim::default();
                claim.votes = now >= back_at[id];
                claim.wants_turn = members[id].ask_for_turn(claim.votes, now);
                claim
            });
            history.push(claims);
            let heard = &history[history.len().saturating_sub(delay + 1)];
            for (id, own) in (0..4).zip(0..) {
                let peers = (0..).zip(heard.iter().cloned()).filter(|it| it.0 != own);
                let (peers, seat): (Vec<_>, _) = (peers.collect(), Seat::new(own, 3, QUORUMS));
                if members[id].take_turn((seat, &peers), now, now + skews[id]) {
                    assert!(back_at.iter().all(|it| *it <= now), "seed {seed}");
                    members[id].observe(Event::Rebuilt(None));
                    (back_at[id], turns[id]) = (now + random.u64(500..20_000), turns[id] + 1);
                }
            }
        }
        assert_eq!(turns, [2; 4], "seed {seed}");
    }
}
