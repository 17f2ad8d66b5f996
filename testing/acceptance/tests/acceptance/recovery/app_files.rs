//! A recovery and a backup carry the files of a `Directory` app forward, so that a write which does not
//! replay is not lost.

use std::fs;
use std::sync::Arc;

use byzantine_base::telemetry::status::Status;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::{Call, Client, Launch, Service, backups};
use serde_json::json;
use tempfile::TempDir;

use super::hosts::step;
use super::{LOSSLESS, destroy, digest, recover, says, text};

/// Whether a batch is carried depends on when the survivors have synced their journals.
const MAX_KILLS: usize = 30;

const NOTHING_CARRIED: &str = "ordered again: 0.";

/// Crash-safe notes. Once they have expired, the app refuses a write to `/dated`.
struct Notes {
    service: Service,
    client: Arc<Client>,
    faults: TempDir,
    count: usize,
}

#[tokio::test(flavor = "multi_thread")]
async fn every_member_gets_the_files_that_the_survivors_have_in_common() {
    let mut notes = Notes::after(&["/", "/dated", "/"]).await;
    notes.lose(&[2, 3]);
    // The configurations still name the former place.
    let (data, moved) = (
        notes.service.data(),
        notes.service.data().with_extension("moved"),
    );
    fs::rename(&data, &moved).unwrap();
    let declined = byz(["recover", "--data", &text(&moved)]);
    says(&declined, 1, &["after call 3, from these replicas: 0, 1."]);
    fs::rename(&moved, &data).unwrap();
    let recovered = recover(&notes.service, &["--yes"]);
    says(&recovered, 0, &[LOSSLESS]);
    assert_eq!(notes.kept(), vec![notes.kept()[0].clone(); 4]);
    notes.continue_as_advised(&recovered).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_carried_write_that_is_refused_this_time_is_not_lost() {
    for _ in 0..MAX_KILLS {
        let mut notes = Notes::after(&["/", "/dated"]).await;
        notes.lose(&[2, 3]);
        let recovered = recover(&notes.service, &["--yes"]);
        says(&recovered, 0, &[LOSSLESS]);
        if !recovered.output.contains(NOTHING_CARRIED) {
            notes.continue_as_advised(&recovered).await;
            return;
        }
    }
    panic!("the survivors had always synced their last certificate");
}

#[tokio::test(flavor = "multi_thread")]
async fn survivors_whose_files_differ_keep_their_own() {
    let mut notes = Notes::after(&["/dated", "/"]).await;
    notes.service.pause(1);
    notes.write("/").await;
    notes.lose(&[2, 3]);
    let recovered = recover(&notes.service, &["--yes"]);
    says(&recovered, 0, &["too few others have: 0, 1."]);
    let is_carried = !recovered.output.contains(NOTHING_CARRIED);
    assert_eq!(recovered.output.contains("NOT CHECKED"), is_carried);
    assert_eq!(recovered.output.contains(LOSSLESS), !is_carried);
    assert_eq!(notes.kept().len(), 2);
    let adopted = notes.continue_as_advised(&recovered).await;
    says(&adopted.unwrap(), 0, &["trusts replica 0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_plain_hosts_the_members_get_a_copy_that_was_kept_before() {
    let mut notes = Notes::after(&["/dated", "/"]).await;
    notes.fail_to_replay().await;
    notes.lose(&[]);
    let service = &notes.service;
    for (replica, lost) in [(0, "keys"), (0, "ledger"), (3, "keys"), (3, "ledger")] {
        fs::remove_dir_all(service.replica_directory(replica).join(lost)).unwrap();
    }
    let beside = |name: &str| text(&service.data().with_file_name(name));
    let (files, copies) = (["0", "1", "2", "3"].map(beside), ["a", "b"].map(beside));
    let reports = files.each_ref().map(String::as_str);
    for (replica, report) in (0..).zip(reports) {
        says(&step(service, "inspect", replica, &[report]), 0, &[]);
    }
    let plan = step(service, "plan", 0, &reports);
    says(&plan, 0, &["from these replicas: 1, 2."]);
    for (replica, place) in (1..).zip(&copies) {
        let data = service.replica_directory(replica).join("ledger");
        super::copy(&data, place.as_ref());
    }
    let accept = format!("--accept-recovery={}", digest(&plan));
    let options = [&*accept, "--from", &copies[0], "--from", &copies[1]];
    for replica in 0..4 {
        let installed = step(
            service,
            "install",
            replica,
            &[&options[..], &reports].concat(),
        );
        says(&installed, 0, &[]);
    }
    assert_eq!(notes.kept(), vec![notes.kept()[0].clone(); 4]);
    notes.continue_as_advised(&plan).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_has_the_kept_files() {
    let mut notes = Notes::after(&["/", "/dated", "/"]).await;
    notes.fail_to_replay().await;
    let (data, backup) = (notes.service.data(), backups::take(&notes.service, 2).await);
    notes.service.stop().await;
    let (policy, plain) = (data.with_file_name("policy"), data.with_file_name("plain"));
    fs::copy(notes.service.policy_file(), &policy).unwrap();
    let unchecked = backups::unpack(&backup, &policy, &plain)["unchecked"].to_string();
    assert!(unchecked.contains("files after call 3"), "{unchecked}");
    fs::remove_dir_all(data).unwrap();

    let files = [
        ("backup", backup),
        ("identity", backups::identity()),
        ("policy", policy),
    ];
    let [backup, identity, policy] = files.map(|(it, path)| format!("--{it}={}", text(&path)));
    let restored = recover(
        &notes.service,
        &[&backup, &identity, &policy, "--accept-loss"],
    );
    says(&restored, 0, &["this plan trusts replica 2"]);
    notes.continue_as_advised(&restored).await;
}

impl Notes {
    /// Every replica has executed these writes.
    async fn after(paths: &[&str]) -> Self {
        let faults = tempfile::tempdir().unwrap();
        let project = repository().join("testing/acceptance/apps/projects/notes");
        let launch = Launch::command(&["python3", "-S", "app.py", &text(faults.path())]);
        let launch = launch.with_options(&["--state=directory", "--crash-safe"]);
        let service = launch.in_project(&project).start().await;
        let mut notes = Self {
            client: service.following(None),
            service,
            faults,
            count: 0,
        };
        for path in paths {
            notes.write(path).await;
        }
        let last = notes.service.status(0).await.unwrap().settled_sequence;
        for replica in notes.service.replicas() {
            let executed = async || Some(notes.service.status(replica).await?.executed_sequence);
            until("it has executed them", executed, |it| *it >= Some(last)).await;
        }
        notes
    }

    async fn write(&mut self, path: &str) {
        self.count += 1;
        let call = Call::post(path, &json!(1), format!("note-{}", self.count));
        assert_eq!(self.client.call(&call, 0).await.json(), self.count);
    }

    /// Kills every process, destroys these replicas, and lets the notes expire.
    fn lose(&mut self, replicas: &[u8]) {
        self.service.kill_everything();
        destroy(&self.service, replicas);
        fs::write(self.faults.path().join("expired"), "").unwrap();
    }

    /// Only replicas 1 and 2 keep equal files, so none are adopted.
    async fn fail_to_replay(&mut self) {
        self.lose(&[]);
        for replica in [0, 3] {
            let files = self.service.replica_directory(replica).join("app");
            fs::write(files.join("writer"), [replica]).unwrap();
        }
        self.service.spawn();
        self.all_list(4).await;
    }

    /// Waits until every replica has found a difference, and knows of so many copies.
    async fn all_list(&self, count: usize) {
        let listed = |it: Status| Some(it.directory?.points?.copies.len());
        for replica in self.service.replicas() {
            let copies = async || self.service.status(replica).await.and_then(listed);
            until("it lists the copies", copies, |it| *it == Some(count)).await;
        }
    }

    /// The records of the members that have a kept copy.
    fn kept(&self) -> Vec<Vec<u8>> {
        let record = "ledger/directory-snapshots/kept";
        let read = |it| fs::read(self.service.replica_directory(it).join(record)).ok();
        self.service.replicas().filter_map(read).collect()
    }

    /// Starts the recovered service, and finds every note. Unless all members have got the same files,
    /// that takes the command that `byz status` names.
    async fn continue_as_advised(&mut self, plan: &Ran) -> Option<Ran> {
        self.client.accept_recovery(digest(plan)).await;
        let (data, copies) = (text(&self.service.data()), self.kept().len());
        self.service.spawn();
        let mut adopted = None;
        if copies < 4 {
            self.all_list(copies).await;
            let advice = format!("`byz recover --data {data} --from-files`");
            let status = async || byz(["status", "--data", &data]).output;
            until("it is advised", status, |it| it.contains(&advice)).await;
            let ran = recover(&self.service, &["--from-files", "--accept-loss"]);
            says(&ran, 0, &[]);
            adopted = Some(ran);
        }
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.write("/").await;
        adopted
    }
}
