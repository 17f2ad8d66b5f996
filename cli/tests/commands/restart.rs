//! A restart of `byz run` takes the options that it is not given from the last run.

use serde_json::Value;

use crate::local::{Project, free_ports};

const RECORDED: &str = "--faults 0 --name shop --state directory --restart-every 70 --determinism own \
    --state-exclude *.pid --health-path /up --read-only-path /clock --replay report --view copy \
    --host shop.example --client-signatures --public-ledger --max-body-bytes 5000";

fn settings(project: &Project) -> [String; 2] {
    ["data/service.json", "data/replica-0/sidecar.json"].map(|name| project.read(name))
}

fn assert_refused(project: &Project, options: &str, words: &str) {
    let (code, printed) = project.byz(&format!("run --data ../data {options}"));
    assert!(code == 2 && printed.contains(words), "{options}: {printed}");
}

#[test]
fn a_restart_needs_only_the_data_directory_and_refuses_a_conflict() {
    let (project, port) = (Project::new(), free_ports());
    drop(project.run(&format!(
        "--port {port} {RECORDED} --state-logs *.log --stop-grace 30s -- python3 app.py"
    )));
    let first = settings(&project);
    drop(project.run(""));
    assert_eq!(settings(&project), first);
    assert!(project.read("run.log").contains("--state directory"));
    for (options, words) in [
        ("--state memory", "--state was directory, now it is memory"),
        ("--determinism provided", "--determinism was own"),
        ("--restart-every 80", "--restart-every was 70, now it is 80"),
        ("--faults 1", "add --reconfigure"),
        ("-- python3 ./app.py", "add --switch"),
        ("--reset-options -- python3 app.py", "--host was"),
    ] {
        assert_refused(&project, options, words);
    }
}

#[test]
fn the_options_of_an_earlier_release_follow_from_its_records() {
    let (project, port) = (Project::new(), free_ports());
    drop(project.run(&format!("--port {port} {RECORDED} -- python3 app.py")));
    let (first, file) = (settings(&project), "data/versions/serving.json");
    let mut serving: Value = serde_json::from_str(&project.read(file)).unwrap();
    serving.as_object_mut().unwrap().remove("options");
    project.write(file, &serving.to_string());
    drop(project.run("-- python3 app.py"));
    assert_eq!(settings(&project), first);
}

#[test]
fn options_beside_a_manifest_are_kept_and_edits_of_the_manifest_still_count() {
    let (project, port) = (Project::new(), free_ports());
    let manifest = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
        metadata: {name: shop}\nspec:\n  app: {image: shop}\n";
    let signed = format!("{manifest}  http: {{clientSignatures: true}}\n");
    project.write("shop.yaml", &signed);
    drop(project.run(&format!(
        "-f ../shop.yaml --port {port} --faults 0 --public-ledger -- python3 app.py"
    )));
    let first = settings(&project);
    drop(project.run("-f ../shop.yaml"));
    assert_eq!(settings(&project), first);
    project.write("shop.yaml", manifest);
    assert_refused(&project, "-f ../shop.yaml", "clientSignatures was true");
}
