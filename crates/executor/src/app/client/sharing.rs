//! Passes a connection from one call to the next or closes it, and notices a server that breaks its
//! declaration of `connections: Reuse`. `reuse.rs` holds the state.

use byzantine_behavior::Feature;
use http::StatusCode;
use tokio::io::AsyncRead;
use tokio::time::Instant;

use super::{AppClient, EXIT_GRACE, Earlier, MAX_IDLE_TIME};
use crate::app::failure::CallFailure;
use crate::app::instance::{Callee, Instance};
use crate::app::plain_connection::PlainConnection;
use crate::app::reuse::{Kept, Turn};
use crate::app::stream::Unread;
use crate::app::unread_body::is_known_server;

impl AppClient {
    /// Ends the reuse if it may have caused this failure of a running app. Nothing shows whether the
    /// server took the request, so the failure is no result of the call.
    pub(super) async fn doubt(
        &self,
        failure: CallFailure,
        before: Turn,
        turn: Turn,
    ) -> CallFailure {
        match failure {
            CallFailure::Unreadable(_) => self.reuse.note_stray_bytes(before),
            CallFailure::Dropped | CallFailure::Cut(_) => self.reuse.note_close(turn),
            other => return other,
        }
        // A handler may still run, and must not meet a second attempt.
        self.closing.wait().await;
        CallFailure::OnReuse
    }

    /// Fails if a response may be that of a server which has taken the unread body of the call before
    /// for the beginning of this request.
    pub(super) async fn check_refusal(
        &self,
        earlier: Earlier,
        status: StatusCode,
        closes: bool,
    ) -> Result<(), CallFailure> {
        match (earlier, status.as_u16()) {
            (Earlier::Turn(before), 400 | 501 | 505)
                if before.has_body && closes && !Box::pin(self.has_known_server()).await =>
            {
                self.reuse.note_unread_body(before);
                Err(CallFailure::OnReuse)
            }
            _ => Ok(()),
        }
    }

    /// Whether a request that the server has read ends as it would on a connection of its own. A client
    /// could otherwise have every app rebuilt, with a request that the server refuses or drops.
    pub(super) async fn has_known_server(&self) -> bool {
        self.behavior().has(Feature::KnownServers) && is_known_server(&self.address).await
    }

    /// The connection of the call before this one, if it is to be reused and still can be.
    pub(super) async fn take_kept(&self, turn: Option<Turn>, callee: Callee<'_>) -> Option<Kept> {
        let kept = self.reuse.take()?;
        let is_next = |it: &Turn| it.ordinal == kept.after.ordinal + 1;
        if let Some(turn) = turn.filter(|it| is_next(it) && kept.instance == *callee.instance) {
            match kept.connection.stream().unread() {
                Unread::Nothing => return Some(kept),
                // A server may close a connection that is idle, or all of them when it exits.
                Unread::End if kept.since.elapsed() < MAX_IDLE_TIME => {
                    if Box::pin(self.survives(callee.instances, callee.instance, EXIT_GRACE)).await
                    {
                        self.reuse.note_close(turn);
                    }
                }
                Unread::End | Unread::Bytes => {}
            }
        }
        self.close(kept.connection, Some(kept.after));
        self.closing.wait().await;
        None
    }

    /// Keeps a connection for the next call of the batch, or else closes it.
    pub(super) fn pass_on(
        &self,
        connection: PlainConnection,
        to: &Instance,
        turn: Option<Turn>,
        open: bool,
    ) {
        match turn.filter(|it| open && it.is_followed && self.reuse.applies_to(it.ordinal + 1)) {
            Some(after) => self.reuse.keep(Kept {
                connection,
                instance: to.clone(),
                after,
                since: Instant::now(),
            }),
            None => self.close(connection, turn),
        }
    }

    /// Tells the app that no further request follows on a connection.
    fn close(&self, mut connection: PlainConnection, after: Option<Turn>) {
        connection.stream_mut().end_requests();
        self.await_close(connection.into_stream(), after);
    }

    /// Has the next call wait until the app closes this connection. Any bytes that follow the response
    /// to the call `after` end the reuse.
    pub(super) fn await_close(
        &self,
        stream: impl AsyncRead + Unpin + Send + 'static,
        after: Option<Turn>,
    ) {
        let watched = after.map(|it| (it, self.reuse.clone()));
        self.closing.add(stream, self.timers_of_call(), move || {
            watched.inspect(|(after, reuse)| reuse.note_stray_bytes(*after));
        });
    }

    /// Closes the connection that waits for the next call, if there is one.
    pub(crate) fn close_kept(&self) {
        if let Some(kept) = self.reuse.take() {
            self.close(kept.connection, Some(kept.after));
        }
    }
}
