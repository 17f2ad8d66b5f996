//! A `Directory` app whose replay differs continues from a snapshot or from its kept files, by
//! itself or with the approval of the administrators.

use std::cell::Cell;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_adversary::Fault;
use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_scripted::{Launch, Part, Process, Reply, Request, Service, run};
use byzantine_status::{KeptFiles, Remedy, Status};
use byzantine_store::StopRecord;
use serde_json::json;
use tokio::time::sleep;

use crate::directory::{append, lines, store};
use crate::restart_points::{
    approve, approve_on, points, reports, request_files, snapshots, take_snapshot,
};

const DATABASE: &str = "notes.db";

const ADOPTED: &str = "the service continues from kept files";

const JOURNAL: &str = "notes.db-wal";

#[test]
fn an_orderly_stop_leaves_nothing_to_replay() {
    run(async {
        let mut notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.stop().await;
        notes.service.start().await;
        notes.has(5).await;
    });
}

#[test]
fn one_crash_safe_app_is_repaired_without_a_command() {
    run(async {
        let notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.kill(2, Part::App);
        snapshots(&notes.service, 2, |own| own.snapshot_ordinal >= Some(5)).await;
        notes.has(5).await;
    });
}

#[test]
fn one_app_is_repaired_from_a_trusted_snapshot_if_the_others_differ() {
    run(async {
        let notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.faults.add("unequal");
        notes.write("/").await;
        notes.service.kill(2, Part::App);
        let offered = |status: &Status| {
            let own = points(status).filter(|own| own.remedy == Some(Remedy::TrustSnapshot))?;
            own.snapshots.iter().find(|peer| peer.replica == 0).cloned()
        };
        let status = reports(&notes.service, 2, |status| offered(status).is_some()).await;
        let trusted = offered(&status).unwrap();
        approve_on(&notes.service, 2, &trusted.digest, trusted.ordinal, false);
        notes.has(6).await;
    });
}

#[test]
fn an_app_that_starts_only_on_its_data_continues_from_its_files() {
    run(async {
        let notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.faults.add("unseeded");
        for replica in notes.service.replicas() {
            notes.service.kill(replica, Part::App);
        }
        notes.service.printed(ADOPTED).await;
        notes.has(5).await;
    });
}

#[test]
fn a_stop_does_not_make_a_reported_difference_final() {
    run(async {
        let mut notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.kill_everything().await;
        let reporting = json!({"replay": "Report"});
        notes.service.reconfigure(reporting);
        notes.service.start().await;
        notes.has(4).await;
        notes.service.stop().await;
        notes.service.faults.clear("expired");
        notes.service.start().await;
        notes.has(5).await;
    });
}

#[test]
fn a_copy_that_lacks_a_write_is_used_only_if_its_loss_is_accepted() {
    run(async {
        let mut notes = Notes::with_an_expired_write(undeclared()).await;
        notes.service.pause(3);
        notes.write("/").await;
        let copies = notes.lose_all_apps().await;
        let is_complete =
            |copy: &KeptFiles| copy.digest == copies[0].digest && copy.lacks.is_none();
        assert!(copies[..3].iter().all(is_complete), "{copies:#?}");
        let own = async || notes.kept_files(3..4).await.remove(0);
        let lacking = until("it has caught up", own, |copy| copy.lacks == Some(6)).await;
        assert_eq!(lacking.lacking_writes, Some(1));

        approve(&notes.service, &lacking, false);
        for replica in notes.service.replicas() {
            let refuses = |status: &Status| Some(points(status)?.approval.as_ref()?.refused);
            reports(&notes.service, replica, |own| refuses(own) == Some(true)).await;
        }
        approve(&notes.service, &lacking, true);
        notes.has(5).await;
    });
}

#[test]
fn the_files_of_an_app_that_is_not_crash_safe_may_lack_writes() {
    run(async {
        let mut notes = Notes::with_an_expired_write(undeclared()).await;
        let copies = notes.lose_all_apps().await;
        let is_doubtful = |copy: &KeptFiles| !copy.crash_safe && !copy.saved;
        assert!(copies.iter().all(is_doubtful), "{copies:#?}");
        approve(&notes.service, &copies[0], false);
        notes.has(5).await;
    });
}

