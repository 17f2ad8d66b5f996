//! A list of notes with pages that differ between replicas, and a client that remembers which notes
//! were acknowledged. SIDES has one letter for each replica.
//!
//! | Request | Effect |
//! |---|---|
//! | `POST /note` | Adds the body as a note, and responds with the number of notes. |
//! | `GET /notes` | Lists them. |
//! | `GET /show/SIDES` | Shows this replica's letter. A POST also adds its body as a note. |
//! | `POST /store/SIDES` | Stores the letter, and shows it. |
//! | `POST /hide/SIDES` | Only stores it. |
//! | `GET /stored` | Shows the stored letters. |
//!
//! | Fault | Effect |
//! |---|---|
//! | `fail` | The next write gets a 500, and changes nothing. |
//! | `refuse` | `POST /guarded`, which is otherwise like `/note`, gets a 403. |
//! | `upper` | Letters are shown in upper case. |
//! | `hold` | The app does not finish starting. |

use std::cell::RefCell;
use std::fs;
use std::path::Path;
use std::time::Duration;

use byzantine_harness::eventually::until;
use byzantine_harness::{Call, Client};
use byzantine_recovery::Order;
use byzantine_scripted::{Launch, Process, Reply, Request, Service};
use byzantine_store::orders::Orders;
use serde_json::{Value, json};
use tokio::time::sleep;

async fn sides(process: Process) -> u8 {
    if process.kind == "Memory" {
        // The file only shows the state to the test.
        fs::write(process.directory.join("state.json"), "").unwrap();
    }
    while process.has("hold") {
        sleep(Duration::from_millis(50)).await;
    }
    let handler = async |request| respond(&process, &request);
    process.serve_at_most(usize::MAX, handler).await.code()
}

