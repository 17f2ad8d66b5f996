//! The conditions and Events that deployment tools and people read, from pods' statuses over time.

use byzantine_operator::action::{Action, Note};
use byzantine_operator::crd::Status;
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_resource::{AppRollout, Quantity};
use byzantine_status::Cause;
use byzantine_test_support::causes::{Sample, Wording, merge, samples};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::cluster::Inner;
use super::kubelet::{self, NAME, REPLICAS};
use super::story::Story;

const ALL: [u32; 4] = [0, 1, 2, 3];

const REFUSED: &str = "The app is not listening: nothing accepts connections at 127.0.0.1:8080: \
    Connection refused (os error 111). Is the app running?";

#[test]
fn a_start_and_a_rollout_raise_no_warning_and_are_current_only_when_done() {
    for seed in 0..3 {
        let (mut story, mut last) = (Story::new(seed), Status::default());
        for generation in 1..=2 {
            story.change(|inner| request_cpu(inner, generation));
            let mut is_current = false;
            while !is_current {
                story.until("reconciled", |_| true);
                let observed = story.observe(false);
                let status = observed.status();
                let warnings = notes(&last, &status).into_iter().filter(|it| it.warning);
                assert_eq!(warnings.collect::<Vec<_>>(), [], "seed {seed}");
                assert_eq!(status.condition("Stalled"), None, "seed {seed}");
                is_current = status.condition("Reconciling").is_none();
                let ready = status.condition("Ready").unwrap();
                let is_green =
                    ready.status == "True" && ready.observed_generation == Some(generation);
                assert!(is_green || !is_current, "{status:#?}");
                assert!(generation == 1 || is_green == is_current, "{status:#?}");
                last = status;
            }
            assert_eq!(last.ready_replicas, REPLICAS);
        }
        story.change(|inner| assert_eq!(inner.replacements, 4));
    }
}

#[test]
fn a_wrong_image_stalls_after_the_kubelets_retries() {
    let mut scene = Scene::new_service();
    scene.restart(&ALL, &waiting("ErrImagePull"));
    assert_eq!(scene.stall_after(5), None);
    let (reason, message) = scene.stall_after(30).unwrap();
    assert_eq!(reason, "ImagePullFailed");
    assert!(
        message.starts_with("replica 0 (and 1, 2, 3): the image v:1"),
        "{message}"
    );
    for kind in ["Ready", "QuorumAvailable", "Progressing"] {
        assert_eq!(scene.condition(kind).0, "False", "{kind}");
    }
    assert_eq!(scene.condition("Progressing").1, "Stalled");
    assert_eq!(scene.condition("Degraded").1, "ReplicaDown");
}

#[test]
fn a_crashing_app_is_quoted_by_its_last_error() {
    let read_only = "2026/01/01 [emerg] 1#1: mkdir() \"/var/lib/nginx/body\" failed (30: Read-only \
        file system)";
    let node =
        "throw err;\n^\nError: Cannot find module 'x'\n    at fail (main.js:1)\n\nNode.js v22";
    for (log, quoted, advice) in [
        (
            format!("starting\n{read_only}\n"),
            read_only,
            "writablePaths",
        ),
        (
            node.to_owned(),
            "Error: Cannot find module 'x'",
            "-c app --previous",
        ),
        (
            "a\n\x1b[2Jgood bye\n\n".to_owned(),
            "[2Jgood bye",
            "-c app --previous",
        ),
    ] {
        let mut scene = Scene::new_service();
        let mut app = waiting("CrashLoopBackOff");
        app["lastState"] = json!({"terminated": {"exitCode": 1, "message": log}});
        scene.restart(&ALL, &app);
        let (reason, message) = scene.stall_after(30).unwrap();
        assert_eq!(reason, "AppUnhealthy");
        assert!(message.contains(quoted), "{message}");
        assert!(message.contains(advice), "{message}");
        assert!(!message.contains(char::is_control), "{message}");
    }
}

