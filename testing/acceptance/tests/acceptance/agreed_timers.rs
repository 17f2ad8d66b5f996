//! Timers fire between the same calls on every replica and in every replay, without an option.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use byzantine_harness::eventually::{DEADLINE, until, within};
use byzantine_harness::exchange::Http;
use byzantine_harness::group::pid;
use byzantine_harness::outcalls::{self, Payer};
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::service::Part;
use byzantine_harness::{Launch, Service};
use futures_util::future::join_all;
use nix::sys::signal::{Signal, kill};
use tempfile::NamedTempFile;
use tokio::time::sleep;

const NODE: [&str; 2] = ["node", "app.mjs"];
const THREADS: [&str; 2] = ["python3", "threads.py"];
const ASYNCIO: [&str; 2] = ["python3", "loop.py"];
const HABITS: [&str; 2] = ["python3", "habits.py"];

/// Longer than a session of these apps.
const EXPIRED: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn set_interval_runs_alike_everywhere() {
    jobs_run_alike(&NODE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn threading_timer_runs_alike_everywhere() {
    jobs_run_alike(&THREADS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn asyncio_runs_alike_everywhere() {
    jobs_run_alike(&ASYNCIO).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_executor_runs_alike_everywhere() {
    let classes = tempfile::tempdir().unwrap();
    let classes = classes.path().to_str().unwrap();
    let mut javac = Command::new("javac");
    javac.args(["-d", classes]).arg(project().join("App.java"));
    assert!(javac.status().unwrap().success());
    jobs_run_alike(&["java", "-cp", classes, "App"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_timer_is_late_among_concurrent_requests() {
    let mut service = launch(&NODE, "5").start().await;
    post(&service, "/sleep/10").await;
    for _ in 0..5 {
        for lag in join_all((0..64).map(|_| post(&service, "/lag"))).await {
            assert!(lag.parse::<u64>().unwrap() <= 5, "{lag}");
        }
    }
    assert_alike(&service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_revives_no_session() {
    let mut service = launch(&NODE, "3600000").start().await;
    let session = format!("/session/{}", post(&service, "/login").await);
    sleep(EXPIRED).await;
    assert_eq!(post(&service, &session).await, "false");
    service.stop().await;
    service.start().await;
    assert_eq!(post(&service, &session).await, "false");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_that_has_lost_the_process_of_its_timers_is_rebuilt() {
    for (state, when) in [
        ("memory", "idle"),
        ("memory", "call"),
        ("directory", "stop"),
    ] {
        let mut service = alone(launch(&NODE, "3600000").with_options(&["--state", state])).await;
        let token = post(&service, "/login").await;
        let app = service.pid(0, Part::App).unwrap();
        let watcher = std::fs::read_to_string(format!("/proc/{app}/task/{app}/children")).unwrap();
        let lose = async {
            sleep(EXPIRED / 4).await;
            kill(pid(watcher.trim().parse().unwrap()), Signal::SIGKILL).unwrap();
            sleep(EXPIRED).await;
        };
        let path = if when == "call" { "/sleep/2000" } else { "/" };
        tokio::join!(lose, post(&service, path));
        if when == "stop" {
            let snapshot = byz(["snapshot", "--data", service.data().to_str().unwrap()]);
            assert_eq!(snapshot.code, Some(0), "{snapshot:#?}");
        }
        let stored = post(&service, "/").await;
        assert!(
            stored.starts_with(&format!("1 {token}")),
            "{when}: {stored}"
        );
        service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_may_kill_its_children_and_a_helper_of_its_start() {
    let helper = "timeout -s KILL 1 node -e 'for (;;);'";
    for first in [format!("{helper} &"), format!("setsid -w {helper};")] {
        let script = format!("{first} sleep 0.5; exec node app.mjs $0");
        let mut service = alone(launch(&["sh", "-c", &script], "3600000")).await;
        let token = post(&service, "/login").await;
        post(&service, "/cancel").await;
        sleep(EXPIRED).await;
        let stored = post(&service, "/").await;
        assert!(stored.starts_with(&format!("1 {token}")), "{stored}");
        assert!(!service.logs().contains("byz-timers"), "{}", service.logs());
        service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_does_not_wait_for_an_hour_of_timers() {
    const SECONDS: u64 = 3600;
    let place = tempfile::tempdir().unwrap();
    let [library, ahead] = ["fast_clock.so", "ahead"].map(|it| place.path().join(it));
    let source = repository().join("testing/acceptance/tests/acceptance/fast_clock.c");
    let mut compiler = Command::new("cc");
    compiler
        .args(["-shared", "-fPIC", "-o"])
        .args([&library, &source]);
    assert!(compiler.status().unwrap().success());
    let launch = launch(&NODE, "1000").with_variable("LD_PRELOAD", library.to_str().unwrap());
    let mut service = alone(launch.with_variable("AHEAD", ahead.to_str().unwrap())).await;
    let (ahead, mut last) = (File::create(ahead).unwrap(), String::new());
    // The rounds of a step make each run a little late.
    for second in (0..SECONDS + SECONDS / 5).step_by(8) {
        ahead.set_len(second).unwrap();
        last = post(&service, "/").await;
    }
    assert!(runs(&last) >= SECONDS, "{last}");
    service.kill_everything();
    let began = Instant::now();
    service.spawn();
    let is_ready = async || service.is_ready(0).await.then_some(());
    within(
        Duration::from_secs(SECONDS / 4),
        "it has replayed",
        is_ready,
    )
    .await;
    println!("{} runs, replayed in {:?}", runs(&last), began.elapsed());
    assert!(runs(&post(&service, "/").await) >= runs(&last));
    assert_alike(&service).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_that_never_ends_is_named_and_stops_no_service() {
    for app in [NODE, THREADS] {
        let (launch, _manifest) = launch_with(&app, "app: {image: local, timeout: 3s}");
        let mut service = launch.start().await;
        post(&service, "/endless").await;
        for _ in 0..2 {
            sleep(Duration::from_millis(100)).await;
            assert_eq!(post(&service, "/session/none").await, "false");
            let warnings = async || {
                service
                    .status(0)
                    .await
                    .unwrap_or_default()
                    .warnings
                    .concat()
            };
            until("the timer is named", warnings, |it| it.contains("a timer")).await;
            service.kill_everything();
            service.start().await;
        }
        service.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_sleeps_for_its_real_length_also_on_an_unordered_path() {
    let spec = "app: {image: local}, http: {unorderedPaths: [/sleep/301]}";
    let (launch, _manifest) = launch_with(&ASYNCIO, spec);
    let mut service = launch.start().await;
    for path in ["/sleep/300", "/sleep/301"] {
        let began = Instant::now();
        post(&service, path).await;
        assert!(began.elapsed() >= Duration::from_millis(300), "{path}");
    }
    service.stop().await;
}

/// The bare app would have stored the end of the session long before its stop.
#[tokio::test(flavor = "multi_thread")]
async fn a_timer_that_is_due_fires_before_a_stop() {
    let launch = launch(&NODE, "3600000").with_options(&["--state", "directory"]);
    let mut service = launch.start().await;
    let token = post(&service, "/login").await;
    sleep(EXPIRED).await;
    service.stop().await;
    service.start().await;
    assert!(post(&service, "/").await.starts_with(&format!("1 {token}")));
    service.stop().await;
}

/// The app also waits for SIGTERM without a handler, and then for a timer.
#[tokio::test(flavor = "multi_thread")]
async fn a_queue_that_sleeps_between_its_items_is_saved_before_a_snapshot() {
    let launch = launch(&HABITS, "queue").with_options(&["--state", "directory"]);
    let mut service = launch.start().await;
    assert_eq!(post(&service, "/").await, "10");
    sleep(EXPIRED).await;
    let snapshot = byz(["snapshot", "--data", service.data().to_str().unwrap()]);
    assert_eq!(snapshot.code, Some(0), "{snapshot:#?}");
    assert_eq!(post(&service, "/").await, "20");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delayed_save_is_done_before_a_restart_point_that_follows_its_call_at_once() {
    let options = ["--state=directory", "--restart-every=10"];
    let mut service = launch(&HABITS, "delay")
        .with_options(&options)
        .start()
        .await;
    for number in 1..=25 {
        assert_eq!(post(&service, "/").await, (10 * number).to_string());
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_supervisor_keeps_its_worker_across_an_idle_time() {
    let mut service = launch(&HABITS, "supervisor").start().await;
    assert_eq!(post(&service, "/").await, "10");
    // The rounds of a step cover 10 s.
    sleep(Duration::from_secs(12)).await;
    assert_eq!(post(&service, "/").await, "20");
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_warm_up_ends_at_the_same_tick_everywhere() {
    let launch = launch(&HABITS, "warm-up").with_options(&["--health-path", "/"]);
    let mut service = launch.start().await;
    post(&service, "/").await;
    assert_alike(&service).await;
    service.stop().await;
}

/// The record of an outcall has a time too, at which no timer may fire in a replay.
#[tokio::test(flavor = "multi_thread")]
async fn timers_stand_during_an_outcall_and_their_own_are_refused() {
    let payer = Payer::new("Memory");
    std::fs::copy(project().join("paying.py"), payer.project().join("app.py")).unwrap();
    let mut service = payer.launch().prepare().await;
    outcalls::start(&mut service).await;
    let mut last = String::new();
    for _ in 0..8 {
        sleep(Duration::from_millis(100)).await;
        last = post(&service, "/pay").await;
    }
    assert!(last.starts_with("20") && last.contains(", 503)"), "{last}");
    assert!(!last.contains(", 20"), "{last}");
    service.kill_everything();
    outcalls::start(&mut service).await;
    let replayed = post(&service, "/pay").await;
    assert!(
        replayed.starts_with(last.trim_end_matches(']')),
        "{replayed}"
    );
    assert_alike(&service).await;
    service.stop().await;
}

#[test]
fn the_doctor_meets_an_hourly_timer_without_waiting() {
    let doctor = |job: &str| {
        let app = format!(
            "let seen = 0; setInterval(() => eval('{job}'), 3600_000); require('node:http')\
             .createServer((_, it) => it.end(String(seen))).listen(process.env.PORT, '127.0.0.1')"
        );
        let project = tempfile::tempdir().unwrap();
        let place = ["doctor", "--project", project.path().to_str().unwrap()];
        let options = ["--pause=0s", "--idle=1h", "--timeout=3s", "--output=json"];
        byz([&place[..], &options, &["--", "node", "-e", &app]].concat())
    };
    let fine = doctor("seen = Math.random()");
    assert_eq!(fine.code, Some(0), "{fine:#?}");
    let differs = doctor("seen = process.cpuUsage().user");
    assert!(differs.output.contains("agreed-timer"), "{differs:#?}");
    for (job, what) in [
        ("while (seen >= 0);", "did not end"),
        ("throw 1", "has ended"),
    ] {
        let ran = doctor(job);
        assert!(
            ran.output.contains("failing-timer") && ran.output.contains(what),
            "{ran:#?}"
        );
    }
}

#[test]
fn the_doctor_names_the_extra_runs_of_a_job_at_a_restart_point() {
    let app = "const fs = require('node:fs'); fs.appendFileSync('runs', ''); \
        setInterval(() => fs.appendFileSync('runs', '.'), 200); require('node:http').createServer(\
        (_, it) => it.setHeader('content-type', 'application/json')\
        .end(JSON.stringify({ runs: fs.statSync('runs').size }))).listen(process.env.PORT, '127.0.0.1')";
    let project = tempfile::tempdir().unwrap();
    let place = ["doctor", "--project", project.path().to_str().unwrap()];
    let options = ["--pause=200ms", "--state=directory", "--request=POST /"];
    let rest = ["--request=GET /", "--", "node", "-e", app];
    let ran = byz([&place[..], &options, &rest].concat());
    assert!(
        ran.output.contains("if a timer counts this number"),
        "{ran:#?}"
    );
    assert!(!ran.output.contains("after a login"), "{ran:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_of_go_is_named_as_the_cause() {
    let built = tempfile::tempdir().unwrap();
    let mut go = Command::new("go");
    go.args(["build", "-o"])
        .args([built.path().join("app"), project().join("ticker.go")]);
    assert!(go.env("CGO_ENABLED", "0").status().unwrap().success());
    let mut service = Launch::command(&["./app"])
        .in_project(built.path())
        .start()
        .await;
    let logs = async || {
        let request = http::Request::post(service.gateway(0)).body("".into());
        Http::default()
            .send(request.unwrap(), DEADLINE)
            .await
            .unwrap();
        service.logs()
    };
    let cause = "likely_cause=the app has a timer that fires by this machine's clock";
    until("the timer is named", logs, |it| it.contains(cause)).await;
    service.stop().await;
}

/// Three clients with idle gaps, a replica that keeps stalling, a kill, a snapshot and an audit.
async fn jobs_run_alike(app: &[&str]) {
    let launch = launch(app, "200").with_options(&["--state", "directory"]);
    let mut service = launch.start().await;
    let session = format!("/session/{}", post(&service, "/login").await);
    let client = async |first: usize| {
        for number in first..first + 45 {
            post(&service, ["/", "/login", "/sleep/3", "/"][number % 4]).await;
            if number % 15 == first {
                sleep(EXPIRED / 3).await;
            }
        }
    };
    tokio::select! {
        _ = async { tokio::join!(client(0), client(1), client(2)) } => {}
        () = stall(&service, 1) => {}
    }
    assert_eq!(post(&service, &session).await, "false");
    let before = runs(&post(&service, "/").await);
    assert!(before > 3, "{before}");
    assert_alike(&service).await;

    service.kill_everything();
    service.start().await;
    assert_eq!(post(&service, &session).await, "false");
    assert!(runs(&post(&service, "/").await) > before);
    let (data, project) = (service.data(), project());
    let [data, project] = [&data, &project].map(|it| it.to_str().unwrap());
    let snapshot = byz(["snapshot", "--data", data]);
    assert_eq!(snapshot.code, Some(0), "{snapshot:#?}");
    post(&service, "/").await;
    assert_alike(&service).await;
    service.stop().await;

    let audit = ["audit", "--replay", "--data", data, "--project", project];
    let audit = byz([&audit[..], &["--"], app, &["200"]].concat());
    assert_eq!(audit.code, Some(0), "{audit:#?}");
}

/// Stops a replica's app and its sidecar in turns, until it is dropped.
async fn stall(service: &Service, replica: u8) {
    struct Stopped(nix::unistd::Pid);
    impl Drop for Stopped {
        fn drop(&mut self) {
            kill(self.0, Signal::SIGCONT).unwrap();
        }
    }
    for part in [Part::App, Part::Sidecar].into_iter().cycle() {
        let stopped = Stopped(service.pid(replica, part).unwrap());
        kill(stopped.0, Signal::SIGSTOP).unwrap();
        sleep(Duration::from_millis(110)).await;
        drop(stopped);
        sleep(Duration::from_millis(30)).await;
    }
}

/// Waits until all replicas have executed every call, and finds none that has differed.
async fn assert_alike(service: &Service) {
    let last = service.status(0).await.unwrap().ordinal;
    for replica in service.replicas() {
        let status = async || service.status(replica).await.unwrap_or_default();
        let status = until("it has caught up", status, |it| it.ordinal >= last).await;
        assert!(status.divergences.is_empty(), "{status:#?}");
    }
    assert!(!service.logs().contains("differ"), "{}", service.logs());
}

fn project() -> PathBuf {
    repository().join("testing/acceptance/apps/projects/jobs")
}

/// `argument` is the period of the app's job in milliseconds, or its habit.
fn launch(app: &[&str], argument: &str) -> Launch {
    Launch::command(&[app, &[argument]].concat()).in_project(&project())
}

/// Starts a single replica, which no peer can outvote.
async fn alone(launch: Launch) -> Service {
    let mut service = launch.with_options(&["--faults", "0"]).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    service
}

/// With a manifest that has these lines below `spec`. It lasts as long as the returned file.
fn launch_with(app: &[&str], spec: &str) -> (Launch, NamedTempFile) {
    let manifest = NamedTempFile::new().unwrap();
    let head = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\nmetadata: {name: jobs}";
    std::fs::write(&manifest, format!("{head}\nspec: {{{spec}}}\n")).unwrap();
    let options = ["-f", manifest.path().to_str().unwrap()];
    (launch(app, "3600000").with_options(&options), manifest)
}

/// The body of a response, which must have the status 200.
async fn post(service: &Service, path: &str) -> String {
    let request = http::Request::post(format!("{}{path}", service.gateway(0)));
    let request = request.body("".into()).unwrap();
    let response = Http::default().send(request, DEADLINE).await.unwrap();
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response.text()
}

/// How many lines the app's timers have stored, according to a response.
fn runs(response: &str) -> u64 {
    response.split(' ').next().unwrap().parse().unwrap()
}
