//! A problem: something that would give clients an error or a wrong response, with the advice for
//! it.

use std::fmt;

use byzantine_base::telemetry::status::Differs;
use byzantine_determinism::Drift;
use byzantine_host::app::options::StateOption;
use byzantine_status::{ORDER_ADVICE, ORDER_SOURCE};
use http::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};

use super::response::Outcome;
use crate::local::exchange::Exchange;
use crate::service::outbound_advice::IF_BLOCKED;

/// The kinds of problems. Their names are part of the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    /// Two instances respond differently.
    Difference,
    /// A restarted instance responds differently to the same requests.
    Restart,
    /// The app loses something at a restart point.
    RestartPoint,
    /// The response depends on the pause before the request.
    WorkAfterResponse,
    /// The response depends on an idle period before the request.
    Timer,
    /// Two instances respond differently after their agreed timers have fired.
    AgreedTimer,
    /// Two instances respond differently to the requests of one batch.
    ConcurrentClients,
    /// The response has another status than the recorded client got.
    RecordedStatus,
    /// A request to an unordered path affects the ordered ones.
    UnorderedPath,
    /// The app listens before it can serve.
    WarmUp,
    /// The app is declared crash-safe, and is not.
    CrashSafety,
    /// A reader keeps its response from before a write.
    StaleReader,
    /// Two readers that have served other requests respond differently.
    ReaderHistory,
    /// A request that would run on a reader changes a file.
    ReadWrites,
    ReaderStart,
    /// The app responds otherwise with readers than without them.
    WithReaders,
    /// Readers were asked for, and the requests cannot show that they work.
    ReadersUntested,
    /// The app needs a direct connection, which a service refuses.
    DirectCall,
    /// Neither the preloaded library nor the launcher reaches the app, so a service refuses it.
    Unreached,
    /// The app calls an upstream outside a write.
    MisplacedOutcall,
    /// The app calls an upstream while it starts.
    StartUpOutcall,
    /// A write calls an upstream, and is not at one of `spec.outbound.paths`.
    OutcallPath,
    OverlappingOutcalls,
    /// The app opens a database outside its project for writing.
    SharedDatabase,
    /// The time limit ended the examination.
    Unfinished,
    RefusedRequest,
    RejectedHost,
    EventStream,
    DroppedConnection,
    NoResponse,
    OnlyHttp2,
}

/// A problem, and the request that showed it.
#[derive(Debug, Clone)]
pub(super) struct Problem {
    pub(super) kind: Kind,
    pub(super) request: String,
    differs: Differs,
    pub(super) message: String,
    pub(super) advice: String,
    /// The machine-dependent behavior that the preloaded library saw, which is a likely cause.
    pub(super) drift: Option<Drift>,
}

impl Problem {
    /// A place where two responses differ. `kind` says which two executions were compared.
    pub(super) fn difference(kind: Kind, exchange: &Exchange, differs: Differs) -> Self {
        let ([first, second], advice) = sides(kind, &differs);
        let (place, Differs { ours, theirs, .. }) = (differs.place(), &differs);
        let message = format!("{place} is {ours} {first} and {theirs} {second}");
        let mut problem = Self::new(kind, exchange, differs, message, advice);
        if kind == Kind::RestartPoint && problem.has_grown() {
            problem.advice = format!("{EARLY_TIMERS}. Otherwise, {advice}");
        }
        problem
    }

    /// Whether the values are numbers, of which the second is greater.
    fn has_grown(&self) -> bool {
        let number = |it: &str| it.trim_matches('`').parse::<f64>().ok();
        let both = number(&self.differs.ours).zip(number(&self.differs.theirs));
        both.is_some_and(|(first, second)| first < second)
    }

