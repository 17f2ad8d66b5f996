//! The conditions and the behavior version, from what sidecars report at `/status`.

use byzantine_operator::action::Action;
use byzantine_operator::crd::Status;
use byzantine_operator::crd::status::{MemberState, Phase};
use byzantine_operator::observe::observed::Observed;
use byzantine_operator::plan::plan;
use byzantine_operator::render::{Subject, secret};
use byzantine_operator::shared::names;
use byzantine_operator::shared::object::Kind;
use byzantine_proof::HttpSettings;
use byzantine_status::{Cause, RequestPosition};
use serde_json::{Value, json};

use super::cluster::Inner;
use super::kubelet::{self, NAME, REPLICAS};
use super::story::Story;

#[test]
fn a_replay_shows_its_progress_in_steps() {
    let replaying = |done: u64| json!({"replay": {"done": done, "total": 1000}});
    let one = status(&unready(&[2], &replaying(410)));
    assert_eq!(one.members[2].state, MemberState::Rebuilding);
    assert_eq!(condition(&one, "Ready").0, "Serving");
    let (reason, message) = condition(&one, "Degraded");
    assert_eq!(reason, "Replaying");
    assert!(message.contains("40% done"), "{message}");
    assert_eq!(status(&unready(&[2], &replaying(499))), one);

    let all = status(&unready(&[0, 1, 2, 3], &replaying(u64::MAX)));
    assert_eq!(condition(&all, "Ready").0, "Replaying");
}

#[test]
fn a_mismatch_names_the_request_and_no_pod_is_deleted() {
    let detail = format!("POST /notes\u{1b}[2J differs{}", " and more".repeat(10_000));
    let app = json!({"replayMismatch": true, "detail": detail});
    let observed = unready(&[1, 3], &app);
    let status = status(&observed);
    for kind in ["Ready", "Degraded", "RepliesAgree"] {
        let (reason, message) = condition(&status, kind);
        assert_eq!(reason, "ReplayMismatch", "{kind}");
        assert!(message.contains("POST /notes [2J differs"), "{message}");
        assert!(
            message.ends_with("replay: Report") || kind == "Ready",
            "{message}"
        );
    }
    let actions = plan(&observed).actions;
    assert!(actions.iter().all(|action| action.kind() != Kind::Pod));
}

/// The replays of these replicas have stopped at a write.
fn stopped(mut observed: Observed, ordinals: &[u32], sequence: u64) -> Observed {
    let request = RequestPosition::new(sequence, 0);
    let detail = format!(
        "The replay of POST /explode (request {request}) got no response. If the app cannot be \
         corrected, `byz void {request}` gives up this write. Next: correct the app."
    );
    for ordinal in ordinals {
        let pod = observed
            .objects
            .get_mut(&(Kind::Pod, names::pod(NAME, *ordinal)));
        pod.unwrap().body["status"]["conditions"][0]["status"] = json!("False");
        let report = observed.reports.get_mut(ordinal).unwrap();
        report.app =
            serde_json::from_value(json!({"replayMismatch": true, "detail": detail})).unwrap();
        report.causes = Some(vec![Cause::StoppedAtWrite {
            request,
            directory: false,
        }]);
    }
    observed
}

#[test]
fn a_write_that_stops_the_replays_is_named_with_the_command_that_voids_it() {
    let observed = stopped(stopped(serving(), &[1, 2, 3], 12), &[0], 3);
    let namespace = observed.service.metadata.namespace.clone().unwrap();
    let status = status(&observed);
    for kind in ["Ready", "Stalled", "RepliesAgree"] {
        let (reason, message) = condition(&status, kind);
        assert_eq!(reason, "ReplayMismatch", "{kind}");
        assert!(message.contains("replicas 1, 2, 3 "), "{message}");
        let command = format!("or give up the write with byz void 12.0 {NAME} -n {namespace}");
        assert!(message.ends_with(&command), "{message}");
    }
    let all = json!(status).to_string();
    assert!(!all.contains("void 3.0") && !all.contains("replay: Report"));
}

#[test]
fn voiding_is_advised_only_as_far_as_it_can_work() {
    let one = status(&stopped(serving(), &[2], 12));
    assert_eq!(condition(&one, "Ready").0, "Serving");
    assert!(condition(&one, "Degraded").1.contains("request 12.0"));
    assert!(!json!(one).to_string().contains("byz void"), "{one:#?}");

    let two = status(&stopped(serving(), &[1, 2], 12));
    let (_, message) = condition(&two, "Ready");
    assert!(message.contains("once 3 replicas have"), "{message}");
}

