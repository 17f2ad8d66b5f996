//! Keeps the Secret of an upstream's credential out of the replicas' pods.

use serde_json::{Value, json};

use super::Findings;
use crate::outbound::{Outbound, SecretKey};
use crate::problem::Problem;
use crate::spec::Spec;

pub(super) fn check(findings: &mut Findings, spec: &Spec) {
    let (app, overrides) = (&spec.app, spec.overrides.iter().map(|it| &it.env));
    for (place, part) in [
        ("spec.app.env", json!(app.env)),
        ("spec.app.envFrom", json!(app.env_from)),
        ("spec.app.files", json!(app.files)),
        ("spec.overrides", json!(Vec::from_iter(overrides))),
        ("spec.template.spec", json!(spec.template.spec)),
    ] {
        findings
            .problems
            .extend(spec.outbound.credential_in(place, &part));
    }
}

impl Outbound {
    /// The problem with a `part` of a pod or a spec, at `place`, if it would get a credential.
    pub fn credential_in(&self, place: &str, part: &Value) -> Option<Problem> {
        let (upstream, secret) = self.secret_keys().find(|(_, it)| refers_to(part, it))?;
        let why = format!(
            "every replica would get the credential of the upstream {}, the key {} of that Secret",
            upstream.name, secret.key
        );
        let next = "keep the credential in a Secret of its own, and give the app a placeholder: the \
                    relay adds the credential";
        Some(Problem::new(
            place,
            format!("the Secret {}", secret.name),
            why,
            next,
        ))
    }
}

/// Whether anything in `part` takes that key, or all of its Secret.
fn refers_to(part: &Value, secret: &SecretKey) -> bool {
    let takes_key = |source: &Value| {
        let items = source["items"].as_array().filter(|it| !it.is_empty());
        items.is_none_or(|all| all.iter().any(|it| it["key"] == secret.key))
    };
    let is_reference = |field: &str, source: &Value| {
        let is_named =
            [source, &source["name"], &source["secretName"]].contains(&&json!(secret.name));
        match field {
            "secretKeyRef" => is_named && source["key"] == secret.key,
            "secretRef" | "secret" => is_named && takes_key(source),
            _ => false,
        }
    };
    match part {
        Value::Array(items) => items.iter().any(|it| refers_to(it, secret)),
        Value::Object(fields) => {
            (fields.iter()).any(|(name, it)| is_reference(name, it) || refers_to(it, secret))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistaken_credential_is_refused_and_not_repeated() {
        for source in [
            "secretKeyRef: Bearer sk_1",
            "secretKeyRef: {name: Pay_X, key: a}",
            "secretKeyRef: {name: pay, key: Bearer sk_1}",
        ] {
            let manifest = format!(
                "{{apiVersion: {}, kind: {}, metadata: {{name: a}}, spec: {{app: {{image: a}}, outbound: \
                 {{paths: [/], upstreams: [{{name: a, env: A, url: 'https://a.example', \
                 credential: {{header: X-Key, {source}}}}}]}}}}}}",
                crate::API_VERSION,
                crate::KIND
            );
            let error = crate::read(&manifest).unwrap_err().to_string();
            assert!(
                error.contains("secretKeyRef") && !error.contains("sk_1"),
                "{error}"
            );
        }
    }

    #[test]
    fn only_what_takes_the_key_refers_to_it() {
        let secret = SecretKey {
            name: "shop".to_owned(),
            key: "pay".to_owned(),
        };
        let item = |key: &str| json!([{"key": key, "path": "a"}]);
        for (part, is_refused) in [
            (
                json!({"valueFrom": {"secretKeyRef": {"name": "shop", "key": "pay"}}}),
                true,
            ),
            (
                json!({"valueFrom": {"secretKeyRef": {"name": "shop", "key": "jwt"}}}),
                false,
            ),
            (
                json!({"valueFrom": {"secretKeyRef": {"name": "other", "key": "pay"}}}),
                false,
            ),
            (json!({"secretRef": {"name": "shop"}}), true),
            (json!({"configMapRef": {"name": "shop"}}), false),
            (json!({"secret": "shop", "mountPath": "/a"}), true),
            (json!({"secret": {"secretName": "shop", "items": []}}), true),
            (
                json!({"secret": {"secretName": "shop", "items": item("jwt")}}),
                false,
            ),
            (
                json!({"projected": {"sources": [{"secret": {"name": "shop", "items": item("pay")}}]}}),
                true,
            ),
        ] {
            assert_eq!(refers_to(&json!([part]), &secret), is_refused, "{part}");
        }
    }
}
