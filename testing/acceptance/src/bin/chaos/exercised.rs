//! Counts what runs have seen a service do. A feature that is merely turned on does not count.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    /// The horizons of all running replicas have passed a given sequence.
    HorizonMove,
    /// A replica without a ledger has begun at the others' horizon.
    Anchor,
    /// A restart point was passed before it was forced.
    IdlePoint,
    /// All replicas serve with another secret.
    Rotation,
    /// An online backup has verified.
    Backup,
    /// `byz recover` has begun an epoch from survivors.
    Recovery,
    /// The same from a backup.
    Restore,
    /// A replica whose replay differed has become ready without a command.
    Repair,
    /// The service has recovered only after an advised command.
    Administrator,
    /// `byz snapshot` was advised, and has succeeded.
    Snapshot,
    /// The same for `byz recover --from-files`.
    FromFiles,
    /// A recovery, from files or from survivors, has needed `--accept-loss`.
    AcceptedLoss,
    /// After it, a write that a client had seen was gone.
    RealLoss,
    /// Its plan had said that writes are lost, and not only that they may be.
    AnnouncedLoss,
    /// A service has recovered from crashes while a replica was silent.
    BesideSilent,
    RefusedSwitch,
    /// Edited code has reached all replicas, and a database beside it none.
    ProjectEdit,
    /// A replay has given a write its response without storing it.
    EqualReplay,
    /// A page that differs has got a 502, and the requests beside it have succeeded.
    Dispute,
    /// A reader has served a read after a restart point.
    ReaderPoint,
    /// A switch has turned readers on or off, or changed their paths.
    ReaderSwitch,
    ReaderKill,
    /// A read that crashes, hangs or writes has harmed no other request.
    BadRead,
    /// The check of the history has found a read that the run had made stale.
    StaleRead,
    /// The command of `byz exec` has taken effect.
    Command,
    /// A purge has removed a secret, and an earlier write's retry has got a 410.
    Purge,
    /// Processes were killed in the middle of either.
    OperationKill,
    /// Either has ended without effect.
    UndoneOperation,
    /// The service has returned from a crash with a variable that makes its app refuse earlier writes.
    ChangedVariable,
}

const EVENTS: [(Event, &str); 29] = [
    (Event::HorizonMove, "horizon moves"),
    (Event::Anchor, "joins at an anchor"),
    (Event::IdlePoint, "idle restart points"),
    (Event::Rotation, "secret rotations"),
    (Event::Backup, "verified backups"),
    (Event::Recovery, "recoveries from survivors"),
    (Event::Restore, "recoveries from a backup"),
    (Event::Repair, "repairs without a command"),
    (Event::Administrator, "recoveries that needed a command"),
    (Event::Snapshot, "advised snapshots"),
    (Event::FromFiles, "advised recoveries from files"),
    (Event::AcceptedLoss, "recoveries that needed --accept-loss"),
    (Event::RealLoss, "of those, recoveries that lost a write"),
    (Event::AnnouncedLoss, "of those, plans that said ARE LOST"),
    (Event::BesideSilent, "recoveries beside a silent replica"),
    (Event::RefusedSwitch, "refused switches"),
    (Event::ProjectEdit, "edits of the project"),
    (Event::EqualReplay, "equal replays without the write"),
    (Event::Dispute, "harmless pages that differ"),
    (Event::ReaderPoint, "restart points with readers"),
    (Event::ReaderSwitch, "switches of readers"),
    (Event::ReaderKill, "kills of readers"),
    (Event::BadRead, "harmless bad reads"),
    (Event::StaleRead, "planted stale reads detected"),
    (Event::Command, "commands that took effect"),
    (Event::Purge, "purges"),
    (Event::OperationKill, "kills in a command or a purge"),
    (Event::UndoneOperation, "of those, kills that undid it"),
    (Event::ChangedVariable, "crashes with a changed variable"),
];

/// The events of one run. They are in a file, because the run has a process of its own.
pub(crate) struct Exercised(PathBuf);

impl Exercised {
    pub(crate) fn of_run(directory: &Path) -> Self {
        Self(directory.join("exercised"))
    }

    pub(crate) fn note(&self, event: Event) {
        let file = File::options().create(true).append(true).open(&self.0);
        let written = file.and_then(|mut it| writeln!(it, "{event:?}"));
        written.expect("the run's directory is writable");
    }

    pub(crate) fn events(&self) -> Vec<Event> {
        // A run without events has no file.
        let text = fs::read_to_string(&self.0).unwrap_or_default();
        let all = EVENTS.map(|(event, _)| event);
        let named = |line: &str| all.into_iter().find(|it| format!("{it:?}") == line);
        text.lines().filter_map(named).collect()
    }
}

/// One line for each kind of event, given the events of each run.
pub(crate) fn report(runs: &[Vec<Event>]) -> String {
    let line = |(event, name): (Event, &str)| {
        let times = runs.iter().flatten().filter(|it| **it == event).count();
        let seeds = runs.iter().filter(|it| it.contains(&event)).count();
        format!("  {name}: {times} in {seeds} seeds")
    };
    EVENTS.map(line).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_counts_events_and_the_seeds_that_had_them() {
        let directory = tempfile::tempdir().unwrap();
        let exercised = Exercised::of_run(directory.path());
        let none = exercised.events();
        for event in [Event::Backup, Event::Restore, Event::Backup] {
            exercised.note(event);
        }
        let text = report(&[none, exercised.events(), vec![Event::Backup]]);
        for line in [
            "verified backups: 3 in 2 seeds",
            "recoveries from a backup: 1 in 1 seeds",
            "secret rotations: 0 in 0 seeds",
        ] {
            assert!(text.contains(line), "{text}");
        }
    }
}
