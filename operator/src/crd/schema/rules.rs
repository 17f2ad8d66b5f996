//! Rules between fields, and over time, in the Common Expression Language.
//!
//! Each message says why and what to do; they are the same rules as those of `byz run`.

use byzantine_resource::format::{DurationRange, Format};
use serde_json::{Value, json};

use super::path::at;

/// Where each holds, the rule, and what is said to whoever breaks it.
const RULES: &[(&str, &str, &str)] = &[
    (
        "",
        "self.metadata.name.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$')",
        "metadata.name must have 1 to 40 characters from a-z, 0-9 and -, start with a letter and \
         end with a letter or digit",
    ),
    (
        "",
        "!has(oldSelf.status) || !has(oldSelf.status.members) \
         || (has(self.status) && has(self.status.membership) && self.status.membership.epoch \
             > (has(oldSelf.status.membership) ? oldSelf.status.membership.epoch : -1)) \
         || oldSelf.status.members.all(o, !has(o.publicKey) \
             || (has(self.status) && has(self.status.members) \
                 && self.status.members.exists(m, m.ordinal == o.ordinal && has(m.publicKey) \
                     && (m.publicKey == o.publicKey || m.incarnation > o.incarnation))))",
        "status.members: a pinned public key cannot be removed or changed within an epoch",
    ),
    (
        "spec",
        "self.keyGeneration >= oldSelf.keyGeneration",
        "keyGeneration cannot be decreased because earlier keys were erased; restore the previous \
         value, or increase it",
    ),
    (
        "spec",
        "!has(self.replicas) || self.replicas >= 3 * self.faultTolerance + 1",
        "replicas: tolerating f = faultTolerance faulty replicas requires at least 3f+1 replicas; \
         increase replicas, omit it, or lower faultTolerance",
    ),
    (
        "spec",
        "self.faultTolerance > 0 || !has(self.replicas) || self.replicas == 1",
        "replicas: a service that tolerates no fault has one replica; omit replicas, or increase \
         faultTolerance",
    ),
    (
        "spec",
        "self.faultTolerance > 0 || oldSelf.faultTolerance == 0",
        "faultTolerance cannot be lowered to 0 because the one replica that stays may lack part \
         of the log; create a new service",
    ),
    (
        "spec",
        "!has(self.consensus) || !has(self.consensus.replyQuorum) \
         || (self.consensus.replyQuorum >= 2 * self.faultTolerance + 1 \
             && self.consensus.replyQuorum <= (has(self.replicas) ? self.replicas \
                 : 3 * self.faultTolerance + 1) - self.faultTolerance)",
        "consensus.replyQuorum: a proof needs at least 2f+1 signers to be safe, and at most n-f so \
         that f faulty replicas cannot block responses; choose from that range, or omit it",
    ),
    (
        "spec",
        "!has(self.overrides) || self.overrides.all(o, o.ordinal < (has(self.replicas) \
             ? self.replicas : 3 * self.faultTolerance + 1))",
        "overrides: replicas are numbered from 0 to n-1; use an ordinal in that range",
    ),
    (
        "spec",
        "!has(oldSelf.overrides) || oldSelf.overrides.all(o, o.incarnation <= 1 \
             || o.ordinal >= (has(self.replicas) ? self.replicas : 3 * self.faultTolerance + 1) \
             || (has(self.overrides) && self.overrides.exists(m, m.ordinal == o.ordinal \
                 && m.incarnation >= o.incarnation)))",
        "overrides: an incarnation cannot be decreased because earlier volumes were abandoned; \
         restore the previous value, or increase it",
    ),
    (
        "spec.app",
        "has(self.determinism) == has(oldSelf.determinism) \
         && (!has(self.determinism) || self.determinism == oldSelf.determinism)",
        "app.determinism is immutable because a replay must reproduce the original time and random \
         numbers; create a new service",
    ),
    (
        "spec.app",
        "!self.concurrentReads || (has(self.determinism) ? self.determinism == 'Own' \
             : self.state.type in ['None', 'Durable'])",
        "app.concurrentReads: with Provided determinism, requests run one at a time; remove it, or \
         set `determinism: Own` \
         if the app uses neither the clock nor random numbers",
    ),
    (
        "spec.app",
        "!has(self.agreedTiming) || !self.agreedTiming || (has(self.determinism) \
             ? self.determinism == 'Provided' : self.state.type in ['Memory', 'Directory'])",
        "app.agreedTiming: agreed timing needs Provided determinism; set `determinism: Provided`, \
         or remove it",
    ),
    (
        "spec.app",
        "!has(self.agreedTiming) || !has(self.env) \
         || self.env.all(v, v.name != 'BYZANTINE_AGREED_TIMING' \
             || (!has(v.valueFrom) && self.agreedTiming == (has(v.value) && v.value == '1')))",
        "app.agreedTiming: BYZANTINE_AGREED_TIMING in app.env is the same setting, and differs; \
         remove the variable, which the field replaces",
    ),
    (
        "spec.app",
        "!has(self.readers) || self.readers == 0 || !has(self.state.crashSafe) \
         || self.state.crashSafe",
        "app.readers: readers see only the app's files, so those must hold every acknowledged \
         write at every moment; if they do, set app.state.crashSafe to true, and otherwise remove it",
    ),
    (
        "spec.app",
        "!has(self.readers) || self.readers == 0 || self.state.type == 'Directory'",
        "app.readers: readers share only files with the main process, so they need Directory \
         state; remove it, or choose Directory",
    ),
    (
        "spec.app",
        "!has(self.readOnlyPaths) || (has(self.readers) && self.readers > 0) \
         || self.readOnlyPaths.all(p, !p.startsWith('!'))",
        "app.readOnlyPaths: only readers allow a path to be excluded; remove it and list the other \
         paths, or set app.readers",
    ),
    (
        "spec.app",
        "!has(self.readOnlyPaths) || !('!/' in self.readOnlyPaths)",
        "app.readOnlyPaths: `!/` excludes every request; remove it, or remove \
         app.readers",
    ),
    (
        "spec.app",
        "!has(self.readOnlyPaths) || size(self.readOnlyPaths) == 0 \
         || (has(self.readers) && self.readers > 0) \
         || (has(self.determinism) ? self.determinism == 'Own' \
             : self.state.type in ['None', 'Durable'])",
        "app.readOnlyPaths: with Provided determinism, a read can use up random numbers that the \
         app drew in advance, and no replay would repeat that; remove it, or set \
         `determinism: Own` \
         if the app uses neither the clock nor random numbers",
    ),
    (
        "spec",
        "!has(self.app.readOnlyPaths) || size(self.app.readOnlyPaths) == 0 \
         || (has(self.app.readers) && self.app.readers > 0) \
         || !has(self.consensus) || !has(self.consensus.replyQuorum) \
         || 2 * self.consensus.replyQuorum > (has(self.replicas) ? self.replicas \
             : 3 * self.faultTolerance + 1) + self.faultTolerance",
        "consensus.replyQuorum: with app.readOnlyPaths, a proof needs more than (n+f)/2 signers, \
         or a read could miss a finished write; omit it, or remove app.readOnlyPaths",
    ),
    (
        "spec.app",
        "!has(self.tentativeExecution) || !self.tentativeExecution || self.state.type == 'None'",
        "app.tentativeExecution: an app with state cannot undo a call that does not commit; remove \
         it, or set `state.type: None` if the app is stateless",
    ),
    (
        "spec.app",
        "!has(self.tentativeExecution) || !self.tentativeExecution || !has(self.determinism) \
         || self.determinism == 'Own'",
        "app.tentativeExecution: with Provided determinism, a discarded call can use up random \
         numbers on one replica alone; remove it, or set `determinism: Own` \
         if the app uses neither the clock nor random numbers",
    ),
    (
        "spec.app",
        "self.state.type == 'Directory' \
         || (has(self.launcher) && self.launcher) == (has(oldSelf.launcher) && oldSelf.launcher)",
        "app.launcher is immutable because a replay must reproduce the original time and random \
         numbers; create a new service",
    ),
    (
        "spec.app",
        "!has(self.launcher) || !self.launcher || self.state.type == 'Directory' \
         || (has(self.determinism) ? self.determinism == 'Provided' : self.state.type == 'Memory')",
        "app.launcher: with Own determinism, the launcher has no effect; remove it, or set \
         `determinism: Provided`",
    ),
    (
        "spec",
        "(self.app.state.type != 'Directory' && !(has(self.app.launcher) && self.app.launcher)) \
         || (has(self.app.command) && size(self.app.command) > 0) \
         || has(self.workloadRef) || has(self.template.spec)",
        "app.command: the launcher replaces the image's entrypoint and must know what to start; \
         set app.command to the image's ENTRYPOINT, and app.args to its CMD",
    ),
    (
        "spec.app",
        "!has(self.state.path) || !has(self.files) \
         || self.files.all(f, !(f.mountPath + '/').startsWith(self.state.path + '/'))",
        "app.files: a restore replaces everything in app.state.path; mount the files elsewhere",
    ),
    (
        "spec.app",
        "!has(self.files) || !(self.state.type == 'Directory' \
             || (self.state.type == 'Memory' && has(self.launcher) && self.launcher)) \
         || self.files.all(f, !(f.mountPath + '/').startsWith('/tmp/'))",
        "app.files: the launcher empties /tmp before each start; mount the files elsewhere",
    ),
    (
        "spec.app",
        "self.state.type != 'Directory' \
         || (has(self.securityContext.runAsUser) ? self.securityContext.runAsUser : 65532) \
         == (has(oldSelf.securityContext.runAsUser) ? oldSelf.securityContext.runAsUser : 65532)",
        "app.securityContext.runAsUser cannot change with Directory state because that user owns \
         the files on both volumes; restore the previous value, or create a new service",
    ),
    (
        "spec",
        "has(self.app.image) || has(self.workloadRef) || has(self.template.spec)",
        "app.image: the app needs an image; set it, or supply a pod template with template.spec \
         or workloadRef",
    ),
    (
        "spec",
        "!has(self.workloadRef) || !has(self.template.spec)",
        "template.spec: with workloadRef, the pod template is that of the Deployment; remove one \
         of the two",
    ),
    (
        "spec.workloadRef",
        "self.name == oldSelf.name",
        "workloadRef.name is immutable because the data returns to that Deployment; create a new \
         service",
    ),
    (
        "spec.workloadRef",
        "self.release || !oldSelf.release",
        "workloadRef.release cannot be undone; wait until the Deployment is released, delete the \
         service and its volumes, and create it again",
    ),
    (
        "spec.template",
        "(has(self.clusterAssignsUser) && self.clusterAssignsUser) \
         == (has(oldSelf.clusterAssignsUser) && oldSelf.clusterAssignsUser)",
        "template.clusterAssignsUser is immutable because the user owns the files on the volumes; \
         create a new service",
    ),
    (
        "spec.app.state",
        "self.type != 'Directory' || has(self.path)",
        "app.state.path: a Directory app needs a volume; set the directory in which it stores its \
         data",
    ),
    (
        "spec.app.state",
        "self.type == 'Directory' || (!has(self.path) && !has(self.restartEvery) \
             && (!has(self.exclude) || size(self.exclude) == 0))",
        "app.state: only a Directory app has path, exclude and restartEvery; remove them, or \
         choose Directory",
    ),
    (
        "spec.app.state",
        "self.type == 'Directory' || (!(has(self.crashSafe) && self.crashSafe) \
             && !has(self.quietTime) && !has(self.stopGrace) \
             && (!has(self.logs) || size(self.logs) == 0))",
        "app.state: only a Directory app has crashSafe, logs, quietTime and stopGrace; remove \
         them, or choose Directory",
    ),
    (
        "spec.app.state",
        "self.type != 'Directory' || !has(self.snapshotPath)",
        "app.state.snapshotPath: the snapshots of a Directory app are taken from its files; remove \
         it, or choose Memory",
    ),
    (
        "spec.app.state",
        "!has(self.path) || !has(oldSelf.path) || self.path == oldSelf.path",
        "app.state.path is immutable because a replay must find the files where they were; create \
         a new service",
    ),
    (
        "spec.app.state",
        "!has(self.restartAtMost) || (self.type == 'Directory' \
             && self.restartAtMost >= (has(self.restartEvery) ? self.restartEvery : 5000))",
        "app.state.restartAtMost: it limits how long a Directory app's restart point may wait once \
         restartEvery calls have made it due; set it to at least restartEvery, or remove it",
    ),
    (
        "spec.app.state",
        "self.type == oldSelf.type \
         || (self.type in ['Memory', 'Directory'] && oldSelf.type in ['Memory', 'Directory'])",
        "app.state.type can change only between Memory and Directory; restore the previous value, \
         or create a new service",
    ),
    (
        "spec.app.state",
        "self.type != 'Durable' || has(self.appliedPath)",
        "app.state.appliedPath: a Durable app must report the last request that it applied; set \
         the path that returns {\"ordinal\": N}, or choose Memory",
    ),
    (
        "spec.app.state",
        "self.type != 'Durable' || has(self.mountPath)",
        "app.state.mountPath: a Durable app needs a volume; set the directory in which it stores \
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
        "!has(self.exactSnapshots) || !self.exactSnapshots || has(self.snapshotPath)",
        "app.state.exactSnapshots: it describes the snapshots at snapshotPath; set that, or remove \
         it",
    ),
    (
        "spec.app.state",
        "self.type != 'None' || !has(self.snapshotPath)",
        "app.state.snapshotPath: a stateless app has no state to snapshot; remove it, or \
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
        "app.port: the sidecar listens on 15080, 15081 and 15082 in the same pod; use another \
         port, such as 8080",
    ),
    ("spec.app.env[]", ONE_VALUE, ONE_VALUE_MESSAGE),
    ("spec.overrides[].env[]", ONE_VALUE, ONE_VALUE_MESSAGE),
    (
        "spec.app.files[]",
        "has(self.configMap) != has(self.secret)",
        "app.files: exactly one of configMap and secret is required; set one of them",
    ),
    (
        "spec.http",
        "!has(self.dropRequestHeaders) || self.dropRequestHeaders.all(h, \
         !(h in ['authorization', 'idempotency-key', 'content-digest', 'content-type', 'host']))",
        "http.dropRequestHeaders: proofs depend on idempotency-key, content-digest, \
         content-type, authorization and host; remove them from this list",
    ),
    (
        "spec.http",
        "!has(self.clientSignatures) || !self.clientSignatures \
         || duration(self.keyRetention.replace(' ', '')) >= duration('10m')",
        "http.keyRetention: signed requests expire five minutes ahead; set it to at least 10m, or \
         remove clientSignatures",
    ),
    (
        "spec.consensus",
        "self.checkpointInterval == oldSelf.checkpointInterval",
        "consensus.checkpointInterval is immutable because all replicas must take snapshots at the \
         same sequences; create a new service",
    ),
    (
        "spec.proofs",
        "self.domain == oldSelf.domain",
        "proofs.domain is immutable because it is signed in every proof; create a new service",
    ),
    (
        "spec.proofs",
        "has(self.__namespace__) == has(oldSelf.__namespace__) \
         && (!has(self.__namespace__) || self.__namespace__ == oldSelf.__namespace__)",
        "proofs.namespace is immutable because it is signed in every proof; create a new service",
    ),
    (
        "spec",
        "!has(self.members) || !has(self.overrides) \
         || self.members.all(m, self.overrides.all(o, o.ordinal != m.ordinal))",
        "members: a replica that runs elsewhere cannot have an override; remove it from overrides",
    ),
    (
        "spec",
        "!has(self.members) || size(self.members) < 3 * self.faultTolerance + 1 \
         || !self.members.exists(last, last.ordinal + 1 == (has(self.replicas) ? self.replicas \
             : 3 * self.faultTolerance + 1) \
             && size(self.members.filter(m, m.ordinal < last.ordinal)) == last.ordinal)",
        "members: at least one replica must run here; list only the replicas that run elsewhere",
    ),
    (
        "",
        "!has(self.status) || !has(self.status.members) \
         || self.status.members.all(s, (has(s.remote) && s.remote) == (has(self.spec.members) \
             && self.spec.members.exists(m, m.ordinal == s.ordinal)))",
        "members: a replica cannot move into or out of this cluster; list exactly the remote \
         replicas of status.members, and any that are to be added",
    ),
    (
        "spec.http",
        "(has(self.publicLedger) && self.publicLedger) \
         == (has(oldSelf.publicLedger) && oldSelf.publicLedger)",
        "http.publicLedger is immutable because it decides whether past requests and the app's \
         random numbers are secret; create a new service",
    ),
    (
        "spec",
        "!has(self.storage.ledger.history) || self.storage.ledger.history == 'Keep' \
         || !has(self.http.publicLedger) || !self.http.publicLedger",
        "storage.ledger.history: a public ledger serves every entry from the first; remove it, or \
         create a service without http.publicLedger",
    ),
    (
        "spec.storage.ledger",
        "!has(self.archive) || (has(self.history) && self.history == 'Bounded')",
        "storage.ledger.archive: only entries that are deleted are archived; set \
         `history: Bounded`, or remove the archive",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.direct) || self.outbound.direct == 'Allow' \
         || !has(self.app) || (has(self.app.determinism) ? self.app.determinism == 'Provided' \
             : self.app.state.type in ['Memory', 'Directory'])",
        "outbound.direct: only the preloaded library can block connections; set \
         `app.determinism: Provided`, or remove the field",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.replays) || self.outbound.replays == 'Allow' \
         || !has(self.app) || (has(self.app.determinism) ? self.app.determinism == 'Provided' \
             : self.app.state.type in ['Memory', 'Directory'])",
        "outbound.replays: only the preloaded library can block connections; set \
         `app.determinism: Provided`, or choose Allow",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.replays) || self.outbound.replays == 'Allow' \
         || !has(self.app) || !has(self.app.state.replay) || self.app.state.replay == 'Strict'",
        "outbound.replays: a blocked replay that is only reported can lose acknowledged writes; \
         remove `app.state.replay: Report`, or choose Allow",
    ),
    (
        "spec.outbound",
        "(has(self.upstreams) && size(self.upstreams) > 0) \
         || (!has(self.relay) && (!has(self.paths) || size(self.paths) == 0))",
        "outbound.upstreams: outbound.paths and outbound.relay have no effect without an upstream; \
         list the services that the app calls, or remove those fields",
    ),
    (
        "spec.outbound",
        "!has(self.upstreams) || size(self.upstreams) == 0 \
         || (has(self.paths) && size(self.paths) > 0)",
        "outbound.paths: the app can call an upstream only during a write to one of these paths; \
         list the paths of the requests that make outcalls, such as `/api/topups`",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.upstreams) || has(self.outbound.relay) \
         || size(self.outbound.upstreams) == 0 || !has(self.members) || size(self.members) == 0",
        "outbound.relay: the members in other clusters need a relay that all of them trust; deploy \
         one as in examples/kubernetes/relay.yaml, and set its address and publicKey",
    ),
    (
        "spec.outbound",
        "!has(self.upstreams) || has(self.relay) \
         || self.upstreams.all(u, !has(u.credential) || has(u.credential.secretKeyRef))",
        "outbound.upstreams: the operator's relay takes its credentials from Secrets; add \
         `secretKeyRef: {name: SECRET, key: KEY}` to each credential",
    ),
    (
        "spec.outbound.upstreams[].credential",
        "has(self.file) || has(self.secretKeyRef)",
        "outbound.upstreams: a credential names no secret; set file, secretKeyRef or both",
    ),
    (
        "spec.app.envFrom[]",
        "has(self.configMapRef) != has(self.secretRef)",
        "app.envFrom: each item needs one source; set either configMapRef or secretRef",
    ),
    (
        "spec.outbound.upstreams",
        "self.all(a, self.exists_one(b, a.name == b.name || a.env == b.env))",
        "outbound.upstreams: two upstreams have the same name or variable; rename one of them",
    ),
    (
        "spec.outbound.upstreams[]",
        "!(self.env in ['PORT', 'LD_PRELOAD']) && !self.env.startsWith('BYZANTINE_')",
        "outbound.upstreams: Byzantine uses this variable for something else; choose a name such \
         as `PAYMENTS_URL`",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.upstreams) || self.outbound.upstreams.all(u, \
             (!has(self.app.env) || self.app.env.all(v, v.name != u.env)) \
             && (!has(self.overrides) \
                 || self.overrides.all(o, !has(o.env) || o.env.all(v, v.name != u.env))))",
        "outbound.upstreams: the app's environment also sets the variable of an upstream; remove \
         it there: the app must call the upstream's port, and not its url",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.upstreams) \
         || size(self.outbound.upstreams) == 0 || self.app.state.type != 'Durable'",
        "outbound.upstreams: a Durable app cannot make outcalls; remove them and call from a \
         worker, or use another state type",
    ),
    (
        "spec",
        "self.networkPolicy.enabled || !has(self.networkPolicy.gateway) \
         || self.networkPolicy.gateway != 'Closed'",
        "networkPolicy.gateway: without a network policy, nothing closes the gateway; remove it, \
         or set networkPolicy.enabled to true",
    ),
    (
        "spec",
        "!has(self.outbound) || !has(self.outbound.upstreams) || self.app.port < 14100 \
         || self.app.port >= 14100 + size(self.outbound.upstreams)",
        "app.port: the sidecar takes the app's outcalls on this port; use another port, such as \
         8080",
    ),
    (
        "spec",
        "!has(self.exec) || !has(self.purge)",
        "purge: a ticket is good for one operation; remove it, or remove exec",
    ),
    (
        "spec",
        "(!has(self.exec) && !has(self.purge)) || self.app.state.type == 'Directory'",
        "exec, purge: only the data of a Directory app can be changed by a command, or purged; \
         remove the field",
    ),
    ("spec.storage.ledger", FIXED_VOLUME, FIXED_VOLUME_MESSAGE),
    ("spec.storage.app", FIXED_VOLUME, FIXED_VOLUME_MESSAGE),
];

