//! Reads `rollout.comparePaths` from the app. The trial of a conversion compares the responses
//! before and after a restart, to detect lost state.

use bytes::Bytes;
use byzantine_base::message::response::AppBody;
use byzantine_consensus::{Body, Place, Request, UnixMillis};
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::RestartPoint;
use http_body_util::{Either, Full};

use crate::app::caller::Caller;
use crate::app::instance::{Callee, Instance};
use crate::app::stamp::Stamp;
use crate::determinism::Occasion;

/// The largest response to one path.
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// Returns the digest of the content at each path. All calls with the same `point` give the app the
/// same time and random numbers. The requests consume the app's random numbers, so it must be
/// rebuilt afterwards.
pub(super) async fn read_all(
    app: &mut Caller,
    instance: &Instance,
    paths: &[String],
    point: RestartPoint,
) -> Result<Vec<Digest>, String> {
    let mut digests = Vec::new();
    for (index, path) in (0..).zip(paths) {
        let place = Place {
            sequence: point.sequence,
            index,
            time: UnixMillis(point.time),
            until: UnixMillis(0),
        };
        let read = read(app, instance, path, place).await;
        digests.push(read.map_err(|why| format!("GET {path} (rollout.comparePaths) {why}"))?);
    }
    Ok(digests)
}

/// Reads one path. Only a 2xx counts, because an error page or a redirect to a login would be equal
/// whatever the app has lost.
async fn read(
    app: &mut Caller,
    instance: &Instance,
    path: &str,
    place: Place,
) -> Result<Digest, String> {
    let request = Request {
        method: "GET".into(),
        target: path.into(),
        headers: Vec::new(),
        body: Body::of(Bytes::new()),
        key: "byzantine-compare".into(),
    };
    let stamp = Stamp::new(Digest::of(b"byzantine-compare"), place, 0);
    let rules = app.client().use_rules_at(place.sequence);
    let outgoing = stamp.request(
        app.inputs(),
        rules.responder.rules(),
        rules.host.as_str(),
        &request,
        Either::Left(Full::default()),
    );
    let outgoing = outgoing.ok_or("is no valid request")?;
    app.wait_until_idle().await;
    app.mark_other_work().await;
    let moment = stamp.moment(app.inputs());
    app.inputs().enter(&moment, Occasion::Replay);
    let callee = Callee::new(app.instances(), instance);
    let exchange = app.client().read(outgoing, callee, MAX_RESPONSE_BYTES);
    let exchange = app.client().timers().during(exchange);
    let response = tokio::time::timeout(app.timeout(), exchange).await;
    let response = response.ok().flatten().ok_or("got no complete response")?;
    match &response.body {
        _ if !response.status.is_success() => Err(format!("returned {}", response.status)),
        AppBody::TooLarge => Err(format!("returned more than {MAX_RESPONSE_BYTES} bytes")),
        AppBody::Whole(content) => Ok(Digest::of(content)),
    }
}
