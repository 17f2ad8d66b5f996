//! A verification that still needs the response's body.

use std::io::Read;

use crate::bare_stream;
use crate::content::Content;
use crate::verify_error::VerifyError;

/// A response whose proof, status and header fields have been verified, but not its body.
///
/// Nothing but the certified length and digest is available before [`Pending::finish`], so a caller
/// can bound a download but cannot use a response that is only partly verified.
#[derive(Debug, Clone)]
#[must_use = "the response is not verified until `finish` succeeds"]
pub struct Pending<T> {
    certified: Content,
    /// The result of the checks that follow that of the body.
    outcome: Result<T, VerifyError>,
}

impl<T> Pending<T> {
    /// The length and digest that the body must have once its content codings are undone.
    pub fn certified(&self) -> Content {
        self.certified
    }

    /// Undoes the codings of a body as [`verify`](crate::verify()) does. `None` if one is unknown,
    /// or the start of the body is unacceptable.
    ///
    /// The reader fails unless each coding is one stream with nothing around it, and yields at most
    /// the certified length. Use what it yields: only that is certified, not `body`.
    pub fn decoder<'a>(
        &self,
        content_encoding: &str,
        body: impl Read + 'a,
    ) -> Option<Box<dyn Read + 'a>> {
        bare_stream::undo(content_encoding, body, self.certified.length)
    }

    /// Completes the verification. The `body` field of the result is empty.
    ///
    /// If a body differs from [`Pending::certified`] and has a `Content-Encoding`, decode it with
    /// [`Pending::decoder`] first.
    ///
    /// # Errors
    /// [`VerifyError::Body`], or the first of the later checks that fails.
    pub fn finish(self, received: Content) -> Result<T, VerifyError> {
        if received != self.certified {
            return Err(self.certified.mismatch(received));
        }
        self.outcome
    }

    pub(crate) fn new(certified: Content, outcome: Result<T, VerifyError>) -> Self {
        Self { certified, outcome }
    }

    /// For a caller that has checked the body.
    pub(crate) fn into_outcome(self) -> Result<T, VerifyError> {
        self.outcome
    }

    /// Converts the result that [`Pending::finish`] will return. `convert` runs at once, on a response
    /// whose body is not verified yet, so it must not use it.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Pending<U> {
        Pending::new(self.certified, self.outcome.map(convert))
    }
}
