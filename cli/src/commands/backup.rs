//! `byz backup`: stops a service, copies its volumes, and starts it again.

mod preflight;
mod source;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use byzantine_cli_base::output;
use byzantine_resource::names;
use clap::Args;
use serde_json::{Value, json};
use source::Source;

use crate::commands::snapshot;
use crate::error::CliError;
use crate::kubernetes::kubectl::resource::resource_name;
use crate::kubernetes::kubectl::{
    Kubectl, RESOURCE, SERVICE_LABEL, STOPPED, failure, has_condition, items, name_of, wait_for,
};
use crate::kubernetes::volumes::catalog::{
    Catalog, FORMAT, Folder, POLICY_FILE, RESOURCE_FILE, SECRET_FILE,
};
use crate::kubernetes::volumes::copy_pods::{CopyPods, Stream};
use crate::kubernetes::volumes::objects::{BACKUP_MARK, activity, portable};
use crate::kubernetes::volumes::secrets;
use crate::service::target::Replicas;
use crate::signals::Interruptions;

/// The text before the time that a backup appends to the annotation of a service that is already
/// stopped.
const SAVED_MARK: &str = ", backed up at ";

/// How long a backup waits for a snapshot before it goes on without one.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(5);

/// Arguments of `byz backup`.
#[derive(Debug, Args)]
#[command(after_help = "\
The service is unavailable while its volumes are copied. A service that already has the annotation
byzantine.dev/stopped stays stopped. Nothing is stopped while a replica's pod, node or volume would
keep the copy from finishing. Needs kubectl. `byz online-backup` does not stop the service.

The backup holds the private keys of all replicas. Whoever can read it can forge proofs.

Without -n, it names the namespace of the kubectl context and asks; a script must give -n.

Example:
  byz backup wallet wallet-backup -n bank")]
pub(crate) struct BackupArguments {
    /// The name of the service
    #[arg(value_parser = resource_name)]
    name: String,
    /// The directory to create
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    directory: PathBuf,
    #[command(flatten)]
    kubectl: Kubectl,
    /// The sidecar image that copies the volumes [default: the service's]
    #[arg(long)]
    image: Option<String>,
}

pub(crate) async fn execute(arguments: BackupArguments) -> Result<ExitCode, CliError> {
    crate::service::projects::refuse_inside(&arguments.directory, "the backup", None)?;
    output::note(format_args!(
        "`byz online-backup` backs up {} without stopping it; only this cold backup keeps the \
         replicas' keys",
        arguments.name
    ));
    let action = format!("stop and back up {}", arguments.name);
    arguments.kubectl.confirm_namespace(action).await?;
    let mut interruptions = Interruptions::catch()?;
    let folder = Folder::create(&arguments.directory)?;
    let mut backup = Backup {
        pods: CopyPods::new(
            &arguments.kubectl,
            &arguments.name,
            arguments.image.as_deref(),
        ),
        kubectl: &arguments.kubectl,
        name: &arguments.name,
        stop: None,
    };
    let saved = interruptions.guard(backup.save(&folder)).await;
    let released = backup.release().await;
    if let Err(error) = saved {
        folder.discard();
        released.unwrap_or_else(output::warn);
        return Err(error);
    }
    output::print(format_args!(
        "backed up {} to {}; it holds private keys, so encrypt it",
        arguments.name,
        arguments.directory.display()
    ));
    released.map(|()| ExitCode::SUCCESS)
}

struct Backup<'a> {
    kubectl: &'a Kubectl,
    name: &'a str,
    pods: CopyPods<'a>,
    /// The time and the annotation value with which this command has tried to stop the service.
    stop: Option<(Instant, String)>,
}

