//! The pause of a switch is a restart point of a `Directory` app. The tests play the orchestrator.
//!
//! The app appends a line to the file `orders` for each `POST /order`, and responds with the number of
//! orders that its process has got. `POST /own` stores and shows the replica's number. `GET /` counts
//! the lines.
//!
//! | Fault | Effect |
//! |---|---|
//! | `rotated` | Orders get the same response and are dropped, so a replay loses them unnoticed. |
//! | `log` | Each order also writes a file that differs between replicas. |
//! | `timer` | At SIGTERM, `orders` gets another modification time on each replica. |
//! | `deep` | At SIGTERM, the app makes directories that are too deep for a snapshot. |
//! | `broken` | The app deletes `orders` at its start, and exits. |

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime};

use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_proof::{Change, Configuration, Digest, Handover, INITIAL_VERSION, Switch};
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use byzantine_store::configurations::Configurations;
use serde_json::{Value, json};

const ALL: [u8; 4] = [0, 1, 2, 3];

/// Far longer than any test waits, so no pause ends by its timeout.
const MAX_PAUSE_MS: u64 = 3_600_000;

fn append(file: &Path, line: &str) {
    let opened = File::options().create(true).append(true).open(file);
    writeln!(opened.unwrap(), "{line}").unwrap();
}

async fn shop(process: Process) -> u8 {
    let (orders, received) = (process.directory.join("orders"), Cell::new(0));
    if process.has("broken") {
        fs::remove_file(&orders).unwrap();
        return 1;
    }
    append(&process.directory.join("starts"), "started");
    let handler = async |request: Request| match &*request.path {
        "/order" => {
            if !process.has("rotated") {
                append(&orders, "order");
            }
            if process.has("log") {
                append(&process.directory.join("access"), &process.own("served by"));
            }
            received.set(received.get() + 1);
            Reply::json(200, &received.get())
        }
        "/own" => {
            append(&process.directory.join("own"), &process.own("replica"));
            Reply::json(200, &process.replica)
        }
        _ => {
            let text = fs::read_to_string(&orders).unwrap_or_default();
            Reply::json(200, &text.lines().count())
        }
    };
    let end = process.serve(handler).await;
    if process.has("timer") {
        let since = Duration::from_secs(1_790_000_000 + u64::from(process.replica));
        let file = File::options().append(true).open(&orders).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH + since).unwrap();
    }
    if process.has("deep") {
        fs::create_dir_all(process.directory.join("d/".repeat(1500))).unwrap();
    }
    end.code()
}

fn pause_for(version: &str) -> Change {
    Change::Pause(Switch {
        version: version.to_owned(),
        handover: Handover::Snapshot,
        max_pause_ms: MAX_PAUSE_MS,
    })
}

struct Shop(Service);

impl Shop {
    /// A service with two orders, and these faults from its start on.
    async fn open(faults: &[&str]) -> Self {
        Self::launch(Launch::new("Directory", shop), faults).await
    }

    async fn launch(launch: Launch, faults: &[&str]) -> Self {
        let mut shop = Self(launch.prepare());
        for fault in faults {
            shop.0.faults.add(*fault);
        }
        shop.0.start().await;
        assert_eq!([shop.order().await, shop.order().await], [1, 2]);
        shop.have_orders(2).await;
        shop
    }

    async fn post(&self, path: &str) -> (u16, Value) {
        let call = Call::post(path, &json!({}), format!("key-{}", fastrand::u64(..)));
        let response = self.0.client().call(&call, 0).await;
        (response.status(), response.json())
    }

    async fn order(&self) -> Value {
        let (status, body) = self.post("/order").await;
        assert_eq!(status, 200, "{body}");
        body
    }

    /// The service certifies so many orders, and each replica is ready and has them.
    async fn have_orders(&self, count: usize) {
        let call = Call::get("/", format!("key-{}", fastrand::u64(..)));
        assert_eq!(self.0.client().call(&call, 0).await.json(), count);
        for replica in ALL {
            let file = self.0.replica_directory(replica).join("app/orders");
            let lines = || {
                fs::read_to_string(&file)
                    .unwrap_or_default()
                    .lines()
                    .count()
            };
            let seen = async || (self.0.is_ready(replica).await, lines());
            until("it has the orders", seen, |seen| *seen == (true, count)).await;
        }
    }

