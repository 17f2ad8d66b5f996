//! The HTTP server in front of the bank's database.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::exit;
use std::sync::Arc;
use std::time::Duration;

use bank::{Bank, MAX_BODY_BYTES, MAX_SNAPSHOT_BYTES, SNAPSHOT_PATH};
use bytes::Bytes;
use byzantine_proof::PublicKey;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use hyper_util::server::graceful::GracefulShutdown;
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tokio::task::block_in_place;
use tokio::time::{sleep, timeout};

use crate::Failure;

/// The pause after a failed accept, such as when no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// How long requests in progress may delay a shutdown. The sidecar repeats an unanswered one.
const DRAIN: Duration = Duration::from_secs(5);

#[derive(clap::Args)]
#[group(id = "server")]
pub(crate) struct Arguments {
    /// The public key that may add peers and issue currencies; the same on every replica
    #[arg(long, env = "BANK_ADMINISTRATOR", value_name = "KEY", required = true, value_parser = key)]
    administrator: Option<PublicKey>,
    /// The port to listen on; 0 takes a free one and prints it
    #[arg(long, env = "PORT", default_value_t = 8080)]
    port: u16,
    /// The address to listen on; only the sidecar may be able to reach it
    #[arg(long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST), value_name = "ADDRESS")]
    listen: IpAddr,
    /// The directory of bank.db
    #[arg(long, default_value = ".", value_name = "DIR")]
    data: PathBuf,
}

/// Serves until `stop` completes.
pub(crate) async fn run(
    arguments: &Arguments,
    stop: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let administrator = arguments
        .administrator
        .ok_or("--administrator is required")?;
    let bank = open(&arguments.data, administrator).map_err(|error| {
        let data = arguments.data.display();
        format!("cannot use bank.db in {data}: {error}; choose another directory with --data")
    })?;
    let address = SocketAddr::new(arguments.listen, arguments.port);
    let listener = TcpListener::bind(address).await.map_err(|error| {
        format!("cannot listen on {address}: {error}; choose another --port or --listen")
    })?;
    eprintln!("bank: listening on http://{}", listener.local_addr()?);

    let (bank, connections) = (Arc::new(Mutex::new(bank)), GracefulShutdown::new());
    let mut stop = pin!(stop);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = &mut stop => break,
        };
        let Ok((stream, _)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        // Without this option, responses are only slower.
        let _ = stream.set_nodelay(true);
        let bank = Arc::clone(&bank);
        let service = service_fn(move |request| respond(request, Arc::clone(&bank)));
        let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
        tokio::spawn(connections.watch(connection));
    }
    drop(listener);
    let _ = timeout(DRAIN, connections.shutdown()).await;
    Ok(())
}

fn key(text: &str) -> Result<PublicKey, &'static str> {
    PublicKey::from_base64(text.trim()).map_err(
        |_| "not an Ed25519 public key in base64; use what `byz keygen --client FILE` prints",
    )
}

fn open(data: &Path, administrator: PublicKey) -> Result<Bank, Failure> {
    fs::create_dir_all(data)?;
    Ok(Bank::open(data, administrator)?)
}

async fn respond(
    request: Request<Incoming>,
    bank: Arc<Mutex<Bank>>,
) -> Result<Response<Full<Bytes>>, Failure> {
    let (head, mut incoming) = request.into_parts();
    let from_sidecar = !head.headers.contains_key("byzantine-ordinal");
    let limit = match head.uri.path() {
        // A health check must not wait for a long snapshot.
        "/healthz" if from_sidecar => return Ok(Response::default()),
        SNAPSHOT_PATH if from_sidecar => MAX_SNAPSHOT_BYTES,
        _ => MAX_BODY_BYTES,
    };
    // The excess of a long body is dropped. The bank still refuses it, and so uses up its ordinal.
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        if let Some(data) = frame?.data_ref().filter(|_| body.len() <= limit) {
            body.extend_from_slice(data);
        }
    }
    let request = Request::from_parts(head, body.into());
    let mut bank = bank.lock().await;
    let answer = block_in_place(|| bank.answer(&request)).unwrap_or_else(|error| {
        // A response would differ from that of the other replicas.
        eprintln!("bank: the database failed: {error}; free space or repair the disk");
        exit(1)
    });
    let mut response = answer.into_response()?;
    // A proof has the time of the whole batch, which may be later.
    if let Some(time) = request.headers().get("byzantine-time") {
        response.headers_mut().insert("bank-time", time.clone());
    }
    Ok(response.map(Full::new))
}
