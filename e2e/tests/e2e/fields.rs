//! A service whose settings move between their earlier forms and their fields.

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use serde_json::{Value, json};

use crate::operator_upgrade::{annotated, replicas};

#[test]
fn only_a_running_service_may_have_earlier_forms() {
    let namespace = Namespace::new("e2e-fields");
    let manifest = annotated(namespace.name());
    let service = Service::apply(namespace.cluster(), &manifest);
    let refusal = service.comes_to("Stalled", "InvalidSpec").message;
    assert!(refusal.contains("spec.app.state.crashSafe"), "{refusal}");

    let mut removed = manifest["metadata"]["annotations"].clone();
    let values = removed.as_object_mut().into_iter().flatten();
    values.for_each(|(_, value)| *value = Value::Null);
    let fields = json!({
        "metadata": {"annotations": removed},
        "spec": {"app": {
            "agreedTiming": true,
            "env": [{"name": "GREETING", "value": "hello"}],
            "local": {"command": ["wallet", "--data", "{data}"]},
            "state": {
                "crashSafe": true, "logs": ["*.log", "logs/"], "quietTime": "5s", "stopGrace": "60s",
            },
            "writablePaths": ["/var/log", "/var/cache"],
        }},
    });
    service.patch(&fields);
    service.full_strength();
    service.comes_to("Progressing", "UpToDate");
    let (pods, version) = (replicas(&service), service.object()["status"]["app"].take());

    let earlier = json!({
        "metadata": {"annotations": manifest["metadata"]["annotations"]},
        "spec": {"app": {
            "agreedTiming": null,
            "env": [
                {"name": "GREETING", "value": "hello"},
                {"name": "BYZANTINE_AGREED_TIMING", "value": "1"},
            ],
            "local": null,
            "state": {"crashSafe": null, "logs": null, "quietTime": null, "stopGrace": null},
            "writablePaths": null,
        }},
    });
    for (patch, is_told) in [(earlier, true), (fields, false)] {
        service.patch(&patch);
        eventually("a reconcile of the edit", LIMIT, || {
            let object = service.object();
            let seen = &object["status"]["observedGeneration"];
            let is_current = *seen == object["metadata"]["generation"];
            is_current.then_some(()).ok_or(seen.to_string())
        });
        // A rollout or a switch that the move began has to end first.
        service.comes_to("Progressing", "UpToDate");
        service.full_strength();
        assert_eq!(service.condition("FieldsCurrent").is_some(), is_told);
        assert_eq!(replicas(&service), pods);
        assert_eq!(service.object()["status"]["app"], version);
    }
}
