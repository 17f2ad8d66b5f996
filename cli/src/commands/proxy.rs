//! `byz proxy`: a service on this machine's loopback, for programs that check no proofs.
//!
//! Of a gateway's response nothing is handed on but what a quorum certified.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use byzantine_cli_base::files::spool::Quota;
use byzantine_cli_base::output;
use clap::Args;
use connection::{Connection, Interim, needs_interim};
use futures_util::future::OptionFuture;
use http::Uri;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use relay::Relay;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::client::http_client::{is_readable, parse_gateway};
use crate::client::{Client, ClientOptions};
use crate::error::CliError;
use crate::kubernetes::cluster::{self, Cluster};
use crate::kubernetes::kubectl::{Kubectl, is_service_name};
use crate::service::data::{self, ServiceRecord};
use crate::service::local_policy;

mod admission;
mod capacity;
mod connection;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod gateway_tests;
mod outgoing;
mod problem;
mod relay;
mod signals;
mod unverified;
mod upload;

/// The read buffer of a connection, and so the longest request head: twice what a gateway takes.
const BUFFER_BYTES: usize = 128 * 1024;

/// Connections that the kernel holds until they are accepted.
const BACKLOG: u32 = 4096;

/// The most header fields of a request, as at a gateway.
const MAX_FIELDS: usize = 1024;

/// How long a connection may go without a whole request head, or without reading its response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// The pause after `accept` fails, for example because too many files are open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Arguments of `byz proxy`.
#[derive(Debug, Args)]
#[command(after_help = "\
The proxy tries the gateways in turn, with the same Idempotency-Key, until a response verifies. If
none does, it returns the error that the gateways agree on, such as 413, or a 502 with the reasons.
Both have the header Byzantine-Verified: false.

With NAME it serves a service on Kubernetes: kubectl fetches the policy and forwards ports to the
pods. That trusts the cluster with the policy, and stores no checkpoint, unless you add --policy.

Without --policy, the gateways of a service in .byzantine are verified with that service's policy.

Examples:
  byz proxy
  byz proxy wallet -n shop
  byz proxy --data .byzantine/wallet
  byz proxy --policy policy http://127.0.0.1:15080 http://127.0.0.1:15090 &
  curl http://127.0.0.1:15000/balances")]
pub(crate) struct ProxyArguments {
    /// The gateways: scheme, host and port; or the NAME of a service on Kubernetes [default: those
    /// of the only service in .byzantine]
    #[arg(value_name = "GATEWAY")]
    gateways: Vec<String>,
    /// The data directory of `byz run`, whose gateways and policy to use
    #[arg(long, value_name = "DIR")]
    #[arg(conflicts_with_all = ["gateways", "namespace", "context", "kubeconfig"])]
    data: Option<PathBuf>,
    /// The loopback address to listen on; port 0 picks a free port
    #[arg(long, default_value = "127.0.0.1:15000", value_name = "ADDRESS")]
    listen: SocketAddr,
    /// The temporary space for all bodies above 256 KiB; each may take half of what is free
    #[arg(long, default_value_t = 4 << 30, value_name = "BYTES")]
    max_spool_bytes: u64,
    #[command(flatten)]
    client: ClientOptions,
    #[command(flatten)]
    kubectl: Kubectl,
}

