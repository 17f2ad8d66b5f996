//! Calls a single app for `byz doctor`, with the executor's connections, HTTP rules, time and
//! randomness.
//!
//! The app belongs to no service, but behaves as on a replica of a new one. The doctor starts and
//! stops the app, and chooses the time and the seed of each call.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::error::Error;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::config::App;
use byzantine_base::error::SidecarError;
use byzantine_base::message::outcall::{OutcallRequest, OutcallResponse};
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::{Hosts, RequestRules};
use byzantine_base::message::response::Responder;
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::tasks::lock;
use byzantine_behavior::LibraryVersion;
use byzantine_config::Upstream;
use byzantine_consensus::{Answer, Place, Request, Sequence, UnixMicros, UnixMillis};
use byzantine_determinism::{OutboundPolicy, Page, UpstreamFile};
use byzantine_proof::{Digest, FieldNames, ServiceName};
use byzantine_store::blobs::BlobStore;
use byzantine_store::directory_snapshots::RestartPoint;
use http::{HeaderMap, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;

use super::app::caller::{Caller, CallerParts};
use super::app::client::AppClient;
use super::app::failure::CallFailure;
use super::app::idleness::Idleness;
use super::app::instance::{Instance, Instances};
use super::app::outcalls::ports::{Desk, Ports};
use super::app::outgoing::Outgoing;
use super::app::stamp::Stamp;
use super::determinism::{Inputs, Occasion};

/// The place in the log that all answers share, so that two apps' answers differ only if their
/// responses do.
const PLACE: Place = Place {
    sequence: Sequence(1),
    index: 0,
    time: UnixMillis(0),
    until: UnixMillis(0),
};

/// How long an outcall waits for its 504, so that a second, overlapping outcall can be detected.
const OUTCALL_TIME: Duration = Duration::from_millis(50);

/// The most outcalls that are recorded between two calls of [`SoloApp::take_outcalls`].
const NOTED_OUTCALLS: usize = 64;

/// An app that runs outside any service, from one start on.
pub struct SoloApp {
    caller: Caller,
    responder: Responder,
    blobs: Arc<BlobStore>,
    instance: Instance,
    occasion: Occasion,
    app: Box<App>,
    ports: Option<Box<Ports>>,
    outcalls: Mutex<Vec<SoloOutcall>>,
}

/// An outcall that the app has made. It was not sent to the upstream.
#[derive(Debug)]
pub struct SoloOutcall {
    /// The request that a replica would vote for.
    pub request: OutcallRequest,
    /// Whether the outcall was made during a POST, PUT, PATCH or DELETE. If so, it got a 504, and
    /// otherwise a 503.
    pub is_in_write: bool,
    /// Whether the app made another outcall before this one had its response.
    pub overlaps: bool,
}

/// A complete response.
#[derive(Debug)]
pub struct SoloResponse {
    /// The status that the app sent. The answer has a different one if the response cannot be
    /// certified.
    pub status: StatusCode,
    /// The headers that the app sent.
    pub headers: HeaderMap,
    /// The answer that a replica would vote for, with all of its content.
    pub answer: Answer,
}

/// Why there is no complete response.
#[derive(Debug)]
pub enum SoloFailure {
    /// A gateway would not order the request.
    Refused(Problem),
    /// The response is an event stream, which was closed.
    EventStream,
    /// The app responded in HTTP/2.
    OnlyHttp2,
    /// The response is incomplete or invalid, and the app still listens.
    Dropped(String),
    /// The app stopped listening during the call.
    Exited,
    /// The app's timeout has passed.
    TimedOut,
    /// The app had stopped listening before the call.
    Unreachable(String),
}

impl SoloApp {
    /// The HTTP rules of a new service, with `dropped` as its `spec.http.dropResponseHeaders`.
    pub fn rules(hosts: Hosts, max_body_bytes: usize, dropped: &[String]) -> Responder {
        let service = ServiceName::parse("app.default.local").expect("these are three labels");
        let rules = RequestRules::new(FieldNames::default(), max_body_bytes).hosting(hosts);
        Responder::new(service, rules, dropped.iter().map(String::as_str))
    }

    /// Prepares the app's time and randomness. Large responses are stored temporarily in
    /// `directory`. If `outbound` blocks connections in replays, every call counts as a replay.
    ///
    /// # Errors
    /// If the secret cannot be read, or those files cannot be written.
    pub fn open(
        app: App,
        responder: Responder,
        outbound: &OutboundPolicy,
        directory: &Path,
    ) -> Result<Self, SidecarError> {
        let path = directory.join("blobs");
        let blobs = BlobStore::open(path.clone(), |_| false);
        let blobs = Arc::new(blobs.map_err(|source| SidecarError::DataDirectory { path, source })?);
        let hosts = responder.rules().hosts();
        let host = hosts.map(|it| it.default_site().authority.clone());
        let (address, host) = (app.address.clone(), host.unwrap_or_default());
        let instances = Instances::supervised(directory.join("instance"));
        Ok(Self {
            instance: instances.advance(),
            app: Box::new(app.clone()),
            ports: None,
            outcalls: Mutex::default(),
            caller: Caller::new(CallerParts {
                client: AppClient::new(address, host, responder.clone(), app.timeout),
                inputs: Inputs::open(&app, LibraryVersion::LATEST)?.watching(&app, outbound)?,
                responder: responder.clone(),
                blobs: Arc::clone(&blobs),
                observer: Box::new(|_| {}),
                late_timeout: app.timeout,
                instances,
                app,
            }),
            responder,
            blobs,
            occasion: if outbound.blocks_replays {
                Occasion::Replay
            } else {
                Occasion::New
            },
        })
    }

    /// Listens at the ports of these upstreams. This must precede the start of the app.
    ///
    /// # Errors
    /// If a port is taken, or a file cannot be written.
    pub fn open_upstreams(mut self, upstreams: &[Upstream]) -> Result<Self, SidecarError> {
        self.ports = Ports::open(upstreams)?.map(Box::new);
        if let Some(ports) = &self.ports {
            self.timers().follow_outcalls(ports.watch());
        }
        self.caller.inputs().lead_to(&self.app, upstreams)?;
        Ok(self)
    }

    /// Returns the outcalls that the app has made since the last call of this function.
    pub fn take_outcalls(&self) -> Vec<SoloOutcall> {
        let refusals = self.ports.iter().flat_map(|it| it.take_refusals());
        let outside = refusals.filter_map(|it| it.request).map(|it| SoloOutcall {
            request: Arc::unwrap_or_clone(it),
            is_in_write: false,
            overlaps: false,
        });
        outside
            .chain(std::mem::take(&mut *lock(&self.outcalls)))
            .collect()
    }

    /// The page that gives the app its time and randomness; `None` unless determinism is provided.
    pub const fn page(&self) -> Option<&Page> {
        self.caller.page()
    }

    /// Makes one HTTP health check.
    pub async fn is_healthy(&self) -> bool {
        self.caller.prober().ask_health().await.is_ok()
    }

    /// Waits for at most this long after a health check that has failed.
    pub async fn pause(&self, length: std::time::Duration) {
        self.caller.prober().pause(length).await;
    }

    /// Lets the app finish its start or the last call. This must precede each call and the stop.
    pub async fn settle(&self) -> Idleness {
        self.caller.idleness().await
    }

    /// Sends a client's request to the app as call number `ordinal`, at the agreed `time`.
    ///
    /// # Errors
    /// If there is no complete response.
    pub async fn call(
        &mut self,
        request: http::Request<Bytes>,
        ordinal: u64,
        time: UnixMicros,
        seed: Digest,
    ) -> Result<SoloResponse, SoloFailure> {
        let (request, body) = self.canonical(request)?;
        let (rules, stamp) = (self.responder.rules(), Stamp::given(time, seed, ordinal));
        let base = rules.check(&request).map_err(SoloFailure::Refused)?;
        let sent = stamp.request(self.caller.inputs(), rules, "", &request, body);
        let mut sent = sent.ok_or_else(malformed)?;
        // The seed need not be secret here, and existing recordings contain tokens that were made
        // from this value.
        let public = seed.to_string().parse().map_err(|_| malformed())?;
        sent.headers_mut().insert("byzantine-seed", public);
        let sent = Outgoing::in_memory(sent);
        let moment = stamp.moment(self.caller.inputs());
        // The outcalls of timers must not meet the desk.
        self.caller.pass_to(&moment, self.occasion).await;
        self.caller.announce(moment, self.occasion);
        let is_write = matches!(&*request.method, "POST" | "PUT" | "PATCH" | "DELETE");
        let desk = self
            .ports
            .as_deref()
            .filter(|_| is_write)
            .map(Ports::open_desk);
        let waiting = self.caller.inputs().upstreams();
        let called = tokio::select! {
            called = self.caller.call(sent, &self.instance, ordinal) => called,
            never = fail_outcalls(desk, waiting.as_deref(), &self.outcalls) => match never {},
        };
        waiting.inspect(|it| it.set_waiting(false));
        let received = called.map_err(|failure| self.explain(&failure))?;
        let (status, headers) = (received.response.status, received.response.headers.clone());
        let mut answer = (self.responder).answer_admitted(PLACE, &request, &base, received);
        if let Some(blob) = answer.blob().filter(|_| answer.content.is_empty()) {
            // If the content cannot be read, the answer is still compared by its digest.
            answer.content = self.blobs.read(&blob).unwrap_or_default();
            let none = (Sequence(0), Sequence(0));
            let _ = self.blobs.sweep(&BTreeSet::new(), none, |_| false);
        }
        Ok(SoloResponse {
            status,
            headers,
            answer,
        })
    }

    /// Begins a request to an unordered path. The future yields the head of its response, and calls
    /// may be made meanwhile.
    ///
    /// # Errors
    /// If a gateway would refuse it, or the app does not listen.
    pub async fn pass(
        &self,
        request: http::Request<Bytes>,
    ) -> Result<impl Future<Output = hyper::Result<http::Response<Incoming>>> + use<>, SoloFailure>
    {
        let (request, body) = self.canonical(request)?;
        let rules = self.responder.rules();
        let sent = rules.unordered(&request, "", Full::new(body));
        let connected = self.caller.client().connect().await;
        let mut sender = connected.map_err(|failure| self.explain(&failure))?;
        let (head, timers) = (
            sender.send_request(sent.ok_or_else(malformed)?),
            self.timers(),
        );
        Ok(async move { timers.during(head).await })
    }

    /// Moves the agreed clock, as the request of another client does.
    pub async fn pass_time(&mut self, time: u64, seed: Digest) {
        let moment = (self.caller.inputs()).moment(UnixMillis(time).micros(), &seed);
        self.caller.pass_to(&moment, self.occasion).await;
        self.caller.inputs().interrupt(&moment);
    }

    /// For a caller that has its own connection to the app.
    pub fn timers(&self) -> AppTimers {
        self.caller.client().timers().clone()
    }

    /// Prepares the app for SIGTERM at a restart point.
    pub async fn stop_at(&mut self, point: RestartPoint) {
        self.caller.prepare_stop(point).await;
    }

    /// Sets the time and randomness for the app's start at a restart point.
    pub fn start_at(&mut self, point: RestartPoint) {
        self.caller.inputs().start_at(Some(point));
    }

    fn canonical(&self, request: http::Request<Bytes>) -> Result<(Request, Bytes), SoloFailure> {
        let (head, body) = request.into_parts();
        let request = self.responder.rules().canonicalise(&head, body.clone());
        Ok((request.map_err(SoloFailure::Refused)?, body))
    }

    fn explain(&self, failure: &CallFailure) -> SoloFailure {
        let causes = std::iter::successors(Some(failure as &dyn Error), |&it| it.source());
        let cause = causes.last().map_or_default(ToString::to_string);
        match failure {
            _ if self.caller.client().protocol().trouble().is_some() => SoloFailure::OnlyHttp2,
            CallFailure::EventStream | CallFailure::SlowStream => SoloFailure::EventStream,
            CallFailure::Broken(_) => SoloFailure::Exited,
            CallFailure::Late | CallFailure::TimedOut | CallFailure::Hung => SoloFailure::TimedOut,
            CallFailure::Unreachable { .. } => SoloFailure::Unreachable(cause),
            _ => SoloFailure::Dropped(cause),
        }
    }
}

async fn fail_outcalls(
    desk: Option<Desk>,
    waiting: Option<&UpstreamFile>,
    noted: &Mutex<Vec<SoloOutcall>>,
) -> Infallible {
    let Some(mut desk) = desk else {
        match std::future::pending::<Infallible>().await {}
    };
    loop {
        let asked = desk.next().await;
        waiting.inspect(|it| it.set_waiting(true));
        // Record the outcall now, in case the app responds without waiting for it.
        let position = {
            let mut noted = lock(noted);
            noted.truncate(NOTED_OUTCALLS - 1);
            noted.push(SoloOutcall {
                request: OutcallRequest::clone(&asked.request),
                is_in_write: false,
                overlaps: false,
            });
            noted.len() - 1
        };
        tokio::time::sleep(OUTCALL_TIME).await;
        if let Some(outcall) = lock(noted).get_mut(position) {
            (outcall.is_in_write, outcall.overlaps) = (true, desk.has_more());
        }
        waiting.inspect(|it| it.set_waiting(false));
        asked.respond(OutcallResponse::unrecorded());
    }
}

fn malformed() -> SoloFailure {
    let why = "The request is not valid HTTP.";
    SoloFailure::Refused(Problem::new(ProblemKind::MalformedRequest, why))
}
