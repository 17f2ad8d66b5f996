//! Records what an app does that a later library would refuse, and says why that holds a switch back.
//!
//! A switch usually begins with a restart, after which the app may not do it again. So the record is a
//! file, which is kept until the serving version has that library.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use byzantine_behavior::Feature;
use byzantine_cli_base::files;
use byzantine_cli_base::output::summary;
use byzantine_determinism::Connections;
use byzantine_host::app::machine_writes;
use byzantine_host::project::ProjectCopy;
use byzantine_switch::{IF_CONNECTS, refuses_unasked, witnessed};
use serde::{Deserialize, Serialize};

use super::version::Version;
use crate::error::CliError;

/// In the data directory.
const FILE: &str = "versions/seen.json";

/// The time between two looks at the apps.
const PERIOD: Duration = Duration::from_secs(1);

/// The most destinations, and the most paths, that are kept for one replica.
const MAX_KEPT: usize = 256;

const IF_WRITES: &str = "name them in spec.app.local.sharedPaths (--shared-path) to keep them \
    writable, or add --refuse-writes if the new version does without them";

/// What one replica's app has done.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Seen {
    connections: BTreeSet<String>,
    writes: BTreeSet<PathBuf>,
}

/// By replica.
type Record = BTreeMap<usize, Seen>;

/// Watches the serving version of a run.
#[derive(Default)]
pub(super) struct Sightings {
    /// What each replica's app wrote in the last run, until it runs again and these can be judged.
    earlier: BTreeMap<usize, Vec<PathBuf>>,
    noted_at: Option<Instant>,
}

impl Sightings {
    /// Takes over what the apps of the last run have left, which their next start erases.
    pub(super) fn inherit(&mut self, serving: &Version, replicas: usize) -> Result<(), CliError> {
        for replica in (0..replicas).filter(|it| serving.is_active(*it)) {
            let copy = serving.run.project_copy(replica);
            let logged = copy.map(|it| (replica, machine_writes::logged(&it)));
            self.earlier.extend(logged);
        }
        self.note(serving, replicas, false)
    }

    pub(super) fn is_due(&self) -> bool {
        self.noted_at.is_none_or(|it| it.elapsed() >= PERIOD)
    }

    /// Adds to the record. Writes count only once the apps `have_started` in this run.
    pub(super) fn note(
        &mut self,
        serving: &Version,
        replicas: usize,
        have_started: bool,
    ) -> Result<(), CliError> {
        self.noted_at = Some(Instant::now());
        let file = serving.run.path().join(FILE);
        if is_strict(serving)? {
            return Ok(files::remove(&file)?);
        }
        let (stored, outbound) = (read(serving)?, &serving.plan.service.spec.outbound);
        let mut record = stored.clone();
        for replica in (0..replicas).filter(|it| serving.is_active(*it)) {
            let seen = record.entry(replica).or_default();
            let table = Connections::read(&serving.run.replica(replica).page());
            let addresses = table.destinations.into_iter().map(|it| it.address);
            let all = seen.connections.iter().cloned().chain(addresses);
            let all = all.filter(|it| !outbound.is_own_database(it));
            seen.connections = bounded(all);
            let found = have_started.then(|| self.writes(serving, replica));
            let all = seen.writes.iter().chain(found.iter().flatten().flatten());
            seen.writes = bounded(all.filter_map(|it| machine_writes::needed(it)));
        }
        record.retain(|_, seen| *seen != Seen::default());
        if record != stored {
            files::write_record(&file, &record)?;
        }
        Ok(())
    }

    fn writes(&mut self, serving: &Version, replica: usize) -> Option<BTreeSet<PathBuf>> {
        let copy = serving.run.project_copy(replica)?;
        let earlier = self.earlier.get(&replica).map_or(&[][..], Vec::as_slice);
        let found = machine_writes::find(&copy, serving.plan.command.opt_outs(), earlier)?;
        self.earlier.remove(&replica);
        Some(found)
    }
}

/// Rule 106: why `next` must not follow `serving` yet, with the next step.
pub(super) fn objection(
    serving: &Version,
    next: &Version,
    faults: usize,
) -> Result<Option<String>, CliError> {
    if is_strict(serving)? || !is_strict(next)? {
        return Ok(None);
    }
    let (record, plan) = (read(serving)?, &next.plan);
    let project = next.run.project_copy(0);
    let shared =
        (plan.command.opt_outs()).shared_paths(project.as_ref().and_then(ProjectCopy::project))?;
    let connections = record.values().map(|seen| {
        let all = seen.connections.iter();
        all.filter(|it| refuses_unasked(&plan.service.spec, it))
            .collect()
    });
    let writes = record.values().map(|seen| {
        let all = seen.writes.iter().filter(|_| !plan.consent.refuses_writes);
        all.filter(|path| !shared.iter().any(|it| path.starts_with(it)))
            .collect()
    });
    let (connections, writes) = (witnessed(connections, faults), witnessed(writes, faults));
    let mut reasons = Vec::new();
    if !connections.is_empty() {
        let addresses = summary(&connections);
        reasons.push(format!(
            "the app has connected to {addresses}, which the new version's library refuses; {IF_CONNECTS}"
        ));
    }
    if !writes.is_empty() {
        let paths = summary(&Vec::from_iter(writes.iter().map(|it| it.display())));
        reasons.push(format!(
            "the app has written to {paths}, which the new version cannot; {IF_WRITES}"
        ));
    }
    let place = "these are options of `byz run`, which applies them with --switch";
    Ok((!reasons.is_empty()).then(|| format!("{}\n  {place}", reasons.join("\n  "))))
}

/// Whether its library refuses all that is recorded here.
fn is_strict(version: &Version) -> Result<bool, CliError> {
    let library = version.library()?;
    Ok(library.has(Feature::RefusedDirectCalls) && library.has(Feature::ReadOnlyOutside))
}

fn read(serving: &Version) -> Result<Record, CliError> {
    Ok(files::read_record(&serving.run.path().join(FILE))?.unwrap_or_default())
}

/// The first different items, as many as are kept.
fn bounded<T: Ord>(items: impl Iterator<Item = T>) -> BTreeSet<T> {
    let mut kept = BTreeSet::new();
    for item in items {
        if kept.len() < MAX_KEPT {
            kept.insert(item);
        }
    }
    kept
}
