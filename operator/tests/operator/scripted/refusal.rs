//! A user wants larger volumes, and the storage class cannot grow them.

use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde_json::json;

use super::cluster::{Inner, WEBHOOK};
use super::kubelet::{self, NAME, REPLICAS};
use super::story::Story;

/// Seconds for which nothing changes.
const LONG: usize = 500;

#[test]
fn a_volume_that_cannot_grow_keeps_nothing_else_from_being_done() {
    let mut story = Story::new(1);
    story.until("ready", is_well);
    story.change(|inner| {
        inner.refused.insert(Kind::PersistentVolumeClaim);
        resize(inner, "64Gi");
    });
    story.until("told", |inner| stalled(inner).is_some());
    story.change(|inner| {
        for ordinal in [1, 2] {
            inner.remove(Kind::StatefulSet, &names::replica(NAME, ordinal));
        }
    });
    story.until("back", |inner| {
        is_well(inner) && ready_replicas(inner) == REPLICAS
    });
    story.change(|inner| {
        let told = stalled(inner).expect("it is still refused");
        assert_eq!(
            (told.status.as_str(), told.reason.as_str()),
            ("True", "WriteRefused")
        );
        let cause = format!("PersistentVolumeClaim wallet-0-ledger: {WEBHOOK}; and 3 more");
        assert!(told.message.contains(&cause), "{}", told.message);
        resize(inner, "32Gi");
    });
    story.until("taken back", |inner| stalled(inner).is_none());
}

#[test]
fn a_refused_write_is_tried_more_and_more_seldom() {
    let mut story = Story::new(1);
    story.until("ready", is_well);
    story.change(|inner| {
        inner.refused.insert(Kind::PersistentVolumeClaim);
        resize(inner, "64Gi");
    });
    for _ in 0..LONG {
        story.until("told", |inner| stalled(inner).is_some());
    }
    // After 5, 10, 20, 40, 80 and 160 seconds, for each volume.
    story.change(|inner| assert_eq!(inner.refusals, 7 * 4));
}

#[test]
fn a_volume_does_not_shrink_and_the_user_is_told() {
    let mut story = Story::new(1);
    story.until("ready", is_well);
    story.change(|inner| {
        for ordinal in 0..REPLICAS {
            let name = names::ledger_claim(NAME, ordinal);
            let claim = inner.object(Kind::PersistentVolumeClaim, &name);
            let mut body = claim.unwrap().body.clone();
            body["status"] = json!({"capacity": {"storage": "32Gi"}});
            inner.put(Kind::PersistentVolumeClaim, &name, body);
        }
        resize(inner, "500Mi");
    });
    let told = |inner: &Inner| condition(inner, "Progressing").unwrap().message.clone();
    story.until("told", |inner| {
        told(inner).contains("volumes of 32Gi cannot shrink")
    });
    story.change(|inner| resize(inner, "32Gi"));
    story.until("well", |inner| {
        told(inner).contains("all replicas are up to date")
    });
}

fn resize(inner: &mut Inner, size: &str) {
    inner.edit(|service| service.spec.0.storage.ledger.size = Quantity::new(size));
}

fn is_well(inner: &Inner) -> bool {
    let sets = (0..REPLICAS).map(|ordinal| names::replica(NAME, ordinal));
    let mut sets = sets.map(|name| inner.object(Kind::StatefulSet, &name));
    sets.all(|set| set.is_some()) && (0..REPLICAS).all(|ordinal| kubelet::is_well(inner, ordinal))
}

fn ready_replicas(inner: &Inner) -> u32 {
    let status = inner.state.service.status.as_ref();
    status.map_or(0, |status| status.ready_replicas)
}

fn stalled(inner: &Inner) -> Option<&Condition> {
    condition(inner, "Stalled")
}

fn condition<'a>(inner: &'a Inner, kind: &str) -> Option<&'a Condition> {
    let mut conditions = inner.state.service.status.as_ref()?.conditions.iter();
    conditions.find(|condition| condition.type_ == kind)
}
