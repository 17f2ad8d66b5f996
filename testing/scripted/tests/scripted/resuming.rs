//! A replay replaces no good files, and what needs no decision needs no administrator.

use std::cell::RefCell;
use std::fs;
use std::path::Path;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::within;
use byzantine_scripted::{Launch, Part, Process, Reply, Request, Service, run};
use byzantine_status::{Remedy, Status};
use byzantine_store::StopRecord;
use serde_json::json;
use tokio::time::sleep;

use crate::directory::store;
use crate::restart_points::{points, reports};

const DATABASE: &str = "shop.data";

const HEADER: &str = "SQLite format 3\0";

#[test]
fn a_crash_safe_app_with_equal_copies_returns_without_a_command() {
    run(async {
        for path in ["/strict", "/hook"] {
            let shop = Shop::with_two_orders(crash_safe(), path).await;
            shop.service.faults.add("rotated");
            for replica in shop.service.replicas() {
                shop.service.kill(replica, Part::App);
            }
            shop.service.printed("continues from kept files").await;
            shop.has(2).await;
        }
    });
}

#[test]
fn a_single_provider_returns_to_its_files() {
    run(async {
        let mut shop = Shop::with_two_orders(crash_safe().with_replicas(1), "/strict").await;
        shop.crash_during("rotated").await;
        shop.service.ready(0).await;
        assert_eq!(shop.read("/").await, (200, "2".to_owned()));
    });
}

#[test]
fn an_app_that_stopped_cleanly_without_a_restart_point_returns_to_its_files() {
    run(async {
        let mut shop = Shop::with_two_orders(undeclared(), "/strict").await;
        shop.service.kill_everything().await;
        for replica in shop.service.replicas() {
            let record = StopRecord::begin(&shop.service.config(replica).data);
            record.unwrap().finish(true);
        }
        shop.service.faults.add("rotated");
        shop.service.spawn();
        shop.has(2).await;
    });
}

#[test]
fn a_replay_that_drops_rows_of_an_undeclared_app_keeps_the_database_and_waits() {
    run(async {
        for has_logs in [false, true] {
            let mut shop = Shop::start(undeclared()).await;
            if has_logs {
                shop.service.faults.add("logs");
            }
            shop.order_twice("/hook").await;
            shop.crash_during("rotated").await;
            for replica in shop.service.replicas() {
                let status = shop.needs_administrator(replica).await;
                assert!(status.app.detail.contains(DATABASE), "{status:#?}");
            }
            sleep(Duration::from_mins(1)).await;
            assert!(!shop.service.is_ready(0).await);
            shop.service.stop().await;
            shop.service.faults.clear("rotated");
            shop.service.spawn();
            shop.has(2).await;
        }
    });
}

#[test]
fn a_log_that_differs_stops_no_replay() {
    run(async {
        for launch in [undeclared(), crash_safe()] {
            let mut shop = Shop::start(launch).await;
            shop.service.faults.add("logs");
            shop.order_twice("/hook").await;
            shop.crash_during("nothing").await;
            shop.has(2).await;
            assert!(!shop.service.console().contains("replay mismatch"));
        }
    });
}

#[test]
fn an_app_that_saves_only_at_sigterm_is_replayed_and_never_given_its_stale_files() {
    run(async {
        let mut shop = Shop::start(undeclared()).await;
        shop.service.faults.add("lazy");
        shop.order_twice("/strict").await;
        shop.crash_during("rotated").await;
        shop.needs_administrator(0).await;
        shop.service.kill_everything().await;
        shop.service.faults.clear("rotated");
        shop.service.spawn();
        shop.has(2).await;
    });
}

#[test]
fn equal_copies_are_needed_to_return_without_a_command() {
    run(async {
        let mut shop = Shop::start(crash_safe()).await;
        shop.service.faults.add("logs");
        shop.order_twice("/strict").await;
        shop.crash_during("rotated").await;
        shop.needs_administrator(0).await;
    });
}

