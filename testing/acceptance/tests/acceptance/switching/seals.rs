//! Versions with another secret and restart rule, and members that lack them.

use std::collections::BTreeSet;

use byzantine_base::telemetry::status::VersionPhase;
use byzantine_determinism::Secret;
use byzantine_harness::eventually::until;
use byzantine_proof::Handover;
use byzantine_store::version_settings::secret_fingerprint;
use serde_json::json;

use super::pods::{ALL, Pods, Release, switch_to};
use super::{assert_all_agree, assert_failed, issue, tickets};

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_needs_a_quorum_with_the_new_secret_and_leaves_the_others_out() {
    let old = tickets("initial", &json!({ "type": "Directory" }), "--file tickets");
    let mut pods = Pods::start(&old).await;
    let mut issued = issue(&pods, "v1", 13).await;

    let aborted = sealed(&old, "v2", 0x66, 10);
    let paused = pods
        .propose(&ALL, switch_to(&aborted, Handover::Snapshot))
        .await;
    pods.pause(&paused, &ALL).await;
    pods.restart(&[0], &with_secret(&aborted, old.secret)).await;
    assert_failed(&pods.decided(0).await, "another randomness secret");
    let mut rarer = aborted.clone();
    rarer.restart_every = 11;
    pods.restart(&[1], &rarer).await;
    assert_failed(&pods.decided(1).await, "another state type or restart rule");
    pods.restart(&[2, 3], &aborted).await;
    assert_eq!(pods.outcome(&paused, &ALL).await, old.label);
    pods.restart(&ALL, &old).await;
    issued.extend(issue(&pods, "aborted", 2).await);
    pods.ready(&ALL).await;

    // Replica 1 misses the switch, and comes back with the new label and the old secret.
    pods.stop(1);
    let (new, awake) = (sealed(&old, "v3", 0x77, 12), [0, 2, 3]);
    let paused = pods
        .propose(&awake, switch_to(&new, Handover::Snapshot))
        .await;
    pods.pause(&paused, &awake).await;
    pods.restart(&awake, &new).await;
    assert_eq!(pods.outcome(&paused, &awake).await, new.label);
    pods.restart(&[1], &with_secret(&new, old.secret)).await;
    assert_eq!(pods.outcome(&paused, &[1]).await, new.label);
    issued.extend(issue(&pods, "v3", 13).await);
    let standby = pods.phase(1, &[VersionPhase::Standby]).await;
    assert!(standby.detail.contains("secret"), "{standby:?}");
    assert!(!pods.status(1).await.unwrap().ready);

    pods.restart(&[1], &new).await;
    assert_all_agree(&pods).await;
    pods.stop(2);
    issued.extend(issue(&pods, "last", 2).await);
    assert_eq!(issued.iter().collect::<BTreeSet<_>>().len(), 30);
    let certified = async || pods.status(1).await?.directory?.certified_ordinal;
    until("12 calls after the floor", certified, |it| *it == Some(27)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sidecar_refuses_a_new_secret_in_a_replay() {
    let old = tickets("initial", &json!({ "type": "Memory" }), "");
    let mut pods = Pods::start(&old).await;
    let mut new = with_secret(&old, 0x66);
    new.label = format!("v2.memory-s{}", fingerprint(new.secret));
    pods.propose(&ALL, switch_to(&new, Handover::Replay)).await;
    assert_failed(&pods.trial(&new).await, "A replay cannot change");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sidecar_refuses_a_conversion_without_a_seal() {
    let old = tickets("initial", &json!({ "type": "Memory" }), "");
    let mut pods = Pods::start(&old).await;
    let new = tickets("v2", &json!({ "type": "Directory" }), "--file tickets");
    pods.propose(&ALL, switch_to(&new, Handover::Replay)).await;
    assert_failed(&pods.trial(&new).await, "needs a seal");
}

fn sealed(old: &Release, name: &str, secret: u8, restart_every: u64) -> Release {
    Release {
        label: format!("{name}.dir-{restart_every}-s{}", fingerprint(secret)),
        restart_every,
        ..with_secret(old, secret)
    }
}

fn with_secret(release: &Release, secret: u8) -> Release {
    Release {
        secret,
        ..release.clone()
    }
}

fn fingerprint(secret: u8) -> String {
    secret_fingerprint(&Secret::new([secret; 32]))[..8].to_owned()
}
