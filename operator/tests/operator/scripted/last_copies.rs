//! While the replay of one `Memory` app differs, the operator restarts no other.

use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::StateType;
use serde_json::json;

use super::kubelet::{self, NAME, REPLICAS};
use super::story::Story;

#[test]
fn a_replacement_that_has_begun_gives_way_to_the_replica_whose_replay_differs() {
    let mut story = serving(StateType::Memory);
    change_pods(&story);
    story.until("a replacement is recorded", |inner| {
        let status = inner.state.service.status.as_ref();
        status.is_some_and(|it| it.replacing.is_some())
    });
    let mut observed = story.observe(false);
    let first = observed.status().replacing.unwrap().ordinal;
    assert_eq!(deleted_pods(&observed), [names::pod(NAME, first)]);

    let broken = (first + 1) % REPLICAS;
    set_unready(&mut observed, broken);
    set_mismatch(&mut observed, broken);
    assert_eq!(deleted_pods(&observed), [""; 0]);
    // The new revision may be the cure.
    assert_eq!(replacing(&observed), Some(broken));
}

#[test]
fn a_running_app_is_spared_although_its_pod_is_not_ready() {
    for (kind, expected) in [(StateType::Memory, 2), (StateType::None, 1)] {
        let mut story = serving(kind);
        change_pods(&story);
        let mut observed = story.observe(false);
        for ordinal in [1, 2] {
            set_unready(&mut observed, ordinal);
        }
        assert_eq!(replacing(&observed), Some(1));
        set_mismatch(&mut observed, 2);
        assert_eq!(replacing(&observed), Some(expected), "{kind:?}");
    }
}

#[test]
fn a_requested_restart_waits_even_if_the_broken_pod_still_counts_as_ready() {
    let mut observed = serving(StateType::Memory).observe(false);
    let key = (Kind::StatefulSet, names::replica(NAME, 1));
    let template = &mut observed.objects.get_mut(&key).unwrap().body["spec"]["template"];
    template["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] = json!("now");
    assert_eq!(replacing(&observed), Some(1));
    set_mismatch(&mut observed, 3);
    assert_eq!(replacing(&observed), None);
}

#[test]
fn a_condition_names_the_pods_for_as_long_as_the_replay_differs() {
    let healthy = serving(StateType::Memory).observe(false);
    let mut observed = healthy.clone();
    set_unready(&mut observed, 2);
    set_mismatch(&mut observed, 2);
    let warned = status(&observed);
    let condition = warned.condition("Restartable").unwrap();
    assert_eq!(
        [&condition.status, &condition.reason],
        ["False", "ReplayMismatch"]
    );
    let named = ["r0", "r1", "r2", "r3"].map(|it| condition.message.contains(it));
    assert_eq!(named, [true, true, false, true], "{}", condition.message);

    for ordinal in 0..REPLICAS {
        set_mismatch(&mut observed, ordinal);
    }
    for mut later in [healthy, observed] {
        later.service.status = Some(warned.clone());
        assert_eq!(status(&later).condition("Restartable"), None);
    }
}

fn serving(kind: StateType) -> Story {
    let mut story = Story::new(1);
    story.change(|inner| inner.edit(|service| service.spec.0.app.state.kind = kind));
    story.until("serving", |inner| {
        let status = inner.state.service.status.as_ref();
        (0..REPLICAS).all(|it| kubelet::is_well(inner, it))
            && status.is_some_and(|it| it.ready_replicas == REPLICAS)
    });
    story
}

fn change_pods(story: &Story) {
    story.change(|inner| {
        inner.edit(|service| {
            let resources = &mut service.spec.0.app.resources;
            resources.insert("requests".to_owned(), json!({"cpu": "10m"}));
        });
    });
}

fn set_unready(observed: &mut Observed, ordinal: u32) {
    let key = (Kind::Pod, names::pod(NAME, ordinal));
    let pod = observed.objects.get_mut(&key).unwrap();
    pod.body["status"]["conditions"][0]["status"] = json!("False");
}

fn set_mismatch(observed: &mut Observed, ordinal: u32) {
    observed
        .reports
        .get_mut(&ordinal)
        .unwrap()
        .app
        .replay_mismatch = true;
}

fn status(observed: &Observed) -> Status {
    plan(observed).statement.unwrap().status
}

fn replacing(observed: &Observed) -> Option<u32> {
    status(observed).replacing.map(|turn| turn.ordinal)
}

fn deleted_pods(observed: &Observed) -> Vec<String> {
    let name = |action| match action {
        Action::Delete {
            kind: Kind::Pod,
            name,
            ..
        } => Some(name),
        _ => None,
    };
    plan(observed)
        .actions
        .into_iter()
        .filter_map(name)
        .collect()
}
