//! Replicas that are replaced with new volumes, nodes that die, and quorums that are lost.

use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::{Existing, Kind};
use serde_json::{Value, json};

use super::kubelet::NAME;
use super::members::World;
use super::reapply::{condition, delete_and_apply};
use super::switch::{switch_to, wallet};

fn world() -> World {
    let mut world = wallet();
    world.pin_genesis();
    world.settle();
    world.deleted_pods.clear();
    world
}

fn raise(world: &mut World, ordinal: u32) {
    let incarnation = world.spec().incarnation_of(ordinal) + 1;
    let own = json!({"ordinal": ordinal, "incarnation": incarnation});
    let overrides = &mut world.spec().overrides;
    overrides.retain(|it| it.ordinal != ordinal);
    overrides.push(serde_json::from_value(own).unwrap());
}

/// The names of a replica's claims, without the replica's own.
fn claims(world: &World, ordinal: u32) -> Vec<String> {
    let prefix = format!("{}-", names::replica(NAME, ordinal));
    let all = world.observed.all(Kind::PersistentVolumeClaim);
    let own = all.filter_map(|it| it.name().strip_prefix(&prefix));
    own.map(str::to_owned).collect()
}

/// The ledger claim of a replica's first incarnation.
fn claim(world: &mut World, ordinal: u32) -> &mut Value {
    let key = (
        Kind::PersistentVolumeClaim,
        names::ledger_claim(NAME, ordinal),
    );
    &mut world.observed.objects.get_mut(&key).unwrap().body
}

fn assert_full_strength(world: &World, epoch: u64) {
    let status = world.status();
    assert_eq!((status.ready_replicas, status.faults_left), (4, 1));
    assert_eq!(world.current().membership().epoch(), epoch);
    assert_eq!(status.condition("Stalled"), None);
}

#[test]
fn the_old_claims_stay_until_the_new_incarnation_votes() {
    let mut world = world();
    for (epoch, old, new) in [(1, "", ".i2"), (2, ".i2", ".i3")] {
        world.admits = false;
        raise(&mut world, 1);
        world.settle();
        let [app, ledger] = ["app", "ledger"].map(|it| [old, new].map(|end| format!("{it}{end}")));
        assert_eq!(claims(&world, 1), [app.clone(), ledger.clone()].concat());
        assert!(world.pod(1).to_string().contains(&app[1]));

        world.admits = true;
        world.settle();
        assert_eq!(claims(&world, 1), [&*app[1], &*ledger[1]]);
        assert_full_strength(&world, epoch);
    }
    assert_eq!(world.deleted_pods, ["wallet-1-0"; 2]);
}

#[test]
fn a_replica_on_a_dead_node_is_replaced_elsewhere_whenever_the_app_was_switched() {
    for switches_first in [true, false] {
        let mut world = world();
        if !switches_first {
            world.kill_node(2);
            world.settle();
            let message = &world.status().members[2].message;
            assert!(message.contains("node node-2"), "{message}");
            assert!(message.contains("byz replace wallet 2"), "{message}");
            assert_eq!(condition(&world, "Degraded").0, "ReplicaDown");
        }
        switch_to(&mut world, "v:2");
        if switches_first {
            world.kill_node(2);
        }
        world.settle();
        assert!(world.observed.reports.len() == 3, "the pod was not forced");

        raise(&mut world, 2);
        let avoided = [("byzantine.dev/avoid-node.2".to_owned(), "node-2".to_owned())];
        world.observed.service.metadata.annotations = Some(avoided.into());
        world.admits = false;
        world.settle();
        let required = &world.pod(2)["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let away = json!([{"key": "metadata.name", "operator": "NotIn", "values": ["node-2"]}]);
        assert_eq!(required["nodeSelectorTerms"][0]["matchFields"], away);
        assert!(world.pod(1)["affinity"]["nodeAffinity"].is_null());

        world.admits = true;
        world.settle();
        assert_full_strength(&world, 1);
        let serving = world.current().app();
        let app = match serving {
            "initial" => "app.i2".to_owned(),
            _ => format!("app.i2.{serving}"),
        };
        let own = claims(&world, 2);
        assert!(
            own.contains(&app) && own.iter().all(|it| it.contains(".i2")),
            "{own:?}"
        );
    }
}

/// The affinity of a replica's next pod.
fn next_affinity(world: &World, ordinal: u32) -> &Value {
    let set = world
        .observed
        .object(Kind::StatefulSet, &names::replica(NAME, ordinal));
    &set.unwrap().body["spec"]["template"]["spec"]["affinity"]
}

#[test]
fn the_old_node_is_avoided_only_until_the_new_claims_are_bound_and_no_pod_restarts_for_that() {
    let pool = json!({"matchExpressions": [{"key": "pool", "operator": "Exists"}]});
    let own =
        json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [pool]}});
    for own in [None, Some(own)] {
        let mut world = world();
        let affinity = &mut world.spec().template.affinity;
        affinity.extend(own.map(|it| ("nodeAffinity".to_owned(), it)));
        world.settle();
        world.deleted_pods.clear();
        world.admits = false;
        raise(&mut world, 2);
        let avoided = [("byzantine.dev/avoid-node.2".to_owned(), "old".to_owned())];
        world.observed.service.metadata.annotations = Some(avoided.into());
        world.settle();
        assert!(next_affinity(&world, 2).to_string().contains("matchFields"));
        let key = (Kind::StatefulSet, names::replica(NAME, 2));
        let avoiding = world.observed.objects[&key].clone();

        let pod = (Kind::Pod, names::pod(NAME, 2));
        let mut pending = world.observed.clone();
        pending.objects.get_mut(&pod).unwrap().body["status"] = json!({"conditions": [
            {"type": "PodScheduled", "status": "False", "message": "0/3 nodes are available"},
        ]});
        pending.reports.remove(&2);
        let status = byzantine_operator::plan::plan(&pending)
            .statement
            .unwrap()
            .status;
        let advice = &status.members[2].message;
        assert!(
            advice.contains("Karpenter") && advice.contains("--any-node"),
            "{advice}"
        );

        world.observed.objects.get_mut(&pod).unwrap().body["spec"]["nodeName"] = json!("new");
        world.settle();
        assert_eq!(next_affinity(&world, 2), next_affinity(&world, 1));

        // An earlier operator has left the term in the template of an admitted replica.
        world.admits = true;
        world.settle();
        world.observed.objects.insert(key, avoiding);
        world.settle();
        assert_eq!(next_affinity(&world, 2), next_affinity(&world, 1));
        world.remove(Kind::Pod, &pod.1);
        world.settle();
        assert_eq!(world.pod(2)["affinity"], world.pod(1)["affinity"]);
        assert_eq!(world.deleted_pods, ["wallet-2-0"]);
    }
}

