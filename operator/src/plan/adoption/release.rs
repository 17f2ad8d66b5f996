//! Releases a Deployment: copies the data back to its claim, and restores its Services.
//!
//! The replicas order a pause, as for a switch. No request runs after the pause, and each replica
//! stops its app and takes a snapshot. Their pods are then replaced by pods that only serve that
//! snapshot.

use std::collections::BTreeMap;

use byzantine_proof::{Configuration, Digest};
use byzantine_resource::MAX_REPLICAS;
use byzantine_status::VersionPhase;
use kube::ResourceExt as _;

use super::Adoption;
use super::copying::{self, Outcome};
use super::services::{self, Route};
use crate::action::{Action, Plan};
use crate::crd::Status;
use crate::crd::adoption::AdoptionStage as Stage;
use crate::crd::switch::{self, RELEASE_PREFIX, SwitchStatus};
use crate::observe::adoption::Snapshot;
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::plan::objects::delete_owned;
use crate::plan::{STEADY, finish, follow};
use crate::render::{seed, seed_pods};
use crate::report::{self, Activity, Reason};
use crate::shared::names;
use crate::shared::object::Kind;
use crate::shared::quotation::quoted;

/// Seconds to wait for a quorum of equal snapshots, before f+1 suffice.
const PATIENCE: i64 = 30;

/// Removes the replicas. Their volumes stay until the resource is deleted.
pub(super) fn released(observed: &Observed) -> Plan {
    let kinds = [Kind::StatefulSet, Kind::Service, Kind::NetworkPolicy];
    let all = kinds.map(|kind| observed.all(kind).map(move |it| (kind, it.name())));
    let all = all.into_iter().flatten();
    let actions = all.filter_map(|(kind, name)| delete_owned(observed, kind, name));
    let message = "the Deployment has its data and its Services back. Next: delete this resource";
    let activity = Activity::Working(message.to_owned());
    let status = report::in_transit(observed, observed.status(), Stage::Released, activity);
    finish(observed, actions.collect(), status, STEADY)
}

