//! Adopts a Deployment: stops it, reads its volume, starts the replicas from that data, and points
//! its Services at them. The adoption does not write to the volume.

mod checks;
mod copying;
mod deployment;
mod record;
mod release;
mod services;

use byzantine_proof::Digest;
use byzantine_resource::Problem;
use kube::ResourceExt as _;

use super::resolve::{Resolved, resolve};
use super::{BUSY, finish, follow, objects, secret};
use crate::action::{Action, Plan};
use crate::crd::adoption::AdoptionStage as Stage;
use crate::crd::operation::is_purged;
use crate::observe::adoption::{Record, Workload};
use crate::observe::observed::Observed;
use crate::observe::record::serving_label;
use crate::render::{seed, seed_pods};
use crate::report::{self, Activity, Reason};
use crate::shared::names;
use crate::shared::object::Kind;

use copying::Outcome;
use services::Route;

const GO_BACK: &str = "set spec.workloadRef.release to true to start the Deployment again";

/// An adoption that has begun.
struct Adoption<'a> {
    /// The observation, with the resolved spec.
    observed: &'a Observed,
    workload: Workload<'a>,
    record: &'a Record,
    /// `spec.workloadRef.releaseFrom`.
    chosen: Option<u32>,
}

/// The plan of a valid spec, with or without a Deployment.
pub(super) fn plan(given: &Observed) -> Result<Plan, Vec<Problem>> {
    let record = Record::of(given).map_err(|it| vec![it])?;
    let reference = given.service.spec.workload_ref.as_ref();
    let release = reference.is_some_and(|it| it.release);
    if record.is_none() && needs_record(given, release) {
        return Err(vec![missing_record(given)]);
    }
    match &record {
        Some(record) if !release && is_left_over(given, record) => return Ok(forget(given)),
        Some(record) if record.stage != Stage::Released => {}
        None if !release => {}
        Some(_) if !release => return Err(vec![released_volumes(given)]),
        _ => return Ok(release::released(given)),
    }
    let workload = Workload::of(given).map_err(|it| vec![it])?;
    let resolved = resolve(given, workload, record.as_ref())?;
    let problem = record
        .as_ref()
        .and_then(|it| mismatch(it, workload, &resolved));
    problem.map_or(Ok(()), |it| Err(vec![it]))?;
    let observed = &*resolved.observed;
    let mut plan = match (&record, workload) {
        (None, None) => follow(observed),
        (None, Some(workload)) => {
            let spec = &observed.service.spec;
            let record = checks::admit(observed, workload, spec, resolved.volume);
            return Ok(written(observed, &record.map_err(|it| vec![it])?));
        }
        (Some(record), None) => serve(observed, record, copying::removal(observed)),
        (Some(record), Some(workload)) => Adoption {
            observed,
            workload,
            record,
            chosen: reference.and_then(|it| it.release_from),
        }
        .plan(release),
    };
    plan.actions.splice(0..0, resolved.copies.actions(observed));
    Ok(plan)
}

/// Whether the record is of an earlier service of this name, and has no further use.
fn is_left_over(observed: &Observed, record: &Record) -> bool {
    let is_unrelated = observed.service.spec.workload_ref.is_none()
        && record.stage == Stage::Adopted
        && observed.status().membership.is_none();
    !has_volumes(observed) && (record.stage == Stage::Released || is_unrelated)
}

fn has_volumes(observed: &Observed) -> bool {
    let mut claims = observed.all(Kind::PersistentVolumeClaim);
    claims.any(|it| {
        let is_usable = it.controller().is_none() || observed.owns(it);
        it.label(names::SERVICE_LABEL).is_some() && is_usable && !it.is_going()
    })
}

/// Whether the service cannot continue without its adoption record. A rollout would drop the
/// adopted files, and a release would drop the data written since.
fn needs_record(observed: &Observed, release: bool) -> bool {
    let mut revisions = observed.all(Kind::ControllerRevision);
    let is_seeded = revisions.any(|it| {
        let labels = &it.body["data"]["template"]["metadata"]["labels"];
        observed.owns(it) && labels.get(seed::LABEL).is_some()
    });
    is_seeded || (release && has_volumes(observed))
}

fn missing_record(observed: &Observed) -> Problem {
    let place = format!("ConfigMap {}", Record::name(observed));
    let why = "only it says which data the replicas started from, and where that returns to";
    let next = "restore it from a backup, or remove spec.workloadRef if nothing was adopted";
    Problem::new(place, "missing", why, next)
}

fn forget(observed: &Observed) -> Plan {
    let record = Record::object(observed).map(|it| objects::delete(Kind::ConfigMap, it));
    finish(observed, Vec::from_iter(record), observed.status(), BUSY)
}

