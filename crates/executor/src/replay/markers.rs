//! The files in which a replay leaves what the next start of the sidecar must know.

use std::path::PathBuf;

use byzantine_files::write_atomically;
use byzantine_recovery::replay::Skipped;
use byzantine_store::record;
use byzantine_store::versions::REPLAY_MISMATCH;

/// Begins the line of an unconfirmed write. Earlier releases ignore such lines.
const UNCONFIRMED: &str = "unconfirmed ";

/// Begins the line of a void call. Earlier releases ignore it too, so the call also has a plain line.
const VOID: &str = "void ";

/// Begins the line of the write that a rebuild skips on trial. Earlier releases ignore it.
const TRIAL: &str = "trial ";

pub(super) struct Markers {
    skipped: PathBuf,
    /// Names the call at which a `Durable` app's replay went wrong. That app has stored the call, so
    /// no later replay would find the difference again.
    mismatch: PathBuf,
}

impl Markers {
    pub(super) fn new(skipped: PathBuf) -> Self {
        let mismatch = skipped.with_file_name(REPLAY_MISMATCH);
        Self { skipped, mismatch }
    }

    /// What a former process left. A line that cannot be read costs one more try of that call.
    pub(super) fn skipped(&self) -> Skipped {
        let effect = "a replay tries the skipped calls again";
        let text = record::load_or(&self.skipped, record::text, None, effect).unwrap_or_default();
        let lines = |prefix| text.lines().filter_map(move |it| it.strip_prefix(prefix));
        let calls = |prefix| lines(prefix).filter_map(|it| it.parse::<u64>().ok());
        let unconfirmed = lines(UNCONFIRMED).filter_map(|line| {
            let (call, batch) = line.split_once(' ')?;
            call.parse().ok().zip(batch.parse().ok())
        });
        let mut skipped = Skipped::default();
        (skipped.calls, skipped.void) = (calls("").collect(), calls(VOID).collect());
        (skipped.unconfirmed, skipped.trial) = (unconfirmed.collect(), calls(TRIAL).next());
        skipped
    }

    pub(super) fn set_skipped(&self, skipped: &Skipped) {
        let (void, unconfirmed) = (&skipped.void, skipped.unconfirmed.iter());
        let lines = (skipped.calls.union(void).map(|it| format!("{it}\n")))
            .chain(void.iter().map(|it| format!("{VOID}{it}\n")))
            .chain(skipped.trial.map(|it| format!("{TRIAL}{it}\n")))
            .chain(unconfirmed.map(|(call, batch)| format!("{UNCONFIRMED}{call} {batch}\n")));
        if let Err(error) = write_atomically(&self.skipped, lines.collect::<String>().as_bytes()) {
            let file = self.skipped.display();
            tracing::warn!(%error, %file, "cannot record the skipped calls, so \
                the next replay waits for them again; free disk space");
        }
    }

    /// The call from which the data is wrong, and the message for the operator.
    pub(super) fn mismatch(&self) -> Option<(u64, String)> {
        let parse = |bytes| {
            let text = record::text(bytes)?;
            let (call, message) = text.split_once('\n')?;
            Some((call.parse().ok()?, message.to_owned()))
        };
        let unknown = format!(
            "A replay has differed, and its record {} is unreadable. Make it readable, or move the \
             app's data away and restart the app: it is rebuilt by replay.",
            self.mismatch.display()
        );
        let effect = "all of the app's data counts as wrong";
        record::load_or(&self.mismatch, parse, Some((1, unknown)), effect)
    }

    pub(super) fn set_mismatch(&self, call: u64, message: &str) {
        let text = format!("{call}\n{message}");
        if let Err(error) = write_atomically(&self.mismatch, text.as_bytes()) {
            let file = self.mismatch.display();
            tracing::error!(%error, %file, "cannot record the \
                replay mismatch; remove the app's data before you restart this replica");
        }
    }

    pub(super) fn clear_mismatch(&self) {
        // If it stays, it stops the app again later, which errs on the safe side.
        let _ = byzantine_files::remove_all(&self.mismatch);
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_files_of_earlier_releases_are_read_and_written_alike() {
        let directory = tempfile::tempdir().unwrap();
        let markers = Markers::new(directory.path().join("left-out"));
        assert_eq!(markers.skipped(), Skipped::default());
        let text = "7\n9\n12\nvoid 9\ntrial 3\nunconfirmed 12 5\n";
        fs::write(&markers.skipped, format!("{text}damaged\nvoid\n")).unwrap();
        let mut skipped = markers.skipped();
        assert_eq!(skipped.calls, [7, 9, 12].into());
        assert_eq!(skipped.unconfirmed, [(12, 5)].into());
        assert_eq!((&skipped.void, skipped.trial), (&[9].into(), Some(3)));
        skipped.calls.remove(&9);
        markers.set_skipped(&skipped);
        assert_eq!(fs::read_to_string(&markers.skipped).unwrap(), text);

        markers.set_mismatch(4, "It differs.");
        let file = directory.path().join("replay-mismatch");
        assert_eq!(fs::read_to_string(file).unwrap(), "4\nIt differs.");
        assert_eq!(markers.mismatch(), Some((4, "It differs.".to_owned())));
        markers.clear_mismatch();
        assert_eq!(markers.mismatch(), None);
    }
}
