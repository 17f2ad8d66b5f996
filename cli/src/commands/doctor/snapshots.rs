//! Whether replicas would take equal snapshots after many writes.
//!
//! A few requests with pauses leave equal files even where background work races with the requests
//! of a busy service. So two instances get rounds back to back, and are stopped at once.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::Instant;

use super::file_causes::{self, FileCauses};
use super::instances::{Subject, Variant};
use super::private_files::{differing_in_snapshots, is_covered, listing, log_patterns};
use super::settings::Settings;
use crate::error::CliError;
use crate::host::project::ProjectCopy;

/// The second one shows what the app does with the files that it finds at a start.
pub(super) const POINTS: usize = 2;

/// No further round begins before a point after so many requests, or after this time.
const REQUESTS: usize = 100;
const TIME: Duration = Duration::from_secs(10);

/// What the trial has shown.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    /// The restart points at which only logs differed.
    pub(super) equal: usize,
    /// The writes that succeeded.
    pub(super) writes: usize,
    pub(super) differing: BTreeSet<PathBuf>,
    pub(super) causes: FileCauses,
    /// The patterns that cover the logs among those files.
    pub(super) logs: BTreeSet<String>,
    /// Whether these leave any.
    pub(super) has_differing_data: bool,
}

impl Snapshots {
    pub(super) async fn examine(
        settings: &Settings,
        copies: &[ProjectCopy; 2],
    ) -> Result<Self, CliError> {
        let mut found = Self::default();
        match Box::pin(found.run(settings, copies)).await {
            // An app that does not start again has no further point.
            Ok(()) | Err(CliError::App(_)) => Ok(found),
            Err(error) => Err(error),
        }
    }

    async fn run(
        &mut self,
        settings: &Settings,
        copies: &[ProjectCopy; 2],
    ) -> Result<(), CliError> {
        let mut ordinal = 0;
        while self.equal < POINTS {
            let mut first = start(settings, &copies[0], ordinal).await?;
            let mut second = start(settings, &copies[1], ordinal).await?;
            let has_served = self.send(&mut first, &mut second).await?;
            ordinal = first.ordinal();
            let (Some(ours), Some(theirs)) =
                tokio::join!(stop(first, &copies[0]), stop(second, &copies[1]))
            else {
                break;
            };
            let differing = differing_in_snapshots(copies, &ours | &theirs);
            self.logs.extend(log_patterns(&copies[0], &[], &differing));
            let is_log = |name: &PathBuf| is_covered(&copies[0], name, &self.logs);
            self.has_differing_data = !differing.iter().all(is_log);
            self.causes.extend(file_causes::of(copies, &differing));
            self.differing.extend(differing);
            if !has_served || self.has_differing_data {
                break;
            }
            self.equal += 1;
        }
        Ok(())
    }

    /// Returns whether both still serve.
    async fn send(
        &mut self,
        first: &mut Subject<'_>,
        second: &mut Subject<'_>,
    ) -> Result<bool, CliError> {
        let (settings, started) = (first.settings(), Instant::now());
        for _ in 0..REQUESTS.div_ceil(settings.exchanges.len()) {
            for exchange in &settings.exchanges {
                let (ours, theirs) = tokio::join!(first.send(exchange), second.send(exchange));
                let (ours, theirs) = (ours?, theirs?);
                if ours.is_final() || theirs.is_final() {
                    return Ok(false);
                }
                self.writes += usize::from(ours.is_success() && !settings.is_read(exchange));
            }
            if started.elapsed() > TIME {
                break;
            }
        }
        Ok(true)
    }
}

async fn start<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    ordinal: u64,
) -> Result<Subject<'a>, CliError> {
    if ordinal == 0 {
        return Subject::start_for_trial(settings, copy).await;
    }
    copy.discard_layers()?;
    Subject::start_at(settings, copy, ordinal, Variant::Usual).await
}

/// The files that it has written since its start; `None` if the stop failed.
async fn stop(subject: Subject<'_>, copy: &ProjectCopy) -> Option<BTreeSet<PathBuf>> {
    let (before, mut written) = (listing(copy), BTreeSet::from_iter(subject.written()));
    let failure = subject.terminate().await;
    written.extend(listing(copy).changed_since(&before));
    failure.is_none().then_some(written)
}
