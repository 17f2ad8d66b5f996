//! The data of a diverged `Durable` app are kept beside its directory, as `app.differs-NUMBER`:
//! somebody may want to know what became of them.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_cli_base::files::{remove_all, write_error};

use crate::error::CliError;

/// How many are kept besides the first, which holds the original data.
const NEWEST_KEPT: usize = 2;

/// Moves an app's data out of its way, and returns where it is now.
///
/// The number is the time in seconds, or else one more than the highest so far: names neither
/// collide nor lose their order when the clock is set back.
pub(super) fn quarantine(data: &Path, now: SystemTime) -> Result<PathBuf, CliError> {
    let seconds = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let free = numbers(data)?.last().map_or(0, |it| it.saturating_add(1));
    let aside = numbered(data, seconds.max(free));
    fs::rename(data, &aside).map_err(write_error(&aside))?;
    fs::create_dir(data).map_err(write_error(data))?;
    Ok(aside)
}

/// Removes the directories between the first and the newest [`NEWEST_KEPT`]. One that cannot be
/// removed does not save the others.
pub(super) fn prune(data: &Path) -> Result<(), CliError> {
    let all = numbers(data)?.into_iter().map(|it| numbered(data, it));
    let is_directory = |path: &PathBuf| fs::symlink_metadata(path).is_ok_and(|it| it.is_dir());
    let all: Vec<PathBuf> = all.filter(is_directory).collect();
    let mut result = Ok(());
    for old in all.iter().skip(1).rev().skip(NEWEST_KEPT) {
        result = result.and(remove_all(old));
    }
    Ok(result?)
}

fn numbered(data: &Path, number: u64) -> PathBuf {
    data.with_extension(format!("differs-{number}"))
}

/// The numbers in use, in ascending order. Only names exactly as [`numbered`] makes them count.
fn numbers(data: &Path) -> Result<Vec<u64>, CliError> {
    let parent = data.parent().unwrap_or(data);
    let mut found = Vec::new();
    for entry in fs::read_dir(parent).map_err(write_error(parent))? {
        let path = entry.map_err(write_error(parent))?.path();
        found.extend(number_of(&path).filter(|it| numbered(data, *it) == path));
    }
    found.sort_unstable();
    Ok(found)
}

fn number_of(path: &Path) -> Option<u64> {
    let extension = path.extension()?.to_str()?;
    extension.strip_prefix("differs-")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Diverges once at each time; the data say which time of them it was.
    fn diverge(data: &Path, times: &[u64]) {
        fs::create_dir(data).unwrap();
        for (round, seconds) in times.iter().enumerate() {
            fs::write(data.join("round"), round.to_string()).unwrap();
            quarantine(data, UNIX_EPOCH + Duration::from_secs(*seconds)).unwrap();
            prune(data).unwrap();
            assert_eq!(fs::read_dir(data).unwrap().count(), 0);
        }
    }

    #[test]
    fn the_first_and_the_newest_two_are_kept_whatever_the_clock_says() {
        for times in [[8, 9, 10, 50, 100], [7; 5], [500, 400, 300, 200, 100]] {
            let replica = tempfile::tempdir().unwrap();
            let data = replica.path().join("app");
            diverge(&data, &times);
            let round = |it| fs::read_to_string(numbered(&data, it).join("round")).unwrap();
            let kept: Vec<String> = numbers(&data).unwrap().into_iter().map(round).collect();
            assert_eq!(kept, ["0", "3", "4"], "{times:?}");
        }
    }

    #[test]
    fn nothing_else_is_removed() {
        let replica = tempfile::tempdir().unwrap();
        let path = |name: &str| replica.path().join(name);
        let others = [
            "app.first",
            "app.differs-",
            "app.differs-011",
            "app.differs-+11",
            "app.differs-11.copy",
            "project.differs-11",
        ];
        for name in others {
            fs::create_dir(path(name)).unwrap();
        }
        fs::create_dir(path("app.differs-10")).unwrap();
        fs::write(path("app.differs-12"), "a file").unwrap();
        std::os::unix::fs::symlink(path("app.first"), path("app.differs-13")).unwrap();
        diverge(&path("app"), &[12; 4]);
        assert_eq!(numbers(&path("app")).unwrap(), [10, 12, 13, 16, 17]);
        for name in others {
            assert!(path(name).is_dir(), "{name}");
        }
    }
}
