//! Waits for the app to close the connection of a call before the next call begins.
//!
//! A handler may go on after its response. Servers with a thread for each connection would run the
//! next call beside it, in an order that differs between replicas.

use std::sync::Mutex;
use std::time::Duration;

use byzantine_base::runtime::app_timers::AppTimers;
use byzantine_base::runtime::tasks::lock;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::task::JoinSet;

/// The connections whose responses are complete.
pub(crate) struct Closing {
    connections: Mutex<JoinSet<()>>,
    /// How long the app may keep one open.
    limit: Duration,
}

impl Closing {
    pub(crate) fn new(limit: Duration) -> Self {
        let connections = Mutex::default();
        Self { connections, limit }
    }

    /// Discards what else the app sends on a connection on which nothing more is sent to it, and calls
    /// `stray` if there is anything.
    pub(crate) fn add(
        &self,
        mut stream: impl AsyncRead + Unpin + Send + 'static,
        timers: AppTimers,
        stray: impl FnOnce() + Send + 'static,
    ) {
        let limit = self.limit;
        lock(&self.connections).spawn(async move {
            let drained = async {
                if stream.read_u8().await.is_ok() {
                    stray();
                    // An error ends the connection too.
                    let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
                }
            };
            let drained = timers.during(drained);
            if tokio::time::timeout(limit, drained).await.is_err() {
                tracing::warn!(
                    "the app did not close a connection within `app.timeout` of its response, so \
                     the next call may run beside its handler; make the app close a connection \
                     when the client has, or raise the timeout"
                );
            }
        });
    }

    /// Returns when all connections are closed.
    pub(crate) async fn wait(&self) {
        let mut connections = {
            let mut all = lock(&self.connections);
            if all.is_empty() {
                return;
            }
            std::mem::take(&mut *all)
        };
        while connections.join_next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use tokio::io::{AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn the_wait_discards_stray_bytes_and_ends_when_the_app_closes() {
        let (closing, (ours, mut theirs)) = (Closing::new(Duration::from_hours(1)), duplex(8));
        closing.add(ours, AppTimers::default(), || {});
        theirs.write_all(&[0; 100]).await.unwrap();
        let mut wait = pin!(closing.wait());
        let polled = wait.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_pending());
        drop(theirs);
        wait.await;
    }

    #[tokio::test]
    async fn a_connection_that_the_app_keeps_open_is_closed_at_the_limit() {
        let (closing, (ours, mut theirs)) = (Closing::new(Duration::from_millis(1)), duplex(8));
        closing.add(ours, AppTimers::default(), || {});
        closing.wait().await;
        assert!(theirs.write_all(&[0]).await.is_err());
    }
}