#[test]
fn a_payment_that_had_failed_is_not_made_by_a_replay() {
    run(async {
        for kind in ["Memory", "Directory"] {
            for (outage, path, failures) in [
                ("throws", "/hook", 1),
                ("pages", "/count", 5),
                // Each repetition fails again in a replay that has stored the first.
                ("throws", "/unique", 6),
            ] {
                let mut shop = Shop::start(Launch::new(kind, app)).await;
                assert_eq!(shop.write("/count").await, 200);
                shop.fail(outage, path, failures).await;
                assert_eq!(shop.write(path).await, 200);
                shop.crash_during("nothing").await;
                shop.has(2).await;
            }
        }
    });
}

#[test]
fn many_outages_cost_one_more_replay() {
    run(async {
        let mut shop = Shop::start(Launch::new("Memory", app)).await;
        for _ in 0..6 {
            shop.fail("throws", "/count", 1).await;
            assert_eq!(shop.write("/count").await, 200);
        }
        let starts = shop.service.faults.count("starts-0");
        shop.service.stop().await;
        shop.service.spawn();
        shop.has(6).await;
        assert_eq!(shop.service.faults.count("starts-0"), starts + 2);
    });
}

#[test]
fn a_failed_write_stays_if_the_database_had_its_effect() {
    run(async {
        let mut shop = Shop::start(undeclared()).await;
        shop.fail("regrets", "/hook", 1).await;
        assert_eq!(shop.write("/hook").await, 200);
        shop.crash_during("nothing").await;
        shop.has(2).await;
    });
}

/// The later response is equal only if the failed write is sent, which would store the payment twice.
#[test]
fn a_failed_write_that_has_drawn_a_number_is_sent_only_with_consent() {
    run(async {
        let mut shop = Shop::start(Launch::new("Memory", app)).await;
        shop.fail("throws", "/ticket", 1).await;
        assert_eq!(shop.write("/ticket").await, 200);
        shop.crash_during("nothing").await;
        let halted = reports(&shop.service, 0, |status| status.app.replay_mismatch).await;
        let detail = halted.app.detail;
        assert!(detail.contains("drawn a random number"), "{detail}");
        shop.service.reconfigure(json!({"replay": "Report"}));
        shop.crash_during("nothing").await;
        shop.has(2).await;
    });
}

/// Old data: the replays of earlier releases have sent such writes, and later ones build on that.
#[test]
fn a_failed_write_of_version_8_stays_if_a_later_write_depends_on_it() {
    run(async {
        let mut shop = Shop::start(Launch::new("Memory", app).of_version(8)).await;
        shop.fail("regrets", "/hook", 1).await;
        assert_eq!(shop.write("/count").await, 200);
        shop.crash_during("nothing").await;
        shop.has(2).await;
    });
}

#[test]
fn a_single_replica_keeps_a_failed_write_that_its_database_had() {
    run(async {
        let shop = Shop::start(undeclared()).await;
        shop.fail("regrets", "/hook", 1).await;
        assert_eq!(shop.write("/hook").await, 200);
        shop.service.kill(0, Part::App);
        shop.service.printed("omits a write that had failed").await;
        shop.has(2).await;
    });
}

#[test]
fn a_replay_that_meets_an_error_is_repeated_until_the_cause_has_passed() {
    run(async {
        for kind in ["Memory", "Directory"] {
            let mut shop = Shop::with_two_orders(Launch::new(kind, app), "/count").await;
            shop.crash_during("pages").await;
            reports(&shop.service, 0, |status| status.app.replay_mismatch).await;
            sleep(Duration::from_secs(10)).await;
            shop.service.faults.clear("pages");
            shop.has(2).await;
        }
    });
}

#[test]
fn a_write_that_failed_on_half_of_the_apps_is_made_up_for() {
    run(async {
        let shop = Shop::start(Launch::new("Memory", app)).await;
        assert_eq!(shop.write("/count").await, 200);
        let short = ["pages-2", "pages-3"];
        for fault in short {
            shop.service.faults.add(fault);
        }
        assert_eq!(shop.write("/count").await, 502);
        let has_halted = async || {
            shop.read("/").await;
            sleep(Duration::from_secs(1)).await;
            let console = shop.service.console();
            console.contains("replay mismatch").then_some(())
        };
        within(Duration::from_mins(2), "a rebuild fails", has_halted).await;
        for fault in short {
            shop.service.faults.clear(fault);
        }
        let is_served = async || {
            sleep(Duration::from_secs(1)).await;
            (shop.read("/").await == (200, "2".to_owned())).then_some(())
        };
        within(Duration::from_mins(1), "the page is served", is_served).await;
    });
}

