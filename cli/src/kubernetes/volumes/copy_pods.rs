//! Pods that mount the volumes of stopped replicas, and stream them through `kubectl exec`.

use std::collections::BTreeMap;

use byzantine_cli_base::output;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;

use super::catalog::{Checksum, Folder, Replica, Role, Volume, unwritable};
use super::exec::{Exec, RETRY};
use super::placement::keep_to_architecture;
use super::replica_setup::record_on;
use crate::error::CliError;
use crate::kubernetes::kubectl::{Kubectl, failure, items, name_of, wait_for};

/// The label of a pod that copies volumes. Its value is the service's name.
pub(crate) const COPY_LABEL: &str = "byzantine.dev/copy";

const MOUNT: &str = "/volume";

const CHUNK_BYTES: usize = 1 << 16;

/// The number of bytes between two progress messages.
pub(crate) const PROGRESS_BYTES: u64 = 256 << 20;

/// One pod for each replica, with one container for each volume.
pub(crate) struct CopyPods<'a> {
    kubectl: &'a Kubectl,
    service: &'a str,
    image: Option<&'a str>,
    created: Vec<String>,
}

impl<'a> CopyPods<'a> {
    pub(crate) fn new(kubectl: &'a Kubectl, service: &'a str, image: Option<&'a str>) -> Self {
        Self {
            kubectl,
            service,
            image,
            created: Vec::new(),
        }
    }

    /// Returns true if the user gave `--image`.
    pub(crate) fn has_own_image(&self) -> bool {
        self.image.is_some()
    }

    /// Fails if another command has copy pods for this service.
    pub(crate) async fn check_unused(&self) -> Result<(), CliError> {
        let selector = format!("{COPY_LABEL}={}", self.service);
        let pods = self.kubectl.list("pods", &selector).await?;
        let Some(pod) = pods.first() else {
            return Ok(());
        };
        Err(failure(
            format_args!(
                "pod {} belongs to another backup or restore, or to a recovery",
                name_of(pod)
            ),
            format_args!(
                "wait for it; if it has died, run kubectl delete {} pods -l {selector}",
                self.kubectl.options()
            ),
        ))
    }

    /// Starts a pod for each replica. Set `spread` if the volumes are new: the pods then decide
    /// their nodes, and need the replicas' labels so that the scheduler spreads them.
    pub(crate) async fn start(
        &mut self,
        replicas: &[Replica],
        spread: bool,
    ) -> Result<(), CliError> {
        let mut pods: Vec<_> = replicas.iter().map(|it| self.pod(it, spread)).collect();
        let mut volumes = replicas.iter().flat_map(|replica| &replica.volumes);
        if spread && let Some(record) = volumes.find_map(|volume| record_on(&volume.claim)) {
            keep_to_architecture(self.kubectl, &mut pods, &record).await;
        }
        self.create(pods).await
    }

    /// Starts these pods, which must have [`COPY_LABEL`].
    pub(crate) async fn create(&mut self, pods: Vec<Value>) -> Result<(), CliError> {
        let (kubectl, selector) = (self.kubectl, &format!("{COPY_LABEL}={}", self.service));
        self.check_unused().await?;
        self.created = pods.iter().map(|it| name_of(it).to_owned()).collect();
        let list = json!({"apiVersion": "v1", "kind": "List", "items": pods});
        kubectl.create(&list, &[]).await?;
        let own = &pods;
        let pending = || async move { obstacle(&kubectl.list("pods", selector).await?, own) };
        wait_for("the pods that copy the volumes", pending).await
    }

    /// Deletes the pods that this command has created, and waits until their volumes are free.
    pub(crate) async fn remove(&mut self) -> Result<(), CliError> {
        if self.created.is_empty() {
            return Ok(());
        }
        let mut words = vec!["delete", "pods", "--ignore-not-found", "--timeout=5m"];
        words.extend(self.created.iter().map(String::as_str));
        self.kubectl.run(&words).await?;
        self.created.clear();
        Ok(())
    }

