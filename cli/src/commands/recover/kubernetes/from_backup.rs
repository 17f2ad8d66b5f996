//! Recovers a service into an empty namespace, with an online backup as the only survivor.

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use byzantine_cli_base::files::{self, read_error, write_error};
use byzantine_cli_base::output;
use byzantine_config::SecretName;
use byzantine_maintenance::backup::{Unpacked, pack};
use byzantine_resource::names::{self, RECORD_ANNOTATION};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::pods::{Layout, RecoveryPods, cut_short};
use super::scratch::Scratch;
use super::{Recovered, Task};
use crate::error::CliError;
use crate::kubernetes::kubectl::{STOPPED, failure, items, name_of};
use crate::kubernetes::volumes::catalog::{Catalog, Checksum, FORMAT, LATER_SECRET_PREFIX};
use crate::kubernetes::volumes::leftovers::check_empty;
use crate::kubernetes::volumes::objects::portable;
use crate::kubernetes::volumes::original::Original;
use crate::kubernetes::volumes::replica_setup::{self, REPLICA_SETUP_FILE, ReplicaSetup};
use crate::kubernetes::volumes::restore::{RESTORING, Restore, relocated};
use crate::service::randomness::Replayed;
use crate::signals::Interruptions;

/// The keys of a service's first Secret.
const SECRET_KEYS: [&str; 5] = ["secret", "behavior", "start", "restart-at-most", "replaces"];

/// The service's Kubernetes objects and settings, as the backup has them. They are not certified:
/// only the replica that made the backup vouches for them.
struct Saved {
    /// The `ByzantineService`, including its status.
    resource: Value,
    setup: ReplicaSetup,
    /// The Secrets and `ConfigMap`s to create.
    objects: Vec<Value>,
    layout: Layout,
    /// The replica that made the backup.
    replica: usize,
    /// The backup in the form that the checks of `byz restore` take.
    catalog: Catalog,
}

/// Creates the service from the backup that is unpacked in `plain`. Deletes part of that directory.
pub(crate) async fn recover_from_backup(
    task: Task<'_>,
    plain: &Path,
    unpacked: &Unpacked,
) -> Result<Recovered, CliError> {
    let (kubectl, name) = (task.kubectl, task.name);
    let mut interruptions = Interruptions::catch()?;
    let saved = Saved::read(name, &plain.join("shared"), unpacked)?;
    let resource = portable(&saved.resource, &["spec"]);
    let resource = relocated(resource, &saved.catalog, kubectl.confirmed_namespace())?;
    let checks = async {
        check_empty(kubectl, &saved.catalog).await?;
        Original::check(kubectl, &saved.catalog, true).await?;
        kubectl.create(&resource, &["--dry-run=server"]).await?;
        output::print(saved.warning(task));
        let repeating = Replayed::of_resource(&resource).filter(|_| !unpacked.renews_randomness);
        task.consent.obtain(true, repeating).await
    };
    interruptions.guard(checks).await?;

    let mut restore = Restore::new(kubectl, name, task.image);
    let filled = interruptions.guard(async {
        let digest = saved.fill(task, &mut restore, plain).await?;
        Original::check(kubectl, &saved.catalog, true).await?;
        Ok(digest)
    });
    let digest = match filled.await {
        Ok(digest) => digest,
        Err(error) => {
            restore.undo().await;
            return Err(error);
        }
    };
    restore.finish(&resource).await?;
    output::print(format_args!(
        "recovered, and {name} is starting in namespace {}.",
        kubectl.confirmed_namespace()
    ));
    Ok(Recovered::new(
        digest,
        true,
        unpacked.renews_randomness,
        &resource,
    ))
}

