//! Recommends a value for `--history`: `bounded` if the service can prune its history, and
//! otherwise `keep`.

use byzantine_cli_base::output::counted;
use byzantine_host::app::options::StateOption;

use super::restart_point::PointEffects;
use super::snapshots::{POINTS, Snapshots};
use super::two_instances::Pair;

const DIFFERING: &str = "files other than logs differ between replicas, so the disk fills up; once \
    they are equal or left out, add --history bounded";

const UNLESS_CERTIFIED: &str = "The disk fills up meanwhile. If `byz snapshot` succeeds under your \
    real traffic, add --history bounded";

const UNREPEATED: &str = ", but not every kind of write could be repeated (see the warnings)";

/// The value of `--history`, and why.
pub(crate) struct History {
    pub(crate) is_bounded: bool,
    pub(crate) reason: String,
}

impl History {
    pub(crate) fn new(
        state: StateOption,
        pair: &Pair,
        point: Option<&PointEffects>,
        snapshots: Option<&Snapshots>,
    ) -> Self {
        match state {
            StateOption::None => Self::bounded("old requests are deleted, as the app needs none"),
            StateOption::Memory => Self::keep(
                "with memory, every restart replays every request since the service was created, \
                 so restarts take ever longer and the disk fills up. To avoid that, keep the state \
                 in files for --state directory, or give the app a snapshotPath",
            ),
            StateOption::Durable => Self::keep(
                "a new replica needs every request, so the disk fills up unless the app has a \
                 snapshotPath",
            ),
            StateOption::Directory => Self::of_directory(pair, point, snapshots),
        }
    }

    pub(crate) const fn name(&self) -> &'static str {
        if self.is_bounded { "bounded" } else { "keep" }
    }

    fn of_directory(
        pair: &Pair,
        point: Option<&PointEffects>,
        snapshots: Option<&Snapshots>,
    ) -> Self {
        let unknown = |why| Self::keep(&format!("{why}. {UNLESS_CERTIFIED}"));
        match snapshots {
            _ if point.is_none_or(|it| it.failed_stop.is_some()) => Self::keep(
                "no restart point has succeeded; without one, every restart replays every request \
                 and the disk fills up",
            ),
            _ if pair.has_differing_data => Self::keep(DIFFERING),
            _ if pair.storage.is_compacted => unknown(
                "the app's database compacts its files in the background, as LevelDB and RocksDB \
                 do, so they can come to differ between replicas after more writes than the doctor \
                 sends",
            ),
            Some(it) if it.has_differing_data => Self::keep(&format!("under load, {DIFFERING}")),
            Some(it) if it.equal < POINTS => {
                unknown("under load, the app failed to respond, to stop cleanly or to start again")
            }
            Some(it) if it.writes > 0 => Self::bounded(&format!(
                "two instances had equal files at {POINTS} restart points, after {}{}. Requests are \
                 deleted only once a snapshot is certified, so check that `byz snapshot` succeeds \
                 under your real traffic",
                counted(it.writes as u64, "write", "writes"),
                if it.unrepeated.is_empty() {
                    ""
                } else {
                    UNREPEATED
                }
            )),
            _ => unknown("no files were compared after a successful write"),
        }
    }

    fn bounded(reason: &str) -> Self {
        Self {
            is_bounded: true,
            reason: reason.to_owned(),
        }
    }

    fn keep(reason: &str) -> Self {
        Self {
            is_bounded: false,
            reason: reason.to_owned(),
        }
    }
}