    /// Runs `copy` for all volumes concurrently, and returns the checksum of each file.
    pub(crate) async fn copy<F>(
        &self,
        replicas: &[Replica],
        folder: &Folder,
        copy: impl Fn(Stream) -> F,
    ) -> Result<BTreeMap<String, Checksum>, CliError>
    where
        F: Future<Output = Result<Checksum, CliError>> + Send + 'static,
    {
        let mut copies = JoinSet::new();
        for replica in replicas {
            for volume in &replica.volumes {
                let file = volume.role.file(replica.ordinal);
                let copying = copy(Stream {
                    kubectl: self.kubectl.clone(),
                    pod: self.name(replica),
                    role: volume.role,
                    folder: folder.clone(),
                    file: file.clone(),
                });
                copies.spawn(async { copying.await.map(|checksum| (file, checksum)) });
            }
        }
        let mut files = BTreeMap::new();
        while let Some(copied) = copies.join_next().await {
            let (file, checksum) = copied.expect("a copy does not panic")?;
            output::note(format_args!("copied {file}: {} bytes", checksum.bytes));
            files.insert(file, checksum);
        }
        Ok(files)
    }

    fn name(&self, replica: &Replica) -> String {
        format!("{}-{}-volume-copy", self.service, replica.ordinal)
    }

    fn pod(&self, replica: &Replica, spread: bool) -> Value {
        let container = |volume: &Volume| {
            json!({
                "name": volume.role.name(),
                "image": self.image.unwrap_or(&replica.image),
                "args": ["volume", "hold"],
                "resources": replica.resources,
                "securityContext": volume.security_context,
                "volumeMounts": [{"name": volume.role.name(), "mountPath": MOUNT}],
            })
        };
        let volume = |volume: &Volume| {
            let source = json!({"claimName": name_of(&volume.claim)});
            json!({"name": volume.role.name(), "persistentVolumeClaim": source})
        };
        let mut spec = replica.pod.as_object().cloned().unwrap_or_default();
        spec.extend(
            [
                ("restartPolicy", json!("Never")),
                ("automountServiceAccountToken", json!(false)),
                (
                    "containers",
                    replica.volumes.iter().map(container).collect(),
                ),
                ("volumes", replica.volumes.iter().map(volume).collect()),
            ]
            .map(|(key, value)| (key.to_owned(), value)),
        );
        let labels = replica.labels.as_object().filter(|_| spread);
        let mut labels = labels.cloned().unwrap_or_default();
        labels.insert(COPY_LABEL.to_owned(), json!(self.service));
        let metadata = json!({"name": self.name(replica), "labels": labels});
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    }
}

/// Why the pods do not all run yet. Only the containers in `created` count, and no injected one.
fn obstacle(pods: &[Value], created: &[Value]) -> Result<Option<String>, CliError> {
    for pod in pods {
        let (name, status) = (name_of(pod), &pod["status"]);
        let asked = created.iter().filter(|it| name_of(it) == name);
        let own: Vec<_> = asked
            .flat_map(|it| items(&it["spec"]["containers"]))
            .collect();
        let containers = || {
            items(&status["containerStatuses"]).filter_map(|it| {
                let container = own.iter().find(|own| own["name"] == it["name"])?;
                Some((&container["image"], &it["state"]))
            })
        };
        let cannot_pull = |state: &Value| state["waiting"]["reason"] == "ImagePullBackOff";
        let failed = containers().find(|(_, it)| it["terminated"].is_object() || cannot_pull(it));
        if let Some((image, _)) = failed {
            return Err(failure(
                format_args!("pod {name} cannot pull {image}, or run `volume hold` in it"),
                "name the sidecar image of this release with --image",
            ));
        }
        if status["phase"] != "Running" || !containers().all(|(_, it)| it["running"].is_object()) {
            let messages = items(&status["conditions"]).filter_map(|it| it["message"].as_str());
            let messages: Vec<_> = messages.collect();
            return Ok(Some(format!(
                "{name} is not running; {}",
                messages.join("; ")
            )));
        }
    }
    Ok(None)
}