impl Saved {
    fn read(name: &str, shared: &Path, unpacked: &Unpacked) -> Result<Self, CliError> {
        let resource: Value = document(shared, "resource.json")?;
        let is_resource =
            resource["kind"] == byzantine_resource::KIND && resource["spec"]["proofs"].is_object();
        let current = unpacked.chain.current();
        let signed = current.membership().service().name();
        if !is_resource || name_of(&resource) != name || signed != name {
            let why = format!("the backup is not one of {name}, but of {signed}");
            return Err(failure(why, "a service keeps its name; give that one"));
        }
        if items(&resource["spec"]["members"]).next().is_some() {
            let next =
                "this command recovers only a service whose replicas are all in one namespace";
            return Err(failure(format!("{name} has members elsewhere"), next));
        }
        let setup: ReplicaSetup = document(shared, REPLICA_SETUP_FILE)?;
        let first = unpacked.chain.at(0).membership();
        if setup.check(current.seats().len()).is_err() || setup.membership() != first.to_text() {
            let why =
                format!("{REPLICA_SETUP_FILE} in the backup is incomplete, or of another service");
            return Err(failure(why, "use another backup"));
        }
        let seats = current.seats().iter().enumerate();
        let incarnations = seats.map(|(ordinal, seat)| {
            let wanted = replica_setup::wanted_incarnation(&resource, ordinal);
            let known = seat.incarnation.max(setup.record().incarnation(ordinal));
            known.max(wanted).saturating_add(1)
        });
        let later = SecretName::of_label(current.app());
        let mut objects = secrets(name, shared, later)?;
        objects.extend(config_maps(name, &document(shared, "configmaps.json")?));
        Ok(Self {
            layout: Layout {
                incarnations: incarnations.collect(),
                ..Layout::default()
            },
            replica: unpacked.replica.0.into(),
            catalog: catalog(&resource, unpacked, later),
            resource,
            setup,
            objects,
        })
    }

    /// The text that the user sees before being asked for consent.
    fn warning(&self, task: Task<'_>) -> String {
        let (time, replica) = (&self.catalog.time, self.replica);
        let own = self.resource["status"]["sidecarImage"].as_str();
        let sidecar = task.image.or(own).unwrap_or_default();
        let app = self.resource["spec"]["app"]["image"].as_str();
        format!(
            "The backup of replica {replica} ends at {time}. Its manifest runs {} and {sidecar}.\n\
             LOST: every later request. No replica of the original may ever start again.",
            app.unwrap_or("the image of its workload")
        )
    }

    /// Creates everything but the resource, and returns the recovery's digest.
    async fn fill(
        &self,
        task: Task<'_>,
        restore: &mut Restore<'_>,
        directory: &Path,
    ) -> Result<String, CliError> {
        let incarnations = self.layout.incarnations.iter().enumerate();
        let claims = incarnations.map(|(ordinal, incarnation)| {
            let mut claim = self.setup.claim(&self.resource, ordinal, *incarnation);
            claim["metadata"]["annotations"][STOPPED] = json!(RESTORING);
            claim
        });
        let objects = self.objects.iter().cloned().chain(claims);
        restore.create(objects.collect(), &self.resource).await?;
        let recovery_pods = RecoveryPods {
            task,
            setup: &self.setup,
            layout: &self.layout,
        };
        let scratch = Scratch::Backup(self.replica);
        (recovery_pods.start(&mut restore.pods, &self.resource, scratch)).await?;
        self.upload(&recovery_pods, directory).await?;
        let decision = recovery_pods.decide().await?;
        let plan = &decision.plan;
        output::print(&plan.text);
        recovery_pods.prepare(&decision).await?;
        recovery_pods.complete(&plan.digest).await?;
        restore.pods.remove().await?;
        let record = format!(
            "{RECORD_ANNOTATION}={}",
            self.setup.record().text_after_recovery(&plan.digest)
        );
        for claim in self.layout.new_claims(task.name) {
            let words = ["annotate", "pvc", &claim, &record, "--overwrite"];
            task.kubectl.run(&words).await?;
        }
        Ok(decision.plan.digest)
    }

