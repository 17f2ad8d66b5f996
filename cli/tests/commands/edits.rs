//! How `byz exec` edits a resource, with a stand-in for `kubectl`.

use serde_json::json;

use crate::stand_in::{Cluster, resource};

const PATCH: &str = "patch-byzantineservices.byzantine.dev";

fn at_rest() -> Cluster {
    let (cluster, mut resource) = (Cluster::new(), resource("first", 0));
    resource["metadata"]["resourceVersion"] = json!("7");
    resource["spec"]["app"] = json!({"image": "new", "state": {"type": "Directory"}});
    resource["status"]["conditions"] = json!([
        {"type": "Progressing", "status": "False", "reason": "UpToDate"},
        {"type": "Ticket", "status": "True", "message": "t1"},
    ]);
    cluster.set_resource(&resource);
    cluster
}

/// With `--raw`, kubectl before 1.34 drops the path of the server's URL.
#[test]
fn a_command_is_sent_as_a_patch_and_is_in_no_argument() {
    let cluster = at_rest();
    cluster.write(PATCH, "error: no more");
    cluster.check("exec wallet -n shop -- forget ann", 1, "no more");
    let runs = cluster.runs();
    assert!(
        !runs.contains("--raw") && !runs.contains("forget"),
        "{runs}"
    );
    let patch = &cluster.patches()[0];
    assert_eq!(patch["spec"]["exec"]["command"], json!(["forget", "ann"]));
    assert_eq!(patch["metadata"]["resourceVersion"], "7");
}

#[test]
fn an_image_is_not_set_if_the_crd_would_drop_its_command() {
    let cluster = at_rest();
    cluster.write(PATCH, r#"{"spec": {"app": {"image": "old"}}}"#);
    cluster.check(
        "exec wallet -n shop --image old -- back",
        1,
        "CRD has no field",
    );
    let runs = cluster.runs();
    let patches = Vec::from_iter(runs.lines().filter(|it| it.contains(" patch ")));
    assert!(
        matches!(patches[..], [only] if only.contains("--dry-run=server")),
        "{runs}"
    );
}

#[test]
fn byz_does_not_stay_the_manager_of_a_field() {
    let cluster = at_rest();
    let managers = json!([{"manager": "helm"}, {"manager": "byz"}]);
    cluster.write(
        PATCH,
        &json!({"metadata": {"managedFields": managers}}).to_string(),
    );
    cluster.check("exec wallet -n shop -- back", 1, "");
    let removal = r#"{"op":"remove","path":"/metadata/managedFields/1"}"#;
    assert!(cluster.runs().contains(removal), "{}", cluster.runs());
}
