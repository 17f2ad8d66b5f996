//! Records why the app's data cannot be trusted: a divergence, an unfinished restore or a failed
//! write. A `Durable` app's data outlives the sidecar process, so its marks are stored in files.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use byzantine_base::config::StateKind;
use byzantine_consensus::Sequence;
use byzantine_store::record;
use byzantine_store::versions::{DIVERGED, FAILED_WRITES, LAST_FAILED, RESTORING};
use tokio::sync::watch;

/// Where a snapshot comes from, in order of rising doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Trusted,
    SinglePeer,
}

#[derive(Debug, Default)]
pub(crate) struct DataMarks {
    /// The directory of the marks' files. Only a `Durable` app has one.
    directory: Option<PathBuf>,
    diverged_at: Option<u64>,
    /// Whether the last change to `diverged_at` could not be written.
    is_divergence_unrecorded: bool,
    restoring: Option<Source>,
    failed_writes: BTreeSet<u64>,
    last_failed: u64,
}

impl DataMarks {
    /// Loads the marks. If the mark of a divergence or a restore is unreadable, it counts as set.
    pub(crate) fn open(directory: &Path, kind: StateKind) -> Self {
        if kind != StateKind::Durable {
            return Self::default();
        }
        let read = |name| {
            let (assumed, effect) = (Some("unreadable".to_owned()), "the app may be rebuilt");
            record::load_or(&directory.join(name), record::text, assumed, effect)
        };
        // A lost line costs one more rebuild, which finds that write again.
        let failed_writes = read(FAILED_WRITES).unwrap_or_default();
        Self {
            failed_writes: failed_writes.lines().flat_map(str::parse).collect(),
            last_failed: read(LAST_FAILED).map_or(0, |text| text.trim().parse().unwrap_or(0)),
            directory: Some(directory.to_owned()),
            diverged_at: read(DIVERGED).map(|text| text.trim().parse().unwrap_or(1)),
            is_divergence_unrecorded: false,
            restoring: read(RESTORING).map(|text| match text.as_str() {
                "" => Source::Trusted,
                _ => Source::SinglePeer,
            }),
        }
    }

    /// Returns a handle that can record a divergence while the executor is waiting for the app.
    pub(crate) fn early_mark(&self) -> EarlyMark {
        EarlyMark(self.directory.as_ref().map(|it| it.join(DIVERGED)))
    }

    /// The first call at which the app has diverged. Data that includes this call is wrong.
    pub(crate) const fn diverged_at(&self) -> Option<u64> {
        self.diverged_at
    }

    pub(crate) fn set_diverged(&mut self, ordinal: u64) {
        if self.diverged_at.is_some_and(|first| first <= ordinal) {
            return;
        }
        self.diverged_at = Some(ordinal);
        // On a full disk, an empty file may still fit.
        let written = self.write(DIVERGED, &ordinal.to_string());
        let written = written.or_else(|_| self.write(DIVERGED, ""));
        self.is_divergence_unrecorded = written.is_err();
        if let Err(error) = written {
            tracing::error!(%error, "cannot record that the app has diverged; remove its data \
                before you restart this replica");
        }
    }

    /// Whether a divergence is recorded on disk, where the next sidecar process finds it.
    pub(crate) const fn has_recorded_divergence(&self) -> bool {
        self.diverged_at.is_some() && !self.is_divergence_unrecorded
    }

    pub(crate) fn clear_diverged(&mut self) {
        if self.diverged_at.take().is_some() {
            self.remove(DIVERGED);
        }
    }

    /// The last write to which the app, with its present data, has responded with a 5xx; or 0.
    pub(crate) const fn last_failed(&self) -> u64 {
        self.last_failed
    }

    /// Records the last write that got a 5xx. If the record is lost, a replay sends that write
    /// again, which may cost a rebuild.
    pub(crate) fn set_last_failed(&mut self, call: u64) {
        self.last_failed = call;
        if let Err(error) = self.write(LAST_FAILED, &call.to_string()) {
            tracing::warn!(%error, "cannot record a failed write; check the disk");
        }
    }