#[test]
fn a_snapshot_under_writes_has_every_earlier_one() {
    run(async {
        let mut notes = Notes::start(undeclared()).await;
        notes.write("/dated").await;
        notes.settle(0..4).await;
        let is_taken = Cell::new(false);
        let writes = async {
            while !is_taken.get() {
                notes.write("/").await;
            }
        };
        let snapshot = async {
            take_snapshot(&notes.service).await;
            is_taken.set(true);
        };
        tokio::join!(writes, snapshot);
        notes.service.faults.add("expired");
        notes.service.kill_everything().await;
        notes.service.start().await;
        notes.has(notes.calls.get()).await;
    });
}

/// Before adoption: two of four apps can acknowledge a write.
#[test]
fn a_write_that_two_apps_of_version_7_acknowledged_survives_on_the_last_of_them() {
    run(async {
        let notes = Notes::with_an_expired_write(undeclared().of_version(7)).await;
        let service = &notes.service;
        for replica in [0, 1] {
            service.kill(replica, Part::App);
            reports(service, replica, |status| status.app.replay_mismatch).await;
        }
        // With two apps, many writes get a 502.
        let write = async || {
            let call = Call::post("/", &json!(1), notes.key());
            let response = service.client().call(&call, 3).await;
            (response.status() == 200).then(|| response.json().as_u64().unwrap())
        };
        let count = eventually("two apps acknowledge a write", write).await;
        fs::write(notes.file(2, DATABASE), "").unwrap();
        service.kill(2, Part::App);
        notes.kept_files(0..3).await;
        notes.stop_for_files(3).await;
        let copies = notes.kept_files(0..4).await;
        // Only the last copy rules out a loss.
        let is_whole = |copy: &KeptFiles| copy.saved && copy.lacks.is_none();
        let whole: Vec<_> = copies.iter().map(is_whole).collect();
        assert_eq!(whole, [false, false, false, true], "{copies:#?}");
        approve(service, &copies[3], false);
        notes.has(count).await;
    });
}

#[test]
fn a_folder_that_is_too_deep_for_a_snapshot_does_not_cost_the_files() {
    run(async {
        let mut notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.write("/deep").await;
        notes.settle(0..4).await;
        notes.service.kill_everything().await;
        notes.service.start().await;
        notes.has(6).await;
    });
}

#[test]
fn a_replay_with_equal_responses_and_other_files_does_not_serve() {
    run(async {
        let mut notes = Notes::with_an_expired_quiet_write().await;
        notes.service.kill_everything().await;
        notes.service.start().await;
        notes.service.printed("They differ in /notes.db").await;
        notes.has(1).await;
    });
}

#[test]
fn apps_that_restart_in_turn_keep_a_write_that_their_replays_drop() {
    run(async {
        let notes = Notes::with_an_expired_quiet_write().await;
        for replica in notes.service.replicas() {
            notes.service.kill(replica, Part::App);
            // It ends on the snapshot that the first one has asked for.
            let is_restored = |own: &Status| own.ready && own.past.restored_sequence.is_some();
            reports(&notes.service, replica, is_restored).await;
        }
        notes.has(1).await;
    });
}

#[test]
fn a_read_that_is_under_way_at_a_crash_neither_stops_the_service_nor_hides_a_lost_write() {
    run(async {
        for write in ["/", "/quiet"] {
            let mut notes = Notes::start(crash_safe()).await;
            notes.write(write).await;
            let (client, read) = (notes.service.client(), Call::get("/visit", notes.key()));
            let are_visited = async || (0..4).all(|replica| notes.file(replica, "visit").exists());
            tokio::select! {
                _ = client.call(&read, 0) => panic!("it waits for the fault"),
                _ = until("the read has begun", are_visited, |all| *all) => {}
            }
            notes.service.kill_everything().await;
            notes.service.faults.add("expired");
            notes.service.spawn();
            notes.has(1).await;
            let has_adopted = notes.service.console().contains(ADOPTED);
            assert_eq!(has_adopted, write == "/quiet");
        }
    });
}

#[test]
fn files_that_differ_only_by_a_shutdown_or_on_every_replica_stop_nothing() {
    run(async {
        let mut notes = Notes::start(crash_safe()).await;
        notes.service.faults.add("wal");
        notes.write("/").await;
        notes.settle(0..4).await;
        // Without their sidecars, the apps get SIGTERM from their guards, which record that.
        notes.service.kill_everything().await;
        for replica in notes.service.replicas() {
            let record = StopRecord::begin(&notes.service.config(replica).data).unwrap();
            assert!(notes.file(replica, JOURNAL).exists());
            close_database(&notes.file(replica, ""));
            record.finish(true);
        }
        notes.service.start().await;
        notes.has(1).await;

        notes.service.faults.add("unequal");
        notes.write("/").await;
        notes.settle(0..4).await;
        notes.service.faults.clear("unequal");
        notes.service.kill_everything().await;
        notes.service.start().await;
        notes.has(2).await;
        let warnings = snapshots(&notes.service, 0, |_| true).await.warnings;
        assert!(
            warnings.concat().contains("but other files"),
            "{warnings:?}"
        );
    });
}

