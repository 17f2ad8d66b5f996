//! Reads the body of a program's request within the limits of size, space and time.

use std::time::Duration;

use byzantine_cli_base::files::spool::{Body, MAX_BODY_BYTES, Quota, Spool, SpoolError};
use http::{HeaderMap, header};
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Incoming};

use super::problem::{BODY_TOO_LARGE, MALFORMED_REQUEST, NO_SPACE, Problem, SLOW_REQUEST};
use crate::client::pace::{Direction, Pace, STEP_BYTES};

/// How long a body may go without progress, and how long a refused one is discarded.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// A body that has not been read. Many clients read no response until they have sent everything,
/// so what is left of it is discarded in the background when it is dropped.
pub(super) struct Upload {
    body: Option<Incoming>,
    /// Whether the client waits for `100 Continue`, which the first read sends.
    held_back: bool,
}

impl Upload {
    pub(super) fn new(body: Incoming, headers: &HeaderMap) -> Self {
        Self {
            body: Some(body),
            held_back: headers.contains_key(header::EXPECT),
        }
    }

    /// The `Content-Length`, or 0 for chunks.
    pub(super) fn announced(&self) -> u64 {
        self.body.as_ref().map_or(0, |it| it.size_hint().lower())
    }

    pub(super) async fn read(mut self, quota: &Quota) -> Result<Body, Problem> {
        let mut spool = Spool::new(MAX_BODY_BYTES, quota);
        spool.reserve(self.announced())?;
        self.held_back = false;
        let pace = Pace::new(Direction::Receiving, None, BODY_TIMEOUT, false);
        let read = async {
            while let Some(body) = &mut self.body {
                match body.frame().await {
                    Some(Ok(frame)) => {
                        let data = frame.into_data().unwrap_or_default();
                        spool.push(&data)?;
                        pace.advance(data.len());
                    }
                    Some(Err(_)) => {
                        let detail = format!("The body broke off after {} bytes.", spool.len());
                        return Err(Problem::new(&MALFORMED_REQUEST, detail));
                    }
                    None => self.body = None,
                }
            }
            Ok(())
        };
        let Ok(read) = pace.watch(read).await else {
            self.body = None;
            let step = STEP_BYTES >> 10;
            let detail = format!("Less than {step} KiB of the body arrived in {BODY_TIMEOUT:?}.");
            return Err(Problem::new(&SLOW_REQUEST, detail));
        };
        read.and_then(|()| Ok(spool.finish()?))
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let Some(mut body) = self.body.take().filter(|_| !self.held_back) else {
            return;
        };
        let discard = async move { while let Some(Ok(_)) = body.frame().await {} };
        tokio::spawn(tokio::time::timeout(BODY_TIMEOUT, discard));
    }
}

impl From<SpoolError> for Problem {
    fn from(error: SpoolError) -> Self {
        match error {
            SpoolError::TooLong { limit } => Self::new(
                &BODY_TOO_LARGE,
                format!("The body must be at most {limit} bytes."),
            ),
            error => Self::new(&NO_SPACE, format!("{error}; {}.", error.next_step())),
        }
    }
}
