//! A disk that fills: nothing acknowledged is lost, and the service goes on when there is room.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use byzantine_harness::client::Refusal;
use byzantine_harness::comeback::ledgers_are_equal;
use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::Http;
use byzantine_harness::namespace::MOUNTS;
use byzantine_harness::service::{Part, Service};
use byzantine_harness::stored_bodies::{corrupt, is_intact, place};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Call, Client, Launch};
use http::Request;
use http_body_util::Full;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use tokio::task::JoinSet;

use crate::common::target;

/// Clients that fill it.
const CLIENTS: usize = 32;

/// What they send beside each request.
const LUGGAGE: usize = 12_000;

/// How long one of them tries.
const TIME: Duration = Duration::from_mins(4);

/// Reads whose responses together exceed the disk, and how long each may take.
const BURST: usize = 100;
const BURST_TIME: Duration = Duration::from_secs(20);

/// A small disk, which goes when the test ends.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    fn mount(megabytes: u32) -> Self {
        let disk = Self(tempfile::tempdir().expect("a temporary directory can be made"));
        disk.set(MsFlags::empty(), megabytes);
        disk
    }

    fn set(&self, flags: MsFlags, megabytes: u32) {
        let (kind, size) = (Some("tmpfs"), format!("size={megabytes}m"));
        let mounted = mount(kind, self.path(), kind, flags, Some(size.as_str()));
        mounted.expect("the test has its own mount namespace");
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    /// Writes a file that leaves about `free` bytes, whatever else is on the disk.
    fn fill(&self, filler: &Path, free: u64) {
        let space = nix::sys::statvfs::statvfs(self.path()).expect("the disk is mounted");
        let length = (space.blocks_available() * space.fragment_size()).checked_sub(free);
        let length = length.and_then(|it| usize::try_from(it).ok());
        let bytes = vec![1; length.expect("more than that is free")];
        std::fs::write(filler, bytes).expect("the disk has room for it");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // What still uses it has been killed, and its files go with the last of them.
        let _ = umount2(self.path(), MntFlags::MNT_DETACH);
    }
}

const SETTINGS: &str = "  storage: {ledger: {keepBodies: 1m}}\n  http: {keyRetention: 1m}";

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_loses_nothing_and_goes_on_by_itself() {
    if MOUNTS.ran_test() {
        return;
    }
    let disk = SmallDisk::mount(256);
    let launch = Launch::wallet_with(SETTINGS).in_directory(disk.path());
    let mut service = launch.start().await;
    let client = service.client();
    let mut wallet = Wallet::open(&client, 16).await;
    let load = wallet.start("meanwhile", 500);
    fill(&service).await;
    println!("the disk is full");
    // Whoever waits for a payment gets it once there is room, also after everything was killed.
    service.kill_everything();
    service.start().await;
    println!("all replicas have started again");
    wallet.finish(load).await;
    wallet.pay("after it", 100).await;
    wallet.check("after it").await;
    println!("payments go on");
    service.stop().await;
    ledgers_are_equal(&service);
}

