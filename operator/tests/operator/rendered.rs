//! The objects of a new service, as they are sent to the API server; `BYZANTINE_REWRITE=1`
//! rewrites the golden files.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use byzantine_operator::action::Action;
use byzantine_operator::crd::{ByzantineService, ByzantineServiceSpec, Status};
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::{Desired, HeldBack, Situation, plan};
use byzantine_operator::shared::object::{Existing, Kind};
use byzantine_operator::shared::settings::Settings;

/// A service that the API server has just been given.
fn observed(manifest: &str) -> Observed {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..");
    let text = fs::read_to_string(root.join(manifest)).unwrap();
    // The golden files keep the image names of release c1146d4.
    let text = text.replace("registry.invalid/byzantine/", "byzantine/");
    let resource = byzantine_resource::read(&text).unwrap();
    let mut service =
        ByzantineService::new(&resource.metadata.name, ByzantineServiceSpec(resource.spec));
    // That release has no such settings, and its revisions must stay as they are without them.
    let spec = &mut service.spec.0;
    spec.app.read_only_paths.clear();
    spec.app.connections = byzantine_resource::Connections::PerCall;
    spec.storage.ledger.history = byzantine_resource::History::Keep;
    // With a fingerprint, the Secret would not be among the objects.
    spec.members
        .iter_mut()
        .for_each(|it| it.fingerprint.clear());
    service.metadata.namespace = Some("bank".to_owned());
    service.metadata.uid = Some("11111111-2222-3333-4444-555555555555".to_owned());
    service.metadata.resource_version = Some("1".to_owned());
    Observed {
        service,
        now: 0,
        objects: BTreeMap::new(),
        reports: BTreeMap::new(),
        zones: BTreeMap::new(),
        architectures: None,
        secret_refusal: None,
        settings: Settings {
            sidecar_image: "byzantine/sidecar:dev".to_owned(),
            relay_image: "byzantine/byz:dev".to_owned(),
            sidecar_pull_secrets: Vec::new(),
            operator: "byzantine-operator".to_owned(),
            namespace: "byzantine-system".to_owned(),
            authority: "-----BEGIN CERTIFICATE-----\n".to_owned(),
        },
    }
}

/// What is common and what replicas 0 and 3 have; the others differ in their number only.
fn rendered(manifest: &str) -> String {
    let mut text = String::new();
    let mut observed = observed(manifest);
    let mut actions = plan(&observed).actions;
    // The Secret's second owner is created by a plan of its own.
    if let [Action::Apply { object, .. }] = actions.as_slice() {
        let mut body = object.body.clone();
        body["metadata"]["uid"] = serde_json::json!("the-second-owner");
        let existing = byzantine_operator::shared::object::Existing { body };
        observed
            .objects
            .insert((object.kind, object.name.clone()), existing);
        actions.extend(plan(&observed).actions);
    }
    for action in actions {
        let (Action::Apply { object, uid: None } | Action::Conceal(object)) = action else {
            panic!("nothing is there to be changed or deleted");
        };
        let replica = &object.body["metadata"]["labels"]["byzantine.dev/replica"];
        if replica
            .as_str()
            .is_none_or(|replica| ["0", "3"].contains(&replica))
        {
            let body = serde_yaml::to_string(&object.body).unwrap();
            write!(text, "---\n{body}").unwrap();
        }
    }
    text
}

fn check(manifest: &str, golden: &str) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("tests/golden")
        .join(golden);
    let text = rendered(manifest);
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        fs::write(&path, &text).unwrap();
    }
    let expected = fs::read_to_string(&path).unwrap_or_default();
    assert!(
        text == expected,
        "{golden} differs; see git diff after BYZANTINE_REWRITE=1"
    );
}

#[test]
fn the_wallets_objects_are_those_of_the_golden_file() {
    check("examples/wallet/byzantineservice.yaml", "wallet.yaml");
}

#[test]
fn the_objects_of_a_manifest_that_says_everything_are_those_of_the_golden_file() {
    check("crates/resource/tests/full.yaml", "full.yaml");
}

#[test]
fn the_objects_of_a_directory_app_are_those_of_the_golden_file() {
    check(DIRECTORY_APP, "directory.yaml");
}