    /// A part of a replica's status, once it is there.
    async fn said(&self, replica: u8, pointer: &str) -> Value {
        eventually(pointer, async || {
            let page = self.0.page(replica, "/status").await?;
            let status: Value = serde_json::from_slice(&page.body).unwrap();
            status.pointer(pointer).cloned()
        })
        .await
    }

    async fn replayed(&self) -> Vec<Value> {
        let mut counts = Vec::new();
        for replica in ALL {
            counts.push(self.said(replica, "/past/replayedCalls").await);
        }
        counts
    }

    async fn configuration(&self, replica: u8) -> Option<Configuration> {
        let page = self.0.page(replica, "/configuration").await?;
        Configuration::parse(&page.text()).ok()
    }

    /// Waits until these replicas are in a configuration, and returns it.
    async fn reached(&self, number: u64, replicas: &[u8]) -> Configuration {
        let mut last = None;
        for replica in replicas {
            let seen = async || self.configuration(*replica).await;
            let is_it = |seen: &Option<Configuration>| {
                seen.as_ref().map(Configuration::number) == Some(number)
            };
            last = until("it is reconfigured", seen, is_it).await;
        }
        last.unwrap()
    }

    async fn approve(&self, change: Change, replicas: &[u8]) -> Configuration {
        let current = self.configuration(0).await.unwrap();
        let next = current.successor(change).unwrap();
        for replica in replicas {
            self.configurations(*replica).approve(&next).unwrap();
        }
        next
    }

    async fn begin_pause(&self, version: &str, replicas: &[u8]) -> Configuration {
        self.approve(pause_for(version), replicas).await
    }

    /// Proposes a version, and lets replica 3 try it.
    async fn begin_trial(&mut self, version: &str) {
        let current = self.configuration(0).await.unwrap();
        let next = current.successor(pause_for(version)).unwrap();
        for replica in ALL {
            self.configurations(replica).propose(&next).unwrap();
        }
        self.handed_over(3).await;
        self.restart_spare_as(version).await;
        let phase = async || self.said(3, "/appVersion/phase").await;
        until("the trial passes", phase, |phase| phase == "Passed").await;
    }

    async fn refuse_trial(&mut self) {
        for replica in ALL {
            self.configurations(replica).withdraw().unwrap();
        }
        self.restart_spare_as(INITIAL_VERSION).await;
    }

    async fn restart_spare_as(&mut self, version: &str) {
        self.0.stop_replicas([3]).await;
        self.0.reconfigure(json!({"app": {"version": version}}));
        self.0.spawn_replica(3);
    }

    fn configurations(&self, replica: u8) -> Configurations {
        Configurations::new(&self.0.replica_directory(replica).join("keys"))
    }

    /// Pauses the service, and returns the different digests that these replicas hand over.
    async fn pause(&self, version: &str, replicas: &[u8]) -> BTreeSet<String> {
        let paused = self.begin_pause(version, replicas).await;
        self.reached(paused.number(), replicas).await;
        let mut digests = BTreeSet::new();
        for replica in replicas {
            digests.insert(self.handed_over(*replica).await);
        }
        digests
    }

    async fn handed_over(&self, replica: u8) -> String {
        self.said(replica, "/appVersion/snapshot").await.to_string()
    }

    async fn abort(&self, replicas: &[u8]) {
        let aborted = self.approve(Change::Abort, replicas).await;
        self.reached(aborted.number(), replicas).await;
    }

    async fn restart_as(&mut self, version: &str) {
        self.0.kill_everything().await;
        self.0.reconfigure(json!({"app": {"version": version}}));
        self.0.spawn();
    }

    /// After an abort: the two orders are there, although a replay would have dropped them.
    async fn has_resumed(&self) {
        self.have_orders(2).await;
        assert_eq!(self.replayed().await, [0; 4]);
        self.0.faults.clear("rotated");
        assert_eq!(self.order().await, 1, "the app has restarted");
        self.have_orders(3).await;
    }
}

#[test]
fn a_pause_that_is_aborted_for_a_differing_log_drops_no_order() {
    run(async {
        let shop = Shop::open(&["log"]).await;
        shop.0.faults.add("rotated");
        assert_eq!(shop.pause("v2", &ALL).await.len(), 4);
        shop.abort(&ALL).await;
        shop.has_resumed().await;
        for replica in ALL {
            assert_eq!(shop.0.faults.count(&format!("starts-{replica}")), 2);
        }
    });
}

