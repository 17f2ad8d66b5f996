//! Reading a request's body within its limits of size and time.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use byzantine_consensus::limits::INLINE_BYTES;
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use tokio::time::{Instant, timeout_at};

use super::RequestBody;
use super::admission::{deadline, overloaded};
use super::budget::Charge;
use crate::message::problem::{Problem, ProblemKind};

/// How long a body may take to arrive, not counting waits for memory.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// How long what nobody wants is read, so that the client gets to read the refusal.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(3);

/// How much of it is read.
const MAX_DISCARDED: usize = 16 * 1024 * 1024;

/// The whole body. Bytes beyond what admission covers are charged as they arrive, and reading
/// pauses while there is no memory for them.
pub(super) async fn read(
    mut body: RequestBody,
    limit: usize,
    charge: &mut Charge,
) -> Result<Bytes, Problem> {
    let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
    if announced <= limit
        && let Some(read) = collect(&mut body, limit, charge).await.transpose()
    {
        return read;
    }
    // Too slow a client only does without the explanation.
    let _ = tokio::time::timeout(DISCARD_TIMEOUT, discard(&mut body)).await;
    let detail = format!("The body has more than the {limit} bytes that are allowed.");
    Err(Problem::new(ProblemKind::BodyTooLarge, detail))
}

/// `None` when there are more than `limit` bytes.
async fn collect(
    body: &mut RequestBody,
    limit: usize,
    charge: &mut Charge,
) -> Result<Option<Bytes>, Problem> {
    let announced = body.size_hint().exact();
    let announced = announced.and_then(|length| usize::try_from(length).ok());
    let (started, mut content) = (Instant::now(), BytesMut::new());
    loop {
        let frame = timeout_at(deadline(started, BODY_TIMEOUT, charge), body.frame()).await;
        let Some(frame) = frame.map_err(|_| slow())? else {
            return Ok(Some(content.freeze()));
        };
        let frame = frame.map_err(|error| broken(&*error))?;
        let Some(data) = frame.data_ref() else {
            continue;
        };
        if data.len() > limit - content.len() {
            return Ok(None);
        }
        let covered = content.len().max(INLINE_BYTES);
        let uncovered = (content.len() + data.len()).saturating_sub(covered);
        if uncovered > 0 {
            let remaining = announced.unwrap_or(limit).saturating_sub(covered);
            let grown = charge.grow(uncovered, remaining).await;
            grown.map_err(|_| overloaded())?;
        }
        content.extend_from_slice(data);
    }
}

async fn discard(body: &mut RequestBody) {
    let mut discarded = 0;
    while let Some(Ok(frame)) = body.frame().await {
        discarded += frame.data_ref().map_or(0, Bytes::len);
        if discarded > MAX_DISCARDED {
            return;
        }
    }
}

fn slow() -> Problem {
    let detail = format!(
        "The body did not arrive within {} seconds.",
        BODY_TIMEOUT.as_secs()
    );
    Problem::new(ProblemKind::SlowRequest, detail)
}

fn broken(error: &dyn std::error::Error) -> Problem {
    let cause = error
        .source()
        .map_or_else(String::new, |it| format!(": {it}"));
    let detail = format!("The body is incomplete: {error}{cause}");
    Problem::new(ProblemKind::MalformedRequest, detail)
}
