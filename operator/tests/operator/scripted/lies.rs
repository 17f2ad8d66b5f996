//! What f sidecars report changes no condition against the reports of the other members.

use byzantine_operator::crd::status::MemberState;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_status::{Cause, Status as Report};
use byzantine_test_support::lies::falsified;
use serde_json::json;

use super::members::World;
use super::random::Random;

/// The conditions about the service as a whole. The others also tell what a replica says of itself.
const SHARED: [&str; 4] = [
    "Ready",
    "QuorumAvailable",
    "RepliesAgree",
    "BehaviorCurrent",
];

type Edit = fn(&mut Report);

/// What the correct members report, after the status of `Ready`: no fault, blocked apps, or no links.
const TRUTHS: [(&str, Edit); 3] = [
    ("True", |_| {}),
    ("False", |report| report.causes = Some(vec![Cause::Blocked])),
    ("False", |report| report.peers.clear()),
];

/// All that the status says about the service and its correct members.
fn judged(observed: &Observed, liars: &[u32]) -> (Vec<Option<String>>, Vec<MemberState>, String) {
    let status = plan(observed).statement.unwrap().status;
    let conditions = SHARED.map(|kind| Some(status.condition(kind)?.status.clone()));
    let members = status.members.iter();
    let correct = members.filter(|member| !liars.contains(&member.ordinal));
    let verdicts = correct.map(|member| member.state).collect();
    let number = status.configuration.as_ref().map(|current| current.number);
    let rest = json!([status.view, status.primary, status.behavior, number]);
    (conditions.into(), verdicts, rest.to_string())
}

fn check(mut world: World, faults: usize) {
    // The links of the last reconfiguration are no longer excused.
    world.observed.now += 60;
    let members = u32::try_from(3 * faults + 1).unwrap();
    assert_eq!(world.status().replicas, members);
    for seed in 0..12 {
        let (mut random, mut observed) = (Random::new(seed), world.observed.clone());
        let (is_ready, truth) = TRUTHS[usize::try_from(seed).unwrap() % TRUTHS.len()];
        observed.reports.values_mut().for_each(truth);
        let first = u32::try_from(random.below(3 * faults + 1)).unwrap();
        let mut order = (first..).map(|ordinal| ordinal % members);
        let liars: Vec<u32> = order.by_ref().take(faults).collect();
        // Of seven, one correct member can be silent, and the rest still confirm each other.
        if faults > 1 && random.one_in(2) {
            observed.reports.remove(&order.next().unwrap());
        }
        let expected = judged(&observed, &liars);
        assert_eq!(expected.0[0].as_deref(), Some(is_ready), "seed {seed}");
        for round in 0..4 * faults as u64 {
            let mut observed = observed.clone();
            for ordinal in &liars {
                let report = observed.reports.get_mut(ordinal).unwrap();
                let lie = falsified(json!(report), 100 * seed + round);
                *report = serde_json::from_value(lie).unwrap();
            }
            let found = judged(&observed, &liars);
            assert_eq!(found, expected, "seed {seed}, round {round}, {liars:?}");
        }
    }
}

#[test]
fn one_of_four_reports_changes_no_shared_condition() {
    check(World::new(|_| {}), 1);
}

#[test]
fn two_of_seven_reports_change_no_shared_condition() {
    let mut world = World::new(|_| {});
    world.spec().fault_tolerance = 2;
    world.settle();
    check(world, 2);
}

#[test]
fn a_single_provider_is_believed_except_about_its_size() {
    let mut observed = World::single(|_| {}).observed;
    let expected = judged(&observed, &[]);
    assert_eq!(expected.0[0].as_deref(), Some("True"));
    let report = observed.reports.get_mut(&0).unwrap();
    (report.members, report.fault_tolerance, report.quorum) = (7, 2, 5);
    assert_eq!(judged(&observed, &[]), expected);
    observed.reports.get_mut(&0).unwrap().causes = Some(vec![Cause::Blocked]);
    assert_eq!(judged(&observed, &[]).0[0].as_deref(), Some("False"));
}
