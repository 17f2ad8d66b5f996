//! A warning: something that may cause trouble with other requests, with the advice for it.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use byzantine_determinism::Destination;
use byzantine_determinism::timers::Trouble;
use byzantine_determinism::{reader, workers};
use byzantine_host::app::refusals::Refusal;
use byzantine_status::FileCause;
use byzantine_status::direct_calls;
use serde::Serialize;

use super::checks::preloaded_library::Unreached;
use super::checks::random_sources::Generator;
use super::problem::{FINISH_FIRST, NO_TIMERS, Problem};
use super::run::instance::Activity;
use crate::local::exchange::Exchange;
use crate::service::outbound_advice::IF_ALLOWED;

/// The advice for state outside the private directory.
const KEEP_PRIVATE: &str = "give each replica its own files: use a path under the \
    working directory, or {data} in the command. A file elsewhere gets each write from every \
    replica that uses it, and again at each restart";

const USE_HEADERS: &str = "take the time from the request header Byzantine-Time and seed random \
    numbers from Byzantine-Seed, or use neither; then run it with --determinism own";

const START_DIRECTLY: &str = "make the built program the command, or start it from a shell script, \
    so that the launcher reaches it; `go run` does not work. Or use the request headers \
    Byzantine-Time and Byzantine-Seed, with --determinism own";

/// A warning, as it appears in the JSON output.
#[derive(Debug, Serialize)]
pub(super) struct Warning {
    kind: &'static str,
    request: Option<String>,
    path: Option<String>,
    message: String,
    pub(super) advice: String,
}

impl Warning {
    pub(super) fn shared_file(path: &Path) -> Self {
        let message = format!("all instances write to {}", path.display());
        Self::new("shared-file", message, KEEP_PRIVATE).about(path)
    }

    pub(super) fn refused_write(refusal: &Refusal) -> Self {
        Self::new("refused-write", refusal.problem(), refusal.advice()).about(refusal.path())
    }

    pub(super) fn differing_file(path: &Path, cause: FileCause) -> Self {
        let kind = match cause {
            FileCause::AddressOrder => "address-order",
            FileCause::FileOrder => "file-order",
            FileCause::FileTime => "file-time",
            _ => "threaded-start",
        };
        let message = cause.problem(&path.display().to_string());
        Self::new(kind, message, cause.advice()).about(path)
    }

    pub(super) fn unwatched_readers() -> Self {
        let message = reader::UNWATCHED.to_owned();
        Self::new("unwatched-readers", message, reader::UNWATCHED_ADVICE)
    }

    pub(super) fn outside_file(path: &Path) -> Self {
        let name = path.display();
        let message = format!("the app left {name} behind, which a restart does not reset");
        Self::new("outside-file", message, KEEP_PRIVATE).about(path)
    }

    pub(super) fn home_file(path: &Path) -> Self {
        let message = format!("the app writes {}, in its home directory", path.display());
        let advice = "`byz run` gives each replica its own. In a pod it is read-only: set HOME in \
            spec.app.env to spec.app.state.path";
        Self::new("home-file", message, advice).about(path)
    }

    pub(super) fn outbound_call(destination: &Destination, is_refused: bool) -> Self {
        let Destination {
            address,
            is_database,
            ..
        } = destination;
        let mut advice = direct_calls::advice([*is_database], is_refused);
        if is_refused {
            let message = direct_calls::refusal(address, *is_database);
            return Self::new("refused-call", message, &advice);
        }
        if !is_database {
            IF_ALLOWED.clone_into(&mut advice);
        }
        let name = direct_calls::name(address, *is_database);
        let message = format!("the app connects to {name}, so every replica would make each call");
        Self::new("outbound-call", message, &advice)
    }

    pub(super) fn workers() -> Self {
        Self::new(
            "worker-processes",
            workers::PROBLEM.to_owned(),
            workers::ADVICE,
        )
    }

    pub(super) fn unclean_stop(how: &str) -> Self {
        let message = format!("after SIGTERM, the app {how}");
        let advice = "make it save its state and exit with status 0 on SIGTERM, or no snapshot is \
            taken; `byz run` has --stop-grace for a slow app. If its files are always complete, add \
            --state directory --crash-safe, here and in `byz run`";
        Self::new("unclean-stop", message, advice)
    }