#[test]
fn later_switches_keep_two_versions_of_the_new_claims() {
    let mut world = world();
    raise(&mut world, 0);
    world.settle();
    for image in ["v:2", "v:3", "v:4"] {
        switch_to(&mut world, image);
    }
    let own = claims(&world, 0);
    assert_eq!(own.len(), 3, "{own:?}");
    assert!(own.contains(&format!("app.i2.{}", world.current().app())));
}

#[test]
fn all_replicas_that_are_raised_at_once_are_replaced_one_by_one() {
    for deletes_claims in [false, true] {
        let mut world = world();
        for ordinal in 0..4 {
            raise(&mut world, ordinal);
            if deletes_claims {
                claim(&mut world, ordinal)["metadata"]["deletionTimestamp"] = json!("now");
            }
        }
        world.spec().sidecar.log_level = "debug".to_owned();
        for step in 0.. {
            if !world.step() && world.current().membership().epoch() == 4 {
                break;
            }
            assert!(step < 600, "{:#?}", world.status());
            let ready = world.observed.pods().into_values().filter(|it| it.ready);
            assert!(ready.count() >= 3, "{:?}", world.deleted_pods);
        }
        assert_full_strength(&world, 4);
    }
}

#[test]
fn no_working_volume_is_given_up_while_the_others_are_no_quorum() {
    // The replica that is raised runs, or may return with its node.
    for dead in [&[3][..], &[1, 3]] {
        let mut world = world();
        for ordinal in dead {
            world.kill_node(*ordinal);
        }
        raise(&mut world, 1);
        world.settle();
        assert_eq!(claims(&world, 1), ["app", "ledger"]);
        assert_eq!(world.deleted_pods, [""; 0]);
        let message = &world.status().members[1].message;
        assert!(message.contains("keeps its volumes until"), "{message}");

        world.revive_nodes();
        world.settle();
        assert_full_strength(&world, 1);
    }
}

#[test]
fn a_round_without_reports_frees_no_deleted_claim() {
    let mut world = world();
    for ordinal in 0..4 {
        raise(&mut world, ordinal);
        claim(&mut world, ordinal)["metadata"]["deletionTimestamp"] = json!("now");
    }
    world.observed.reports.clear();
    assert_eq!(plan(&world.observed).actions, []);
}

#[test]
fn no_voter_is_given_up_for_a_failed_spec_or_beside_a_faulty_replica() {
    let mut failed = world();
    let mut status = failed.status();
    let mut stalled = status.conditions[0].clone();
    (stalled.type_, stalled.reason) = ("Stalled".to_owned(), "RolloutFailed".to_owned());
    status.conditions.push(stalled);
    failed.observed.service.status = Some(status);

    let mut diverged = world();
    for report in diverged.observed.reports.values_mut() {
        let found = json!({"replica": 3, "sequence": 100, "settled": true});
        report.divergences = vec![serde_json::from_value(found).unwrap()];
        let charge = json!({"kind": "wrong-answer", "replica": 3});
        report.observations = vec![serde_json::from_value(charge).unwrap()];
    }
    for mut world in [failed, diverged] {
        raise(&mut world, 1);
        assert!(!plan(&world.observed).makes_volumes());
    }
}