fn released_volumes(observed: &Observed) -> Problem {
    let name = observed.service.name_any();
    let why = "a service of this name has released its Deployment, and its volumes are out of date";
    let next = format!(
        "delete this resource, run `kubectl delete pvc -l byzantine.dev/service={name}` and \
         `kubectl delete secret {name}-randomness`, and create it again"
    );
    Problem::new("metadata.name", name, why, next)
}

/// Finds a change that an adoption cannot follow: another Deployment in the spec, or another claim
/// in the Deployment.
fn mismatch(
    record: &Record,
    workload: Option<Workload<'_>>,
    now: &Resolved<'_>,
) -> Option<Problem> {
    let (name, deployment) = (workload.map(|it| it.object.name()), &record.deployment);
    if name.map_or(record.stage != Stage::Adopted, |it| it != deployment) {
        let why = format!("this service holds the Deployment {deployment}");
        let next = format!("set it to {deployment}");
        let given = name.unwrap_or("missing");
        return Some(Problem::new("spec.workloadRef.name", given, why, next));
    }
    let place = workload.filter(|_| now.volume != record.volume)?.place();
    let why = "the data must return to the claim that was adopted";
    Some(Problem::new(
        place + ".volumes",
        "changed",
        why,
        "restore the claim and its mount",
    ))
}

/// A plan that only writes the record.
fn written(observed: &Observed, record: &Record) -> Plan {
    // The status shows `Adopted` and `Released` only once the actions of those stages are planned.
    let shown = match record.stage {
        Stage::Adopted => Stage::Starting,
        Stage::Released => Stage::Returning,
        stage => stage,
    };
    let activity = Activity::Working(format!("the stage {:?} begins", record.stage));
    let status = report::in_transit(observed, observed.status(), shown, activity);
    finish(observed, vec![record.write(observed)], status, BUSY)
}

/// The ordinary plan of a service whose Services lead to its replicas.
fn serve(observed: &Observed, record: &Record, actions: Vec<Action>) -> Plan {
    let mut plan = follow(observed);
    plan.actions.extend(copying::network(observed, record));
    plan.actions
        .extend(services::route(observed, record, Route::Replicas));
    plan.actions.extend(actions);
    if let Some(statement) = &mut plan.statement {
        statement.status.adoption = Some(Stage::Adopted);
    }
    plan
}