/// These replicas have stopped at a write, and report this remedy.
fn with_remedy(observed: Observed, ordinals: &[u32], remedy: &str) -> Observed {
    let mut observed = stopped(observed, ordinals, 12);
    for ordinal in ordinals {
        let pod = (Kind::Pod, names::pod(NAME, *ordinal));
        let condition =
            &mut observed.objects.get_mut(&pod).unwrap().body["status"]["conditions"][0];
        let since = jiff::Timestamp::from_second(observed.now)
            .unwrap()
            .to_string();
        *condition = json!({"type": "Ready", "status": "False", "lastTransitionTime": since});
        let report = observed.reports.get_mut(ordinal).unwrap();
        report.directory = serde_json::from_value(json!({"points": {"remedy": remedy}})).unwrap();
    }
    observed
}

#[test]
fn the_conditions_name_the_remedy_that_keeps_the_writes() {
    let namespace = serving().service.metadata.namespace.unwrap();
    let service = format!("{NAME} -n {namespace}");
    let all = with_remedy(serving(), &[1, 2, 3], "KeptFiles");
    for (observed, kinds, command) in [
        (
            with_remedy(all, &[0], "NoCopy"),
            &["Ready", "Degraded", "Stalled", "RepliesAgree"][..],
            format!("byz recover {service} --from-files"),
        ),
        (
            with_remedy(serving(), &[2], "Snapshot"),
            &["Degraded", "Stalled", "RepliesAgree"],
            format!("byz snapshot {service}"),
        ),
    ] {
        let status = status(&observed);
        for kind in kinds {
            let (reason, message) = condition(&status, kind);
            assert_eq!(reason, "ReplayMismatch", "{kind}");
            assert_eq!(message.matches("Next: ").count(), 1, "{message}");
            assert_eq!(message.split('`').nth(1), Some(&*command), "{message}");
        }
        let all = json!(status).to_string();
        assert!(!all.contains("byz void") && !all.contains("replay: Report"));
    }
    let hopeless = status(&with_remedy(serving(), &[0, 1, 2, 3], "NoCopy"));
    assert!(condition(&hopeless, "Ready").1.contains("byz void 12.0"));
}

#[test]
fn a_rollout_waits_a_limited_time_for_a_repair_and_then_goes_on() {
    let mut story = Story::new(1);
    story.until("serving", |inner| {
        let status = inner.state.service.status.as_ref();
        status.is_some_and(|it| it.ready_replicas == REPLICAS)
    });
    story.change(|inner| {
        inner.edit(|service| {
            let resources = &mut service.spec.0.app.resources;
            resources.insert("requests".to_owned(), json!({"cpu": "10m"}));
        });
    });
    let replacing = |inner: &Inner| inner.state.service.status.as_ref()?.replacing.clone();
    story.until("one is replaced", |it| replacing(it).is_some());
    let turn = story.observe(false).status().replacing.unwrap();
    story.until("the next is due", |inner| {
        replacing(inner).is_some_and(|it| it.ordinal != turn.ordinal)
    });
    // As before the operator saw that.
    let mut healed = story.observe(false);
    healed.service.status.as_mut().unwrap().replacing = Some(turn.clone());
    let timeout = healed.service.spec.rollout.timeout.duration().unwrap();
    let timeout = i64::try_from(timeout.as_secs()).unwrap();
    let after = |remedy, seconds| {
        let mut observed = with_remedy(healed.clone(), &[turn.ordinal], remedy);
        observed.now += seconds;
        status(&observed)
    };
    let is_stalled = |it: &Status| {
        it.condition("Stalled")
            .is_some_and(|it| it.status == "True")
    };

    let waiting = after("Repair", timeout);
    assert!(!is_stalled(&waiting), "{waiting:#?}");
    assert!(condition(&waiting, "Degraded").1.contains("under way"));
    let kept = waiting.replacing.as_ref().unwrap();
    assert_eq!(
        (kept.ordinal, &kept.revision),
        (turn.ordinal, &turn.revision)
    );
    assert!(is_stalled(&after("Snapshot", timeout)));
    assert!(is_stalled(&after("Repair", timeout + 300)));

    let mut repaired = healed.clone();
    (repaired.now, repaired.service.status) = (healed.now + timeout, Some(waiting));
    assert_ne!(status(&repaired).replacing.unwrap().ordinal, turn.ordinal);
}

