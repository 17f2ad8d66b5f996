//! Calls the app over HTTP/1.1 on loopback. Each call has its own connection, unless [`Reuse`] says
//! otherwise. Before behavior version 4, a few connections are kept open.
//!
//! A connection belongs to one instance of the app; a call says whether it may have been executed.

mod sharing;

use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use byzantine_base::config::Behavior;
use byzantine_base::message::git_packets::GitRequest;
use byzantine_base::message::legacy::migrated::MigratedCall;
use byzantine_base::message::response::{AppBody, AppResponse, Received, Responder};
use byzantine_base::message::rules::{HttpRules, RulesHistory};
use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::tasks::lock;
use byzantine_behavior::Feature;
use byzantine_consensus::Sequence;
use http::{HeaderValue, Method, StatusCode, Version, header};
use http_body_util::{BodyExt as _, Either, Full};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::buffer::Buffer;
use super::closing::Closing;
use super::failure::CallFailure;
use super::instance::{Callee, Instance, Instances};
use super::listening::ListeningSockets;
use super::outgoing::{CallBody, Outgoing};
use super::plain_connection::PlainConnection;
use super::protocol::Protocol;
use super::response_body::{CallProgress, receive};
use super::reuse::{Reuse, Turn};
use super::stream::AppStream;
use super::unread_body::{self, SKIPPED_BYTES};

/// The most connections kept open: one for each read at once. With one for a call and one for a
/// question about the app's health, the executor has 18 at most.
const MAX_IDLE: usize = 16;

/// A connection idle for longer is not used again: the app may be about to close it, and a request
/// that meets a closing connection may or may not have been executed.
const MAX_IDLE_TIME: Duration = Duration::from_millis(500);

/// How long a free local port is waited for: longer than Linux keeps that of a closed connection.
const PORT_WAIT: Duration = Duration::from_secs(65);

/// How long questions about the app's health may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long an app that is not busy may take to close an empty connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an app that has just begun to listen may take to close an empty connection.
const LOAD_TIMEOUT: Duration = Duration::from_mins(2);

/// The most bytes of a response's head, and of one read.
const MAX_BUFFER_BYTES: usize = 64 * 1024;

/// The most header fields of a response.
const MAX_FIELDS: usize = 256;

/// The limit that replaces [`MAX_FIELDS`] from behavior version 2 on.
const MAX_FIELDS_V2: usize = 1024;

/// How long after it has closed a connection an app must still listen to count as running. The
/// kernel closes the sockets of a process that ends one after the other.
const EXIT_GRACE: Duration = Duration::from_millis(50);

/// What an answer to a probe may hold.
const MAX_PROBE_BYTES: usize = 64 * 1024;

/// How many calls a connection carries once the HTTP library has it. A new one is plain again.
const LIBRARY_CALLS: u32 = 256;

enum Connection {
    Plain(PlainConnection),
    /// With the number of its calls so far.
    Library(SendRequest<CallBody>, u32),
}

/// The way to the app.
pub(crate) struct AppClient {
    address: String,
    /// The rules of all configurations, and those of the call that was made last.
    rules: Mutex<(Arc<RulesHistory>, Arc<HttpRules>)>,
    stream_limit: Duration,
    /// Absent where the kernel cannot be asked about the app's port.
    sockets: Option<ListeningSockets>,
    idle: Mutex<Vec<Idle>>,
    closing: Closing,
    reuse: Reuse,
    /// False once a call has failed on a connection that an earlier call had used.
    reuses: AtomicBool,
    /// The start of the app that was found to skip what it did not read of a body, and how much.
    skipping: Mutex<Option<(Instance, u64)>>,
    protocol: Protocol,
    timers: AppTimers,
    /// Whether the app had agreed timers before its last call.
    has_timers: AtomicBool,
}

