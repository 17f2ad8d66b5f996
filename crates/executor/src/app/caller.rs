//! Sends ordered calls to the app, with the agreed time and randomness, and builds their answers.
//!
//! A call that exceeds `app.timeout` becomes the late call. Only its answer is lost: the app keeps
//! working on it and gets the next call afterwards, so that its state is always known.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use byzantine_base::config::limits::{CONCURRENT_READS, buffered_bytes};
use byzantine_base::config::{App, StateKind};
use byzantine_base::error::SidecarError;
use byzantine_base::message::diff::leaf;
use byzantine_base::message::request::is_safe;
use byzantine_base::message::response::{AppBody, Received, Responder};
use byzantine_base::message::rules::HttpRules;
use byzantine_base::runtime::app_timers::{AppTimers, Step};
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::telemetry::Drifts;
use byzantine_base::telemetry::detail::Detail;
use byzantine_behavior::Feature;
use byzantine_config::{Reader, ReaderPaths};
use byzantine_consensus::{Answer, Body, Execution, ExecutionItem, Place, Sequence};
use byzantine_determinism::reader::Reach;
use byzantine_determinism::timers::Agenda;
use byzantine_determinism::{Drift, Page};
use byzantine_proof::RequestBase;
use byzantine_status::{Cause, RequestPosition};
use byzantine_store::blobs::BlobStore;
use byzantine_store::directory_snapshots::RestartPoint;
use byzantine_store::serving_record::ServingRecord;
use byzantine_store::void_log::position;
use byzantine_submission::readers::is_for_reader;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use super::client::AppClient;
use super::failure::CallFailure;
use super::health::Health;
use super::idleness::{Idleness, has_watcher, wait_until_idle};
use super::instance::{Callee, Instance, Instances};
use super::outcalls::Outcalls;
use super::outgoing::Outgoing;
use super::output_marks::{OutputMarks, Work};
use super::probe::Prober;
use super::response_body::CallProgress;
use super::reuse::Turn;
use super::stamp::{Stamp, ordinal, summary};
use super::timers;
use crate::determinism::{Inputs, Moment, Occasion};

/// How long an app may take for one call before its state counts as unknown, and so how long one
/// call can keep all others waiting. It is long because rebuilding an app costs more.
pub const LATE_TIMEOUT: Duration = Duration::from_mins(5);

/// The pause before an app that is busy with a late call is probed again.
const PAUSE: Duration = Duration::from_secs(1);

/// How long an unreadable body is waited for before a snapshot is looked for too.
const BODY_WAIT: Duration = Duration::from_secs(5);

/// An app that a harmless call blocks for this many times `app.timeout` hangs.
const HANG_TIMEOUTS: u32 = 4;

/// The least time for that.
const MIN_HANG_LIMIT: Duration = Duration::from_secs(10);

/// An app that responds to none of this many harmless calls in a row hangs too: its threads accept
/// connections, and wait for a lock.
const MAX_UNANSWERED: usize = 5;

pub(crate) type CallResult = Result<Received, CallFailure>;

/// What a [`Caller`] is made of.
pub(crate) struct CallerParts {
    pub(crate) app: App,
    pub(crate) client: AppClient,
    pub(crate) instances: Instances,
    pub(crate) inputs: Inputs,
    pub(crate) responder: Responder,
    pub(crate) blobs: Arc<BlobStore>,
    pub(crate) observer: Box<dyn Fn(Duration) + Send + Sync>,
    pub(crate) late_timeout: Duration,
}

/// Calls the app. It does not know which calls the app has executed.
pub(crate) struct Caller {
    app: App,
    client: Arc<AppClient>,
    instances: Arc<Instances>,
    prober: Prober,
    inputs: Inputs,
    blobs: Arc<BlobStore>,
    observer: Box<dyn Fn(Duration) + Send + Sync>,
    late_timeout: Duration,
    /// What the next call finds.
    announced: Option<(Moment, Occasion)>,
    late: Option<LateCall>,
    last_sent: SystemTime,
    /// The last call, if the app dropped its connection and has responded to none since.
    dropped: Option<u64>,
    /// Whether the last call failed on a reused connection, which may have been the cause.
    has_failed_on_reuse: bool,
    /// The late calls that were dropped since the app's last response.
    unanswered: Vec<u64>,
    /// The last call whose body could not be read.
    unreadable: Option<u64>,
    serving: ServingRecord,
    /// The writes that a `Directory` app has failed, each with its batch, until they are certified.
    failed_writes: Vec<(Sequence, u64)>,
    /// By ordinal.
    drifts: Drifts<u64>,
    /// The requests that this process never gets.
    reader_paths: Option<ReaderPaths>,
    /// Whether it calls a reader, beside which others run.
    is_reader: bool,
    marks: OutputMarks,
    /// Absent without upstreams.
    outcalls: Option<Outcalls>,
}