    pub(super) fn start_up_randomness(request: &str) -> Self {
        let message = "the response depends on the time of the app's start, or on random numbers \
                       that it has drawn earlier, which each restart point replaces";
        let advice = "that is harmless for a new identifier. If it is a token or a cookie, each \
                      restart point may log all clients out: make the app keep its secret in a file";
        Self {
            request: Some(request.to_owned()),
            ..Self::new("start-up-randomness", message.to_owned(), advice)
        }
    }

    pub(super) fn restarted_counter(change: &Problem) -> Self {
        let advice = "that is harmless for a request counter or an uptime, because all replicas \
                      restart after the same request. If clients or stored data rely on the value, \
                      make the app keep it in a file, or use --state memory";
        Self {
            request: Some(change.request.clone()),
            ..Self::new("restarted-counter", change.message.clone(), advice)
        }
    }

    pub(super) fn agreed_timing() -> Self {
        let message = "responses differ without --agreed-timing, so the doctor went on with it";
        let advice = "always run the app with --agreed-timing, which adds at least 5 ms to each \
                      request: it shows its monotonic clock or a duration, or works on after a response";
        Self::new("agreed-timing", message.to_owned(), advice)
    }

    pub(super) fn reused_connections(why: &str) -> Self {
        let message = format!("the doctor cannot vouch for --connections reuse: {why}");
        let advice = "remove the setting, here and in `byz run`. With it, surplus bytes that arrive \
                      late can be certified as the next response";
        Self::new("reused-connections", message, advice)
    }

    pub(super) fn random_source(path: &Path, generator: Generator) -> Self {
        let (name, (what, advice)) = (path.display(), generator.explain());
        let message = format!("{name} has {what}; the value that differs may come from there");
        Self::new("random-source", message, advice).about(path)
    }

    pub(super) fn timer(path: &Path) -> Self {
        let message = format!("the app writes {} while it is idle", path.display());
        Self::new("timer", message, NO_TIMERS).about(path)
    }

    pub(super) fn failing_timer(trouble: Trouble) -> Self {
        Self::new("failing-timer", trouble.problem.to_owned(), trouble.advice)
    }

    pub(super) fn late_work(exchange: &Exchange, activity: &Activity) -> Self {
        let warning = |what: &str| {
            let message = format!("the app {what} after it has responded");
            Self::new("work-after-response", message, FINISH_FIRST).of(exchange)
        };
        match activity {
            Activity::Wrote(path) => warning(&format!("writes {}", path.display())).about(path),
            Activity::DrewRandomNumbers => warning("draws random numbers"),
        }
    }

    pub(super) fn unreached(cause: &Unreached) -> Self {
        let advice = |obstacle: &Option<String>| match obstacle {
            Some(_) => USE_HEADERS,
            None => START_DIRECTLY,
        };
        let (kind, program, why, advice) = match cause {
            Unreached::Static(path, obstacle) => (
                "static-binary",
                path,
                "is a static binary",
                advice(obstacle),
            ),
            Unreached::Bypassed(path, obstacle) => (
                "library-bypassed",
                path,
                "makes system calls without the C library, as Go programs do",
                advice(obstacle),
            ),
            Unreached::NotLoaded(path) => (
                "library-not-loaded",
                path,
                "was started without the preloaded library",
                "let the script or launcher that starts it pass on LD_PRELOAD and the variables \
                 BYZANTINE_*; setuid programs ignore LD_PRELOAD",
            ),
            Unreached::Unknown => {
                let message = "the preloaded library saw no request, so the app does not get the \
                               agreed time and randomness";
                return Self::new("library-not-loaded", message.to_owned(), USE_HEADERS);
            }
        };
        let name = program.display();
        let mut message =
            format!("{name} {why}, so it does not get the agreed time and randomness");
        if let Unreached::Static(_, Some(reason)) | Unreached::Bypassed(_, Some(reason)) = cause {
            message = format!("{message}. The launcher cannot help: {reason}");
        }
        Self::new(kind, message, advice).about(program)
    }

