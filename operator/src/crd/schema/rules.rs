//! Rules between fields, and over time, in the Common Expression Language.
//!
//! Each message says why and what to do; they are the same rules as those of `byz run`.

use byzantine_resource::format::Format;
use serde_json::{Value, json};

use super::path::at;

/// Where each holds, the rule, and what is said to whoever breaks it.
const RULES: [(&str, &str, &str); 26] = [
    (
        "",
        "self.metadata.name.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$') \
         && !self.metadata.name.matches('-[0-9]+$')",
        "metadata.name has 1 to 40 of a-z, 0-9 and -, starts with a letter, ends with a letter or \
         digit, and does not end in - and digits, for its replicas are called so",
    ),
    (
        "",
        "!has(oldSelf.status) || !has(oldSelf.status.members) \
         || (has(self.status) && has(self.status.membership) && has(oldSelf.status.membership) \
             && self.status.membership.epoch > oldSelf.status.membership.epoch) \
         || oldSelf.status.members.all(o, !has(o.publicKey) \
             || (has(self.status) && has(self.status.members) \
                 && self.status.members.exists(m, m.ordinal == o.ordinal && has(m.publicKey) \
                     && (m.publicKey == o.publicKey || m.incarnation > o.incarnation))))",
        "status.members: a pinned public key neither vanishes nor changes within an epoch",
    ),
    (
        "spec",
        "self.faultTolerance == oldSelf.faultTolerance",
        "faultTolerance is fixed when the service is made, for every replica has signed it; make a \
         new service",
    ),
    (
        "spec",
        "has(self.replicas) == has(oldSelf.replicas) \
         && (!has(self.replicas) || self.replicas == oldSelf.replicas)",
        "replicas is fixed when the service is made, for every replica has signed it; make a new \
         service",
    ),
    (
        "spec",
        "!has(self.replicas) || self.replicas >= 3 * self.faultTolerance + 1",
        "replicas: to outvote f = faultTolerance faulty ones, 3f+1 replicas are needed; raise \
         replicas, leave it out, or lower faultTolerance",
    ),
    (
        "spec",
        "!has(self.consensus) || !has(self.consensus.replyQuorum) \
         || (self.consensus.replyQuorum >= 2 * self.faultTolerance + 1 \
             && self.consensus.replyQuorum <= (has(self.replicas) ? self.replicas \
                 : 3 * self.faultTolerance + 1) - self.faultTolerance)",
        "consensus.replyQuorum: a reply needs 2f+1 signers, or a lie could be signed, and at most \
         n-f, or f silent replicas could stop every reply; choose from that range, or leave it out",
    ),
    (
        "spec",
        "!has(self.overrides) || self.overrides.all(o, o.ordinal < (has(self.replicas) \
             ? self.replicas : 3 * self.faultTolerance + 1))",
        "overrides: replicas are numbered from 0 to n-1; name one of those as ordinal",
    ),
    (
        "spec",
        "!has(oldSelf.overrides) || oldSelf.overrides.all(o, o.incarnation <= 1 \
             || (has(self.overrides) && self.overrides.exists(m, m.ordinal == o.ordinal \
                 && m.incarnation >= o.incarnation)))",
        "overrides: an incarnation never falls, for the volumes before it were given up; put the \
         number back, or raise it",
    ),
    (
        "spec.app",
        "has(self.determinism) == has(oldSelf.determinism) \
         && (!has(self.determinism) || self.determinism == oldSelf.determinism)",
        "app.determinism is fixed when the service is made, for an app that is fed its history must \
         find in it what it found then; make a new service",
    ),
    (
        "spec.app",
        "!self.concurrentReads || (has(self.determinism) ? self.determinism == 'Own' \
             : self.state.type != 'Memory')",
        "app.concurrentReads: an app whose time and randomness are provided gets one request after \
         the other; remove it, or choose `determinism: Own`",
    ),
    (
        "spec.app.state",
        "self.type == oldSelf.type",
        "app.state.type is fixed when the service is made, for it decides what is on the volumes; \
         make a new service",
    ),
    (
        "spec.app.state",
        "self.type != 'Durable' || has(self.appliedPath)",
        "app.state.appliedPath: a Durable app must say which request's effect it has stored; name \
         the path that answers {\"ordinal\": N}, or choose Memory",
    ),
    (
        "spec.app.state",
        "self.type != 'Durable' || has(self.mountPath)",
        "app.state.mountPath: a Durable app needs a volume; name the directory in which it keeps \
         its data",
    ),
    (
        "spec.app.state",
        "self.type == 'Durable' || (!has(self.appliedPath) && !has(self.mountPath))",
        "app.state: only a Durable app has an appliedPath and a mountPath; remove them, or choose \
         Durable",
    ),
    (
        "spec.app.state",
        "self.type != 'None' || !has(self.snapshotPath)",
        "app.state.snapshotPath: a stateless app has nothing to make a snapshot of; remove it, or \
         choose Memory",
    ),
    (
        "spec.app.state",
        "self.type != 'None' || !has(self.replay)",
        "app.state.replay: a stateless app is never replayed; remove it, or choose Memory",
    ),
    (
        "spec.app.port",
        "!(self in [15080, 15081, 15082])",
        "app.port: the sidecar listens on 15080, 15081 and 15082 in the same pod; let the app \
         listen elsewhere, such as on 8080",
    ),
    ("spec.app.env[]", ONE_VALUE, ONE_VALUE_MESSAGE),
    ("spec.overrides[].env[]", ONE_VALUE, ONE_VALUE_MESSAGE),
    (
        "spec.app.files[]",
        "has(self.configMap) != has(self.secret)",
        "app.files: files come from exactly one of configMap and secret; name one of them",
    ),
    (
        "spec.http",
        "!has(self.dropRequestHeaders) || self.dropRequestHeaders.all(h, \
         !(h in ['authorization', 'idempotency-key', 'content-digest', 'content-type', 'host']))",
        "http.dropRequestHeaders: every request's proof names idempotency-key, content-digest, \
         content-type, authorization and host; remove them from this list",
    ),
    (
        "spec.consensus",
        "has(self.replyQuorum) == has(oldSelf.replyQuorum) \
         && (!has(self.replyQuorum) || self.replyQuorum == oldSelf.replyQuorum)",
        "consensus.replyQuorum is fixed when the service is made, for clients check proofs by it; \
         make a new service",
    ),
    (
        "spec.consensus",
        "self.checkpointInterval == oldSelf.checkpointInterval",
        "consensus.checkpointInterval is fixed when the service is made, for all replicas must take \
         their snapshots alike; make a new service",
    ),
    (
        "spec.proofs",
        "self.domain == oldSelf.domain",
        "proofs.domain is fixed when the service is made, for it is part of what every proof is \
         signed for; make a new service",
    ),
    ("spec.storage.ledger", FIXED_VOLUME, FIXED_VOLUME_MESSAGE),
    ("spec.storage.app", FIXED_VOLUME, FIXED_VOLUME_MESSAGE),
];