/// The transfer between one volume and its file in the backup.
pub(crate) struct Stream {
    kubectl: Kubectl,
    pod: String,
    role: Role,
    folder: Folder,
    pub(crate) file: String,
}

impl Stream {
    /// Copies the volume to the file.
    pub(crate) async fn export(self) -> Result<Checksum, CliError> {
        let mut child = self.exec(&["volume", "export", MOUNT], false).await?;
        let mut source = child.stdout.take().expect("it is piped");
        let mut file = tokio::fs::File::from_std(self.folder.new_file(&self.file)?);
        let (mut hasher, mut bytes, mut buffer) = (Sha256::new(), 0, vec![0; CHUNK_BYTES]);
        let copied = async {
            while let count @ 1.. = source.read(&mut buffer).await? {
                hasher.update(&buffer[..count]);
                file.write_all(&buffer[..count]).await?;
                self.advance(&mut bytes, count);
            }
            file.flush().await?;
            file.sync_all().await
        };
        let copied = copied.await;
        copied.map_err(|source| unwritable(&self.folder.path(&self.file), source))?;
        let (said, sha256) = (child.finish().await?, hex::encode(hasher.finalize()));
        if !String::from_utf8_lossy(&said.stderr).contains(&format!("sha256 {sha256}")) {
            let why = format!("the stream from pod {} was cut short", self.pod);
            return Err(failure(why, RETRY));
        }
        Ok(Checksum { bytes, sha256 })
    }

    /// Copies the file to the volume. The pod verifies the length and the checksum.
    pub(crate) async fn import(self, checksum: Checksum) -> Result<Checksum, CliError> {
        let length = format!("--bytes={}", checksum.bytes);
        let digest = format!("--sha256={}", checksum.sha256);
        let words = ["volume", "import", MOUNT, &length, &digest];
        let unreadable = |error| self.folder.unusable(&self.file, error);
        let file = tokio::fs::File::open(self.folder.path(&self.file)).await;
        let mut file = file.map_err(unreadable)?;
        let mut child = self.exec(&words, true).await?;
        let mut sink = child.stdin.take().expect("it is piped");
        let (mut bytes, mut buffer) = (0, vec![0; CHUNK_BYTES]);
        while let count @ 1.. = file.read(&mut buffer).await.map_err(unreadable)? {
            // If the command in the pod stops reading, its exit status says why.
            if sink.write_all(&buffer[..count]).await.is_err() {
                break;
            }
            self.advance(&mut bytes, count);
        }
        drop(sink);
        child.finish().await?;
        Ok(checksum)
    }

    async fn exec(&self, arguments: &[&str], reads: bool) -> Result<Exec, CliError> {
        Ok(Exec::start(&self.kubectl, &self.pod, self.role.name(), arguments, reads).await?)
    }

    fn advance(&self, bytes: &mut u64, count: usize) {
        let before = std::mem::replace(bytes, *bytes + count as u64);
        if before / PROGRESS_BYTES < *bytes / PROGRESS_BYTES {
            output::note(format_args!("copying {}: {} MiB", self.file, *bytes >> 20));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_injected_container_is_not_taken_for_the_one_that_copies() {
        let [own, proxy] = ["ledger", "proxy"].map(|it| json!({"name": it, "image": it}));
        let created = [json!({"metadata": {"name": "a"}, "spec": {"containers": [own]}})];
        let found = |states: [&str; 2]| {
            let all = ["proxy", "ledger"].into_iter().zip(states);
            let all = all.map(|(name, state)| json!({"name": name, "state": {state: {}}}));
            let status = json!({"phase": "Running", "containerStatuses": all.collect::<Value>()});
            let spec = json!({"containers": [proxy, own]});
            let pod = json!({"metadata": {"name": "a"}, "spec": spec, "status": status});
            obstacle(&[pod], &created)
        };
        assert_eq!(found(["terminated", "running"]).unwrap(), None);
        assert!(found(["running", "waiting"]).unwrap().is_some());
        let error = found(["running", "terminated"]).unwrap_err().to_string();
        assert!(error.contains("cannot pull \"ledger\""), "{error}");
    }
}
