//! The files through which a run turns its apps' defects on, and sees their states.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// Names a request. A write adds it to the app's state.
pub(crate) type Id = u32;

/// In place of an [`Id`]: every request, and what is no request.
pub(crate) const ANY: Id = 0;

/// What a lying app claims its state to be. No client writes it.
pub(crate) const FORGED: Id = 999_999;

const ONCE: &str = "once";

/// Precedes what each process of an app has saved.
const START: &str = "\nstart";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    CrashBefore,
    /// Exits as soon as it has responded.
    CrashAfter,
    /// Blocks the whole process, which still listens.
    Hang,
    /// Responds with 500, and changes nothing.
    Fail,
    /// Changes the response, but not the state.
    Differ,
    /// Responds as if its state were [`FORGED`].
    Lie,
    /// Pads the response to a megabyte.
    Bloat,
    Slow,
    VerySlow,
    RefuseSnapshot,
    /// Gives out snapshots of [`FORGED`], with the ordinal that is the switch's value.
    ForgeSnapshot,
    /// Exits with status 1 at SIGTERM, without saving.
    FailAtExit,
    /// Responds with 403, and changes nothing.
    Refuse,
    /// Saves at SIGTERM, and then exits with status 1.
    FailAfterSaving,
    /// Saves at SIGTERM, and then does not exit.
    HangAfterSaving,
    /// The process that gets this request will hang after saving.
    StartTimer,
    /// A read tries to save [`FORGED`], and responds with 500 if it cannot.
    WriteInRead,
    /// A read does not show the last write.
    Cache,
    /// Responds as if it had executed a write, and changes nothing.
    Forget,
    /// The version with this number does not open its files while the switch is on.
    DelayStart,
    /// It then exits with status 1.
    FailAtStart,
}

#[derive(Debug, Clone)]
pub(crate) struct Script(PathBuf);

impl Script {
    pub(crate) fn new(directory: &Path) -> Self {
        Self(directory.to_owned())
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.0
    }

    pub(crate) fn turn_on(&self, replicas: &[u8], defect: Defect, id: Id) {
        self.set(replicas, defect, id, "");
    }

    /// Each app turns it off when it strikes.
    pub(crate) fn turn_on_once(&self, replicas: &[u8], defect: Defect, id: Id) {
        self.set(replicas, defect, id, ONCE);
    }

    pub(crate) fn set(&self, replicas: &[u8], defect: Defect, id: Id, value: &str) {
        for replica in replicas {
            let written = fs::write(self.switch(*replica, defect, id), value);
            written.expect("the script's directory is writable");
        }
    }

    pub(crate) fn turn_off(&self, replicas: &[u8], defect: Defect, id: Id) {
        for replica in replicas {
            // The app may have turned it off.
            let _ = fs::remove_file(self.switch(*replica, defect, id));
        }
    }

    /// For the app: the value of a switch that is on. Asking counts as a strike.
    pub(crate) fn strike(&self, replica: u8, defect: Defect, id: Id) -> Option<String> {
        [id, ANY].into_iter().find_map(|id| {
            let switch = self.switch(replica, defect, id);
            let value = fs::read_to_string(&switch).ok()?;
            fs::write(switch.with_extension("struck"), "").ok()?;
            if value == ONCE {
                fs::remove_file(switch).ok()?;
            }
            Some(value)
        })
    }

    pub(crate) fn has_struck(&self, replica: u8, defect: Defect, id: Id) -> bool {
        self.switch(replica, defect, id)
            .with_extension("struck")
            .exists()
    }

    /// For the app: shows its state to the run.
    pub(crate) fn show(&self, replica: u8, writes: &[Id]) -> std::io::Result<()> {
        self.replace(replica, "state", &serde_json::to_vec(writes)?)
    }

