//! Step 8: decides whether to offer `--connections reuse`.
//!
//! No trial sees every handler, so the [server] must be known to frame responses itself. The trial
//! then only looks for evidence against reuse. It runs last, with its own instance and time limit,
//! so it changes no other finding.

mod server;

use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::Bytes;
use byzantine_host::project::ProjectCopy;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use server::Server;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::two_instances::Pair;
use crate::commands::doctor::problem::cause;
use crate::commands::doctor::run::added_requests;
use crate::commands::doctor::run::instance::{GRACE, Instance, missing};
use crate::commands::doctor::run::progress::Progress;
use crate::commands::doctor::run::settings::Settings;
use crate::error::CliError;
use crate::local::exchange::Exchange;

/// The time that the trial gets even after a short examination.
const TIME: Duration = Duration::from_secs(30);

const UNKNOWN: &str = "the server is not recognized as Go's net/http or hyper, so a handler may be \
    able to write more than its Content-Length";

const RISK: &str = "Only these requests were checked. If a handler takes over the connection, or \
    surplus bytes arrive late, those bytes can be certified as the next response";

/// Go never renews a connection's context, and nothing outside the process shows that it has ended.
const GO_RISK: &str = ". If a handler outlasts a read deadline, from SetReadDeadline or ReadTimeout, \
    other clients' requests on its connection get a cancelled context";

/// What the doctor says about `spec.app.connections: Reuse`.
#[derive(Debug, Clone)]
pub(crate) enum Reuse {
    Advised(Server),
    NotAdvised(String),
}

impl Default for Reuse {
    fn default() -> Self {
        Self::NotAdvised("the problems must be fixed first".to_owned())
    }
}

impl Reuse {
    /// Runs the trial if the server qualifies. `pair` are the two instances that ran as replicas
    /// would.
    pub(crate) async fn examine(
        settings: &Settings,
        pair: &Pair,
        copy: &ProjectCopy,
        progress: &Progress<'_>,
    ) -> Self {
        let examined = async {
            let server = candidate(settings, pair)?;
            progress.next("sending requests on one connection");
            let left = settings.time_limit.saturating_sub(progress.elapsed());
            let limit = TIME.max(progress.elapsed() / 2).min(left);
            let tried = timeout(limit, Box::pin(trial(settings, server, copy))).await;
            tried.map_err(|_| format!("the trial took more than {} s", limit.as_secs()))??;
            Ok(server)
        };
        examined.await.map_or_else(Self::NotAdvised, Self::Advised)
    }

    pub(crate) const fn is_advised(&self) -> bool {
        matches!(self, Self::Advised(_))
    }

    pub(crate) fn reason(&self) -> String {
        match self {
            Self::Advised(server) => format!(
                "the server is {}, which frames its responses itself. {RISK}{}",
                server.name(),
                if matches!(server, Server::Go) {
                    GO_RISK
                } else {
                    ""
                }
            ),
            Self::NotAdvised(why) => why.clone(),
        }
    }
}

/// The server to try, or what is already known against reuse.
fn candidate(settings: &Settings, pair: &Pair) -> Result<Server, String> {
    if settings.timing.agreed_timing {
        return Err("it has no effect with agreed timing".to_owned());
    }
    let rounds = pair.rounds.iter();
    let mut outcomes = rounds.flat_map(|it| it.outcomes.iter().chain(&it.added));
    if let Some(it) = outcomes.find(|it| it.response().is_none() && !it.is_omitted()) {
        let label = it.label();
        return Err(format!("a request got no complete response ({label})"));
    }
    let server = pair.program.as_ref().and_then(Server::contained_in);
    server.ok_or_else(|| UNKNOWN.to_owned())
}

async fn trial(settings: &Settings, server: Server, copy: &ProjectCopy) -> Result<(), String> {
    let explain = |error: CliError| cause(&error.to_string());
    let started = Instance::start(settings, settings.determinism, 0, copy).await;
    let mut instance = started.map_err(explain)?;
    let tried = async {
        if !server.listens_on(instance.port()).await {
            return Err(UNKNOWN.to_owned());
        }
        let mut connection = Connection::open(instance.port()).await?;
        for exchange in requests(settings) {
            if let Some(request) = instance.prepare(&exchange).await.map_err(explain)? {
                let sent = instance.timers().during(connection.send(request)).await;
                sent.map_err(|what| format!("{exchange} {what}"))?;
            }
        }
        Ok(())
    };
    let tried = tried.await;
    instance.stop().await;
    tried
}

/// One round, the added errors and HEAD, and a body that no handler reads. If that is left on the
/// connection, the last request becomes malformed.
fn requests(settings: &Settings) -> impl Iterator<Item = Exchange> {
    let unread = Exchange {
        body: "{}".to_owned(),
        ..missing()
    };
    let round = settings.exchanges.iter().cloned();
    round
        .chain(added_requests::probes(settings))
        .chain([unread, missing()])
}

/// A connection to the app. hyper's client ends it as soon as the server closes it, or sends a byte
/// after a response.
struct Connection(SendRequest<Full<Bytes>>);

impl Connection {
    async fn open(port: u16) -> Result<Self, String> {
        let opened = async {
            let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.ok()?;
            handshake(TokioIo::new(stream)).await.ok()
        };
        let (sender, driver) = opened.await.ok_or("the app stopped listening")?;
        tokio::spawn(driver);
        Ok(Self(sender))
    }

    /// Sends a request. Fails with a description of what happened, unless the connection can take
    /// another request.
    async fn send(&mut self, request: http::Request<Bytes>) -> Result<(), &'static str> {
        let incomplete = |_| "got no complete response on a shared connection";
        self.0.ready().await.map_err(incomplete)?;
        let response = self.0.send_request(request.map(Full::new)).await;
        let mut body = response.map_err(incomplete)?.into_body();
        while let Some(frame) = body.frame().await {
            frame.map_err(incomplete)?;
        }
        sleep(GRACE).await;
        let kept = self.0.ready().await;
        kept.map_err(|_| "ended the connection, or left bytes behind its response")
    }
}