#[test]
fn a_refused_read_that_a_replay_admits_is_named_before_other_differences() {
    run(async {
        let mut shop = Shop::start(Launch::new("Memory", app)).await;
        shop.service.faults.add("expired");
        assert_eq!(shop.read("/banner").await.0, 200);
        assert_eq!(shop.read("/private").await.0, 401);
        shop.settle().await;
        shop.service.faults.clear("expired");
        shop.crash_during("nothing").await;
        shop.has(0).await;
        let app = shop.service.status(0).await.unwrap().app;
        let first = app.replay_differences.unwrap().first;
        assert!(first.contains("now grants access"), "{first}");
    });
}

/// Two apps are held, so the write has no certificate while replica 0 replays it.
#[test]
fn a_replay_that_refuses_an_uncertified_write_does_not_serve_without_it() {
    for (kind, has_responded) in [("Directory", true), ("Memory", true), ("Memory", false)] {
        run(async move {
            let patient = json!({"app": {"timeout": "1m"}});
            let mut shop = Shop::start(Launch::new(kind, app).with(patient)).await;
            let faults = shop.service.faults.clone();
            if !has_responded {
                shop.service.reconfigure(json!({"app": {"timeout": "1s"}}));
                shop.service.stop_replicas([0]).await;
                shop.service.start().await;
                faults.add("held-0");
            }
            faults.add("held-2");
            faults.add("held-3");
            let rotate = async {
                sleep(Duration::from_secs(2)).await;
                let starts = faults.count("starts-0");
                faults.add("rotated-0");
                shop.service.kill(0, Part::App);
                faults.clear("held-0");
                sleep(Duration::from_secs(3)).await;
                assert!(faults.count("starts-0") > starts);
                faults.clear("held-2");
                faults.clear("held-3");
            };
            let (call, client) = (
                Call::post("/strict", &json!(1), shop.key()),
                shop.service.client(),
            );
            let (response, ()) = tokio::join!(client.call(&call, 1), rotate);
            assert_eq!(response.status(), 200);
            sleep(Duration::from_secs(30)).await;
            reports(&shop.service, 0, |status| status.app.replay_mismatch).await;
            assert!(!shop.service.is_ready(0).await);
        });
    }
}

/// Stores a row for each POST in a file that begins like a database of `SQLite`.
///
/// | Path | Effect |
/// |---|---|
/// | `/hook` | Responds without the count. During `rotated`, it stores nothing. |
/// | `/strict` | Is refused during `rotated`. |
/// | `/ticket` | Responds with the number of such requests to this process, failed ones included. |
/// | `/unique` | Throws if it has that row already. |
/// | `/private`, `/banner` | Are refused, and have another text, during `expired`. |
///
/// A write drops its connection during `throws`, and does so after its effect during `regrets`. During
/// `pages`, it gets a 500 whose page differs. During `logs`, it also writes a log that differs. During
/// `lazy`, rows are saved only at SIGTERM. During `held`, a write waits.
async fn app(process: Process) -> u8 {
    let database = process.directory.join(DATABASE);
    let stored = fs::read_to_string(&database).ok();
    let stored = stored
        .filter(|_| process.kind != "Memory")
        .unwrap_or_default();
    let rows = stored.strip_prefix(HEADER).unwrap_or_default();
    let rows = RefCell::new(
        rows.split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>(),
    );
    save(&database, &rows.borrow());
    let end = process.serve(async |request| {
        while request.method == "POST" && process.has("held") {
            sleep(Duration::from_millis(50)).await;
        }
        handle(&process, &mut rows.borrow_mut(), &request)
    });
    let code = end.await.code();
    save(&database, &rows.borrow());
    code
}

