//! A restart of `byz run` takes from the service's record the options that it would be refused without.

use serde_json::{Value, json};

use crate::local::{Project, free_ports};

const APP: &str = "-- python3 app.py";

const FIXED: &str =
    "--name shop --state directory --restart-every 70 --determinism own --public-ledger";

const CHANGEABLE: &str = "--faults 0 --host shop.example --client-signatures";

/// Each of these would be a danger if it outlasted its run.
const FOR_ONE_RUN: &str = "--state-exclude *.pid --state-logs *.log --replay report --crash-safe \
    --health-path /up --read-only-path /clock --stop-grace 1s";

fn settings(project: &Project) -> [Value; 2] {
    let names = ["data/service.json", "data/replica-0/sidecar.json"];
    names.map(|name| serde_json::from_str(&project.read(name)).unwrap())
}

fn assert_refused(project: &Project, options: &str, words: &str) {
    let (code, printed) = project.byz(&format!("run --data ../data {options}"));
    assert!(code == 2 && printed.contains(words), "{options}: {printed}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_restart_keeps_what_is_recorded_and_nothing_else() {
    let (project, port) = (Project::new(), free_ports());
    drop(project.run(&format!("--port {port} {FIXED} {CHANGEABLE} {APP}")));
    let plain = settings(&project);
    drop(project.run(&format!("--port {port} {FOR_ONE_RUN} {APP}")));
    let log = project.read("run.log");
    assert!(log.contains(FIXED) && log.contains(CHANGEABLE), "{log}");
    assert_eq!(
        settings(&project)[1]["directory"]["exclude"],
        json!(["*.pid"])
    );
    drop(project.run(&format!("--port {port} {APP}")));
    assert_eq!(settings(&project), plain);
    for (options, words) in [
        ("--state memory", "--state was directory, now it is memory"),
        ("--determinism provided", "--determinism was own"),
        ("--restart-every 80", "--restart-every was 70, now it is 80"),
        ("--secret-generation 1", "add --switch"),
        ("--secret-generation 1 --switch", "public ledger is public"),
        ("--faults 1", "add --reconfigure"),
        ("--host other.example", "add --reconfigure"),
    ] {
        assert_refused(&project, &format!("{options} {APP}"), words);
    }
    assert_refused(&project, "-- python3 ./app.py", "add --switch");

    let _run = project.run(&format!("--port {port} --faults 0 --reconfigure {APP}"));
    assert!(
        project
            .read("run.log")
            .contains("removes --host shop.example")
    );
    crate::stand_in::until("the default HTTP settings", || {
        let http = settings(&project)[0]["identity"]["http"].to_string();
        !http.contains("shop.example") && !http.contains("clientSignatures")
    });
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn read_paths_last_until_they_are_changed() {
    let (project, port) = (Project::new(), free_ports());
    let paths_after = |options: &str| {
        drop(project.run(&format!("--port {port} --faults 0 {options} {APP}")));
        settings(&project)[1].get("readPaths").cloned()
    };
    assert_eq!(paths_after("--read-path /search"), Some(json!(["/search"])));
    assert_eq!(paths_after(""), Some(json!(["/search"])));
    assert_eq!(paths_after("--no-read-paths"), None);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn history_and_its_archive_last_until_they_are_changed() {
    let (project, port) = (Project::new(), free_ports());
    let ledger_after = |options: &str| {
        drop(project.run(&format!("--port {port} --faults 0 {options} {APP}")));
        settings(&project)[1]["ledger"].clone()
    };
    assert_eq!(ledger_after(""), Value::Null);
    // The archive is inside the project, which must not seem edited because of it.
    let archived = ledger_after("--history bounded --archive old");
    assert_eq!(archived["history"], "Bounded");
    let archive = std::path::Path::new(archived["archive"].as_str().unwrap());
    assert!(archive.ends_with("old/replica-0") && archive.is_dir());
    std::fs::write(archive.join("entries"), "of this service").unwrap();
    assert_eq!(ledger_after("--history keep"), Value::Null);
    assert_eq!(ledger_after("--history bounded"), archived);
    assert_eq!(ledger_after(""), archived);
    let log = project.read("run.log");
    assert!(
        log.contains("--history bounded") && !log.contains("changed"),
        "{log}"
    );

    for (options, words) in [
        ("--archive .", "other files"),
        ("--history keep --archive old", "--history bounded"),
        (
            "--fresh --history bounded --public-ledger",
            "--history keep",
        ),
        ("--restart-at-most 9000", "add --state directory"),
        ("--compare-path rows", "--compare-path"),
        ("--secret-generation 1000001", "--secret-generation"),
    ] {
        assert_refused(&project, &format!("{options} {APP}"), words);
    }
    assert_eq!(ledger_after("--no-archive"), json!({"history": "Bounded"}));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_manifest_that_ends_a_bounded_history_gets_a_warning() {
    let (project, port) = (Project::new(), free_ports());
    project.write(
        "shop.yaml",
        "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
        metadata: {name: shop}\nspec: {faultTolerance: 0, app: {image: local}}\n",
    );
    let warns = |options| {
        drop(project.run(&format!("-f ../shop.yaml --port {port} {options} {APP}")));
        project.read("run.log").contains("this one prunes nothing")
    };
    assert_eq!(
        ["--history bounded", "", ""].map(warns),
        [false, true, false]
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_restart_without_its_manifest_is_not_advised_to_prune_without_an_archive() {
    let (project, port) = (Project::new(), free_ports());
    project.write(
        "shop.yaml",
        "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
        metadata: {name: shop}\nspec: {faultTolerance: 0, app: {image: local}, \
        storage: {ledger: {history: Bounded, archive: {claimName: old}}}}\n",
    );
    drop(project.run(&format!("-f ../shop.yaml --port {port} {APP}")));
    drop(project.run(&format!("--port {port} {APP}")));
    let printed = project.read("run.log");
    assert!(printed.contains("bounded --archive DIR"), "{printed}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn only_one_copy_of_a_service_writes_to_an_archive() {
    let (project, port) = (Project::new(), free_ports());
    let bounded = format!("--port {port} --faults 0 --history bounded");
    let run = |data, options| drop(project.run_in(data, &format!("{bounded} {options} {APP}")));
    run("original", "--archive ../old");
    let [original, gone] = ["original", "gone"].map(|it| project.root.join(it));
    for (from, to) in [("original", "data"), ("old", "new")] {
        let mut copy = std::process::Command::new("cp");
        copy.args(["-a", from, to]).current_dir(&project.root);
        assert!(copy.status().unwrap().success());
    }
    for options in ["", "--archive ../old"] {
        assert_refused(
            &project,
            &format!("{bounded} {options} {APP}"),
            "another copy",
        );
    }
    run("data", "--archive ../new");
    run("other", "--archive ../old");
    run("original", "");

    std::fs::rename(&original, &gone).unwrap();
    run("data", "--archive ../old");
    std::fs::rename(&gone, &original).unwrap();
    let (code, printed) = project.byz(&format!("run --data ../original {bounded} {APP}"));
    assert!(code == 2 && printed.contains("another copy"), "{printed}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_restarted_service_says_why_it_does_not_prune_and_when_its_disk_is_full() {
    let (project, port) = (Project::new(), free_ports());
    let options = format!("--port {port} --faults 0 --state none");
    let status = |more: &str| {
        let (code, printed) = project.byz(&format!("status --verbose --data ../data{more}"));
        assert_eq!(code, 0, "{printed}");
        printed
    };
    let first = project.run(&format!("{options} {APP}"));
    for words in [
        "the history is Keep",
        "not been measured",
        "--history bounded",
    ] {
        assert!(status("").contains(words), "{}", status(""));
    }
    drop(first);

    // Half an hour in which the use grew by a petabyte every ten minutes.
    project.write(
        "data/replica-0/ledger/growth.json",
        &json!([0, 1_u64 << 50, 2_u64 << 50, 3_u64 << 50]).to_string(),
    );
    let second = project.run(&format!("{options} {APP}"));
    assert!(status("").contains("full within a day"), "{}", status(""));
    drop(second);

    let _third = project.run(&format!("{options} --history bounded {APP}"));
    let document: Value = serde_json::from_str(&status(" --output json")).unwrap();
    let ledger = &document["replicas"][0]["status"]["ledger"];
    assert_eq!(ledger["growthBytesPerDay"], 144_u64 << 50);
    assert_eq!(
        [&ledger["notPruning"], &ledger["horizon"]],
        [&Value::Null, &json!(0)]
    );
    assert!(status("").contains("old entries are pruned"));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_service_of_a_manifest_takes_nothing_from_its_record() {
    for fields in [
        "app: {image: local, env: [{name: MODE, value: live}]}",
        "app: {image: local, timeout: 5m}",
        "app: {image: local}\n  overrides: [{ordinal: 0, env: [{name: STORE, value: a}]}]",
    ] {
        assert_needs_manifest(fields);
    }
}

fn assert_needs_manifest(fields: &str) {
    let (project, port) = (Project::new(), free_ports());
    let manifest = &format!(
        "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
        metadata: {{name: shop}}\nspec:\n  faultTolerance: 0\n  {fields}\n"
    );
    let public = format!("{manifest}  http: {{publicLedger: true}}\n");
    project.write("shop.yaml", &public);
    drop(project.run(&format!("-f ../shop.yaml --port {port} {APP}")));
    assert_refused(&project, APP, "the data of another service");
    project.write("shop.yaml", manifest);
    assert_refused(
        &project,
        &format!("-f ../shop.yaml {APP}"),
        "publicLedger was true",
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn settings_that_no_switch_can_give_are_refused_before_anything_starts() {
    let (project, port) = (Project::new(), free_ports());
    let first = format!("--port {port} --faults 0 --secret-generation 2 {APP}");
    drop(project.run(&first));
    for (options, words) in [
        ("--secret-generation 3", "or as a Directory app"),
        ("--secret-generation 1", "to at least 2"),
        ("--state directory", "--compare-path"),
        ("--state none", "--state was memory, now it is none"),
        ("--confirm-conversion v2", "add --state directory"),
        (
            "--state directory --confirm-conversion v2.dir-10-s1a2b3c4d",
            "the serving version is initial",
        ),
    ] {
        assert_refused(&project, &format!("{options} --switch {APP}"), words);
    }
}