pub(crate) async fn execute(arguments: ProxyArguments) -> Result<ExitCode, CliError> {
    let mut stop = std::pin::pin!(signals::stop_requested()?);
    let (cluster, client) = tokio::select! {
        biased;
        () = &mut stop => return Ok(ExitCode::SUCCESS),
        connected = connect(&arguments) => connected?,
    };
    let quota = Quota::new(arguments.max_spool_bytes);
    let client = client.with_quota(quota.clone());
    let connections = capacity::connections(client.most_connections());
    let (listener, address) = listen(arguments.listen)?;
    let relay = Arc::new(Relay::new(client, address.port(), quota));
    let (open, mut tasks) = (GracefulShutdown::new(), JoinSet::new());
    let mut recreated =
        std::pin::pin!(OptionFuture::from(cluster.as_ref().map(Cluster::recreated)));
    output::print(format_args!("listening on http://{address}"));
    if output::is_lost() {
        return Ok(ExitCode::SUCCESS);
    }
    let result = loop {
        tokio::select! {
            () = &mut stop => break Ok(ExitCode::SUCCESS),
            Some(error) = &mut recreated => break Err(error),
            Some(_) = tasks.join_next() => {}
            stream = accept(&listener), if tasks.len() < connections => {
                tasks.spawn(serve(Arc::clone(&relay), stream, open.watcher()));
            }
        }
    };
    drop(listener);
    let _ = tokio::time::timeout(IDLE_TIMEOUT, open.shutdown()).await;
    result
}

async fn connect(arguments: &ProxyArguments) -> Result<(Option<Cluster>, Client), CliError> {
    if let [name] = &arguments.gateways[..]
        && is_service_name(name)
    {
        let (cluster, client) =
            Cluster::connect(&arguments.kubectl, name, &arguments.client).await?;
        cluster.open_all();
        return Ok((Some(cluster), client));
    }
    let (mut addresses, mut options) = (arguments.gateways.clone(), arguments.client.clone());
    if let Some(directory) = &arguments.data {
        addresses = ServiceRecord::read(&data::find(Some(directory))?)?.gateways();
        options = options.or_policy(directory.join("policy"));
    } else if addresses.is_empty() {
        if data::all().is_empty() || cluster::check_unused(&arguments.kubectl).is_err() {
            return Err(CliError::Usage {
                problem: "no gateway and no service was given".to_owned(),
                next: "give the gateways, the NAME of a service on Kubernetes, or --data DIR; in \
                       the directory of `byz run`, none is needed",
            });
        }
        addresses = ServiceRecord::read(&data::find(None)?)?.gateways();
    }
    let gateways: Result<Vec<_>, _> = addresses.iter().map(|it| gateway(it)).collect();
    let gateways = gateways?;
    cluster::check_unused(&arguments.kubectl)?;
    let options = local_policy::add(options, &gateways)?;
    Ok((None, Client::new(&options, &gateways)?))
}

async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

fn gateway(text: &str) -> Result<Uri, CliError> {
    let url = parse_gateway(text)?;
    if is_readable(&url) {
        output::warn(format_args!(
            "requests to {url} are not encrypted: use https://"
        ));
    }
    Ok(url)
}

fn listen(address: SocketAddr) -> Result<(TcpListener, SocketAddr), CliError> {
    let refused = |why: String| CliError::Option {
        option: "--listen",
        given: address.to_string(),
        why,
        next: "use a free port on 127.0.0.1 or [::1]".to_owned(),
    };
    if !address.ip().is_loopback() {
        return Err(refused(
            "the proxy's responses have no proof, so it only listens on loopback".to_owned(),
        ));
    }
    let bound = bind(address);
    let bound = bound.and_then(|listener| listener.local_addr().map(|at| (listener, at)));
    bound.map_err(|error| refused(error.to_string()))
}

fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    // On Windows, this option would let another program take over the port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// One connection's whole life; how it ends is the program's affair.
async fn serve(relay: Arc<Relay>, stream: TcpStream, watcher: Watcher) {
    let _ = stream.set_nodelay(true);
    let interim = Interim::default();
    let stream = Connection::new(stream, interim.clone());
    let service = service_fn(|request| async {
        let (needed, response) = (needs_interim(&request), Box::pin(relay.answer(request)));
        Ok::<_, Infallible>(if needed {
            interim.during(response).await
        } else {
            response.await
        })
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(BUFFER_BYTES)
        .max_headers(MAX_FIELDS)
        .half_close(true)
        .serve_connection(TokioIo::new(stream), service);
    let _ = watcher.watch(connection).await;
}
