//! New versions of the app, with sidecars that react to the name of its image.

use byzantine_operator::shared::object::Kind;
use byzantine_proof::{Change, Configuration, Digest, Handover, Switch};
use byzantine_status::{AppVersionStatus, VersionPhase};
use serde_json::json;

use super::members::World;

/// What a replica says about its app.
pub(crate) fn report(world: &World, replica: u32) -> AppVersionStatus {
    let (label, current) = (world.label(replica), world.current());
    let phase = match (label == current.app(), current.switch()) {
        (true, None) if world.status().successor().is_some() => VersionPhase::Prepared,
        (true, None) => VersionPhase::Serving,
        (true, Some(_)) => VersionPhase::Paused,
        (false, _) if image(world, replica) == "ruin" => VersionPhase::Failed,
        (false, Some(_)) if image(world, replica) == "late" => VersionPhase::Failed,
        (false, _) if image(world, replica) == "silent" => VersionPhase::Serving,
        (false, _) => VersionPhase::Passed,
    };
    AppVersionStatus {
        label,
        phase,
        sequence: None,
        snapshot: Some("ab".to_owned()),
        detail: "call 412 gave 201, now 409".to_owned(),
    }
}

/// How the members end a pause, once all run the new version.
pub(crate) fn outcome(world: &World) -> Option<Configuration> {
    let switch = world.current().switch()?;
    let loading = world
        .observed
        .reports
        .values()
        .filter_map(|it| it.app_version.as_ref());
    let loading: Vec<_> = loading.filter(|it| it.label == switch.version).collect();
    let change = match loading.get(world.current().membership().n() - 1)?.phase {
        VersionPhase::Passed => resumption(switch),
        _ => Change::Abort,
    };
    world.current().successor(change).ok()
}

pub(crate) fn resumption(switch: &Switch) -> Change {
    Change::Resume((switch.handover == Handover::Snapshot).then(|| Digest::of(b"snapshot")))
}

pub(crate) fn image(world: &World, replica: u32) -> &str {
    world.pod(replica)["containers"][0]["image"]
        .as_str()
        .unwrap()
}

pub(crate) fn wallet() -> World {
    let state = json!({
        "type": "Durable", "appliedPath": "/a", "snapshotPath": "/s", "mountPath": "/data",
    });
    World::new(|spec| spec.app.state = serde_json::from_value(state).unwrap())
}

pub(crate) fn switch_to(world: &mut World, image: &str) {
    world.changes.clear();
    world.deleted_pods.clear();
    image.clone_into(&mut world.spec().app.image);
    world.settle();
}

/// The app claims of replica 0, and the one that its pod mounts.
fn claims(world: &World) -> (Vec<String>, String) {
    let all = world.observed.all(Kind::PersistentVolumeClaim);
    let names = all.map(|it| it.name().to_owned());
    let mut volumes = world.pod(0)["volumes"].as_array().unwrap().iter();
    let mounted = &volumes.find(|it| it["name"] == "app").unwrap()["persistentVolumeClaim"];
    (
        names.filter(|it| it.starts_with("wallet-0-app")).collect(),
        mounted["claimName"].as_str().unwrap().to_owned(),
    )
}

#[test]
fn a_new_version_is_tried_on_one_backup_and_gets_new_claims() {
    let mut world = wallet();
    switch_to(&mut world, "v:2");
    let shown = ["Testing on r3", "Pausing", "Paused at 90", "Switched"];
    assert_eq!(world.changes, shown);
    assert_eq!(world.deleted_pods[0], "wallet-3-0");
    assert_eq!(world.deleted_pods.len(), 4);
    assert!((0..4).all(|it| image(&world, it) == "v:2"));
    assert_eq!(world.progress().0, "UpToDate");
    let (all, second) = claims(&world);
    assert_eq!(all, ["wallet-0-app", &second]);

    switch_to(&mut world, "ruin");
    assert_eq!(claims(&world).0, all);
    switch_to(&mut world, "v:3");
    let (all, third) = claims(&world);
    assert_eq!(all, [second, third]);
}

