//! Adoption: the sidecars raise the behavior version by themselves, and the operator follows.

use byzantine_behavior::LATEST;
use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::Configuration;
use byzantine_resource::{DurationText, OnFailure};
use byzantine_status::{AdoptionDelay, BehaviorAdoption};
use serde_json::json;

use super::consortium::Consortium;
use super::members::{CURRENT, World, adoption};
use super::reapply::{condition, delete_and_apply};
use super::story::Story;
use super::switch::image;

fn planned(world: &World) -> Status {
    plan(&world.observed).statement.unwrap().status
}

fn step_until(world: &mut World, is_so: impl Fn(&World) -> bool) {
    for _ in 0..2000 {
        world.step();
        if is_so(world) {
            return;
        }
    }
    panic!("{:#?}", world.status());
}

fn has_successor(world: &World) -> bool {
    world.status().successor().is_some()
}

fn sidecar(world: &World, ordinal: u32) -> Option<&str> {
    let pod = world
        .observed
        .object(Kind::Pod, &format!("wallet-{ordinal}-0"))?;
    pod.body["spec"]["initContainers"][0]["image"].as_str()
}

/// A service of release 0.4.0, whose spec names that image.
fn released() -> World {
    let mut world = World::of_version(8, |spec| {
        spec.sidecar.image = Some(CURRENT.to_owned());
        spec.rollout.timeout = DurationText::new("60s");
    });
    world.delay = None;
    world.settle();
    world
}

#[test]
fn a_lower_minimum_gives_a_new_service_the_current_version() {
    let mut observed = Story::new(1).observe(false);
    observed.service.spec.0.http.behavior = Some(2);
    let mut actions = plan(&observed).actions.into_iter();
    let Some(Action::Conceal(secret)) = actions.find(|it| it.kind() == Kind::Secret) else {
        panic!("no Secret is created");
    };
    assert_eq!(secret.body["stringData"]["behavior"], format!("{LATEST}\n"));
}

#[test]
fn the_operator_proposes_no_version_and_follows_that_of_the_sidecars() {
    let mut world = World::of_version(2, |spec| spec.http.behavior = Some(LATEST));
    assert_eq!(
        (world.current().number(), has_successor(&world)),
        (0, false)
    );
    let (reason, message) = condition(&world, "BehaviorCurrent");
    assert_eq!(reason, "AdoptionPending");
    assert!(message.contains("Next: repair the apps"), "{message}");
    assert_eq!(world.progress().0, "UpToDate");
    let events = notes(&Status::default(), &world.status());
    assert!(events.iter().any(|it| !it.warning && it.reason == reason));

    world.spec().http.behavior = Some(2);
    world.delay = None;
    world.settle();
    let status = world.status();
    assert_eq!(status.behavior, Some(LATEST));
    assert_eq!(status.condition("BehaviorCurrent"), None);
    assert_eq!(
        status.configuration.unwrap().text,
        world.current().to_text()
    );
    assert_eq!(world.deleted_pods, [""; 0]);

    delete_and_apply(&mut world);
    assert_eq!(planned(&world).behavior, Some(LATEST));
    world.spec().http.max_body_bytes = 4096;
    world.spec().fault_tolerance = 2;
    world.settle();
    let (current, status) = (world.current(), world.status());
    assert_eq!(
        (current.http().behavior, current.http().max_body_bytes),
        (LATEST, 4096)
    );
    assert_eq!((status.replicas, status.ready_replicas), (7, 7));
}

#[test]
fn the_hosts_of_the_spec_follow_when_version_1_is_left() {
    let hosts = vec!["shop.example".to_owned()];
    let mut world = World::of_version(1, |spec| spec.http.hosts.clone_from(&hosts));
    assert_eq!(world.current().http().hosts, [""; 0]);
    world.delay = None;
    world.settle();
    assert_eq!(world.current().http().hosts, hosts);
}

#[test]
fn a_proposal_whose_number_was_taken_is_made_again() {
    let mut world = World::of_version(8, |_| {});
    world.admits = false;
    world.spec().http.max_body_bytes = 4096;
    step_until(&mut world, has_successor);
    world.adopt();
    world.admits = true;
    world.settle();
    let (number, http) = (world.current().number(), world.current().http());
    assert_eq!(
        (number, http.behavior, http.max_body_bytes),
        (2, LATEST, 4096)
    );
}

#[test]
fn a_rotation_that_an_adoption_follows_at_once_is_not_repeated() {
    let mut world = World::of_version(8, |_| {});
    world.spec().key_generation = 2;
    step_until(&mut world, has_successor);
    world.delay = None;
    world.settle();
    assert_eq!(world.status().change, "Epoch 1, configuration 2");
    assert_eq!(world.status().key_generation, Some(2));
}

#[test]
fn a_switch_whose_number_was_taken_begins_again() {
    let state = json!({"type": "Memory", "snapshotPath": "/s"});
    let mut world = World::of_version(8, |it| {
        it.app.state = serde_json::from_value(state).unwrap();
    });
    "v:2".clone_into(&mut world.spec().app.image);
    step_until(&mut world, has_successor);
    world.adopt();
    world.settle();
    assert!(
        (0..4).all(|it| image(&world, it) == "v:2"),
        "{:?}",
        world.changes
    );
    assert_eq!(world.current().http().behavior, LATEST);
    assert_eq!(world.progress().0, "UpToDate");
}