const DIRECTORY_APP: &str = "examples/kubernetes/package-index.yaml";

fn first_pod(observed: &Observed) -> serde_json::Value {
    let situation = Situation::new(observed);
    let (_, revision) = situation.desired.revision(0).unwrap();
    revision.template["spec"].clone()
}

#[test]
fn the_sidecar_of_a_directory_app_has_its_user_and_shares_no_private_volume() {
    let mut observed = observed(DIRECTORY_APP);
    let identity = &mut observed.service.spec.0.app.security_context;
    (identity.run_as_user, identity.run_as_group) = (Some(1000), Some(0));
    let pod = first_pod(&observed);
    let (sidecar, app) = (&pod["initContainers"][0], &pod["containers"][0]);
    for container in [sidecar, app] {
        assert_eq!(container["securityContext"]["runAsUser"], 1000);
        assert_eq!(container["securityContext"]["runAsGroup"], 0);
    }
    let mounts = app["volumeMounts"].as_array().unwrap().iter();
    let names: Vec<_> = mounts.map(|mount| &mount["name"]).collect();
    assert_eq!(names, ["tmp", "inputs", "launcher", "app"]);
    assert!(pod.get("shareProcessNamespace").is_none());
}

#[test]
fn the_sidecar_of_a_durable_app_watches_its_volume_and_cannot_write_to_it() {
    let pod = first_pod(&observed("examples/wallet/byzantineservice.yaml"));
    let sidecar = &pod["initContainers"][0];
    let mut mounts = sidecar["volumeMounts"].as_array().unwrap().iter();
    let mount = mounts.find(|it| it["name"] == "app").expect("a mount");
    assert_eq!(mount["readOnly"], true);
    let variable = serde_json::json!({"name": "BYZANTINE_APP_VOLUME", "value": mount["mountPath"]});
    assert_eq!(sidecar["env"], serde_json::json!([variable]));
}

#[test]
fn the_operators_pull_secrets_follow_those_of_the_service() {
    let mut observed = observed(DIRECTORY_APP);
    assert_eq!(first_pod(&observed).get("imagePullSecrets"), None);
    observed.settings.sidecar_pull_secrets = vec!["fleet".to_owned(), "both".to_owned()];
    let secret = |name| serde_json::json!({"name": name});
    assert_eq!(first_pod(&observed)["imagePullSecrets"][0], secret("fleet"));
    observed.service.spec.0.template.image_pull_secrets = ["own", "both"].map(secret).into();
    let expected = serde_json::json!(["own", "both", "fleet"].map(secret));
    assert_eq!(first_pod(&observed)["imagePullSecrets"], expected);
}

#[test]
fn the_launcher_starts_a_command_only_when_it_is_asked_for() {
    let mut observed = observed("examples/wallet/byzantineservice.yaml");
    observed.service.spec.0.app.command = vec!["/wallet".to_owned()];
    observed.service.spec.0.app.determinism = Some(byzantine_resource::Determinism::Provided);
    let app = |observed: &Observed| first_pod(observed)["containers"][0].take();
    assert_eq!(app(&observed)["command"], serde_json::json!(["/wallet"]));

    observed.service.spec.0.app.launcher = true;
    let launched = app(&observed);
    let command = serde_json::json!(["/byzantine/launcher/byz-launch", "--", "/wallet"]);
    assert_eq!(launched["command"], command);
    assert!(launched["livenessProbe"].is_object());
    // The volume of a Durable app may be mounted below /tmp.
    assert!(!launched["env"].to_string().contains("BYZANTINE_SCRATCH"));
}