impl Adoption<'_> {
    pub(super) fn pause(&self) -> Plan {
        let mut status = self.observed.status();
        let current = status.current_configuration();
        let paused = current.as_ref().filter(|it| is_paused(it));
        let activity = match paused.map(|it| self.final_snapshot(&status, it)) {
            Some(Ok(snapshot)) => {
                return self.advance(Stage::Copying, |it| it.snapshot = Some(snapshot));
            }
            Some(Err(activity)) => activity,
            None => Activity::Working(
                "waiting for the replicas to stop at one request. Next: if this persists, see \
                 status.members, and restore a quorum"
                    .to_owned(),
            ),
        };
        if let Some(current) = &current {
            request_pause(&mut status, current, self.observed.now);
        }
        let mut observed = self.observed.clone();
        observed.service.status = Some(status);
        let mut plan = follow(&observed);
        // No new version follows this pause, so it needs no volumes.
        let is_versioned = |it: &Action| it.name().contains(RELEASE_PREFIX);
        plan.actions.retain(|it| match it {
            _ if it.kind() != Kind::PersistentVolumeClaim => true,
            Action::Delete { .. } => false,
            _ => !is_versioned(it),
        });
        plan.actions.extend(self.workload.hold());
        if let Some(statement) = &mut plan.statement {
            let status = std::mem::take(&mut statement.status);
            statement.status = report::in_transit(self.observed, status, Stage::Pausing, activity);
            statement.before.clone_from(&self.observed.service.status);
        }
        plan
    }

    /// Chooses the snapshot to copy back: one that f+1 replicas have, so that a correct replica is
    /// among them, or that of the replica in `releaseFrom`.
    fn final_snapshot(
        &self,
        status: &Status,
        paused: &Configuration,
    ) -> Result<Snapshot, Activity> {
        let mut holders: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        let mut failure = String::new();
        for (ordinal, report) in self.observed.reports.range(..status.replicas) {
            let number = report.configuration.as_ref().map(|it| it.number);
            let counts =
                number == Some(paused.number()) && self.chosen.is_none_or(|it| it == *ordinal);
            let Some(own) = report.app_version.as_ref().filter(|_| counts) else {
                continue;
            };
            let digest = own
                .snapshot
                .as_deref()
                .filter(|it| Digest::from_hex(it).is_some());
            match (own.phase, digest) {
                (VersionPhase::Paused, Some(it)) => holders.entry(it).or_default().push(*ordinal),
                (VersionPhase::Failed, _) => {
                    failure = format!("; r{ordinal}: {}", quoted(&own.detail));
                }
                _ => {}
            }
        }
        let agree = self.chosen.map_or(status.fault_tolerance + 1, |_| 1);
        let since = status.configuration.as_ref().map_or(0, |it| it.since);
        let has_waited = self.observed.now - since >= PATIENCE;
        let enough = if has_waited || self.chosen.is_some() {
            agree
        } else {
            status.quorum
        };
        let taken: usize = holders.values().map(Vec::len).sum();
        match holders.into_iter().max_by_key(|(_, it)| it.len()) {
            Some((digest, sources)) if sources.len() >= enough as usize => Ok(Snapshot {
                digest: digest.to_owned(),
                label: paused.app().to_owned(),
                sources,
                agree,
            }),
            _ if has_waited && taken >= status.quorum as usize => Err(Activity::Stalled(
                Reason::DirectoriesDiffer,
                format!(
                    "the replicas have stopped, and no {agree} of them have equal files. Next: set \
                     spec.workloadRef.releaseFrom to the ordinal of a replica that you trust"
                ),
            )),
            _ => {
                let whose = self
                    .chosen
                    .map_or("the replicas".to_owned(), |it| format!("replica {it}"));
                Err(Activity::Working(format!(
                    "waiting for the final snapshot of {whose}{failure}"
                )))
            }
        }
    }

    pub(super) fn copy_back(&self) -> Plan {
        let (observed, record, mut actions) = (self.observed, self.record, self.fence());
        let parts = self
            .origin()
            .zip(record.seed.as_ref())
            .zip(record.snapshot.as_ref());
        let Some(((origin, seed), snapshot)) = parts else {
            return self.advance(Stage::Pausing, |_| {});
        };
        let outcome = copying::outcome(observed, "import");
        if let Outcome::Done(_) = outcome {
            return self.advance(Stage::Returning, |_| {});
        }
        let export = seed_pods::Export {
            seed,
            snapshot: &snapshot.digest,
            label: &snapshot.label,
            agree: snapshot.agree,
        };
        actions.extend(copying::network(observed, record));
        let revisions = Revisions::of(observed);
        for ordinal in &snapshot.sources {
            let first = names::ledger_claim(&observed.service.name_any(), *ordinal);
            let assigned = revisions.assigned(*ordinal);
            let ledger = assigned.and_then(|it| it.revision.ledger());
            let set = seed_pods::exporter(
                self.observed.subject(),
                *ordinal,
                ledger.unwrap_or(&first),
                export,
            );
            actions.extend(copying::keep(observed, set));
        }
        if let Some(activity) = self.writer() {
            return self.report(actions, activity);
        }
        // The StatefulSet is created with no pod, and scaled up by the next plan. An outdated plan
        // that is applied after the release then fails to update the deleted StatefulSet, and
        // cannot overwrite the Deployment's newer data.
        let name = observed.service.name_any();
        let exists = observed
            .object(Kind::StatefulSet, &seed::name(&name))
            .is_some();
        let set = seed_pods::writer(self.observed.subject(), origin, export, exists);
        actions.extend(copying::keep(observed, set));
        let failed = snapshot.sources.iter().find_map(|ordinal| {
            let cause = copying::failure_in(observed, &names::replica(&name, *ordinal))?;
            Some(format!("; replica {ordinal} cannot serve them: {cause}"))
        });
        let activity = match outcome {
            Outcome::Failed(cause) => Activity::Stalled(
                Reason::CopyFailed,
                format!(
                    "the files cannot be copied to the claim {}: {cause}. Next: enlarge the claim, \
                     or repair its volume; the copy is tried again, and nothing is lost",
                    origin.claim
                ),
            ),
            Outcome::Pending(cause) | Outcome::Done(cause) => {
                Activity::Working(format!("copying the files back{}", failed.unwrap_or(cause)))
            }
        };
        self.report(actions, activity)
    }

    /// Plans the stage `Returning`. The Deployment is scaled up only once the copying pod has left
    /// its volume.
    pub(super) fn give_back(&self) -> Plan {
        let (observed, record) = (self.observed, self.record);
        let (removal, pod) = (copying::removal(observed), copying::pod_name(observed));
        let remains = record.volume.is_some() && observed.object(Kind::Pod, &pod).is_some();
        if remains || !removal.is_empty() {
            return self.report(
                removal,
                Activity::Working(format!("waiting for pod {pod} to end")),
            );
        }
        let mut actions = Vec::from_iter(self.workload.restore(record.replicas));
        let is_serving = self.workload.is_serving();
        // Replicas without a volume serve until the Deployment does.
        if is_serving || record.volume.is_some() {
            actions.extend(services::route(observed, record, Route::Deployment));
        }
        if is_serving && actions.is_empty() {
            return self.advance(Stage::Released, |_| {});
        }
        let message = format!("waiting for the Deployment {} to start", record.deployment);
        self.report(actions, Activity::Working(message))
    }
}

fn is_paused(current: &Configuration) -> bool {
    current
        .switch()
        .is_some_and(|it| it.version.starts_with(RELEASE_PREFIX))
}

/// Adds the pause to the status, unless it is there or another change is under way.
fn request_pause(status: &mut Status, current: &Configuration, now: i64) {
    let is_busy = match &status.app.switch {
        Some(last) if last.is_release() => last.configuration == current.number(),
        _ => status.is_switching() || status.successor().is_some_and(|it| it.approved),
    };
    if !is_busy && current.switch().is_none() {
        status.app.switch = Some(SwitchStatus {
            stage: switch::Stage::Pausing,
            since: now,
            version: format!("{RELEASE_PREFIX}{}", current.number()),
            from: current.app().to_owned(),
            configuration: current.number(),
            // No replica has this ordinal, so no trial runs.
            trial: MAX_REPLICAS,
            ..SwitchStatus::default()
        });
    }
}
