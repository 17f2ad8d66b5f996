//! Responses, and the refusals that become problem documents.

use bytes::Bytes;
use http::Response;
use rusqlite::{Connection, Transaction};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::limits::MAX_DETAIL_CHARACTERS;

/// A response, in the form in which it is stored with its ordinal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// The header fields.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
}

impl Answer {
    /// Converts it for an HTTP server.
    ///
    /// # Errors
    /// If the status or a header field is invalid.
    pub fn into_response(self) -> http::Result<Response<Bytes>> {
        let mut response = Response::builder().status(self.status);
        for (name, value) in self.headers {
            response = response.header(name, value);
        }
        response.body(self.body.into())
    }

    pub(crate) fn new(status: u16, media_type: &str, body: String) -> Self {
        let headers = vec![("content-type".to_owned(), media_type.to_owned())];
        Self {
            status,
            headers,
            body,
        }
    }

    pub(crate) fn ok(content: &Value) -> Self {
        Self::new(200, "application/json", format!("{content}\n"))
    }

    pub(crate) fn created(content: &Value) -> Self {
        Self::new(201, "application/json", format!("{content}\n"))
    }
}

/// For responses whose body is UTF-8.
impl From<Response<Bytes>> for Answer {
    fn from(response: Response<Bytes>) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers = response.headers().iter();
        let headers = headers.map(|(name, value)| (name.to_string(), text(value.as_bytes())));
        Self {
            status: response.status().as_u16(),
            headers: headers.collect(),
            body: text(response.body()),
        }
    }
}

/// Why a request had no effect.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{1}")]
    Refused(Code, String),
    #[error(transparent)]
    Database(#[from] rusqlite::Error),
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The member `code` of a problem document.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Code {
    Invalid,
    Unsigned,
    Forbidden,
    UnknownBank,
    NotFound,
    Method,
    TooLarge,
    BadProof,
    NotAReceipt,
    Full,
    NotConfigured,
    Duplicate,
    PolicyFixed,
    InsufficientFunds,
    NoRoute,
    Notaries,
    Decided,
    Expired,
    NotExpired,
    NotLast,
    WrongBank,
    Epoch,
}

impl Code {
    /// `detail` gives the cause and the next step.
    pub(crate) fn error(self, detail: impl Into<String>) -> Error {
        Error::Refused(self, detail.into())
    }

    pub(crate) fn refuse<T>(self, detail: impl Into<String>) -> Result<T> {
        Err(self.error(detail))
    }

    /// The RFC 9457 problem document.
    pub(crate) fn answer(self, detail: &str) -> Answer {
        let detail: String = detail.chars().take(MAX_DETAIL_CHARACTERS).collect();
        let status = self.status();
        let problem = json!({ "status": status, "code": self, "detail": detail });
        Answer::new(status, "application/problem+json", format!("{problem}\n"))
    }

    fn status(self) -> u16 {
        match self {
            Self::Invalid => 400,
            Self::Unsigned => 401,
            Self::Forbidden | Self::UnknownBank => 403,
            Self::NotFound => 404,
            Self::Method => 405,
            Self::TooLarge => 413,
            Self::BadProof | Self::NotAReceipt => 422,
            Self::Full => 507,
            _ => 409,
        }
    }
}

/// Runs a handler, and undoes its changes if it refuses the request.
pub(crate) fn atomically(
    transaction: &mut Transaction<'_>,
    handler: impl FnOnce(&Connection) -> Result<Answer>,
) -> rusqlite::Result<Answer> {
    let savepoint = transaction.savepoint()?;
    match handler(&savepoint) {
        Ok(answer) => savepoint.commit().map(|()| answer),
        // An uncommitted savepoint is rolled back.
        Err(Error::Refused(code, detail)) => savepoint.finish().map(|()| code.answer(&detail)),
        Err(Error::Database(error)) => Err(error),
    }
}
