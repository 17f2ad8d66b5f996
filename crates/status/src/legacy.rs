//! Derives causes from the text of earlier sidecars, which send no `causes`.
//!
//! Earlier programs match the same phrases in the text of every sidecar, so none of them may change.
//! The public functions are those of `byzantine_resource::app_detail`, and take `app.detail`.

use crate::cause::{Cause, OUTVOTED_IN_MEMORY, RequestPosition};

const AWAITS_BODY: &str = "Waiting for the body of request";

/// Precedes the write of a `Directory` app, which advises no command.
const NO_REPLAY: &str = " No replay gets past the write `";

/// Whether a late call holds up the app. Its replica stays ready.
pub fn is_blocked(detail: &str) -> bool {
    detail.contains("blocked by a call")
}

/// Whether the app cannot be called with HTTP/1.1. Its replica may stay ready.
pub fn speaks_only_http2(detail: &str) -> bool {
    detail.contains("speaks only HTTP/2")
}

/// Whether the app's next request has a body that its replica cannot read.
pub fn awaits_body(detail: &str) -> bool {
    detail.contains(AWAITS_BODY)
}

/// Whether requests wait at a restart point, because the app has failed to stop.
pub fn awaits_restart_point(detail: &str) -> bool {
    detail.contains("restart point") && detail.to_lowercase().contains("requests wait")
}

/// If a replay has stopped at a write that can be voided: what happened, and the write's
/// `SEQUENCE.INDEX`, which is safe to put into a command.
pub fn stopped_write(detail: &str) -> Option<(&str, &str)> {
    let (cause, rest) = detail
        .rsplit_once(NO_REPLAY)
        .or_else(|| detail.rsplit_once(" If the app cannot be corrected, `byz void "))?;
    let (request, _) = rest.split_once('`')?;
    position(request).map(|_| (cause, request))
}

pub(crate) fn causes(reasons: &[String], detail: &str, mismatch: bool) -> Vec<Cause> {
    let address = between(detail, "nothing accepts connections at ", ": ").map(str::to_owned);
    let body = between(detail, AWAITS_BODY, ",").and_then(|it| position(it.trim()));
    // A version on trial reports such a write too, but without a mismatch.
    let write = stopped_write(detail).and_then(|(_, it)| position(it).filter(|_| mismatch));
    let directory = detail.contains(NO_REPLAY);
    let of_app = [
        address.map(|address| Cause::NotListening { address }),
        detail
            .contains(" 404 Not Found")
            .then_some(Cause::PathNotFound),
        speaks_only_http2(detail).then_some(Cause::OnlyHttp2),
        is_blocked(detail).then_some(Cause::Blocked),
        (detail == OUTVOTED_IN_MEMORY).then_some(Cause::Outvoted),
        body.map(|request| Cause::AwaitsBody { request }),
        awaits_restart_point(detail).then_some(Cause::AwaitsRestartPoint),
        write.map(|request| Cause::StoppedAtWrite { request, directory }),
    ];
    let of_replica = reasons.iter().map(|it| of_reason(it));
    of_replica.chain(of_app).flatten().collect()
}

fn of_reason(reason: &str) -> Option<Cause> {
    if reason.starts_with("this replica lost its votes and abstains") {
        let until = between(reason, "it votes again once sequence ", " ");
        let until = until.and_then(|it| it.parse().ok());
        Some(Cause::VotesLost { until })
    } else if reason.starts_with("the disk is nearly full") {
        Some(Cause::DiskFull)
    } else if reason.starts_with("the app's volume is nearly full") {
        Some(Cause::AppVolumeFull)
    } else if reason.starts_with("the app does not answer") {
        Some(Cause::AppDown)
    } else {
        let number = |before| between(reason, before, " ")?.parse().ok();
        Some(Cause::CutOff {
            connected: number("only ")?,
            members: number(" of ")?,
            quorum: number("replicas are connected, and ")?,
        })
    }
}

/// What follows `start`, up to `end` or the end of the text.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    text.split_once(start)?.1.split(end).next()
}

fn position(text: &str) -> Option<RequestPosition> {
    let (sequence, index) = text.split_once('.').filter(|_| !text.contains('+'))?;
    Some(RequestPosition::new(
        sequence.parse().ok()?,
        index.parse().ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use byzantine_test_support::causes::{Sample, merge, samples};
    use serde_json::json;

    use super::*;
    use crate::WholeStatus;

    #[test]
    fn the_text_of_each_cause_has_the_phrase_that_earlier_programs_match() {
        for sample in samples() {
            let cause: Cause = serde_json::from_value(sample.cause.clone()).unwrap();
            assert_eq!(json!(cause), sample.cause);
            assert_eq!(cause.to_string(), sample.text);
            if !sample.is_legacy {
                continue;
            }
            let mut status = json!(WholeStatus::default());
            merge(&mut status, &sample.status());
            let WholeStatus { status: sent, .. } = serde_json::from_value(status.clone()).unwrap();
            let derived = causes(&sent.reasons, &sent.app.detail, sent.app.replay_mismatch);
            assert_eq!(json!(derived), status["causes"]);
        }
    }

    #[test]
    fn every_cause_has_a_sample() {
        // The error lists the kinds, each in backticks, after the unknown one.
        let error = serde_json::from_value::<Cause>(json!({"kind": "?"})).unwrap_err();
        let error = error.to_string();
        let kinds: BTreeSet<&str> = error.split('`').skip(3).step_by(2).collect();
        let samples = samples();
        assert_eq!(
            samples.iter().map(Sample::kind).collect::<BTreeSet<_>>(),
            kinds
        );
    }

    #[test]
    fn only_a_position_is_taken_for_a_request() {
        let detail = |it| format!("It hung. If the app cannot be corrected, `byz void {it}` gives");
        assert_eq!(stopped_write(&detail("12.0")), Some(("It hung.", "12.0")));
        let directory = "It hung. No replay gets past the write `12.0`. Next: correct the app.";
        assert_eq!(stopped_write(directory), Some(("It hung.", "12.0")));
        assert_eq!(causes(&[], directory, false), []);
        let long = format!("{}.0", "1".repeat(21));
        for request in ["12", "12.", ".0", "+12.0", "12.0 --yes", "1.2.3", &long] {
            assert_eq!(stopped_write(&detail(request)), None, "{request}");
        }
    }
}
