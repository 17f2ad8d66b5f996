//! `byz restore`: creates a service's Secret and volumes from a backup, and then its resource.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_cli_base::output;
use clap::Args;
use serde_json::Value;

use crate::error::CliError;
use crate::kubernetes::kubectl::resource::resource_name;
use crate::kubernetes::kubectl::{Kubectl, failure, is_service_name, name_of};
use crate::kubernetes::volumes::catalog::{Catalog, Folder, RESOURCE_FILE};
use crate::kubernetes::volumes::leftovers::check_empty;
use crate::kubernetes::volumes::original::Original;
use crate::kubernetes::volumes::restore::{Restore, relocated};
use crate::service::randomness::{RandomnessConsent, Replayed};
use crate::service::target::{data_words, pod_words, spaced};
use crate::signals::Interruptions;

/// How a file of `byz online-backup` begins.
const AGE_HEADER: [u8; 22] = *b"age-encryption.org/v1\n";

/// Arguments of `byz restore`.
#[derive(Debug, Args)]
#[command(after_help = "\
The service keeps its name, keys and policy, in any namespace. The namespace must exist and hold
nothing of the service. The original must never run again. Needs kubectl.
After a rollback, a Memory or Directory app can give new requests the random numbers of lost ones,
which needs --accept-repeated-randomness.
A file of `byz online-backup` is restored with `byz recover --backup`.

Without -n, it names the namespace of the kubectl context and asks; a script must give -n.

Example:
  byz restore wallet-backup -n bank --accept-rollback")]
pub(crate) struct RestoreArguments {
    /// The directory that `byz backup` created
    #[arg(value_parser = byzantine_cli_base::files::named_path())]
    directory: PathBuf,
    #[command(flatten)]
    kubectl: Kubectl,
    /// Restore although the service ran on after the backup, and lose what it did since
    #[arg(long)]
    accept_rollback: bool,
    #[command(flatten)]
    randomness: RandomnessConsent,
    /// The sidecar image that copies the volumes [default: the service's]
    #[arg(long)]
    image: Option<String>,
}

pub(crate) async fn execute(arguments: RestoreArguments) -> Result<ExitCode, CliError> {
    if is_encrypted(&arguments.directory) {
        return Err(advise_recovery(&arguments));
    }
    let (folder, catalog) = Folder::open(&arguments.directory)?;
    let (kubectl, name) = (&arguments.kubectl, &catalog.name);
    kubectl.confirm_namespace(format!("restore {name}")).await?;
    let resource = resource(&folder, &catalog, kubectl.confirmed_namespace())?;
    if catalog.continued && !arguments.accept_rollback {
        return Err(failure(
            format_args!(
                "{name} ran on after this backup of {}. A restore loses all later requests, and \
                 clients that saw one report E_ROLLBACK",
                catalog.time
            ),
            "add --accept-rollback if the service cannot be recovered otherwise",
        ));
    }
    // The option also covers an original that has run on without the backup's knowledge.
    let repeating = Replayed::of_resource(&resource).filter(|_| arguments.accept_rollback);
    arguments.randomness.check(repeating, false, "this again")?;
    check_empty(kubectl, &catalog).await?;
    let check_original = || Original::check(kubectl, &catalog, arguments.accept_rollback);
    check_original().await?;
    kubectl.create(&resource, &["--dry-run=server"]).await?;

    let mut interruptions = Interruptions::catch()?;
    let mut restore = Restore::new(kubectl, name, arguments.image.as_deref());
    let filled = interruptions.guard(async {
        restore.fill(&folder, &catalog, &resource).await?;
        // The original may have been started while the volumes were filled.
        let original = restore.original.insert(check_original().await?);
        original.retire(kubectl).await
    });
    if let Err(error) = filled.await {
        restore.undo().await;
        return Err(error);
    }
    restore.finish(&resource).await?;
    output::print(format_args!(
        "restored {name} in namespace {} as of {}",
        kubectl.confirmed_namespace(),
        catalog.time
    ));
    repeating.into_iter().for_each(Replayed::remind);
    Ok(ExitCode::SUCCESS)
}

fn is_encrypted(path: &Path) -> bool {
    let mut start = [0; AGE_HEADER.len()];
    let read = |mut file: File| file.read_exact(&mut start);
    // Opening a pipe could wait for ever.
    path.is_file() && File::open(path).and_then(read).is_ok() && start == AGE_HEADER
}

/// The refusal of an online backup, with the commands that restore it.
fn advise_recovery(arguments: &RestoreArguments) -> CliError {
    let (file, name) = (
        &arguments.directory,
        service_in_file_name(&arguments.directory),
    );
    let mut path = file.display().to_string();
    if path.starts_with('-') {
        path.insert_str(0, "./");
    }
    let backup = format!(
        "--backup{} --identity identity --policy policy",
        spaced([path])
    );
    let service = pod_words(name, &arguments.kubectl);
    let image = arguments.image.iter();
    let image = spaced(image.flat_map(|image| ["--image".to_owned(), image.clone()]));
    let data = data_words(Path::new(&format!(".byzantine/{name}")));
    failure(
        format_args!(
            "{} is encrypted, as an online backup is, and `byz restore` takes only the directory \
             of a cold backup",
            file.display()
        ),
        format_args!(
            "restore it with the first command on Kubernetes, or with the second under `byz run`. \
             Replace `{name}` if the service has another name, `identity` with the file of \
             age-keygen, and `policy` with the service's policy file. If it is a cold backup that \
             you encrypted, decrypt and unpack it instead.\n    \
             byz recover{service}{image} {backup}\n    byz recover{data} {backup}"
        ),
    )
}

/// The name in `NAME-TIME-ID.age` or `NAME.age`. Only the identity could reveal the true one, and
/// `byz recover` names that if the two differ.
fn service_in_file_name(file: &Path) -> &str {
    let name = file.file_name().and_then(|name| name.to_str());
    let name = name.unwrap_or_default();
    let dated = name.rsplitn(3, '-').nth(2).filter(|_| name.contains("Z-"));
    let name = dated.or_else(|| name.split('.').next());
    name.filter(|name| is_service_name(name)).unwrap_or("NAME")
}

fn resource(folder: &Folder, catalog: &Catalog, namespace: &str) -> Result<Value, CliError> {
    let resource: Value = folder.json(RESOURCE_FILE)?;
    let is_own = resource["kind"] == byzantine_resource::KIND
        && resource_name(name_of(&resource)).as_ref() == Ok(&catalog.name)
        && resource["spec"]["proofs"].is_object();
    if !is_own {
        let why = format!("it is not the resource {}", catalog.name);
        return Err(folder.unusable(RESOURCE_FILE, why));
    }
    relocated(resource, catalog, namespace)
}