#[test]
fn a_lost_volume_that_is_bound_again_by_hand_brings_the_quorum_back() {
    let mut world = world();
    let mut saved = claim(&mut world, 0).clone();
    saved["metadata"]["annotations"] = json!({});
    world.admits = false;
    world.lose_volume(0);
    raise(&mut world, 0);
    world.settle();
    world.lose_volume(2);
    world.settle();
    assert_eq!(condition(&world, "Stalled").0, "QuorumLost");

    let key = (Kind::PersistentVolumeClaim, names::ledger_claim(NAME, 0));
    world.observed.objects.insert(key, Existing { body: saved });
    world.remove(Kind::PersistentVolumeClaim, "wallet-0-ledger.i2");
    world.settle();
    assert_eq!(world.status().ready_replicas, 3);
}

#[test]
fn a_resource_that_is_applied_again_without_its_override_ends_the_replacement() {
    let mut world = world();
    world.admits = false;
    raise(&mut world, 2);
    world.settle();
    world.spec().overrides.clear();
    delete_and_apply(&mut world);
    world.settle();
    assert_full_strength(&world, 0);
}

#[test]
fn deleting_the_new_ledger_claim_brings_the_old_replica_back_to_save_the_quorum() {
    let mut world = world();
    world.admits = false;
    raise(&mut world, 1);
    world.settle();
    world.lose_volume(3);
    world.settle();
    assert_eq!(world.status().ready_replicas, 2);
    let (_, message) = condition(&world, "Ready");
    assert!(
        message.contains("delete pvc wallet-1-ledger.i2"),
        "{message}"
    );

    world.remove(Kind::PersistentVolumeClaim, "wallet-1-ledger.i2");
    world.settle();
    assert_eq!(world.mounted_ledger(1).unwrap(), "wallet-1-ledger");
    assert_eq!(world.status().ready_replicas, 3);

    let message = &world.status().members[1].message;
    assert!(message.contains("byz replace wallet 1"), "{message}");

    world.admits = true;
    raise(&mut world, 3);
    world.settle();
    assert_full_strength(&world, 2);
}

#[test]
fn a_replaced_replica_keeps_its_claims_when_the_resource_is_applied_again() {
    for keeps_override in [true, false] {
        let mut world = world();
        raise(&mut world, 2);
        world.settle();
        if !keeps_override {
            world.spec().overrides.clear();
        }
        delete_and_apply(&mut world);
        world.settle();
        assert_eq!(claims(&world, 2), ["app.i2", "ledger.i2"]);
        assert_full_strength(&world, 1);
    }
}

#[test]
fn a_replica_that_an_earlier_release_replaced_keeps_its_claims() {
    let mut world = world();
    world.lose_volume(2);
    // That release made the new claim under the old name.
    let claim = names::ledger_claim(NAME, 1);
    let claim = world.observed.object(Kind::PersistentVolumeClaim, &claim);
    let mut claim = claim.unwrap().clone();
    let name = names::ledger_claim(NAME, 2);
    claim.body["metadata"]["name"] = json!(name);
    claim.body["metadata"]["labels"] = json!(names::volume_labels(NAME, 2));
    claim.body["metadata"]["annotations"][names::INCARNATION_ANNOTATION] = json!("2");
    let key = (Kind::PersistentVolumeClaim, name);
    world.observed.objects.insert(key, claim);
    raise(&mut world, 2);
    world.settle();
    assert_full_strength(&world, 1);
    assert_eq!(claims(&world, 2), ["app", "ledger"]);

    world.lose_volume(2);
    world.settle();
    assert_eq!(claims(&world, 2), ["app"]);
    raise(&mut world, 2);
    world.settle();
    assert_full_strength(&world, 2);
    assert_eq!(claims(&world, 2), ["app.i3", "ledger.i3"]);
}

#[test]
fn a_lost_quorum_is_called_lost_and_raised_incarnations_do_not_hide_it() {
    let mut world = world();
    world.lose_volume(0);
    world.lose_volume(2);
    for _ in 0..2 {
        world.settle();
        for kind in ["Ready", "Stalled"] {
            let (reason, message) = condition(&world, kind);
            assert_eq!(reason, "QuorumLost", "{kind}");
            for words in [
                "replicas 0, 2 have lost",
                "keep the claims of replicas 1, 3",
            ] {
                assert!(message.contains(words), "{message}");
            }
        }
        let status = json!(world.status()).to_string();
        for wrong in [
            "network policies",
            "byz replace",
            "catching up",
            "storage class",
            "restore the unhealthy",
        ] {
            assert!(!status.contains(wrong), "{wrong}: {status}");
        }
        assert_eq!(claims(&world, 0), ["app"]);
        raise(&mut world, 0);
        raise(&mut world, 2);
    }
}

#[test]
fn a_deleted_claim_that_its_pod_still_holds_is_reported() {
    let mut world = world();
    for (ordinal, is_fatal) in [(1, false), (3, true)] {
        claim(&mut world, ordinal)["metadata"]["deletionTimestamp"] = json!("now");
        world.settle();
        let (_, message) = condition(&world, "Degraded");
        assert_eq!(message.contains("lost for good"), is_fatal, "{message}");
    }
    let degraded = world.status().condition("Degraded").cloned().unwrap();
    assert_eq!(degraded.status, "True");
    assert!(
        degraded
            .message
            .contains("wallet-3-ledger is being deleted")
    );
}
