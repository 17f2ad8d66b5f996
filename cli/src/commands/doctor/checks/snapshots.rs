//! Step 6: checks whether replicas would take equal snapshots after many writes.
//!
//! A few requests with pauses leave equal files even where background work races with the requests
//! of a busy service. So two instances get rounds back to back, and are stopped at once.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use byzantine_host::project::ProjectCopy;
use byzantine_status::FileCause;
use tokio::time::Instant;

use super::differing_files::{self, FileCauses, differing_in_snapshots};
use super::logs::{is_covered, log_patterns};
use crate::commands::doctor::run::instance::{Instance, Variant};
use crate::commands::doctor::run::private_files::listing;
use crate::commands::doctor::run::settings::Settings;
use crate::error::CliError;

/// The number of restart points. The second shows what the app does with the files that it finds at
/// a start.
pub(crate) const POINTS: usize = 2;

/// The rounds before a restart point end after this many requests, or after this time.
const REQUESTS: usize = 100;
const TIME: Duration = Duration::from_secs(10);

/// What the trial has shown.
#[derive(Debug, Default)]
pub(crate) struct Snapshots {
    /// The number of restart points at which only logs differed.
    pub(crate) equal: usize,
    /// The number of writes that succeeded with the same status as in their first round.
    pub(crate) writes: usize,
    /// The status of each write in its first round, by index.
    first_statuses: BTreeMap<usize, u16>,
    /// The writes that succeeded in their first round and later got another status, with both
    /// statuses.
    pub(crate) unrepeated: BTreeMap<usize, [u16; 2]>,
    pub(crate) differing: BTreeSet<PathBuf>,
    pub(crate) causes: FileCauses,
    /// The `--state-logs` patterns for the logs among the differing files.
    pub(crate) logs: BTreeSet<String>,
    /// Whether a file other than those logs differs.
    pub(crate) has_differing_data: bool,
}

impl Snapshots {
    pub(crate) async fn examine(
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
            let mut differing = differing_in_snapshots(copies, &ours | &theirs);
            self.causes
                .extend(differing_files::causes(copies, &differing));
            // A file that differs only in its modification time does not count, because replicas
            // agree on a time for it.
            differing.retain(|it| self.causes.get(it) != Some(&FileCause::FileTime));
            self.logs.extend(log_patterns(&copies[0], &[], &differing));
            let is_log = |name: &PathBuf| is_covered(&copies[0], name, &self.logs);
            self.has_differing_data = !differing.iter().all(is_log);
            self.differing.extend(differing);
            if !has_served || self.has_differing_data {
                break;
            }
            self.equal += 1;
        }
        Ok(())
    }

    /// Sends rounds to both instances, and returns true if both still serve.
    async fn send(
        &mut self,
        first: &mut Instance<'_>,
        second: &mut Instance<'_>,
    ) -> Result<bool, CliError> {
        let (settings, started) = (first.settings(), Instant::now());
        for _ in 0..REQUESTS.div_ceil(settings.exchanges.len()) {
            for (index, exchange) in settings.exchanges.iter().enumerate() {
                let (ours, theirs) = tokio::join!(first.send(exchange), second.send(exchange));
                let (ours, theirs) = (ours?, theirs?);
                if ours.is_final() || theirs.is_final() {
                    return Ok(false);
                }
                if let Some(status) = ours.status().filter(|_| !settings.is_read(exchange)) {
                    self.count_write(index, status);
                }
            }
            if started.elapsed() > TIME {
                break;
            }
        }
        Ok(true)
    }

    /// Counts a write only if it has the status of its first success. A refusal need not be an
    /// error: a form that redirects on success is shown again with 200.
    fn count_write(&mut self, index: usize, status: u16) {
        match *self.first_statuses.entry(index).or_insert(status) {
            400.. => {}
            first if first == status => self.writes += 1,
            first => _ = self.unrepeated.entry(index).or_insert([first, status]),
        }
    }
}

async fn start<'a>(
    settings: &'a Settings,
    copy: &'a ProjectCopy,
    ordinal: u64,
) -> Result<Instance<'a>, CliError> {
    if ordinal == 0 {
        return Instance::start_for_trial(settings, copy).await;
    }
    copy.discard_layers()?;
    Instance::start_at(settings, copy, ordinal, Variant::Usual).await
}

/// Stops an instance at a restart point. Returns the files that it has written since its start, or
/// `None` if the stop failed.
async fn stop(instance: Instance<'_>, copy: &ProjectCopy) -> Option<BTreeSet<PathBuf>> {
    let (before, mut written) = (listing(copy), BTreeSet::from_iter(instance.written()));
    let failure = instance.terminate().await;
    written.extend(listing(copy).changed_since(&before));
    failure.is_none().then_some(written)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_write_counts_only_with_the_status_of_its_first_success() {
        let mut found = Snapshots::default();
        for round in [
            [200, 302, 200, 403],
            [200, 200, 400, 403],
            [200, 200, 409, 200],
        ] {
            for (index, status) in round.into_iter().enumerate() {
                found.count_write(index, status);
            }
        }
        assert_eq!(found.writes, 5);
        assert_eq!(found.unrepeated, [(1, [302, 200]), (2, [200, 400])].into());
    }
}