const ONE_VALUE: &str = "!(has(self.value) && has(self.valueFrom))";

const ONE_VALUE_MESSAGE: &str = "env: a variable cannot have both value and valueFrom; remove one \
    of them";

const FIXED_VOLUME: &str = "self.accessMode == oldSelf.accessMode \
    && has(self.storageClassName) == has(oldSelf.storageClassName) \
    && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)";

const FIXED_VOLUME_MESSAGE: &str = "storage: storageClassName and accessMode are immutable; \
    restore the previous values, or create a new service";

const SIZE: &str = "isQuantity(self) && quantity(self).compareTo(quantity('64Mi')) >= 0 \
    && quantity(self).compareTo(quantity('16E')) <= 0 \
    && self.matches('^[+]?[0-9.]+([kMGTPE]|[KMGTPE]i|[eE][+]?[0-9]{1,2})?$')";

const SIZE_MESSAGE: &str = "storage: the size must be a quantity of at least 64Mi, such as 500Mi \
    or 2.5Gi";

/// The formats of the durations that have had their upper limit since they were added.
const ALWAYS_LIMITED: [&str; 3] = [
    "duration from 10ms to 1h",
    "duration from 100ms to 10m",
    "duration from 100ms to 30s",
];

/// Writes all of them into the schema.
pub(super) fn apply(root: &mut Value) {
    for (path, rule, message) in RULES.iter().copied() {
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
    if let Some(range) = DurationRange::named(name) {
        let rules = of_duration(&range, ALWAYS_LIMITED.contains(&name));
        return Some(json!({"maxLength": 32, "x-kubernetes-validations": rules}));
    }
    let (longest, rule, message) = if name == "size" {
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

/// Most duration fields once accepted up to [`DurationRange::LONGEST`], and stored objects must stay
/// updatable. Kubernetes 1.29 cannot exempt unchanged values from a rule that also applies on
/// creation, so a lower limit is checked on changes only. The operator reports the remaining cases
/// as `InvalidSpec`.
fn of_duration(range: &DurationRange<'_>, is_always_limited: bool) -> Vec<Value> {
    let DurationRange { shortest, longest } = range;
    let pattern = DurationRange::PATTERN;
    let ceiling = if is_always_limited {
        *longest
    } else {
        DurationRange::LONGEST
    };
    let value = "duration(self.replace(' ', ''))";
    let rule = format!(
        "self.matches('{pattern}') && {value} >= duration('{shortest}') \
         && {value} <= duration('{ceiling}')"
    );
    let message = format!("write a duration from {shortest} to {longest}, in whole ms, s, m or h");
    let mut rules = vec![json!({"rule": rule, "message": message})];
    if *longest != ceiling {
        let rule = format!(
            "self == oldSelf || !self.matches('{pattern}') || {value} <= duration('{longest}')"
        );
        let message = format!("the duration cannot be changed to more than {longest}");
        rules.push(json!({"rule": rule, "message": message}));
    }
    rules
}
