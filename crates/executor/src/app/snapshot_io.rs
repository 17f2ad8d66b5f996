//! Streams snapshots from and to the app's `snapshotPath`. A snapshot may be larger than memory.

use std::fs::File;
use std::io::{self, Read as _};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::message::response::stated_digest;
use byzantine_proof::Digest;
use byzantine_store::snapshots::{SnapshotError, SnapshotWriter};
use http::{HeaderValue, Method, StatusCode, header};
use http_body_util::{BodyExt as _, Empty};
use hyper::body::{Body, Frame, Incoming, SizeHint};

use crate::app::client::AppClient;
use crate::app::failure::CallFailure;
use crate::app::instance::Callee;

/// The time limit for the download or upload of a snapshot.
const BULK_TIME: Duration = Duration::from_mins(10);

/// Bytes read from a file at a time.
const PIECE_BYTES: usize = 64 << 10;

/// Why the download or upload of a snapshot has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BulkFailure {
    #[error(transparent)]
    Call(#[from] CallFailure),
    #[error("it responded to {method} with {status} instead of 2xx")]
    Refused { method: Method, status: StatusCode },
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

impl AppClient {
    /// Downloads a snapshot from the app into `writer`.
    pub(crate) async fn download(
        &self,
        path: &str,
        writer: &mut SnapshotWriter,
        callee: Callee<'_>,
    ) -> Result<(), BulkFailure> {
        let request = self.bulk(Method::GET, path, Empty::<Bytes>::new());
        let exchange = async {
            let mut body = self.exchange_bulk(request, callee).await?.into_body();
            while let Some(frame) = body.frame().await {
                let frame = frame.map_err(CallFailure::Broken)?;
                if let Ok(data) = frame.into_data() {
                    writer.write(&data)?;
                }
            }
            Ok(())
        };
        let timed = tokio::time::timeout(BULK_TIME, self.timers().during(exchange)).await;
        timed.unwrap_or(Err(CallFailure::TimedOut.into()))
    }

    /// Uploads a snapshot to the app. Returns the state digest in the response, if it has one.
    pub(crate) async fn upload(
        &self,
        path: &str,
        file: File,
        length: u64,
        callee: Callee<'_>,
    ) -> Result<Option<Digest>, BulkFailure> {
        let mut request = self.bulk(Method::PUT, path, FileBody { file, left: length });
        let binary = HeaderValue::from_static("application/octet-stream");
        request.headers_mut().insert(header::CONTENT_TYPE, binary);
        let exchange = async {
            let response = self.exchange_bulk(request, callee).await?;
            let state = stated_digest(response.headers());
            // The body is ignored, but its end shows that the app has finished.
            let mut body = response.into_body();
            while let Some(frame) = body.frame().await {
                frame.map_err(CallFailure::Broken)?;
            }
            Ok(state)
        };
        let timed = tokio::time::timeout(BULK_TIME, self.timers().during(exchange)).await;
        timed.unwrap_or(Err(CallFailure::TimedOut.into()))
    }

    fn bulk<B>(&self, method: Method, path: &str, body: B) -> http::Request<B> {
        let mut request = http::Request::new(body);
        *request.method_mut() = method;
        *request.uri_mut() = path.parse().unwrap_or_default();
        if let Ok(host) = self.host().parse() {
            request.headers_mut().insert(header::HOST, host);
        }
        // The connection is not reused, as after any request with a body.
        let close = HeaderValue::from_static("close");
        request.headers_mut().insert(header::CONNECTION, close);
        request
    }

    async fn exchange_bulk<B>(
        &self,
        request: http::Request<B>,
        callee: Callee<'_>,
    ) -> Result<hyper::Response<Incoming>, BulkFailure>
    where
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let method = request.method().clone();
        let mut connection = self.connect().await?;
        if !callee.is_current() {
            return Err(CallFailure::InstanceChanged.into());
        }
        let response = connection.send_request(request).await;
        let response = response.map_err(CallFailure::Broken)?;
        let status = response.status();
        if !status.is_success() {
            return Err(BulkFailure::Refused { method, status });
        }
        Ok(response)
    }
}

/// A request body that streams a file. Its reads block only briefly: the file was just verified, so
/// it is in the page cache.
struct FileBody {
    file: File,
    left: u64,
}

impl Body for FileBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        if this.left == 0 {
            return Poll::Ready(None);
        }
        let length = usize::try_from(this.left).unwrap_or(PIECE_BYTES);
        let mut piece = vec![0; length.min(PIECE_BYTES)];
        let read = this.file.read_exact(&mut piece);
        this.left -= piece.len() as u64;
        Poll::Ready(Some(read.map(|()| Frame::data(Bytes::from(piece)))))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}