/// What the connection of a call has carried before it.
#[derive(Clone, Copy)]
enum Earlier {
    Nothing,
    /// Any calls, under the rules before behavior version 4.
    Calls,
    /// The call before it.
    Turn(Turn),
    /// The same, and the server has since read this request, or begun to respond.
    Read(Turn),
}

impl Earlier {
    const fn note_read(&mut self) {
        if let Self::Turn(before) = *self {
            *self = Self::Read(before);
        }
    }
}

struct Idle {
    connection: Connection,
    instance: Instance,
    since: Instant,
}

impl AppClient {
    /// `address` is `host:port`; `host` what the app sees as `Host`.
    pub(crate) fn new(
        address: String,
        host: String,
        responder: Responder,
        app_timeout: Duration,
    ) -> Self {
        let history = Arc::new(RulesHistory::new(HttpRules {
            responder,
            host,
            outcalls: None,
        }));
        Self {
            sockets: ListeningSockets::of(&address),
            rules: Mutex::new((Arc::clone(&history), history.current())),
            // A little longer, so that the call is lost on every replica rather than on some.
            stream_limit: app_timeout + Duration::from_secs(1),
            address,
            idle: Mutex::default(),
            closing: Closing::new(app_timeout),
            reuse: Reuse::default(),
            reuses: AtomicBool::new(true),
            skipping: Mutex::default(),
            protocol: Protocol::default(),
            timers: AppTimers::default(),
            has_timers: AtomicBool::new(false),
        }
    }

    /// The client of another process of the app, under the same rules.
    pub(crate) fn towards(&self, address: String, app_timeout: Duration) -> Self {
        let (history, rules) = lock(&self.rules).clone();
        let (host, responder) = (rules.host.clone(), rules.responder.clone());
        let client = Self::new(address, host, responder, app_timeout);
        client.follow(history);
        client
    }

    pub(crate) fn with_timers(self, timers: AppTimers) -> Self {
        Self { timers, ..self }
    }

    pub(crate) const fn timers(&self) -> &AppTimers {
        &self.timers
    }

    pub(crate) fn note_timers(&self, are_agreed: bool) {
        self.has_timers.store(are_agreed, Relaxed);
    }

    /// The timers for the wait of a call. Other apps do not pay for them.
    fn timers_of_call(&self) -> AppTimers {
        let timers = self.has_timers.load(Relaxed).then(|| self.timers.clone());
        timers.unwrap_or_default()
    }

    pub(crate) fn protocol(&self) -> Protocol {
        self.protocol.clone()
    }

    pub(crate) const fn reuse(&self) -> &Reuse {
        &self.reuse
    }

    pub(crate) fn follow(&self, history: Arc<RulesHistory>) {
        let current = history.current();
        *lock(&self.rules) = (history, current);
    }

    pub(crate) fn rules_at(&self, sequence: Sequence) -> Arc<HttpRules> {
        lock(&self.rules).0.at(sequence)
    }

    /// Returns the rules at `sequence`, and reads the responses to the next calls under them.
    pub(crate) fn use_rules_at(&self, sequence: Sequence) -> Arc<HttpRules> {
        let rules = self.rules_at(sequence);
        let before = std::mem::replace(&mut lock(&self.rules).1, Arc::clone(&rules));
        if before.responder.rules().behavior() != self.behavior() {
            // A connection keeps the limits that it was opened with.
            self.close_all();
        }
        rules
    }

    fn rules(&self) -> Arc<HttpRules> {
        Arc::clone(&lock(&self.rules).1)
    }

    pub(super) fn behavior(&self) -> Behavior {
        self.rules().responder.rules().behavior()
    }

    /// Whether each call has its own connection. No server is known never to write behind a response.
    fn isolates_calls(&self) -> bool {
        self.behavior().has(Feature::ConnectionPerCall)
    }

    /// Whether the history begins with calls that may share a connection.
    pub(crate) fn may_share_connections(&self) -> bool {
        let first = self.rules_at(Sequence(0));
        !first.responder.rules().has(Feature::ConnectionPerCall)
    }