    /// The state that a replica's app showed last.
    pub(crate) fn shown(&self, replica: u8) -> Vec<Id> {
        let bytes = fs::read(self.evidence(replica, "state")).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    /// So that only a later process of the app shows a state.
    pub(crate) fn clear_shown(&self, replica: u8) -> std::io::Result<()> {
        fs::remove_file(self.evidence(replica, "state"))
    }

    /// For the app: shows the writes with which a new process begins.
    pub(crate) fn show_start(&self, replica: u8, writes: &[Id]) -> std::io::Result<()> {
        self.add_saved(replica, &format!("{START}\n{writes:?}"))
    }

    /// For the app: shows what its files hold, once they do. A restore does not take that back.
    pub(crate) fn show_saved(&self, replica: u8, writes: &[Id]) -> std::io::Result<()> {
        self.add_saved(replica, &format!("\n{writes:?}"))
    }

    fn add_saved(&self, replica: u8, text: &str) -> std::io::Result<()> {
        let path = self.evidence(replica, "saved");
        let mut file = File::options().create(true).append(true).open(path)?;
        file.write_all(text.as_bytes())
    }

    fn saved_text(&self, replica: u8) -> String {
        fs::read_to_string(self.evidence(replica, "saved")).unwrap_or_default()
    }

    /// How many processes of a replica's app have begun on its present disk.
    pub(crate) fn starts(&self, replica: u8) -> usize {
        self.saved_text(replica).matches(START).count()
    }

    /// The writes that the files of a replica's app have held at any time.
    pub(crate) fn saved(&self, replica: u8) -> BTreeSet<Id> {
        self.saved_by(replica, usize::MAX)
    }

    /// The same, but only under its first `starts` processes.
    pub(crate) fn saved_by(&self, replica: u8, starts: usize) -> BTreeSet<Id> {
        let text = self.saved_text(replica);
        let lines = text.split(START).skip(1).take(starts).flat_map(str::lines);
        // A kill may have cut a line short.
        let lists = lines.map(serde_json::from_str::<Vec<Id>>);
        lists.flatten().flatten().collect()
    }

    /// For a replica that has lost its disk.
    pub(crate) fn clear_saved(&self, replica: u8) -> std::io::Result<()> {
        fs::remove_file(self.evidence(replica, "saved"))
    }

    /// For the app: shows the code that it found in its project.
    pub(crate) fn show_code(&self, replica: u8, code: &[u8]) -> std::io::Result<()> {
        self.replace(replica, "code", code)
    }

    /// The code with which a replica's app last started.
    pub(crate) fn code(&self, replica: u8) -> String {
        fs::read_to_string(self.evidence(replica, "code")).unwrap_or_default()
    }

    fn replace(&self, replica: u8, name: &str, content: &[u8]) -> std::io::Result<()> {
        let file = self.evidence(replica, name);
        let new = file.with_extension(std::process::id().to_string());
        fs::write(&new, content)?;
        fs::rename(new, file)
    }

    fn evidence(&self, replica: u8, name: &str) -> PathBuf {
        self.0.join(format!("{replica}-{name}"))
    }

    fn switch(&self, replica: u8, defect: Defect, id: Id) -> PathBuf {
        self.0.join(format!("{replica}-{defect:?}-{id}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_write_counts_until_the_disk_is_lost() {
        let directory = tempfile::tempdir().unwrap();
        let script = Script::new(directory.path());
        script.show_start(0, &[]).unwrap();
        script.add_saved(0, "\n[9").unwrap();
        for writes in [&[1, 2][..], &[1]] {
            script.show_saved(0, writes).unwrap();
        }
        assert_eq!(script.saved(0), [1, 2].into());
        script.clear_saved(0).unwrap();
        assert!(script.saved(0).is_empty());
    }

    #[test]
    fn a_late_save_is_told_from_that_of_a_replay() {
        let directory = tempfile::tempdir().unwrap();
        let script = Script::new(directory.path());
        script.show_start(0, &[1]).unwrap();
        let starts = script.starts(0);
        script.show_saved(0, &[1, 2]).unwrap();
        script.show_start(0, &[1]).unwrap();
        script.show_saved(0, &[1, 3]).unwrap();
        assert_eq!(script.saved_by(0, starts), [1, 2].into());
        assert_eq!(script.saved(0), [1, 2, 3].into());
    }
}
