//! The library of each app version, in a service that was created with an earlier one.

use byzantine_behavior::LibraryVersion;
use byzantine_config::library_of;
use byzantine_operator::plan::plan;
use byzantine_resource::{Determinism, OutboundDirect, Purge, Spec};
use serde_json::json;

use super::members::World;
use super::reapply::condition;
use super::sealing::{add, as_directory, assert_held};
use super::switch::{switch_to, wallet};

/// Gives the service the library of an earlier release. Its behavior version stays the latest.
fn of_version(mut world: World, created: LibraryVersion) -> World {
    world.created_library = created;
    world.settle();
    world
}

fn library(world: &World) -> LibraryVersion {
    library_of(world.current().app(), world.created_library)
}

/// Has these replicas, and no other, report a connection.
fn connect(world: &mut World, replicas: &[u32], address: &str) {
    let report = json!({"destinations": [{"address": address, "allowed": 1}]});
    let report = |it: &u32| (*it, serde_json::from_value(report.clone()).unwrap());
    world.outbound = replicas.iter().map(report).collect();
    world.settle();
}

/// Adoption: each way on takes the latest library.
#[test]
fn a_connection_holds_the_switch_back_until_the_owner_has_decided() {
    let decisions: [fn(&mut Spec); 3] = [
        |it| it.outbound.direct = Some(OutboundDirect::Allow),
        |it| it.outbound.direct = Some(OutboundDirect::Block),
        |it| it.outbound.database_ports = vec![7000],
    ];
    for decide in decisions {
        let mut world = of_version(World::new(as_directory), LibraryVersion::V8);
        assert_eq!(world.spec().app.determinism(), Determinism::Provided);
        connect(&mut world, &[0, 2], "pay.example:7000");
        // As after a rollout, no pod remembers it.
        connect(&mut world, &[], "");
        switch_to(&mut world, "v:2");
        assert_held(&world, "has connected to pay.example:7000, ");
        assert_held(&world, "spec.outbound.direct");
        assert_eq!(world.status().change, "Held back");
        assert!(world.deleted_pods.is_empty() && world.status().app.switch.is_none());

        add(&mut world.observed, decide);
        world.settle();
        assert_eq!(world.status().change, "Switched");
        assert_eq!(library(&world), LibraryVersion::LATEST);
        assert_eq!(world.status().app.direct_connections, [""; 0]);
    }
}

/// Adoption: only a switch that would refuse a real connection is held back.
#[test]
fn one_replicas_word_and_a_replay_hold_nothing_back() {
    let replayed = World::new(|spec| spec.rollout.replay = true);
    for (world, replicas) in [(World::new(as_directory), &[1][..]), (replayed, &[0, 1, 2])] {
        let mut world = of_version(world, LibraryVersion::V8);
        connect(&mut world, replicas, "pay.example:443");
        switch_to(&mut world, "v:2");
        assert_eq!(world.status().change, "Switched");
    }
}

/// Adoption: it starts no switch, and later labels keep the library.
#[test]
fn the_next_switch_by_snapshot_takes_the_latest_library() {
    let mut world = of_version(wallet(), LibraryVersion::V8);
    assert_eq!(world.status().app.switch, None);
    for image in ["v:2", "v:3"] {
        switch_to(&mut world, image);
        assert_eq!(world.status().change, "Switched");
        assert_eq!(library(&world), LibraryVersion::LATEST);
        assert_eq!(world.progress().0, "UpToDate");
    }
}

#[test]
fn a_service_with_the_latest_library_needs_no_seal() {
    let mut world = wallet();
    switch_to(&mut world, "v:2");
    assert_eq!(world.status().change, "Switched");
    assert_eq!(
        byzantine_config::Seal::of_label(world.current().app()),
        None
    );
}

/// Adoption: neither may change what the app finds.
#[test]
fn a_replay_and_a_purge_keep_the_library() {
    let replayed = World::new(|spec| spec.rollout.replay = true);
    let mut world = of_version(replayed, LibraryVersion::V8);
    switch_to(&mut world, "v:2");
    assert_eq!(world.status().change, "Switched");
    assert_eq!(library(&world), LibraryVersion::V8);

    let mut world = of_version(World::new(as_directory), LibraryVersion::V8);
    world.kill_node(2);
    world.settle();
    let purge = Purge::new(condition(&world, "Ticket").1);
    add(&mut world.observed, |it| it.purge = Some(purge));
    world.settle();
    let label = world.status().app.switch.unwrap().version;
    assert!(label.contains("-purge-") && !label.contains('.'), "{label}");
}

/// Adoption: the first seal of a service needs no word of a faulty replica.
#[test]
fn one_replica_that_reports_another_secret_and_library_changes_no_label() {
    let mut world = of_version(wallet(), LibraryVersion::V8);
    add(&mut world.observed, |it| {
        "v:2".clone_into(&mut it.app.image);
    });
    let label = |world: &World| {
        let status = plan(&world.observed).statement.unwrap().status;
        status.app.switch.unwrap().version
    };
    let honest = label(&world);
    let faulty = world.observed.reports.get_mut(&0).unwrap();
    faulty
        .fingerprint
        .insert("secret".to_owned(), "0".repeat(16));
    faulty.library = LibraryVersion::LATEST.number();
    assert_eq!(label(&world), honest);
}
