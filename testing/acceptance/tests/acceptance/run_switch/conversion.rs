//! A `Memory` service becomes a `Directory` service, and changes its restart rule and its secret.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use byzantine_harness::client::Refusal;
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::exchange::Http;
use byzantine_harness::installed::{copy, installed_app};
use byzantine_harness::machine::Machine;
use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::reconfigure::{all_in, configuration};
use byzantine_harness::volume::Volume;
use byzantine_harness::{Call, Launch, Service};
use serde_json::{Value, json};

use super::{add_note, edit, notes};

const IN_FILE: &str = "python3 -S tickets.py --file tickets";
const CONVERT: &str = "--state directory --restart-every 10 --compare-path /tickets --switch";

const COUNTER: &str = "

VISITS = []


def visits(request):
    if request.method == 'POST':
        VISITS.append(1)
    return JsonResponse({'visits': len(VISITS)})
";

/// The shortest `keyRetention`, before which no body is pruned, and some time more.
const KEPT: Duration = Duration::from_secs(65);

/// More than the default `keepBodies`, in seconds.
const TWO_DAYS: i64 = 2 * 86_400;

/// The tickets come from a generator that is seeded at each start, so a restart point in the wrong
/// place fails a replay.
#[tokio::test(flavor = "multi_thread")]
async fn a_conversion_repeats_the_history_without_restarts_and_can_be_audited() {
    let project = tempfile::tempdir().unwrap();
    let project = project.path();
    let source = repository().join("testing/acceptance/apps/tickets.py");
    fs::copy(source, project.join("tickets.py")).unwrap();
    let launch = |options: &str, command: &str| {
        let launch = Launch::command(&words(command)).in_project(project);
        launch.with_options(&words(&format!("--faults 0 {options}")))
    };
    let mut service = launch("", IN_FILE).prepare().await;
    service.expect_replicas(1);
    service.start().await;
    let mut issued = issue(&service, 0..23).await;
    for (command, told) in [
        ("python3 -S tickets.py", "has written nothing"),
        ("python3 -S tickets.py --pid-file pid", "another response"),
    ] {
        let why = rerun(&mut service, launch(CONVERT, command), "keeps serving").await;
        assert!(why.contains(told), "{why}");
    }
    rerun(&mut service, launch(CONVERT, IN_FILE), "switched: ").await;
    let converted = label(&service).await;
    issued.extend(issue(&service, 23..24).await);
    assert_eq!(newest_snapshot(&service).await, 23);
    issued.extend(issue(&service, 24..35).await);
    assert_eq!(newest_snapshot(&service).await, 33);

    let rotation = "--restart-every 12 --restart-at-most 14 --secret-generation 1 --switch";
    let why = rerun(&mut service, launch(rotation, IN_FILE), "keeps serving").await;
    assert!(why.contains("way back to Memory"), "{why}");
    let confirmed = format!("{rotation} --confirm-conversion {converted}");
    rerun(&mut service, launch(&confirmed, IN_FILE), "switched: ").await;
    let rotated = label(&service).await;
    assert!(rotated.contains(".g1e0.dir-12-14-s"), "{rotated}");
    rerun(&mut service, launch("", IN_FILE), "ready: ").await;
    issued.extend(issue(&service, 35..62).await);
    // The first stop after call 35 has ordered a request for a point.
    assert_eq!(newest_snapshot(&service).await, 50);
    // The point of this stop lies just before the pause.
    let again = launch("--secret-generation 2 --switch", IN_FILE);
    rerun(&mut service, again, "switched: ").await;
    let last = label(&service).await;
    issued.extend(issue(&service, 62..64).await);
    let all = service
        .client()
        .call(&Call::get("/tickets", "all"), 0)
        .await;
    let issued: Vec<_> = issued.iter().map(|it| json!({"id": it})).collect();
    assert_eq!(all.json(), json!(issued));
    service.stop().await;
    assert_audited(&service, project, [&converted, &rotated, &last]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn django_is_converted_and_keeps_its_history_until_that_is_confirmed() {
    let Some(installation) = installed_app("django") else {
        return;
    };
    let project = tempfile::tempdir().unwrap();
    let django = Django::new(project.path(), &installation);
    let mut service = django.launch("Memory", "", "").start().await;
    let (policy, began) = (service.policy(), Instant::now());
    write(&service, "memory", 12).await;
    let visit = Call::post("/visits", &Value::Null, "visit");
    service.client().call(&visit, 0).await;
    let rows = notes(&service, "memory").await;

    let with_counter = django.launch("Directory", "", "--compare-path /visits");
    let why = rerun(&mut service, with_counter, "keeps serving").await;
    assert!(why.contains("GET /visits"), "{why}");
    // The trial passes, and two replicas fail in the pause.
    let uneven = "[ $BYZANTINE_REPLICA -gt 1 ] || export SALT=other;";
    let uneven = django.launch("Directory", uneven, "");
    let why = rerun(&mut service, uneven, "keeps serving").await;
    assert!(why.contains("the trial passed"), "{why}");
    all_in(&mut service, 2, 0).await;
    assert_eq!(notes(&service, "aborted").await, rows);

    let directory = || django.launch("Directory", "", "");
    rerun(&mut service, directory(), "switched: ").await;
    assert_eq!(notes(&service, "converted").await, rows);
    assert_eq!(service.policy(), policy);
    write(&service, "directory", 35).await;
    tokio::time::sleep(KEPT.saturating_sub(began.elapsed())).await;
    write(&service, "later", 35).await;
    for replica in service.replicas() {
        let status = service.status(replica).await.unwrap();
        assert!(status.past.first_bodies <= 1, "{:?}", status.past);
        assert!(status.past.trouble.unwrap().contains("is not confirmed"));
        assert!(status.directory.unwrap().certified_ordinal > Some(60));
    }

    let rows = notes(&service, "before-back").await;
    rerun(&mut service, django.launch("Memory", "", ""), "switched: ").await;
    assert_eq!(notes(&service, "back").await, rows);
    rerun(&mut service, directory(), "switched: ").await;
    let confirmation = format!("--confirm-conversion {}", label(&service).await);
    let confirming = django.launch("Directory", "", &confirmation);
    rerun(&mut service, confirming, "ready: ").await;
    rerun(&mut service, directory(), "ready: ").await;
    write(&service, "confirmed", 45).await;
    let past = async || service.status(0).await.unwrap().past;
    let past = until("pruning", past, |it| it.first_bodies > 1).await;
    assert_eq!(past.trouble, None);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_replica_that_is_refilled_after_a_confirmed_conversion_prunes_without_a_restart() {
    let [project, clocks] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut machine = Machine::preloaded(clocks.path());
    let tickets = tickets_on(&machine, project.path());
    let launch = |options: &str| tickets.clone().with_options(&words(options));
    let mut service = launch("").start().await;
    issue(&service, 0..5).await;
    rerun(&mut service, launch(CONVERT), "switched: ").await;
    let confirmation = format!("--confirm-conversion {}", label(&service).await);
    rerun(&mut service, launch(&confirmation), "ready: ").await;
    let mut issued = 5;
    prune_all(&mut service, &mut machine, &mut issued).await;

    service.stop().await;
    let ledger = service.replica_directory(3).join("ledger");
    fs::remove_dir_all(&ledger).unwrap();
    fs::create_dir(&ledger).unwrap();
    rerun(&mut service, launch(""), "ready: ").await;
    assert!(!ledger.join("confirmed-conversion").exists());
    prune_all(&mut service, &mut machine, &mut issued).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn a_conversion_on_full_disks_reaches_its_first_restart_point_and_prunes_once_confirmed() {
    if MOUNTS.ran_test() {
        return;
    }
    let [project, clocks] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut machine = Machine::preloaded(clocks.path());
    let tickets = tickets_on(&machine, project.path()).with_options(&["--history", "bounded"]);
    let launch = |options: &str| tickets.clone().with_options(&words(options));
    let mut service = launch("").start().await;
    issue(&service, 0..23).await;
    service.stop().await;
    let ledgers = (0..4).map(|it| service.replica_directory(it).join("ledger"));
    let volumes: Vec<_> = ledgers.map(|it| Volume::mount(&it, 100).unwrap()).collect();
    for volume in &volumes {
        volume.leave_free(30).unwrap();
    }
    rerun(&mut service, launch(CONVERT), "switched: ").await;

    machine.advance(TWO_DAYS);
    issue(&service, 23..24).await;
    for replica in service.replicas() {
        eventually("the first snapshot is certified", async || {
            let directory = service.status(replica).await?.directory?;
            (directory.certified_ordinal == Some(23)).then_some(())
        })
        .await;
    }
    rerun(&mut service, launch(""), "ready: ").await;
    let further = Call::post("/tickets", &json!({}), "further");
    let refusal = service.client().once(&further, 0).await.err();
    assert_eq!(refusal, Some(Refusal::Problem(503)));
    assert!(service.status(0).await.unwrap().past.first_bodies <= 1);
    assert_eq!(pruning_obstacle(&service).await, "AwaitingSwitch");

    let confirmation = format!("--confirm-conversion {}", label(&service).await);
    rerun(&mut service, launch(&confirmation), "ready: ").await;
    for replica in service.replicas() {
        let past = async || service.status(replica).await.unwrap().past;
        until("pruning", past, |it| it.first_bodies > 23).await;
    }
    assert_ne!(pruning_obstacle(&service).await, "AwaitingSwitch");
    service.stop().await;
}

async fn pruning_obstacle(service: &Service) -> Value {
    let url = format!("{}/status", service.administration(0));
    let page = Http::default().get(&url, Duration::from_secs(30)).await;
    let status: Value = serde_json::from_slice(&page.unwrap().body).unwrap();
    status["ledger"]["notPruning"]["reason"].clone()
}

/// The app that keeps its tickets in a file.
fn tickets_on(machine: &Machine, project: &Path) -> Launch {
    let source = repository().join("testing/acceptance/apps/tickets.py");
    fs::copy(source, project.join("tickets.py")).unwrap();
    let launch = Launch::command(&words(IN_FILE));
    launch.in_project(project).on(machine)
}

/// Issues a ticket, lets two days pass, and issues more until every replica has pruned that one.
async fn prune_all(service: &mut Service, machine: &mut Machine, issued: &mut usize) {
    let mut issue_more = async |service: &Service, count: usize| {
        issue(service, *issued..*issued + count).await;
        *issued += count;
    };
    issue_more(service, 1).await;
    // A replica that lags could lose these bodies by state transfer instead.
    caught_up(service, 3).await;
    let last = service.status(3).await.unwrap().settled_sequence;
    machine.advance(TWO_DAYS);
    for replica in service.replicas() {
        eventually("bodies are pruned", async || {
            issue_more(service, 10).await;
            let past = service.status(replica).await?.past;
            (past.first_bodies > last).then_some(())
        })
        .await;
    }
}

/// The Django project, with a fixed key as in a real one, and a counter in memory.
struct Django<'a> {
    project: &'a Path,
    script: String,
}

impl<'a> Django<'a> {
    fn new(project: &'a Path, installation: &Path) -> Self {
        let source = repository().join("testing/acceptance/apps/django");
        copy(&source, project).unwrap();
        let settings = project.join("pages/settings.py");
        let key = "= __import__('os').environ.get('SALT', 'fixed')";
        edit(&settings, "= get_random_secret_key()", key);
        let route = "path(\"visits\", views.visits),\n]";
        edit(&project.join("pages/urls.py"), "]", route);
        let views = project.join("notes/views.py");
        fs::write(&views, fs::read_to_string(&views).unwrap() + COUNTER).unwrap();
        let script = format!(
            "{0}/python manage.py migrate && exec {0}/gunicorn --bind 127.0.0.1:$PORT pages.wsgi",
            installation.join("bin").display()
        );
        Self { project, script }
    }

    /// `prelude` runs before the app.
    fn launch(&self, state: &str, prelude: &str, options: &str) -> Launch {
        let state = match state {
            "Memory" => json!({}),
            _ => json!({"type": state, "path": "/data", "restartEvery": 10}),
        };
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "django"},
            "spec": {
                "app": {"image": "django", "state": state},
                "rollout": {"replay": true, "comparePaths": ["/notes"]},
                "http": {"keyRetention": "1m"},
                "consensus": {"checkpointInterval": 8},
                "storage": {"ledger": {"keepBodies": "1m"}},
            },
        });
        let file = self.project.join("django.json");
        fs::write(&file, manifest.to_string()).unwrap();
        let launch = Launch::command(&["sh", "-c", &format!("{prelude}{}", self.script)]);
        let launch = launch.with_options(&["-f", "django.json", "--switch"]);
        launch
            .with_options(&words(options))
            .in_project(self.project)
    }
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

/// Starts `byz run` again, and returns what it prints up to the `outcome`.
async fn rerun(service: &mut Service, launch: Launch, outcome: &str) -> String {
    service.stop().await;
    let before = service.console().len();
    service.reconfigure(launch);
    service.spawn();
    let console = async || service.console()[before..].to_owned();
    let ends = ["switched: ", "keeps serving", outcome];
    let printed = until(outcome, console, |it| {
        ends.iter().any(|end| it.contains(end))
    })
    .await;
    assert!(printed.contains(outcome), "{printed}");
    for replica in service.replicas() {
        service.ready(replica).await;
    }
    printed
}

async fn issue(service: &Service, numbers: std::ops::Range<usize>) -> Vec<Value> {
    let mut issued = Vec::new();
    for number in numbers {
        let call = Call::post("/tickets", &json!({}), format!("ticket-{number}"));
        let answer = service.client().call(&call, 0).await;
        assert_eq!(answer.status(), 201);
        issued.push(answer.json());
    }
    issued
}

async fn write(service: &Service, name: &str, count: usize) {
    for number in 0..count {
        add_note(service, &format!("{name}-{number}")).await;
    }
}

/// `byz run` reads the end of a pause from the disk, before the sidecar reports it.
async fn label(service: &Service) -> String {
    let resumed = configuration(service, 0, |it| it.paused_for.is_none());
    resumed.await.app
}

async fn newest_snapshot(service: &Service) -> u64 {
    let directory = service.status(0).await.unwrap().directory.unwrap();
    directory.snapshot_ordinal.unwrap()
}

fn assert_audited(service: &Service, project: &Path, labels: [&str; 3]) {
    let (data, versions) = (service.data(), labels.map(|it| format!("{it}={IN_FILE}")));
    let [data, project] = [data.as_path(), project].map(|it| it.to_str().unwrap());
    let mut arguments = vec!["audit", "--replay", "--data", data, "--project", project];
    arguments.extend(versions.iter().flat_map(|it| ["--app-version", it]));
    arguments.push("--");
    let ran = byz([arguments, words(IN_FILE)].concat());
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    assert!(ran.output.contains("65 responses"), "{}", ran.output);
}
