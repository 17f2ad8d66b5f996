//! The two kinds of verified response: one from the log, and an unordered read.

use byzantine_cli_base::files::spool::Body;
use byzantine_proof::{
    Field, PROOF_HEADER, READ_HEADER, READ_PROOF_HEADER, ResponseLeaf, Verified, VerifiedRead,
};
use http::{HeaderValue, Method, Request};

use super::{Client, Key};
use crate::client::explanation::Facts;

/// Everything that was verified but the body.
pub(crate) enum Proven {
    Logged(Verified),
    Read(VerifiedRead),
}

impl Proven {
    pub(crate) const fn leaf(&self) -> &ResponseLeaf {
        match self {
            Self::Logged(it) => &it.leaf,
            Self::Read(it) => &it.leaf,
        }
    }

    pub(crate) fn fields(&self) -> &[Field] {
        match self {
            Self::Logged(it) => &it.fields,
            Self::Read(it) => &it.fields,
        }
    }

    pub(crate) fn facts(&self) -> Facts<'_> {
        match self {
            Self::Logged(it) => it.into(),
            Self::Read(it) => it.into(),
        }
    }

    /// The header that carries its proof.
    pub(crate) const fn header(&self) -> &'static str {
        match self {
            Self::Logged(_) => PROOF_HEADER,
            Self::Read(_) => READ_PROOF_HEADER,
        }
    }
}

impl Client {
    /// Asks for an unordered read if the user wants those and this request can be one, and returns
    /// whether it did. A caller's own key may have been sent before, and asks for that response.
    pub(super) fn ask_for_read(&self, request: &mut Request<Body>, key: &Key) -> bool {
        let asks = self.options.unordered_reads
            && matches!(*request.method(), Method::GET | Method::HEAD)
            && request.body().is_empty()
            && key.is_fresh()
            && self.signer.is_none();
        request.headers_mut().remove(READ_HEADER);
        if asks {
            request
                .headers_mut()
                .insert(READ_HEADER, HeaderValue::from_static("1"));
        }
        asks
    }
}