    /// Sends the backup to the pod of the replica that made it, in place of that replica's old
    /// volume.
    async fn upload(&self, recovery_pods: &RecoveryPods<'_>, plain: &Path) -> Result<(), CliError> {
        output::note("sending the backup");
        files::remove_all(&plain.join("shared"))?;
        let (directory, path) = (plain.to_owned(), plain.with_extension("tar"));
        let file = File::create(&path).map_err(write_error(&path))?;
        let packing = tokio::task::spawn_blocking(move || pack(&directory, BufWriter::new(file)));
        let packed = packing.await.expect("packing does not panic");
        let sha256 = packed.map_err(write_error(&path))?;
        let file = tokio::fs::File::open(&path).await;
        let file = file.map_err(read_error(&path))?;
        let is_whole = recovery_pods.send(file, self.replica, "old").await? == sha256;
        is_whole
            .then_some(())
            .ok_or_else(|| cut_short(self.replica))
    }
}

fn document<T: DeserializeOwned>(shared: &Path, name: &str) -> Result<T, CliError> {
    let path = shared.join(name);
    if !path.exists() {
        return Err(failure(
            format_args!("the backup has no {name}, so it was not made on Kubernetes"),
            "restore it with --data DIR under `byz run`, or on plain hosts",
        ));
    }
    serde_json::from_slice(&files::read(&path)?).map_err(|error| {
        let why = format!("{name} in the backup is malformed: {error}");
        failure(why, "use another backup")
    })
}

/// Builds the service's first Secret, and the Secret of the serving version if that version has its
/// own.
fn secrets(name: &str, shared: &Path, later: Option<SecretName>) -> Result<Vec<Value>, CliError> {
    let encoded = |file: &str| {
        let path = shared.join(file);
        Ok::<_, CliError>(STANDARD.encode(fs::read(&path).map_err(read_error(&path))?))
    };
    let secret = |secret_name: String, data: Value| {
        let labels = names::lasting_labels(name);
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": "Opaque", "immutable": true, "data": data,
            "metadata": {"name": secret_name, "labels": labels},
        })
    };
    let mut data = json!({});
    for key in SECRET_KEYS {
        if key == "secret" || shared.join(key).exists() {
            data[key] = json!(encoded(key)?);
        }
    }
    let mut all = vec![secret(names::secret(name), data)];
    if let Some(later) = later {
        let data = json!({"secret": encoded(&later.file())?});
        all.push(secret(names::later_secret(name, later), data));
    }
    Ok(all)
}

/// The `ConfigMap` objects that outlive the resource. Objects of other kinds in the backup are
/// ignored.
fn config_maps(name: &str, saved: &Value) -> Vec<Value> {
    let own = items(saved).filter(|it| it["kind"] == "ConfigMap" && it["apiVersion"] == "v1");
    let lasting = own.filter(|it| name_of(it) != names::secret_owner(name));
    lasting
        .map(|it| portable(it, &["data", "binaryData", "immutable"]))
        .collect()
}

fn catalog(resource: &Value, unpacked: &Unpacked, later: Option<SecretName>) -> Catalog {
    let time = UNIX_EPOCH + Duration::from_millis(unpacked.time_ms);
    let namespace = resource["metadata"]["namespace"].as_str();
    let unknown = Checksum {
        bytes: 0,
        sha256: String::new(),
    };
    let later = later.map(|it| (format!("{LATER_SECRET_PREFIX}{it}.json"), unknown));
    Catalog {
        format: FORMAT.to_owned(),
        name: name_of(resource).to_owned(),
        namespace: namespace.unwrap_or_default().to_owned(),
        time: humantime::format_rfc3339_seconds(time).to_string(),
        continued: true,
        stop_mark: None,
        genesis: unpacked.chain.at(0).membership().digest().to_string(),
        configuration: Some(unpacked.chain.current().to_text()),
        config_maps: Vec::new(),
        replicas: Vec::new(),
        files: later.into_iter().collect(),
    }
}
