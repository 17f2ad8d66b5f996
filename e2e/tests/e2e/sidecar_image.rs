//! The behavior version of a new service that names a sidecar image.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::{LIMIT, TEST_SIDECAR, wallet};
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::programs::byz;
use byzantine_proof::HttpSettings;
use serde_json::json;

/// The chart's default.
const SIDECAR: &str = "registry.invalid/byzantine/sidecar:dev";

/// Adoption: a service leaves the version that its image gave it.
#[test]
fn a_known_image_gets_the_latest_version_and_another_one_a_warning() {
    let namespace = Namespace::new("e2e-sidecar-image");
    let [known, other] = [("known", SIDECAR), ("other", TEST_SIDECAR)].map(|(name, image)| {
        let mut manifest = wallet(namespace.name(), name);
        manifest["spec"]["faultTolerance"] = json!(0);
        manifest["spec"]["sidecar"] = json!({"image": image});
        Service::apply(namespace.cluster(), &manifest)
    });
    comes_to_the_latest_version(&known);
    assert_eq!(known.condition("BehaviorCurrent"), None);

    other.ready();
    other.comes_to("BehaviorCurrent", "FallbackBehavior");
    assert_eq!(other.object()["status"]["behavior"], 2);
    eventually("an Event names the field", LIMIT, || {
        let events = other.events();
        let is_told = events.contains("FallbackBehavior") && events.contains("spec.http.behavior");
        is_told.then_some(()).ok_or(events)
    });
    let status = byz(["status", "other", "-n", namespace.name()]);
    assert_eq!(status.code, Some(0), "{status:#?}");
    let told = status.output;
    assert!(told.contains("set spec.http.behavior"), "{told}");
    println!("{told}");

    other.patch(&json!({"spec": {"http": {"behavior": HttpSettings::LATEST_BEHAVIOR}}}));
    comes_to_the_latest_version(&other);
    assert_eq!(other.condition("BehaviorCurrent"), None);
}

fn comes_to_the_latest_version(service: &Service) {
    eventually("it has the latest version", LIMIT, || {
        let version = service.object()["status"]["behavior"].take();
        let is_latest = version == HttpSettings::LATEST_BEHAVIOR;
        is_latest.then_some(()).ok_or(version.to_string())
    });
}
