//! `byz exec` and `byz purge` on Kubernetes: sets a field of the resource, follows the operator's
//! attempt, and removes the field again.

mod view;

use std::time::{Duration, Instant};

use byzantine_cli_base::output;
use byzantine_config::Command;
use byzantine_resource::{Exec, Purge};
use byzantine_switch::{Attempt, Hold, Stage};
use serde_json::{Value, json};
use view::{Edit, Progress, View};

use super::kubectl::{
    Kubectl, KubectlError, REPLICA_LABEL, RESOURCE, SERVICE_LABEL, failure, name_of, patch_between,
    resource,
};
use crate::error::CliError;

const POLL: Duration = Duration::from_millis(500);

/// How long the operator may wait for the same thing before an attempt begins.
const PATIENCE: Duration = Duration::from_mins(3);

/// How often an edit is sent. The operator's writes of the status make one fail.
const ATTEMPTS: usize = 20;

/// Runs a command, and with `image` switches to that too.
pub(crate) async fn exec(
    kubectl: &Kubectl,
    name: &str,
    command: &Command,
    is_dry_run: bool,
    image: Option<&str>,
) -> Result<Attempt, CliError> {
    let mut exec = Exec::new("", command.words().to_vec());
    exec.dry_run = is_dry_run;
    exec.input = String::from_utf8(command.input().to_vec()).map_err(|_| CliError::Usage {
        problem: "the command's input is not UTF-8, and a manifest holds only text".to_owned(),
        next: "encode it with base64, and let the command decode it",
    })?;
    let service = Service { kubectl, name };
    let attempt = service.run(Edit::new("exec", json!(exec), image)).await?;
    if attempt.stage == Stage::Refused {
        service.await_sidecars().await;
    }
    Ok(attempt)
}

/// Refuses what the spec rules out, and returns what only the resource knows of a purge's plan.
pub(crate) async fn check_purge(kubectl: &Kubectl, name: &str) -> Result<Vec<String>, CliError> {
    let resource = Service { kubectl, name }.read().await?;
    resource.check()?;
    let spec = &resource.0["spec"];
    if spec["http"]["publicLedger"] == true {
        return Err(failure(Hold::PublicLedger, Hold::PublicLedger.next_step()));
    }
    let archive = spec["storage"]["ledger"]["archive"]["claimName"].as_str();
    let archive = archive
        .map(|it| format!("the archive on the claim {it} gets the entries first, and keeps them"));
    let record = format!("{name}-adoption");
    let record = kubectl.get(&["configmap", &record]).await?;
    let record = record["data"]["adoption"].as_str().unwrap_or_default();
    let record: Value = serde_json::from_str(record).unwrap_or_default();
    let adopted = record["volume"]["claim"].as_str();
    let adopted = adopted.map(|it| format!("the adopted claim {it} keeps the data that it had"));
    Ok(archive.into_iter().chain(adopted).collect())
}

/// Has the members certify a purge. Each of them removes its copies afterwards.
pub(crate) async fn purge(kubectl: &Kubectl, name: &str) -> Result<Attempt, CliError> {
    let edit = Edit::new("purge", json!(Purge::new("")), None);
    Service { kubectl, name }.run(edit).await
}

/// The app claims that still exist of other versions than the serving one.
pub(crate) async fn earlier_claims(kubectl: &Kubectl, name: &str) -> Result<Vec<String>, CliError> {
    let resource = Service { kubectl, name }.read().await?;
    let selector = format!("{SERVICE_LABEL}={name}");
    let claims = kubectl.list("persistentvolumeclaims", &selector).await?;
    let earlier = claims.iter().map(name_of);
    let earlier = earlier.filter(|it| resource.is_earlier_claim(it));
    Ok(earlier.map(str::to_owned).collect())
}

/// The latest attempt to switch, once it has ended.
pub(crate) async fn last_attempt(
    kubectl: &Kubectl,
    name: &str,
) -> Result<Option<Attempt>, CliError> {
    let service = Service { kubectl, name };
    let resource = service.read().await?;
    match resource.attempt() {
        Some(_) => service.follow(resource).await.map(Some),
        None => Ok(None),
    }
}

#[derive(Clone, Copy)]
struct Service<'a> {
    kubectl: &'a Kubectl,
    name: &'a str,
}

