//! `spec.exec` and `spec.purge`, with an operator that loses most of its writes.

use byzantine_config::Operation;
use byzantine_operator::crd::switch::Stage;
use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::{Change, Configuration};
use byzantine_resource::{AppRollout, Exec, Purge};
use byzantine_status::VersionPhase;
use serde_json::{Value, json};

use super::members::{OLD, World};
use super::reapply::{condition, delete_and_apply};
use super::sealing::{add, config};
use super::switch::{image, switch_to};

const COMMAND: &str = "forget alice";

fn directory() -> World {
    World::new(|spec| {
        let state = json!({"type": "Directory", "path": "/data"});
        spec.app.state = serde_json::from_value(state).unwrap();
        spec.app.command = vec!["/app".to_owned()];
    })
}

/// Sets what each sidecar reports as `heldData`.
fn report(world: &mut World, all: [Value; 4]) {
    let all = all.map(|it| serde_json::from_value(it).unwrap());
    world.held_data = (0..).zip(all).collect();
}

fn exec(world: &World) -> Exec {
    Exec::new(condition(world, "Ticket").1, vec![COMMAND.to_owned()])
}

fn set(world: &mut World, exec: Option<&Exec>) {
    add(&mut world.observed, |it| it.exec = exec.cloned());
}

fn purge(world: &mut World) {
    let purge = Purge::new(condition(world, "Ticket").1);
    add(&mut world.observed, |it| it.purge = Some(purge));
}

fn until(world: &mut World, stage: Stage) {
    let reached = (0..200).any(|_| {
        world.step();
        world
            .status()
            .app
            .switch
            .is_some_and(|it| it.stage == stage)
    });
    assert!(reached, "{:#?}", world.status());
}

fn assert_held(world: &World, words: &str) {
    let (reason, message) = condition(world, "Stalled");
    assert_eq!(reason, "ChangeHeldBack");
    assert!(message.contains(words), "{message}");
}

fn app_claims(world: &World, replica: u32) -> usize {
    let (all, name) = (
        world.observed.all(Kind::PersistentVolumeClaim),
        format!("wallet-{replica}-app"),
    );
    all.filter(|it| it.name().starts_with(&name)).count()
}

#[test]
fn a_ticket_runs_its_command_once() {
    let mut world = directory();
    let field = exec(&world);
    set(&mut world, Some(&field));
    until(&mut world, Stage::Testing);
    assert!(!json!(world.status()).to_string().contains(COMMAND));
    assert_eq!(world.status().condition("Ticket"), None);
    world.settle();
    assert_eq!(world.status().change, "Command applied");
    assert!(world.progress().1.contains("spec.exec has taken effect"));
    let label = world.current().app();
    assert_eq!(Operation::of_label(label), Some(Operation::Exec));

    let edits: [fn(&mut World); 3] = [
        |_| {},
        |world| set(world, None),
        |world| {
            delete_and_apply(world);
            world.observed.service.metadata.uid = Some("another".to_owned());
        },
    ];
    for edit in edits {
        edit(&mut world);
        world.settle();
        set(&mut world, Some(&field));
        world.settle();
        assert_eq!(world.current().number(), 2);
        let (reason, message) = world.progress();
        assert!(reason == "UpToDate" && message.contains("does nothing"));
    }
}

#[test]
fn a_backup_from_before_the_command_does_not_run_it() {
    let mut world = directory();
    let field = exec(&world);
    delete_and_apply(&mut world);
    world.observed.service.metadata.uid = Some("restored".to_owned());
    set(&mut world, Some(&field));
    world.settle();
    assert_eq!(world.status().app.switch, None);
    let (reason, message) = world.progress();
    assert!(reason == "UpToDate" && message.contains("used up or wrong"));
}

#[test]
fn a_version_never_starts_without_the_command_beside_it() {
    for rollout in [AppRollout::Switch, AppRollout::Rolling] {
        let mut world = directory();
        world.spec().rollout.app = rollout;
        let field = exec(&world);
        set(&mut world, Some(&field));
        switch_to(&mut world, "ruin");
        let (reason, message) = world.progress();
        assert!(reason == "SwitchRefused" && message.contains("revert the app"));

        switch_to(&mut world, "v:2");
        assert_held(&world, "used up");
        assert_eq!(world.deleted_pods, [""; 0]);

        let field = exec(&world);
        set(&mut world, Some(&field));
        world.settle();
        assert_eq!(world.current().number(), 2, "it is one switch");
        assert!((0..4).all(|it| image(&world, it) == "v:2"));
    }
}

#[test]
fn a_dry_run_ends_after_its_trial_without_a_warning() {
    for new in ["v:1", "v:2"] {
        let mut world = directory();
        let mut field = exec(&world);
        field.dry_run = true;
        set(&mut world, Some(&field));
        new.clone_into(&mut world.spec().app.image);
        until(&mut world, Stage::Testing);
        let before = world.status();
        world.settle();
        let status = world.status();
        assert_eq!(status.change, "Dry run passed");
        assert_eq!(status.condition("Stalled"), None);
        assert!(notes(&before, &status).iter().all(|it| !it.warning));

        field.dry_run = false;
        set(&mut world, Some(&field));
        world.settle();
        assert_eq!(world.current().number(), 0, "the ticket is used up");
    }
}