    pub(super) fn error_status(exchange: &Exchange, status: u16) -> Self {
        let advice = match status {
            400 | 403 => {
                "check the body and add headers with --header; if the app accepts only certain \
                 hosts, try one with --host"
            }
            ..500 => "give requests that succeed with --request, and add headers with --header",
            _ => "run the app by hand and send this request to see why it fails",
        };
        let message = format!("the status is {status}, so only an error response was compared");
        Self::new("error-status", message, advice).of(exchange)
    }

    /// An error that the app does not give with its own clock and random numbers.
    pub(super) fn agreed_error(exchange: &Exchange, status: u16) -> Self {
        let advice = "the request succeeds with the app's own clock and random numbers. The \
                      doctor's agreed clock starts now, or when the recording was made, and gains a \
                      second with each request: use a token that is valid then, or log in with --record";
        Self {
            advice: advice.to_owned(),
            ..Self::error_status(exchange, status)
        }
    }

    pub(super) fn unhealthy(exchange: &Exchange, status: u16) -> Self {
        let message = format!("the health path returns {status}, so no replica would be ready");
        let advice = "give a path that returns 2xx with --health-path, or omit the option";
        Self::new("unhealthy", message, advice).of(exchange)
    }

    pub(super) fn several_checks(exchange: &Exchange) -> Self {
        let message = "the health path fails while the app starts, so each replica gets another \
                       number of health checks; if they draw IDs or are counted, later ones differ";
        let advice = "listen only once the app has started, or answer the health path before any \
                      code that draws random numbers or counts requests";
        Self::new("several-checks", message.to_owned(), advice).of(exchange)
    }

    pub(super) fn unordered_path(exchange: &Exchange) -> Self {
        let message = "this request had no effect, but another one to its path may".to_owned();
        let advice = "if the handler of an unordered path ever draws random numbers or changes \
                      the app, no replica can restart; check each of its cases with --request";
        Self::new("unordered-path", message, advice).of(exchange)
    }

    pub(super) fn unsteady_read(exchange: &Exchange) -> Self {
        let message = "the response varies, so only its status was compared".to_owned();
        let advice = "its read path lets a replay continue, but a replica that is outvoted is \
                      rebuilt, and a client gets 502 when too few agree and must then try again";
        Self::new("unsteady-read", message, advice).of(exchange)
    }

    pub(super) fn recorded_status(exchange: &Exchange, recorded: u16, status: u16) -> Self {
        let message = format!("the recorded client got {recorded}, but a replay gives {status}");
        let advice = "record again: this recording lacks the times of its requests";
        Self::new("recorded-status", message, advice).of(exchange)
    }

    pub(super) fn unrepeated_write(exchange: &Exchange, [first, later]: [u16; 2]) -> Self {
        let message = format!(
            "the status is {first}, but {later} when the request is repeated. If that is a refusal, \
             the doctor has not seen whether files stay equal after many such writes"
        );
        let advice = "under `byz run`, send many different writes of this kind with your own \
                      client, and check that `byz snapshot` then succeeds";
        Self::new("unrepeated-write", message, advice).of(exchange)
    }

    pub(super) fn refused(exchange: &Exchange, why: &str) -> Self {
        let message = format!("clients will get 502. {why}");
        let advice = "change the response; if its body is too large, raise --max-body-bytes, here \
                      and in `byz run`";
        Self::new("refused-response", message, advice).of(exchange)
    }

    pub(super) fn slow(exchange: &Exchange, duration: Duration) -> Self {
        let message = format!(
            "the response takes {} s; ordered requests behind it wait that long, and so does \
             each replay",
            duration.as_secs()
        );
        let advice = "long polling cannot work, because the write that a poll waits for runs only \
                      after it: respond at once and let clients poll, or list the path in \
                      spec.http.unorderedPaths of a manifest, which serves it without a proof; check \
                      that with --unordered-path";
        Self::new("slow-request", message, advice).of(exchange)
    }

    fn new(kind: &'static str, message: String, advice: &str) -> Self {
        Self {
            kind,
            request: None,
            path: None,
            message,
            advice: advice.to_owned(),
        }
    }

    fn of(mut self, exchange: &Exchange) -> Self {
        self.request = Some(exchange.to_string());
        self
    }

    fn about(mut self, path: &Path) -> Self {
        self.path = Some(path.display().to_string());
        self
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(request) = &self.request {
            write!(formatter, "{request}: ")?;
        }
        formatter.write_str(&self.message)
    }
}
