//! Installing without a checkout, from a private registry, and only on the intended cluster.
//! `cargo xtask e2e` itself runs the README's commands in a release folder.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::process::Command;

use byzantine_e2e::service::wallet;
use byzantine_e2e::{Namespace, Service, chart, command};
use byzantine_harness::programs;
use serde_json::{Value, json};

#[test]
fn a_context_that_was_not_given_gets_no_request() {
    let server = TcpListener::bind("127.0.0.1:0").expect("a free port");
    server.set_nonblocking(true).expect("a listener");
    let address = server.local_addr().expect("a bound address");
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "production",
        "clusters": [{"name": "it", "cluster": {"server": format!("http://{address}")}}],
        "contexts": [{"name": "production", "context": {"cluster": "it"}}],
    });
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&file, config.to_string()).expect("a writable file");
    let xtask = programs::program("xtask");
    let tests = std::env::current_exe().expect("a running program has a path");
    let refusal = "refusing to use the kubectl context \"production\"";
    for (program, arguments, expected) in [
        (&xtask, &["e2e", "installation::"][..], refusal),
        (
            &xtask,
            &["e2e", "--context=typo", "installation::"],
            "cannot use the kubectl context \"typo\"",
        ),
        (&tests, &["installation::"], refusal),
    ] {
        let mut attempt = Command::new(program);
        attempt.args(arguments).env("KUBECONFIG", file.path());
        attempt.env_remove("BYZANTINE_CLUSTER_SCRIPT");
        let ran = attempt.env_remove("BYZANTINE_E2E_CONTEXT").output();
        let ran = ran.expect("the program starts");
        let said = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
        assert!(!ran.status.success() && said.contains(expected), "{said}");
    }
    let accepted = server.accept().map_err(|error| error.kind());
    assert_eq!(accepted.err(), Some(ErrorKind::WouldBlock));
}

#[test]
fn the_notes_print_a_manifest_that_the_cluster_accepts() {
    chart::installed();
    let arguments = [
        "get",
        "notes",
        chart::RELEASE,
        "--namespace",
        chart::NAMESPACE,
    ];
    let notes = command::run("helm", &arguments, "").expected();
    let (_, rest) = notes.split_once("<<'EOF'\n").expect("a here-document");
    let (manifest, _) = rest.split_once("\nEOF\n").expect("an unindented end");
    let check = ["apply", "--dry-run=server", "--output=json", "--filename=-"];
    let accepted = command::run("kubectl", &check, manifest).expected();
    let accepted: Value = serde_json::from_str(&accepted).expect("kubectl writes JSON");
    let image = &accepted["spec"]["app"]["image"];
    assert_eq!(image, "registry.invalid/byzantine/wallet:dev");
}

const SECRETS: [&str; 2] = [
    "imagePullSecrets[0].name=one",
    "sidecar.imagePullSecrets[0].name=two",
];

#[test]
fn pull_secrets_reach_every_pod_of_the_chart() {
    let rendered = chart::template(&SECRETS);
    let documents = rendered.split("\n---\n");
    let objects: Vec<_> = documents
        .map(|it| serde_yaml::from_str::<Value>(it).expect("YAML"))
        .collect();
    let spec = |kind: &str| &objects.iter().find(|it| it["kind"] == kind).expect(kind)["spec"];
    let operator = &spec("Deployment")["template"]["spec"];
    for pod in [operator, spec("Pod"), &spec("ByzantineService")["template"]] {
        assert_eq!(pod["imagePullSecrets"][0], json!({"name": "one"}), "{pod}");
    }
    assert_eq!(spec("Pod")["imagePullSecrets"][1], json!({"name": "two"}));
    let variables = operator["containers"][0]["env"].as_array().expect("a list");
    assert!(variables.contains(&json!({"name": "SIDECAR_PULL_SECRETS", "value": "two"})));
}

#[test]
#[ignore = "long"]
fn pull_secrets_reach_the_replicas() {
    let namespace = Namespace::new("e2e-pull-secrets");
    chart::upgrade(&SECRETS);
    let mut manifest = wallet(namespace.name(), "wallet");
    manifest["spec"]["template"]["imagePullSecrets"] = json!([{"name": "own"}]);
    let service = Service::apply(namespace.cluster(), &manifest);
    service.ready();
    let pod = service.find_pod(0).expect("a ready service has pods");
    let expected = json!([{"name": "own"}, {"name": "two"}]);
    assert_eq!(pod["spec"]["imagePullSecrets"], expected);
    drop(namespace);
    chart::upgrade(&[]);
}
