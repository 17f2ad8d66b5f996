//! The index's process: its arguments, and an HTTP server for the sidecar.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use byzantine_proof::PublicKey;
use clap::Parser;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::server::graceful::GracefulShutdown;
use index::Index;
use index::limits::MAX_AUDITORS;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

/// How long to wait after a failure to accept a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// How long open requests may take after a signal.
const GRACE: Duration = Duration::from_secs(5);

/// An index that ranks providers by their audits and by evidence against them.
#[derive(Parser)]
#[command(
    name = "index",
    version,
    after_help = "\
The index trusts the headers of its sidecar, so nothing else may reach its port.

Example:
  byz run -f examples/index/byzantineservice.yaml --no-project -- index --auditor KEY"
)]
struct Arguments {
    /// The public key of an auditor, from `byz keygen --client`; may be repeated
    #[arg(
        long = "auditor",
        env = "INDEX_AUDITORS",
        value_name = "KEY",
        required = true
    )]
    #[arg(value_delimiter = ',', value_parser = key)]
    auditors: Vec<PublicKey>,
    /// The public key of the administrator, who accepts the recoveries of providers
    #[arg(long, env = "INDEX_ADMINISTRATOR", value_name = "KEY", value_parser = key)]
    administrator: Option<PublicKey>,
    /// The port to listen on; 0 takes a free one and prints it
    #[arg(long, env = "PORT")]
    port: u16,
    /// The address to listen on
    #[arg(long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST), value_name = "ADDRESS")]
    listen: IpAddr,
}

fn key(text: &str) -> Result<PublicKey, String> {
    PublicKey::from_base64(text.trim()).map_err(|error| {
        format!("{error}; give the public key that `byz keygen --client FILE` prints")
    })
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Err(error) = run(&Arguments::parse()).await else {
        return ExitCode::SUCCESS;
    };
    eprintln!("index: {error}");
    ExitCode::FAILURE
}

async fn run(arguments: &Arguments) -> Result<(), String> {
    if arguments.auditors.len() > MAX_AUDITORS {
        return Err(format!("too many auditors; name at most {MAX_AUDITORS}"));
    }
    let address = SocketAddr::new(arguments.listen, arguments.port);
    let listener = TcpListener::bind(address).await.map_err(|error| {
        format!("cannot listen on {address}: {error}; set PORT or --listen to one that is free")
    })?;
    let index = Index::new(&arguments.auditors).administered_by(arguments.administrator);
    let served = serve(listener, index).await;
    served.map_err(|error| format!("cannot serve: {error}"))
}

/// Serves until SIGTERM or SIGINT, and then finishes the open requests.
async fn serve(listener: TcpListener, index: Index) -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    eprintln!("index: listening on http://{}", listener.local_addr()?);
    let (index, connections) = (Arc::new(Mutex::new(index)), GracefulShutdown::new());
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
        };
        let Ok((stream, _)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        // Without this option, small responses are only slower.
        let _ = stream.set_nodelay(true);
        let index = Arc::clone(&index);
        let service = service_fn(move |request| respond(request, Arc::clone(&index)));
        let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
        tokio::spawn(connections.watch(connection));
    }
    drop(listener);
    // The sidecar sends an unanswered request again, after a replay.
    let _ = timeout(GRACE, connections.shutdown()).await;
    Ok(())
}

async fn respond(
    request: Request<Incoming>,
    index: Arc<Mutex<Index>>,
) -> Result<Response<Full<Bytes>>, hyper::Error> {
    let limit = index::body_limit(&request);
    let (head, mut incoming) = request.into_parts();
    let mut body = Vec::new();
    // A body over the limit is read to its end, but not kept. An earlier response would race with
    // the upload, and some replicas would see a reset connection instead of the 413.
    while let Some(frame) = incoming.frame().await {
        if let Some(data) = frame?.data_ref().filter(|_| body.len() <= limit) {
            body.extend_from_slice(data);
        }
    }
    let request = Request::from_parts(head, Bytes::from(body));
    Ok(index.lock().await.respond(&request).map(Full::new))
}
