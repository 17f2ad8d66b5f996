//! The rules of paths, upstreams and the relay that their fields' formats cannot express.

use byzantine_proof::{Outcalls, OutcallsError};

use super::Findings;
use crate::application::StateType;
use crate::format::Format;
use crate::outbound::Outbound;
use crate::spec::Spec;

const UPSTREAMS: &str = "spec.outbound.upstreams";

pub(super) fn check(findings: &mut Findings, spec: &Spec, outbound: &Outbound) {
    check_values(findings, outbound);
    if outbound.upstreams.is_empty() {
        if !outbound.paths.is_empty() || outbound.relay.is_some() {
            let why = "outbound.paths and outbound.relay have no effect without an upstream";
            let next = "list the services that the app calls, or remove those fields";
            findings.add(UPSTREAMS, "missing", why, next);
        }
        return;
    }
    if outbound.paths.is_empty() {
        let why = "the app can call an upstream only during a write to one of these paths";
        let next = "list the paths of the requests that make outcalls, such as `/api/topups`";
        findings.add("spec.outbound.paths", "missing", why, next);
    }
    if spec.app.state.kind == StateType::Durable {
        let why = "a Durable app cannot make outcalls";
        let next = "remove them and call from a worker, or use another state type";
        findings.add(UPSTREAMS, "set", why, next);
    }
    let mut ports = outbound.ports();
    if let Some(taken) = ports.find(|it| u32::from(it.port) == spec.app.port) {
        let why = "the sidecar takes the app's outcalls on this port";
        let next = "use another port, such as 8080";
        findings.add("spec.app.port", taken.port, why, next);
    }
    for (i, upstream) in outbound.upstreams.iter().enumerate() {
        let both = upstream.timeout.duration().zip(spec.app.timeout.duration());
        if both.is_some_and(|(own, app)| own >= app) {
            let why =
                "spec.app.timeout would end the request first, and lose the upstream's response";
            let next = "lower it, or raise spec.app.timeout";
            findings.add(
                format!("{UPSTREAMS}[{i}].timeout"),
                &upstream.timeout,
                why,
                next,
            );
        }
    }
    names(findings, spec, outbound);
}

/// The rules that each concern a single value.
pub(super) fn check_values(findings: &mut Findings, outbound: &Outbound) {
    for (i, path) in outbound.paths.iter().enumerate() {
        if let Err(OutcallsError::Path { reason, .. }) = Outcalls::check_path(path) {
            let next = "write a path such as `/api/topups`, which also covers everything below it";
            let place = format!("spec.outbound.paths[{i}]");
            findings.add(place, format!("\"{path}\""), reason, next);
        }
    }
    let format = |name| Format::named(name).expect("it is one of the formats");
    // No value is shown, because a secret may have been pasted into it.
    if outbound.relay.as_ref().is_some_and(|it| it.key().is_none()) {
        let (place, key) = ("spec.outbound.relay.publicKey", format("relay-key"));
        findings.add(place, "invalid", key.why, key.next_step);
    }
    for (i, upstream) in outbound.upstreams.iter().enumerate() {
        let credential = upstream.credential.as_ref();
        if credential.is_some_and(|it| it.file.is_none() && it.secret_key_ref.is_none()) {
            let (why, next) = ("it names no secret", "set file, secretKeyRef or both");
            findings.add(
                format!("{UPSTREAMS}[{i}].credential"),
                "incomplete",
                why,
                next,
            );
        }
        let header = credential.map(|it| &it.header);
        let secret = credential.and_then(|it| it.secret_key_ref.as_ref());
        for (field, format, given) in [
            ("url", format("upstream"), Some(&upstream.url)),
            ("credential.header", format("credential-header"), header),
            (
                "credential.secretKeyRef.name",
                format("object-name"),
                secret.map(|it| &it.name),
            ),
            (
                "credential.secretKeyRef.key",
                format("object-key"),
                secret.map(|it| &it.key),
            ),
        ] {
            if given.is_some_and(|it| !format.fits(it)) {
                let place = format!("{UPSTREAMS}[{i}].{field}");
                findings.add(place, "invalid", format.why, format.next_step);
            }
        }
    }
}

/// What the operator needs to run a relay.
pub(super) fn check_pods(findings: &mut Findings, spec: &Spec) {
    let outbound = &spec.outbound;
    if outbound.upstreams.is_empty() || outbound.relay.is_some() {
        return;
    }
    if spec.is_distributed() {
        let why = "the members in other clusters need a relay that all of them trust";
        let next = "deploy one as in examples/kubernetes/relay.yaml, and set its address and \
                    publicKey";
        return findings.add("spec.outbound.relay", "missing", why, next);
    }
    for (i, upstream) in outbound.upstreams.iter().enumerate() {
        if (upstream.credential.as_ref()).is_some_and(|it| it.secret_key_ref.is_none()) {
            let why = "the operator's relay takes its credentials from Secrets";
            let next =
                "add `secretKeyRef: {name: SECRET, key: KEY}`; `file` can stay for `byz run`";
            findings.add(
                format!("{UPSTREAMS}[{i}].credential.secretKeyRef"),
                "missing",
                why,
                next,
            );
        }
    }
}

