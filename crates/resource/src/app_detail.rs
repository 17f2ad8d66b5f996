//! Reads `app.detail` of a sidecar's status, for the resource's conditions and for `byz status`.
//!
//! Sidecars of every release say in words why their app executes nothing.

/// The most digits of a sequence or an index.
const MAX_DIGITS: usize = 20;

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
    detail.contains("Waiting for the body of request")
}

/// What has happened, without the sidecar's own advice.
pub fn without_advice(detail: &str) -> &str {
    let starts = [" If the app cannot be corrected, ", " Next: "].map(|it| detail.find(it));
    let end = starts.into_iter().flatten().min();
    end.map_or(detail, |it| &detail[..it])
}

/// Whether requests wait at a restart point, because the app has failed to stop. Its replica stays ready.
pub fn awaits_restart_point(detail: &str) -> bool {
    detail.contains("restart point") && detail.to_lowercase().contains("requests wait")
}

/// If a replay has stopped at a write that can be voided: what happened, and the write's
/// `SEQUENCE.INDEX`, which is safe to put into a command.
pub fn stopped_write(detail: &str) -> Option<(&str, &str)> {
    // A replica of a `Directory` app advises no command, since files may hold that write.
    let (cause, rest) = detail
        .rsplit_once(" No replay gets past the write `")
        .or_else(|| detail.rsplit_once(" If the app cannot be corrected, `byz void "))?;
    let (request, _) = rest.split_once('`')?;
    let (sequence, index) = request.split_once('.')?;
    let is_number = |text: &str| {
        (1..=MAX_DIGITS).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_digit())
    };
    (is_number(sequence) && is_number(index)).then_some((cause, request))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_position_is_taken_for_a_request() {
        let detail = |it| format!("It hung. If the app cannot be corrected, `byz void {it}` gives");
        assert_eq!(stopped_write(&detail("12.0")), Some(("It hung.", "12.0")));
        let directory = "It hung. No replay gets past the write `12.0`. Next: correct the app.";
        assert_eq!(stopped_write(directory), Some(("It hung.", "12.0")));
        let long = format!("{}.0", "1".repeat(21));
        for request in ["12", "12.", ".0", "12.0 --yes", "1.2.3", &long] {
            assert_eq!(stopped_write(&detail(request)), None, "{request}");
        }
    }
}
