//! Locks between the test processes and benchmarks of one machine.

use std::fs::File;
use std::sync::OnceLock;

/// Taken once and held until the process ends, so that a process never waits for itself.
static MACHINE: OnceLock<Option<File>> = OnceLock::new();

/// Waits until no other process runs a benchmark.
pub fn share_machine() {
    MACHINE.get_or_init(|| {
        let lock = open("machine");
        if lock.try_lock_shared().is_err() {
            eprintln!("waiting for a benchmark to end");
            lock.lock_shared().expect("a file can be locked");
        }
        Some(lock)
    });
}

/// Waits until no other process runs a test service, and keeps them waiting from then on.
pub fn reserve_machine() {
    assert!(MACHINE.get().is_none(), "reserve before starting a service");
    MACHINE.get_or_init(|| {
        let lock = open("machine");
        if lock.try_lock().is_err() {
            eprintln!("waiting for other tests and benchmarks to end");
            lock.lock().expect("a file can be locked");
        }
        Some(lock)
    });
}

/// For a process whose parent has reserved the machine.
pub fn inherit_machine() {
    MACHINE.get_or_init(|| None);
}

/// Opens a lock file. One that another user has created can only be read, which is enough.
pub(crate) fn open(name: &str) -> File {
    let path = std::env::temp_dir().join(format!("byzantine-{name}.lock"));
    let file = File::create_new(&path).or_else(|_| File::open(&path));
    file.unwrap_or_else(|error| panic!("cannot open {}: {error}", path.display()))
}