/// The call that the app still works on after `app.timeout`.
struct LateCall {
    instance: Instance,
    ordinal: u64,
    /// Whether the app's state is the same with and without it.
    harmless: bool,
    since: Instant,
    result: JoinHandle<CallResult>,
}

impl Drop for LateCall {
    fn drop(&mut self) {
        self.result.abort();
    }
}

/// How the late call ended.
pub(crate) struct LateResult {
    pub(crate) instance: Instance,
    pub(crate) ordinal: u64,
    pub(crate) result: CallResult,
    /// The calls that replays must skip, because they would block them too.
    pub(crate) abandoned: Vec<u64>,
}

/// A request of a batch that goes to the app.
#[derive(Clone, Copy)]
pub(crate) struct OrderedCall<'a> {
    pub(crate) batch: &'a Execution,
    pub(crate) item: &'a ExecutionItem,
    /// Its number among all calls.
    pub(crate) ordinal: u64,
}

/// A response as the replica reports it, which is another only in tests.
pub(crate) fn interposed(mut received: Received, by: &dyn Interposer) -> Received {
    let response = &mut received.response;
    if let AppBody::Whole(body) = &mut response.body {
        by.application_response(&mut response.status, &mut response.headers, body);
    }
    received
}

impl Caller {
    pub(crate) fn new(parts: CallerParts) -> Self {
        let provided = parts.app.determinism.as_ref();
        let provided = provided.filter(|_| parts.inputs.may_have_timers());
        let timers = provided.map_or_default(|it| AppTimers::of(&it.page));
        let client = Arc::new(parts.client.with_timers(timers));
        let instances = Arc::new(parts.instances);
        Self {
            prober: Prober::new(
                Arc::clone(&client),
                Arc::clone(&instances),
                &parts.app,
                &parts.inputs,
                parts.responder.rules().has(Feature::ListeningProbe),
            ),
            app: parts.app,
            client,
            instances,
            inputs: parts.inputs,
            blobs: parts.blobs,
            observer: parts.observer,
            late_timeout: parts.late_timeout,
            announced: None,
            late: None,
            last_sent: SystemTime::now(),
            dropped: None,
            has_failed_on_reuse: false,
            unanswered: Vec::new(),
            unreadable: None,
            serving: ServingRecord::default(),
            failed_writes: Vec::new(),
            drifts: Drifts::default(),
            reader_paths: None,
            is_reader: false,
            marks: OutputMarks::of_app(),
            outcalls: None,
        }
    }

    /// The caller of one of this app's readers.
    pub(crate) fn reader(&self, reader: &Reader) -> Result<Self, SidecarError> {
        let mut app = self.app.clone();
        app.address.clone_from(&reader.address);
        if let (Some(provided), Some(page)) = (&mut app.determinism, &reader.page) {
            provided.page.clone_from(page);
        }
        let mut caller = Self::new(CallerParts {
            client: self.client.towards(app.address.clone(), app.timeout),
            instances: Instances::supervised(std::path::PathBuf::new()),
            inputs: self.inputs.of_reader(&app)?,
            responder: self.client.rules_at(Sequence(0)).responder.clone(),
            blobs: Arc::clone(&self.blobs),
            observer: Box::new(|_| {}),
            late_timeout: self.late_timeout,
            app,
        });
        caller.prober.await_loading();
        caller.is_reader = true;
        caller.marks = self.marks.of_reader(&reader.control);
        Ok(caller)
    }

    /// Lets a reader find at its next start what the main process found at its last.
    pub(crate) fn start_like(&mut self, main: &Self, is_separate: bool) -> io::Result<()> {
        self.inputs.start_like(&main.inputs, &self.app, is_separate)
    }

    /// Whether the calls of this batch have [`Feature::SeparateReaders`].
    pub(crate) fn separates_readers(&self, batch: Sequence) -> bool {
        let rules = self.client.rules_at(batch);
        self.reader_paths.is_some() && rules.responder.rules().has(Feature::SeparateReaders)
    }