#[test]
fn a_service_whose_stored_values_differ_serves_after_an_abort() {
    run(async {
        let launch = Launch::new("Directory", shop).with(json!({"directory": {"crashSafe": true}}));
        let shop = Shop::launch(launch, &[]).await;
        assert_eq!(shop.post("/own").await.0, 502);
        shop.have_orders(2).await;
        shop.0.faults.add("rotated");
        assert_eq!(shop.pause("v2", &ALL).await.len(), 4);
        shop.abort(&ALL).await;
        shop.has_resumed().await;
    });
}

#[test]
fn a_new_version_that_ruins_the_files_in_the_pause_costs_no_replay() {
    run(async {
        let mut shop = Shop::open(&[]).await;
        shop.0.faults.add("rotated");
        assert_eq!(shop.pause("v2", &ALL).await.len(), 1);
        let paused = shop.configuration(0).await.unwrap();
        shop.0.faults.add("broken");
        shop.restart_as("v2").await;
        let outcome = shop.reached(paused.number() + 1, &ALL).await;
        assert_eq!(outcome.app(), INITIAL_VERSION);
        shop.restart_as(INITIAL_VERSION).await;
        shop.0.faults.clear("broken");
        shop.has_resumed().await;
        let left = shop.0.replica_directory(0).join("ledger/versions/v2");
        assert!(!left.exists());
    });
}

#[test]
fn the_replica_of_a_trial_returns_without_a_replay() {
    for is_paused in [false, true] {
        run(async move {
            let launch = Launch::new("Directory", shop);
            let launch = launch.with(json!({"directory": {"crashSafe": !is_paused}}));
            let mut shop = Shop::launch(launch, &[]).await;
            shop.0.faults.add("rotated");
            shop.begin_trial("v2").await;
            assert_eq!(shop.0.faults.count("starts-0"), 1);
            if is_paused {
                shop.pause("v2", &[0, 1, 2]).await;
                shop.abort(&[0, 1, 2]).await;
            }
            shop.refuse_trial().await;
            shop.0.ready(3).await;
            shop.has_resumed().await;
            assert_eq!(shop.0.faults.count("starts-0"), 2);
        });
    }
}

#[test]
fn the_replica_of_a_trial_replays_if_it_can_get_no_snapshot() {
    for is_needed in [false, true] {
        run(async move {
            let launch = Launch::new("Directory", shop);
            let launch = launch.with(json!({"directory": {"crashSafe": true}}));
            let mut shop = Shop::launch(launch, &["log"]).await;
            shop.begin_trial("v2").await;
            shop.0.kill_replicas(is_needed.then_some(2)).await;
            shop.refuse_trial().await;
            shop.0.ready(3).await;
            assert_eq!(shop.said(3, "/past/replayedCalls").await, 3);
        });
    }
}

#[test]
fn a_refused_trial_stops_no_app_whose_stop_may_fail() {
    run(async {
        let mut shop = Shop::open(&[]).await;
        shop.begin_trial("v2").await;
        shop.refuse_trial().await;
        shop.have_orders(2).await;
        assert_eq!(shop.order().await, 3, "the app has not restarted");
        assert!(!shop.0.console().contains("requested a restart point"));
    });
}

#[test]
fn a_second_pause_without_a_call_returns_to_the_first() {
    run(async {
        let shop = Shop::open(&[]).await;
        shop.0.faults.add("rotated");
        for version in ["v2", "v3"] {
            assert_eq!(shop.pause(version, &ALL).await.len(), 1);
            shop.abort(&ALL).await;
            for replica in ALL {
                shop.said(replica, "/directory/certifiedOrdinal").await;
            }
        }
        shop.has_resumed().await;
        let starts = fs::read_to_string(shop.0.replica_directory(0).join("app/starts"));
        assert_eq!(starts.unwrap().lines().count(), 2);
    });
}