const ONE_VALUE: &str = "!(has(self.value) && has(self.valueFrom))";

const ONE_VALUE_MESSAGE: &str = "env: a variable has either value or valueFrom; remove one of them";

const FIXED_VOLUME: &str = "self.accessMode == oldSelf.accessMode \
    && has(self.storageClassName) == has(oldSelf.storageClassName) \
    && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)";

const FIXED_VOLUME_MESSAGE: &str = "storage: storageClassName and accessMode are fixed when the \
    volumes are made; put them back, or make a new service";

const SIZE: &str = "isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 \
    && self.matches('^[0-9]+(k|M|G|T|Ki|Mi|Gi|Ti)?$')";

const SIZE_MESSAGE: &str =
    "storage: write a whole number and a unit, such as 1Gi or 500Mi, of 64Mi at least";

/// Writes all of them into the schema.
pub(super) fn apply(root: &mut Value) {
    for (path, rule, message) in RULES {
        let rules = &mut at(root, path)["x-kubernetes-validations"];
        let new = json!({"rule": rule, "message": message});
        match rules.as_array_mut() {
            Some(rules) => rules.push(new),
            None => *rules = json!([new]),
        }
    }
}

/// What the API server is to check of a text whose field names that format, if it is one of the
/// manifest's.
pub(super) fn of_format(name: &str) -> Option<Value> {
    let (longest, rule, message) = if let Some(shortest) = name.strip_prefix("duration from ") {
        let rule = format!(
            "self.matches('^[0-9]{{1,9}}(ms|s|m|h)( ?[0-9]{{1,9}}(ms|s|m|h)){{0,3}}$') \
             && duration(self.replace(' ', '')) >= duration('{shortest}') \
             && duration(self.replace(' ', '')) <= duration('8784h')"
        );
        let message = format!(
            "write a duration from {shortest} to 8784h in ms, s, m and h, such as 500ms, 30s or 24h"
        );
        (32, rule, message)
    } else if name == "size" {
        (32, SIZE.to_owned(), SIZE_MESSAGE.to_owned())
    } else {
        let format = Format::named(name)?;
        // In a CEL string, a backslash starts an escape sequence.
        let escaped = |pattern: &str| pattern.replace('\\', "\\\\");
        let except = format
            .except
            .map(|except| format!(" && !self.matches('{}')", escaped(except)));
        let rule = format!(
            "self.matches('{}'){}",
            escaped(format.pattern),
            except.unwrap_or_default()
        );
        (
            format.longest,
            rule,
            format!("{}; {}", format.why, format.next_step),
        )
    };
    let rules = json!([{"rule": rule, "message": message}]);
    Some(json!({"maxLength": longest, "x-kubernetes-validations": rules}))
}
