//! Rules between fields of the app, and of replicas with an app of their own.

use std::collections::BTreeSet;

use super::{Findings, well_formed};
use crate::application::{Application, Determinism, EnvironmentVariable, Replay, State, StateType};
use crate::outbound::{Outbound, OutboundDirect, OutboundReplays};
use crate::service::OWN_PORTS;
use crate::spec::Spec;
use crate::state_logs::{self, MAX_PATTERNS};
use crate::text::DurationText;

const OWN_DETERMINISM: &str =
    "remove it, or set `determinism: Own` if the app uses neither the clock nor random numbers";

pub(super) fn check(findings: &mut Findings, spec: &Spec) {
    let app = &spec.app;
    source(findings, spec);
    environment(findings, "spec.app.env", &app.env);
    for (i, source) in spec.app.env_from.iter().enumerate() {
        if source.config_map_ref.is_some() == source.secret_ref.is_some() {
            let (why, next) = (
                "each item needs one source",
                "set either configMapRef or secretRef",
            );
            findings.add(format!("spec.app.envFrom[{i}]"), "invalid", why, next);
        }
    }
    for (i, file) in app.files.iter().enumerate() {
        let given = match (&file.config_map, &file.secret) {
            (Some(_), Some(_)) => "configMap and secret",
            (None, None) => "neither",
            _ => continue,
        };
        let why = "exactly one of configMap and secret is required";
        findings.add(
            format!("spec.app.files[{i}]"),
            given,
            why,
            "set one of them",
        );
    }
    if OWN_PORTS.contains(&app.port) {
        let why = "the sidecar listens on 15080, 15081 and 15082 in the same pod";
        let next = "use another port, such as 8080";
        findings.add("spec.app.port", app.port, why, next);
    }
    one_at_a_time(findings, app);
    if spec.app.readers == 0 {
        read_only(findings, spec);
    }
    tentative(findings, app);
    launcher(findings, app);
    directory(findings, &app.state);
    state(findings, &app.state);
    check_private_paths(findings, spec);
    overrides(findings, spec);
}

/// Only the preloaded library can hide a replica's speed.
pub(super) fn check_timing(findings: &mut Findings, spec: &Spec) {
    if spec.app.agreed_timing == Some(true) && spec.app.determinism() == Determinism::Own {
        let why = "agreed timing needs Provided determinism";
        let next = "set `determinism: Provided`, or remove it";
        findings.add("spec.app.agreedTiming", true, why, next);
    }
}

/// How the app is stopped, and what its snapshots hold.
pub(super) fn check_snapshots(findings: &mut Findings, state: &State) {
    let logs = well_formed(&state.logs, "pattern", MAX_PATTERNS);
    let problem = state_logs::problem(&logs, state.kind);
    findings.problems.extend(problem);
    let is_directory = state.kind == StateType::Directory;
    let crash_safe = (state.crash_safe == Some(true)).then_some("true");
    let [quiet_time, stop_grace] = [&state.quiet_time, &state.stop_grace];
    for (field, given) in [
        ("crashSafe", crash_safe),
        ("quietTime", quiet_time.as_ref().map(DurationText::as_str)),
        ("stopGrace", stop_grace.as_ref().map(DurationText::as_str)),
    ] {
        if let Some(given) = given.filter(|_| !is_directory) {
            let why = "only an app whose state is a directory has this setting";
            findings.add(path(field), given, why, "remove it, or choose Directory");
        }
    }
    let due = state.restart_every.unwrap_or(State::DEFAULT_RESTART_EVERY);
    if let Some(most) = state.restart_at_most {
        let field = "restartAtMost";
        if !is_directory {
            does_not_apply(findings, state, field, &most.to_string(), "Directory");
        } else if most < due {
            let why = format!("a restart point is due only after {due} calls");
            findings.add(path(field), most, why, format!("choose at least {due}"));
        }
    }
    if state.exact_snapshots && state.snapshot_path.is_none() {
        let why = "it describes the snapshots at app.state.snapshotPath, which is not set";
        let next = "remove it, or set spec.app.state.snapshotPath in a manifest";
        findings.add("spec.app.state.exactSnapshots", true, why, next);
    }
}