impl Backup<'_> {
    async fn save(&mut self, folder: &Folder) -> Result<(), CliError> {
        let (kubectl, name) = (self.kubectl, self.name);
        let source = self.check().await?;
        let stopped = source.stopped().map(str::to_owned);
        secrets::later(kubectl, &source.resource).await?;
        let running = stopped.is_none();
        let (secret, config_maps) = self.save_objects(folder).await?;
        if running && serves_a_directory(&source.resource) {
            self.take_snapshot().await;
        }
        let time = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
        if running {
            self.stop_at(&time).await?;
        }
        self.mark_stop(stopped, &time).await?;
        wait_for("the replicas to stop", || activity(kubectl, name)).await?;
        let source = Source::read(kubectl, name).await?;
        for ordinal in &source.lost {
            output::warn(format_args!(
                "replica {ordinal} has no ledger volume, and is left out"
            ));
        }
        self.pods.start(&source.replicas, false).await?;
        let copied = self.pods.copy(&source.replicas, folder, Stream::export);
        let mut files = copied.await?;
        let now = kubectl.get(&[RESOURCE, name]).await?;
        if now["metadata"]["annotations"][STOPPED].as_str() != source.stopped()
            || activity(kubectl, name).await?.is_some()
        {
            let why = format!("{name} was started while its volumes were being copied");
            return Err(failure(
                why,
                format_args!("leave {STOPPED} alone, and retry"),
            ));
        }
        let resource = portable(&source.resource, &["spec"]);
        folder.write(RESOURCE_FILE, &format!("{resource:#}\n"))?;
        let later = secrets::later(kubectl, &source.resource).await?;
        for (file, secret) in later.into_iter().chain([(SECRET_FILE.to_owned(), secret)]) {
            let checksum = folder.write(&file, &format!("{secret:#}\n"))?;
            files.insert(file, checksum);
        }
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let status = &source.resource["status"];
        folder.complete(&Catalog {
            format: FORMAT.to_owned(),
            name: name.to_owned(),
            namespace: kubectl.confirmed_namespace().to_owned(),
            time,
            continued: running,
            stop_mark: source.stopped().filter(|_| !running).map(str::to_owned),
            genesis: text(&status["membership"]["genesis"]).unwrap_or_default(),
            configuration: text(&status["configuration"]["text"]),
            config_maps,
            replicas: source.replicas,
            files,
        })
    }

    /// Asks the replicas for a snapshot, and only warns if that fails: a backup is complete without
    /// one.
    ///
    /// Sidecars also take a snapshot as they stop, but only if all are signaled together and it
    /// takes seconds.
    async fn take_snapshot(&self) {
        output::note(format_args!("taking a snapshot of {}", self.name));
        let taken = async {
            let replicas = Replicas::in_pods(self.kubectl, self.name).await?;
            snapshot::take(&replicas, SNAPSHOT_TIMEOUT).await
        };
        match taken.await {
            Ok(call) => output::note(format_args!("no replay needs the calls up to {call}")),
            Err(error) => output::warn(format_args!(
                "the backup goes on without a new snapshot, so the app may have to replay: {error}"
            )),
        }
    }

    /// Appends the time to the annotation of a service that is already stopped. Starting the
    /// service removes the annotation, so a restore can tell this stop from a later one.
    async fn mark_stop(&self, stopped: Option<String>, time: &str) -> Result<(), CliError> {
        let is_plain = |it: &String| !it.contains(SAVED_MARK) && !it.starts_with(BACKUP_MARK);
        if let Some(value) = stopped.filter(is_plain) {
            let annotation = format!("{STOPPED}={value}{SAVED_MARK}{time}");
            let words = ["annotate", RESOURCE, self.name, &annotation, "--overwrite"];
            self.kubectl.run(&words).await?;
        }
        Ok(())
    }

    async fn stop_at(&mut self, time: &str) -> Result<(), CliError> {
        output::note(format_args!("stopping {}", self.name));
        let mark = format!("{BACKUP_MARK} {time}");
        let annotation = format!("{STOPPED}={mark}");
        self.stop = Some((Instant::now(), mark));
        let words = ["annotate", RESOURCE, self.name, &annotation];
        self.kubectl.run(&words).await.map(drop)
    }

    /// Runs the checks that are possible before the service is stopped.
    async fn check(&self) -> Result<Source, CliError> {
        let source = Source::read(self.kubectl, self.name).await?;
        // Sidecars that report no configuration are older than the subcommand `volume`.
        if source.resource["status"]["configuration"].is_null() && !self.pods.has_own_image() {
            return Err(failure(
                format_args!(
                    "the sidecars of {} are too old to copy their volumes",
                    self.name
                ),
                "upgrade them, or name the sidecar image of this release with --image",
            ));
        }
        self.pods.check_unused().await?;
        let is_stopping = source.stopped().is_some();
        source
            .pods
            .check(self.kubectl, &source.replicas, is_stopping)
            .await?;
        Ok(source)
    }

    /// Writes the policy, and returns the Secret and the `ConfigMap`s that outlive the resource.
    async fn save_objects(&self, folder: &Folder) -> Result<(Value, Vec<Value>), CliError> {
        let (kubectl, name) = (self.kubectl, self.name);
        let secret_name = names::secret(name);
        let secret = kubectl.get(&["secret", &secret_name]).await?;
        if secret.is_null() {
            let why = format!("the Secret {secret_name} is missing");
            return Err(failure(
                why,
                "restore it first: without it, no replica can start",
            ));
        }
        let selector = format!("{SERVICE_LABEL}={name}");
        let maps = kubectl.list("configmaps", &selector).await?;
        let first = maps
            .iter()
            .find(|it| name_of(it) == names::epoch_config_map(name, 0));
        if let Some(policy) = first.and_then(|it| it["data"]["policy"].as_str()) {
            folder.write(POLICY_FILE, policy)?;
        }
        let copies = maps.iter().filter(|it| {
            it["immutable"] == true && !name_of(it).starts_with(&names::epoch_prefix(name))
        });
        for copy in copies {
            let text = format!("{:#}\n", portable(copy, &["data", "binaryData"]));
            folder.write(&format!("configmap-{}.json", name_of(copy)), &text)?;
        }
        let lasting = maps
            .iter()
            .filter(|it| items(&it["metadata"]["ownerReferences"]).next().is_none())
            .filter(|it| name_of(it) != names::secret_owner(name));
        let lasting = lasting.map(|it| portable(it, &["data", "binaryData", "immutable"]));
        let secret = portable(&secret, &secrets::FIELDS);
        Ok((secret, lasting.collect()))
    }

    /// Deletes the copy pods, and starts the service if this command's annotation is the one that
    /// stops it.
    async fn release(&mut self) -> Result<(), CliError> {
        let (name, removed) = (self.name, self.pods.remove().await);
        let Some((stopped_at, mark)) = &self.stop else {
            return removed;
        };
        let path = format!("/metadata/annotations/{}", STOPPED.replace('/', "~1"));
        let steps = json!([
            {"op": "test", "path": path, "value": mark},
            {"op": "remove", "path": path},
        ]);
        let removal = format!("--patch={steps}");
        let words = ["patch", RESOURCE, name, "--type=json", &removal];
        if let Err(error) = self.kubectl.run(&words).await {
            return self.check_unmarked(mark, error).await.and(removed);
        }
        let seconds = stopped_at.elapsed().as_secs();
        output::note(format_args!("starting {name} again, after {seconds} s"));
        removed
    }

    /// Handles a failure to remove the annotation value `mark`. That is an error only if the
    /// service may still have this value.
    async fn check_unmarked(&self, mark: &str, error: CliError) -> Result<(), CliError> {
        let name = self.name;
        if let Ok(now) = self.kubectl.get(&[RESOURCE, name]).await {
            let Some(value) = now["metadata"]["annotations"][STOPPED].as_str() else {
                return Ok(());
            };
            if value != mark {
                output::warn(format_args!(
                    "{name} stays stopped: somebody else has set {STOPPED} to {value:?}"
                ));
                return Ok(());
            }
        }
        output::warn(error);
        let options = self.kubectl.options();
        let next = format!("run kubectl {options} annotate {RESOURCE} {name} {STOPPED}-");
        Err(failure(format_args!("{name} is still stopped"), next))
    }
}

/// Whether the service has restart points, and the quorum to take one.
fn serves_a_directory(resource: &Value) -> bool {
    resource["spec"]["app"]["state"]["type"] == "Directory" && has_condition(resource, "Ready")
}