    /// Lets the app finish the calls that had their own connections.
    pub(crate) async fn wait_until_closed(&self) {
        self.closing.wait().await;
    }

    /// What the app sees as `Host` in the sidecar's own requests.
    pub(crate) fn host(&self) -> String {
        lock(&self.rules).0.current().host.clone()
    }

    /// Finds out whether a connection to this instance can be used again behind a body.
    pub(crate) async fn try_leftovers(&self, instance: &Instance, health_path: &str) {
        if !self.skips_leftovers(instance) {
            let skipped = unread_body::are_skipped(&self.address, &self.host(), health_path).await;
            *lock(&self.skipping) = skipped.then(|| (instance.clone(), SKIPPED_BYTES));
        }
    }

    /// Identifies the app's preloaded library without sending a request.
    pub(crate) async fn identify_library(&self, instance: &Instance) {
        if !self.skips_leftovers(instance) {
            let skipped = unread_body::skipped_by_library(&self.address).await;
            *lock(&self.skipping) = skipped.map(|bytes| (instance.clone(), bytes));
        }
    }

    /// Whether the app is asked to close the connection behind this body.
    fn is_last(&self, body: &CallBody, instance: &Instance) -> bool {
        match body.size_hint().exact() {
            Some(0) => false,
            Some(..=SKIPPED_BYTES) => !self.skips_leftovers(instance),
            // An app can see the field that asks for it, so earlier versions keep sending that.
            Some(length) if self.behavior().has(Feature::LongUnreadBodies) => {
                length > self.skipped_bytes(instance)
            }
            _ => true,
        }
    }

    fn skips_leftovers(&self, instance: &Instance) -> bool {
        self.skipped_bytes(instance) > 0
    }

    fn skipped_bytes(&self, instance: &Instance) -> u64 {
        let skipping = lock(&self.skipping);
        let ours = skipping.as_ref().filter(|(tried, _)| tried == instance);
        ours.map_or(0, |(_, bytes)| *bytes)
    }

    /// Sends a request to this instance of the app and reads the whole response.
    pub(crate) async fn call(
        &self,
        mut outgoing: Outgoing,
        callee: Callee<'_>,
        call: CallProgress,
        limit: Duration,
    ) -> Result<Received, CallFailure> {
        outgoing.request = outgoing.request.map(|body| match body {
            Either::Right(streamed) => {
                let call = call.clone();
                Either::Right(streamed.observed(move |bytes| call.advance(bytes)))
            }
            whole @ Either::Left(_) => whole,
        });
        let (turn, mut earlier) = (outgoing.turn, Earlier::Nothing);
        let result = {
            // Pinned here and boxed on its rare paths, so that each call copies little of this future.
            let exchange = pin!(self.exchange(outgoing, callee, &call, &mut earlier));
            let timers = self.timers_of_call();
            let exchange = pin!(timers.during(exchange));
            tokio::select! {
                biased;
                result = call.progress.within(limit, exchange) => result,
                () = timers.lost() => return Err(CallFailure::WithoutTimers),
            }
        };
        let failure = match result.map_err(|_| CallFailure::TimedOut)? {
            Ok(response) => return Ok(response),
            Err(failure) => failure,
        };
        let was_reused = matches!(earlier, Earlier::Calls);
        let failure = Box::pin(self.examine(failure, callee, was_reused)).await;
        match (earlier, turn) {
            (Earlier::Read(_), _) if Box::pin(self.has_known_server()).await => Err(failure),
            (Earlier::Turn(before) | Earlier::Read(before), Some(turn)) => {
                Err(Box::pin(self.doubt(failure, before, turn)).await)
            }
            _ => Err(failure),
        }
    }

