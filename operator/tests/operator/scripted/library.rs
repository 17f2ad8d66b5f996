//! The library of each app version, in a service that was created with an earlier one.

use byzantine_behavior::LibraryVersion;
use byzantine_config::library_of;
use byzantine_resource::Purge;

use super::members::World;
use super::reapply::condition;
use super::sealing::{add, as_directory};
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
