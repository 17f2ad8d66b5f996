//! Recovers a service in its own namespace, from the volumes of its survivors.
//!
//! The annotation that stops the service also records the recovery's progress. Until it holds a
//! [`Commitment`], only new claims have changed, and the operator does not count them as the
//! service's. After that, every step can be repeated, so the next `byz recover` completes an
//! interrupted one.

use std::time::SystemTime;

use byzantine_cli_base::output;
use byzantine_resource::names::{self, RECORD_ANNOTATION};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::pods::{Layout, RecoveryPods};
use super::scratch::Scratch;
use super::survivors::{self, ordinal_of, replica_pods};
use super::{Recovered, Task};
use crate::error::CliError;
use crate::kubernetes::kubectl::{
    REPLICA_LABEL, RESOURCE, SERVICE_LABEL, STOPPED, failure, name_of, wait_for,
};
use crate::kubernetes::volumes::copy_pods::CopyPods;
use crate::kubernetes::volumes::objects::is_being_deleted;
use crate::kubernetes::volumes::replica_setup::{PENDING_LABEL, ReplicaSetup};
use crate::service::randomness::Replayed;
use crate::signals::Interruptions;

/// The prefix of the annotation value with which a recovery stops a service.
const MARK: &str = "byz recover ";

/// The label of the old claims after a recovery. Its value is the service's name.
const EARLIER_LABEL: &str = "byzantine.dev/before-recovery";

const CLAIMS: &str = "persistentvolumeclaims";

/// An accepted plan for which all new volumes are prepared.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Commitment {
    digest: String,
    may_lose: bool,
    #[serde(default)]
    renews_randomness: bool,
    members: usize,
    layout: Layout,
}

struct Recovery<'a> {
    task: Task<'a>,
    resource: Value,
    setup: ReplicaSetup,
    pods: CopyPods<'a>,
    /// The annotation value with which this command has tried to stop the service.
    attempt: Option<String>,
    /// The claims that this command has created. It deletes no others.
    created: Vec<String>,
}

/// Recovers the service, or completes an interrupted recovery. The replicas in `without` count as
/// lost.
pub(crate) async fn recover_from_survivors(
    task: Task<'_>,
    without: &[usize],
) -> Result<Recovered, CliError> {
    let mut interruptions = Interruptions::catch()?;
    let mut recovery = interruptions.guard(Recovery::read(task)).await?;
    let earlier = recovery.mark().and_then(|it| it.strip_prefix(MARK));
    let earlier = earlier.and_then(|it| serde_json::from_str::<Commitment>(it).ok());
    let is_continued = earlier.is_some();
    let commitment = match earlier {
        Some(commitment) => commitment,
        None => match interruptions.guard(recovery.prepare(without)).await {
            Ok(commitment) => commitment,
            Err(error) => {
                recovery.abandon().await.unwrap_or_else(output::warn);
                return Err(error);
            }
        },
    };
    let completing = async {
        let mut layout = commitment.layout.clone();
        if is_continued {
            layout = recovery.resume(&commitment, without).await?;
        }
        recovery.complete(&commitment, &layout).await
    };
    if let Err(error) = interruptions.guard(completing).await {
        output::warn(error);
        recovery.pods.remove().await.unwrap_or_else(output::warn);
        return Err(failure(
            format_args!("the recovery of {} is incomplete", task.name),
            "run the command again; the survivors' data is unchanged",
        ));
    }
    let (name, options) = (task.name, task.kubectl.options());
    output::print(format_args!(
        "recovered, and {name} is starting. The old claims are kept; once it is healthy, you can \
         delete them:\n  kubectl delete {options} pvc -l {EARLIER_LABEL}={name}"
    ));
    Ok(Recovered::new(
        commitment.digest,
        commitment.may_lose,
        commitment.renews_randomness,
        &recovery.resource,
    ))
}

impl<'a> Recovery<'a> {
    async fn read(task: Task<'a>) -> Result<Self, CliError> {
        let (kubectl, name) = (task.kubectl, task.name);
        let resource = kubectl.get(&[RESOURCE, name]).await?;
        if resource.is_null() {
            return Err(failure(
                format_args!(
                    "namespace {} has no service {name}",
                    kubectl.confirmed_namespace()
                ),
                "list the services with kubectl get bzs -A; to restore a backup, add --backup",
            ));
        }
        let pods = CopyPods::new(kubectl, name, task.image);
        pods.check_unused().await?;
        Ok(Self {
            setup: ReplicaSetup::read(kubectl, &resource).await?,
            task,
            resource,
            pods,
            attempt: None,
            created: Vec::new(),
        })
    }

    /// The value of the stop annotation when this command began.
    fn mark(&self) -> Option<&str> {
        self.resource["metadata"]["annotations"][STOPPED].as_str()
    }

