//! A service of `apps/sides.py`, and a client that remembers which notes were acknowledged.

use std::fs;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::exchange::Http;
use byzantine_harness::machine::Machine;
use byzantine_harness::programs::repository;
use byzantine_harness::{Call, Client, Launch, Service};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(super) struct Notes {
    pub(super) service: Service,
    launch: Launch,
    /// Of the first policy. It avoids replica 1, which tests pause.
    client: Client,
    faults: TempDir,
    acknowledged: Mutex<Vec<Value>>,
}

pub(super) fn directory() -> Value {
    json!({"app": {"state": {"type": "Directory", "path": "/data"}}})
}

pub(super) fn with_readers() -> Value {
    let mut spec = directory();
    spec["app"]["state"]["crashSafe"] = json!(true);
    spec["app"]["readers"] = json!(1);
    spec
}

fn new_key() -> String {
    format!("key-{}", fastrand::u64(..))
}

impl Notes {
    pub(super) async fn start(spec: Value) -> Self {
        Self::start_on(spec, None).await
    }

    pub(super) async fn start_on(spec: Value, machine: Option<&Machine>) -> Self {
        Self::of_version(spec, machine, byzantine_behavior::LATEST).await
    }

    /// Adoption: a service can begin with an earlier version.
    pub(super) async fn of_version(
        mut spec: Value,
        machine: Option<&Machine>,
        version: u32,
    ) -> Self {
        spec["app"]["image"] = json!("notes");
        spec["app"]["command"] = json!(["python3"]);
        // A replica that a busy machine delays still counts.
        spec["app"]["timeout"] = json!("30s");
        let manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "notes"},
            "spec": spec,
        });
        let faults = tempfile::tempdir().unwrap();
        let file = faults.path().join("service.yaml");
        fs::write(&file, manifest.to_string()).unwrap();
        let app = repository().join("testing/acceptance/apps/sides.py");
        let [app, file, directory] = [&*app, &*file, faults.path()].map(|it| it.to_str().unwrap());
        let mut launch = Launch::command(&["python3", "-S", app, "{data}", directory])
            .sharing(faults.path())
            .with_options(&["--no-project", "-f", file])
            .of_version(version);
        if let Some(machine) = machine {
            launch = launch.on(machine);
        }
        let service = launch.clone().start().await;
        let gateways = [0, 2, 3].map(|it| service.gateway(it)).to_vec();
        Self {
            client: Client::new(gateways, service.policy()).following(),
            service,
            launch,
            faults,
            acknowledged: Mutex::default(),
        }
    }

    /// Starts the stopped service with more options, and waits for no replica.
    pub(super) fn start_with(&mut self, options: &[&str]) {
        let launch = self.launch.clone().with_options(options);
        self.service.reconfigure(launch);
        self.service.spawn();
    }

    pub(super) fn turn_on(&self, fault: &str, replicas: &[u8]) {
        for replica in replicas {
            fs::write(self.switch(fault, *replica), "").unwrap();
        }
    }

    pub(super) fn turn_off(&self, fault: &str, replicas: &[u8]) {
        for replica in replicas {
            fs::remove_file(self.switch(fault, *replica)).unwrap();
        }
    }

    fn switch(&self, fault: &str, replica: u8) -> PathBuf {
        self.faults.path().join(format!("{fault}-{replica}"))
    }

    /// The body of a certified 200, or none for a certified 502.
    async fn send(&self, call: &Call) -> Option<Value> {
        let response = self.client.call(call, 0).await;
        let body = response.json();
        assert!([200, 502].contains(&response.status()), "{call:?}: {body}");
        (response.status() == 200).then_some(body)
    }

    pub(super) async fn get(&self, path: &str) -> Option<Value> {
        self.send(&Call::get(path, new_key())).await
    }

    pub(super) async fn post(&self, path: &str) -> Option<Value> {
        let key = new_key();
        let body = self.send(&Call::post(path, &json!(key), &key)).await?;
        self.acknowledged.lock().unwrap().push(json!(key));
        Some(body)
    }

    /// Adds a note, which must succeed.
    pub(super) async fn write(&self) {
        assert!(self.post("/note").await.is_some(), "a note got a 502");
    }

    /// The side that is certified.
    pub(super) async fn show(&self, method: &str, sides: &str) -> Option<char> {
        let path = format!("/show/{sides}");
        let side = match method {
            "GET" => self.get(&path).await?,
            _ => self.post(&path).await?,
        };
        Some(side.as_str().unwrap().parse().unwrap())
    }

    /// Only the side of a quorum may be certified. Once more than f replicas have differed, even
    /// that gets a 502 if one of the quorum is slow.
    pub(super) async fn dispute(&self, method: &str, sides: &str) {
        let shown = self.show(method, sides).await;
        let is_right = shown.is_none() || shown == self.side_of_quorum(sides);
        assert!(is_right, "{method} {sides}: {shown:?}");
    }

    fn side_of_quorum(&self, sides: &str) -> Option<char> {
        let quorum = self.service.replicas().len() * 2 / 3 + 1;
        let has_quorum = |side: &char| sides.matches(*side).count() >= quorum;
        sides.chars().find(has_quorum)
    }

    /// `Null` while the replica does not respond.
    pub(super) async fn status(&self, replica: u8) -> Value {
        let url = format!("{}/status", self.service.administration(replica));
        let page = Http::default()
            .get(&url, Duration::from_secs(10))
            .await
            .ok();
        let status = page.and_then(|it| serde_json::from_slice(&it.body).ok());
        status.unwrap_or_default()
    }

    pub(super) async fn has_replayed(&self, replica: u8) {
        let calls = async || self.status(replica).await["past"]["replayedCalls"].as_u64();
        until("it replays", calls, |it| *it > Some(0)).await;
    }

    fn file(&self, replica: u8) -> Value {
        let file = self.service.replica_directory(replica);
        let bytes = fs::read(file.join("app/state.json")).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    fn files(&self) -> Vec<Value> {
        self.service.replicas().map(|it| self.file(it)).collect()
    }

    fn files_if_equal(&self) -> Option<Value> {
        let mut files = self.files();
        files.dedup();
        files.pop().filter(|it| files.is_empty() && !it.is_null())
    }

    /// What all apps have stored, once that is the same.
    pub(super) async fn equal_files(&self) -> Value {
        eventually("all files are equal", async || self.files_if_equal()).await
    }

    /// Each acknowledged note is listed once, and every replica is ready and has those notes.
    pub(super) async fn are_whole(&self) {
        let listed = self.get("/notes").await.expect("the notes are certified");
        for note in self.acknowledged.lock().unwrap().iter() {
            let same = listed.as_array().unwrap().iter().filter(|it| *it == note);
            assert_eq!(same.count(), 1, "{note} in {listed}");
        }
        for replica in self.service.replicas() {
            let seen = async || (self.file(replica), self.status(replica).await);
            let is_whole = |it: &(Value, Value)| it.0["notes"] == listed && it.1["ready"] == true;
            until("it is ready with all notes", seen, is_whole).await;
        }
    }
}