fn stored(directory: &Path) -> Value {
    let bytes = fs::read(directory.join("state.json")).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

fn respond(process: &Process, request: &Request) -> Reply {
    let mut state = stored(&process.directory);
    if state.is_null() {
        state = json!({"notes": [], "stored": []});
    }
    let path = &request.path[1..];
    let (page, sides) = path.split_once('/').unwrap_or((path, ""));
    let mut side = sides.chars().nth(process.replica.into());
    if process.has("upper") {
        side = side.map(|letter| letter.to_ascii_uppercase());
    }
    let (list, value) = match (&*request.method, page) {
        ("GET", "show") => return Reply::json(200, &side),
        ("GET", _) => return Reply::json(200, &state[page]),
        _ if process.has("fail") => {
            process.faults.clear(&process.own("fail"));
            return Reply::json(500, &"the database is locked");
        }
        (_, "guarded") if process.has("refuse") => {
            return Reply::json(403, &"the token has expired");
        }
        (_, "store" | "hide") => ("stored", json!(side)),
        _ => ("notes", serde_json::from_slice(&request.body).unwrap()),
    };
    state[list].as_array_mut().unwrap().push(value);
    fs::write(process.directory.join("state.json"), state.to_string()).unwrap();
    match page {
        "show" | "store" => Reply::json(200, &side),
        "hide" => Reply::json(200, &"stored"),
        _ => Reply::json(200, &state[list].as_array().unwrap().len()),
    }
}

pub(super) struct Notes {
    pub(super) service: Service,
    /// It avoids replica 1, which tests pause.
    client: Client,
    acknowledged: RefCell<Vec<Value>>,
}

pub(super) fn memory() -> Launch {
    Launch::new("Memory", sides)
}

pub(super) fn directory() -> Launch {
    Launch::new("Directory", sides)
}

pub(super) fn crash_safe() -> Launch {
    directory().with(json!({"directory": {"crashSafe": true}}))
}

fn new_key() -> String {
    format!("key-{}", fastrand::u64(..))
}

impl Notes {
    pub(super) async fn start(launch: Launch) -> Self {
        let service = launch.with(json!({"app": {"timeout": "3s"}})).start().await;
        let gateways = [0, 2, 3].map(|replica| service.gateway(replica)).to_vec();
        Self {
            client: Client::new(gateways, service.policy()),
            service,
            acknowledged: RefCell::default(),
        }
    }

    pub(super) fn turn_on(&self, fault: &str, replicas: &[u8]) {
        for replica in replicas {
            self.service.faults.add(format!("{fault}-{replica}"));
        }
    }

    pub(super) fn turn_off(&self, fault: &str, replicas: &[u8]) {
        for replica in replicas {
            self.service.faults.clear(&format!("{fault}-{replica}"));
        }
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
        if !path.starts_with("/store/") && !path.starts_with("/hide/") {
            self.acknowledged.borrow_mut().push(json!(key));
        }
        Some(body)
    }

    /// Adds a note, which must succeed.
    pub(super) async fn write(&self) {
        assert!(self.post("/note").await.is_some(), "a note got a 502");
    }

    /// Tries once to add a note through this replica's gateway.
    pub(super) async fn write_at(&self, replica: u8) -> Option<()> {
        let key = new_key();
        let (client, call) = (
            self.service.client(),
            Call::post("/note", &json!(key), &key),
        );
        let response = client.once(&call, replica.into()).await.ok()?;
        assert_eq!(response.leaf.status, 200);
        self.acknowledged.borrow_mut().push(json!(key));
        Some(())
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

    pub(super) fn side_of_quorum(&self, sides: &str) -> Option<char> {
        let quorum = self.service.replicas().len() * 2 / 3 + 1;
        let has_quorum = |side: &char| sides.matches(*side).count() >= quorum;
        sides.chars().find(has_quorum)
    }

    /// `Null` while the replica does not respond.
    pub(super) async fn status(&self, replica: u8) -> Value {
        let page = self.service.page(replica, "/status").await;
        page.map_or(Value::Null, |page| {
            serde_json::from_slice(&page.body).unwrap()
        })
    }

    /// Orders a snapshot, and waits until replica 0 has one. Where files differ, none is certified.
    pub(super) async fn request_snapshot(&self) {
        let directory = async || self.status(0).await["directory"].take();
        let last = directory().await["points"]["lastCall"].as_u64().unwrap();
        for replica in self.service.replicas() {
            order_snapshot(&self.service, replica, last);
        }
        let taken = async || directory().await["snapshotOrdinal"].as_u64();
        until("a snapshot is taken", taken, |taken| *taken >= Some(last)).await;
    }

    fn file(&self, replica: u8) -> Value {
        stored(&self.service.replica_directory(replica).join("app"))
    }

    pub(super) fn files_if_equal(&self) -> Option<Value> {
        let files = self.service.replicas().map(|replica| self.file(replica));
        let mut files: Vec<_> = files.collect();
        files.dedup();
        files
            .pop()
            .filter(|file| files.is_empty() && !file.is_null())
    }

    /// Each acknowledged note is listed once, and every replica is ready and has those notes.
    pub(super) async fn are_whole(&self) {
        let listed = self.get("/notes").await.expect("the notes are certified");
        for note in self.acknowledged.borrow().iter() {
            let same = listed
                .as_array()
                .unwrap()
                .iter()
                .filter(|other| *other == note);
            assert_eq!(same.count(), 1, "{note} in {listed}");
        }
        for replica in self.service.replicas() {
            let seen = async || (self.file(replica), self.service.is_ready(replica).await);
            let is_whole = |(file, is_ready): &(Value, bool)| file["notes"] == listed && *is_ready;
            until("it is ready with all notes", seen, is_whole).await;
        }
    }
}

/// What `byz snapshot` does at one replica.
fn order_snapshot(service: &Service, replica: u8, covering: u64) {
    let data = service.replica_directory(replica).join("ledger");
    Orders::of(&data).give(Order::Snapshot(covering)).unwrap();
}
