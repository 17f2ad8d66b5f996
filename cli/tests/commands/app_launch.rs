//! The directory, arguments and variables that an app gets from each command that starts one.
//!
//! Its responses may depend on them, so the record of a released behavior version must not change:
//! stored requests would replay differently.

use std::collections::BTreeSet;

use byzantine_behavior::LATEST;
use regex_lite::Regex;

use crate::local::{Project, free_ports};

/// Appends one paragraph about its own start to the file `$1`, and becomes the app.
const RECORDER: &str = r#"{
    echo "directory $(pwd -P)"
    echo "input $(readlink /proc/$$/fd/0)"
    tr '\0' '\n' < /proc/$$/cmdline | sed '1d; s/^/argument /'
    tr '\0' '\n' < /proc/$$/environ | sed '/^PATH=/d; /^BYZANTINE_TEST_BEHAVIOR=/d; s/^/variable /' | sort
    echo
} | sed "s/\([= ]\)$PORT\$/\1PORT/; s/\(BYZANTINE_PORT=9475\):.*/\1:REAL/" >> "$1"
exec python3 app.py"#;

const MANIFEST: &str = "apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: shop}
spec:
  faultTolerance: 0
  app:
    image: shop
    state: {type: Directory}
    env:
      - {name: SETTINGS, value: ROOT/project/settings}
      - {name: LD_PRELOAD, value: libm.so.6}
      - {name: PYTHONHASHSEED, value: '7'}
      - {name: ZONE, value: shared}
  overrides:
    - {ordinal: 0, env: [{name: ZONE, value: own}]}
";

/// The distinct starts that were recorded since the last call.
fn take_starts(project: &Project, command: &str) -> String {
    let text = project
        .read("starts")
        .replace(project.root.to_str().unwrap(), "ROOT");
    let text = Regex::new(r"ROOT/tmp/\.tmp\w+")
        .unwrap()
        .replace_all(&text, "SCRATCH");
    project.write("starts", "");
    let starts: BTreeSet<_> = text.split_terminator("\n\n").collect();
    let titled = starts
        .into_iter()
        .map(|start| ["# byz ", command, "\n", start, "\n\n"].concat());
    titled.collect()
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn every_command_starts_an_app_as_recorded() {
    check_starts_of_version(LATEST, include_str!("app_launch.txt"));
}

/// Old data: a replay needs the environment of the first run.
#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn every_command_starts_an_app_of_version_7_as_it_always_has() {
    check_starts_of_version(7, include_str!("app_launch_7.txt"));
}

fn check_starts_of_version(behavior: u32, expected: &str) {
    let project = Project::new();
    let root = project.root.to_str().unwrap();
    project.write("project/start.sh", RECORDER);
    project.write("shop.yaml", &MANIFEST.replace("ROOT", root));
    let app = format!(
        "--view copy -- /bin/sh start.sh {root}/starts {{port}} {{replica}} {{data}}/db {root}/project/file"
    );
    let starts_of = |command: &str, options: &str| {
        let (code, printed) = project.byz(&format!("{command} {options}"));
        assert_eq!(code, 0, "{printed}");
        take_starts(&project, command)
    };
    let port = free_ports();
    let mut run = project.command(&format!(
        "run --data ../data --port {port} -f ../shop.yaml {app}"
    ));
    run.env(
        byzantine_config::TEST_BEHAVIOR_VARIABLE,
        behavior.to_string(),
    );
    let run = project.start(run);
    let mut found = take_starts(&project, "run");
    found += &starts_of(
        "bench",
        "--data ../data --requests 10 --clients 1 --duration 10ms",
    );
    drop(run);
    // The restart point at the stop may have started the app once more.
    project.write("starts", "");
    found += &starts_of(
        "audit --replay",
        &format!("--data ../data -f ../shop.yaml {app}"),
    );
    found += &starts_of("doctor", &format!("--pause 0s {app}"));
    assert!(
        found == expected,
        "the apps were started like this:\n{found}"
    );
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn what_a_python_app_prints_is_shown_at_once_and_a_reference_is_named() {
    let project = Project::new();
    let app = format!("print('a printed line')\n{}", include_str!("app.py"));
    project.write("project/app.py", &app);
    let manifest = "apiVersion: byzantine.dev/v1alpha1\nkind: ByzantineService\n\
        metadata: {name: shop}\nspec:\n  faultTolerance: 0\n  app:\n    image: shop\n    \
        determinism: Own\n    env: [{name: A, value: a}, {name: B, value: $(A)}]\n";
    project.write("shop.yaml", manifest);
    let port = free_ports();
    let _run = project.run(&format!("--port {port} -f ../shop.yaml -- python3 app.py"));
    let log = || project.read("data/replica-0/app.log");
    crate::stand_in::until("the printed line", || log().contains("a printed line"));
    let printed = project.read("run.log");
    assert!(printed.contains("spec.app.env[1].value: B"), "{printed}");
}