    /// Stops the service, obtains consent and fills the new volumes, all of which can be undone.
    /// Then stores the commitment.
    async fn prepare(&mut self, without: &[usize]) -> Result<Commitment, CliError> {
        let task = self.task;
        let layout = survivors::layout(task, &self.resource, &self.setup, without).await?;
        output::note(format_args!("stopping {}", task.name));
        let now = humantime::format_rfc3339_millis(SystemTime::now());
        let attempt = format!("{MARK}at {now}");
        self.attempt = Some(attempt.clone());
        replace_mark(task, self.mark(), Some(&attempt)).await?;
        wait_for("the replicas to stop", || activity(task, &layout)).await?;
        self.create_claims(&layout).await?;
        let recovery_pods = RecoveryPods {
            task,
            setup: &self.setup,
            layout: &layout,
        };
        let scratch = Scratch::Survivors(layout.survivors.len());
        (recovery_pods.start(&mut self.pods, &self.resource, scratch)).await?;
        let decision = recovery_pods.decide().await?;
        output::print(&decision.plan.text);
        let (may_lose, renews_randomness) =
            (decision.plan.may_lose, decision.plan.renews_randomness);
        let repeating = Replayed::of_resource(&self.resource);
        let repeating = repeating.filter(|_| may_lose && !renews_randomness);
        task.consent.obtain(may_lose, repeating).await?;
        recovery_pods.prepare(&decision).await?;
        if let Some(found) = activity(task, &layout).await? {
            let why = format!("{} was started meanwhile: {found}", task.name);
            return Err(failure(why, format!("leave {STOPPED} alone, and retry")));
        }
        let commitment = Commitment {
            digest: decision.plan.digest,
            may_lose,
            renews_randomness,
            members: decision.plan.members,
            layout,
        };
        replace_mark(task, Some(&attempt), Some(&commitment.mark())).await?;
        Ok(commitment)
    }

    async fn create_claims(&mut self, layout: &Layout) -> Result<(), CliError> {
        for (ordinal, incarnation) in layout.incarnations.iter().enumerate() {
            let mut claim = self.setup.claim(&self.resource, ordinal, *incarnation);
            if let Some(labels) = claim["metadata"]["labels"].as_object_mut() {
                labels.remove(SERVICE_LABEL);
                labels.insert(PENDING_LABEL.to_owned(), json!(self.task.name));
            }
            self.task.kubectl.create(&claim, &[]).await?;
            self.created.push(name_of(&claim).to_owned());
        }
        Ok(())
    }

    /// Deletes the new claims and restores the annotation, unless the commitment was stored after
    /// all or another attempt has begun.
    async fn abandon(&mut self) -> Result<(), CliError> {
        let Some(attempt) = self.attempt.take() else {
            return Ok(());
        };
        let task = self.task;
        self.pods.remove().await?;
        let now = task.kubectl.get(&[RESOURCE, task.name]).await?;
        if now["metadata"]["annotations"][STOPPED] != attempt {
            return Ok(());
        }
        // Changing the annotation makes a delayed request to store the commitment fail.
        let undoing = format!("{attempt}, abandoned");
        replace_mark(task, Some(&attempt), Some(&undoing)).await?;
        for claim in &self.created {
            let words = [
                "delete",
                CLAIMS,
                claim,
                "--ignore-not-found",
                "--timeout=5m",
            ];
            task.kubectl.run(&words).await?;
        }
        let before = self.mark().filter(|it| !it.starts_with(MARK));
        replace_mark(task, Some(&undoing), before).await
    }

    /// Starts the pods for a commitment of an earlier run, and returns the volumes that are left.
    async fn resume(&mut self, plan: &Commitment, without: &[usize]) -> Result<Layout, CliError> {
        output::note(format_args!("continuing the recovery {}", plan.digest));
        let (task, setup) = (self.task, &self.setup);
        let layout = survivors::remaining(task, setup, plan.layout.clone(), without).await?;
        let recovery_pods = RecoveryPods {
            task,
            setup,
            layout: &layout,
        };
        // The remaining steps copy no ledger, so the pods need no scratch volumes.
        (recovery_pods.start(&mut self.pods, &self.resource, Scratch::OnNodes)).await?;
        Ok(layout)
    }

    async fn complete(&mut self, plan: &Commitment, layout: &Layout) -> Result<(), CliError> {
        let task = self.task;
        let recovery_pods = RecoveryPods {
            task,
            setup: &self.setup,
            layout,
        };
        recovery_pods.complete(&plan.digest).await?;
        self.pods.remove().await?;
        self.exchange_claims(plan).await?;
        self.pin(&plan.digest).await?;
        // A survivor's new volume is on the node that an unfinished replacement was to leave.
        for ordinal in layout.survivors.keys() {
            let key = names::avoid_node_annotation(ordinal);
            if self.resource["metadata"]["annotations"][&key].is_string() {
                let words = ["annotate", RESOURCE, task.name, &format!("{key}-")];
                task.kubectl.run(&words).await?;
            }
        }
        // A pod on a dead node would block the name of its successor. The two share no volume, so
        // deleting it by force is safe.
        for (_, pod) in replica_pods(task).await? {
            let force = ["--force", "--grace-period=0", "--ignore-not-found"];
            let words = [&["delete", "pod", name_of(&pod)], &force[..]].concat();
            task.kubectl.run(&words).await?;
        }
        replace_mark(task, Some(&plan.mark()), None).await
    }