#[test]
fn only_the_sidecar_mounts_the_archive_and_only_its_own_part() {
    let mut observed = observed(DIRECTORY_APP);
    let mut stored = serde_json::json!(observed.service);
    stored["spec"]["storage"]["ledger"]["history"] = "Bounded".into();
    stored["spec"]["storage"]["ledger"]["archive"] = serde_json::json!({"claimName": "old"});
    let without = first_pod(&observed);
    observed.service = serde_json::from_value(stored).unwrap();
    let pod = first_pod(&observed);
    assert_eq!(pod["containers"], without["containers"]);
    let named = |list: &serde_json::Value| {
        let mut items = list.as_array().unwrap().iter();
        items.find(|it| it["name"] == "archive").unwrap().clone()
    };
    let claim = &named(&pod["volumes"])["persistentVolumeClaim"];
    assert_eq!(claim["claimName"], "old");
    let mount = named(&pod["initContainers"][0]["volumeMounts"]);
    let name = observed.service.metadata.name.as_deref().unwrap();
    assert_eq!(mount["subPath"], format!("{name}-0"));
    let subject = byzantine_operator::render::Subject {
        service: &observed.service,
        settings: &observed.settings,
    };
    let config = byzantine_operator::render::sidecar_config(subject, &observed.service.spec.http);
    let config: serde_json::Value = serde_yaml::from_str(&config).unwrap();
    let expected = serde_json::json!({"history": "Bounded", "archive": mount["mountPath"]});
    assert_eq!(config["ledger"], expected);
}

#[test]
fn sidecars_get_read_only_paths_only_if_there_are_any() {
    let is_rendered = |observed: &Observed| {
        plan(observed).actions.iter().any(|action| match action {
            Action::Apply { object, .. } => object.body.to_string().contains("readOnlyPaths"),
            _ => false,
        })
    };
    let mut observed = observed("examples/wallet/byzantineservice.yaml");
    assert!(!is_rendered(&observed));
    observed.service.spec.0.app.read_only_paths = vec!["/total".to_owned()];
    assert!(is_rendered(&observed));
}

/// Argo CD would take it for a leftover of the application of that name, and remove it.
#[test]
fn what_outlives_the_service_has_no_instance_label() {
    let mut outliving = 0;
    for action in plan(&observed("examples/wallet/byzantineservice.yaml")).actions {
        let (Action::Apply { object, .. } | Action::Conceal(object)) = action else {
            panic!("nothing is there to be deleted");
        };
        let metadata = &object.body["metadata"];
        if metadata["ownerReferences"]
            .as_array()
            .is_none_or(Vec::is_empty)
        {
            outliving += 1;
            let label = metadata["labels"].get("app.kubernetes.io/instance");
            assert_eq!(label, None, "{}", object.name);
        }
    }
    assert_eq!(outliving, 9, "volumes of ledgers and apps, and the Secret");
}

#[test]
fn a_plan_follows_from_what_is_observed_alone() {
    let manifest = "examples/wallet/byzantineservice.yaml";
    assert_eq!(plan(&observed(manifest)), plan(&observed(manifest)));
}

#[test]
fn a_revision_of_release_c1146d4_is_neither_held_back_nor_replaced() {
    let mut observed = observed("examples/wallet/byzantineservice.yaml");
    let body = serde_yaml::from_str(include_str!("../golden/revision-c1146d4.yaml")).unwrap();
    let mut existing = Existing { body };
    existing.body["metadata"]["uid"] = "kept".into();
    let name = existing.name().to_owned();
    let key = (Kind::ControllerRevision, name.clone());
    observed.objects.insert(key, existing);
    let mut served = Status::default();
    served.app.revision = "served".to_owned();
    observed.service.status = Some(served);

    let situation = Situation::new(&observed);
    let kept = situation.revisions.assigned(0).expect("it can be read");
    assert_eq!(situation.desired.held_back, HeldBack::default());
    let desired = situation.desired.revision(0);
    assert_eq!(desired, Some((kept.digest.as_str(), &kept.revision)));
    assert!(plan(&observed).actions.iter().all(|it| it.name() != name));

    observed.service.spec.0.http.hosts = vec!["wallet.example".to_owned()];
    assert!(Situation::new(&observed).desired.held_back.http);

    // A pod that is replaced anyway begins to watch the app's volume.
    let watches = |it: &Observed| {
        // Unlike a situation's, this does not wait for the service's turn to be upgraded.
        let desired = Desired::new(it, &Situation::new(it).revisions);
        let template = desired.revision(0).unwrap().1.template.to_string();
        template.contains("BYZANTINE_APP_VOLUME")
    };
    assert!(!watches(&observed));
    observed.settings.sidecar_image = "byzantine/sidecar:next".to_owned();
    assert!(watches(&observed));
}