fn names(findings: &mut Findings, spec: &Spec, outbound: &Outbound) {
    for (i, upstream) in outbound.upstreams.iter().enumerate() {
        let (earlier, env) = (&outbound.upstreams[..i], &upstream.env);
        let at = |field: &str| format!("{UPSTREAMS}[{i}].{field}");
        if earlier.iter().any(|it| it.name == upstream.name) {
            let why = "another upstream has this name";
            findings.add(at("name"), &upstream.name, why, "rename one of them");
        }
        let overridden = spec.overrides.iter().flat_map(|it| &it.env);
        let mut given = spec.app.env.iter().chain(overridden);
        let (why, next) = if earlier.iter().any(|it| it.env == *env) {
            ("another upstream has this variable", "rename one of them")
        } else if matches!(env.as_str(), "PORT" | "LD_PRELOAD") || env.starts_with("BYZANTINE_") {
            (
                "Byzantine uses this variable for something else",
                "choose a name such as `PAYMENTS_URL`",
            )
        } else if given.any(|it| it.name == *env) {
            (
                "the app's environment also sets this variable",
                "remove it there: the app must call the upstream's port, and not its url",
            )
        } else {
            continue;
        };
        findings.add(at("env"), env, why, next);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::ByzantineService;

    fn service(pointer: &str, value: Value) -> ByzantineService {
        let mut spec = json!({
            "app": {"image": "a", "port": 8080, "env": [{"name": "OWN", "value": "1"}]},
            "outbound": {
                "paths": ["/pay", "/"],
                "relay": {
                    "address": "relay.payments:15084",
                    "publicKey": "iojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1w=",
                },
                "upstreams": [
                    {"name": "mail", "env": "MAIL", "url": "http://mail.example"},
                    {"name": "pay", "env": "PAY", "url": "https://pay.example:8443/v1/",
                     "timeout": "29s", "credential": {"header": "X-Api-Key", "file": "/k"}},
                ],
            },
        });
        *spec.pointer_mut(pointer).unwrap() = value;
        let manifest = json!({
            "apiVersion": crate::API_VERSION, "kind": crate::KIND,
            "metadata": {"name": "a"}, "spec": spec,
        });
        serde_json::from_value(manifest).unwrap()
    }

    #[test]
    fn each_mistake_is_reported_at_its_field() {
        assert_eq!(service("/app/port", json!(14102)).problems(), []);
        for (field, value) in [
            ("app.port", json!(14101)),
            ("outbound.paths", json!([])),
            ("outbound.paths[1]", json!("/pay")),
            ("outbound.paths[1]", json!("/pay/*")),
            ("outbound.paths[1]", json!("/.well-known/byzantine/a")),
            ("outbound.relay.address", json!("relay")),
            ("outbound.relay.publicKey", json!("A".repeat(43) + "=")),
            ("outbound.upstreams", json!([])),
            ("outbound.upstreams[1].name", json!("mail")),
            ("outbound.upstreams[1].env", json!("MAIL")),
            ("outbound.upstreams[1].env", json!("OWN")),
            ("outbound.upstreams[1].env", json!("PORT")),
            ("outbound.upstreams[1].timeout", json!("30s")),
            ("outbound.upstreams[1].timeout", json!("10ms")),
            ("outbound.upstreams[1].credential.header", json!("HOST")),
        ] {
            let pointer = format!("/{field}").replace(['.', '['], "/");
            let problems = service(&pointer.replace(']', ""), value).problems();
            let paths: Vec<_> = problems.into_iter().map(|it| it.path).collect();
            assert_eq!(paths, [format!("spec.{field}")]);
        }
    }

    #[test]
    fn a_refused_url_is_not_repeated() {
        for url in [
            "https://ada:secret@pay.example",
            "https://pay.example/?key=secret",
            "https://pay.example#secret",
            "https://pay.example/secret/%2e%2E/a",
            "https://pay.example:70000/secret",
            "ftp://secret.example",
            "secret.example",
        ] {
            let problems = service("/outbound/upstreams/0/url", json!(url)).problems();
            assert_eq!(problems.len(), 1, "{url}");
            assert!(!problems[0].to_string().contains("secret."), "{url}");
            assert_eq!(problems[0].given, "invalid");
        }
    }

    #[test]
    fn only_the_relay_of_the_operator_needs_a_secret() {
        let service = service("/outbound/relay", Value::Null);
        assert_eq!(service.problems(), []);
        let field = "spec.outbound.upstreams[1].credential.secretKeyRef";
        assert_eq!(service.pod_problems()[0].path, field);
    }

    #[test]
    fn a_credential_over_plain_http_gets_a_warning_unless_it_stays_on_the_host() {
        for (url, warnings) in [
            ("https://pay.example", 0),
            ("http://127.0.0.1:9000/v1", 0),
            ("http://localhost", 0),
            ("http://[::1]:9000", 0),
            ("http://localhost.example", 1),
            ("http://10.0.0.1", 1),
        ] {
            let service = service("/outbound/upstreams/1/url", json!(url));
            let found = service.spec.outbound.exposed_credentials();
            assert_eq!(found.len(), warnings, "{url}");
        }
    }
}
