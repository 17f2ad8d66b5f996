//! Checks the rules of the spec again, before anything is planned.

use byzantine_resource::{ByzantineService as Manifest, Problem};
use kube::ResourceExt as _;

use crate::crd::ByzantineService;

/// Returns the rules that the spec breaks. The API server already rejects nearly all such specs.
pub(crate) fn problems(service: &ByzantineService) -> Vec<Problem> {
    let mut manifest = Manifest::new(service.name_any(), service.spec.app.clone());
    manifest.metadata.namespace = service.namespace();
    manifest
        .metadata
        .annotations
        .clone_from(service.annotations());
    manifest.spec = service.spec.0.clone();
    // Only `byz run` uses this section, so no mistake in it stops a service.
    manifest.spec.app.local = byzantine_resource::LocalApp::default();
    [manifest.problems(), manifest.pod_problems()].concat()
}