    /// A `place` where the outcalls of two executions differ. The values are omitted, because they
    /// may be secrets.
    pub(super) fn other_outcall(kind: Kind, exchange: &Exchange, place: String) -> Self {
        let ([first, second], _) = sides(kind, &statuses(Default::default()));
        let message = format!("{place} is not the same {first} and {second}");
        let differs = Differs {
            part: place,
            ..statuses(["a value", "another"].map(str::to_owned))
        };
        Self::new(kind, exchange, differs, message, SAME_OUTCALLS)
    }

    /// Two outcomes with other statuses, or of which only one is a response.
    pub(super) fn other_outcome(kind: Kind, exchange: &Exchange, outcomes: [&Outcome; 2]) -> Self {
        Self::difference(
            kind,
            exchange,
            statuses(outcomes.map(|it| it.label().to_owned())),
        )
    }

    /// The first of two outcomes that is not a complete response, if there is one.
    pub(super) fn failure(exchange: &Exchange, outcomes: [&Outcome; 2]) -> Option<Self> {
        let (kind, message, advice) = outcomes.into_iter().find_map(explain)?;
        let differs = statuses(outcomes.map(ToString::to_string));
        Some(Self::new(kind, exchange, differs, message, advice))
    }

    pub(super) fn rejected_host(
        exchange: &Exchange,
        status: StatusCode,
        message: String,
        advice: &str,
    ) -> Self {
        let status = status.to_string();
        let differs = statuses([status.clone(), status]);
        Self::new(Kind::RejectedHost, exchange, differs, message, advice)
    }

    /// The app did not start after a restart point, so `exchange` would wait forever.
    pub(super) fn failed_start(exchange: &Exchange, error: &str) -> Self {
        let cause = cause(error);
        let message = format!("the app does not start again after a restart point: {cause}");
        Self::without_values(Kind::RestartPoint, exchange, message, START_AGAIN)
    }

    /// The app did not start without `addresses`, so `exchange` would wait forever.
    pub(super) fn blocked_start(exchange: &Exchange, addresses: &str) -> Self {
        let message = format!("the app does not start when it cannot connect to {addresses}");
        Self::without_values(Kind::Restart, exchange, message, IF_BLOCKED)
    }

    pub(super) fn recorded_status(exchange: &Exchange, recorded: u16, status: u16) -> Self {
        let message = format!("the recorded client got {recorded}, but a replay gives {status}");
        Self {
            differs: statuses([recorded, status].map(|it| it.to_string())),
            ..Self::without_values(Kind::RecordedStatus, exchange, message, AS_RECORDED)
        }
    }

    pub(super) fn warm_up(exchange: &Exchange, status: u16) -> Self {
        let message = format!("the app responds with {status} for a while after it listens");
        let differs = statuses([status.to_string(), "another".to_owned()]);
        Self::new(Kind::WarmUp, exchange, differs, message, WAIT_FOR_HEALTH)
    }

    pub(super) fn unordered_draw(exchange: &Exchange) -> Self {
        let message = "the app draws random numbers for this unordered request".to_owned();
        Self::without_values(Kind::UnorderedPath, exchange, message, NO_EFFECTS)
    }

    pub(super) fn not_crash_safe(exchange: &Exchange) -> Self {
        let message = "after SIGKILL the app does not start, or has lost something".to_owned();
        let advice = "remove --crash-safe, and make the app exit cleanly on SIGTERM";
        Self::without_values(Kind::CrashSafety, exchange, message, advice)
    }

    pub(super) fn unfinished(exchange: &Exchange, step: &str) -> Self {
        let message = format!("the doctor reached its time limit while {step}");
        let advice = "raise --time-limit, or send fewer or faster requests";
        Self::without_values(Kind::Unfinished, exchange, message, advice)
    }

    /// A problem that is not a difference between two values.
    pub(super) fn without_values(
        kind: Kind,
        exchange: &Exchange,
        message: String,
        advice: &str,
    ) -> Self {
        let differs = statuses(["a response", "none"].map(str::to_owned));
        Self::new(kind, exchange, differs, message, advice)
    }