#[test]
fn two_operators_follow_an_adoption_that_overtook_the_proposal_of_one() {
    let mut consortium = Consortium::started([&[2, 3], &[0, 1]]);
    let current = consortium.current.take().unwrap();
    let mut http = current.http().clone();
    http.behavior = 8;
    let earlier = Configuration::initial(current.membership().clone(), http);
    consortium.current = Some(earlier.clone());
    consortium.edit(0, |spec| spec.http.max_body_bytes = 4096);
    assert_eq!(consortium.sites[0].status().behavior, Some(8));
    consortium.current = Some(earlier.successor(adoption(&earlier)).unwrap());
    consortium.edit(1, |spec| spec.http.max_body_bytes = 4096);
    let http = consortium.current.as_ref().unwrap().http();
    assert_eq!((consortium.number(), http.max_body_bytes), (2, 4096));
    for site in &consortium.sites {
        assert_eq!(site.status().behavior, Some(LATEST));
    }
}

#[test]
fn one_sidecar_decides_neither_the_delay_nor_that_there_is_one() {
    let lie = Some(BehaviorAdoption {
        target: LATEST,
        delay: AdoptionDelay::OldSidecar { replica: 2 },
    });
    let said = |mut world: World, adoption, behavior| {
        let liar = world.observed.reports.get_mut(&0).unwrap();
        (liar.behavior_adoption, liar.behavior) = (adoption, behavior);
        let status = planned(&world);
        status
            .condition("BehaviorCurrent")
            .map(|it| it.message.clone())
    };
    assert_eq!(said(World::new(|_| {}), lie, 8), None);
    for adoption in [lie, None] {
        let message = said(World::of_version(8, |_| {}), adoption, 8).unwrap();
        assert!(
            message.contains("not serve on replicas 1, 2, 3"),
            "{message}"
        );
    }
    let message = said(released(), lie, 8).unwrap();
    assert!(message.contains("its sidecars lack version"), "{message}");
}

#[test]
fn the_status_names_the_upgrade_and_the_adoption_follows_its_rollout() {
    let mut world = released();
    let (reason, message) = condition(&world, "BehaviorCurrent");
    assert_eq!(reason, "VersionUnsupported");
    assert!(message.contains("remove spec.sidecar.image"), "{message}");
    world.spec().sidecar.image = None;
    step_until(&mut world, |it| it.current().http().behavior == LATEST);
    assert_eq!(world.status().replacing, None);
    assert_eq!(world.deleted_pods.len(), 4);
}

/// The other three are a quorum, and the last sidecar has the version although its app fails.
#[test]
fn a_rollout_that_fails_on_the_last_replica_can_return() {
    for on_failure in [OnFailure::Rollback, OnFailure::Pause] {
        let mut world = released();
        world.incompatible = Some(0);
        world.spec().rollout.on_failure = on_failure;
        world.spec().sidecar.image = None;
        step_until(&mut world, |it| it.progress().0 == "Stalled");
        world.settle();
        assert!((1..4).all(|it| sidecar(&world, it) != Some(CURRENT)));
        let has_returned = sidecar(&world, 0) == Some(CURRENT);
        assert_eq!(has_returned, on_failure == OnFailure::Rollback);

        world.spec().sidecar.image = Some(CURRENT.to_owned());
        world.settle();
        assert!((0..4).all(|it| sidecar(&world, it) == Some(CURRENT)));
        assert_eq!(
            (world.current().number(), has_successor(&world)),
            (0, false)
        );
    }
}

#[test]
fn a_sidecar_that_refuses_the_version_of_a_new_service_is_told_to_be_upgraded() {
    let mut story = Story::new(1);
    story.until("a pod", |it| it.object(Kind::Pod, "wallet-0-0").is_some());
    let mut observed = story.observe(false);
    let pod = observed
        .objects
        .get_mut(&(Kind::Pod, "wallet-0-0".to_owned()));
    let pod = &mut pod.unwrap().body;
    let set = story.observe(false);
    let set = &set.object(Kind::StatefulSet, "wallet-0").unwrap().body;
    let sidecar = &set["spec"]["template"]["spec"]["initContainers"][0];
    assert_eq!(sidecar["terminationMessagePolicy"], "FallbackToLogsOnError");
    // What the sidecar of release 0.4.0 writes.
    let output = "error: cannot use the behavior record /var/run/secrets/byzantine-randomness/behavior: \
        it says \"9\", and this release knows versions 1 to 8; check its permissions, restore it from \
        another replica, or run the release that wrote it";
    pod["status"] = json!({"initContainerStatuses": [{
        "name": "sidecar",
        "restartCount": 3,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"exitCode": 1, "message": output}},
    }]});
    let status = plan(&observed).statement.unwrap().status;
    let message = &status.members[0].message;
    assert!(
        message.contains("Next: upgrade the sidecar image"),
        "{message}"
    );
}
