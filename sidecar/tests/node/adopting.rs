//! The check of a volume before it is adopted.

use std::process::Command;

/// The file system itself is read-only, or only its mount.
const FILE_SYSTEM: &str = "remount,ro";
const MOUNT: &str = "remount,bind,ro";

/// Inspects a read-only volume whose root has that mode. Returns the error, if any.
fn inspect(options: &str, mode: &str, capabilities: &str) -> Option<String> {
    let directory = tempfile::tempdir().unwrap();
    let script = "mkdir volume && mount -t tmpfs -o \"mode=$1\" volume volume &&
        mkdir -m 555 volume/locked && mount -o \"$2\" volume &&
        exec setpriv --bounding-set=\"$3\" --inh-caps=-all \"$0\" copy inspect volume report";
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", script]);
    command.args([
        env!("CARGO_BIN_EXE_byzantine-sidecar"),
        mode,
        options,
        capabilities,
    ]);
    let output = command.current_dir(&directory).output().unwrap();
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn permissions_are_checked_on_a_read_only_file_system() {
    for options in [MOUNT, FILE_SYSTEM] {
        assert_eq!(inspect(options, "755", "-all"), None, "{options}");
        let error = inspect(options, "577", "-all").expect(options);
        assert!(error.contains("cannot write to \"volume\""), "{error}");
    }
}

/// A capability stands in for an ACL.
#[test]
#[ignore = "needs user namespaces; `cargo xtask ci` runs it"]
fn a_permission_that_the_kernel_has_found_counts_whatever_the_mode() {
    assert_eq!(inspect(MOUNT, "577", "-all,+dac_override"), None);
}
