//! The request that a user describes on the command line.

use std::ffi::{OsStr, OsString};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use clap::Args;
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::error::CliError;
use body::BodyOptions;

pub(crate) mod body;

/// The options that describe a request, named as curl names them.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct RequestOptions {
    #[command(flatten)]
    pub(crate) body: BodyOptions,
    /// A request header, such as 'Content-Type: application/json'; may be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE")]
    pub(crate) headers: Vec<OsString>,
    /// Credentials for HTTP basic authentication
    #[arg(short, long, value_name = "USER:PASSWORD")]
    pub(crate) user: Option<String>,
    /// The User-Agent header
    #[arg(short = 'A', long, value_name = "NAME")]
    pub(crate) user_agent: Option<String>,
    /// A cookie to send; may be repeated
    #[arg(short = 'b', long = "cookie", value_name = "NAME=VALUE")]
    pub(crate) cookies: Vec<String>,
    /// The Idempotency-Key; a request that is repeated with the same key runs only once
    #[arg(long, value_name = "KEY")]
    pub(crate) key: Option<String>,
}

impl RequestOptions {
    /// The headers from `-H`, and those that other options stand for unless `-H` sets them.
    pub(crate) fn fields(&self) -> Result<HeaderMap, CliError> {
        let mut fields = parse_headers(&self.headers)?;
        for line in self.implied_headers()? {
            let (name, value) = field(line.as_bytes())?;
            fields.entry(name).or_insert(value);
        }
        Ok(fields)
    }

    fn implied_headers(&self) -> Result<Vec<String>, CliError> {
        let mut lines = Vec::new();
        if let Some(user) = &self.user {
            if !user.contains(':') {
                return Err(CliError::Usage {
                    problem: "-u has no password, and byz does not prompt for one".to_owned(),
                    next: "write -u USER:PASSWORD, or -u USER: for an empty password",
                });
            }
            let credentials = BASE64_STANDARD.encode(user);
            lines.push(format!("Authorization: Basic {credentials}"));
        }
        if self.cookies.iter().any(|cookie| !cookie.contains('=')) {
            return Err(CliError::Usage {
                problem: "-b does not read cookie files".to_owned(),
                next: "write -b NAME=VALUE, or use curl through `byz proxy`",
            });
        }
        if !self.cookies.is_empty() {
            lines.push(format!("Cookie: {}", self.cookies.join("; ")));
        }
        let agent = self.user_agent.iter().filter(|name| !name.is_empty());
        lines.extend(agent.map(|name| format!("User-Agent: {name}")));
        if self.body.is_json() {
            lines.extend(["Content-Type", "Accept"].map(|name| format!("{name}: {}", body::JSON)));
        }
        Ok(lines)
    }
}

/// Parses the values of `-H`.
pub(crate) fn parse_headers(lines: &[impl AsRef<OsStr>]) -> Result<HeaderMap, CliError> {
    let lines = lines.iter().map(|it| it.as_ref().as_encoded_bytes());
    lines.map(field).collect()
}

fn field(line: &[u8]) -> Result<(HeaderName, HeaderValue), CliError> {
    let refused = || CliError::Usage {
        problem: format!("`{}` is not a header field", String::from_utf8_lossy(line)),
        next: "write 'Name: value' in quotes, such as -H 'Content-Type: application/json'",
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
