//! `byz recover`: a service that has lost its quorum serves again, and says what that has cost.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod app_files;
mod hosts;
mod state;
mod survivors;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_harness::Launch;
use byzantine_harness::Service;
use byzantine_harness::comeback::ledgers_are_equal;
use byzantine_harness::programs::{Ran, byz};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::recovery::{destroy, digest, recover};
use byzantine_harness::wallet::Wallet;
use byzantine_proof::Digest;
use tokio::sync::watch;

const LOSSLESS: &str = "No acknowledged request is lost";

/// A user of `byz call`, with files of their own.
struct User {
    directory: PathBuf,
    gateway: String,
}

impl User {
    fn of(service: &Service, name: &str) -> Self {
        let directory = service.data().with_file_name(name);
        fs::create_dir(&directory).unwrap();
        fs::copy(service.policy_file(), directory.join("policy")).unwrap();
        let gateway = service.gateway(0);
        Self { directory, gateway }
    }

    fn file(&self, name: &str) -> String {
        text(&self.directory.join(name))
    }

    fn byz(&self, arguments: &[&str]) -> Ran {
        let policy = self.file("policy");
        byz(arguments.iter().copied().chain(["--policy", &policy]))
    }

    /// Opens an account, and saves the receipt under its name.
    fn open(&self, owner: &str) -> Ran {
        let (url, receipt) = (format!("{}/accounts", self.gateway), self.file(owner));
        let body = format!(r#"{{"owner":"{owner}","opening":0}}"#);
        self.byz(&[
            "call", &url, "--json", &body, "--key", owner, "-i", "-o", &receipt,
        ])
    }

    fn read(&self) -> Ran {
        self.byz(&[
            "call",
            &format!("{}/total", self.gateway),
            "--max-time",
            "20",
        ])
    }

    fn accept(&self, digest: Digest, receipts: &[&str]) -> Ran {
        let receipts: Vec<_> = receipts.iter().map(|it| self.file(it)).collect();
        let digest = digest.to_string();
        let mut arguments = vec!["policy", &self.gateway, "--accept-recovery", &digest];
        arguments.extend(receipts.iter().flat_map(|it| ["--receipt", it]));
        self.byz(&arguments)
    }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

#[track_caller]
fn says(ran: &Ran, code: i32, parts: &[&str]) {
    let printed = format!("{}{}", ran.output, ran.errors);
    let has_all = parts.iter().all(|it| printed.contains(it));
    assert!(
        ran.code == Some(code) && has_all,
        "not {code} and {parts:?}: {ran:#?}"
    );
}

fn start_is_refused(service: &Service, cause: &str) {
    let (data, port) = (
        text(&service.data()),
        service.gateway_address(0).port().to_string(),
    );
    let ran = byz(["run", "--data", &data, "--port", &port, "--", "wallet"]);
    says(&ran, 1, &[cause, "byz recover --data"]);
}

fn copy(from: &Path, to: &Path) {
    let copied = std::process::Command::new("cp")
        .arg("-a")
        .args([from, to])
        .status();
    assert!(copied.unwrap().success());
}

/// The digest of each file of a ledger and its journal.
fn contents(data: &Path) -> Vec<Digest> {
    let mut files = byzantine_harness::machine::files_below(&data.join("journal"));
    files.push(data.join("ledger.redb"));
    files
        .iter()
        .map(|it| Digest::of(&fs::read(it).unwrap()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_four_are_destroyed_under_load_and_no_payment_is_lost() {
    let mut service = Launch::wallet().start().await;
    let (client, user) = (service.following(None), User::of(&service, "user"));
    let mut wallet = Wallet::open(&client, 8).await;
    let (stop, stopped) = watch::channel(false);
    let mut load = wallet.keep_paying(Duration::from_millis(5), stopped);
    says(&recover(&service, &["--yes"]), 1, &["in use"]);
    says(&user.read(), 0, &[]);
    load.more(30).await;
    service.kill_everything();
    let needless = recover(&service, &["--yes"]);
    says(&needless, 1, &["the quorum is not lost"]);

    destroy(&service, &[0, 3]);
    let survivor = service.replica_directory(1);
    let (before, key) = (
        contents(&survivor.join("ledger")),
        survivor.join("keys/cosigner.key"),
    );
    let (old_key, preview) = (fs::read(&key).unwrap(), recover(&service, &[]));
    says(&preview, 1, &[LOSSLESS, "replica 0: not used", "add --yes"]);
    start_is_refused(&service, "2 of 4 members");
    assert_eq!(contents(&survivor.join("ledger")), before);
    assert_eq!(fs::read(&key).unwrap(), old_key);
    let recovered = recover(&service, &["--yes"]);
    says(&recovered, 0, &[LOSSLESS]);
    let accepted = digest(&recovered);
    assert_eq!(digest(&preview), accepted);
    let aside = format!("before-recovery-{:.16}", accepted.to_string());
    assert_eq!(contents(&survivor.join("ledger").join(&aside)), before);
    assert!(survivor.join(aside).join("app").is_dir());
    let files = byzantine_harness::machine::files_below(&survivor);
    assert!(files.iter().all(|it| fs::read(it).unwrap() != old_key));

    client.accept_recovery(accepted).await;
    service.start().await;
    load.more(10).await;
    says(&user.read(), 1, &["E_RECOVERED", "--accept-recovery"]);
    says(
        &user.accept(Digest::of(b"another"), &[]),
        1,
        &["the policy is unchanged"],
    );
    says(
        &user.accept(accepted, &[]),
        0,
        &["policy.checkpoint: survived"],
    );
    says(&user.read(), 0, &[]);
    apply(&service, &["--replace", "2"]).await;
    all_in(&mut service, 2, 2).await;
    stop.send(true).unwrap();
    wallet.finish(load).await;
    wallet.check("end").await;
    wallet.repeat(10).await;
    assert!(client.liars().is_empty(), "{:?}", client.refusals());
    service.stop().await;
    ledgers_are_equal(&service);
    says(
        &byz(["policy", "--data", &text(&service.data())]),
        0,
        &["/2-"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn with_three_destroyed_a_client_learns_which_receipt_survived() {
    let mut service = Launch::wallet().start().await;
    let [user, absent] = ["user", "absent"].map(|it| User::of(&service, it));
    says(&user.read(), 0, &[]);
    says(&user.open("early"), 0, &[]);
    byzantine_harness::comeback::caught_up(&mut service, 3).await;
    service.pause(3);
    says(&user.open("late"), 0, &[]);
    service.kill_everything();
    let [data, old, new] = ["data", "old", "new"].map(|it| service.data().with_file_name(it));
    says(&recover(&service, &[]), 1, &["the quorum is not lost"]);
    copy(&data, &old);
    destroy(&service, &[0, 1, 2]);
    let unaccepted = recover(&service, &["--yes"]);
    says(&unaccepted, 1, &["MAY BE LOST", "add --accept-loss"]);
    let recovered = recover(&service, &["--accept-loss"]);
    says(&recovered, 0, &["MAY BE LOST"]);
    says(&recovered, 0, &["# recovery-ended-epoch 0"]);
    service.start().await;
    let fates = ["early: survived", "late: lost", "policy.checkpoint: lost"];
    let accepted = user.accept(digest(&recovered), &["early", "late"]);
    says(&accepted, 0, &fates);
    for receipt in ["early", "late"] {
        let verified = user.byz(&["verify", &user.file(receipt)]);
        says(&verified, 0, &["has ended"]);
    }
    service.stop().await;

    // The three lost members return, and are a quorum of the ended epoch.
    fs::rename(&data, &new).unwrap();
    fs::rename(&old, &data).unwrap();
    destroy(&service, &[3]);
    service.start_without(Some(3)).await;
    says(&user.read(), 1, &["E_EPOCH", "has ended"]);
    the_policy_alone_refuses_the_lost_members(&service, &user);
    service.kill_everything();

    // One of them takes its old place among the new members.
    fs::rename(&data, &old).unwrap();
    fs::rename(&new, &data).unwrap();
    destroy(&service, &[1]);
    fs::rename(old.join("replica-1"), service.replica_directory(1)).unwrap();
    service.start_without(Some(1)).await;
    service.printed("a recovery that is not accepted").await;
    says(&user.open("late"), 0, &[]);
    let response = fs::read_to_string(user.file("late")).unwrap();
    assert!(response.starts_with("HTTP/1.1 201"));
    assert!(!service.is_ready(1).await);
    service.kill_everything();

    destroy(&service, &[2]);
    let second = recover(&service, &["--yes"]);
    says(&second, 0, &[LOSSLESS]);
    service.start().await;
    says(&user.read(), 1, &["E_RECOVERED"]);
    let fates = [
        "early: survived",
        "late: survived",
        "policy.checkpoint: survived",
    ];
    says(&user.accept(digest(&second), &["early", "late"]), 0, &fates);
    let digests = [digest(&recovered), digest(&second)];
    missed_recoveries_are_accepted_together(&absent, digests);
    service.stop().await;
    replay_needs_acceptance(&service, digests);
}

/// Without an epochs file too. Their receipts still verify.
fn the_policy_alone_refuses_the_lost_members(service: &Service, user: &User) {
    let bare = User::of(service, "bare");
    fs::copy(user.file("policy"), bare.file("policy")).unwrap();
    says(&bare.read(), 1, &["E_EPOCH", "lost members are running"]);
    let verified = bare.byz(&["verify", &user.file("late")]);
    says(&verified, 0, &["has ended"]);
}

fn missed_recoveries_are_accepted_together(user: &User, digests: [Digest; 2]) {
    let option = |digest| format!("--accept-recovery={digest}");
    let ([first, second], false_one) = (digests.map(option), option(Digest::of(b"another")));
    let accept = |options: &[&str]| user.byz(&[&["policy", &user.gateway], options].concat());
    for options in [&[&*first][..], &[&second], &[&first, &second, &false_one]] {
        says(&accept(options), 1, &["every recovery", "unchanged"]);
    }
    says(&user.read(), 1, &["E_RECOVERED"]);
    says(&accept(&[&second, &first, &first]), 0, &["accepted"]);
    let compared = accept(&["--compare", "no-such-policy"]);
    assert!(compared.errors.contains("no-such-policy"), "{compared:?}");
    says(&user.read(), 0, &[]);
}

fn replay_needs_acceptance(service: &Service, digests: [Digest; 2]) {
    let (data, membership) = (
        text(&service.data()),
        text(&service.data().join("membership")),
    );
    let audit = [
        "audit",
        "--replay",
        "--data",
        &data,
        "--membership",
        &membership,
    ];
    let app = ["--no-project", "--", "wallet", "--data", "{data}"];
    let [first, second] = digests.map(|it| format!("--accept-recovery={it}"));
    says(
        &byz([&audit[..], &[&first], &app].concat()),
        3,
        &["E_RECOVERED"],
    );
    says(
        &byz([&audit[..], &[&first, &second], &app].concat()),
        0,
        &[],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_start_changes_no_survivor_of_a_service_that_was_never_seen_ready() {
    let mut service = Launch::wallet().start().await;
    let user = User::of(&service, "user");
    // The votes for the second request make the certificate of the first durable.
    for owner in ["early", "late"] {
        says(&user.open(owner), 0, &[]);
        byzantine_harness::comeback::caught_up(&mut service, 2).await;
    }
    service.kill_everything();
    // `byz run` had no time to see it ready, so the next one looks for responses in each replica.
    fs::write(service.data().join("starting"), "").unwrap();
    destroy(&service, &[0, 3]);
    let survivors = [1, 2].map(|it| service.replica_directory(it).join("ledger"));
    let is_left_alone = || {
        let before = survivors.each_ref().map(|it| contents(it));
        start_is_refused(&service, "2 of 4 members");
        assert_eq!(survivors.each_ref().map(|it| contents(it)), before);
    };
    is_left_alone();
    // If the replica seems never to have had a journal, it looks in the ledger.
    fs::remove_file(service.replica_directory(1).join("keys/has-voted")).unwrap();
    fs::remove_dir_all(survivors[0].join("journal")).unwrap();
    is_left_alone();

    let recovered = recover(&service, &["--accept-loss"]);
    says(&recovered, 0, &[]);
    service.start().await;
    let accepted = user.accept(digest(&recovered), &["early"]);
    says(&accepted, 0, &["early: survived"]);
    service.stop().await;
}
