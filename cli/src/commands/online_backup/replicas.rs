//! The replicas that can be asked for a backup: one sidecar, those of `byz run`, or a service's pods.

use byzantine_cli_base::output;
use byzantine_proof::Digest;
use byzantine_status::BackupRequest;
use clap::Args;
use serde_json::Value;

use crate::error::CliError;
use crate::kubernetes::kubectl::resource::pods;
use crate::kubernetes::kubectl::{RESOURCE, SERVICE_LABEL, failure, items};
use crate::kubernetes::volumes::replica_setup::{REPLICA_SETUP_FILE, ReplicaSetup};
use crate::service::backup_socket::{Place, Replica};
#[cfg(target_os = "linux")]
use crate::service::error::ServiceError;
use crate::service::target::ServiceArguments;

/// The length of a service's ID, in hexadecimal digits.
const ID_DIGITS: usize = 16;

/// Which replicas the command is for.
#[derive(Debug, Args)]
pub(super) struct ReplicaArguments {
    #[command(flatten)]
    service: ServiceArguments,
    /// Ask only this replica [default: each in turn, from a random one on]
    #[arg(long, value_name = "I")]
    from: Option<usize>,
}

pub(super) struct Service {
    pub(super) name: String,
    /// Tells it from other services with that name.
    pub(super) id: String,
    /// In the order in which they are asked.
    pub(super) replicas: Vec<Replica>,
    /// What they cannot know to include.
    pub(super) request: BackupRequest,
}

impl ReplicaArguments {
    /// The data directory, if one is named.
    pub(super) fn data(&self) -> Option<&std::path::Path> {
        self.service.local.data()
    }

    pub(super) async fn find(&self) -> Result<Service, CliError> {
        let mut service = match &self.service.name {
            Some(name) => self.in_cluster(name).await?,
            #[cfg(target_os = "linux")]
            None => self.on_this_machine()?,
            #[cfg(not(target_os = "linux"))]
            None => return Err(CliError::NeedsLinux),
        };
        let replicas = &mut service.replicas;
        replicas.retain(|it| self.from.is_none_or(|from| from == it.number));
        if replicas.is_empty() {
            let which = self.from.map_or_default(|it| format!(" {it}"));
            let why = format!("{} has no replica{which} here", service.name);
            return Err(failure(why, "see `byz status` for its replicas"));
        }
        // A faulty replica must not be the source of every backup.
        let first = getrandom::u32().unwrap_or(0) as usize % replicas.len();
        replicas.rotate_left(first);
        Ok(service)
    }

    async fn in_cluster(&self, name: &str) -> Result<Service, CliError> {
        let kubectl = &self.service.kubectl;
        let pods = pods(kubectl, name).await?.into_iter().enumerate();
        let replicas = pods.filter_map(|(number, pod)| {
            let place = Place::Pod(kubectl.clone(), pod?);
            Some(Replica { number, place })
        });
        let selector = format!("{SERVICE_LABEL}={name}");
        let mut maps = kubectl.list("configmaps", &selector).await?;
        maps.retain(|it| items(&it["metadata"]["ownerReferences"]).next().is_none());
        let mut request = BackupRequest::default();
        let resource = kubectl.get(&[RESOURCE, name]).await?;
        let setup = ReplicaSetup::read(kubectl, &resource).await?;
        if let Err(error) = setup.check(1) {
            output::warn(format_args!(
                "the backup cannot be restored on Kubernetes: {error}"
            ));
        }
        let [genesis, namespace, uid] = [
            &resource["status"]["membership"]["genesis"],
            &resource["metadata"]["namespace"],
            &resource["metadata"]["uid"],
        ]
        .map(|it| it.as_str().unwrap_or_default());
        let id = id(namespace, if genesis.is_empty() { uid } else { genesis });
        let documents = [
            ("resource.json", resource),
            (REPLICA_SETUP_FILE, serde_json::json!(setup)),
            ("configmaps.json", Value::Array(maps)),
        ];
        let documents = documents.map(|(file, it)| (file.to_owned(), format!("{it:#}\n")));
        request.documents = documents.into();
        Ok(Service {
            name: name.to_owned(),
            id,
            replicas: replicas.collect(),
            request,
        })
    }

    #[cfg(target_os = "linux")]
    fn on_this_machine(&self) -> Result<Service, CliError> {
        use byzantine_cli_base::files::paths::{LAST_RUN_FILE, ReplicaDirectory, SERVICE_FILE};

        use crate::service::data::{self, ServiceRecord};

        let mut request = BackupRequest::default();
        let replica = |number, data| Replica {
            number,
            place: Place::Data(data),
        };
        let (first, replicas) = if let Some(config) = self.service.local.sidecar()? {
            let text = byzantine_cli_base::files::read_text(&config.membership)?;
            let members = byzantine_proof::Membership::parse(&text);
            let members = members.map_err(|source| ServiceError::Membership { source })?;
            let replicas = vec![replica(config.replica.into(), config.data)];
            (members, replicas)
        } else {
            let directory = data::find(self.service.local.data())?;
            let identity = ServiceRecord::read(&directory)?.identity;
            let files = [
                SERVICE_FILE,
                LAST_RUN_FILE,
                "versions",
                "base",
                "base/files",
            ];
            (request.files, request.has_bases) = (files.map(str::to_owned).into(), true);
            let data = |number| replica(number, ReplicaDirectory::of(&directory, number).ledger());
            let replicas = (0..identity.replicas).map(data).collect();
            (crate::service::membership::read(&directory)?, replicas)
        };
        Ok(Service {
            name: first.service().name().to_owned(),
            id: id(first.service().namespace(), &first.digest().to_string()),
            replicas,
            request,
        })
    }
}

/// `genesis`, the digest of the first membership, outlasts reconfigurations and recoveries. A copy
/// that was restored into another namespace has it too.
fn id(namespace: &str, genesis: &str) -> String {
    let digest = Digest::of(format!("{namespace} {genesis}").as_bytes());
    digest.to_string()[..ID_DIGITS].to_owned()
}
