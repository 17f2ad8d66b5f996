//! The request that a user describes on the command line.

use std::ffi::OsString;
use std::path::Path;

use clap::Args;
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::error::CliError;
use crate::files;

/// The options that describe a request, named as curl names them.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct RequestOptions {
    /// The body; `@FILE` reads a file, `@-` standard input
    #[arg(
        short = 'd',
        long = "data-binary",
        visible_alias = "body",
        value_name = "BODY"
    )]
    pub(crate) body: Option<String>,
    /// A header field to send, such as 'Content-Type: application/json'; may be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE")]
    pub(crate) headers: Vec<OsString>,
    /// The Idempotency-Key; the same key names the same request, however often it is sent
    #[arg(long, value_name = "KEY")]
    pub(crate) key: Option<String>,
}

impl RequestOptions {
    pub(crate) fn body(&self) -> Result<Vec<u8>, CliError> {
        match self.body.as_deref() {
            None => Ok(Vec::new()),
            Some(text) => match text.strip_prefix('@') {
                Some(path) => files::read(Path::new(path)),
                None => Ok(text.as_bytes().to_vec()),
            },
        }
    }

    pub(crate) fn fields(&self) -> Result<HeaderMap, CliError> {
        self.headers
            .iter()
            .map(|it| field(it.as_encoded_bytes()))
            .collect()
    }
}

fn field(line: &[u8]) -> Result<(HeaderName, HeaderValue), CliError> {
    let refused = || CliError::Header {
        text: String::from_utf8_lossy(line).into_owned(),
    };
    let colon = line.iter().position(|byte| *byte == b':');
    let (name, value) = line.split_at(colon.ok_or_else(refused)?);
    Ok((
        HeaderName::from_bytes(name).map_err(|_| refused())?,
        HeaderValue::from_bytes(value[1..].trim_ascii()).map_err(|_| refused())?,
    ))
}

/// Header fields as the verifier takes them.
pub(crate) fn borrowed(fields: &HeaderMap) -> Vec<(&str, &[u8])> {
    let fields = fields.iter();
    fields
        .map(|(name, value)| (name.as_str(), value.as_bytes()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_read_as_curl_reads_them() {
        let (name, value) = field(b"X-Tenant:  a ").unwrap();
        assert_eq!((name.as_str(), value.as_bytes()), ("x-tenant", &b"a"[..]));
        assert_eq!(field(b"x:").unwrap().1, "");
        for bad in ["x", "a b: c", ": c", "a: \u{1}"] {
            assert!(field(bad.as_bytes()).is_err(), "{bad}");
        }
    }
}
