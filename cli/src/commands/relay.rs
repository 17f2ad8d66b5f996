//! `byz relay`: sends an outcall to its upstream when a quorum of replicas asks for it.

mod members;
mod outgoing;
mod upstreams;
mod waiting;

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use byzantine_cli_base::files::named_path;
use byzantine_cli_base::output::instant::{now_ms, rfc3339};
use byzantine_cli_base::output::{self, foreign};
use byzantine_proof::{Membership, SecretKey};
use byzantine_relay::{self as relay, OutcallFailure, OutcallRequest, OutcallResponse};
use byzantine_resource::Outbound;
use clap::Args;
use members::{Members, TrustedFiles};
use rustls::RootCertStore;
use tokio::net::TcpListener;
use upstreams::Upstreams;
pub(super) use upstreams::credential_file;

use crate::client::error::ClientError;
use crate::client::http_client::{HttpClient, parse_gateway};
use crate::client::identity;
use crate::error::CliError;
use crate::local::manifest;
use crate::signals::StopRequests;

/// Arguments of `byz relay`.
#[derive(Debug, Args)]
#[command(after_help = "\
`byz run` and the operator start a relay themselves. Use this command for one that is administered
separately.

The relay holds the credentials of spec.outbound.upstreams, so run it where no replica can read its
files. It sends an outcall once, when a quorum of replicas asks for the same bytes, and only to a URL
of its own manifest. It logs one line for each outcall, and writes no file.

It reads a credential for each outcall, and the policy and the membership every 10 s. After a
change of the manifest or the key, restart it. The gateways prove later changes of members to it.

It trusts Mozilla's root certificates, and those of the system or of SSL_CERT_FILE.

Example:
  byz relay -f shop.yaml --key relay.pem --policy policy http://shop.example")]
pub(crate) struct RelayArguments {
    /// The service's gateways: scheme, host and port
    #[arg(value_name = "GATEWAY", required = true)]
    gateways: Vec<String>,
    /// The manifest with the upstreams; a relative path in it starts at its directory
    #[arg(short, long, value_name = "MANIFEST", value_parser = named_path())]
    file: PathBuf,
    /// The service to use, if the manifest has several
    #[arg(long)]
    name: Option<String>,
    /// The relay's key, from `byz keygen --relay`
    #[arg(long, value_name = "FILE")]
    key: PathBuf,
    /// The trusted policy, from the data directory of `byz run` or the ConfigMap NAME-epoch-E
    #[arg(long, value_name = "FILE", value_parser = named_path())]
    #[allow(clippy::doc_markdown, reason = "this is a help text")]
    policy: PathBuf,
    /// The trusted membership of the policy's epoch, from the same place [default: the file
    /// `membership` beside the policy]
    #[arg(long, value_name = "FILE", value_parser = named_path())]
    membership: Option<PathBuf>,
    /// The address at which the sidecars reach the relay; port 0 picks a free port
    #[arg(long, default_value = "0.0.0.0:15084", value_name = "ADDRESS")]
    listen: SocketAddr,
}

struct Relay {
    members: Members,
    upstreams: Upstreams,
}

impl relay::Surroundings for Relay {
    async fn membership(&self, epoch: u64) -> Option<Membership> {
        self.members.at_least(epoch).await
    }

    async fn send(&self, request: OutcallRequest) -> Result<OutcallResponse, OutcallFailure> {
        let (outcome, line) = self.upstreams.send(request).await;
        log(line);
        outcome
    }

    fn report(&self, line: &str) {
        log(line);
    }
}

pub(crate) async fn execute(arguments: RelayArguments) -> Result<ExitCode, CliError> {
    let mut stop_requests = StopRequests::catch()?;
    let gateways = arguments.gateways.iter().map(|it| parse_gateway(it));
    let gateways = gateways.collect::<Result<Vec<_>, _>>()?;
    let service = manifest::read(&arguments.file, arguments.name.as_deref())?;
    let outbound = service.spec.outbound.clone();
    let key = identity::read(&arguments.key).map_err(|error| match error.downcast_ref() {
        Some(ClientError::Identity { path, why }) => CliError::UnusableFile {
            why: format!("{} is not a relay's key: {why}", path.display()),
            next: "give the file that `byz keygen --relay FILE` has written",
        },
        _ => error,
    })?;
    check(&arguments, &outbound, &key)?;
    let http = HttpClient::with_roots(roots());
    let directory = arguments.file.parent().unwrap_or(Path::new(""));
    let upstreams = Upstreams::new(&outbound.upstreams, directory, http.clone())?;
    let beside = || arguments.policy.with_file_name("membership");
    let files = TrustedFiles {
        membership: arguments.membership.clone().unwrap_or_else(beside),
        policy: arguments.policy.clone(),
    };
    let members = Members::follow(files, gateways, http)?;
    let unusable = |error: std::io::Error| CliError::Option {
        option: "--listen",
        given: arguments.listen.to_string(),
        why: error.to_string(),
        next: "use a free port at an address of this machine".to_owned(),
    };
    let listener = TcpListener::bind(arguments.listen).await;
    let listener = listener.map_err(unusable)?;
    let address = listener.local_addr().map_err(unusable)?;
    output::print(format_args!("listening on {address}"));
    let stop = async move {
        stop_requests.next().await;
        log("stopping after the outcalls under way");
    };
    let served = relay::serve(listener, key, Arc::new(Relay { members, upstreams }), stop);
    served.await.map_err(unusable)?;
    Ok(ExitCode::SUCCESS)
}

fn check(arguments: &RelayArguments, outbound: &Outbound, key: &SecretKey) -> Result<(), CliError> {
    let manifest = arguments.file.display();
    if outbound.upstreams.is_empty() {
        return Err(CliError::Usage {
            problem: format!("{manifest} has no upstreams, so a relay has nothing to send"),
            next: "list the services that the app calls in spec.outbound.upstreams",
        });
    }
    match &outbound.relay {
        Some(relay) if relay.key() != Some(key.public_key()) => Err(CliError::Option {
            option: "--key",
            given: arguments.key.display().to_string(),
            why: format!("it is not the key of spec.outbound.relay.publicKey in {manifest}"),
            next: format!(
                "give that key, or set the field to {} and apply the manifest",
                key.public_key().to_base64()
            ),
        }),
        _ => Ok(()),
    }
}

/// Mozilla's roots are built in, because the relay's image has no files of authorities.
fn roots() -> RootCertStore {
    let (mut roots, native) = (
        RootCertStore::empty(),
        rustls_native_certs::load_native_certs(),
    );
    for error in &native.errors {
        output::warn(format_args!("some root certificates are unusable: {error}"));
    }
    roots.add_parsable_certificates(native.certs);
    roots.add_parsable_certificates(webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().cloned());
    roots
}

fn log(text: impl Display) {
    output::note(format_args!(
        "{} {}",
        rfc3339(now_ms()),
        foreign::line(text)
    ));
}