    fn new(kind: Kind, sent: &Exchange, differs: Differs, message: String, advice: &str) -> Self {
        Self {
            kind,
            request: sent.to_string(),
            differs,
            message,
            advice: advice.to_owned(),
            drift: None,
        }
    }

    /// Adds the circumstances to the message.
    pub(super) fn remark(&mut self, text: &str) {
        self.message = format!("{} ({text})", self.message);
    }

    /// Replaces advice that assumes a replay, for an app that gets none.
    pub(super) fn adapt_to(&mut self, state: StateOption) {
        let advice = match (self.kind, state) {
            (Kind::Restart, StateOption::None) => STATELESS,
            (Kind::Restart, StateOption::Durable) => DURABLE,
            _ => return,
        };
        advice.clone_into(&mut self.advice);
    }

    /// Returns true if the problem is a difference between two complete responses.
    pub(super) fn is_difference(&self) -> bool {
        matches!(
            self.kind,
            Kind::Difference
                | Kind::Restart
                | Kind::RestartPoint
                | Kind::Timer
                | Kind::AgreedTimer
                | Kind::ConcurrentClients
                | Kind::UnorderedPath
                | Kind::WorkAfterResponse
        )
    }

    /// Returns true if both problems name the same place, whatever the values are. Byte ranges move
    /// from round to round, so all ranges in one content count as one place.
    fn is_same(&self, other: &Self) -> bool {
        let are_ranges = self.is_byte_range() && other.is_byte_range();
        self.request == other.request
            && self.is_difference() == other.is_difference()
            && (are_ranges || self.differs.place() == other.differs.place())
    }

    /// As [`Problem::is_same`], but all entries of a JSON array count as one place.
    pub(super) fn is_alike(&self, other: &Self) -> bool {
        let members = |problem: &Self| {
            let steps = problem.differs.pointer.as_ref()?.split('/');
            let named = steps.map(|step| step.trim_matches(|it: char| it.is_ascii_digit()));
            Some(named.collect::<Vec<_>>().join("/"))
        };
        let is_same_member = members(self).is_some() && members(self) == members(other);
        self.is_same(other) || self.request == other.request && is_same_member
    }

    pub(super) fn is_status(&self) -> bool {
        self.differs.part == "status"
    }

    /// The name of the header field that differs.
    pub(super) fn header(&self) -> Option<&str> {
        self.differs.name.as_deref()
    }

    fn is_byte_range(&self) -> bool {
        let pointer = self.differs.pointer.as_ref();
        pointer.is_some_and(|pointer| pointer.starts_with("bytes "))
    }

    /// Notes that only the order of the response's parts differs. Replaces the advice unless the
    /// kind already implies a cause.
    pub(super) fn blame_order(&mut self) {
        self.remark("only the order of the response's parts differs");
        if matches!(self.kind, Kind::Difference | Kind::Restart) {
            self.advice = format!("{ORDER_SOURCE}: {ORDER_ADVICE}");
        }
    }

    /// Attributes the problem to a restart point that followed a login.
    pub(super) fn blame_lost_login(&mut self) {
        if self.has_grown() {
            return;
        }
        self.kind = Kind::RestartPoint;
        LOST_LOGIN.clone_into(&mut self.advice);
        self.remark("the restart point came after a login");
    }

    /// Whether two values that look random differ between instances, or in a replay.
    pub(super) fn is_random(&self) -> bool {
        matches!(self.kind, Kind::Difference | Kind::Restart) && self.has_random_values()
    }

    pub(super) fn has_random_values(&self) -> bool {
        let values = [&self.differs.ours, &self.differs.theirs].map(|it| plain(it));
        values.into_iter().all(|it| is_random(it) && !is_time(it))
    }

    /// The place and the request, as in `/id of POST /orders`.
    pub(super) fn place(&self) -> String {
        format!("{} of {}", self.differs.place(), self.request)
    }

