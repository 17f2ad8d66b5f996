//! Services with `spec.members`.

use byzantine_operator::crd::status::MemberState;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::Spec;
use serde_json::json;

use super::consortium::{Consortium, Site};

/// The ordinals that each cluster lists as remote.
const TWO_AND_TWO: [&[u32]; 2] = [&[2, 3], &[0, 1]];
const THREE_AND_ONE: [&[u32]; 2] = [&[3], &[0, 1, 2]];

#[track_caller]
fn assert_says(site: &Site, condition: &str, words: &str) {
    let said = site.says(condition);
    assert!(said.contains(words), "{condition} is {said}");
}

#[track_caller]
fn assert_healthy(consortium: &Consortium, replicas: u32) {
    let membership = consortium.current.as_ref().unwrap().membership();
    for site in &consortium.sites {
        assert_says(site, "Ready", "Serving");
        assert_says(site, "Degraded", "AllHealthy");
        assert_says(site, "Progressing", "UpToDate");
        assert_says(site, "KeysPinned", "AllPinned");
        assert_says(site, "MembersAgree", "MembersMatch");
        assert_eq!(site.says("Stalled"), "");
        let status = site.status();
        assert_eq!(status.ready_replicas, replicas);
        let digest = status.membership.unwrap().digest;
        assert_eq!(digest, membership.digest().to_string());
    }
}

fn abandon(spec: &mut Spec, ordinal: u32) {
    let raised = json!({"ordinal": ordinal, "incarnation": 2});
    spec.overrides = vec![serde_json::from_value(raised).unwrap()];
}

fn min_available(site: &Site) -> Option<u64> {
    site.spec_of(Kind::PodDisruptionBudget, "wallet")["minAvailable"].as_u64()
}

#[test]
fn each_operator_runs_only_its_own_replicas() {
    let consortium = Consortium::started(TWO_AND_TWO);
    assert_healthy(&consortium, 4);
    let [east, west] = &consortium.sites;
    assert_eq!(east.genesis(), west.genesis());
    let name = east.genesis().unwrap().service().to_string();
    assert_eq!(name, "wallet.consortium.cluster.local");
    assert_eq!(east.names(Kind::StatefulSet), ["wallet-0", "wallet-1"]);
    let claims = west.names(Kind::PersistentVolumeClaim);
    assert_eq!(claims, ["wallet-2-ledger", "wallet-3-ledger"]);
    let ports = &west.spec_of(Kind::Service, "wallet-2-peer")["ports"];
    assert_eq!(ports.as_array().unwrap().len(), 1);
    let rules = west.spec_of(Kind::NetworkPolicy, "wallet")["ingress"].as_array();
    let open = json!({"ports": [{"protocol": "TCP", "port": 15081}]});
    assert!(rules.unwrap().contains(&open));
    assert_eq!(min_available(east), Some(1));
    assert_eq!(west.deleted_pods, [""; 0]);

    assert_healthy(&Consortium::started(THREE_AND_ONE), 4);
}

#[test]
fn a_missing_or_different_secret_keeps_the_service_from_starting() {
    let mut consortium = Consortium::new(TWO_AND_TWO);
    let [east, west] = &consortium.sites;
    assert_eq!(west.secret, None);
    assert_says(west, "Ready", "WaitingForSecret");
    assert_says(east, "Ready", "keys and fingerprints of r2, r3");

    consortium.sites[1].secret = Some("other".to_owned());
    consortium.settle();
    consortium.exchange();
    for site in &consortium.sites {
        assert_says(site, "Ready", "has another randomness secret");
        assert_says(site, "Stalled", "MembersDiffer");
        assert_eq!(site.genesis(), None);
    }

    consortium.sites[1].secret = consortium.sites[0].secret.clone();
    consortium.settle();
    consortium.exchange();
    assert_healthy(&consortium, 4);
}

#[test]
fn entries_that_do_not_fit_keep_the_service_from_starting() {
    type Edit = fn(&mut Spec);
    let cases: [(Edit, &str); 5] = [
        (|it| it.proofs.namespace = None, "another service name"),
        (|it| it.members[1].fingerprint.clear(), "fingerprints of r3"),
        (
            |it| *it.members[0].fingerprint.get_mut("http").unwrap() = "c".to_owned(),
            "r2 has another set of HTTP settings than r0",
        ),
        (
            |it| it.members[0].keys = it.members[1].keys.clone(),
            "the keys form no membership",
        ),
        (
            |it| it.members[0].keys.as_mut().unwrap().link = "A".repeat(43) + "=",
            "not a usable Ed25519 public key",
        ),
    ];
    for (edit, words) in cases {
        let mut consortium = Consortium::new(TWO_AND_TWO);
        consortium.sites[1].secret = consortium.sites[0].secret.clone();
        consortium.settle();
        let entries = json!(consortium.sites[1].status().local_members);
        consortium.edit(0, |spec| {
            spec.members = serde_json::from_value(entries).unwrap();
            edit(spec);
        });
        assert_says(&consortium.sites[0], "Ready", words);
        assert_eq!(consortium.current, None);
    }
}