/// What blocked connections need.
pub(super) fn check_outbound(findings: &mut Findings, spec: &Spec, outbound: &Outbound) {
    if outbound.direct == Some(OutboundDirect::Block) && spec.app.determinism() == Determinism::Own
    {
        let why = "only the preloaded library can block connections";
        let next = "set `app.determinism: Provided`, or remove the field";
        findings.add("spec.outbound.direct", "Block", why, next);
    }
    let (why, next) = match (
        outbound.replays,
        spec.app.determinism(),
        spec.app.state.replay,
    ) {
        (OutboundReplays::Block, Determinism::Own, _) => (
            "only the preloaded library can block connections",
            "set `app.determinism: Provided`, or choose Allow",
        ),
        (OutboundReplays::Block, _, Some(Replay::Report)) => (
            "a blocked replay that is only reported can lose acknowledged writes",
            "remove `app.state.replay: Report`, or choose Allow",
        ),
        _ => return,
    };
    findings.add("spec.outbound.replays", "Block", why, next);
}

/// The app comes from `spec.app`, with at most one pod template.
fn source(findings: &mut Findings, spec: &Spec) {
    if spec.app.image.is_empty() && !spec.has_pod_template() {
        let next = "set it, or check its indentation; on Kubernetes, spec.template.spec or \
                    spec.workloadRef can supply it";
        findings.add("spec.app.image", "missing", "the app needs an image", next);
    }
    if spec.workload_ref.is_some() && spec.template.spec.is_some() {
        let why = "with workloadRef, the pod template is that of the Deployment";
        findings.add("spec.template.spec", "set", why, "remove one of the two");
    }
}

fn environment(findings: &mut Findings, path: &str, variables: &[EnvironmentVariable]) {
    let mut names = BTreeSet::new();
    for (i, variable) in variables.iter().enumerate() {
        let (name, place) = (&variable.name, format!("{path}[{i}]"));
        if !names.insert(name) {
            let why = "another variable has this name";
            findings.add(format!("{place}.name"), name, why, "remove one of them");
        }
        if variable.value.is_some() && variable.value_from.is_some() {
            let why = "it has both value and valueFrom";
            findings.add(place, name, why, "remove one of them");
        }
    }
}

/// Two requests at once would draw from one stream of random numbers in any order.
fn one_at_a_time(findings: &mut Findings, app: &Application) {
    if app.concurrent_reads && app.determinism() == Determinism::Provided {
        let why = "with Provided determinism, requests run one at a time";
        let next = OWN_DETERMINISM;
        findings.add("spec.app.concurrentReads", true, why, next);
    }
}

/// Reads outside the order must leave no trace in the app, and their proofs must have a quorum.
fn read_only(findings: &mut Findings, spec: &Spec) {
    let Some(first) = spec.app.read_only_paths.first() else {
        return;
    };
    if spec.app.determinism() == Determinism::Provided {
        let why = "with Provided determinism, a read can use up random numbers that the app drew \
                   in advance, and no replay would repeat that";
        let next = OWN_DETERMINISM;
        findings.add("spec.app.readOnlyPaths", format!("{first:?}"), why, next);
    }
    let (signers, quorum) = (spec.reply_quorum(), spec.order_quorum());
    if spec.consensus.reply_quorum.is_some() && signers < quorum {
        let why = format!(
            "with app.readOnlyPaths, a proof needs {quorum} signers, or a read could miss a \
             finished write"
        );
        let next = "omit it, or remove app.readOnlyPaths";
        findings.add("spec.consensus.replyQuorum", signers, why, next);
    }
}

/// A call whose batch does not commit must leave no trace in the app.
fn tentative(findings: &mut Findings, app: &Application) {
    let (why, next) = match (app.tentative_execution, app.state.kind, app.determinism()) {
        (false, ..) | (true, StateType::None, Determinism::Own) => return,
        (true, StateType::None, Determinism::Provided) => (
            "with Provided determinism, a discarded call can use up random numbers on one replica \
             alone",
            OWN_DETERMINISM,
        ),
        (true, ..) => (
            "an app with state cannot undo a call that does not commit",
            "remove it, or set `state.type: None` if the app is stateless",
        ),
    };
    findings.add("spec.app.tentativeExecution", true, why, next);
}

fn launcher(findings: &mut Findings, app: &Application) {
    let supervised = app.state.kind == StateType::Directory;
    if app.launcher && !supervised && app.determinism() == Determinism::Own {
        let why = "with Own determinism, the launcher has no effect";
        let next = "remove it, or set `determinism: Provided`";
        findings.add("spec.app.launcher", true, why, next);
    }
}