#[test]
fn ready_pods_whose_apps_execute_nothing_do_not_serve() {
    for (sent, cause) in [
        (Cause::Blocked, "spec.app.timeout"),
        (Cause::OnlyHttp2, "enable HTTP/1.1"),
    ] {
        let reported_by = |mut observed: Observed, ordinals: &[u32]| {
            for ordinal in ordinals {
                observed.reports.get_mut(ordinal).unwrap().causes = Some(vec![sent.clone()]);
            }
            status(&observed)
        };
        let two = reported_by(serving(), &[1, 3]);
        assert_eq!(two.phase, Some(Phase::Unavailable));
        for (kind, expected) in [
            ("Ready", "QuorumLost"),
            ("QuorumAvailable", "TooFewReplicas"),
            ("Degraded", "AppUnhealthy"),
        ] {
            let (reason, message) = condition(&two, kind);
            assert_eq!(reason, expected);
            assert!(message.contains("replicas 1, 3 "), "{message}");
            assert!(message.contains(cause), "{message}");
        }
        // One report may be false, even if it would leave no quorum.
        for observed in [serving(), unready(&[0], &json!({}))] {
            assert_eq!(reported_by(observed.clone(), &[1]), status(&observed));
        }
    }
}

#[test]
fn reported_differences_are_shown_while_the_replica_serves() {
    let mut observed = serving();
    assert_eq!(
        condition(&status(&observed), "RepliesAgree").0,
        "NoDivergence"
    );
    let app = json!({"replayDifferences": {"count": 2, "first": "GET /notes differs."}});
    observed.reports.get_mut(&1).unwrap().app = serde_json::from_value(app).unwrap();
    let status = status(&observed);
    let (reason, message) = condition(&status, "RepliesAgree");
    assert_eq!(reason, "ReplayDiffers");
    assert!(message.contains("Replica 1 reports: GET /notes differs. Next"));
    assert_eq!(condition(&status, "Degraded").0, "AllHealthy");
}

#[test]
fn a_launcher_that_gives_up_is_quoted_without_the_apps_log() {
    let log = "a secret\nbyz-launch: ptrace is not permitted\u{1b}[2J\n";
    let ended = |message: &str| json!({"terminated": {"message": message}});
    let waiting = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let ready = |state: &Value, last: &Value| {
        let mut observed = unready(&[0, 1], &json!({}));
        for ordinal in [0, 1] {
            let key = (Kind::Pod, names::pod(NAME, ordinal));
            observed.objects.get_mut(&key).unwrap().body["status"]["containerStatuses"] =
                json!([{"name": "app", "state": state, "lastState": last}]);
        }
        let status = status(&observed);
        let (reason, message) = condition(&status, "Ready");
        assert!(!message.contains("a secret"), "{message}");
        (reason.to_owned(), message.to_owned())
    };
    for (state, last) in [(&waiting, &ended(log)), (&ended(log), &json!({}))] {
        let (reason, message) = ready(state, last);
        assert_eq!(reason, "LauncherFailed");
        assert!(
            message.contains("(ptrace is not permitted [2J)"),
            "{message}"
        );
    }
    assert_eq!(ready(&waiting, &ended("a secret")).0, "AppUnhealthy");
    assert_eq!(ready(&json!({"running": {}}), &ended(log)).0, "QuorumLost");
}

#[test]
fn differing_files_of_a_directory_app_are_named() {
    let mut observed = serving();
    let conditions = status(&observed).conditions;
    assert!(conditions.iter().all(|it| it.type_ != "DirectoriesAgree"));
    let app = &mut observed.service.spec.0.app;
    app.command = vec!["/app".to_owned()];
    app.state = serde_json::from_value(json!({"type": "Directory", "path": "/data"})).unwrap();
    assert_eq!(
        condition(&status(&observed), "DirectoriesAgree").0,
        "NoDifferingFiles"
    );

    let directory = json!({"difference": {"files": vec!["data/app.log\u{1b}"; 1000]}});
    observed.reports.get_mut(&2).unwrap().directory = serde_json::from_value(directory).unwrap();
    let status = status(&observed);
    let (reason, message) = condition(&status, "DirectoriesAgree");
    assert_eq!(reason, "DirectoriesDiffer");
    assert_eq!(message.matches("data/app.log ").count(), 5, "{message}");
    assert_eq!(condition(&status, "Ready").0, "Serving");
}

#[test]
fn a_nearly_full_disk_is_reported() {
    let mut observed = serving();
    observed.reports.get_mut(&2).unwrap().causes = Some(vec![Cause::DiskFull]);
    let status = status(&observed);
    let (reason, message) = condition(&status, "Degraded");
    assert_eq!(reason, "LedgerFull");
    assert!(message.starts_with("replica 2"), "{message}");
}