    pub(super) fn to_json(&self) -> Value {
        let differs = &self.differs;
        json!({
            "request": self.request, "where": differs.place(), "pointer": differs.pointer,
            "header": differs.name, "first": differs.ours, "second": differs.theirs,
            "advice": self.advice, "kind": self.kind, "message": self.message,
        })
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Unfinished
            | Kind::CrashSafety
            | Kind::ReaderStart
            | Kind::SharedDatabase
            | Kind::ReadersUntested
            | Kind::StartUpOutcall => formatter.write_str(&self.message),
            _ => write!(formatter, "{}: {}", self.request, self.message),
        }
    }
}

const AFTER_RESTART: &str = "a restarted replica gets all requests again and must give the same \
    responses: keep all state in memory or under the working directory, which is reset, and keep \
    the process id and the time since start-up out of responses";

const EARLY_TIMERS: &str = "if a timer counts this number, read the clock instead, because a restart \
    point fires the timers of the next 2 s early";

const LOST_LOGIN: &str = "each restart point would log all clients out, because the app makes a \
    secret as it starts or keeps sessions in memory: make it keep them in a file (look for an \
    option such as a secret file), or use --state memory";

const LOST_STATE: &str = "a restart point keeps only the app's files: make it write all state to \
    them, at the latest on SIGTERM, and read them as it starts; or use --state memory";

const START_AGAIN: &str = "the command must also work on the files of an earlier run: run a setup \
    step only if its result is missing, and remove stale lock files; or use --state memory";

const STATELESS: &str = "a stateless app gets no earlier request again, so no response may depend \
    on one: use --state memory or directory";

const DURABLE: &str = "a durable app gets no request again that it has stored: write all state to \
    its files before it responds, or use --state memory";

const ONE_BATCH: &str = "the requests of concurrent clients follow each other without a pause, and \
    are at most a millisecond apart on the agreed clock: finish all work before the response, and do \
    not wait for the clock to advance";

const NO_EFFECTS: &str = "only one replica gets such a request and no replay repeats it, so any \
    client could keep all replicas from restarting: make its handler draw no random numbers and \
    change nothing, serve it from another program, or remove the path from unorderedPaths";

const AS_RECORDED: &str = "a replay has the recorded times and another speed, so the app follows a \
    timer or a clock that is not the agreed one: make it check expiries against the wall clock as a \
    request arrives, as with signed tokens. Unless it is written in Go, --agreed-timing covers its \
    monotonic clock too. Record again after any change to the app or the options";

const WAIT_FOR_HEALTH: &str = "a replica would certify these errors, and no replay would repeat \
    them: add --health-path, here and in `byz run`, with a path that returns 2xx only once the app \
    is ready";

const NO_CACHE: &str = "a reader never sees a write, so what it keeps in memory or in temporary \
    files gets stale, and is certified: read the data for each request, and turn off caches such as \
    functools.cache and Django's LocMemCache and FileBasedCache. Or exclude the path with \
    --read-only-path '!PATH', here and in `byz run`";

const NO_HISTORY: &str = "replicas give a read to any of their readers, so it must not depend on \
    earlier reads: use no counter or cache in memory, and no random numbers that are drawn in \
    advance, as by Math.random and randomUUID (randomBytes works). Or exclude the path with \
    --read-only-path '!PATH', here and in `byz run`";

const ONLY_FILES: &str = "a reader shares only files with the main process, and can neither write \
    them nor connect to other services: keep all state in files, and open them read-only";

const SAME_OUTCALLS: &str = "the relay sends an outcall only if a quorum asks for the same bytes, and \
    a replay must ask for them again: make it depend only on the requests, not on a process id, a \
    port or a measured duration, and start one worker process";