#[test]
fn an_edit_of_the_field_ends_its_trial() {
    let edits: [fn(&mut Option<Exec>); 3] = [
        |it| *it = None,
        |it| it.as_mut().unwrap().dry_run = false,
        |it| it.as_mut().unwrap().input.push('x'),
    ];
    for edit in edits {
        let mut world = directory();
        let mut field = exec(&world);
        field.dry_run = true;
        set(&mut world, Some(&field));
        until(&mut world, Stage::Preparing);
        add(&mut world.observed, |it| edit(&mut it.exec));
        world.settle();
        let attempt = world.status().app.switch.unwrap();
        assert_eq!(attempt.detail, "the spec changed during the trial");
        assert_eq!(world.current().number(), 0);
    }
}

#[test]
fn a_pause_is_ended_once_the_command_has_failed_in_it() {
    let mut world = directory();
    let field = exec(&world);
    set(&mut world, Some(&field));
    until(&mut world, Stage::Pausing);
    let mut observed = world.observed.clone();
    let paused = Configuration::parse(&world.status().successor().unwrap().text).unwrap();
    for report in observed.reports.values_mut() {
        report.configuration.as_mut().unwrap().text = paused.to_text();
    }
    let failed = observed.reports.get_mut(&0).unwrap();
    failed.app_version.as_mut().unwrap().phase = VersionPhase::Failed;
    let status = plan(&observed).statement.unwrap().status;
    let successor = status.successor().unwrap();
    let abort = paused.successor(Change::Abort).unwrap().to_text();
    assert!(successor.approved && successor.text == abort);
}

#[test]
fn an_operation_says_what_holds_it_back() {
    let mut world = directory();
    purge(&mut world);
    switch_to(&mut world, "v:2");
    assert_held(&world, "a purge accompanies none");

    let muted = json!({"purgeObstacle": "it is muted"});
    report(&mut world, [json!({}), muted, json!({}), json!({})]);
    switch_to(&mut world, "v:1");
    assert_held(&world, "replica 1 cannot be purged now: it is muted");

    world.spec().sidecar.image = Some(OLD.to_owned());
    world.settle();
    assert_held(&world, "older than 0.4.0");
    assert_eq!(world.status().app.switch, None);
}

#[test]
fn a_sealed_purge_begins_without_a_replica_and_keeps_the_serving_app() {
    let mut world = directory();
    world.spec().app.state.restart_every = Some(100);
    world.settle();
    world.kill_node(2);
    world.settle();
    purge(&mut world);
    until(&mut world, Stage::Pausing);
    "ruin".clone_into(&mut world.spec().app.image);
    world.spec().app.state.restart_every = Some(200);
    world.settle();
    let label = world.status().app.switch.unwrap().version;
    assert!(label.contains("-purge-") && label.contains(".dir-100-s"));
    assert_eq!(world.label(0), label);
    assert_eq!(image(&world, 0), "v:1");
    assert_eq!(config(&world.observed, 0)["directory"]["restartEvery"], 100);
}

#[test]
fn a_replica_loses_its_earlier_claim_only_once_it_has_purged() {
    let mut world = directory();
    purge(&mut world);
    world.settle();
    assert_eq!(world.status().change, "Purge certified");
    let label = world.current().app().to_owned();
    let purged = |label: &str, is_done| json!({"purge": {"label": label, "isDone": is_done}});
    let (done, other) = (purged(&label, true), purged("v1-purge", true));
    let busy = purged(&label, false);
    report(&mut world, [done.clone(), busy, other, json!({})]);
    world.settle();
    assert_eq!([0, 1, 2, 3].map(|it| app_claims(&world, it)), [1, 2, 2, 2]);

    delete_and_apply(&mut world);
    add(&mut world.observed, |it| it.purge = None);
    report(&mut world, [(); 4].map(|()| done.clone()));
    world.settle();
    assert_eq!([0, 1, 2, 3].map(|it| app_claims(&world, it)), [1; 4]);
}

#[test]
fn no_version_has_the_seed_from_a_purge_on() {
    let mut world = directory();
    let record = json!({
        "stage": "Adopted", "since": 0, "deployment": "web", "replicas": 1, "services": {},
        "seed": "ab",
    });
    let body = json!({
        "metadata": {"labels": {"byzantine.dev/service": "wallet"}},
        "data": {"adoption": record.to_string()},
    });
    world.put(Kind::ConfigMap, "wallet-adoption", body.clone());
    world.settle();
    let seeded = |world: &World| {
        let has_seed = |it: &u32| {
            let base = &config(&world.observed, *it)["directory"]["roots"][0]["base"];
            let has_container = world.pod(*it)["initContainers"][1]["name"] == "seed";
            assert_eq!(base.is_string(), has_container);
            has_container
        };
        (0..world.status().replicas).filter(has_seed).count()
    };
    world.admits = false;
    purge(&mut world);
    until(&mut world, Stage::Pausing);
    world.observed.now += 600;
    world.settle();
    assert_eq!((&*world.progress().0, seeded(&world)), ("SwitchRefused", 4));

    world.admits = true;
    purge(&mut world);
    world.settle();
    assert_eq!(seeded(&world), 0);
    let field = exec(&world);
    add(&mut world.observed, |it| {
        (it.exec, it.purge) = (Some(field), None);
    });
    world.settle();
    set(&mut world, None);
    switch_to(&mut world, "v:2");
    delete_and_apply(&mut world);
    world.put(Kind::ConfigMap, "wallet-adoption", body);
    world.spec().replicas = Some(5);
    world.settle();
    assert_eq!((world.current().number(), seeded(&world)), (7, 0));
}
