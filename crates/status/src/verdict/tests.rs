use byzantine_test_support::lies::falsified;
use serde_json::json;

use super::*;
use crate::{GroupSize, PeerStatus};

fn of(answers: Vec<Option<Status>>) -> Reports {
    Reports::of_addresses(answers)
}

/// One letter for each replica: `r` ready, `-` down, `?` connected but not asked, or a fault.
fn answers(letters: &str) -> Vec<Option<Status>> {
    let replicas = || (0..).zip(letters.chars());
    let status = |(replica, letter): (u8, char)| {
        let cause = match letter {
            '-' | '?' => return None,
            'v' => Some(Cause::VotesLost { until: None }),
            'w' => Some(Cause::VotesLost { until: Some(101) }),
            'c' => Some(Cause::VotesLost { until: Some(100) }),
            'a' => Some(Cause::AppDown),
            'b' => Some(Cause::AwaitsRestartPoint),
            'd' => Some(Cause::DiskFull),
            'f' => Some(Cause::AppVolumeFull),
            'n' => Some(Cause::NoReader),
            'h' => Some(Cause::Blocked),
            'p' => Some(Cause::CutOff {
                connected: 1,
                members: 4,
                quorum: 3,
            }),
            _ => None,
        };
        let others = replicas().filter(|(other, _)| *other != replica);
        let peers = others.map(|(replica, letter)| PeerStatus {
            replica,
            connected: letter != '-',
            ..PeerStatus::default()
        });
        let recent = RecentCalls {
            failed: if letter == 'x' { RecentCalls::MAX } else { 0 },
            ..RecentCalls::default()
        };
        Some(Status {
            causes: Some(Vec::from_iter(cause)),
            recent_calls: Some(recent),
            replica,
            members: letters.len(),
            fault_tolerance: (letters.len() - 1) / 3,
            settled_sequence: 100,
            ready: "rdfpnhx".contains(letter),
            peers: peers.collect(),
            ..Status::default()
        })
    };
    replicas().map(status).collect()
}

#[test]
fn the_verdict_is_what_clients_experience() {
    for (expected, cases) in [
        (
            Verdict::Serving,
            "rrrr rrr- rrrv rrra rrrp rddd rfff rrrn rrrx",
        ),
        (Verdict::Unknown, "r??? rr?- v??? x???"),
        (Verdict::NoQuorum, "---- rr-- rrv- rra- rrbb pppp rrcw r?--"),
        (Verdict::VotesLost, "rrvv rrvw vv-- vvaa"),
        (Verdict::AppsFail, "rraa aaaa aa??"),
        (Verdict::ReadsFail, "nnnn rrnn rrn- rrna"),
        (Verdict::RequestsFail, "xxxx xxx- rrxx xx??"),
        (Verdict::DisksFull, "dddd ddd- ffff ddff"),
    ] {
        for case in cases.split(' ') {
            assert_eq!(of(answers(case)).verdict(), expected, "{case}");
        }
    }
}

#[test]
fn one_of_two_addresses_cannot_show_that_there_is_no_quorum() {
    let mut two = answers("rp??")[..2].to_vec();
    assert_eq!(of(two.clone()).verdict(), Verdict::Unknown);
    for (members, faults) in [(100, 33), (1, 0), (2, 0), (4, 1)] {
        two = answers("rr??")[..2].to_vec();
        let liar = two[1].as_mut().unwrap();
        (liar.members, liar.fault_tolerance, liar.peers) = (members, faults, Vec::new());
        assert_eq!(of(two).verdict(), Verdict::Unknown, "n = {members}");
    }
}

#[test]
fn one_of_three_addresses_cannot_claim_to_be_the_whole_service() {
    let three = vec![answers("r").remove(0), None, None];
    assert_eq!(of(three).verdict(), Verdict::NoQuorum);
}

#[test]
fn the_only_replica_in_a_cluster_is_believed() {
    let reports = Reports::new(
        GroupSize::new(4, 1),
        answers("x???").into_iter().enumerate(),
    );
    assert_eq!(reports.clone().verdict(), Verdict::Unknown);
    assert_eq!(reports.reaching(1).verdict(), Verdict::RequestsFail);
}

#[test]
fn only_the_recent_calls_of_members_count() {
    let mut answers = answers("rrrxx");
    let guest = answers[4].as_mut().unwrap();
    guest.configuration.get_or_insert_default().member = false;
    assert_eq!(of(answers).recent_calls().failed, 0);
}

#[test]
fn every_replica_that_cannot_be_part_of_a_quorum_counts_as_failed() {
    for (expected, cases) in [(1, "rrrr rrrd"), (0, "rrr- rrr? rrra rrrp rrrn rrrh pppp")] {
        for case in cases.split(' ') {
            assert_eq!(of(answers(case)).faults_left(), expected, "{case}");
        }
    }
    // Only the first replica is asked.
    for (expected, case) in [(1, "r???"), (0, "r??-"), (0, "a???")] {
        assert_eq!(
            of(answers(case)[..1].to_vec()).faults_left(),
            expected,
            "{case}"
        );
    }
}

#[test]
fn replicas_that_have_not_enrolled_serve_nobody() {
    let statuses = vec![Some(Status::default()); 4];
    assert_eq!(of(statuses).verdict(), Verdict::NoQuorum);
}

#[test]
fn a_pause_counts_once_enough_members_are_in_it_and_until_enough_have_left_it() {
    for (numbers, expected) in [
        ([0, 0, 0, 1], Verdict::Serving),
        ([0, 0, 1, 1], Verdict::Paused),
        ([1, 1, 1, 2], Verdict::Paused),
        ([1, 1, 2, 2], Verdict::Serving),
    ] {
        let mut answers = answers("rrrr");
        for (report, number) in answers.iter_mut().flatten().zip(numbers) {
            report.configuration = Some(configuration(number, number == 1));
        }
        assert_eq!(of(answers).verdict(), expected, "{numbers:?}");
    }
}