#[test]
fn a_nearly_full_app_volume_is_reported() {
    let mut observed = serving();
    observed.reports.get_mut(&2).unwrap().causes = Some(vec![Cause::AppVolumeFull]);
    let status = status(&observed);
    let (reason, message) = condition(&status, "Degraded");
    assert_eq!(reason, "AppUnhealthy");
    assert!(message.starts_with("replica 2 reports"), "{message}");
}

#[test]
fn a_nearly_full_app_volume_hides_nothing_worse() {
    let mut blocked = serving();
    for ordinal in [1, 3] {
        blocked.reports.get_mut(&ordinal).unwrap().causes = Some(vec![Cause::Blocked]);
    }
    let mismatch = stopped(serving(), &[1], 12);
    let mut crashing = unready(&[1], &json!({}));
    let pod = crashing.objects.get_mut(&(Kind::Pod, names::pod(NAME, 1)));
    pod.unwrap().body["status"]["containerStatuses"] =
        json!([{"name": "app", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]);
    for (mut observed, worse) in [
        (mismatch, "ReplayMismatch"),
        (crashing, "ReplicaDown"),
        (blocked, "AppUnhealthy"),
    ] {
        let without = status(&observed);
        let (_, cause) = condition(&without, "Degraded");
        observed.reports.get_mut(&2).unwrap().causes = Some(vec![Cause::AppVolumeFull]);
        let with = status(&observed);
        let (reason, message) = condition(&with, "Degraded");
        assert_eq!(reason, worse);
        assert!(message.starts_with(cause), "{message}");
        assert!(message.contains("volume is nearly full"), "{message}");
    }
}

/// Adoption: when the status shows it.
#[test]
fn one_replica_does_not_decide_the_behavior_version() {
    let (mut observed, latest) = (serving(), byzantine_behavior::LATEST);
    for report in observed.reports.values_mut() {
        report.behavior = 2;
    }
    observed.reports.get_mut(&0).unwrap().behavior = latest;
    assert_eq!(status(&observed).behavior, Some(2));
    for ordinal in [1, 2] {
        observed.reports.get_mut(&ordinal).unwrap().behavior = latest;
    }
    assert_eq!(status(&observed).behavior, Some(latest));
}

/// A new Secret would have other randomness, and could name another behavior version.
#[test]
fn the_secret_of_a_service_with_pinned_keys_is_not_created_again() {
    let mut observed = serving();
    let secret = observed
        .objects
        .remove(&(Kind::Secret, names::secret(NAME)));
    let latest = format!("{}\n", HttpSettings::LATEST_BEHAVIOR);
    assert_eq!(secret.unwrap().body["stringData"]["behavior"], latest);
    let actions = plan(&observed).actions;
    assert!(!actions.iter().any(|it| matches!(it, Action::Conceal(_))));
}

/// Adoption: a new service needs none, whatever minimum its spec names.
#[test]
fn only_a_new_service_gets_idle_restart_points_by_default() {
    use byzantine_resource::StateType::{Directory, Memory};
    for (kind, every, behavior, recorded) in [
        (Directory, None, None, Some("50000\n")),
        (Memory, None, None, None),
        (Directory, Some(5000), None, None),
        (Directory, None, Some(2), Some("50000\n")),
    ] {
        let mut observed = Story::new(1).observe(false);
        let spec = &mut observed.service.spec.0;
        (spec.app.state.kind, spec.app.state.restart_every) = (kind, every);
        spec.http.behavior = behavior;
        let subject = Subject {
            service: &observed.service,
            settings: &observed.settings,
        };
        let secret = secret(subject).body;
        assert_eq!(secret["stringData"]["restart-at-most"].as_str(), recorded);
    }
}

fn serving() -> Observed {
    let mut story = Story::new(1);
    story.until("ready", |inner| {
        (0..REPLICAS).all(|ordinal| kubelet::is_well(inner, ordinal))
    });
    story.observe(false)
}

/// A service in which these replicas are not ready, and report this about their app.
fn unready(ordinals: &[u32], app: &Value) -> Observed {
    let mut observed = serving();
    for ordinal in ordinals {
        let key = (Kind::Pod, names::pod(NAME, *ordinal));
        let pod = observed.objects.get_mut(&key).unwrap();
        pod.body["status"]["conditions"][0]["status"] = json!("False");
        let report = observed.reports.get_mut(ordinal).unwrap();
        report.app = serde_json::from_value(app.clone()).unwrap();
    }
    observed
}

fn status(observed: &Observed) -> Status {
    plan(observed).statement.unwrap().status
}

/// Its reason and message.
fn condition<'a>(status: &'a Status, kind: &str) -> (&'a str, &'a str) {
    let mut conditions = status.conditions.iter();
    let found = conditions.find(|it| it.type_ == kind).unwrap();
    (&found.reason, &found.message)
}
