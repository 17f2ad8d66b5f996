//! The behavior version of a new service that names a sidecar image.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::{LIMIT, TEST_SIDECAR, wallet};
use byzantine_e2e::{Namespace, Service};
use byzantine_proof::HttpSettings;
use serde_json::json;

/// Adoption: a new service needs none, whatever minimum its spec names.
#[test]
fn any_image_gets_the_latest_version() {
    let namespace = Namespace::new("e2e-sidecar-image");
    let mut manifest = wallet(namespace.name(), "other");
    manifest["spec"]["faultTolerance"] = json!(0);
    manifest["spec"]["sidecar"] = json!({"image": TEST_SIDECAR});
    manifest["spec"]["http"] = json!({"behavior": 2});
    let service = Service::apply(namespace.cluster(), &manifest);
    eventually("it has the latest version", LIMIT, || {
        let version = service.object()["status"]["behavior"].take();
        let is_latest = version == HttpSettings::LATEST_BEHAVIOR;
        is_latest.then_some(()).ok_or(version.to_string())
    });
    service.ready();
    assert_eq!(service.object()["status"]["configuration"]["number"], 0);
}