impl Adoption<'_> {
    fn plan(&self, release: bool) -> Plan {
        let has_volume = self.record.volume.is_some();
        let is_new = self.observed.status().membership.is_none() && !has_volumes(self.observed);
        match self.record.stage {
            // The replicas' volumes are gone, so adopt the Deployment's data again.
            Stage::Adopted if has_volume && is_new => {
                self.advance(Stage::Stopping, |it| it.seed = None)
            }
            Stage::Adopted if release && has_volume => self.advance(Stage::Pausing, |_| {}),
            // Either no client has reached a replica yet, or there is no volume, so there is
            // nothing to copy back.
            stage if release && stage <= Stage::Adopted => self.advance(Stage::Returning, |_| {}),
            Stage::Stopping | Stage::Reading => self.read(),
            Stage::Starting => self.start(),
            Stage::Adopted => self.serve(),
            Stage::Pausing => self.pause(),
            Stage::Copying => self.copy_back(),
            Stage::Returning | Stage::Released => self.give_back(),
        }
    }

    /// Records the next stage.
    fn advance(&self, stage: Stage, change: impl FnOnce(&mut Record)) -> Plan {
        let mut record = self.record.clone();
        (record.stage, record.since) = (stage, self.observed.now);
        change(&mut record);
        written(self.observed, &record)
    }

    /// A plan of the current stage, in which the replicas do not serve.
    fn report(&self, actions: Vec<Action>, activity: Activity) -> Plan {
        let (observed, stage) = (self.observed, self.record.stage);
        let status = report::in_transit(observed, observed.status(), stage, activity);
        finish(observed, actions, status, BUSY)
    }

    /// Keeps the Deployment stopped, and clients away from both it and the replicas. The Services
    /// stay as they are if the Deployment cannot be scaled.
    fn fence(&self) -> Vec<Action> {
        match self.workload.hold() {
            Some(action) => vec![action],
            None => services::route(self.observed, self.record, Route::Nowhere),
        }
    }

    /// Reports a pod or Deployment that may still write to the adopted claim.
    fn writer(&self) -> Option<Activity> {
        let claim = &self.record.volume.as_ref()?.claim;
        let writer = self
            .workload
            .writer(claim, &copying::pod_name(self.observed))?;
        Some(Activity::Working(format!(
            "waiting for {writer} to stop using the claim {claim}"
        )))
    }

    fn origin(&self) -> Option<seed_pods::Origin<'_>> {
        let volume = self.record.volume.as_ref()?;
        Some(seed_pods::Origin {
            claim: &volume.claim,
            sub_path: volume.sub_path.as_deref(),
            security: &self.workload.pod()["securityContext"],
        })
    }

    /// Runs or stops the pod that reads the volume.
    fn reader(&self, runs: bool) -> Vec<Action> {
        if self.observed.is_stopped() {
            return Vec::new();
        }
        let set = self
            .origin()
            .map(|it| seed_pods::reader(self.observed.subject(), it, runs));
        set.map_or_else(Vec::new, |it| copying::keep(self.observed, it))
    }

    fn read(&self) -> Plan {
        let mut actions = self.fence();
        if let Some(activity) = self.writer() {
            // Delete the reading pod: a digest is invalid if another pod could write meanwhile.
            actions.extend(copying::removal(self.observed));
            return self.report(actions, activity);
        }
        if self.record.stage == Stage::Stopping {
            return self.advance(Stage::Reading, |_| {});
        }
        actions.push(secret::creation(self.observed));
        actions.extend(copying::network(self.observed, self.record));
        actions.extend(self.reader(true));
        let activity = match copying::outcome(self.observed, "inspect") {
            Outcome::Done(digest) if Digest::from_hex(&digest).is_some() => {
                return self.advance(Stage::Starting, |record| record.seed = Some(digest));
            }
            Outcome::Done(cause) | Outcome::Failed(cause) => Activity::Stalled(
                Reason::CopyFailed,
                format!(
                    "the Deployment's volume cannot be adopted, and is unchanged: {cause}. Next: \
                     correct the files or the app's runAsUser, or {GO_BACK}"
                ),
            ),
            Outcome::Pending(cause) => Activity::Working(format!("reading the volume{cause}")),
        };
        self.report(actions, activity)
    }

    /// Whether the volume still has the recorded digest. The Deployment may have run since it was
    /// read, for example while the resource was deleted. `Err` is the plan to return if the volume
    /// is in use or has changed.
    fn check_seed(&self) -> Result<bool, Box<Plan>> {
        let Some(seed) = &self.record.seed else {
            return Ok(true);
        };
        let mut actions = self.fence();
        if let Some(activity) = self.writer() {
            actions.extend(copying::removal(self.observed));
            return Err(Box::new(self.report(actions, activity)));
        }
        match copying::outcome(self.observed, "inspect") {
            Outcome::Done(digest) if digest == *seed => Ok(true),
            Outcome::Pending(_) => Ok(false),
            Outcome::Done(_) | Outcome::Failed(_) => {
                let message = format!(
                    "the Deployment's volume has changed since it was read, or can no longer be \
                     read. Next: {GO_BACK}; then delete this resource and its claims, and adopt again"
                );
                let activity = Activity::Stalled(Reason::CopyFailed, message);
                Err(Box::new(self.report(actions, activity)))
            }
        }
    }

    /// Plans the stage `Starting`. A Deployment without a volume keeps serving until the replicas
    /// are ready.
    fn start(&self) -> Plan {
        let is_current = match self.check_seed() {
            Ok(is_current) => is_current,
            Err(plan) => return *plan,
        };
        let mut plan = follow(self.observed);
        let Some(statement) = &mut plan.statement else {
            return plan;
        };
        let mut conditions = statement.status.conditions.iter();
        if is_current && conditions.any(|it| it.type_ == "Ready" && it.status == "True") {
            return self.advance(Stage::Adopted, |_| {});
        }
        statement.status.adoption = Some(Stage::Starting);
        let mut conditions = statement.status.conditions.iter_mut();
        if let Some(stalled) = conditions.find(|it| it.type_ == "Stalled" && it.status == "True") {
            stalled.message = format!("{}; or {GO_BACK}", stalled.message.trim_end_matches('.'));
        }
        if self.record.volume.is_some() {
            plan.actions.extend(self.fence());
            plan.actions
                .extend(copying::network(self.observed, self.record));
            plan.actions.extend(self.reader(true));
        }
        plan
    }

    /// Plans the stage `Adopted`. The pod that serves the adopted files runs only while no replica
    /// is ready to serve them, and never after a purge.
    fn serve(&self) -> Plan {
        let is_needed = self.observed.pods().values().all(|pod| !pod.ready)
            && !is_purged(&serving_label(&self.observed.status()));
        let mut actions = self.reader(is_needed);
        actions.extend(self.workload.hold());
        serve(self.observed, self.record, actions)
    }
}
