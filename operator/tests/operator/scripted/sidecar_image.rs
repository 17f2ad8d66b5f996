//! The behavior version of a service that names its own sidecar image.

use byzantine_operator::assess::notes;
use byzantine_operator::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::render::{Subject, secret};
use byzantine_proof::HttpSettings;
use serde_json::json;

use super::story::Story;

const LATEST: u32 = HttpSettings::LATEST_BEHAVIOR;

fn created_with(observed: &Observed) -> u32 {
    let secret = secret(Subject {
        service: &observed.service,
        settings: &observed.settings,
    });
    let text = secret.body["stringData"]["behavior"].as_str().unwrap();
    text.trim_end().parse().unwrap()
}

#[test]
fn a_new_service_gets_the_latest_version_that_its_image_is_known_to_have() {
    let current = format!("mirror.example/sidecar:{}", env!("CARGO_PKG_VERSION"));
    for (default, image, named, expected) in [
        ("sidecar:dev", None, None, LATEST),
        ("sidecar:dev", None, Some(2), 2),
        ("sidecar:dev", Some("sidecar:dev"), None, LATEST),
        ("sidecar@sha256:1", Some("sidecar@sha256:1"), None, LATEST),
        ("sidecar:dev", Some(&current), None, LATEST),
        ("sidecar:dev", Some(&current), Some(3), 3),
        (
            "sidecar:dev",
            Some("a:5000/sidecar:0.3.0@sha256:1"),
            None,
            7,
        ),
        ("sidecar:dev", Some("sidecar:0.2.0"), None, 3),
        ("sidecar:0.2.0", Some("sidecar:0.2.0"), None, 3),
        ("sidecar:0.1.0", Some("sidecar:0.1.0"), None, 2),
        ("sidecar:dev", Some("mirror.example/sidecar:dev"), None, 2),
        ("sidecar:dev", Some("sidecar:9.0.0"), None, 2),
        ("sidecar:dev", Some("our-sidecar:0.3.0"), None, 2),
        ("sidecar:dev", Some("sidecar:earlier"), Some(3), 3),
    ] {
        let mut observed = Story::new(1).observe(false);
        observed.settings.sidecar_image = default.to_owned();
        observed.service.spec.0.sidecar.image = image.map(str::to_owned);
        observed.service.spec.0.http.behavior = named;
        assert_eq!(created_with(&observed), expected, "{image:?}, {named:?}");
    }
}

/// Otherwise two operators could create one service with two versions.
#[test]
fn the_operators_of_several_clusters_decide_alike() {
    for image in ["sidecar:1", "sidecar:0.3.0"] {
        let mut observed = Story::new(1).observe(false);
        let spec = &mut observed.service.spec.0;
        spec.sidecar.image = Some(image.to_owned());
        spec.members = serde_json::from_value(json!([{"ordinal": 3, "address": "a:1"}])).unwrap();
        assert_eq!(created_with(&observed), 2, "{image}");
    }
}

#[test]
fn a_condition_and_one_event_warn_of_the_fallback_until_a_version_is_named() {
    let mut observed = Story::new(1).observe(false);
    let mut after = |image: Option<&str>, named, reported| {
        let spec = &mut observed.service.spec.0;
        (spec.sidecar.image, spec.http.behavior) = (image.map(str::to_owned), named);
        let mut old = observed.status();
        old.behavior = reported;
        observed.service.status = Some(old.clone());
        let new = plan(&observed).statement.unwrap().status;
        let events = notes(&old, &new).into_iter();
        let events = events.filter(|it| it.warning && it.reason == "FallbackBehavior");
        let told = events.filter(|it| it.message.contains("spec.http.behavior"));
        let seen = (new.condition("BehaviorCurrent").is_some(), told.count());
        observed.service.status = Some(new);
        seen
    };
    let own = Some("sidecar:other");
    assert_eq!(after(own, None, None), (false, 0));
    assert_eq!(after(own, None, Some(LATEST)), (false, 0));
    assert_eq!(after(own, None, Some(2)), (true, 1));
    assert_eq!(after(own, None, Some(2)), (true, 0));
    assert_eq!(after(own, Some(2), Some(2)), (false, 0));
    assert_eq!(after(None, None, Some(2)), (false, 0));
}
