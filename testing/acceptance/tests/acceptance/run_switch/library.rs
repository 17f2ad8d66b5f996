//! The library belongs to the app's version, and a switch by snapshot takes the latest.

use std::fs;
use std::net::TcpListener;

use byzantine_behavior::{LATEST, LibraryVersion};
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::{Ran, byz, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::{Call, Launch, Service, backups, recovery};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};

const APP: [&str; 3] = ["python3", "-S", "app.py"];
const DIRECTORY: &str = "state: {type: Directory, crashSafe: true}";

/// A service that has adopted the current behavior version.
struct Adopted {
    service: Service,
    launch: Launch,
    project: TempDir,
    manifest: NamedTempFile,
    calls: u32,
}

impl Adopted {
    async fn of_version(created: u32, settings: &str) -> Self {
        let project = tempfile::tempdir().unwrap();
        let app = repository().join("testing/acceptance/apps/projects/reaching/app.py");
        fs::copy(app, project.path().join("app.py")).unwrap();
        fs::create_dir(project.path().join(".git")).unwrap();
        let launch = Launch::command(&APP).in_project(project.path());
        let manifest = NamedTempFile::new().unwrap();
        let text = format!(
            "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\nmetadata: {{name: app}}\n\
             spec: {{app: {{image: unused, {settings}}}, http: {{behavior: {created}}}}}\n"
        );
        fs::write(&manifest, text).unwrap();
        let launch = launch.with_options(&["-f", manifest.path().to_str().unwrap()]);
        let launch = launch.with_variable("BYZANTINE_TEST_BEHAVIOR", &created.to_string());
        let mut service = launch.clone().start().await;
        apply(&service, &["--behavior", &LATEST.to_string()]).await;
        all_in(&mut service, 1, 0).await;
        Self {
            service,
            launch,
            project,
            manifest,
            calls: 0,
        }
    }

    /// Returns the library version that the app found in each POST so far.
    async fn post(&mut self, body: Value) -> Value {
        self.calls += 1;
        let call = Call::post("/", &body, format!("call-{}", self.calls));
        self.service.following(None).call(&call, 0).await.json()
    }

    async fn restart(&mut self) {
        self.service.stop().await;
        self.service.reconfigure(self.launch.clone());
        self.service.start().await;
    }

    /// Starts an edited project with `--switch`, and returns what is printed up to the outcome.
    async fn switch(&mut self, options: &[&str]) -> String {
        self.service.stop().await;
        let (before, release) = (self.service.console().len(), self.calls.to_string());
        fs::write(self.project.path().join("release"), release).unwrap();
        let launch = self.launch.clone().with_options(&["--switch"]);
        self.service.reconfigure(launch.with_options(options));
        self.service.spawn();
        let printed = async || self.service.console()[before..].to_owned();
        let has_ended = |it: &String| it.contains("switched:") || it.contains("keeps serving");
        until("the switch ends", printed, has_ended).await
    }

    /// The label and the library of the serving version.
    async fn serving(&mut self) -> (String, u32) {
        self.service.ready(0).await;
        let status = self.service.status(0).await.unwrap();
        (status.configuration.unwrap().app, status.library)
    }

    fn run(&self, command: &str, more: &[&str]) -> Ran {
        let data = self.service.data().display().to_string();
        tokio::task::block_in_place(|| byz([&[command, "--data", &data], more].concat()))
    }

    /// Starts it after a recovery that has kept one call of version 8, and two of the latest.
    async fn assert_continues(&mut self, recovered: &Ran) {
        let (digest, latest) = (recovery::digest(recovered), LibraryVersion::LATEST.number());
        self.service.reconfigure(self.launch.clone());
        self.service.start().await;
        let client = self.service.following(None);
        client.accept_recovery(digest).await;
        let call = Call::post("/", &json!({}), "recovered");
        let entries = client.call(&call, 0).await.json();
        assert_eq!(entries, json!([8, latest, latest, latest]));
        self.service.stop().await;
    }

    fn assert_audit_passes(&self, label: &str) {
        let project = self.project.path().to_str().unwrap();
        let version = format!("{label}={}", APP.join(" "));
        let options = ["--replay", "--project", project, "--app-version", &version];
        let ran = self.run("audit", &[&options[..], &["--"], &APP].concat());
        assert_eq!(ran.code, Some(0), "{ran:?}");
    }
}

/// Adoption: each call is replayed and audited with the library that it first had.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_keeps_its_library_until_a_switch_by_snapshot() {
    let latest = LibraryVersion::LATEST.number();
    let mut it = Adopted::of_version(8, DIRECTORY).await;
    assert_eq!(it.post(json!({})).await, json!([8]));
    it.restart().await;
    assert_eq!(it.post(json!({})).await, json!([8, 8]));
    assert_eq!(it.serving().await, ("initial".to_owned(), 8));

    let printed = it.switch(&[]).await;
    assert!(printed.contains("switched:"), "{printed}");
    assert_eq!(it.post(json!({})).await, json!([8, 8, latest]));
    it.restart().await;
    assert_eq!(it.post(json!({})).await, json!([8, 8, latest, latest]));
    let (label, library) = it.serving().await;
    assert!(label.contains(&format!(".d{latest}-")), "{label}");
    assert_eq!(library, latest);
    it.service.stop().await;
    it.assert_audit_passes(&label);

    // Later versions inherit it, also with another secret.
    it.restart().await;
    assert_eq!(it.run("purge", &["--yes"]).code, Some(0));
    assert_eq!(it.serving().await.1, latest);
    let text = fs::read_to_string(&it.manifest).unwrap();
    let rotated = text.replace("unused,", "unused, secretGeneration: 1,");
    fs::write(&it.manifest, rotated).unwrap();
    let printed = it.switch(&[]).await;
    assert!(printed.contains(&format!(".g1e0.d{latest}-")), "{printed}");
    assert_eq!(it.post(json!({})).await[4], latest);
    it.service.stop().await;
}