#[test]
fn a_wrong_port_stalls_with_both_addresses() {
    let mut scene = Scene::new_service();
    scene.silent_apps(&["0.0.0.0:15080", "127.0.0.1:9000"]);
    assert_eq!(scene.stall_after(59), None);
    let (reason, message) = scene.stall_after(1).unwrap();
    assert_eq!(reason, "AppUnhealthy");
    let cause = "nothing listens on 127.0.0.1:8080, but the app listens on 127.0.0.1:9000";
    assert!(message.contains(cause), "{message}");
}

#[test]
fn a_slow_start_has_until_the_timeout() {
    // The last: the app has begun to listen since the sidecar's probe.
    for listening in [&["0.0.0.0:15080"][..], &["[::]:8080", "127.0.0.1:9000"]] {
        let mut scene = Scene::new_service();
        scene.silent_apps(listening);
        assert_eq!(scene.stall_after(599), None);
        assert_eq!(scene.condition("Reconciling").1, "Starting");
        assert_eq!(scene.warnings(), []);
        let (_, message) = scene.stall_after(1).unwrap();
        assert!(
            message.contains("nothing listens on 127.0.0.1:8080. Next"),
            "{message}"
        );
    }
}

#[test]
fn the_time_of_an_image_pull_does_not_count_against_the_app() {
    let mut scene = Scene::new_service();
    scene.silent_apps(&["127.0.0.1:9000"]);
    scene.restart(&ALL, &waiting("PodInitializing"));
    assert_eq!(scene.stall_after(300), None);
    let running = scene.running();
    for ordinal in ALL {
        scene.pod(ordinal)["status"]["containerStatuses"][0]["state"] = running["state"].clone();
    }
    assert_eq!(scene.stall_after(10), None);
    assert_eq!(scene.warnings(), []);
}

#[test]
fn a_long_replay_never_stalls() {
    let mut scene = Scene::new_service();
    scene.restart(&ALL, &scene.running());
    scene.report(&ALL, &json!({"replay": {"done": 1, "total": 100}}));
    assert_eq!(scene.stall_after(86_400), None);
    assert_eq!(scene.condition("Reconciling").1, "Replaying");
    assert_eq!(scene.warnings(), []);
}

#[test]
fn binding_volumes_is_part_of_a_start() {
    let mut scene = Scene::new_service();
    scene.observed.reports.clear();
    let created = scene.time();
    for ordinal in ALL {
        let message = "0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims";
        let condition = json!({"type": "PodScheduled", "status": "False", "message": message});
        scene.pod(ordinal)["metadata"]["creationTimestamp"] = json!(created);
        scene.pod(ordinal)["status"] = json!({"conditions": [condition]});
    }
    assert_eq!(scene.stall_after(20), None);
    assert_eq!(scene.warnings(), []);
    let (reason, message) = scene.stall_after(600).unwrap();
    assert_eq!(reason, "Unschedulable");
    assert!(message.contains("describe pvc"), "{message}");
}

#[test]
fn a_crashing_app_stays_stalled_between_back_offs() {
    let mut scene = Scene::new_service();
    scene.silent_apps(&[]);
    let exit = json!({"terminated": {"exitCode": 127, "startedAt": scene.time()}});
    scene.restart(&ALL, &waiting("CrashLoopBackOff"));
    scene.observed.now += 40;
    for state in [waiting("CrashLoopBackOff"), scene.running()] {
        for ordinal in ALL {
            scene.pod(ordinal)["status"]["containerStatuses"][0] = json!({
                "name": "app", "state": state["state"], "lastState": exit, "restartCount": 3,
            });
        }
        let (_, message) = scene.stall_after(1).unwrap();
        assert!(
            message.contains("exit code 127: the image lacks"),
            "{message}"
        );
    }
}