    /// Tells a dropped connection from an app that has exited, and ends the reuse of connections if
    /// that may be the cause of the failure.
    async fn examine(
        &self,
        failure: CallFailure,
        callee: Callee<'_>,
        was_reused: bool,
    ) -> CallFailure {
        let failure = match failure {
            CallFailure::Cut(error) => {
                let survives = self.survives(callee.instances, callee.instance, EXIT_GRACE);
                let is_running = survives.await;
                return if is_running {
                    CallFailure::Cut(error)
                } else {
                    CallFailure::Broken(error)
                };
            }
            other => other,
        };
        let certifies_drops = self.behavior().has(Feature::CertifiedDrops);
        let is_dropped = matches!(failure, CallFailure::Broken(_))
            && (certifies_drops || was_reused)
            && (self.survives(callee.instances, callee.instance, EXIT_GRACE)).await;
        let is_suspect = is_dropped || matches!(failure, CallFailure::Unreadable(_));
        if was_reused && is_suspect && self.reuses.swap(false, Relaxed) {
            self.close_all();
            tracing::warn!(
                %failure,
                "a call failed on a reused connection, so each call gets a new connection until \
                 the sidecar restarts"
            );
        }
        if is_dropped && certifies_drops {
            CallFailure::Dropped
        } else {
            failure
        }
    }

    /// Whether a connection may still carry more than one call.
    pub(crate) fn reuses(&self) -> bool {
        self.reuses.load(Relaxed)
    }

    /// Sends an unordered read, and holds up to `limit` bytes of the response in memory. Its failure
    /// says nothing about the app's state.
    pub(crate) async fn read(
        &self,
        request: http::Request<CallBody>,
        callee: Callee<'_>,
        limit: usize,
    ) -> Option<AppResponse> {
        let buffer = Buffer::for_body(request.body(), false);
        let (connection, _) = self.connection(callee, buffer).await.ok()?;
        let (mut sender, _) = self.with_library(connection).await.ok()?;
        let is_head = request.method() == Method::HEAD;
        let response = sender.send_request(request).await.ok();
        let response = read(response.filter(|it| !is_event_stream(it))?, limit)
            .await
            .ok()?;
        let used = Connection::Library(sender, 0);
        self.keep(used, callee.instance, is_head, &response);
        Some(response)
    }

    /// Whether this instance of the app still listens after `pause`.
    pub(crate) async fn survives(
        &self,
        instances: &Instances,
        instance: &Instance,
        pause: Duration,
    ) -> bool {
        tokio::time::sleep(pause).await;
        self.listens().await.is_ok() && instances.current().as_ref() == Some(instance)
    }

    /// Checks that the app listens, if possible without its noticing.
    pub(crate) async fn listens(&self) -> Result<(), CallFailure> {
        match self.sockets.as_ref().and_then(ListeningSockets::identity) {
            Some(_) => Ok(()),
            None => self.accepts().await,
        }
    }

    /// Checks that a connection can be made, and sends nothing on it.
    pub(crate) async fn accepts(&self) -> Result<(), CallFailure> {
        self.stream(Buffer::Usual).await.map(drop)
    }

    /// Whether the app closes a connection that ends without a request. Unlike a probe, that runs
    /// none of its handlers, and so draws none of its random numbers.
    pub(crate) async fn closes_empty_connection(&self) -> Result<bool, CallFailure> {
        self.closes_within(CLOSE_TIMEOUT).await
    }

    /// Checks that a connection can be made, and waits until a worker has taken it: a server may
    /// listen before it has loaded the app.
    pub(crate) async fn has_loaded(&self) -> Result<(), CallFailure> {
        self.wait_until_loaded().await?;
        // The end of the process closes the connection too.
        tokio::time::sleep(EXIT_GRACE).await;
        self.listens().await
    }

    /// Waits until a worker has taken a connection.
    pub(crate) async fn wait_until_loaded(&self) -> Result<(), CallFailure> {
        let closed = self.timers.during(self.closes_within(LOAD_TIMEOUT));
        closed.await.map(drop)
    }