/// The advice for work that no request causes.
pub(super) const NO_TIMERS: &str = "this app's timers fire at other moments on each replica, and a \
    replay does not wait for them: turn off the app's scheduler, and let a request run the job, with \
    --schedule in `byz run` or spec.schedules in a manifest. Timers are agreed only in Node.js, \
    CPython and the JVM, with Memory or Directory state";

/// The advice for an agreed timer whose work differs.
const SAME_JOBS: &str = "a timer's work must be as deterministic as a handler's: let it depend only \
    on the app's state, the clock and random numbers, and run one job at a time";

/// The advice for work that continues after the response.
pub(super) const FINISH_FIRST: &str = "finish the work before sending the response: background \
    tasks (such as FastAPI's BackgroundTasks) and timers race with the next request, and a replay \
    after a restart does not wait for them; --agreed-timing waits for such work, unless it sleeps for \
    more than 5 ms";

/// An error in one line, without its next step.
pub(super) fn cause(error: &str) -> String {
    let lines = error.lines().map(str::trim);
    let cause: Vec<_> = lines.filter(|line| !line.starts_with("next:")).collect();
    cause.join(" ")
}

/// How a message names the two executions that `kind` compares, and the advice.
fn sides(kind: Kind, differs: &Differs) -> ([&'static str; 2], &'static str) {
    match kind {
        Kind::Restart => (["at first", "after a restart"], AFTER_RESTART),
        Kind::RestartPoint => (
            ["without a restart point", "after one"],
            loss_advice(differs),
        ),
        Kind::Timer => (["in a replay", "after an idle period"], NO_TIMERS),
        Kind::AgreedTimer => (["in one instance a day later", "in another"], SAME_JOBS),
        Kind::WorkAfterResponse => (
            ["with a pause between requests", "without one"],
            FINISH_FIRST,
        ),
        Kind::ConcurrentClients => (["in one instance", "in the other"], ONE_BATCH),
        Kind::UnorderedPath => (["without the unordered requests", "after them"], NO_EFFECTS),
        Kind::StaleReader => (
            ["in a reader that served it before", "in a new one"],
            NO_CACHE,
        ),
        Kind::ReaderHistory => (["in one reader", "in another"], NO_HISTORY),
        Kind::WithReaders => (["without readers", "with them"], ONLY_FILES),
        _ => (["in one instance", "in the other"], advice(differs)),
    }
}

fn statuses([ours, theirs]: [String; 2]) -> Differs {
    Differs {
        part: "status".to_owned(),
        name: None,
        pointer: None,
        ours,
        theirs,
    }
}

fn explain(outcome: &Outcome) -> Option<(Kind, String, &'static str)> {
    Some(match outcome {
        Outcome::Response(_) | Outcome::Omitted(_) => return None,
        Outcome::Refused(problem) => (
            Kind::RefusedRequest,
            format!(
                "clients will get {}. {outcome}",
                problem.kind.status().as_u16()
            ),
            "change the request; if its body is too large, raise --max-body-bytes, here and in \
             `byz run`",
        ),
        Outcome::EventStream => (
            Kind::EventStream,
            "the app opens an event stream; clients will get 405 instead".to_owned(),
            "only complete responses can be certified: let clients poll, or leave it as it is if \
             they accept the 405, as MCP clients do",
        ),
        Outcome::Dropped(cause) => (
            Kind::DroppedConnection,
            format!("the app sent no complete response ({cause}); clients will get 502"),
            "run the app by hand and send this request: its handler probably throws or exits",
        ),
        Outcome::OnlyHttp2 => (
            Kind::OnlyHttp2,
            "the app speaks only HTTP/2, as gRPC servers do; clients will get 502".to_owned(),
            "replicas call the app with HTTP/1.1: enable that in the app, or put a translating \
             proxy in front of it",
        ),
        Outcome::TimedOut(_) => (
            Kind::NoResponse,
            format!("{outcome}; every other client would wait that long too"),
            "replicas run one request at a time, so a handler must not wait for another request \
             or stream without end; serve long polling on a path in spec.http.unorderedPaths, and \
             check that with --unordered-path; if it is only slow, raise --timeout here, and spec.app.timeout in a manifest",
        ),
        Outcome::Busy(_) => (
            Kind::NoResponse,
            format!("{outcome}; the next request would wait that long"),
            "with --agreed-timing, all of the app's threads must sleep for 5 ms at once: turn off \
             what polls more often; if the work is only slow, raise --timeout here, and \
             spec.app.timeout in a manifest",
        ),
        Outcome::Unreachable(_) => (
            Kind::NoResponse,
            format!("the app no longer listens: {outcome}"),
            "run the app by hand and send the same requests: it probably exits",
        ),
    })
}

fn is_refusal(differs: &Differs) -> bool {
    differs.part == "status" && matches!(plain(&differs.theirs), "401" | "403")
}

fn loss_advice(differs: &Differs) -> &'static str {
    if is_refusal(differs) {
        LOST_LOGIN
    } else {
        LOST_STATE
    }
}

