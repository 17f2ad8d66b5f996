//! Under `byz run`, a setting means the same as a field, as a flag and in its earlier form.

use serde_json::{Value, json};

use crate::local::{Project, free_ports};

fn write_manifest(project: &Project, annotations: &Value, app: Value) {
    let mut manifest = json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "shop", "annotations": annotations},
        "spec": {"faultTolerance": 0},
    });
    manifest["spec"]["app"] = app;
    project.write("shop.json", &manifest.to_string());
}

fn stored(project: &Project, name: &str) -> Value {
    serde_json::from_str(&project.read(&format!("data/{name}"))).unwrap()
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn only_an_existing_service_runs_with_earlier_forms() {
    let (project, port) = (Project::new(), free_ports());
    let settings = || {
        drop(project.run(&format!("--port {port} -f ../shop.json --switch")));
        assert!(
            !project.read("run.log").contains("switch"),
            "{}",
            project.read("run.log")
        );
        let directory = stored(&project, "replica-0/sidecar.json")["directory"].take();
        [
            stored(&project, "service.json"),
            stored(&project, "versions/serving.json"),
            directory,
        ]
    };
    let annotations = json!({
        "byzantine.dev/crash-safe": "true",
        "byzantine.dev/local-command": "python3 app.py",
        "byzantine.dev/quiet-time": "100ms",
        "byzantine.dev/state-logs": "*.log, logs/",
        "byzantine.dev/stop-grace": "2s",
    });
    let other = json!({"name": "A", "value": "a"});
    let env = json!([other, {"name": "BYZANTINE_AGREED_TIMING", "value": "1"}]);
    let earlier = json!({"image": "shop", "env": env, "state": {"type": "Directory"}});
    let advice = [
        r#"spec.app.state.stopGrace to "2s""#,
        "spec.app.agreedTiming to true",
    ];
    let is_refused = |line: &str| {
        let (code, printed) = project.byz(line);
        assert!(
            code != 0 && advice.iter().all(|it| printed.contains(it)),
            "{printed}"
        );
    };
    write_manifest(&project, &annotations, earlier.clone());
    is_refused("run --data ../data -f ../shop.json");
    is_refused("check ../shop.json");
    is_refused("doctor -f ../shop.json");

    let app = json!({
        "image": "shop", "env": [other], "agreedTiming": true,
        "local": {"command": ["python3", "app.py"]},
        "state": {
            "type": "Directory", "crashSafe": true, "logs": ["*.log", "logs/"],
            "quietTime": "100ms", "stopGrace": "2s",
        },
    });
    write_manifest(&project, &json!({}), app);
    let before = settings();
    assert_eq!(before[2]["quietTime"], "100ms");

    write_manifest(&project, &annotations, earlier);
    assert_eq!(settings(), before);
    let log = project.read("run.log");
    assert!(advice.iter().all(|it| log.contains(it)), "{log}");
    is_refused("run --data ../data -f ../shop.json --fresh");
    assert_eq!(stored(&project, "service.json"), before[0]);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn own_ports_last_until_they_are_turned_off() {
    let (project, port) = (Project::new(), free_ports());
    project.write("project/start.sh", "echo port=$PORT.; exec python3 app.py");
    let has_common_port = |options: &str| {
        drop(project.run(&format!(
            "--port {port} --faults 0 {options} -- sh start.sh"
        )));
        let log = project.read("data/replica-0/app.log");
        log.rsplit_once("port=").unwrap().1.starts_with("9475.")
    };
    assert!(!has_common_port("--own-ports"));
    assert!(!has_common_port(""));
    assert!(project.read("run.log").contains("recorded --own-ports"));
    assert!(has_common_port("--own-ports=false"));
    assert!(has_common_port(""));
}

#[test]
fn a_variable_that_a_flag_has_replaced_is_refused() {
    let project = Project::new();
    for command in ["run", "doctor"] {
        let mut byz = project.command(&format!("{command} -- true"));
        let ran = byz.env("BYZANTINE_OWN_PIDS", "1").output().unwrap();
        let printed = String::from_utf8(ran.stderr).unwrap();
        let names = ["--own-pids", "spec.app.local.ownPids", "BYZANTINE_OWN_PIDS"];
        assert!(names.iter().all(|it| printed.contains(it)), "{printed}");
        assert_eq!(ran.status.code(), Some(2));
    }
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_run_that_forgets_the_name_warns_of_a_second_service() {
    let (project, port) = (Project::new(), free_ports());
    let warns = |options: &str| {
        let line = format!("run --port {port} --faults 0 {options} -- python3 app.py");
        drop(project.start(project.command(&line)));
        project
            .read("run.log")
            .contains(".byzantine/shop has the same command")
    };
    assert_eq!(["--name shop", "", ""].map(warns), [false, true, false]);
}
