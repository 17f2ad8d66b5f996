//! Restarts, upgrades to a new operator release, and the migration of headless Services.

use byzantine_operator::crd::upgrade::{UpgradeStage, UpgradeStatus};
use byzantine_operator::runtime::upgrade_queue::{UpgradePolicy, turns};
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use serde_json::{Value, json};

use super::cluster::Inner;
use super::kubelet::{self, NAME, REPLICAS};
use super::story::Story;

#[test]
fn a_rollout_restart_replaces_each_pod_once() {
    let mut story = at_rest();
    story.change(request_restart);
    story.until("restarted", |it| it.replacements == 4 && is_up_to_date(it));
    idle(&mut story);
    story.change(|it| assert_eq!(it.replacements, 4));
}

#[test]
fn a_restart_that_times_out_does_not_roll_back() {
    let mut story = at_rest();
    story.change(|it| it.edit(|service| service.spec.0.sidecar.log_level = "debug".into()));
    story.until("rolled out", |it| it.replacements == 4 && is_up_to_date(it));
    story.change(|it| {
        it.refused.insert(Kind::Pod);
        request_restart(it);
    });
    story.until("overdue", |it| progressing(it).1.contains("exceeded"));
    story.change(|it| it.refused.clear());
    story.until("restarted", |it| it.replacements == 8 && is_up_to_date(it));
}

#[test]
fn a_new_release_waits_for_its_turn() {
    let mut story = waiting();
    story.change(|it| it.remove(Kind::Pod, &names::pod(NAME, 1)));
    story.change(|it| it.remove(Kind::StatefulSet, &names::replica(NAME, 2)));
    idle(&mut story);
    story.change(|it| {
        assert!((0..REPLICAS).all(|ordinal| kubelet::is_well(it, ordinal)));
        assert!(runs(it, "sidecar:1") && it.replacements == 0);
    });
    grant(&mut story);
    story.until("upgraded", is_upgraded);
}

#[test]
fn a_service_of_an_operator_without_a_queue_waits_too() {
    let mut story = at_rest();
    story.change(|it| it.state.service.status.as_mut().unwrap().upgrade = None);
    story.sidecar_image = "sidecar:2";
    idle(&mut story);
    story.change(|it| {
        assert_eq!(
            (upgrade(it).stage, it.replacements),
            (UpgradeStage::Waiting, 0)
        );
    });
}

#[test]
fn an_edit_or_a_restart_does_not_wait() {
    let edit = |it: &mut Inner| it.edit(|service| service.spec.0.sidecar.log_level = "warn".into());
    for change in [edit, request_restart] {
        let mut story = waiting();
        story.change(change);
        story.until("upgraded", is_upgraded);
    }
}

#[test]
fn a_release_that_fails_says_so_and_its_fix_does_not_wait() {
    let mut story = waiting();
    story.change(|it| it.refused.extend([Kind::Pod]));
    grant(&mut story);
    story.until("failed", |it| upgrade(it).stage == UpgradeStage::Failed);
    story.change(|it| it.refused.clear());
    story.sidecar_image = "sidecar:3";
    story.until("fixed", |it| runs(it, "sidecar:3") && is_up_to_date(it));
}

#[test]
fn headless_services_are_replaced_one_at_a_time_without_a_restart() {
    let mut story = at_rest();
    let peers = || (0..REPLICAS).map(|ordinal| names::replica(NAME, ordinal));
    story.change(|it| {
        for name in peers() {
            let mut body = it.object(Kind::Service, &name).unwrap().body.clone();
            body["spec"]["clusterIP"] = json!("None");
            body["spec"]["ipFamilyPolicy"] = json!("SingleStack");
            it.put(Kind::Service, &name, body);
        }
    });
    story.until("migrated", |it| {
        let found = peers().filter_map(|name| it.object(Kind::Service, &name));
        let headless: Vec<_> = found
            .map(|it| it.body["spec"]["clusterIP"] == "None")
            .collect();
        assert!(headless.len() >= 3 && it.replacements == 0);
        headless == [false; 4]
    });
}

fn at_rest() -> Story {
    let mut story = Story::new(1);
    story.until("at rest", is_up_to_date);
    story
}

fn waiting() -> Story {
    let mut story = at_rest();
    story.sidecar_image = "sidecar:2";
    story.until("waiting", |it| progressing(it).0 == "UpgradePending");
    story
}

fn idle(story: &mut Story) {
    for _ in 0..30 {
        story.until("reconciled", |_| true);
    }
}

fn grant(story: &mut Story) {
    let observed = story.observe(false);
    let (services, release) = ([observed.service], observed.settings.release());
    let mut granted = turns(&services, UpgradePolicy::default(), &release, observed.now);
    let (_, upgrade) = granted.pop().expect("it is the only one that waits");
    story.change(|it| it.state.service.status.as_mut().unwrap().upgrade = Some(upgrade));
}

/// What `kubectl rollout restart` does.
fn request_restart(inner: &mut Inner) {
    for name in (0..REPLICAS).map(|ordinal| names::replica(NAME, ordinal)) {
        let mut body = inner.object(Kind::StatefulSet, &name).unwrap().body.clone();
        let annotations = &mut body["spec"]["template"]["metadata"]["annotations"];
        annotations["kubectl.kubernetes.io/restartedAt"] = json!("2026-01-01T00:00:00Z");
        inner.put(Kind::StatefulSet, &name, body);
    }
}

fn upgrade(inner: &Inner) -> UpgradeStatus {
    let status = inner.state.service.status.as_ref();
    status.and_then(|it| it.upgrade.clone()).unwrap()
}

fn progressing(inner: &Inner) -> (&str, &str) {
    let mut conditions = inner
        .state
        .service
        .status
        .iter()
        .flat_map(|it| &it.conditions);
    let found = conditions.find(|it| it.type_ == "Progressing");
    found.map_or(("", ""), |it| (&it.reason, &it.message))
}

fn is_up_to_date(inner: &Inner) -> bool {
    progressing(inner).0 == "UpToDate" && (0..REPLICAS).all(|it| kubelet::is_well(inner, it))
}

fn is_upgraded(inner: &Inner) -> bool {
    runs(inner, "sidecar:2")
        && is_up_to_date(inner)
        && upgrade(inner).stage == UpgradeStage::Current
}

fn runs(inner: &Inner, image: &str) -> bool {
    (0..REPLICAS).all(|ordinal| {
        let pod = inner.object(Kind::Pod, &names::pod(NAME, ordinal));
        pod.map_or(
            &Value::Null,
            |it| &it.body["spec"]["initContainers"][0]["image"],
        ) == image
    })
}
