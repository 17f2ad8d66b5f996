//! The response of an instance to one request, or the way in which the request failed.

use std::fmt;
use std::time::Duration;

use byzantine_base::message::problem::Problem;
use byzantine_consensus::Answer;
use byzantine_determinism::Drift;
use byzantine_executor::SoloFailure;
use byzantine_proof::ResponseLeaf;
use byzantine_relay::OutcallRequest;
use http::{HeaderMap, StatusCode};
use serde_json::Value;

/// A complete response.
#[derive(Debug)]
pub(super) struct Response {
    /// The status that the app sent.
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    /// What a replica would vote for.
    pub(super) answer: Answer,
    /// The machine-dependent behavior that the preloaded library saw, if any.
    pub(super) drift: Option<Drift>,
    /// The outcalls that the app made during the request.
    pub(super) outcalls: Vec<OutcallRequest>,
}

/// How a request ended.
#[derive(Debug)]
pub(super) enum Outcome {
    Response(Box<Response>),
    /// The doctor did not send the request in the order, for this reason.
    Omitted(&'static str),
    /// A gateway would refuse the request.
    Refused(Problem),
    /// The response to a GET is an event stream, which is not read.
    EventStream,
    /// The connection ended without a complete response.
    Dropped(String),
    /// The app responded in HTTP/2.
    OnlyHttp2,
    TimedOut(Duration),
    /// The app has agreed timing, and went on working for this long after its response.
    Busy(Duration),
    Unreachable(String),
}

impl Response {
    /// Returns the reason why a replica would replace this response with an error, if it would.
    pub(super) fn refusal(&self) -> Option<String> {
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&self.answer.leaf).ok()?).ok()?;
        if leaf.status == self.status.as_u16() {
            return None;
        }
        let problem: Value = serde_json::from_slice(&self.answer.content).ok()?;
        problem["detail"].as_str().map(str::to_owned)
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.answer.content).into_owned()
    }
}

impl Outcome {
    pub(super) fn of_failure(failure: SoloFailure, timeout: Duration) -> Self {
        match failure {
            SoloFailure::Refused(problem) => Self::Refused(problem),
            SoloFailure::EventStream => Self::EventStream,
            SoloFailure::OnlyHttp2 => Self::OnlyHttp2,
            SoloFailure::Dropped(cause) => Self::Dropped(cause),
            SoloFailure::Exited => Self::Unreachable("it ended during the request".to_owned()),
            SoloFailure::TimedOut => Self::TimedOut(timeout),
            SoloFailure::Unreachable(cause) => Self::Unreachable(cause),
        }
    }

    pub(super) fn response(&self) -> Option<&Response> {
        match self {
            Self::Response(response) => Some(response),
            _ => None,
        }
    }

    pub(super) fn status(&self) -> Option<u16> {
        self.response().map(|response| response.status.as_u16())
    }

    pub(super) fn is_success(&self) -> bool {
        self.status().is_some_and(|it| it < 400)
    }

    pub(super) const fn is_omitted(&self) -> bool {
        matches!(self, Self::Omitted(_))
    }

    /// Whether the instance is stuck or gone, so that further requests would show nothing.
    pub(super) fn is_final(&self) -> bool {
        matches!(
            self,
            Self::TimedOut(_) | Self::Busy(_) | Self::Unreachable(_)
        )
    }

    /// The status code, or a few words in its place.
    pub(super) fn label(&self) -> &str {
        match self {
            Self::Response(response) => response.status.as_str(),
            Self::Omitted(why) => why,
            Self::Refused(_) => "refused",
            Self::EventStream => "event stream",
            Self::Dropped(_) => "connection dropped",
            Self::OnlyHttp2 => "HTTP/2",
            Self::TimedOut(_) => "timeout",
            Self::Busy(_) => "not idle",
            Self::Unreachable(_) => "not listening",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Response(response) => response.status.fmt(formatter),
            Self::Omitted(why) => formatter.write_str(why),
            Self::Refused(problem) => formatter.write_str(&problem.detail),
            Self::EventStream => formatter.write_str("an event stream"),
            Self::Dropped(cause) => write!(formatter, "the connection failed: {cause}"),
            Self::OnlyHttp2 => formatter.write_str("an HTTP/2 frame"),
            Self::TimedOut(limit) => {
                let limit = humantime::format_duration(*limit);
                write!(formatter, "no complete response within {limit}")
            }
            Self::Busy(limit) => {
                let limit = humantime::format_duration(*limit);
                write!(
                    formatter,
                    "the app is still busy {limit} after its response"
                )
            }
            Self::Unreachable(cause) => formatter.write_str(cause),
        }
    }
}