#[test]
fn a_refused_version_leaves_the_old_one_serving_until_the_spec_changes() {
    for (broken, restarts, configuration) in [("ruin", 2, 0), ("late", 8, 2)] {
        let mut world = wallet();
        let before = claims(&world);
        switch_to(&mut world, broken);
        let change = world.status().change;
        assert!(change.starts_with("Refused: "), "{change}");
        assert!(change.ends_with("call 412 gave 201, now 409"), "{change}");
        assert_eq!(world.progress().0, "SwitchRefused");
        assert_eq!(world.deleted_pods.len(), restarts);
        assert_eq!(world.current().number(), configuration);
        assert!((0..4).all(|it| image(&world, it) == "v:1"));
        assert_eq!(claims(&world), before);

        switch_to(&mut world, "v:1");
        assert_eq!(world.progress().0, "UpToDate");
        assert_eq!(world.deleted_pods, [""; 0]);
    }
}

#[test]
fn a_trial_that_never_ends_is_refused_and_an_edit_ends_it_earlier() {
    let mut world = wallet();
    switch_to(&mut world, "silent");
    assert_eq!(world.status().change, "Testing on r3");
    world.observed.now += 120;
    world.settle();
    let refused = "Refused: Testing took longer than rollout.maxPause";
    assert_eq!(
        world.status().change,
        format!("{refused}: call 412 gave 201, now 409")
    );

    switch_to(&mut world, "silent");
    assert_eq!(world.status().change, "Testing on r3");
    switch_to(&mut world, "v:2");
    assert_eq!(world.status().change, "Switched");
    assert!((0..4).all(|it| image(&world, it) == "v:2"));
}

#[test]
fn a_replay_into_a_new_version_needs_permission() {
    let mut world = World::new(|_| {});
    switch_to(&mut world, "silent");
    let (reason, message) = world.progress();
    assert_eq!(reason, "Stalled");
    assert!(message.contains("spec.rollout.replay"), "{message}");
    assert_eq!(world.deleted_pods, [""; 0]);
    world.spec().rollout.replay = true;
    world.settle();
    let status = world.status();
    let successor = status.successor().unwrap();
    assert!(successor.text.contains(" replay 120000\n") && !successor.approved);
}

#[test]
fn replicas_that_join_after_a_switch_get_the_serving_version() {
    let mut world = wallet();
    switch_to(&mut world, "v:2");
    world.spec().fault_tolerance = 2;
    switch_to(&mut world, "ruin");
    assert_eq!(world.current().membership().n(), 7);
    for replica in 0..7 {
        assert_eq!(image(&world, replica), "v:2");
        assert_eq!(world.label(replica), world.current().app());
    }
}

#[test]
fn a_rolling_version_that_is_outvoted_reaches_only_one_replica() {
    let mut world = World::new(|spec| spec.rollout.app = byzantine_resource::AppRollout::Rolling);
    let count = |world: &World, image: &str| {
        let runs = |it: &u32| world.pod(*it)["containers"][0]["image"] == image;
        (0..4).filter(runs).count()
    };
    super::members::OUTVOTED.clone_into(&mut world.spec().app.image);
    world.settle();
    assert_eq!(count(&world, "v:1"), 3);
    let status = world.status();
    let stalled = &status.condition("Stalled").unwrap().message;
    let advice = "responds differently from the others. Next: revert";
    assert!(stalled.contains(advice), "{stalled}");

    "v:2".clone_into(&mut world.spec().app.image);
    world.settle();
    assert_eq!(count(&world, "v:2"), 4);
    assert_eq!(world.status().condition("Stalled"), None);
}

/// Adoption: before it, any outvoted app stops a rollout.
#[test]
fn only_a_version_that_the_sidecars_blame_stops_a_rollout_where_outvoted_apps_vote() {
    use super::members::{OUTVOTED, TOSSING};

    for (behavior, new, reached) in [
        (byzantine_behavior::LATEST, TOSSING, 4),
        (byzantine_behavior::LATEST, OUTVOTED, 1),
        (7, TOSSING, 1),
    ] {
        let mut world = World::of_version(behavior, |spec| {
            spec.rollout.app = byzantine_resource::AppRollout::Rolling;
        });
        new.clone_into(&mut world.spec().app.image);
        world.settle();
        let updated = (0..4).filter(|it| image(&world, *it) == new);
        assert_eq!(updated.count(), reached, "{behavior:?} {new}");
        if reached == 4 {
            let status = world.status();
            let condition = |kind| status.condition(kind).unwrap();
            assert_eq!(condition("Ready").reason, "Serving");
            assert_eq!(condition("Degraded").reason, "AllHealthy");
            let message = &condition("RepliesAgree").message;
            assert!(
                message.starts_with("the app is not deterministic"),
                "{message}"
            );
        }
    }
}
