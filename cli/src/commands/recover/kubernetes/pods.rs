//! The pods in which a recovery runs. Each mounts one replica's new volume, and that replica's old
//! volumes if it is a survivor.
//!
//! Private keys never leave a pod. Reports and ledgers pass through this process, and are not stored.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_cli_base::output;
use byzantine_resource::claim_names::ClaimNames;
use byzantine_resource::names;
use byzantine_status::{RecoveryPlan, RecoveryRequest};
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

use super::Task;
use super::scratch::Scratch;
use crate::error::CliError;
use crate::kubernetes::kubectl::{KubectlError, failure};
use crate::kubernetes::volumes::copy_pods::{COPY_LABEL, CopyPods, PROGRESS_BYTES};
use crate::kubernetes::volumes::exec::{Exec, RETRY};
use crate::kubernetes::volumes::objects::{POD_FIELDS, only};
use crate::kubernetes::volumes::placement::{allow_avoided_node, keep_to_architecture};
use crate::kubernetes::volumes::replica_setup::{AppVolume, ReplicaSetup};

const CONTAINER: &str = "recovery";

/// The directory in which the volumes `old`, `new` and `scratch` are mounted.
const ROOT: &str = "/recovery";

/// Where a sidecar's configuration expects the Secret.
const SECRET_MOUNT: &str = "/var/run/secrets/byzantine-randomness";

/// The volumes of a recovery.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Layout {
    /// By ordinal, the incarnation of each replica's new ledger claim.
    pub(super) incarnations: Vec<u64>,
    /// The old ledger claims that are read.
    pub(super) survivors: BTreeMap<usize, String>,
    /// The volumes of the survivors' `Directory` apps. Only the step `inspect` reads them.
    #[serde(skip)]
    pub(super) apps: BTreeMap<usize, AppVolume>,
    /// The replicas that have lost their new volumes since those were prepared.
    #[serde(skip)]
    pub(super) absent: BTreeSet<usize>,
}

pub(super) struct RecoveryPods<'a> {
    pub(super) task: Task<'a>,
    pub(super) setup: &'a ReplicaSetup,
    pub(super) layout: &'a Layout,
}

/// A plan, and the reports that it was made from.
pub(super) struct Decision {
    pub(super) plan: RecoveryPlan,
    reports: Vec<Vec<u8>>,
}

impl Layout {
    pub(super) fn new_claims(&self, service: &str) -> Vec<String> {
        let all = self.incarnations.iter().enumerate();
        all.map(|(ordinal, it)| ClaimNames::new(service, ordinal, *it).ledger())
            .collect()
    }
}

