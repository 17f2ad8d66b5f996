//! The operator reports its version without a cluster or any settings.

use std::process::Command;

#[test]
fn the_version_is_printed() {
    let expected = format!("byzantine-operator {}\n", byzantine_version::VERSION);
    for flag in ["--version", "-V"] {
        let mut operator = Command::new(env!("CARGO_BIN_EXE_byzantine-operator"));
        let output = operator.arg(flag).env_clear().output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}