#[test]
fn a_correction_replaces_all_pods_at_once_only_if_none_ever_served() {
    for (mut scene, expected) in [(Scene::new_service(), 4), (Scene::serving(), 1)] {
        scene.restart(&ALL, &waiting("ImagePullBackOff"));
        assert!(scene.stall_after(60).is_some());
        scene.observed.service.spec.0.app.image = "v:2".to_owned();
        scene.observed.service.spec.0.rollout.app = AppRollout::Rolling;
        scene.observed.service.metadata.generation = Some(2);
        assert_eq!(scene.stall_after(1), None, "old pods stall the new spec");
        let actions = plan(&scene.observed).actions;
        let count = |kind| actions.iter().filter(|it| it.kind() == kind).count();
        assert_eq!([count(Kind::StatefulSet), count(Kind::Pod)], [expected; 2]);
        assert!(matches!(actions.last(), Some(Action::Delete { .. })));
    }
}

#[test]
fn each_held_back_change_stalls_with_its_own_event_while_the_service_is_ready() {
    let mut scene = Scene::serving();
    let original = scene.observed.service.spec.0.clone();
    scene.observed.service.spec.0.app.image = "v:2".to_owned();
    for generation in [2, 3] {
        scene.observed.service.metadata.generation = Some(generation);
        assert_eq!(scene.stall_after(1).unwrap().0, "ChangeHeldBack");
        assert_eq!(scene.warnings().len(), 1);
        assert_eq!(
            (scene.condition("Ready").0, scene.ready_generation()),
            ("True".into(), 1)
        );
        scene.observed.service.spec.0.http.max_body_bytes = 1000;
    }
    scene.observed.service.spec.0 = original;
    scene.observed.service.metadata.generation = Some(4);
    assert_eq!(scene.stall_after(1), None);
    assert_eq!(scene.ready_generation(), 4);
}

#[test]
fn a_refused_write_holds_ready_back_and_is_written_once() {
    let mut story = Story::new(1);
    story.change(|inner| request_cpu(inner, 1));
    story.until("current", is_current);
    story.change(|inner| {
        inner.refused.insert(Kind::PersistentVolumeClaim);
        inner.edit(|it| it.spec.0.storage.ledger.size = Quantity::new("64Gi"));
    });
    story.until("reconciled", |_| true);
    let first = story.observe(false).service;
    story.until("reconciled", |_| true);
    assert_eq!(story.observe(false).service, first);
    let status = first.status.unwrap();
    assert_eq!(status.condition("Stalled").unwrap().reason, "WriteRefused");
    assert_eq!(
        status.condition("Ready").unwrap().observed_generation,
        Some(1)
    );
    story.change(|inner| inner.refused.clear());
    story.until("current", is_current);
}

#[test]
fn an_invalid_spec_stalls() {
    let mut scene = Scene::serving();
    scene.observed.service.spec.0.app.port = 15080;
    assert_eq!(scene.stall_after(0).unwrap().0, "InvalidSpec");
}

/// The plan for a scene whose app has become a `Directory` app, as text.
fn directory_plan(mut observed: Observed, field: &str, value: serde_json::Value) -> String {
    let app = &mut observed.service.spec.0.app;
    let mut state = json!({"type": "Directory", "path": "/data"});
    state[field] = value;
    app.state = serde_json::from_value(state).unwrap();
    app.command = serde_json::from_value(json!(["/app"])).unwrap();
    format!("{:?}", plan(&observed))
}

#[test]
fn only_a_new_service_is_refused_for_excluding_a_write_ahead_log() {
    let new = directory_plan(Story::new(0).observe(false), "exclude", json!(["*.log"]));
    assert!(new.contains("000003.log"), "{new}");
    let existing = directory_plan(Scene::serving().observed, "exclude", json!(["*.log"]));
    assert!(!existing.contains("000003.log"), "{existing}");
}