fn handle(process: &Process, rows: &mut Vec<String>, request: &Request) -> Reply {
    let (path, start) = (&*request.path, process.faults.count(&process.own("starts")));
    let tickets = process.own(&format!("tickets-{start}"));
    if path == "/ticket" {
        process.faults.add(&tickets);
    }
    match path {
        "/private" if process.has("expired") => return Reply::json(401, &()),
        "/banner" => return Reply::json(200, &process.has("expired")),
        _ if request.method != "POST" => return Reply::json(200, &rows.len()),
        _ if process.has("throws") => return Reply::dropped(),
        _ if process.has("pages") => return Reply::json(500, &process.replica),
        "/unique" if rows.iter().any(|row| row == path) => return Reply::dropped(),
        "/strict" if process.has("rotated") => return Reply::json(403, &()),
        "/hook" if process.has("rotated") => {}
        _ => rows.push(path.to_owned()),
    }
    if process.has("logs") {
        process.faults.add("lines");
        let line = process.faults.count("lines").to_string();
        store(&process.directory.join("log"), line);
    }
    if !process.has("lazy") {
        save(&process.directory.join(DATABASE), rows);
    }
    if process.has("regrets") {
        return Reply::dropped();
    }
    match path {
        "/hook" => Reply::json(200, &()),
        "/ticket" => Reply::json(200, &process.faults.count(&tickets)),
        _ => Reply::json(200, &rows.len()),
    }
}

fn save(database: &Path, rows: &[String]) {
    store(database, format!("{HEADER}{:496}", rows.join(" ")));
}

fn undeclared() -> Launch {
    Launch::new("Directory", app)
}

fn crash_safe() -> Launch {
    undeclared().with(json!({"directory": {"crashSafe": true}}))
}

struct Shop {
    service: Service,
}

impl Shop {
    async fn start(launch: Launch) -> Self {
        Self {
            service: launch.start().await,
        }
    }

    async fn with_two_orders(launch: Launch, path: &str) -> Self {
        let shop = Self::start(launch).await;
        shop.order_twice(path).await;
        shop
    }

    async fn order_twice(&self, path: &str) {
        for _ in 0..2 {
            assert_eq!(self.write(path).await, 200);
        }
    }

    fn key(&self) -> String {
        self.service.faults.add("keys");
        format!("key-{}", self.service.faults.count("keys"))
    }

    /// Returns the certified status once every replica has stored the request.
    async fn write(&self, path: &str) -> u16 {
        let call = Call::post(path, &json!(1), self.key());
        let status = self.service.client().call(&call, 0).await.status();
        self.settle().await;
        status
    }

    async fn settle(&self) {
        let first = self.service.status(0).await.unwrap();
        let has_all = |own: &Status| {
            own.executed_sequence >= first.settled_sequence && own.ledger_size >= first.ledger_size
        };
        for replica in self.service.replicas() {
            reports(&self.service, replica, has_all).await;
        }
    }

    async fn fail(&self, outage: &str, path: &str, writes: usize) {
        self.service.faults.add(outage);
        for _ in 0..writes {
            assert_eq!(self.write(path).await, 502);
        }
        self.service.faults.clear(outage);
    }

    async fn read(&self, path: &str) -> (u16, String) {
        let call = Call::get(path, self.key());
        let response = self.service.client().call(&call, 0).await;
        (response.status(), response.json().to_string())
    }

    /// Kills everything, and starts it again with this fault.
    async fn crash_during(&mut self, fault: &str) {
        self.service.kill_everything().await;
        self.service.faults.add(fault);
        self.service.spawn();
    }

    async fn needs_administrator(&self, replica: u8) -> Status {
        let is_advised = |own: &Status| points(own)?.remedy.map(|own| own == Remedy::KeptFiles);
        reports(&self.service, replica, |own| is_advised(own) == Some(true)).await
    }

    /// All replicas are ready, and three of them have so many rows.
    async fn has(&self, count: u64) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(3);
        assert_eq!(self.read("/").await, (200, count.to_string()));
        self.service.resume(3);
    }
}