    /// What this reader has reached since its last start.
    pub(crate) fn reach(&self) -> Reach {
        (self.app.determinism.as_ref()).map_or(Reach::Unwatched, |it| Reach::of(&it.page))
    }

    /// When the last call was sent.
    pub(crate) const fn last_sent(&self) -> SystemTime {
        self.last_sent
    }

    pub(crate) fn leave_to_readers(&mut self, paths: ReaderPaths) {
        self.reader_paths = Some(paths);
        self.prober.await_loading();
    }

    pub(crate) fn is_for_reader(&self, item: &ExecutionItem) -> bool {
        (self.reader_paths.as_ref()).is_some_and(|it| is_for_reader(it, item))
    }

    pub(crate) const fn kind(&self) -> StateKind {
        self.app.state.kind
    }

    pub(crate) fn snapshot_path(&self) -> Option<&str> {
        self.app.state.snapshot_path.as_deref()
    }

    pub(crate) fn client(&self) -> &AppClient {
        &self.client
    }

    pub(crate) fn instances(&self) -> &Instances {
        &self.instances
    }

    pub(crate) fn shared_instances(&self) -> Arc<Instances> {
        Arc::clone(&self.instances)
    }

    pub(crate) const fn inputs(&mut self) -> &mut Inputs {
        &mut self.inputs
    }

    pub(crate) const fn page(&self) -> Option<&Page> {
        self.inputs.page()
    }

    pub(crate) const fn outcalls(&mut self) -> &mut Option<Outcalls> {
        &mut self.outcalls
    }

    /// Gives the app upstreams.
    pub(crate) fn set_outcalls(&mut self, outcalls: Outcalls) {
        self.client.timers().follow_outcalls(outcalls.watch());
        self.outcalls = Some(outcalls);
    }

    /// Which writes the files of a `Directory` app contain.
    pub(crate) const fn serving(&mut self) -> &mut ServingRecord {
        &mut self.serving
    }

    pub(crate) const fn prober(&self) -> &Prober {
        &self.prober
    }

    /// The HTTP rules under which a request was ordered.
    pub(crate) fn rules(&self, place: Place) -> Arc<HttpRules> {
        self.client.rules_at(place.sequence)
    }

    pub(crate) const fn timeout(&self) -> Duration {
        self.app.timeout
    }

    pub(crate) const fn late_timeout(&self) -> Duration {
        self.late_timeout
    }

    /// Whether the running app has agreed timing.
    pub(crate) fn has_watcher(&self) -> bool {
        let provided = self.app.determinism.as_ref();
        provided.is_some_and(|it| has_watcher(&it.page))
    }

    /// Lets the app finish the last call, and with agreed timing all that this or its start has begun.
    /// This must come before its time and randomness change.
    pub(crate) async fn wait_until_idle(&self) {
        let why = match self.idleness().await {
            Idleness::Idle => return,
            Idleness::Busy => {
                "it was not idle within `app.timeout`; turn off its polling, or raise the timeout"
            }
            Idleness::Unknown => {
                "its process `byz-idle` has ended; restart the app, if that still runs"
            }
        };
        tracing::warn!("the app's next response may differ in spite of agreed timing: {why}");
    }

    /// Like `wait_until_idle`, but the next call may get the same connection.
    pub(crate) async fn finish_call(&self) {
        if self.has_watcher() {
            self.wait_until_idle().await;
        }
        self.client.wait_until_closed().await;
    }

    /// Waits for the app to become idle, and logs no warning if it does not.
    pub(crate) async fn idleness(&self) -> Idleness {
        self.client.close_kept();
        self.client.wait_until_closed().await;
        match &self.app.determinism {
            Some(provided) => wait_until_idle(&provided.page, self.app.timeout).await,
            None => Idleness::Idle,
        }
    }

    /// Says what the app's next output belongs to.
    pub(crate) fn mark(&self, work: Work<'_>) {
        self.marks.mark(work);
    }

    /// Says that it belongs to no request, once the app has finished the last call.
    pub(crate) async fn mark_other_work(&self) {
        if self.marks.are_wanted() && self.late.is_none() {
            self.client.wait_until_closed().await;
            self.mark(Work::Other);
        }
    }