    async fn closes_within(&self, limit: Duration) -> Result<bool, CallFailure> {
        let mut stream = self.stream(Buffer::Usual).await?;
        let closed = async {
            // An error means that the app has closed it too.
            let _ = stream.shutdown().await;
            let _ = stream.read(&mut [0]).await;
        };
        Ok(tokio::time::timeout(limit, closed).await.is_ok())
    }

    /// Asks a path without side effects on a connection of its own.
    pub(crate) async fn probe(&self, path: &str) -> Result<(StatusCode, Bytes), CallFailure> {
        let asked = tokio::time::timeout(PROBE_TIMEOUT, self.timers.during(self.ask(path)));
        let response = asked.await.map_err(|_| CallFailure::TimedOut)??;
        match response.body {
            AppBody::Whole(body) => Ok((response.status, body)),
            AppBody::TooLarge => Ok((response.status, Bytes::new())),
        }
    }

    async fn ask(&self, path: &str) -> Result<AppResponse, CallFailure> {
        let mut request = http::Request::new(Full::<Bytes>::default());
        *request.uri_mut() = path.parse().unwrap_or_default();
        if let Ok(host) = self.host().parse() {
            request.headers_mut().insert(http::header::HOST, host);
        }
        let mut connection = self.connect().await?;
        let response = connection
            .send_request(request)
            .await
            .map_err(CallFailure::of)?;
        read(response, MAX_PROBE_BYTES)
            .await
            .map_err(CallFailure::of)
    }

    async fn exchange(
        &self,
        outgoing: Outgoing,
        callee: Callee<'_>,
        call: &CallProgress,
        earlier: &mut Earlier,
    ) -> Result<Received, CallFailure> {
        let (request, plain) = (outgoing.request, outgoing.plain);
        let last = match &plain {
            // Asking has a price: Jetty then omits the framing that shows a response to be whole, and
            // Go resets the connection behind an unread body.
            Some((_, body)) if self.isolates_calls() => unread_body::may_hold_request(body),
            None if self.isolates_calls() => true,
            _ => self.is_last(request.body(), callee.instance),
        };
        let is_short = matches!(request.body().size_hint().exact(), Some(..=SKIPPED_BYTES));
        let turn = (outgoing.turn).filter(|_| is_short && !last && self.isolates_calls());
        let buffer = Buffer::for_body(request.body(), turn.is_some());
        let mut connection;
        (connection, *earlier) = match self.take_kept(turn, callee).await {
            Some(kept) => (
                Connection::Plain(kept.connection),
                Earlier::Turn(kept.after),
            ),
            None => self.connection(callee, buffer).await?,
        };
        if let (Connection::Plain(direct), Some((head, body))) = (&mut connection, &plain) {
            let [fields, close, framing] = head.parts(last && may_ask_to_close(&request));
            let limit = self.rules().responder.rules().max_body_bytes();
            let is_head = request.method() == Method::HEAD;
            let exchange = direct.exchange([fields, close, framing, body], is_head, limit);
            if let Some(plain) = exchange.await {
                let (status, closes) = (plain.response.status, !plain.is_open);
                self.check_refusal(*earlier, status, closes).await?;
                let is_open = plain.is_open && !last && ends_cleanly(&plain.response, is_head);
                match connection {
                    Connection::Plain(it) if self.isolates_calls() => {
                        self.pass_on(it, callee.instance, turn, is_open);
                    }
                    open if is_open => self.keep(open, callee.instance, is_head, &plain.response),
                    _ => {}
                }
                let (response, spooled) = (plain.response, None);
                return Ok(Received { response, spooled });
            }
            if let Some(turn) = turn.filter(|_| direct.has_surplus(is_head)) {
                self.reuse.note_stray_bytes(turn);
            }
            let is_reused = matches!(earlier, Earlier::Turn(_));
            if is_reused && direct.is_unanswered() && direct.stream().has_ended_in_order() {
                earlier.note_read();
            }
        }
        let first = (connection, earlier);
        Box::pin(self.exchange_with_library(request, first, callee, (last, turn), call)).await
    }

