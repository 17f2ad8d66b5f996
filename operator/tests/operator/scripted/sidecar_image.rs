//! Services that name their own sidecar image, and sidecars of earlier releases.

use byzantine_operator::action::Action;
use byzantine_operator::plan::plan;
use byzantine_operator::render::{Subject, secret};
use byzantine_operator::report::notes;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::HttpSettings;
use serde_json::json;

use super::consortium::Consortium;
use super::members::{CURRENT, OLD, World};
use super::reapply::condition;
use super::story::Story;

fn images(world: &World) -> [&str; 4] {
    [0, 1, 2, 3].map(|it| {
        world.pod(it)["initContainers"][0]["image"]
            .as_str()
            .unwrap()
    })
}

/// Runs a service with that default image until the operator is upgraded, and it is the service's turn.
fn upgraded_from(image: &str) -> World {
    let mut world = World::new(|_| {});
    image.clone_into(&mut world.observed.settings.sidecar_image);
    world.spec().paused = false;
    world.settle();
    assert_eq!(images(&world), [image; 4]);
    world.deleted_pods.clear();
    "sidecar:new".clone_into(&mut world.observed.settings.sidecar_image);
    world.spec().paused = false;
    world
}

#[test]
fn the_image_does_not_decide_the_version_of_a_new_service() {
    for image in [None, Some("mirror.example/own:1"), Some(OLD)] {
        for members in [json!([]), json!([{"ordinal": 3, "address": "a:1"}])] {
            let mut observed = Story::new(1).observe(false);
            observed.service.spec.0.sidecar.image = image.map(str::to_owned);
            observed.service.spec.0.members = serde_json::from_value(members).unwrap();
            let secret = secret(Subject {
                service: &observed.service,
                settings: &observed.settings,
            });
            let latest = format!("{}\n", HttpSettings::LATEST_BEHAVIOR);
            assert_eq!(secret.body["stringData"]["behavior"], latest, "{image:?}");
        }
    }
}

/// The Secret records the behavior version, which need not be the one that a new service gets.
#[test]
fn a_cluster_that_is_created_anew_waits_for_the_secret_of_the_others() {
    let mut consortium = Consortium::started([&[2, 3], &[0, 1]]);
    for site in &mut consortium.sites {
        site.observed.objects.clear();
        site.observed.reports.clear();
        site.observed.service.status = None;
        let plan = plan(&site.observed);
        assert!(plan.actions.iter().any(|it| it.kind() == Kind::StatefulSet));
        assert!(
            !plan
                .actions
                .iter()
                .any(|it| matches!(it, Action::Conceal(_)))
        );
        let status = plan.statement.unwrap().status;
        let reason = &status.condition("MembersAgree").unwrap().reason;
        assert_eq!(reason, "WaitingForSecret");
    }
}

#[test]
fn old_sidecars_get_the_new_image_only_by_way_of_0_4_0() {
    let mut world = upgraded_from(OLD);
    world.settle();
    assert_eq!((images(&world), world.deleted_pods.len()), ([OLD; 4], 0));
    let (reason, message) = condition(&world, "SidecarsCurrent");
    assert_eq!(reason, "OldSidecars");
    assert!(message.contains("spec.sidecar.image to the sidecar of 0.4.0"));
    let events = notes(&byzantine_operator::crd::Status::default(), &world.status());
    assert!(events.iter().any(|it| it.warning && it.reason == reason));

    // The hold outlasts a time without reports.
    for ordinal in 0..4 {
        world.remove(Kind::Pod, &format!("wallet-{ordinal}-0"));
    }
    world.observed.reports.clear();
    let status = plan(&world.observed).statement.unwrap().status;
    assert_eq!((status.replacing, status.sidecar_image), (None, OLD.into()));

    world.spec().sidecar.image = Some(CURRENT.to_owned());
    world.settle();
    assert_eq!(images(&world), [CURRENT; 4]);
    assert_eq!(world.status().condition("SidecarsCurrent"), None);
    world.spec().sidecar.image = None;
    world.settle();
    assert_eq!(images(&world), ["sidecar:new"; 4]);
}

#[test]
fn no_old_sidecar_meets_a_new_one_if_the_field_is_removed_during_the_rollout() {
    for upgraded in [1, 3] {
        let mut world = upgraded_from(OLD);
        world.settle();
        world.spec().sidecar.image = Some(CURRENT.to_owned());
        for _ in 0..300 {
            world.step();
            let has_all = (0..4).all(|it| world.has(Kind::Pod, &format!("wallet-{it}-0")));
            if !has_all {
                continue;
            }
            let images = images(&world);
            let is_mixed = images.contains(&OLD) && images.contains(&"sidecar:new");
            assert!(!is_mixed, "{upgraded}: {images:?}");
            if images.iter().filter(|it| **it == CURRENT).count() == upgraded {
                world.spec().sidecar.image = None;
            }
        }
        assert_eq!(images(&world), ["sidecar:new"; 4], "{upgraded}");
    }
}

#[test]
fn one_sidecar_that_poses_as_old_holds_no_rollout() {
    let mut world = upgraded_from(CURRENT);
    let mut rolls_after = |ordinal| {
        world.observed.reports.get_mut(&ordinal).unwrap().held = None;
        let status = plan(&world.observed).statement.unwrap().status;
        status.replacing.is_some()
    };
    assert!(rolls_after(0));
    assert!(!rolls_after(1));
}