fn configuration(number: u64, is_paused: bool) -> ConfigurationStatus {
    ConfigurationStatus {
        number,
        member: true,
        paused_for: is_paused.then(|| "v2".to_owned()),
        ..ConfigurationStatus::default()
    }
}

/// The letters of the states that concern only the replica itself. It is silent in the last.
const OWN_STATES: &str = "rvabdnhp?";

/// A service in which each correct replica is in the state of its letter.
struct Scene {
    letters: Vec<char>,
    faulty: Vec<usize>,
    is_paused: bool,
    do_requests_fail: bool,
}

impl Scene {
    /// More than f correct members respond. With fewer, no reader could tell who lies.
    fn random(members: usize, random: &mut fastrand::Rng) -> Self {
        let faults = (members - 1) / 3;
        let mut order: Vec<usize> = (0..members).collect();
        random.shuffle(&mut order);
        let mut letter = |all: &str| char::from(all.as_bytes()[random.usize(..all.len())]);
        let common = letter("rrrvwabdnhp");
        let mut letters = vec!['r'; members];
        for (place, replica) in order.iter().enumerate().skip(faults) {
            let silences = if place > 2 * faults { "--??" } else { "" };
            letters[*replica] = letter(&format!("{}rwad{silences}", common.to_string().repeat(9)));
        }
        Self {
            letters,
            faulty: order[..faults].to_vec(),
            is_paused: random.u8(..6) == 0,
            do_requests_fail: random.u8(..6) == 0,
        }
    }

    /// The reports if the faulty replicas are in these states, and tell the truth.
    fn truth(&self, states: &[char]) -> Vec<Option<Status>> {
        let mut letters = self.letters.clone();
        for (replica, state) in self.faulty.iter().zip(states) {
            letters[*replica] = *state;
        }
        let mut all = answers(&String::from_iter(letters));
        for report in all.iter_mut().flatten() {
            report.configuration = Some(configuration(0, self.is_paused));
            let calls = report.recent_calls.get_or_insert_default();
            calls.failed = RecentCalls::MAX * u32::from(self.do_requests_fail);
        }
        all
    }

    /// The verdicts that the correct members leave open. A faulty replica decides whether it serves,
    /// and can be the one that completes a quorum.
    fn open_verdicts(&self, judge: impl Fn(Vec<Option<Status>>) -> Verdict) -> Vec<Verdict> {
        let mut states = vec![Vec::new()];
        for _ in &self.faulty {
            let longer = |start: &Vec<char>| {
                Vec::from_iter(
                    OWN_STATES
                        .chars()
                        .map(|next| [&start[..], &[next]].concat()),
                )
            };
            states = states.iter().flat_map(longer).collect();
        }
        let verdicts = states.iter().map(|states| judge(self.truth(states)));
        verdicts.collect()
    }

    /// Faulty replicas tell the same lie in half of the cases, because f witnesses do more than one.
    fn lies(&self, random: &mut fastrand::Rng) -> Vec<Option<Status>> {
        let (mut all, shared) = (self.truth(&[]), random.bool().then(|| random.u64(..)));
        for replica in &self.faulty {
            let seed = shared.unwrap_or_else(|| random.u64(..));
            let lie = falsified(json!(all[*replica]), seed);
            all[*replica] = Some(serde_json::from_value(lie).unwrap());
        }
        all
    }
}

#[test]
fn no_f_reports_change_the_verdict_against_the_other_members() {
    let mut decided = Vec::new();
    for seed in 0..450 {
        let mut random = fastrand::Rng::with_seed(seed);
        let members = [1, 4, 7][usize::try_from(seed % 3).unwrap()];
        let (scene, knowledge) = (Scene::random(members, &mut random), seed / 3 % 3);
        let judge = |answers: Vec<Option<Status>>| {
            let size = GroupSize::new(members, (members - 1) / 3).filter(|_| knowledge == 0);
            match knowledge {
                0 | 1 => Reports::new(size, answers.into_iter().enumerate()).verdict(),
                _ => Reports::of_addresses(answers).verdict(),
            }
        };
        let mut open = scene.open_verdicts(judge);
        open.dedup();
        for _ in 0..12 {
            let lies = scene.lies(&mut random);
            let verdict = judge(lies.clone());
            assert!(
                open.contains(&verdict),
                "seed {seed}: {verdict:?} for {:?} with the faulty {:?}: {}",
                scene.letters,
                scene.faulty,
                json!(lies)
            );
        }
        decided.extend((members > 1 && open.len() == 1).then_some(open[0]));
    }
    // The property says most where the correct members leave one verdict.
    for verdict in [
        Verdict::Serving,
        Verdict::Paused,
        Verdict::VotesLost,
        Verdict::AppsFail,
    ] {
        assert!(decided.contains(&verdict), "no scene has {verdict:?}");
    }
}

#[test]
fn f_reports_alone_never_say_that_a_service_serves_or_is_paused() {
    for seed in 0..300 {
        for letters in ["r---", "rr-----"] {
            let lie = |report| serde_json::from_value(falsified(json!(report), seed)).unwrap();
            let lies = answers(letters).into_iter().map(|answer| answer.map(lie));
            let verdict = of(lies.collect()).verdict();
            let is_claim = matches!(verdict, Verdict::Serving | Verdict::Paused);
            assert!(!is_claim, "seed {seed}, {letters}: {verdict:?}");
        }
    }
}