#[test]
fn a_damaged_copy_is_not_chosen_although_no_two_are_equal() {
    run(async {
        let mut notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.faults.add("unequal");
        notes.write("/").await;
        notes.settle(0..4).await;
        notes.service.kill_everything().await;
        fs::write(notes.file(0, DATABASE), "").unwrap();
        let copies = notes.lose_all_apps().await;
        assert_ne!(copies[1].digest, copies[2].digest);
        // The others agree against it in the database.
        let database = |copy: &KeptFiles| {
            let mut groups = copy.groups.iter();
            groups.find(|group| group.path == DATABASE).cloned()
        };
        let is_agreed = |copy| database(copy) == database(&copies[1]);
        let agreed: Vec<_> = copies.iter().map(is_agreed).collect();
        assert_eq!(agreed, [false, true, true, true], "{copies:#?}");
        approve(&notes.service, &copies[1], false);
        notes.has(6).await;
    });
}

#[test]
fn there_is_a_remedy_beside_a_silent_replica() {
    run(async {
        let notes = Notes::start(crash_safe().with_fault(3, Fault::Mute)).await;
        for path in ["/", "/dated"] {
            notes.write(path).await;
        }
        notes.settle(0..3).await;
        notes.service.faults.add("expired");
        for replica in [0, 1] {
            notes.service.kill(replica, Part::App);
        }
        notes.kept_files(0..2).await;
        notes.stop_for_files(2).await;
        notes.continue_without_loss(&notes.kept_files(0..3).await);
        for replica in 0..3 {
            notes.service.ready(replica).await;
        }
        assert_eq!(notes.count().await, 2);
    });
}

#[test]
fn a_start_names_the_edited_files_that_it_replaces_and_no_others() {
    run(async {
        let mut notes = Notes::with_an_expired_write(crash_safe()).await;
        notes.service.stop().await;
        fs::write(notes.file(1, DATABASE), "by hand").unwrap();
        notes.service.start().await;
        notes.has(5).await;
        let place = notes.service.replica_directory(1).join("displaced/first");
        let named = format!("notes.db. They are now in {}", place.display());
        notes.service.printed(&named).await;
        let other = snapshots(&notes.service, 0, |_| true).await;
        assert_eq!(other.warnings, [""; 0]);
    });
}

/// Stores a note for each POST, and responds with their number.
///
/// | Path | Effect |
/// |---|---|
/// | `/dated` | Is refused during `expired`. |
/// | `/quiet` | Responds without the number. During `expired`, it is not stored. |
/// | `/deep` | Also makes a folder that is too deep for a snapshot. |
/// | `/visit` | Writes a file, and then waits for `expired`. |
///
/// During `unequal`, each replica also writes a file of its own. During `unseeded`, it starts only on
/// an existing database. During `wal`, notes stay in a journal until SIGTERM.
async fn app(process: Process) -> u8 {
    let database = process.directory.join(DATABASE);
    if !database.exists() {
        if process.has("unseeded") {
            return 1;
        }
        store(&database, "");
    }
    let end = process.serve(async |request| handle(&process, request).await);
    let code = end.await.code();
    close_database(&process.directory);
    code
}

async fn handle(process: &Process, request: Request) -> Reply {
    let (path, file) = (&*request.path, |name| process.directory.join(name));
    if path == "/visit" {
        store(&file("visit"), "seen");
        while !process.has("expired") {
            sleep(Duration::from_millis(100)).await;
        }
    }
    let count = || lines(&file(DATABASE)).len() + lines(&file(JOURNAL)).len();
    if request.method == "POST" {
        match path {
            "/dated" if process.has("expired") => return Reply::json(403, &count()),
            "/quiet" if process.has("expired") => return Reply::json(200, &()),
            "/deep" => fs::create_dir_all(process.directory.join("d/".repeat(131))).unwrap(),
            _ => {}
        }
        if process.has("unequal") {
            store(&file("writer"), [process.replica]);
        }
        append(
            &file(if process.has("wal") {
                JOURNAL
            } else {
                DATABASE
            }),
            path,
        );
    }
    Reply::json(200, &(path != "/quiet").then(count))
}

