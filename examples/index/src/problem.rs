//! Responses: JSON documents, and the problem documents of RFC 9457.

use std::fmt::Display;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{Response, StatusCode};
use serde::Serialize;

use crate::limits::MAX_QUOTED_CHARS;

pub(crate) type Result<T> = std::result::Result<T, Problem>;

/// Why a request is refused, and what to do next.
#[derive(Debug)]
pub(crate) struct Problem {
    status: StatusCode,
    detail: String,
}

impl Problem {
    pub(crate) fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self { status, detail }
    }

    /// The request cannot be read.
    pub(crate) fn malformed(what: &str, cause: impl Display, next: &str) -> Self {
        let detail = format!("{what} is malformed: {}; {next}", quoted(cause));
        Self::new(StatusCode::BAD_REQUEST, detail)
    }

    /// The request is well formed, but its signatures do not prove what they should.
    pub(crate) fn unproven(what: &str, cause: impl Display, next: &str) -> Self {
        let detail = format!("{what} does not verify: {}; {next}", quoted(cause));
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, detail)
    }

    pub(crate) fn into_response(self) -> Response<Bytes> {
        #[derive(Serialize)]
        struct Document {
            status: u16,
            detail: String,
        }
        let (status, detail) = (self.status.as_u16(), self.detail);
        let body = serialized(&Document { status, detail });
        let mut response = content("application/problem+json", body);
        *response.status_mut() = self.status;
        response
    }
}

impl Display for Problem {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.detail.fmt(formatter)
    }
}

pub(crate) fn json(document: &impl Serialize) -> Response<Bytes> {
    content("application/json", serialized(document))
}

pub(crate) fn content(media_type: &'static str, body: String) -> Response<Bytes> {
    let mut response = Response::new(body.into());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Somebody else's text: short, and without control characters.
pub(crate) fn quoted(text: impl Display) -> String {
    let printable = |one: char| if one.is_control() { ' ' } else { one };
    let text = text.to_string();
    text.chars().take(MAX_QUOTED_CHARS).map(printable).collect()
}

fn serialized(document: &impl Serialize) -> String {
    serde_json::to_string(document).expect("all maps have strings as keys") + "\n"
}
