//! What `byz doctor` reports about an app whose responses differ between replicas.

use byzantine_harness::programs::{byz, repository};

fn dice() -> String {
    repository()
        .join("testing/acceptance/apps/dice.py")
        .display()
        .to_string()
}

#[test]
fn the_doctor_names_random_ids_and_the_clock() {
    let app = dice();
    let told = byz([
        "doctor",
        "--idle=0s",
        "--request",
        "GET /everything",
        "--",
        "python3",
        &app,
    ]);
    // Nothing is left to do: with the agreed time and randomness it answers alike.
    assert_eq!(told.code, Some(0), "{told:?}");
    for named in ["GET /everything", "/id", "/at", "randomness  equal"] {
        assert!(told.output.contains(named), "{named} in {told:?}");
    }
}

#[test]
fn the_doctor_finds_nothing_where_nothing_differs() {
    let app = dice();
    let told = byz([
        "doctor",
        "--idle=0s",
        "--request=GET /",
        "--",
        "python3",
        &app,
    ]);
    assert_eq!(told.code, Some(0), "{told:?}");
}