/// Moves the journal into the database.
fn close_database(directory: &Path) {
    let journal = directory.join(JOURNAL);
    if journal.exists() {
        for note in lines(&journal) {
            append(&directory.join(DATABASE), &note);
        }
        fs::remove_file(journal).unwrap();
    }
}

fn undeclared() -> Launch {
    Launch::new("Directory", app)
}

fn crash_safe() -> Launch {
    undeclared().with(json!({"directory": {"crashSafe": true}}))
}

struct Notes {
    service: Service,
    /// Numbers the idempotency keys.
    calls: Cell<u64>,
}

impl Notes {
    async fn start(launch: Launch) -> Self {
        Self {
            service: launch.start().await,
            calls: Cell::new(0),
        }
    }

    /// Five notes, of which a replay refuses the third.
    async fn with_an_expired_write(launch: Launch) -> Self {
        Self::expired_after(launch, &["/", "/", "/dated", "/", "/"]).await
    }

    /// One note, which a replay drops with the same response.
    async fn with_an_expired_quiet_write() -> Self {
        Self::expired_after(crash_safe(), &["/quiet"]).await
    }

    async fn expired_after(launch: Launch, writes: &[&str]) -> Self {
        let notes = Self::start(launch).await;
        for path in writes {
            notes.write(path).await;
        }
        notes.settle(0..4).await;
        notes.service.faults.add("expired");
        notes
    }

    fn file(&self, replica: u8, name: &str) -> PathBuf {
        let directory = self.service.replica_directory(replica);
        directory.join("app").join(name)
    }

    fn key(&self) -> String {
        format!("call-{}", self.calls.replace(self.calls.get() + 1))
    }

    async fn write(&self, path: &str) {
        let call = Call::post(path, &json!(1), self.key());
        assert_eq!(self.service.client().call(&call, 0).await.status(), 200);
    }

    async fn count(&self) -> serde_json::Value {
        let read = Call::get("/", self.key());
        self.service.client().call(&read, 0).await.json()
    }

    /// Waits until these replicas have executed and stored the requests that the first has.
    async fn settle(&self, replicas: Range<u8>) {
        let first = self.service.status(0).await.unwrap();
        let has_all = |own: &Status| {
            own.executed_sequence >= first.settled_sequence && own.ledger_size >= first.ledger_size
        };
        for replica in replicas {
            reports(&self.service, replica, has_all).await;
        }
    }

    /// All replicas are ready, and a quorum with replica 2 has so many notes.
    async fn has(&self, count: u64) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(3);
        assert_eq!(self.count().await, count);
        self.service.resume(3);
    }

    /// Kills and starts the service, and returns each replica's kept files once all replays have differed.
    async fn lose_all_apps(&mut self) -> Vec<KeptFiles> {
        self.service.kill_everything().await;
        self.service.spawn();
        for replica in self.service.replicas() {
            let knows_all = |own: &Status| points(own).is_some_and(|own| own.copies.len() == 4);
            reports(&self.service, replica, knows_all).await;
        }
        self.kept_files(0..4).await
    }

    /// The kept files of these replicas, once each advises continuing from files, and nothing that
    /// loses writes.
    async fn kept_files(&self, replicas: Range<u8>) -> Vec<KeptFiles> {
        let mut all = Vec::new();
        for replica in replicas {
            let own = |status: &Status| {
                let points = points(status).filter(|own| own.remedy == Some(Remedy::KeptFiles));
                let mut copies = points?.copies.iter();
                copies.find(|copy| copy.replica == replica).cloned()
            };
            let status = reports(&self.service, replica, |status| own(status).is_some()).await;
            for lossy in ["byz void", "replay report", "replay: Report", "--fresh"] {
                assert!(!status.app.detail.contains(lossy), "{status:#?}");
            }
            all.extend(own(&status));
        }
        all
    }

    /// Has a serving app stopped in order, once its replica reports that the others need its files.
    async fn stop_for_files(&self, replica: u8) {
        let is_needed = |status: &Status| points(status).is_some_and(|own| own.files_needed);
        reports(&self.service, replica, is_needed).await;
        request_files(&self.service, replica);
    }

    /// Asserts that the copies are equal and rule out a loss, and approves them.
    fn continue_without_loss(&self, copies: &[KeptFiles]) {
        for copy in copies {
            let is_saved = copy.saved || (copy.crash_safe && copy.begun.is_some());
            assert!(is_saved && copy.lacks.is_none(), "{copy:#?}");
            assert_eq!(copy.digest, copies[0].digest);
        }
        approve(&self.service, &copies[0], false);
    }
}
