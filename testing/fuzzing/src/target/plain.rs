//! An app's response: of what the executor reads itself, the HTTP library makes the same.

use std::error::Error;

use bytes::Bytes;
use byzantine_base::message::response::{AppBody, AppResponse};
use byzantine_executor::plain_response;
use http::{Method, Request};
use http_body_util::{BodyExt as _, Empty};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

pub(super) fn check(bytes: &[u8]) {
    for method in [Method::GET, Method::HEAD] {
        let Some((plain, is_open)) = plain_response(bytes, method == Method::HEAD) else {
            continue;
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build();
        let runtime = runtime.expect("a runtime without drivers can be made");
        let read = runtime.block_on(with_library(bytes, method));
        let (expected, is_reusable) = read.expect("the library reads a plain response");
        assert_eq!(
            (plain.status, plain.headers, plain.body, is_open),
            (
                expected.status,
                expected.headers,
                expected.body,
                is_reusable
            )
        );
    }
}

/// The app keeps the connection open, so a library that waits for more makes the fuzzer time out.
async fn with_library(bytes: &[u8], method: Method) -> Result<(AppResponse, bool), Box<dyn Error>> {
    let (ours, mut app) = tokio::io::duplex(bytes.len() + 1024);
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(ours)).await?;
    tokio::spawn(connection);
    let request = Request::builder()
        .method(method)
        .body(Empty::<Bytes>::new())?;
    let response = sender.send_request(request);
    app.read_u8().await?;
    app.write_all(bytes).await?;
    let (head, body) = response.await?.into_parts();
    let response = AppResponse {
        status: head.status,
        headers: head.headers,
        body: AppBody::Whole(body.collect().await?.to_bytes()),
    };
    Ok((response, sender.ready().await.is_ok()))
}