/// Fields that only `Directory` state has, and those that it replaces.
fn directory(findings: &mut Findings, state: &State) {
    if state.kind == StateType::Directory {
        if let Some(given) = &state.snapshot_path {
            let why = "the snapshots of a Directory app are taken from its files";
            let next = "remove it, or choose Memory";
            findings.add(path("snapshotPath"), given, why, next);
        }
        if let Some(given) = &state.mount_path {
            let why = "it does not apply to state of type Directory";
            findings.add(path("mountPath"), given, why, "rename it to `path`");
        }
        keeps_some_data(findings, &state.exclude);
        return;
    }
    for (field, given) in [
        ("path", state.path.clone()),
        ("exclude", state.exclude.first().cloned()),
        ("restartEvery", state.restart_every.map(|it| it.to_string())),
    ] {
        if let Some(given) = given {
            does_not_apply(findings, state, field, &given, "Directory");
        }
    }
}

/// Reports a field of `spec.app.state` that only the `other` state type has.
fn does_not_apply(findings: &mut Findings, state: &State, field: &str, given: &str, other: &str) {
    let why = format!("it does not apply to state of type {:?}", state.kind);
    let next = format!("remove it, or choose {other}");
    findings.add(path(field), given, why, next);
}

fn path(field: &str) -> String {
    format!("spec.app.state.{field}")
}

/// Refuses a pattern that matches every file, unless a later one makes an exception.
fn keeps_some_data(findings: &mut Findings, exclude: &[String]) {
    let patterns = exclude.iter().enumerate().rev();
    for (i, pattern) in patterns.take_while(|(_, it)| !it.starts_with('!')) {
        let relative = pattern.trim_start_matches("./").trim_start_matches('/');
        if matches!(relative, "*" | "**" | "**/*") {
            findings.add(
                format!("spec.app.state.exclude[{i}]"),
                format!("{pattern:?}"),
                "excluded files are deleted at every start, and this pattern matches all of the \
                 app's data",
                "name only disposable files, such as `*.pid`",
            );
        }
    }
}

/// Whoever reaches the whole state may replace it.
fn check_private_paths(findings: &mut Findings, spec: &Spec) {
    let unordered = spec.http.unordered_paths.iter().enumerate();
    let snapshots = spec.app.state.snapshot_path.as_ref();
    for (i, path) in unordered.filter(|(_, path)| Some(*path) == snapshots) {
        let place = format!("spec.http.unorderedPaths[{i}]");
        let why = "clients must not be able to reach app.state.snapshotPath";
        findings.add(
            place,
            format!("\"{path}\""),
            why,
            "remove it from this list",
        );
    }
}

fn state(findings: &mut Findings, state: &State) {
    let durable = state.kind == StateType::Durable;
    if durable && state.applied_path.is_none() {
        let why = "a Durable app must report the last request that it applied";
        let next = "set the path that returns {\"ordinal\": N}, or choose Memory";
        findings.add(path("appliedPath"), "missing", why, next);
    }
    if durable && state.mount_path.is_none() {
        let next = "set the directory in which the app stores its data";
        findings.add(
            path("mountPath"),
            "missing",
            "a Durable app needs a volume",
            next,
        );
    }
    let stateless = state.kind == StateType::None;
    if let Some(replay) = state.replay.filter(|_| stateless) {
        let (why, next) = (
            "a stateless app is never replayed",
            "remove it, or choose Memory",
        );
        findings.add(path("replay"), format!("{replay:?}"), why, next);
    }
    for (field, given, useless, other) in [
        ("appliedPath", &state.applied_path, !durable, "Durable"),
        ("snapshotPath", &state.snapshot_path, stateless, "Memory"),
        ("mountPath", &state.mount_path, !durable, "Durable"),
    ] {
        if let Some(given) = given.as_ref().filter(|_| useless) {
            does_not_apply(findings, state, field, given, other);
        }
    }
}

fn overrides(findings: &mut Findings, spec: &Spec) {
    let mut ordinals = BTreeSet::new();
    for (i, replica) in spec.overrides.iter().enumerate() {
        let (place, ordinal) = (format!("spec.overrides[{i}].ordinal"), replica.ordinal);
        if ordinal >= spec.replica_count() {
            let last = spec.replica_count().saturating_sub(1);
            let why = format!("replicas are numbered from 0 to {last}");
            findings.add(place, ordinal, why, "use an ordinal in that range");
        } else if !ordinals.insert(ordinal) {
            let why = "this replica already has an override";
            findings.add(place, ordinal, why, "merge the two overrides");
        }
        environment(findings, &format!("spec.overrides[{i}].env"), &replica.env);
    }
}