/// The operator's reason `LedgerFull` depends on these words.
#[tokio::test(flavor = "multi_thread")]
async fn the_status_says_while_the_disk_is_nearly_full() {
    if MOUNTS.ran_test() {
        return;
    }
    let disk = SmallDisk::mount(256);
    let mut service = Launch::wallet().in_directory(disk.path()).start().await;
    let filler = disk.path().join("filler");
    let says = async |full: bool| {
        let reasons = service.status(0).await?.reasons;
        let mut reasons = reasons.iter();
        (reasons.any(|it| it.starts_with("the disk is nearly full")) == full).then_some(())
    };
    disk.fill(&filler, 20_000_000);
    eventually("the status names the disk", async || says(true).await).await;
    std::fs::remove_file(&filler).expect("it can be removed");
    eventually("the status is clear again", async || says(false).await).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_uploads_of_one_client_leave_space_for_others() {
    if MOUNTS.ran_test() {
        return;
    }
    let disk = SmallDisk::mount(400);
    let mut service = target().in_directory(disk.path()).start().await;
    let upload = |number: u8| Call {
        method: "POST",
        target: "/".to_owned(),
        body: vec![number; 8_000_000].into(),
        key: format!("upload-{number}"),
    };
    let (greedy, mut stored) = (service.client(), 0);
    let refusal = loop {
        match greedy.once(&upload(stored), 0).await {
            Ok(_) => stored += 1,
            Err(refusal) => break refusal,
        }
    };
    assert!(
        stored > 0 && refusal == Refusal::Problem(503),
        "{refusal:?} after {stored}"
    );
    let other = Client::new(vec![service.gateway(0)], service.policy());
    let other = other.at([127, 0, 0, 2].into());
    for (client, call) in [(&other, upload(stored)), (&greedy, Call::get("/", "small"))] {
        let status = client.once(&call, 0).await.map(|it| it.leaf.status);
        assert_eq!(status, Ok(200), "{}", call.key);
    }
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_outlast_a_disk_that_another_program_fills() {
    if MOUNTS.ran_test() {
        return;
    }
    let disk = SmallDisk::mount(100);
    let mut service = target().in_directory(disk.path()).start().await;
    let client = service.client();
    let sidecars = || [0, 1, 2, 3].map(|it| service.pid(it, Part::Sidecar));
    let before = sidecars();
    let busy = Arc::clone(&client);
    let hits = tokio::spawn(async move {
        for number in 0..100 {
            busy.call(&Call::get("/hit", format!("hit-{number}")), 0)
                .await;
        }
    });
    client.call(&Call::get("/", "first"), 0).await;
    let filler = disk.path().join("filler");
    std::fs::write(&filler, vec![1; 110_000_000]).expect_err("the disk is too small");
    for replica in service.replicas() {
        eventually("a pause", async || {
            // A replica that has restarted has no status until there is space.
            let status = service.status(replica).await;
            let is_full = |reason: &String| reason.starts_with("the disk is nearly full");
            status
                .is_none_or(|it| it.reasons.iter().any(is_full))
                .then_some(())
        })
        .await;
    }
    std::fs::remove_file(&filler).expect("it can be removed");
    hits.await.expect("every request is answered");
    assert_eq!(
        client.call(&Call::get("/count", "count"), 0).await.json(),
        100
    );
    assert_eq!(sidecars(), before);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_large_responses_ends_no_sidecar_and_prevents_no_start() {
    if MOUNTS.ran_test() {
        return;
    }
    let disk = SmallDisk::mount(200);
    let launch = target().with_options(&["--state", "none"]);
    let mut service = launch.in_directory(disk.path()).start().await;
    let sidecars = || [0, 1, 2, 3].map(|it| service.pid(it, Part::Sidecar));
    let (before, mut reads) = (sidecars(), JoinSet::new());
    // All are accepted before the first response takes any space.
    service.pause(0);
    for number in 0..BURST {
        let url = format!("{}/big?{number}", service.gateway(1));
        let request = Request::get(url).body(Full::<Bytes>::default());
        let request = request.expect("it is a request");
        reads.spawn(async move { drop(Http::default().send(request, BURST_TIME).await) });
    }
    tokio::time::sleep(Duration::from_millis(500)).await;
    service.resume(0);
    reads.join_all().await;
    assert_eq!(sidecars(), before);
    service.kill_everything();
    service.spawn();
    for replica in service.replicas() {
        eventually("a start", async || service.status(replica).await).await;
    }
    disk.set(MsFlags::MS_REMOUNT, 2048);
    let after = service.client().call(&Call::get("/", "after"), 0).await;
    assert_eq!(after.status(), 200);
    service.stop().await;
}

/// The app has no state, so only the check in the background reads the bodies.
#[tokio::test(flavor = "multi_thread")]
async fn damaged_bodies_are_fetched_from_the_only_peer_that_has_them() {
    let mut service = target().with_options(&["--state", "none"]).start().await;
    let bodies = [20_000, 20_001, 1_200_000, 1_200_001].map(|length| vec![7; length]);
    for body in &bodies {
        let upload = Call {
            method: "POST",
            body: body.clone().into(),
            ..Call::get("/", format!("upload-{}", body.len()))
        };
        assert_eq!(service.client().call(&upload, 0).await.status(), 200);
    }
    let blobs = [0, 2, 3].map(|it| service.replica_directory(it).join("ledger/blobs"));
    let stored = || {
        bodies
            .iter()
            .flat_map(|body| blobs.each_ref().map(|it| (it, body)))
    };
    service.client().call(&Call::get("/", "last"), 1).await;
    let are_stored = async || {
        stored()
            .all(|(it, body)| place(it, body).is_some())
            .then_some(())
    };
    eventually("the bodies are stored", are_stored).await;
    service.stop().await;
    for (store, body) in stored() {
        corrupt(store, body, 0).expect("the file can be changed");
    }
    // The short bodies share a file, which replica 0 keeps.
    for (store, body) in stored().filter(|(it, body)| *it != &blobs[0] && body.len() % 2 == 1) {
        let (file, _) = place(store, body).expect("the body is stored");
        std::fs::remove_file(file).expect("the file can be removed");
    }
    service.start().await;
    let are_intact = async || stored().all(|(it, body)| is_intact(it, body)).then_some(());
    eventually("the bodies are repaired", are_intact).await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nearly_full_app_volume_refuses_writes_but_not_all_of_them() {
    if MOUNTS.ran_test() {
        return;
    }
    let mut service = target()
        .with_options(&["--state", "directory"])
        .prepare()
        .await;
    let volume = start_on_small_app_volume(&mut service).await;
    let client = service.client();
    let send = async |method, key: &str, length| {
        let body = vec![1; length].into();
        let call = Call {
            method,
            body,
            ..Call::get("/", key)
        };
        client.once(&call, 0).await.map(|it| it.leaf.status)
    };
    client.call(&Call::get("/", "ready"), 0).await;
    assert_eq!(send("POST", "before", 20_000).await, Ok(200));
    let filler = volume.path().join("filler");
    // The reserve is a sixteenth of the volume.
    volume.fill(&filler, 500_000);
    assert_eq!(
        send("POST", "large", 20_000).await,
        Err(Refusal::Problem(503))
    );
    assert_eq!(send("POST", "cleanup", 1).await, Ok(200));
    // One passes in ten seconds, so a slow machine may need several.
    let mut number = 0;
    while send("POST", &format!("small-{number}"), 1).await == Ok(200) {
        number += 1;
        assert!(number < 5, "no small write is refused");
    }
    for (method, key, length) in [
        ("POST", "before", 20_000),
        ("DELETE", "delete", 0),
        ("GET", "read", 0),
    ] {
        assert_eq!(send(method, key, length).await, Ok(200), "{key}");
    }
    std::fs::remove_file(&filler).expect("it can be removed");
    assert_eq!(send("POST", "large", 20_000).await, Ok(200));
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_volume_of_a_durable_app_is_watched() {
    if MOUNTS.ran_test() {
        return;
    }
    let mut service = Launch::wallet().prepare().await;
    let volume = start_on_small_app_volume(&mut service).await;
    let client = service.client();
    client.call(&Call::get("/total", "ready"), 0).await;
    let write = Call {
        method: "POST",
        body: vec![1; 20_000].into(),
        ..Call::get("/total", "large")
    };
    let filler = volume.path().join("filler");
    volume.fill(&filler, 500_000);
    let refusal = client.once(&write, 0).await.err();
    assert_eq!(refusal, Some(Refusal::Problem(503)));
    eventually("its free space is exported", async || {
        let metrics = service.metrics(0).await?;
        let free = metrics.value(r#"byzantine_volume_free_bytes{volume="app"}"#)?;
        (free < 1e6).then_some(())
    })
    .await;
    // `byz status` and the operator depend on these words.
    eventually("the status names the volume", async || {
        let reasons = service.status(0).await?.reasons;
        let is_named = |it: &String| it.starts_with("the app's volume is nearly full");
        reasons.iter().any(is_named).then_some(())
    })
    .await;
    client.call(&Call::get("/total", "read"), 0).await;
    std::fs::remove_file(&filler).expect("it can be removed");
    assert!(client.once(&write, 0).await.is_ok());
    service.stop().await;
}

/// Starts a service in which the app of replica 0 has 16 MB to itself.
async fn start_on_small_app_volume(service: &mut Service) -> SmallDisk {
    service.start().await;
    service.stop().await;
    let volume = SmallDisk::mount(16);
    let app = service.replica_directory(0).join("app");
    let moved = Command::new("cp")
        .arg("-a")
        .arg(app.join("."))
        .arg(volume.path())
        .status();
    assert!(moved.expect("`cp` can be started").success());
    std::fs::remove_dir_all(&app).expect("it can be removed");
    std::os::unix::fs::symlink(volume.path(), &app).expect("it can be linked");
    service.start().await;
    volume
}

/// Sends until every gateway has refused for want of room.
async fn fill(service: &Service) {
    let mut clients = JoinSet::new();
    let luggage = Arc::new("x".repeat(LUGGAGE));
    for number in 0..CLIENTS {
        let replica = u8::try_from(number % 4).expect("a remainder by four");
        let url = format!("{}/total", service.gateway(replica));
        clients.spawn(fill_by(url, Arc::clone(&luggage)));
    }
    clients.join_all().await;
}

async fn fill_by(url: String, luggage: Arc<String>) {
    let (http, started) = (Http::default(), Instant::now());
    loop {
        let request = Request::get(&url).header("x-luggage", luggage.as_str());
        let request = request
            .body(Full::<Bytes>::default())
            .expect("it is a request");
        let answer = http.send(request, Duration::from_secs(30)).await;
        let full = answer.is_ok_and(|answer| {
            answer.status == 503 && answer.text().contains("disk is nearly full")
        });
        if full {
            return;
        }
        assert!(
            started.elapsed() < TIME,
            "{url} never said that its disk is full"
        );
    }
}
