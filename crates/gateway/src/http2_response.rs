//! Sends a response on an HTTP/2 stream.

use std::future::poll_fn;
use std::time::SystemTime;

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, SendStream};
use http::{HeaderValue, Response, header};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;

use super::ReplyBody;

/// Returns when the last frame is queued, or the stream has failed.
pub(super) async fn send(
    response: Response<ReplyBody>,
    mut sender: SendResponse<Bytes>,
) -> Result<(), h2::Error> {
    let (mut head, mut body) = response.into_parts();
    if let Ok(now) = HeaderValue::try_from(httpdate::fmt_http_date(SystemTime::now())) {
        head.headers.entry(header::DATE).or_insert(now);
    }
    let mut ended = body.is_end_stream();
    if let Some(length) = body.size_hint().exact().filter(|_| !ended) {
        let announced = head.headers.entry(header::CONTENT_LENGTH);
        announced.or_insert(length.into());
    }
    let mut stream = sender.send_response(Response::from_parts(head, ()), ended)?;
    while !ended {
        let frame = tokio::select! {
            frame = body.frame() => frame,
            reset = poll_fn(|context| stream.poll_reset(context)) => return Err(reset?.into()),
        };
        match frame.map(|frame| frame.map(hyper::body::Frame::into_data)) {
            None => return stream.send_data(Bytes::new(), true),
            Some(Ok(Ok(data))) => {
                ended = body.is_end_stream();
                if !ended {
                    wait_for_window(&mut stream).await?;
                }
                stream.send_data(data, ended)?;
            }
            Some(Ok(Err(last))) => {
                return stream.send_trailers(last.into_trailers().unwrap_or_default());
            }
            Some(Err(_)) => {
                stream.send_reset(Reason::INTERNAL_ERROR);
                return Err(Reason::INTERNAL_ERROR.into());
            }
        }
    }
    Ok(())
}

/// Keeps a streamed body from running ahead of the client.
async fn wait_for_window(stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
    stream.reserve_capacity(1);
    while stream.capacity() == 0 {
        let capacity = poll_fn(|context| stream.poll_capacity(context)).await;
        capacity.ok_or(Reason::CANCEL)??;
    }
    Ok(())
}