    /// Does all that precedes SIGTERM at a restart point. Returns false if the app's timers could not be
    /// fired, so that its files may lack a save.
    pub(crate) async fn prepare_stop(&mut self, point: RestartPoint) -> bool {
        self.wait_until_idle().await;
        self.mark(Work::Other);
        self.client.close_all();
        let (moment, occasion) = (self.inputs.stop_at(point), self.inputs.occasion());
        let is_agreed = self.inputs.agenda().is_agreed();
        let app = (&*self.client, &mut self.inputs);
        let is_prepared = !is_agreed
            || (timers::fire(app, (&moment, occasion), Step::Stop, self.app.timeout).await).is_ok();
        if !is_prepared {
            tracing::warn!(
                "the app cannot stop in order: {}",
                CallFailure::WithoutTimers
            );
        }
        self.inputs.interrupt(&moment);
        is_prepared
    }

    /// Sets the time and randomness of the next call.
    pub(crate) fn announce(&mut self, moment: Moment, occasion: Occasion) {
        self.announced = Some((moment, occasion));
    }

    /// Fires the timers that are due at a moment without a call. The next call meets any failure again.
    pub(crate) async fn pass_to(&mut self, moment: &Moment, occasion: Occasion) {
        let agenda = self.inputs.agenda();
        let _ = self.fire_timers(agenda, moment, occasion).await;
    }

    async fn fire_timers(
        &mut self,
        agenda: Agenda,
        moment: &Moment,
        occasion: Occasion,
    ) -> Result<(), CallFailure> {
        self.client.note_timers(agenda.is_agreed());
        if !agenda.is_agreed() || agenda.stepped() >= moment.millis() {
            return Ok(());
        }
        let step = if self.has_watcher() {
            Step::TimedCall
        } else {
            Step::Call
        };
        let app = (&*self.client, &mut self.inputs);
        Box::pin(timers::fire(
            app,
            (moment, occasion),
            step,
            self.app.timeout,
        ))
        .await
    }

    /// Whether the agenda is that of an app which has just replaced `instance`. Its clock must not pass the
    /// calls that it still lacks.
    fn has_successor(&self, agenda: Agenda, instance: &Instance) -> bool {
        let is_new = agenda.is_agreed() && agenda.stepped() == 0;
        is_new && !Callee::new(&self.instances, instance).is_current()
    }

    /// Fires the timers that preceded a call which a replay omits.
    pub(crate) async fn omit(&mut self, call: OrderedCall<'_>, to: &Instance, occasion: Occasion) {
        let agenda = self.inputs.agenda();
        let has_timers = agenda.is_agreed() && !self.has_successor(agenda, to);
        let (item, rules) = (call.item, self.rules(call.item.place));
        let is_admitted = || rules.responder.admit(item.place, &item.request).is_ok();
        if has_timers && !self.is_for_reader(item) && is_admitted() {
            self.wait_until_idle().await;
            let stamp = Stamp::of_call(call.batch, item.place, call.ordinal);
            self.pass_to(&stamp.moment(&self.inputs), occasion).await;
        }
    }

    /// Returns the request of the next call, and sets the app's time and randomness for it.
    pub(crate) fn begin(
        &mut self,
        execution: &Execution,
        item: &ExecutionItem,
        ordinal: u64,
        occasion: Occasion,
    ) -> io::Result<Option<Outgoing>> {
        let request = self.request(execution, item, ordinal)?;
        let stamp = Stamp::of_call(execution, item.place, ordinal);
        self.announce(stamp.moment(&self.inputs), occasion);
        // A reader's calls count as replays only so that its connections are blocked.
        let shown = if self.is_reader {
            Occasion::New
        } else {
            occasion
        };
        self.mark(Work::Call(item.place, shown));
        Ok(request)
    }

