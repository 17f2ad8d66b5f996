//! Serves the user's own client from one instance, and records its requests.
//!
//! This instance gets the same agreed time and randomness as the later ones. They all generate the
//! same tokens and identifiers, so the recorded requests that use those stay valid.

use std::convert::Infallible;
use std::io::BufRead as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::output;
use byzantine_cli_base::output::instant::now_ms;
use byzantine_consensus::UnixMillis;
use byzantine_host::project::ProjectCopy;
use http::{HeaderMap, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Either, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::instance::Instance;
use super::recording::{MAX_BYTES, MAX_REQUESTS, Recording};
use super::settings::{Settings, present};
use crate::commands::doctor::response::Outcome;
use crate::error::CliError;
use crate::local::exchange::{Exchange, Recorded};

/// The most connections that are served at once. Further clients wait.
const MAX_CONNECTIONS: usize = 32;

/// How long the last response may take to reach the client.
const LAST_RESPONSE: Duration = Duration::from_millis(200);

/// The pause after a failure to accept a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Fields that belong to one connection.
const HOP_BY_HOP: [&str; 7] = [
    "connection",
    "expect",
    "keep-alive",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
];

type Reply = Response<Either<Full<Bytes>, Incoming>>;

/// A client's request, and the channel for its response.
type Call = (Request<Bytes>, oneshot::Sender<Reply>);

/// The listener to which the user's client connects.
pub(crate) struct Recorder {
    listener: TcpListener,
    address: String,
    file: PathBuf,
}

impl Recorder {
    pub(crate) async fn bind(file: &Path, port: u16) -> Result<Self, CliError> {
        check_file(file)?;
        let refused = |error: std::io::Error| CliError::Option {
            option: "--port",
            given: port.to_string(),
            why: format!("the port cannot be used: {error}"),
            next: "stop the process that uses it, or choose another; 0 takes a free one".to_owned(),
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
        let listener = listener.map_err(refused)?;
        Ok(Self {
            address: listener.local_addr().map_err(refused)?.to_string(),
            listener,
            file: file.to_owned(),
        })
    }

    /// A recording without requests.
    pub(crate) fn blank(&self) -> Recording {
        Recording::new(self.address.clone(), present())
    }

    /// Records requests until the user presses Enter or the recording is full, and then saves it.
    pub(crate) async fn record(
        self,
        settings: &Settings,
        copy: &ProjectCopy,
        recording: &mut Recording,
    ) -> Result<(), CliError> {
        let mut instance = Instance::start(settings, settings.determinism, 0, copy).await?;
        recording
            .unordered_paths
            .clone_from(&settings.unordered_paths);
        let (sender, mut calls) = mpsc::channel(1);
        // Dropping the set closes the port and all connections.
        let mut server = JoinSet::new();
        server.spawn(accept(self.listener, sender));
        let address = self.address;
        output::note(format_args!(
            "recording: run your client against http://{address} and then press Enter here"
        ));
        let (mut entered, mut bytes) = (enter(), 0);
        while recording.count() < MAX_REQUESTS {
            let (request, back) = tokio::select! {
                Some(call) = calls.recv() => call,
                _ = &mut entered => break,
            };
            bytes += size(&request);
            match bytes {
                ..=MAX_BYTES => {
                    serve(&mut instance, (request, back), recording, &mut server).await?;
                }
                _ => answer(back, too_large()),
            }
            if bytes > MAX_BYTES || recording.count() == MAX_REQUESTS {
                output::warn("the recording is full, so later requests are not examined");
                tokio::time::sleep(LAST_RESPONSE).await;
                break;
            }
        }
        drop(server);
        instance.stop().await;
        save(recording, &self.file)
    }
}

fn answer(back: oneshot::Sender<Reply>, reply: Reply) {
    // The client may have given up.
    let _ = back.send(reply);
}

fn check_file(file: &Path) -> Result<(), CliError> {
    let directory = file.parent().filter(|it| !it.as_os_str().is_empty());
    let (why, next) = if file.symlink_metadata().is_ok() {
        let next = "choose another name, or examine its requests again with --recording";
        ("the file exists".to_owned(), next)
    } else if let Err(error) = tempfile::tempfile_in(directory.unwrap_or(Path::new("."))) {
        let why = format!("its directory cannot be written: {}", error.kind());
        (why, "choose a file in another directory")
    } else {
        return Ok(());
    };
    Err(CliError::Option {
        option: "--record",
        given: file.display().to_string(),
        why,
        next: next.to_owned(),
    })
}

fn save(recording: &Recording, file: &Path) -> Result<(), CliError> {
    if recording.count() == 0 {
        return Err(CliError::Usage {
            problem: "no request was recorded".to_owned(),
            next: "run your client before you press Enter; in a script, keep standard input open \
                   until the client has finished",
        });
    }
    recording.write(file)?;
    let count = output::counted(recording.count() as u64, "request", "requests");
    output::note(format_args!(
        "saved {count} in {}, including any credentials; --recording examines them again",
        file.display()
    ));
    Ok(())
}

/// Completes when the user presses Enter, or standard input ends.
fn enter() -> oneshot::Receiver<()> {
    let (sender, receiver) = oneshot::channel();
    std::thread::spawn(move || {
        // A read error counts as the end of the input.
        let _ = std::io::stdin().lock().skip_until(b'\n');
        drop(sender);
    });
    receiver
}

fn size(request: &Request<Bytes>) -> usize {
    let fields = request.headers().iter();
    let fields = fields.map(|(name, value)| name.as_str().len() + value.len());
    request.uri().to_string().len() + fields.sum::<usize>() + request.body().len()
}

/// Sends a request to the instance, answers the client and records the request. A request to an
/// unordered path continues in `tasks`, concurrently with the ordered ones.
async fn serve(
    instance: &mut Instance<'_>,
    (request, back): Call,
    recording: &mut Recording,
    tasks: &mut JoinSet<()>,
) -> Result<(), CliError> {
    let (settings, (head, body)) = (instance.settings(), request.into_parts());
    let mut fields = end_to_end(head.headers);
    fields.remove(header::HOST);
    fields.remove(header::CONTENT_LENGTH);
    let mut recorded = Recorded {
        fields,
        body,
        status: 0,
    };
    let target = head.uri.path_and_query().map_or("", |it| it.as_str());
    let Some(exchange) = Exchange::recorded(&head.method, target, recorded.clone()) else {
        answer(
            back,
            refusal(StatusCode::BAD_REQUEST, "the target is not a path"),
        );
        return Ok(());
    };
    let time = now_ms().max(recording.times().pop().unwrap_or(recording.start));
    let outcome = instance
        .send_with(&exchange, &settings.host, UnixMillis(time).micros())
        .await?;
    if outcome.is_omitted() {
        output::note(format_args!("  {exchange}: {outcome}"));
        let response = instance.pass(&exchange).await?;
        tasks.spawn(async move { answer(back, streamed(response.await)) });
    } else {
        let reply = reply(outcome, head.method == Method::HEAD);
        recorded.status = reply.status().as_u16();
        output::note(format_args!("  {exchange}: {}", recorded.status));
        answer(back, reply);
    }
    recording.push(&exchange, &recorded, time);
    Ok(())
}

fn streamed(response: Option<Response<Incoming>>) -> Reply {
    let Some((mut head, body)) = response.map(Response::into_parts) else {
        return refusal(StatusCode::BAD_GATEWAY, "the app did not respond");
    };
    head.headers = end_to_end(head.headers);
    Response::from_parts(head, Either::Right(body))
}

/// Converts an outcome to the response that a gateway would give.
fn reply(outcome: Outcome, is_head: bool) -> Reply {
    let mut response = match outcome {
        Outcome::Response(response) => response,
        Outcome::Refused(problem) => return refusal(problem.kind.status(), &problem.detail),
        Outcome::EventStream => {
            return refusal(
                StatusCode::METHOD_NOT_ALLOWED,
                "the app opens an event stream",
            );
        }
        other => return refusal(StatusCode::BAD_GATEWAY, &other.to_string()),
    };
    if let Some(why) = response.refusal() {
        return refusal(StatusCode::BAD_GATEWAY, &why);
    }
    // The content has already been decoded.
    response.headers.remove(header::CONTENT_ENCODING);
    if !is_head {
        response.headers.remove(header::CONTENT_LENGTH);
    }
    let mut reply = Response::new(Either::Left(Full::new(response.answer.content)));
    *reply.status_mut() = response.status;
    *reply.headers_mut() = end_to_end(response.headers);
    reply
}

fn end_to_end(mut fields: HeaderMap) -> HeaderMap {
    for name in HOP_BY_HOP {
        fields.remove(name);
    }
    fields
}

fn refusal(status: StatusCode, why: &str) -> Reply {
    let mut reply = Response::new(Either::Left(Full::from(format!("byz doctor: {why}\n"))));
    *reply.status_mut() = status;
    reply
}

fn too_large() -> Reply {
    let why = format!(
        "a recording holds {} MiB; send smaller bodies",
        MAX_BYTES >> 20
    );
    refusal(StatusCode::PAYLOAD_TOO_LARGE, &why)
}

async fn accept(listener: TcpListener, calls: mpsc::Sender<Call>) {
    let mut connections = JoinSet::new();
    loop {
        if connections.len() == MAX_CONNECTIONS {
            connections.join_next().await;
        }
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let calls = calls.clone();
        let service = service_fn(move |request| receive(request, calls.clone()));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn receive(
    request: Request<Incoming>,
    calls: mpsc::Sender<Call>,
) -> Result<Reply, Infallible> {
    let (head, body) = request.into_parts();
    let body = match Limited::new(body, MAX_BYTES).collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => return Ok(too_large()),
        Err(error) => return Ok(refusal(StatusCode::BAD_REQUEST, &error.to_string())),
    };
    let (back, reply) = oneshot::channel();
    // If the recording has ended, `back` is dropped and the client gets a 503.
    let _ = calls.send((Request::from_parts(head, body), back)).await;
    let ended = |_| refusal(StatusCode::SERVICE_UNAVAILABLE, "the recording has ended");
    Ok(reply.await.unwrap_or_else(ended))
}