#[test]
fn the_grace_period_is_checked_and_reaches_the_sidecars() {
    let valid = directory_plan(Story::new(0).observe(false), "stopGrace", json!("30s"));
    assert!(valid.contains("stopGrace: 30s"), "{valid}");
    let invalid = directory_plan(Story::new(0).observe(false), "stopGrace", json!("soon"));
    assert!(invalid.contains("from 100ms to 10m"), "{invalid}");
}

#[test]
fn log_files_are_checked_and_reach_the_sidecars() {
    let plan_with = |patterns| directory_plan(Story::new(0).observe(false), "logs", patterns);
    let valid = plan_with(json!(["app.log", "logs/"]));
    assert!(valid.contains(r"logs:\n  - app.log\n  - logs/"), "{valid}");
    let invalid = plan_with(json!(["../app.log"]));
    assert!(invalid.contains("inside the state directory"), "{invalid}");
}

#[test]
fn without_reports_ready_follows_the_pods() {
    let mut scene = Scene::serving();
    scene.observed.reports.remove(&0);
    scene.observed.reports.remove(&1);
    scene.stall_after(1);
    assert_eq!(scene.warnings(), []);
    scene.observed.reports.clear();
    assert_eq!(scene.stall_after(1), None);
    assert_eq!(scene.condition("Ready").0, "True");
    let quorum = scene.condition("QuorumAvailable");
    assert_eq!(quorum, ("Unknown".into(), "NoReports".into()));
}

#[test]
fn missing_reports_are_a_warning_only_once_they_last() {
    let mut scene = Scene::serving();
    let reports = scene.observed.reports.clone();
    for _ in 0..2 {
        scene.observed.reports.clear();
        scene.stall_after(100);
        scene.stall_after(29);
        assert_eq!(scene.condition("Degraded").1, "NoReports");
        scene.observed.reports = reports.clone();
        scene.stall_after(1);
    }
    assert_eq!(scene.warnings(), []);
    scene.observed.reports.clear();
    for seconds in [1, 30, 30] {
        scene.stall_after(seconds);
    }
    let warnings = scene.warnings();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].message.contains("port 15082"), "{warnings:?}");
}

#[test]
fn replicas_on_dead_nodes_are_not_presumed_well() {
    let mut scene = Scene::serving();
    scene.observed.reports.retain(|ordinal, _| *ordinal == 0);
    let survivor = scene.observed.reports.get_mut(&0).unwrap();
    survivor
        .peers
        .iter_mut()
        .for_each(|it| it.connected = false);
    scene.stall_after(1);
    assert_eq!(
        scene.condition("Ready"),
        ("False".into(), "QuorumLost".into())
    );
    assert!(!scene.warnings().is_empty());
}

#[test]
fn each_replica_that_fails_gets_a_warning() {
    let mut scene = Scene::serving();
    for ordinal in [2, 0] {
        scene.restart(&[ordinal], &waiting("CrashLoopBackOff"));
        scene.stall_after(1);
        let (warnings, named) = (scene.warnings(), format!("replica {ordinal} is Down"));
        assert!(
            warnings.iter().any(|it| it.message.contains(&named)),
            "{warnings:?}"
        );
    }
}

#[test]
fn every_unhealthy_member_has_its_own_cause() {
    let mut scene = Scene::serving();
    scene.restart(&[1, 2], &scene.running());
    let enrolment = json!({"detail": "the operator is not reachable"});
    let joining = scene.observed.reports.get_mut(&2).unwrap();
    joining.enrolment = serde_json::from_value(enrolment).unwrap();
    scene.stall_after(1);
    let members = scene.observed.status().members;
    assert!(
        members[1].message.contains("readiness probe"),
        "{members:?}"
    );
    assert!(
        members[2].message.ends_with("is not reachable"),
        "{members:?}"
    );
}

fn request_cpu(inner: &mut Inner, amount: i64) {
    inner.edit(|service| {
        let resources = &mut service.spec.0.app.resources;
        resources.insert("requests".to_owned(), json!({"cpu": format!("{amount}m")}));
    });
}