    /// Pins the recovery's digest in the enrolment `ConfigMap`, if that exists. Otherwise the
    /// operator takes the pins from the record.
    async fn pin(&self, digest: &str) -> Result<(), CliError> {
        let kubectl = self.task.kubectl;
        let map = format!("configmap/{}", names::enrolment_config_map(self.task.name));
        if kubectl.get(&[&map]).await?.is_null() {
            return Ok(());
        }
        let patch = json!({"data": {names::recovery_pin(digest): digest}});
        let words = ["patch", &map, "--type=merge", &format!("--patch={patch}")];
        kubectl.run(&words).await.map(drop)
    }

    /// Hands the new claims to the service. Relabels the old claims and those of killed attempts,
    /// so that the operator does not delete them.
    async fn exchange_claims(&self, plan: &Commitment) -> Result<(), CliError> {
        let (kubectl, name) = (self.task.kubectl, self.task.name);
        let mut new = plan.layout.new_claims(name);
        new.truncate(plan.members);
        let is_new = |claim: &Value| new.iter().any(|it| it == name_of(claim));
        let adopted = json!({
            "labels": {SERVICE_LABEL: name, PENDING_LABEL: null},
            "annotations": {RECORD_ANNOTATION: self.setup.record().text_after_recovery(&plan.digest)},
        });
        let aside = json!({
            "labels": {SERVICE_LABEL: null, PENDING_LABEL: null, EARLIER_LABEL: name},
            "ownerReferences": null,
        });
        let [own, pending] = [SERVICE_LABEL, PENDING_LABEL].map(|it| format!("{it}={name}"));
        let mut claims = kubectl.list(CLAIMS, &own).await?;
        claims.retain(|it| ordinal_of(it).is_some_and(|it| it < plan.members));
        claims.extend(kubectl.list(CLAIMS, &pending).await?);
        claims.retain(|it| !is_being_deleted(it));
        // The new claims come first, so that the service always has a claim with the record.
        claims.sort_by_key(|it| !is_new(it));
        for claim in &claims {
            let metadata = if is_new(claim) { &adopted } else { &aside };
            let patch = format!("--patch={}", json!({"metadata": metadata}));
            let words = ["patch", CLAIMS, name_of(claim), "--type=merge", &patch];
            kubectl.run(&words).await?;
        }
        Ok(())
    }
}

impl Commitment {
    fn mark(&self) -> String {
        format!("{MARK}{}", json!(self))
    }
}

/// Changes the stop annotation to `after`, if it still has the value `before`.
async fn replace_mark(
    task: Task<'_>,
    before: Option<&str>,
    after: Option<&str>,
) -> Result<(), CliError> {
    let Some(before) = before else {
        let annotation = format!("{STOPPED}={}", after.unwrap_or_default());
        let words = ["annotate", RESOURCE, task.name, &annotation];
        return task.kubectl.run(&words).await.map(drop);
    };
    let pointer = format!("/metadata/annotations/{}", STOPPED.replace('/', "~1"));
    let change = match after {
        Some(value) => json!({"op": "replace", "path": pointer, "value": value}),
        None => json!({"op": "remove", "path": pointer}),
    };
    let steps = json!([{"op": "test", "path": pointer, "value": before}, change]);
    let patch = format!("--patch={steps}");
    let words = ["patch", RESOURCE, task.name, "--type=json", &patch];
    task.kubectl.run(&words).await.map(drop)
}

/// Describes a `StatefulSet` or pod through which a survivor may still write to its volume, if one
/// exists.
async fn activity(task: Task<'_>, layout: &Layout) -> Result<Option<String>, CliError> {
    let selector = format!("{SERVICE_LABEL}={},{REPLICA_LABEL}", task.name);
    if let Some(set) = task.kubectl.list("statefulsets", &selector).await?.first() {
        let name = name_of(set);
        return Ok(Some(format!("{name} exists; is the operator running?")));
    }
    let mut pods = replica_pods(task).await?.into_iter();
    let found = pods.find(|(ordinal, _)| layout.survivors.contains_key(ordinal));
    Ok(found.map(|(ordinal, pod)| {
        let name = name_of(&pod);
        format!("pod {name} exists; if its node is lost, add --without {ordinal}")
    }))
}