    /// Makes a call, or completes the one that was begun on a plain connection.
    async fn exchange_with_library(
        &self,
        mut request: http::Request<CallBody>,
        (mut connection, earlier): (Connection, &mut Earlier),
        callee: Callee<'_>,
        (last, turn): (bool, Option<Turn>),
        call: &CallProgress,
    ) -> Result<Received, CallFailure> {
        let media_type = request.headers().get(header::CONTENT_TYPE);
        let git = GitRequest::of(request.method().as_str(), media_type.map(AsRef::as_ref));
        let is_get = request.method() == Method::GET;
        let is_head = request.method() == Method::HEAD;
        if last && may_ask_to_close(&request) {
            let close = HeaderValue::from_static("close");
            request.headers_mut().insert(header::CONNECTION, close);
        }
        let shared = match &mut connection {
            Connection::Plain(it) if self.isolates_calls() => it.stream_mut().share().ok(),
            _ => None,
        };
        loop {
            let is_begun = matches!(&connection, Connection::Plain(it) if it.has_written());
            let unsent = if is_begun {
                CallFailure::Broken
            } else {
                CallFailure::NotSent
            };
            let (mut sender, calls) = self.with_library(connection).await.map_err(unsent)?;
            match sender.try_send_request(request).await {
                Ok(response) => {
                    let (status, closes) = (response.status(), announces_close(&response));
                    self.check_refusal(*earlier, status, closes).await?;
                    earlier.note_read();
                    let is_stream = self.is_stream(&response);
                    let response = self.read_response(response, is_get, git, call).await?;
                    if let Some(ended) = shared
                        && response.response.body != AppBody::TooLarge
                    {
                        self.await_close(ended, turn);
                    } else if !last && !is_stream && calls < LIBRARY_CALLS {
                        let used = Connection::Library(sender, calls + 1);
                        self.keep(used, callee.instance, is_head, &response.response);
                    }
                    return Ok(response);
                }
                Err(mut error) => match (error.take_message(), *earlier) {
                    // Nothing was written: the app had closed the connection while it was idle.
                    (Some(message), Earlier::Calls) if !is_begun => request = message,
                    (message, _) => {
                        if let (Some(ended), Earlier::Turn(_) | Earlier::Read(_)) =
                            (shared, *earlier)
                        {
                            self.await_close(ended, None);
                        }
                        let failure = message.map_or(CallFailure::of as fn(_) -> _, |_| unsent);
                        return Err(failure(error.into_error()));
                    }
                },
            }
            let buffer = Buffer::for_body(request.body(), false);
            (connection, *earlier) = self.connection(callee, buffer).await?;
        }
    }

    async fn with_library(
        &self,
        connection: Connection,
    ) -> hyper::Result<(SendRequest<CallBody>, u32)> {
        match connection {
            Connection::Plain(it) => Ok((handshake(it.hand_over(), self.behavior()).await?, 0)),
            Connection::Library(sender, calls) => Ok((sender, calls)),
        }
    }

    fn is_stream(&self, response: &hyper::Response<Incoming>) -> bool {
        self.behavior().has(Feature::RefusedStreams) && is_event_stream(response)
    }

    /// An event stream on GET is closed at once. One on another method usually ends with its result;
    /// if it does not, it is closed after `app.timeout`, since the app has evidently taken the call.
    async fn read_response(
        &self,
        response: hyper::Response<Incoming>,
        is_get: bool,
        git: Option<GitRequest>,
        call: &CallProgress,
    ) -> Result<Received, CallFailure> {
        let (rules, is_stream) = (self.rules(), self.is_stream(&response));
        let read = receive(response, git, &rules.responder, call);
        if !is_stream {
            return read.await;
        }
        if is_get {
            return Err(CallFailure::EventStream);
        }
        match tokio::time::timeout(self.stream_limit, read).await {
            Ok(read) => read,
            Err(_) if self.behavior().has(Feature::CutResponses) => Err(CallFailure::SlowStream),
            Err(_) => Err(CallFailure::EventStream),
        }
    }

