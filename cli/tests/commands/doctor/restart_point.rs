//! The doctor tries a restart point, and chooses the state type by its result.

use super::{APP, kinds, report};

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn state_in_memory_is_lost_and_new_random_numbers_are_no_loss() {
    let requests = [
        "POST /random-notes",
        "GET /notes",
        "POST /draft",
        "GET /draft",
        "POST /lines",
        "GET /lines",
    ];
    let (code, report) = report("--state=directory", &requests, &APP);
    let expected = ["restart-point GET /draft", "restart-point GET /lines"];
    assert_eq!(kinds(&report["findings"]), expected, "{report:#}");
    assert_eq!(code, 1);
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_that_loses_state_passes_with_memory() {
    let (code, report) = report("", &["POST /notes", "POST /draft", "GET /draft"], &APP);
    assert_eq!(kinds(&report["restartPoint"]), ["restart-point GET /draft"]);
    assert_eq!((code, report["state"].as_str()), (0, Some("memory")));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn a_token_from_a_secret_of_the_start_is_a_warning() {
    let (code, report) = report("", &["POST /login", "POST /notes", "GET /notes"], &APP);
    assert_eq!(
        kinds(&report["warnings"]),
        ["start-up-randomness POST /login"]
    );
    assert_eq!((code, report["state"].as_str()), (0, Some("directory")));
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn an_app_must_start_on_its_own_files() {
    let app = ["sh", "-c", "mkdir lock && exec python3 -S notes.py"];
    let (code, report) = report("--state=directory", &["GET /"], &app);
    assert_eq!(kinds(&report["findings"]), ["restart-point GET /"]);
    let message = report["findings"][0]["message"].as_str().unwrap();
    assert!(code == 1 && message.contains("does not start"), "{message}");
}