/// Adoption: the new version must find what the old one found.
#[tokio::test(flavor = "multi_thread")]
async fn a_switch_by_replay_keeps_the_library() {
    let mut it = Adopted::of_version(8, "").await;
    assert_eq!(it.post(json!({})).await, json!([8]));
    // That library has refused no call that the replay would now make.
    let printed = it.switch(&["--outbound-direct=allow"]).await;
    assert!(printed.contains("switched:"), "{printed}");
    assert_eq!(it.post(json!({})).await, json!([8, 8]));
    let (label, library) = it.serving().await;
    assert_eq!((label.contains('.'), library), (false, 8), "{label}");
    it.service.stop().await;
}

/// Adoption: the oldest library with a copy of the project, whose page has another length.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_takes_the_latest_library_and_a_refused_one_does_not() {
    let mut it = Adopted::of_version(2, DIRECTORY).await;
    assert_eq!(it.post(json!({})).await, json!([2]));
    let ruin = it.run("exec", &["--", "rm", "app.py"]);
    assert_eq!(ruin.code, Some(1), "{ruin:?}");
    all_in(&mut it.service, 1, 0).await;
    assert_eq!(it.post(json!({})).await, json!([2, 2]));
    let ran = it.run("exec", &["--", "true"]);
    assert_eq!(ran.code, Some(0), "{ran:?}");
    let latest = LibraryVersion::LATEST.number();
    assert_eq!(it.post(json!({})).await, json!([2, 2, latest]));
    it.service.stop().await;
}

/// Adoption: the app does each thing once, before a restart point, so no later start repeats it.
#[tokio::test(flavor = "multi_thread")]
async fn what_the_library_would_refuse_holds_a_switch_back_but_no_purge() {
    let provider = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = provider.local_addr().unwrap();
    let outside = tempfile::tempdir().unwrap();
    let (shared, file) = (
        outside.path().to_str().unwrap(),
        outside.path().join("orders"),
    );
    let mut it = Adopted::of_version(8, DIRECTORY).await;
    it.post(json!({"port": address.port(), "path": file})).await;
    it.post(json!({"path": ".git/index"})).await;
    let ran = it.run("exec", &["--", "true"]);
    assert_eq!(ran.code, Some(1), "{ran:?}");
    assert!(
        ran.errors.contains(&format!("connected to {address},")),
        "{ran:?}"
    );
    assert_eq!(it.run("purge", &["--yes"]).code, Some(0));
    let purged = it.serving().await;
    assert_eq!(purged.1, 8);

    let named = [
        address.to_string(),
        file.display().to_string(),
        "/.git".to_owned(),
    ];
    let block = "--outbound-direct=block";
    for (options, expected) in [
        (&[][..], [true; 3]),
        (&[block, "--shared-path", shared], [false, false, true]),
    ] {
        let printed = it.switch(options).await;
        let (before, why) = printed.split_once("was refused: ").expect(&printed);
        assert_eq!(
            named.each_ref().map(|it| why.contains(it)),
            expected,
            "{why}"
        );
        assert!(!before.contains("switching:"), "{before}");
        assert_eq!(it.serving().await, purged);
    }

    let printed = it.switch(&[block, "--refuse-writes"]).await;
    assert!(printed.contains("switched:"), "{printed}");
    let size = || fs::metadata(&file).unwrap().len();
    let before = size();
    let entries = it.post(json!({"path": file})).await;
    assert_eq!(entries, json!([8, 8, LibraryVersion::LATEST.number()]));
    assert!(size() > before, "the shared path is remembered");
    let is_kept = async || it.service.data().join("versions/seen.json").exists();
    until("the record is removed", is_kept, |it| !it).await;
    it.service.stop().await;
}

/// Adoption: each copy of the service continues with the library of its app version.
#[tokio::test(flavor = "multi_thread")]
async fn an_export_a_recovery_and_a_backup_follow_the_switch() {
    let latest = LibraryVersion::LATEST.number();
    let mut it = Adopted::of_version(8, DIRECTORY).await;
    it.post(json!({})).await;
    assert!(it.switch(&[]).await.contains("switched:"));
    assert_eq!(it.post(json!({})).await, json!([8, latest]));
    let [exported, policy] =
        ["exported", "policy"].map(|name| it.service.data().with_file_name(name));
    let ran = it.run("export", &[exported.to_str().unwrap()]);
    assert_eq!(ran.code, Some(0), "{ran:?}");
    let entries = fs::read_to_string(exported.join("entries")).unwrap();
    assert_eq!(entries, format!("[8, {latest}]"));

    // Both recoveries must replay this call.
    it.post(json!({})).await;
    fs::copy(it.service.policy_file(), &policy).unwrap();
    caught_up(&mut it.service, 2).await;
    let backup = backups::take(&it.service, 2).await;
    it.service.stop().await;
    recovery::destroy(&it.service, &[0, 3]);
    let recovered = recovery::recover(&it.service, &["--yes"]);
    it.assert_continues(&recovered).await;

    fs::remove_dir_all(it.service.data()).unwrap();
    let paths = [backup, backups::identity(), policy];
    let [backup, identity, policy] = paths.each_ref().map(|it| it.to_str().unwrap());
    let options = [
        "--accept-loss",
        "--accept-repeated-randomness",
        "--backup",
        backup,
        "--identity",
        identity,
        "--policy",
        policy,
    ];
    let restored = it.run("recover", &options);
    it.assert_continues(&restored).await;
}