#[test]
fn a_replacement_needs_both_operators() {
    let mut consortium = Consortium::started(TWO_AND_TWO);
    consortium.sites[1].lose_volume(3);
    consortium.edit(1, |spec| abandon(spec, 3));
    assert_eq!(consortium.number(), 0);
    let [east, west] = &consortium.sites;
    let missing = "approves it for r2; 2 must come from r0, r1";
    assert_says(west, "Progressing", missing);
    assert_eq!(west.status().change, "Waiting for approvals");
    assert_says(east, "Ready", "Serving");
    assert_eq!(east.status().members[3].state, MemberState::Down);
    assert_eq!(east.status().successor(), None);

    consortium.copy_to(0);
    assert_eq!(consortium.number(), 1);
    assert_healthy(&consortium, 4);
}

#[test]
fn new_keys_count_only_with_a_new_incarnation_and_the_same_secret() {
    let mut consortium = Consortium::started(THREE_AND_ONE);
    consortium.sites[1].lose_volume(3);
    consortium.sites[1].secret = Some("other".to_owned());
    consortium.edit(1, |spec| abandon(spec, 3));
    consortium.copy_to(0);
    assert_says(&consortium.sites[0], "MembersAgree", "randomness secret");
    assert_eq!(consortium.sites[0].status().successor(), None);

    consortium.sites[1].secret = consortium.sites[0].secret.clone();
    consortium.edit(0, |spec| {
        let entry = &mut spec.members[0];
        entry.incarnation = 1;
        *entry.fingerprint.get_mut("secret").unwrap() = "east".to_owned();
    });
    assert_says(&consortium.sites[0], "MembersAgree", "they are ignored");
    assert_eq!(consortium.number(), 0);

    consortium.copy_to(0);
    assert_healthy(&consortium, 4);
}

#[test]
fn settings_keys_and_sizes_change_when_both_edit() {
    let mut consortium = Consortium::started(TWO_AND_TWO);
    consortium.edit(0, |spec| spec.http.max_body_bytes = 4096);
    assert_eq!(consortium.number(), 0);
    let missing = "approves it for r0, r1; 1 must come from r2, r3";
    assert_says(&consortium.sites[0], "Progressing", missing);
    consortium.edit(1, |spec| spec.http.max_body_bytes = 4096);
    assert_eq!(consortium.number(), 1);

    consortium.edit(0, |spec| spec.key_generation = 2);
    consortium.edit(1, |spec| spec.key_generation = 2);
    consortium.exchange();
    assert_eq!(consortium.number(), 2);
    assert_healthy(&consortium, 4);

    let added = json!({"ordinal": 4, "address": "wallet-4-peer.west.svc:15081"});
    consortium.edit(0, |spec| {
        spec.replicas = Some(5);
        spec.members.push(serde_json::from_value(added).unwrap());
    });
    consortium.edit(1, |spec| spec.replicas = Some(5));
    consortium.exchange();
    assert_healthy(&consortium, 5);

    consortium.edit(0, |spec| spec.replicas = None);
    consortium.edit(1, |spec| spec.replicas = None);
    assert_healthy(&consortium, 4);
    let sets = consortium.sites[1].names(Kind::StatefulSet);
    assert_eq!(sets, ["wallet-2", "wallet-3"]);
}

#[test]
fn a_rotation_ends_for_an_operator_whose_approval_was_not_needed() {
    let mut consortium = Consortium::started(THREE_AND_ONE);
    consortium.edit(0, |spec| spec.key_generation = 2);
    consortium.edit(1, |spec| spec.key_generation = 2);
    consortium.copy_to(0);
    assert_eq!(consortium.number(), 1);
    assert_eq!(consortium.sites[1].status().key_generation, Some(2));
    consortium.copy_to(1);
    assert_healthy(&consortium, 4);
}

#[test]
fn no_local_pod_is_taken_while_a_remote_member_is_down() {
    let mut consortium = Consortium::started(TWO_AND_TWO);
    consortium.sites[1].lose_volume(3);
    consortium.edit(0, |spec| spec.sidecar.image = Some("sidecar:2".to_owned()));
    let east = &consortium.sites[0];
    assert_eq!(east.deleted_pods, [""; 0]);
    assert_eq!(min_available(east), Some(2));
    assert_eq!(east.status().faults_left, 0);

    // Only a restart tells the sidecars where the member has moved to.
    consortium.edit(0, |spec| spec.members[1].address = "moved:1".to_owned());
    assert_eq!(consortium.sites[0].deleted_pods.len(), 2);
}

#[test]
fn a_cluster_that_is_cut_off_is_not_ready() {
    let mut consortium = Consortium::started(THREE_AND_ONE);
    consortium.sites[1].isolated = true;
    consortium.settle();
    assert_says(&consortium.sites[0], "Ready", "Serving");
    assert_says(&consortium.sites[0], "Degraded", "it runs elsewhere");
    assert_says(&consortium.sites[1], "Ready", "QuorumLost");
}

#[test]
fn a_switch_of_the_app_is_held_back() {
    let mut consortium = Consortium::started(TWO_AND_TWO);
    consortium.edit(0, |spec| {
        spec.app.image = "v:2".to_owned();
        spec.rollout.replay = true;
    });
    let east = &consortium.sites[0];
    assert_says(east, "Progressing", "do not coordinate a switch");
    assert_eq!(east.status().app.switch, None);
    assert_eq!(east.deleted_pods, [""; 0]);
}