    /// Like `begin`, for an idle app. It waits some time for an unreadable body to be fetched
    /// again: without that call the app's state would be wrong.
    pub(crate) async fn begin_when_readable(
        &mut self,
        OrderedCall {
            batch,
            item,
            ordinal,
        }: OrderedCall<'_>,
        occasion: Occasion,
        health: &Health,
    ) -> io::Result<Option<Outgoing>> {
        self.wait_until_idle().await;
        let deadline = Instant::now() + BODY_WAIT;
        loop {
            let error = match self.begin(batch, item, ordinal, occasion) {
                Ok(request) => return Ok(request),
                Err(error) => error,
            };
            if self.unreadable.replace(ordinal) != Some(ordinal) {
                tracing::error!(%error, "cannot read the body of a request; check the disk");
            }
            let request = RequestPosition::new(item.place.sequence.0, item.place.index);
            let waiting = Detail::from(Cause::AwaitsBody { request });
            health.rebuilding(
                waiting.within(|it| format!("{it}, because it cannot be read here: {error}.")),
            );
            if Instant::now() >= deadline {
                return Err(error);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// The request of a call. The responses to the next calls are read under its rules.
    pub(crate) fn request(
        &self,
        execution: &Execution,
        item: &ExecutionItem,
        ordinal: u64,
    ) -> io::Result<Option<Outgoing>> {
        let rules = self.client.use_rules_at(item.place.sequence);
        let outcalls = self.outcalls.as_ref();
        let attempt = outcalls.map(|it| Box::new(it.attempt(execution, item, Arc::clone(&rules))));
        let (request, host, rules) = (&item.request, &rules.host, rules.responder.rules());
        let stamp = Stamp::of_call(execution, item.place, ordinal);
        let Some(head) = stamp.request(&self.inputs, rules, host, request, ()) else {
            return Ok(None);
        };
        let (head, ()) = head.into_parts();
        let body = match &request.body {
            Body::Inline(bytes) => bytes.clone(),
            Body::Blob(blob) if blob.length <= buffered_bytes(rules.max_body_bytes()) as u64 => {
                self.blobs.read_for_call(blob)?
            }
            Body::Blob(blob) => {
                let request = http::Request::from_parts(head, self.blobs.reader(blob)?);
                return Ok(Some(Outgoing {
                    attempt,
                    ..Outgoing::streamed(request)
                }));
            }
        };
        let request = http::Request::from_parts(head, body);
        let mut outgoing = Outgoing::in_memory(request);
        outgoing.turn = self.turn(execution, item, ordinal);
        outgoing.attempt = attempt;
        Ok(Some(outgoing))
    }

    /// The call's position in its batch, if it may share a connection. A read that could run beside
    /// others may not, whether it does or not: replays and audits must give it the same connection.
    fn turn(&self, batch: &Execution, item: &ExecutionItem, number: u64) -> Option<Turn> {
        let is_apart = self.can_overlap_reads() && is_safe(&item.request.method);
        (!is_apart && self.client.reuse().applies_to(number)).then(|| {
            let later = (batch.items).partition_point(|it| it.place.index <= item.place.index);
            let next = batch.items[later..].iter().find(|it| ordinal(it).is_some());
            Turn {
                ordinal: number,
                place: item.place,
                is_followed: next.is_some_and(|it| !self.is_for_reader(it)),
                has_body: item.request.body.length() > 0,
            }
        })
    }

    /// Fires the due timers, and sends a call. One that exceeds `app.timeout` continues as the late call.
    pub(crate) async fn call(
        &mut self,
        mut request: Outgoing,
        instance: &Instance,
        ordinal: u64,
    ) -> CallResult {
        let agenda = self.inputs.agenda();
        if self.has_successor(agenda, instance) {
            return Err(CallFailure::InstanceChanged);
        }
        // The outcalls of a late call must not meet the next request.
        let is_calling = request.attempt.as_ref().is_some_and(|it| it.is_calling());
        let harmless = self.kind() == StateKind::None || is_safe(request.method().as_str());
        let (harmless, is_rebuilt) = (harmless && !is_calling, self.kind().is_replayed());
        self.last_sent = SystemTime::now();
        if harmless {
            self.serving.begin_read(ordinal);
        } else {
            self.serving.begin(ordinal);
        }
        let (moment, occasion) = self.announced.take().expect("each call is announced");
        self.fire_timers(agenda, &moment, occasion).await?;
        self.inputs.enter(&moment, occasion);
        let (client, instances) = (Arc::clone(&self.client), Arc::clone(&self.instances));
        let (sent_to, late_timeout) = (instance.clone(), self.late_timeout);
        let call = CallProgress::new(&self.blobs, self.is_reader);
        let progress = call.progress.clone();
        let exchange = async move {
            let (attempt, callee) = (request.attempt.take(), Callee::new(&instances, &sent_to));
            let exchange = pin!(client.call(request, callee, call, late_timeout));
            match attempt {
                Some(attempt) => Box::pin(attempt.during(exchange, is_rebuilt)).await,
                None => exchange.await,
            }
        };
        let mut exchange = Box::pin(exchange);
        let could_reuse = self.client.reuses();
        let started = Instant::now();
        let result = progress.within(self.app.timeout, &mut exchange).await;
        if matches!(result, Ok(Ok(_) | Err(CallFailure::Cut(_)))) {
            self.serving.finish(ordinal);
        }
        self.inputs.leave();
        let drift = self.page().and_then(|it| it.drift().ok()?);
        self.drifts.set(ordinal, drift.or(Drift::of_timers(agenda)));
        self.has_failed_on_reuse = could_reuse && !self.client.reuses();
        (self.observer)(started.elapsed());
        result.unwrap_or_else(|_| {
            self.late = Some(LateCall {
                instance: instance.clone(),
                ordinal,
                harmless,
                since: started,
                result: tokio::spawn(exchange),
            });
            Err(CallFailure::Late)
        })
    }

    /// Why the response to a recent call may depend on this machine.
    pub(crate) fn drift_of(&self, ordinal: u64) -> Option<Drift> {
        self.drifts.find(|it| it == ordinal)
    }

    /// Whether the last call failed on a reused connection. No later call gets such a connection.
    pub(crate) const fn has_failed_on_reuse(&self) -> bool {
        self.has_failed_on_reuse
    }

    /// Whether `concurrentReads` can apply. Durable apps store the ordinal of every call, so they get one
    /// at a time.
    fn can_overlap_reads(&self) -> bool {
        self.kind() != StateKind::Durable && !self.inputs.are_provided()
    }

    /// How many items at the front may run at once: reads, if the app declares that they change nothing.
    pub(crate) fn concurrent(&self, items: &[ExecutionItem]) -> usize {
        if !self.app.concurrent_reads || !self.can_overlap_reads() {
            return 1;
        }
        let safe = |item: &&ExecutionItem| {
            let request = &item.request;
            let called = ordinal(item).is_some() && is_safe(&request.method);
            called
                && !self.is_for_reader(item)
                && self
                    .rules(item.place)
                    .responder
                    .admit(item.place, request)
                    .is_ok()
        };
        items.iter().take(CONCURRENT_READS).take_while(safe).count()
    }

    /// Sends reads at once. A result is `None` if its call could not be made.
    pub(crate) async fn call_together(
        &self,
        execution: &Execution,
        items: &[ExecutionItem],
        instance: &Instance,
        occasion: Occasion,
    ) -> Vec<Option<CallResult>> {
        self.client.wait_until_closed().await;
        self.mark(Work::Concurrent(items, occasion));
        let started = Instant::now();
        let mut calls = JoinSet::new();
        for (position, item) in items.iter().enumerate() {
            let request = ordinal(item).and_then(|it| self.request(execution, item, it).ok()?);
            let Some(request) = request else { continue };
            let (client, instances) = (Arc::clone(&self.client), Arc::clone(&self.instances));
            let (instance, limit) = (instance.clone(), self.app.timeout);
            let progress = CallProgress::new(&self.blobs, items.len() > 1);
            let call = async move {
                let callee = Callee::new(&instances, &instance);
                client.call(request, callee, progress, limit).await
            };
            calls.spawn(async move { (position, call.await) });
        }
        let mut results: Vec<_> = items.iter().map(|_| None).collect();
        while let Some(done) = calls.join_next().await {
            if let Ok((position, result)) = done {
                results[position] = Some(result);
            }
        }
        (self.observer)(started.elapsed());
        results
    }

    /// The answer to a call that the app has finished.
    pub(crate) fn answer(
        &mut self,
        item: &ExecutionItem,
        base: &RequestBase,
        ordinal: u64,
        result: CallResult,
    ) -> Result<Answer, CallFailure> {
        let rules = self.rules(item.place);
        let (place, request, responder) = (item.place, &item.request, &rules.responder);
        let dropped = matches!(result, Err(CallFailure::Dropped));
        if let Err(
            failure @ (CallFailure::Unreadable(_) | CallFailure::Dropped | CallFailure::Cut(_)),
        ) = &result
        {
            let (request, call) = (position(item), summary(item));
            tracing::warn!(%request, call, %failure, "the app gave no usable response");
        }
        let answer = match result {
            Ok(response) => responder.answer_admitted(place, request, base, response),
            Err(CallFailure::Unreadable(_)) => responder.unreadable(place, request),
            Err(CallFailure::Dropped) => responder.dropped(place, request),
            Err(CallFailure::EventStream) => responder.event_stream(place, request),
            Err(failure) if failure.is_lost_answer() => {
                self.dropped = None;
                self.unanswered.clear();
                return Err(failure);
            }
            Err(failure) => return Err(failure),
        };
        let has_failed = || leaf(&answer).is_some_and(|leaf| leaf.status >= 500);
        if self.kind() == StateKind::Directory && !is_safe(&request.method) && has_failed() {
            self.failed_writes.push((place.sequence, ordinal));
        }
        self.dropped = dropped.then_some(ordinal);
        self.unanswered.clear();
        Ok(answer)
    }

    /// Whether the app dropped the connection of this call, and has responded to none since.
    pub(crate) fn has_dropped(&self, ordinal: u64) -> bool {
        self.dropped == Some(ordinal)
    }

    pub(crate) const fn failed_writes(&mut self) -> &mut Vec<(Sequence, u64)> {
        &mut self.failed_writes
    }

    pub(crate) const fn take_dropped(&mut self) -> Option<u64> {
        self.dropped.take()
    }

    pub(crate) const fn has_late_call(&self) -> bool {
        self.late.is_some()
    }

    /// The instance that has the late call, and the calls that may block it: the unanswered reads
    /// before that call, and the call itself.
    pub(crate) fn blocking_calls(&self) -> Option<(Instance, Vec<u64>)> {
        let late = self.late.as_ref()?;
        let calls = self.unanswered.iter().copied().chain([late.ordinal]);
        Some((late.instance.clone(), calls.collect()))
    }

    /// Whether the app still works on a late call that may change its state.
    pub(crate) fn has_unfinished_write(&self) -> bool {
        let is_unfinished = |it: &LateCall| !it.harmless && !it.result.is_finished();
        self.late.as_ref().is_some_and(is_unfinished)
    }

    /// Forgets the calls that may block an instance which is given up.
    pub(crate) fn forget_blocking_calls(&mut self) {
        self.unanswered.clear();
        self.cancel_late_call();
    }

    pub(crate) fn cancel_late_call(&mut self) {
        self.late = None;
    }

    /// Whether the app still works on a late call that must be waited for.
    pub(crate) async fn is_busy(&self) -> bool {
        match &self.late {
            Some(late) if !late.result.is_finished() => {
                !late.harmless
                    || (late.since.elapsed() < self.hang_limit() && !self.prober.is_free().await)
            }
            _ => false,
        }
    }

    /// Waits for the late call, if there is one. One that changes nothing is dropped as soon as the
    /// app is free: it may be an endless stream.
    pub(crate) async fn finish_late_call(&mut self) -> Option<LateResult> {
        let mut late = self.late.take()?;
        let mut result = tokio::select! {
            biased;
            result = &mut late.result => result.unwrap_or(Err(CallFailure::TimedOut)),
            failure = self.after_timeout(late.since), if late.harmless => Err(failure),
        };
        let mut abandoned = Vec::new();
        match result {
            Err(CallFailure::Late) if self.unanswered.len() + 1 < MAX_UNANSWERED => {
                self.unanswered.push(late.ordinal);
                // Without HTTP probes it may still finish. Its effect on the app's random numbers
                // or state must then occur in a replay too.
                abandoned.extend(self.prober.uses_http().then_some(late.ordinal));
            }
            Err(CallFailure::Late | CallFailure::TimedOut | CallFailure::Hung) => {
                result = Err(CallFailure::Hung);
                abandoned = std::mem::take(&mut self.unanswered);
                // A write may only have waited for a lock that one of those reads holds.
                if late.harmless || abandoned.is_empty() {
                    abandoned.push(late.ordinal);
                }
            }
            _ => self.unanswered.clear(),
        }
        Some(LateResult {
            instance: late.instance.clone(),
            ordinal: late.ordinal,
            result,
            abandoned,
        })
    }

    /// What became of a harmless call, sent at `since`, that exceeded `app.timeout`: it is only
    /// late if the app becomes free in time.
    pub(crate) async fn after_timeout(&self, since: Instant) -> CallFailure {
        while !self.prober.is_free().await {
            if since.elapsed() >= self.hang_limit() {
                return CallFailure::Hung;
            }
            tokio::time::sleep(PAUSE).await;
        }
        CallFailure::Late
    }

    /// How long a harmless call may block the app.
    fn hang_limit(&self) -> Duration {
        let limit = self.app.timeout.saturating_mul(HANG_TIMEOUTS);
        limit.max(MIN_HANG_LIMIT).min(self.late_timeout)
    }
}