    /// A connection to this instance of the app, and what it has carried before.
    async fn connection(
        &self,
        callee: Callee<'_>,
        buffer: Buffer,
    ) -> Result<(Connection, Earlier), CallFailure> {
        while let Some(mut idle) = self.take_idle() {
            let fresh = idle.since.elapsed() < MAX_IDLE_TIME && &idle.instance == callee.instance;
            let is_usable = fresh
                && match &mut idle.connection {
                    Connection::Plain(plain) => plain.stream().is_quiet(),
                    // Its last response was read to the end, so it is ready at once, or closed.
                    Connection::Library(sender, _) => sender.ready().await.is_ok(),
                };
            if is_usable {
                return Ok((idle.connection, Earlier::Calls));
            }
        }
        let stream = Box::pin(self.app_stream(buffer)).await?;
        let connection = Connection::Plain(PlainConnection::new(stream));
        // The number is written before a process starts, so the one that accepted is this instance.
        if callee.is_current() {
            Ok((connection, Earlier::Nothing))
        } else {
            Err(CallFailure::InstanceChanged)
        }
    }

    /// A new connection, for bodies of any kind.
    pub(crate) async fn connect<B>(&self) -> Result<SendRequest<B>, CallFailure>
    where
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let sender = handshake(self.app_stream(Buffer::Usual).await?, self.behavior()).await;
        sender.map_err(CallFailure::NotSent)
    }

    async fn app_stream(&self, buffer: Buffer) -> Result<AppStream, CallFailure> {
        let stream = self.stream(buffer).await?;
        // Requests are small and waited for.
        let _ = stream.set_nodelay(true);
        let stream = AppStream::new(stream, self.protocol());
        Ok(if self.behavior().has(Feature::CutResponses) {
            stream.reporting_cuts()
        } else {
            stream
        })
    }

    async fn stream(&self, buffer: Buffer) -> Result<TcpStream, CallFailure> {
        let unreachable = |source| CallFailure::Unreachable {
            address: self.address.clone(),
            source: self.with_advice(source),
        };
        // A server may serve one connection at a time.
        self.close_kept();
        let began = Instant::now();
        loop {
            match buffer.connect(&self.address).await {
                Err(error)
                    if error.kind() == io::ErrorKind::AddrNotAvailable
                        && self.isolates_calls()
                        && began.elapsed() < PORT_WAIT =>
                {
                    tracing::warn!(
                        %error,
                        "waiting for a local port from which to call the app; use a loopback \
                         address for the app, and leave net.ipv4.tcp_tw_reuse on"
                    );
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                connected => return connected.map_err(unreachable),
            }
        }
    }

    /// Names the address at which the app probably listens, such as the `::1` that `localhost` gives.
    fn with_advice(&self, error: io::Error) -> io::Error {
        let Some(other) = self.sockets.as_ref().and_then(ListeningSockets::elsewhere) else {
            return error;
        };
        let advice = format!(
            "{error}, but a program listens at {other}; if that is the app, bind it to {}",
            self.address
        );
        io::Error::new(error.kind(), advice)
    }

    /// Keeps a connection for the next call, if that is safe after this response.
    fn keep(
        &self,
        connection: Connection,
        instance: &Instance,
        is_head: bool,
        response: &AppResponse,
    ) {
        let is_reusable =
            self.reuses() && !self.isolates_calls() && ends_cleanly(response, is_head);
        let mut idle = lock(&self.idle);
        if is_reusable && idle.len() < MAX_IDLE {
            idle.push(Idle {
                connection,
                instance: instance.clone(),
                since: Instant::now(),
            });
        }
    }

    /// Closes what would not be used again: an app may serve one connection at a time.
    pub(crate) fn close_idle(&self) {
        self.close_kept();
        lock(&self.idle).retain(|idle| idle.since.elapsed() < MAX_IDLE_TIME);
    }

    /// Closes every connection that carries no call. An app may wait for them before it exits.
    pub(crate) fn close_all(&self) {
        lock(&self.idle).clear();
    }

    fn take_idle(&self) -> Option<Idle> {
        lock(&self.idle).pop()
    }
}

