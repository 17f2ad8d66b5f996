//! Who is named as convicted, in the status and in Events.

use byzantine_operator::crd::status::MemberState;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_status::Cause;
use serde_json::json;

use super::consortium::Consortium;
use super::members::World;

/// The scripted service has the name and the keys of these vectors.
const AGAINST_0: &str = include_str!("../../../../crates/evidence/vectors/two-batches.evidence");
const AGAINST_2: &str = include_str!("../../../../crates/evidence/vectors/two-results.evidence");
const OTHER_KEYS: &str = include_str!("../../../../crates/evidence/vectors/next-epoch.evidence");

fn show(observed: &mut Observed, by: u32, file: &str) {
    let file = json!({"replica": 1, "lines": file.lines().collect::<Vec<_>>()});
    let report = observed.reports.get_mut(&by).unwrap();
    report.evidence.push(serde_json::from_value(file).unwrap());
}

fn accuse(observed: &mut Observed, by: u32, replica: u32) {
    let seen = json!([{"kind": "equivocation", "replica": replica}]);
    observed.reports.get_mut(&by).unwrap().observations = serde_json::from_value(seen).unwrap();
}

/// Reconciles once, and returns the convicted members and the Events about them.
fn reconcile(observed: &mut Observed) -> (Vec<u32>, Vec<String>) {
    let status = plan(observed).statement.unwrap().status;
    let events = notes(&observed.status(), &status).into_iter();
    let events = events.filter(|it| it.reason == "ReplicaConvicted" && it.warning);
    let members = status.members.iter();
    let convicted = members.filter(|it| it.state == MemberState::Convicted);
    let convicted = convicted.map(|it| it.ordinal).collect();
    observed.service.status = Some(status);
    (convicted, events.map(|it| it.message).collect())
}

#[test]
fn one_verified_file_convicts_with_one_event() {
    let observed = &mut World::new(|_| {}).observed;
    show(observed, 3, AGAINST_0);
    let (convicted, events) = reconcile(observed);
    assert_eq!((convicted, events.len()), (vec![0], 1));
    let expected = "replica 0 is Convicted: it signed two batches for view 0, sequence 7, as the \
                    evidence at /.well-known/byzantine/evidence of replica 3 proves. Next: ";
    assert!(events[0].contains(expected), "{events:?}");
    assert_eq!(reconcile(observed), (vec![0], vec![]));
}

#[test]
fn another_condition_does_not_hide_the_event() {
    let observed = &mut World::new(|_| {}).observed;
    observed.reports.get_mut(&2).unwrap().causes = Some(vec![Cause::DiskFull]);
    reconcile(observed);
    show(observed, 1, AGAINST_2);
    let (convicted, events) = reconcile(observed);
    assert_eq!((convicted, events.len()), (vec![2], 1));
    assert!(events[0].starts_with("replica 2 is Convicted: it signed two results"));
}

#[test]
fn a_claim_without_proof_takes_f_plus_one_sidecars() {
    let observed = &mut World::new(|_| {}).observed;
    let (cut, altered) = (
        &AGAINST_0[..200],
        AGAINST_0.replace("second AAAA", "second AAEA"),
    );
    assert_ne!(altered, AGAINST_0);
    for file in [cut, &altered, OTHER_KEYS, "convicted: replica 1"] {
        show(observed, 3, file);
    }
    accuse(observed, 3, 1);
    assert_eq!(reconcile(observed), (vec![], vec![]));
    accuse(observed, 2, 1);
    let (convicted, events) = reconcile(observed);
    assert_eq!((convicted, events.len()), (vec![1], 1));
}

#[test]
fn the_only_local_sidecar_cannot_convict_a_remote_member_by_its_word() {
    let [_, mut west] = Consortium::started([&[3], &[0, 1, 2]]).sites;
    accuse(&mut west.observed, 3, 0);
    assert_eq!(reconcile(&mut west.observed), (vec![], vec![]));
}

#[test]
fn a_replacement_does_not_inherit_the_conviction() {
    let mut world = World::new(|_| {});
    world.pin_genesis();
    show(&mut world.observed, 3, AGAINST_0);
    assert_eq!(reconcile(&mut world.observed).0, [0]);
    world.lose_volume(0);
    let raised = serde_json::from_value(json!({"ordinal": 0, "incarnation": 2}));
    world.spec().overrides.push(raised.unwrap());
    world.settle();
    assert_eq!(world.current().membership().epoch(), 1);
    show(&mut world.observed, 3, AGAINST_0);
    assert_eq!(reconcile(&mut world.observed), (vec![], vec![]));
}
