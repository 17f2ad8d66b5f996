//! Judges the locks that a reader holds between calls.
//!
//! Any of them could fail a write as in no replay, or keep a view that the write outdates. Only those
//! of an idle `SQLite` connection in WAL mode are known to do neither.

use std::collections::BTreeSet;

/// The first and last byte that such a connection locks in its database, and in the `-shm` file.
const DATABASE: [&str; 2] = ["1073741826", "1073742335"];
const INDEX: [&str; 2] = ["128", "128"];

/// A file on which a lock matters. `report` is the supervisor's reply to `REPORT_LOCKS`.
pub(super) fn locked_file(report: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(report);
    let texts: Vec<_> = text.split('\0').collect();
    let locks = || {
        texts.as_chunks().0.iter().flat_map(|[path, info]| {
            let lines = info.lines().filter(|it| it.starts_with("lock:"));
            lines.map(|line| (*path, shared_range(line)))
        })
    };
    let indexes = locks().filter(|(_, range)| *range == Some(INDEX));
    let in_wal_mode: BTreeSet<_> = (indexes.filter_map(|it| it.0.strip_suffix("-shm"))).collect();
    let is_idle = |(path, range): &(&str, _)| match range {
        Some(INDEX) => path.ends_with("-shm"),
        Some(DATABASE) => in_wal_mode.contains(path),
        _ => false,
    };
    let (path, _) = locks().find(|it| !is_idle(it))?;
    Some(path.to_owned())
}

/// The bytes of a shared lock, from a line as in `proc_locks(5)`.
fn shared_range(line: &str) -> Option<[&str; 2]> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, _, _, _, "READ", _, _, first, last] => Some([first, last]),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARED: (&str, &str) = ("db", "POSIX ADVISORY READ 7 0:1:2 1073741826 1073742335");
    const CONNECTED: (&str, &str) = ("db-shm", "POSIX ADVISORY READ 7 0:1:3 128 128");

    fn report(locks: &[(&str, &str)]) -> Vec<u8> {
        let record = |(path, lock): &(&str, &str)| format!("{path}\0pos:\t0\nlock:\t1: {lock}\n\0");
        locks.iter().map(record).collect::<String>().into_bytes()
    }

    #[test]
    fn every_lock_counts_but_those_of_an_idle_connection_in_wal_mode() {
        let reading = ("db-shm", "POSIX ADVISORY READ 7 0:1:3 124 124");
        let merged = ("db-shm", "POSIX ADVISORY READ 7 0:1:3 127 128");
        let whole = ("rows", "FLOCK ADVISORY READ 7 0:1:4 0 EOF");
        for (locks, file) in [
            (vec![], None),
            (vec![SHARED, CONNECTED], None),
            (vec![SHARED], Some("db")),
            (vec![SHARED, CONNECTED, reading], Some("db-shm")),
            (vec![merged], Some("db-shm")),
            (vec![CONNECTED, ("other", SHARED.1)], Some("other")),
            (vec![("rows", CONNECTED.1)], Some("rows")),
            (vec![SHARED, CONNECTED, whole], Some("rows")),
            (vec![("db", "POSIX ADVIS")], Some("db")),
        ] {
            assert_eq!(locked_file(&report(&locks)).as_deref(), file, "{locks:?}");
        }
    }

    #[test]
    fn no_name_of_another_file_hides_a_lock() {
        use proptest::prelude::*;
        use proptest::test_runner::TestRunner;

        let mut runner = TestRunner::deterministic();
        let names = "[^\0]{1,40}";
        let held = |name: String| {
            let index = format!("{name}x-shm");
            let locks = [(&*index, CONNECTED.1), (&*name, SHARED.1)];
            prop_assert_eq!(locked_file(&report(&locks)), Some(name.clone()));
            Ok(())
        };
        runner.run(&names, held).unwrap();
    }
}