fn is_current(inner: &Inner) -> bool {
    let status = inner.state.service.status.clone().unwrap_or_default();
    let is_absent = |kind| status.condition(kind).is_none();
    (0..REPLICAS).all(|it| kubelet::is_well(inner, it))
        && is_absent("Reconciling")
        && is_absent("Stalled")
}

fn waiting(reason: &str) -> Value {
    json!({"name": "app", "image": "v:1", "state": {"waiting": {"reason": reason}}})
}

/// An observation that a test changes, and whose status follows the plans.
struct Scene {
    observed: Observed,
    notes: Vec<Note>,
}

impl Scene {
    fn serving() -> Self {
        let mut story = Story::new(1);
        story.change(|inner| {
            inner.edit(|it| it.spec.0.rollout = byzantine_resource::Rollout::default());
        });
        story.until("current", is_current);
        Self {
            observed: story.observe(false),
            notes: Vec::new(),
        }
    }

    /// Its keys are pinned, and no replica has been ready.
    fn new_service() -> Self {
        let mut scene = Self::serving();
        let status = scene.observed.service.status.as_mut().unwrap();
        status.app.revision.clear();
        status.conditions.clear();
        scene
    }

    fn time(&self) -> String {
        Timestamp::from_second(self.observed.now)
            .unwrap()
            .to_string()
    }

    fn running(&self) -> Value {
        json!({"name": "app", "state": {"running": {"startedAt": self.time()}}})
    }

    fn pod(&mut self, ordinal: u32) -> &mut Value {
        let key = (Kind::Pod, names::pod(NAME, ordinal));
        &mut self.observed.objects.get_mut(&key).unwrap().body
    }

    /// These pods have just started, and their apps have this container status.
    fn restart(&mut self, ordinals: &[u32], app: &Value) {
        let (now, running) = (self.time(), self.running());
        for ordinal in ordinals {
            self.pod(*ordinal)["status"] = json!({
                "startTime": now,
                "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": now}],
                "initContainerStatuses": [{"name": "sidecar", "state": running["state"]}],
                "containerStatuses": [app],
            });
        }
    }

    fn report(&mut self, ordinals: &[u32], app: &Value) {
        for ordinal in ordinals {
            let report = self.observed.reports.get_mut(ordinal).unwrap();
            report.app = serde_json::from_value(app.clone()).unwrap();
        }
    }

    fn silent_apps(&mut self, listening: &[&str]) {
        self.restart(&ALL, &self.running());
        self.report(&ALL, &json!({"detail": REFUSED, "listening": listening}));
        for report in self.observed.reports.values_mut() {
            report.reasons = vec![format!("the app does not answer: {REFUSED}")];
            let address = "127.0.0.1:8080".to_owned();
            report.causes = Some(vec![Cause::AppDown, Cause::NotListening { address }]);
        }
    }

    /// Reconciles after that many seconds; the reason and message of `Stalled`.
    fn stall_after(&mut self, seconds: i64) -> Option<(String, String)> {
        self.observed.now += seconds;
        let status = plan(&self.observed).statement.unwrap().status;
        self.notes.extend(notes(&self.observed.status(), &status));
        let stalled = status.condition("Stalled").cloned();
        assert!(stalled.is_none() || status.condition("Reconciling").is_none());
        self.observed.service.status = Some(status);
        stalled.map(|it| (it.reason, it.message))
    }

    /// Its status and reason.
    fn condition(&self, kind: &str) -> (String, String) {
        let found = self.observed.status().condition(kind).cloned().unwrap();
        (found.status, found.reason)
    }

    fn ready_generation(&self) -> i64 {
        let status = self.observed.status();
        status
            .condition("Ready")
            .unwrap()
            .observed_generation
            .unwrap()
    }

    /// Those since the last call.
    fn warnings(&mut self) -> Vec<Note> {
        self.notes.drain(..).filter(|it| it.warning).collect()
    }
}

