//! Recognizes an app that speaks only HTTP/2, from the bytes that it sends anyway.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use byzantine_status::Cause;

/// What the app's latest connection began with.
#[derive(Clone, Default)]
pub(crate) struct Protocol {
    only_http2: Arc<AtomicBool>,
}

impl Protocol {
    /// Takes the first bytes that the app sent on a connection.
    pub(crate) fn observe(&self, start: &[u8]) {
        // RFC 9113 §3.4: a SETTINGS frame on stream 0, or at once a GOAWAY.
        let http2 = matches!(start, [0, _, _, 4 | 7, 0, 0, 0, 0, 0, ..]);
        if !self.only_http2.swap(http2, Relaxed) && http2 {
            tracing::warn!("{}", Cause::OnlyHttp2);
        }
    }

    /// The cause, if the app cannot be called.
    pub(crate) fn trouble(&self) -> Option<Cause> {
        self.only_http2.load(Relaxed).then_some(Cause::OnlyHttp2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_trouble_lasts_until_the_app_sends_something_else() {
        let protocol = Protocol::default();
        for other in [&b"HTTP/1.1 200 OK\r\n"[..], b"SSH-2.0-x\r\n", &[0; 9]] {
            protocol.observe(&[0, 0, 0, 4, 0, 0, 0, 0, 0]);
            assert_eq!(protocol.trouble(), Some(Cause::OnlyHttp2));
            protocol.observe(other);
            assert_eq!(protocol.trouble(), None);
        }
    }
}