/// Shows each step of a wait once.
struct Steps {
    shown: String,
    since: Instant,
}

impl Service<'_> {
    async fn run(self, mut edit: Edit<'_>) -> Result<Attempt, CliError> {
        let placed = self.place(&mut edit).await?;
        let attempt = self.follow(self.begin(&edit, &placed).await?).await?;
        let has_switched = attempt.stage == Stage::Switched;
        if let Err(error) = self.remove(&edit, has_switched).await {
            output::warn(format_args!(
                "{} cannot run again, but is still in the resource: {error}",
                edit.path()
            ));
        }
        if has_switched && let Some(advice) = edit.advice(&placed) {
            output::note(advice);
        }
        Ok(attempt)
    }

    /// Sets the field once nothing else is pending, and returns the resource with it.
    async fn place(self, edit: &mut Edit<'_>) -> Result<View, CliError> {
        let (mut steps, mut attempts) = (Steps::new(), 1..ATTEMPTS);
        loop {
            let resource = self.read().await?;
            resource.check()?;
            check_operator(&resource)?;
            match resource.progress() {
                Progress::Held(message) => {
                    return Err(held("another change is pending: ", &message));
                }
                Progress::Working(step) if steps.is_stuck(&step) => return Err(stuck(&step)),
                Progress::Working(_) => {}
                Progress::AtRest => match self.set(edit, &resource).await? {
                    Ok(placed) => return Ok(placed),
                    Err(error) if is_conflict(&error) && attempts.next().is_some() => {}
                    Err(error) => return Err(error.into()),
                },
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// The API server drops a field that its CRD lacks, and the image must not start without the command.
    async fn set(
        self,
        edit: &mut Edit<'_>,
        resource: &View,
    ) -> Result<Result<View, KubectlError>, CliError> {
        let placed = edit.place(resource.clone())?;
        let mut written = Ok(placed.clone());
        if edit.has_image() {
            let patch = patch_between(&resource.0, &placed.0);
            written = self.kubectl.preview(self.name, &patch).await.map(View);
        }
        if written.as_ref().is_ok_and(|it| edit.is_in(it)) {
            written = self.write(resource, &placed).await;
        }
        if written.as_ref().is_ok_and(|it| !edit.is_in(it)) {
            let why = format!("the cluster's CRD has no field {}", edit.path());
            return Err(failure(why, "apply the CRD of the operator's release"));
        }
        Ok(written)
    }

    /// Returns the resource with the field's attempt, or withdraws the field if none begins.
    async fn begin(self, edit: &Edit<'_>, placed: &View) -> Result<View, CliError> {
        let (mut steps, mut attempts) = (Steps::new(), 1..ATTEMPTS);
        loop {
            tokio::time::sleep(POLL).await;
            let resource = self.read_patiently().await?;
            if edit.has_begun(placed, &resource) {
                return Ok(resource);
            }
            if !edit.is_in(&resource) {
                let why = format!("somebody else has changed {}", edit.path());
                let next = "if a deployment tool manages the resource, set the field through it";
                return Err(failure(why, next));
            }
            let error = match resource.progress() {
                Progress::Working(step) if steps.is_stuck(&step) => stuck(&step),
                Progress::Working(_) => continue,
                Progress::Held(message) => held("", &message),
                Progress::AtRest => failure(
                    format_args!("the operator has ignored {}", edit.path()),
                    "check that it is of this release, and run the command again",
                ),
            };
            // This fails if an attempt has begun since the resource was read.
            match self
                .write(&resource, &edit.withdraw(resource.clone(), false))
                .await
            {
                Ok(_) => {
                    output::note(format_args!("{} is removed again", edit.path()));
                    return Err(error);
                }
                Err(other) if is_conflict(&other) && attempts.next().is_some() => {}
                Err(other) => {
                    output::warn(format_args!("{} may still run: {other}", edit.path()));
                    return Err(error);
                }
            }
        }
    }

    /// Waits for the end of the attempt that the resource has.
    async fn follow(self, mut resource: View) -> Result<Attempt, CliError> {
        let (mut steps, first) = (Steps::new(), resource.attempt_identity());
        loop {
            let attempt = resource.attempt();
            let Some(attempt) = attempt.filter(|_| resource.attempt_identity() == first) else {
                let why = "another switch has begun, and the resource no longer has this one";
                return Err(failure(why, "see `kubectl describe bzs` for its outcome"));
            };
            if !attempt.stage.is_active() {
                return Ok(attempt);
            }
            check_operator(&resource)?;
            if let Progress::Working(step) | Progress::Held(step) = resource.progress() {
                steps.show(&step);
            }
            tokio::time::sleep(POLL).await;
            resource = self.read_patiently().await?;
        }
    }

    /// Removes the field of an attempt that has ended.
    async fn remove(self, edit: &Edit<'_>, has_switched: bool) -> Result<(), CliError> {
        let mut attempts = 1..ATTEMPTS;
        loop {
            let resource = self.read_patiently().await?;
            if !edit.is_in(&resource) {
                return Ok(());
            }
            match self
                .write(&resource, &edit.withdraw(resource.clone(), has_switched))
                .await
            {
                Err(error) if is_conflict(&error) && attempts.next().is_some() => {}
                written => return Ok(written.map(drop)?),
            }
        }
    }

    /// Waits a while for the pods that return to the serving version, whose sidecars have the
    /// command's output. The outcome is known already, so nothing here is an error.
    async fn await_sidecars(self) {
        let selector = format!("{SERVICE_LABEL}={},{REPLICA_LABEL}", self.name);
        let mut steps = Steps::new();
        while let (Ok(resource), Ok(pods)) =
            tokio::join!(self.read(), self.kubectl.list("pods", &selector))
            && !resource.has_sidecars(&pods)
            && !steps.is_stuck("waiting for the pods to return to the serving version")
        {
            tokio::time::sleep(POLL).await;
        }
    }

    async fn read(self) -> Result<View, CliError> {
        self.found(self.kubectl.get(&[RESOURCE, self.name]).await?)
    }

    /// An operation goes on while the API server is away.
    async fn read_patiently(self) -> Result<View, CliError> {
        let mut steps = Steps::new();
        loop {
            match self.kubectl.get(&[RESOURCE, self.name]).await {
                Ok(resource) => return self.found(resource),
                Err(error) if steps.is_stuck("waiting for the API server") => {
                    let next = "the operation may have gone on; see `kubectl get bzs`";
                    return Err(failure(error, next));
                }
                Err(_) => tokio::time::sleep(POLL).await,
            }
        }
    }

    fn found(self, resource: Value) -> Result<View, CliError> {
        if resource.is_null() {
            let next = "check --namespace and --context; `kubectl get bzs -A` lists the services";
            return Err(failure(format!("there is no service {}", self.name), next));
        }
        Ok(View(resource))
    }

    /// Changes the resource, unless it is no longer as it was `read`.
    async fn write(self, read: &View, edited: &View) -> Result<View, KubectlError> {
        let patch = patch_between(&read.0, &edited.0);
        self.kubectl.edit(self.name, &patch).await.map(View)
    }
}

impl Steps {
    fn new() -> Self {
        Self {
            shown: String::new(),
            since: Instant::now(),
        }
    }

    fn show(&mut self, step: &str) {
        if step != self.shown && step != view::UNSEEN {
            output::note(output::printable(step));
            (self.shown, self.since) = (step.to_owned(), Instant::now());
        }
    }

    /// Shows the step, and says whether it has lasted too long.
    fn is_stuck(&mut self, step: &str) -> bool {
        self.show(step);
        self.since.elapsed() > PATIENCE
    }
}

fn check_operator(resource: &View) -> Result<(), CliError> {
    let Some(age) = resource::stale_for(resource.0["status"]["checkedAt"].as_str()) else {
        return Ok(());
    };
    let why = format!("the operator has not checked the service for {age}");
    Err(failure(why, "check that it runs"))
}

fn is_conflict(error: &KubectlError) -> bool {
    error.cause().contains("(Conflict)")
}

/// The operator's message, with its own next step.
fn held(context: &str, message: &str) -> CliError {
    let parts = message.rsplit_once(". Next: ");
    let (why, next) = parts.unwrap_or((message, "see `byz status`"));
    failure(format_args!("{context}{why}"), next)
}

fn stuck(step: &str) -> CliError {
    let patience = humantime::format_duration(PATIENCE);
    held(&format!("nothing has begun after {patience}: "), step)
}
