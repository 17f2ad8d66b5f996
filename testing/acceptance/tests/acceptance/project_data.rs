//! What a user does to the project, to the environment or to a replica's database changes no data.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::eventually;
use byzantine_harness::group::Group;
use byzantine_harness::installed::{copy, installed, python_packages, run};
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::{byz, repository};
use byzantine_harness::raw::exchange_raw;
use byzantine_harness::recovery::{digest, recover};
use byzantine_harness::{Call, Launch, Service, backups};
use nix::unistd::geteuid;
use serde_json::{Value, json};
use tempfile::TempDir;

const PLYVEL: &str = "plyvel==1.5.1";

const PYTHON: [&str; 2] = ["python3", "-S"];

const SIMPLE_STORES: [&str; 4] = ["delete", "wal", "file", "folder"];

#[tokio::test(flavor = "multi_thread")]
async fn a_local_run_leaves_sqlite_and_plain_files_alone() {
    let named = "delete.db, folder, wal.db, wal.db-shm, wal.db-wal, words.json\n";
    let project = Project::new(&PYTHON, &SIMPLE_STORES);
    project.survives_local_runs(false, named).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_run_leaves_data_alone_that_came_with_the_project() {
    let named = "delete.db, folder/1.txt, folder/2.txt, folder/3.txt, wal.db-shm, wal.db-wal, \
        words.json\n";
    let project = Project::new(&PYTHON, &SIMPLE_STORES);
    project.survives_local_runs(true, named).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs plyvel; `cargo xtask nightly` runs it"]
async fn a_local_run_leaves_leveldb_alone() {
    let install = |directory: &Path| python_packages(directory, &[PLYVEL]);
    let Some(environment) = installed("plyvel", PLYVEL, install) else {
        return;
    };
    let python = environment.join("bin/python");
    for (has_data, named) in [(false, "level\n"), (true, "level/")] {
        let project = Project::new(&[text(&python)], &["leveldb"]);
        project.survives_local_runs(has_data, named).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; `cargo xtask nightly` runs it"]
async fn a_local_run_leaves_postgres_alone() {
    // It refuses to run as root.
    let user = ["unshare", "--map-user=65534", "--map-group=65534"];
    let user = if geteuid().is_root() { &user[..] } else { &[] };
    for (has_data, named) in [(false, "pg\n"), (true, "pg/")] {
        let project = Project::new(&[user, &PYTHON].concat(), &["postgres"]);
        project.survives_local_runs(has_data, named).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_runs_nothing_of_a_later_checkout() {
    let project = Project::new(&PYTHON, &["delete"]);
    let steps = project.path().join("steps");
    fs::create_dir(&steps).unwrap();
    fs::write(steps.join("old"), "").unwrap();
    let mut service = project.launch().start().await;
    let client = service.following(None);
    let before = add(&mut service, "kept").await;
    client.accept_recovery(restore(&mut service).await).await;
    project.edit();
    fs::write(steps.join("new"), "").unwrap();
    service.start().await;
    assert_eq!(client.call(&Call::get("/", "a"), 0).await.json(), before);
    service.printed("the backup lacks them: steps/new\n").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_that_differs_names_the_changed_variables() {
    let project = Project::new(&PYTHON, &["delete"]);
    let launch = |path| {
        let launch = project.launch().with_variable("STEADY", "unchanged-value");
        launch.with_variable("WORDS_PATH", path)
    };
    let mut service = launch("/").start().await;
    add(&mut service, "kept").await;
    restore(&mut service).await;
    service.reconfigure(launch("/rotated-value"));
    service.spawn();
    service.printed("first run: WORDS_PATH (modified)\n").await;
    service.stop().await;
    let record = fs::read_to_string(service.data().join("base/record.json")).unwrap();
    assert!(record.contains("STEADY") && !record.contains("-value"));
    assert!(!service.console().contains("-value"));

    service.reconfigure(launch("/"));
    service.start().await;
    assert_eq!(service.console().matches("first run:").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_of_some_replicas_databases_spoils_no_snapshot() {
    const QUERY: &str = "import sqlite3
sqlite3.connect('file:wal.db?mode=ro', uri=True).execute('select * from words').fetchall()";
    // Unlike the app of the other tests, it does not read after a write.
    let project = Project::new(&PYTHON, &["wal"]);
    project.replace("        self.do_GET()\n", "        self.send_error(400)\n");
    let mut service = project.launch().start().await;
    for (word, queried) in [("two", 0..2), ("one", 3..4)] {
        post(&mut service, word).await;
        let index = |it| fs::read(service.replica_directory(it).join("app/wal.db-shm")).unwrap();
        for replica in queried {
            let (before, place) = (index(replica), service.replica_directory(replica));
            let mut query = Command::new("python3");
            run(query.args(["-c", QUERY]).current_dir(place.join("app"))).unwrap();
            assert!(index(replica) != before, "the query has left no trace");
        }
        let ran = byz(["snapshot", "--data", text(&service.data())]);
        assert_eq!(ran.code, Some(0), "{ran:#?}");
        service.kill_everything();
        service.start().await;
    }
    assert_eq!(
        read(&service, "end").await["lists"],
        json!([["two", "one"]])
    );
    assert!(!service.console().contains("-shm"));
}

/// A copy of the app `stores`.
struct Project {
    place: TempDir,
    command: Vec<String>,
    stores: usize,
}

impl Project {
    fn new(python: &[&str], stores: &[&str]) -> Self {
        let place = tempfile::tempdir().unwrap();
        let source = repository().join("testing/acceptance/apps/projects/stores");
        copy(&source, place.path()).unwrap();
        let command = [python, &["app.py"], stores].concat();
        Self {
            place,
            command: command.into_iter().map(str::to_owned).collect(),
            stores: stores.len(),
        }
    }

    /// With `has_data`, the app has run in the project before the service began, and the service is
    /// killed, so that it must replay its writes on those files.
    async fn survives_local_runs(&self, has_data: bool, named: &str) {
        let mut words = Vec::from_iter(has_data.then_some("seeded"));
        if has_data {
            self.run_alone(&words).await;
        }
        let expected = |release: &str, words: &[&str]| json!({"release": release, "steps": [], "lists": vec![words; self.stores]});
        let warning = format!("the app may have written: {named}");
        let mut service = self.launch().start().await;
        words.push("acknowledged");
        add(&mut service, "acknowledged").await;
        if has_data {
            service.kill_everything();
        }
        service.stop().await;

        self.run_alone(&["local", "tries", "only"]).await;
        service.start().await;
        assert_eq!(read(&service, "restarted").await, expected("first", &words));
        assert_eq!(service.console().matches(&warning).count(), 1);
        assert!(!service.console().contains("the project was edited"));
        words.push("later");
        add(&mut service, "later").await;
        service.stop().await;

        self.edit();
        service.reconfigure(self.launch().with_options(&["--switch"]));
        service.spawn();
        service.printed("switched:").await;
        assert_eq!(read(&service, "switched").await, expected("second", &words));
        assert_eq!(service.console().matches(&warning).count(), 2);
    }

    /// Runs the app in the project without `byz`, gives it these words, and kills it.
    async fn run_alone(&self, words: &[&str]) {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_block(1)));
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]).current_dir(self.path());
        let mut app = Group::start(command.env("PORT", address.port().to_string()));
        eventually("it listens", async || TcpStream::connect(address).ok()).await;
        for word in words {
            let length = word.len() + 2;
            let request = format!("POST / HTTP/1.0\r\ncontent-length: {length}\r\n\r\n\"{word}\"");
            let response = exchange_raw(address, request.as_bytes());
            assert!(String::from_utf8_lossy(&response).contains(word));
        }
        app.kill();
        eventually("it has ended", async || app.ended()).await;
    }

    fn launch(&self) -> Launch {
        let words: Vec<_> = self.command.iter().map(String::as_str).collect();
        let launch = Launch::command(&words).in_project(self.path());
        // The log of LevelDB names threads.
        launch.with_options(&["--state=directory", "--crash-safe", "--state-logs=LOG*"])
    }

    fn edit(&self) {
        self.replace("\"first\"", "\"second\"");
    }

    fn replace(&self, old: &str, new: &str) {
        let file = self.path().join("app.py");
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
    }

    fn path(&self) -> &Path {
        self.place.path()
    }
}

/// Returns the response's body when every app has had the write.
async fn post(service: &mut Service, word: &str) -> byzantine_harness::Acknowledged {
    let call = Call::post("/", &json!(word), word);
    let response = service.client().call(&call, 0).await;
    for replica in service.replicas() {
        caught_up(service, replica).await;
    }
    response
}

async fn add(service: &mut Service, word: &str) -> Value {
    post(service, word).await.json()
}

async fn read(service: &Service, key: &str) -> Value {
    service.client().call(&Call::get("/", key), 0).await.json()
}

/// Replaces the service's data directory by a restore of its backup, and leaves it stopped.
async fn restore(service: &mut Service) -> byzantine_proof::Digest {
    let (backup, identity) = (backups::take(service, 0).await, backups::identity());
    let policy = service.data().with_file_name("policy");
    fs::copy(service.policy_file(), &policy).unwrap();
    service.kill_everything();
    fs::remove_dir_all(service.data()).unwrap();
    let files = [
        ("--backup", &backup),
        ("--identity", &identity),
        ("--policy", &policy),
    ];
    let options = files
        .into_iter()
        .flat_map(|(option, path)| [option, text(path)]);
    let options: Vec<_> = options
        .chain(["--accept-loss", "--accept-repeated-randomness"])
        .collect();
    digest(&recover(service, &options))
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}