impl RecoveryPods<'_> {
    pub(super) async fn start(
        &self,
        pods: &mut CopyPods<'_>,
        resource: &Value,
        mut scratch: Scratch,
    ) -> Result<(), CliError> {
        if self.task.scratch_on_nodes {
            scratch = Scratch::OnNodes;
        }
        output::note(match scratch {
            Scratch::OnNodes => "starting a pod for each replica",
            _ => {
                "starting a pod for each replica, with a temporary volume; if the cluster cannot \
                 provision those, add --scratch-on-nodes"
            }
        });
        let own = resource["status"]["sidecarImage"].as_str();
        let image = self.task.image.or(own).unwrap_or_default();
        let all = self.ordinals();
        let mut all: Vec<_> = all
            .map(|it| self.pod(it, image, scratch, resource))
            .collect();
        keep_to_architecture(self.task.kubectl, &mut all, self.setup.record()).await;
        pods.create(all).await
    }

    /// Makes the plan. Each pod generates keys and reports on its old volume, and the first pod
    /// decides from those reports.
    pub(super) async fn decide(&self) -> Result<Decision, CliError> {
        output::note("reading the survivors");
        let inspections = self
            .ordinals()
            .map(|it| self.run_step(it, &["inspect"], &[]));
        let reports = try_join_all(inspections).await?;
        let plan = serde_json::from_slice(&self.run_step(0, &["plan"], &reports).await?);
        let plan: RecoveryPlan = plan.map_err(|error| {
            let why = format!("the plan is malformed: {error}");
            failure(why, "use the byz of the sidecar's release")
        })?;
        // The operator never returns to an earlier configuration, and has already published the
        // policies of later epochs.
        if plan.configuration <= self.setup.record().configuration().unwrap_or_default() {
            output::print(&plan.text);
            return Err(failure(
                "that log ends before the last reconfiguration or app switch",
                "look for a survivor that ran after it, or restore an online backup",
            ));
        }
        Ok(Decision { plan, reports })
    }

    /// Fills the new volumes, without changing the old ones.
    pub(super) async fn prepare(&self, decision: &Decision) -> Result<(), CliError> {
        let (plan, reports) = (&decision.plan, &decision.reports);
        let prepare = async |ordinal: usize| {
            let sources = plan.sources.iter().map(|it| usize::from(*it));
            for source in sources.filter(|it| *it != ordinal && ordinal < plan.members) {
                self.copy_data(source, ordinal).await?;
            }
            self.run_step(ordinal, &["prepare", &plan.digest], reports)
                .await?;
            output::note(format_args!("replica {ordinal} is prepared"));
            Ok::<_, CliError>(())
        };
        output::note("filling the new volumes");
        try_join_all(self.ordinals().map(prepare)).await.map(drop)
    }

    /// Erases the old keys, and activates the new volumes. This step can be repeated.
    pub(super) async fn complete(&self, digest: &str) -> Result<(), CliError> {
        let complete = async |ordinal| {
            let words = ["recover", ROOT, "complete", digest];
            let process = self.exec(ordinal, &words).await?;
            process.finish().await.map_err(in_pod(ordinal))
        };
        try_join_all(self.ordinals().map(complete)).await.map(drop)
    }

    /// Unpacks a tar stream below a pod's root, and returns the SHA-256 of what has arrived.
    pub(super) async fn send(
        &self,
        mut stream: impl AsyncRead + Unpin,
        ordinal: usize,
        directory: &str,
    ) -> Result<String, CliError> {
        let words = ["recover", ROOT, "receive", directory];
        let mut process = self.exec(ordinal, &words).await?;
        let mut sink = process.stdin.take().expect("it is piped");
        let mut sent = 0;
        // If either side ends early, its exit status or the digest shows the failure.
        while let Ok(count @ 1..) =
            tokio::io::copy(&mut (&mut stream).take(PROGRESS_BYTES), &mut sink).await
        {
            sent += count;
            if count == PROGRESS_BYTES {
                let mebibytes = sent >> 20;
                output::note(format_args!("replica {ordinal}: copied {mebibytes} MiB"));
            }
        }
        drop(sink);
        let output = process.finish().await.map_err(in_pod(ordinal))?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    async fn copy_data(&self, source: usize, ordinal: usize) -> Result<(), CliError> {
        let data = format!("{ROOT}/old/data");
        let mut export = self.exec(source, &["volume", "export", &data]).await?;
        let stream = export.stdout.take().expect("it is piped");
        let directory = format!("scratch/survivor-{source}");
        let received = self.send(stream, ordinal, &directory).await?;
        let said = export.finish().await.map_err(in_pod(source))?.stderr;
        let expected = format!("sha256 {received}");
        let is_whole = String::from_utf8_lossy(&said)
            .lines()
            .any(|it| it == expected);
        is_whole.then_some(()).ok_or_else(|| cut_short(ordinal))
    }

    /// Runs a step of the recovery in a replica's pod, with a request and the `reports` as its
    /// input, and returns its output.
    async fn run_step(
        &self,
        ordinal: usize,
        step: &[&str],
        reports: &[Vec<u8>],
    ) -> Result<Vec<u8>, CliError> {
        let mut request = RecoveryRequest {
            replica: u8::try_from(ordinal).unwrap_or(u8::MAX),
            ..RecoveryRequest::default()
        };
        (request.config).clone_from(&self.setup.templates()[ordinal].config);
        (request.membership).push_str(self.setup.membership());
        request.accepted = names::recoveries(&self.setup.record().pins);
        (request.incarnations).clone_from(&self.layout.incarnations);
        request.reports = reports.iter().map(|it| it.len() as u64).collect();
        let line = format!("{}\n", json!(request)).into_bytes();
        let words = [&["recover", ROOT], step].concat();
        let mut process = self.exec(ordinal, &words).await?;
        let mut input = process.stdin.take().expect("it is piped");
        for part in std::iter::once(&line).chain(reports) {
            // If the step stops reading, its exit status says why.
            let _ = input.write_all(part).await;
        }
        // Without `volume relay`, some container runtimes cut the output short when the input is
        // closed, so the input stays open.
        let output = process.finish().await.map_err(in_pod(ordinal))?;
        Ok(output.stdout)
    }

    async fn exec(&self, ordinal: usize, arguments: &[&str]) -> Result<Exec, CliError> {
        let pod = self.name(ordinal);
        let reads = !arguments.contains(&"export") && !arguments.contains(&"complete");
        Ok(Exec::start(self.task.kubectl, &pod, CONTAINER, arguments, reads).await?)
    }

    fn ordinals(&self) -> impl Iterator<Item = usize> {
        (0..self.layout.incarnations.len()).filter(|it| !self.layout.absent.contains(it))
    }

    fn name(&self, ordinal: usize) -> String {
        format!("{}-{ordinal}-volume-copy", self.task.name)
    }

    /// Builds a replica's recovery pod. It has the replica's labels, so that the scheduler spreads
    /// the new volumes as it spreads replicas.
    fn pod(&self, ordinal: usize, image: &str, scratch: Scratch, resource: &Value) -> Value {
        let (service, template) = (self.task.name, &self.setup.templates()[ordinal]);
        let claim =
            |name, claim| json!({"name": name, "persistentVolumeClaim": {"claimName": claim}});
        let old = self.layout.survivors.get(&ordinal).cloned();
        let new = ClaimNames::new(service, ordinal, self.layout.incarnations[ordinal]).ledger();
        let mount = |name| json!({"name": name, "mountPath": format!("{ROOT}/{name}")});
        let mut spec = only(&template.pod, &POD_FIELDS);
        // A replacement that was under way has told the replica to avoid the node of its old volume.
        if old.is_some() {
            spec = allow_avoided_node(spec, resource, ordinal as u64);
        }
        spec["restartPolicy"] = json!("Never");
        spec["automountServiceAccountToken"] = json!(false);
        let mut volumes = vec![
            old.map_or_else(
                || scratch.substitute(ordinal, resource),
                |it| claim("old", it),
            ),
            claim("new", new),
            scratch.volume(resource),
            json!({"name": "secret", "secret": {"secretName": names::secret(service)}}),
        ];
        let mut mounts = Vec::from(["old", "new", "scratch"].map(mount));
        mounts.push(json!({"name": "secret", "mountPath": SECRET_MOUNT, "readOnly": true}));
        if let Some(app) = self.layout.apps.get(&ordinal) {
            volumes.push(claim("app", app.claim.clone()));
            mounts.push(json!({"name": "app", "mountPath": app.path}));
        }
        spec["volumes"] = json!(volumes);
        spec["containers"] = json!([{
            "name": CONTAINER,
            "image": image,
            "args": ["volume", "hold"],
            "resources": template.resources,
            "securityContext": template.security_context,
            "volumeMounts": mounts,
        }]);
        let mut labels = template.labels.clone();
        labels.insert(COPY_LABEL.to_owned(), service.to_owned());
        let metadata = json!({"name": self.name(ordinal), "labels": labels});
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    }
}

pub(super) fn cut_short(ordinal: usize) -> CliError {
    let why = format!("the stream to the pod of replica {ordinal} was cut short");
    failure(why, RETRY)
}

/// Converts the failure of a step in a pod. The step's advice is worded for plain hosts, and is
/// adapted to Kubernetes.
fn in_pod(ordinal: usize) -> impl Fn(KubectlError) -> CliError {
    move |error| {
        let KubectlError::Failed { said, .. } = &error else {
            return error.into();
        };
        let (said, _) = said
            .split_once("\ncommand terminated")
            .unwrap_or((said, ""));
        let Some((why, next)) = said.rsplit_once("\n  next: ") else {
            let next = "correct the cause, and run the command again; the sidecar image must be \
                        of this release";
            return failure(
                format_args!(
                    "in the pod of replica {ordinal}: {}",
                    output::foreign::line(said)
                ),
                next,
            );
        };
        let next = next
            .replace("move its directories away", "add --without with its number")
            .replace("`byz reconfigure`", "`byz replace`");
        failure(output::foreign::line(why), next)
    }
}
