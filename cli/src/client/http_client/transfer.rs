//! An exchange whose bodies may be too large for memory, under a time limit that follows progress.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use byzantine_cli_base::files::spool::{Body, Spool, SpoolError};
use http::Request;
use http::response::Parts;
use http_body_util::{BodyExt as _, Either};
use hyper::body::{Body as _, Frame, Incoming, SizeHint};

use super::{HttpClient, TransportError, broken};
use crate::client::pace::{Direction, Pace};

/// Why an exchange ended early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TransferError {
    #[error(transparent)]
    Transport(#[from] TransportError),
    #[error(transparent)]
    Spool(#[from] SpoolError),
}

/// The body of a response that has not been read yet.
pub(crate) struct Download {
    body: Incoming,
    exchange: Arc<Exchange>,
    /// Bytes that were read ahead, and whether they are all.
    ahead: (Vec<u8>, bool),
}

/// The body of a request. A connection may outlive its exchange, but must not keep the file open.
pub(super) struct Upload {
    exchange: Weak<Exchange>,
    left: u64,
}

struct Exchange {
    pace: Pace,
    /// What remains to be sent, or why it cannot be read.
    unsent: Mutex<Result<Body, SpoolError>>,
}

impl HttpClient {
    /// Sends a request and waits for the head of its response. [`Pace`] says how `limit` applies.
    pub(crate) async fn transfer(
        &self,
        request: Request<Body>,
        limit: Duration,
        show_progress: bool,
    ) -> Result<(Parts, Download), TransferError> {
        let (head, body) = request.into_parts();
        let left = body.len();
        let exchange = Arc::new(Exchange {
            pace: Pace::new(Direction::Sending, Some(left), limit, show_progress),
            unsent: Mutex::new(Ok(body)),
        });
        let upload = Upload {
            exchange: Arc::downgrade(&exchange),
            left,
        };
        let url = head.uri.clone();
        let request = Request::from_parts(head, Either::Right(upload));
        let response = exchange.pace.watch(self.head(request)).await;
        let response = response.map_err(|why| TransportError(why).reaching(&url))?;
        if response.is_err() {
            std::mem::replace(&mut *exchange.unsent(), Ok(Body::default()))?;
        }
        let (head, body) = response?.into_parts();
        exchange.pace.receive(body.size_hint().exact());
        Ok((
            head,
            Download {
                body,
                exchange,
                ahead: (Vec::new(), false),
            },
        ))
    }
}

impl Download {
    /// Reads until the body ends or has more than `count` bytes, and returns what has arrived.
    pub(crate) async fn read_ahead(&mut self, count: usize) -> Result<&[u8], TransferError> {
        let (pace, (bytes, ended)) = (&self.exchange.pace, &mut self.ahead);
        let read = async {
            while !*ended && bytes.len() <= count {
                match next(&mut self.body, pace).await? {
                    Some(data) => bytes.extend_from_slice(&data),
                    None => *ended = true,
                }
            }
            Ok::<_, TransferError>(())
        };
        pace.watch(read).await.map_err(TransportError)??;
        Ok(&self.ahead.0)
    }

    /// Reads the whole body into `spool`.
    pub(crate) async fn finish(mut self, mut spool: Spool) -> Result<Body, TransferError> {
        let (pace, (bytes, ended)) = (&self.exchange.pace, self.ahead);
        spool.push(&bytes)?;
        drop(bytes);
        pace.restart();
        let read = async {
            while !ended && let Some(data) = next(&mut self.body, pace).await? {
                spool.push(&data)?;
            }
            Ok::<_, TransferError>(())
        };
        pace.watch(read).await.map_err(TransportError)??;
        Ok(spool.finish()?)
    }
}

async fn next(body: &mut Incoming, pace: &Pace) -> Result<Option<Bytes>, TransportError> {
    let frame = body.frame().await.transpose().map_err(|it| broken(&it))?;
    let data = frame.map(|frame| frame.into_data().unwrap_or_default());
    Ok(data.inspect(|data| pace.advance(data.len())))
}

impl Exchange {
    fn unsent(&self) -> MutexGuard<'_, Result<Body, SpoolError>> {
        self.unsent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` if the body cannot be read.
    fn next_chunk(&self) -> Option<Bytes> {
        let mut unsent = self.unsent();
        let chunk = unsent.as_mut().ok()?.next_chunk()?;
        let chunk = chunk.map_err(|error| *unsent = Err(error)).ok()?;
        self.pace.advance(chunk.len());
        Some(chunk)
    }
}

impl hyper::body::Body for Upload {
    type Data = Bytes;
    type Error = &'static str;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.left == 0 {
            return Poll::Ready(None);
        }
        let chunk = self.exchange.upgrade().and_then(|it| it.next_chunk());
        let chunk = chunk.inspect(|chunk| self.left -= chunk.len() as u64);
        Poll::Ready(Some(
            chunk.map(Frame::data).ok_or("the upload was abandoned"),
        ))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}