/// Gives a stream to the HTTP library.
pub(crate) async fn handshake<B>(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    behavior: Behavior,
) -> hyper::Result<SendRequest<B>>
where
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let mut builder = http1::Builder::new();
    if behavior.has(Feature::CutResponses) {
        // The buffer's limit alone lets a longer head pass if it arrives in few pieces.
        builder.max_header_size(MAX_BUFFER_BYTES);
    }
    let (sender, connection) = builder
        .max_buf_size(MAX_BUFFER_BYTES)
        // RFC 9112 §5.1 and §5.2 let a proxy repair both.
        .allow_spaces_after_header_name_in_responses(behavior.has(Feature::RepairedResponses))
        .allow_obsolete_multiline_headers_in_responses(behavior.has(Feature::RepairedResponses))
        .max_headers(if behavior.has(Feature::WideLimits) { MAX_FIELDS_V2 } else { MAX_FIELDS })
        .handshake(TokioIo::new(stream))
        .await?;
    tokio::spawn(async move {
        // Its failure is also that of the call.
        let _ = connection.await;
    });
    Ok(sender)
}

/// Whether neither bytes nor the end of the connection are likely to follow a response. Servers close
/// the connection after an exception without notice, and send bodies where HTTP allows none.
fn ends_cleanly(response: &AppResponse, is_head: bool) -> bool {
    let is_bodiless = is_head || matches!(response.status.as_u16(), 204 | 304);
    let has_failed = response.status.as_u16() >= 500;
    matches!(response.body, AppBody::Whole(_)) && !is_bodiless && !has_failed
}

fn announces_close(response: &hyper::Response<Incoming>) -> bool {
    let fields = response.headers().get_all(header::CONNECTION);
    let mut options = fields
        .iter()
        .flat_map(|it| it.as_bytes().split(|byte| *byte == b','));
    response.version() == Version::HTTP_10
        || options.any(|it| it.trim_ascii().eq_ignore_ascii_case(b"close"))
}

/// Release `ab6b100` never sent `Connection: close`, and a replay must not add it.
fn may_ask_to_close<B>(request: &http::Request<B>) -> bool {
    request.extensions().get::<MigratedCall>().is_none()
}

/// Whether a response is an event stream that does not state its length. Its head alone decides:
/// how much of a body arrives in some time differs between replicas.
fn is_event_stream(response: &hyper::Response<Incoming>) -> bool {
    let stated = response.headers().get(header::CONTENT_TYPE);
    let media_type = stated.and_then(|it| it.as_bytes().split(|byte| *byte == b';').next());
    let events =
        media_type.is_some_and(|it| it.trim_ascii().eq_ignore_ascii_case(b"text/event-stream"));
    events && response.status() == StatusCode::OK && response.body().size_hint().exact().is_none()
}

async fn read(response: hyper::Response<Incoming>, limit: usize) -> hyper::Result<AppResponse> {
    let (head, mut body) = response.into_parts();
    let (mut content, mut fits) = (BytesMut::new(), true);
    while let Some(frame) = body.frame().await.filter(|_| fits) {
        if let Ok(data) = frame?.into_data() {
            fits = data.len() <= limit - content.len();
            if fits {
                content.extend_from_slice(&data);
            }
        }
    }
    let body = if fits {
        AppBody::Whole(content.freeze())
    } else {
        AppBody::TooLarge
    };
    Ok(AppResponse {
        status: head.status,
        headers: head.headers,
        body,
    })
}