fn advice(differs: &Differs) -> &'static str {
    let (ours, theirs) = (plain(&differs.ours), plain(&differs.theirs));
    if is_time(ours) && is_time(theirs) {
        "this looks like a clock: use the request header Byzantine-Time (milliseconds since \
         1970), on which the replicas agree"
    } else if is_random(ours) && is_random(theirs) {
        "this looks random: derive it from the request header Byzantine-Seed, which is the same \
         on all replicas and new for each request; it is public, so do not use it for secrets"
    } else if differs.name.is_some() {
        "make it depend only on the requests; or, if clients do not need it, drop it with \
         --drop-response-header here, and spec.http.dropResponseHeaders in a manifest"
    } else if differs.part == "content" && differs.pointer.is_none() {
        "the values are equal: write the members in a fixed order (sorted keys, an ordered map), \
         with fixed spacing"
    } else {
        "make it depend only on the requests: not on process id, port, directory, address, the \
         order of a hash table, or a file or database outside the working directory; for a \
         measured duration or work after a response, add --agreed-timing"
    }
}

/// An excerpt without its quotes.
fn plain(excerpt: &str) -> &str {
    excerpt.trim_matches(['`', '"'])
}

/// Returns true for a date, or for a plausible Unix time in seconds down to nanoseconds.
fn is_time(text: &str) -> bool {
    let digits = text.bytes().filter(u8::is_ascii_digit).count();
    let date = text.matches(':').count() >= 2 && (4..=20).contains(&digits) && text.len() < 50;
    let whole = text.split('.').next().unwrap_or_default();
    let seconds = whole.get(..10).and_then(|start| start.parse::<u64>().ok());
    let near = seconds.is_some_and(|seconds| (1_500_000_000..4_000_000_000).contains(&seconds));
    date || near && matches!(whole.len(), 10 | 13 | 16 | 19)
}

/// Returns true for a UUID, a long hexadecimal or base64 string, or a fraction.
fn is_random(text: &str) -> bool {
    let fraction = text.starts_with("0.") && text.len() > 10;
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_+/=".contains(&byte);
    let digits = text.bytes().any(|byte| byte.is_ascii_digit());
    fraction || text.len() >= 8 && digits && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_and_chance_are_recognised() {
        for time in [
            "1795000000",
            "1795000000.123",
            "1795000000123",
            "2026-11-18T11:06:40Z",
        ] {
            assert!(is_time(time), "{time}");
        }
        for other in ["12", "hello", "4000", "a:b:c"] {
            assert!(!is_time(other), "{other}");
        }
        for word in [
            "0.123456789012",
            plain("`\"8e03978e-40d5-43dd-bc93-6894a57f9324\"`"),
            "deadbeef01",
        ] {
            assert!(is_random(word), "{word}");
        }
        assert!(!is_random("hello"));
    }
}