    /// The writes that failed originally but succeed in a replay. A rebuild must omit them.
    pub(crate) const fn failed_writes(&self) -> &BTreeSet<u64> {
        &self.failed_writes
    }

    /// Adds a write to [`Self::failed_writes`]. Returns true if the list was stored.
    pub(crate) fn add_failed_write(&mut self, call: u64) -> bool {
        self.failed_writes.insert(call);
        let lines: Vec<_> = self.failed_writes.iter().map(u64::to_string).collect();
        let written = self.write(FAILED_WRITES, &(lines.join("\n") + "\n"));
        if let Err(error) = &written {
            tracing::error!(%error, "cannot record a failed write; check the disk");
        }
        written.is_ok()
    }

    /// Whether the app may hold a faulty peer's snapshot, or part of a snapshot. The state that the
    /// app reports is ignored until another restore has completed.
    pub(crate) const fn is_restoring(&self) -> bool {
        self.restoring.is_some()
    }

    /// Records that a restore begins. This must succeed before the app gets the first byte of the
    /// snapshot.
    pub(crate) fn begin_restore(&mut self, source: Source) -> io::Result<()> {
        if self.restoring < Some(source) {
            let text = match source {
                Source::Trusted => "",
                Source::SinglePeer => "unverified",
            };
            self.write(RESTORING, text)?;
            self.restoring = Some(source);
        }
        Ok(())
    }

    pub(crate) fn end_restore(&mut self) {
        if self.restoring.take().is_some() {
            self.remove(RESTORING);
        }
    }

    /// Clears the marks that do not apply to an app without data. The mark of a restore from a
    /// single peer stays, because a forged snapshot can make the app report that it has no data.
    pub(crate) fn note_empty(&mut self) {
        if std::mem::take(&mut self.last_failed) > 0 {
            self.remove(LAST_FAILED);
        }
        if self.restoring == Some(Source::Trusted) {
            self.end_restore();
        }
    }

    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let file = self.directory.as_ref().map(|it| it.join(name));
        file.map_or(Ok(()), |it| {
            byzantine_files::write_atomically(&it, text.as_bytes())
        })
    }

    /// Removes a mark's file. A failure costs another rebuild after the sidecar's next restart.
    fn remove(&self, name: &str) {
        let Some(directory) = &self.directory else {
            return;
        };
        let removed = fs::remove_file(directory.join(name));
        if let Err(error) = removed.and_then(|()| byzantine_files::sync_directory(directory)) {
            tracing::warn!(%error, name, "cannot remove a mark on the app's data; check the disk");
        }
    }
}

/// Records a divergence as soon as the driver reports it. The executor handles the report only
/// between batches, possibly minutes later, and the report is not repeated after a restart of the
/// sidecar.
#[derive(Clone)]
pub(crate) struct EarlyMark(Option<PathBuf>);

impl EarlyMark {
    /// Writes an empty mark when `diverged` changes. An empty mark invalidates all of the app's
    /// data until the executor writes the call's ordinal into it.
    pub(crate) async fn follow(
        self,
        mut diverged: watch::Receiver<Option<Sequence>>,
    ) -> Infallible {
        while let Some(file) = &self.0
            && diverged.changed().await.is_ok()
        {
            if !file.exists()
                && let Err(error) = byzantine_files::write_atomically(file, &[])
            {
                tracing::warn!(%error, "cannot record yet that the app has diverged; check the disk");
            }
        }
        std::future::pending().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_app_is_believed_unless_it_got_a_single_peers_snapshot() {
        let directory = tempfile::tempdir().unwrap();
        let open = || DataMarks::open(directory.path(), StateKind::Durable);
        for (source, stays) in [
            (Source::Trusted, false),
            (Source::SinglePeer, true),
            (Source::Trusted, true),
        ] {
            open().begin_restore(source).unwrap();
            assert!(open().is_restoring());
            open().note_empty();
            assert_eq!(open().is_restoring(), stays);
        }
        open().end_restore();
        assert!(!open().is_restoring());
    }
}