/// A service in which these sidecars report a sample's cause in one wording.
fn scene_with(serving: &Observed, sample: &Sample, affected: &[u32], wording: Wording) -> Scene {
    let (observed, notes) = (serving.clone(), Vec::new());
    let mut scene = Scene { observed, notes };
    if sample.status()["ready"] == false {
        scene.restart(affected, &scene.running());
    }
    for ordinal in ALL {
        let mut sent = json!({"reasons": [], "causes": [], "app": {}});
        if affected.contains(&ordinal) {
            merge(&mut sent, &sample.status());
        }
        let sent = wording.of(sent);
        scene.report(&[ordinal], &sent["app"]);
        let report = scene.observed.reports.get_mut(&ordinal).unwrap();
        report.reasons = serde_json::from_value(sent["reasons"].clone()).unwrap();
        report.causes = serde_json::from_value(sent["causes"].clone()).unwrap();
    }
    scene
}

/// What the conditions of that service become over time.
fn conditions_with(
    serving: &Observed,
    sample: &Sample,
    affected: &[u32],
    wording: Wording,
) -> Vec<String> {
    let mut scene = scene_with(serving, sample, affected, wording);
    let after = |seconds| {
        scene.stall_after(seconds);
        let conditions = scene.observed.status().conditions.into_iter();
        conditions.map(move |it| format!("+{seconds} s: {}={} {}", it.type_, it.status, it.reason))
    };
    [0, 200, 3600].into_iter().flat_map(after).collect()
}

#[test]
fn a_replica_without_a_ready_reader_counts_as_failed() {
    let serving = Scene::new_service().observed;
    let sample = samples().into_iter().find(|it| it.kind() == "no-reader");
    let sample = sample.unwrap();
    for (affected, down, ready) in [
        (&[2][..], &[][..], "True"),
        (&[1, 2], &[], "False"),
        (&[2], &[3], "False"),
    ] {
        let mut scene = scene_with(&serving, &sample, affected, Wording::Original);
        scene.restart(down, &scene.running());
        scene.stall_after(0);
        let status = scene.observed.status();
        let is = |kind| status.condition(kind).unwrap().status.as_str();
        let found = (is("Ready"), is("Degraded"), status.faults_left);
        assert_eq!(found, (ready, "True", 0), "{affected:?} {down:?}");
        assert!(status.members[2].message.contains("no ready reader"));
    }
}

#[test]
fn the_conditions_do_not_depend_on_the_words_of_sidecars() {
    let serving = Scene::new_service().observed;
    for sample in samples() {
        for affected in [&ALL[..], &[2]] {
            let original = conditions_with(&serving, &sample, affected, Wording::Original);
            for wording in Wording::ALL {
                let reworded = conditions_with(&serving, &sample, affected, wording);
                assert_eq!(
                    reworded,
                    original,
                    "{} of {affected:?}, {wording:?}",
                    sample.kind()
                );
            }
        }
        let expected = match sample.kind() {
            "disk-full" => "+0 s: Degraded=True LedgerFull",
            "app-volume-full" | "only-http2" | "blocked" => "+0 s: Degraded=True AppUnhealthy",
            "app-down" => "+3600 s: Stalled=True AppUnhealthy",
            "not-listening" | "path-not-found" => "+200 s: Stalled=True AppUnhealthy",
            "stopped-at-write" => "+0 s: Stalled=True ReplayMismatch",
            "stray-bytes" | "unread-body" | "unannounced-close" => "+3600 s: Degraded=False",
            _ => continue,
        };
        let all = conditions_with(&serving, &sample, &ALL, Wording::Reversed);
        assert!(
            all.iter().any(|it| it.starts_with(expected)),
            "{}: {all:#?}",
            sample.kind()
        );
    }
}
