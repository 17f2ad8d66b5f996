//! Edits of the spec that the members have to order.

use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::{Change, Configuration, HttpSettings, Policy};
use serde_json::json;

use super::kubelet::NAME;
use super::members::World;

fn world() -> World {
    let mut world = World::new(|_| {});
    world.pin_genesis();
    world
}

fn abandon(world: &mut World, ordinal: u32) {
    let own = json!({"ordinal": ordinal, "incarnation": 2});
    let own = serde_json::from_value(own).unwrap();
    world.spec().overrides.push(own);
}

fn sizes(world: &World) -> Vec<(usize, usize)> {
    let memberships = world.ordered.iter().map(Configuration::membership);
    memberships.map(|it| (it.n(), it.f())).collect()
}

#[test]
fn a_lost_replica_is_replaced_only_when_the_spec_says_so() {
    let mut world = world();
    for (epoch, ordinal) in [(1, 2), (2, 0)] {
        world.lose_volume(ordinal);
        world.settle();
        assert_eq!(world.current().number(), epoch - 1);
        let claim = names::ledger_claim(NAME, ordinal);
        assert!(!world.has(Kind::PersistentVolumeClaim, &claim));

        abandon(&mut world, ordinal);
        world.settle();
        assert!(
            world
                .changes
                .contains(&format!("r{ordinal} is catching up"))
        );
        assert_eq!(world.status().change, format!("Epoch {epoch}"));
        assert_eq!(world.status().faults_left, 1);
        let map = names::epoch_config_map(NAME, epoch);
        let map = world.observed.object(Kind::ConfigMap, &map).unwrap();
        let policy = Policy::of(world.current().membership()).to_string();
        assert_eq!(map.body["data"]["policy"], policy);
    }
    // They were waiting for the lost claims.
    assert_eq!(world.deleted_pods, ["wallet-2-0", "wallet-0-0"]);
}

#[test]
fn a_resize_takes_as_many_steps_as_it_needs_and_restarts_no_pod() {
    let mut world = world();
    for faults in [3, 1, 2] {
        world.spec().fault_tolerance = faults;
        world.settle();
        assert_eq!(world.progress().0, "UpToDate");
        let replicas = 3 * faults + 1;
        assert_eq!(world.status().ready_replicas, replicas);
        for kind in [Kind::StatefulSet, Kind::PersistentVolumeClaim, Kind::Pod] {
            assert_eq!(
                world.observed.all(kind).count(),
                replicas as usize,
                "{kind}"
            );
        }
    }
    assert_eq!(sizes(&world), [(4, 1), (10, 3), (5, 1), (4, 1), (7, 2)]);
    let address = world.current().seats()[6].address.as_deref();
    assert_eq!(address, Some("wallet-6.default.svc:15081"));
    assert!((0..5).all(|it| world.has(Kind::ConfigMap, &names::epoch_config_map(NAME, it))));
    assert_eq!(world.deleted_pods, [""; 0]);
}

#[test]
fn several_edits_at_once_become_one_configuration_each() {
    let mut world = World::new(|_| {});
    world.lose_volume(3);
    abandon(&mut world, 3);
    world.spec().key_generation = 5;
    world.spec().http.max_body_bytes = 4096;
    world.settle();
    let status = world.status();
    assert_eq!(status.change, "Epoch 2, configuration 3");
    assert_eq!(status.key_generation, Some(5));
    assert_eq!(world.current().http().max_body_bytes, 4096);
    let first = world.ordered[0].membership().members();
    let mut last = world.current().membership().members().iter();
    assert!(last.all(|it| !first.contains(it)));
    assert_eq!(world.deleted_pods, ["wallet-3-0"]);
}

#[test]
fn a_pause_holds_a_change_back() {
    let mut world = world();
    world.spec().http.max_body_bytes = 4096;
    let successor = |world: &World| {
        let status = plan(&world.observed).statement.unwrap().status;
        status.successor().cloned()
    };
    assert!(successor(&world).is_some());
    world.spec().paused = true;
    assert_eq!(successor(&world), None);
}

#[test]
fn schedules_are_added_and_removed_without_replacing_a_pod() {
    let mut world = world();
    let job = byzantine_resource::Schedule::new("job", "0 3 * * *", "/job");
    for (number, schedules) in [(1, vec![job]), (2, Vec::new())] {
        world.spec().schedules.clone_from(&schedules);
        world.settle();
        assert_eq!(world.current().number(), number);
        assert_eq!(world.current().schedules().iter().count(), schedules.len());
    }
    assert!(world.deleted_pods.is_empty());
}

#[test]
fn the_change_to_a_surprising_schedule_carries_a_warning() {
    let mut world = world();
    let job = byzantine_resource::Schedule::new("job", "*/90 * * * *", "/job");
    world.spec().schedules.push(job);
    let status = plan(&world.observed).statement.unwrap().status;
    let notes = byzantine_operator::report::notes(&world.observed.status(), &status);
    let warning = "Warning: schedule job is */90 * * * *: in the minute";
    let is_told = notes.iter().any(|it| it.message.contains(warning));
    assert!(is_told, "{notes:?}");
}

#[test]
fn one_replica_does_not_decide_the_configuration() {
    let mut world = world();
    let settings = HttpSettings {
        max_body_bytes: 1,
        ..world.current().http().clone()
    };
    let next = world.current().successor(Change::Http(settings)).unwrap();
    for (ordinal, believed) in [(0, 0), (1, 1)] {
        let report = world.observed.reports.get_mut(&ordinal).unwrap();
        report.configuration.as_mut().unwrap().text = next.to_text();
        let status = plan(&world.observed).statement.unwrap().status;
        assert_eq!(status.configuration.unwrap().number, believed);
    }
}

#[test]
fn links_that_a_reconfiguration_drops_are_no_outage_at_first() {
    let mut world = world();
    world.spec().key_generation = 2;
    world.settle();
    for report in world.observed.reports.values_mut() {
        report.peers.clear();
    }
    let since = world.status().configuration.unwrap().since;
    for (seconds, ready) in [(1, "True"), (10, "False")] {
        world.observed.now = since + seconds;
        let status = plan(&world.observed).statement.unwrap().status;
        let found = status.conditions.iter().find(|it| it.type_ == "Ready");
        assert_eq!(found.unwrap().status, ready);
    }
}