#[test]
fn modification_times_do_not_block_a_switch() {
    run(async {
        let mut shop = Shop::open(&["timer"]).await;
        assert_eq!(shop.pause("v2", &ALL).await.len(), 1);
        let paused = shop.configuration(0).await.unwrap();
        shop.0.faults.clear("timer");
        shop.restart_as("v2").await;
        assert_eq!(shop.reached(paused.number() + 1, &ALL).await.app(), "v2");
        shop.have_orders(2).await;
    });
}

#[test]
fn a_replica_with_another_handover_loads_that_of_the_quorum() {
    run(async {
        let mut shop = Shop::open(&["log-2"]).await;
        assert_eq!(shop.pause("v2", &ALL).await.len(), 2);
        let (paused, needed) = (shop.configuration(0).await.unwrap(), [0, 1, 2]);
        shop.0.kill_everything().await;
        shop.0.reconfigure(json!({"app": {"version": "v2"}}));
        for replica in needed {
            shop.0.spawn_replica(replica);
        }
        assert_eq!(shop.reached(paused.number() + 1, &needed).await.app(), "v2");
    });
}

#[test]
fn the_members_compare_their_files_after_the_abort() {
    for fault in ["timer", "log-2"] {
        run(async move {
            let shop = Shop::open(&[fault]).await;
            shop.0.faults.add("rotated");
            shop.pause("v2", &ALL).await;
            shop.abort(&ALL).await;
            for replica in ALL {
                shop.said(replica, "/directory/certifiedOrdinal").await;
            }
            shop.0.faults.clear(fault);
            shop.has_resumed().await;
            assert!(!shop.0.replica_directory(2).join("app/access").exists());
        });
    }
}

#[test]
fn the_handover_is_made_from_the_snapshot_and_shares_its_chunks() {
    run(async {
        let mut shop = Shop::open(&[]).await;
        shop.0.faults.add("rotated");
        let digests = shop.pause("v2", &ALL).await;
        // As if the sidecar had died between its snapshot and the handover.
        shop.0.kill_replicas([3]).await;
        let ledger = shop.0.replica_directory(3).join("ledger");
        fs::remove_dir_all(ledger.join("handover")).unwrap();
        shop.0.spawn_replica(3);
        assert_eq!(BTreeSet::from([shop.handed_over(3).await]), digests);
        let chunk = Digest::of(b"order\norder\n").to_string();
        let chunk = ledger
            .join("handover/directory-snapshots/chunks")
            .join(chunk);
        assert_eq!(chunk.metadata().unwrap().nlink(), 2);
        let needed = shop.said(3, "/heldData/switchRoom/neededBytes").await;
        assert_eq!(needed, "order\norder\nstarted\n".len());
        shop.abort(&ALL).await;
        shop.has_resumed().await;
    });
}

#[test]
fn an_app_whose_snapshot_fails_in_the_pause_goes_on_with_its_files() {
    run(async {
        let shop = Shop::open(&["deep"]).await;
        shop.0.faults.add("rotated");
        let paused = shop.begin_pause("v2", &ALL).await;
        let outcome = shop.reached(paused.number() + 1, &ALL).await;
        assert_eq!(outcome.app(), INITIAL_VERSION);
        shop.has_resumed().await;
    });
}

#[test]
fn a_replica_that_has_missed_the_pause_repeats_it() {
    run(async {
        // The files differ, so it can fetch no snapshot.
        let mut shop = Shop::open(&["log"]).await;
        shop.0.kill_replicas([3]).await;
        shop.pause("v2", &[0, 1, 2]).await;
        shop.abort(&[0, 1, 2]).await;
        assert_eq!(shop.order().await, 1);
        shop.0.start().await;
        shop.0.pause(1);
        assert_eq!(shop.order().await, 2);
        shop.0.resume(1);
        shop.have_orders(4).await;
        let point = "/directory/snapshotOrdinal";
        assert_eq!(shop.said(3, point).await, shop.said(0, point).await);
    });
}

/// Before adoption: an aborted pause rebuilds the app by replay.
#[test]
fn before_behavior_version_9_a_pause_is_no_restart_point() {
    run(async {
        let shop = Shop::launch(Launch::new("Directory", shop).of_version(8), &[]).await;
        assert_eq!(shop.pause("v2", &ALL).await.len(), 1);
        shop.abort(&ALL).await;
        assert_eq!(shop.order().await, 3);
        shop.have_orders(3).await;
    });
}
