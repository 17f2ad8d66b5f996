//! A request in words, and what is sent for it.

use std::fmt;

use bytes::Bytes;
use byzantine_proof::Digest;
use http::uri::Scheme;
use http::{HeaderMap, HeaderValue, Method, Request, Uri, header};

use crate::client::fresh_key;
use crate::client::http_client::parse_url;
use crate::error::CliError;

/// The `Host` of a client of the first gateway of `byz run`.
pub(crate) const GATEWAY: &str = "127.0.0.1:15080";

/// The agreed time that the first request gets, in milliseconds; each next one is a second later.
const FIRST_TIME_MS: u64 = 1_700_000_000_000;

/// What all replicas take for the time of a call.
pub(crate) fn time(ordinal: u64) -> u64 {
    FIRST_TIME_MS + ordinal * 1000
}

/// What all replicas make the randomness of a call with.
pub(crate) fn seed(ordinal: u64) -> Digest {
    Digest::of(&ordinal.to_be_bytes())
}

/// A request; `{i}` in target and body stands for its number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Exchange {
    pub(crate) method: String,
    pub(crate) target: String,
    pub(crate) body: String,
    /// If present, it replaces `body`, and `{i}` has no meaning.
    pub(crate) recorded: Option<Recorded>,
}

/// What a client has sent besides the method and the target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Recorded {
    pub(crate) fields: HeaderMap,
    pub(crate) body: Bytes,
    /// The status that it got; 0 on an unordered path.
    pub(crate) status: u16,
}

impl Exchange {
    /// Reads `METHOD PATH [BODY]`.
    ///
    /// # Errors
    /// [`CliError::Usage`].
    pub(crate) fn parse(text: &str) -> Result<Self, CliError> {
        let refused = || CliError::Usage {
            problem: format!("`{text}` is not a request"),
            next: "write METHOD PATH [BODY], such as 'GET /accounts'",
        };
        let mut words = text.trim().splitn(3, ' ');
        let (method, target) = (words.next().unwrap_or_default(), words.next());
        let target = target.ok_or_else(refused)?;
        let known = !method.is_empty() && method.bytes().all(|byte| byte.is_ascii_uppercase());
        let visible = target.bytes().all(|byte| byte.is_ascii_graphic());
        if !known || !target.starts_with('/') || !visible {
            return Err(refused());
        }
        let (method, target) = (method.to_owned(), target.to_owned());
        Ok(Self {
            method,
            target,
            body: words.next().unwrap_or_default().to_owned(),
            recorded: None,
        })
    }

    /// `None` if the target is not a path.
    pub(crate) fn recorded(method: &Method, target: &str, recorded: Recorded) -> Option<Self> {
        let is_path = target.starts_with('/') && target.parse::<Uri>().is_ok();
        is_path.then(|| Self {
            method: method.to_string(),
            target: target.to_owned(),
            body: String::new(),
            recorded: Some(recorded),
        })
    }

    /// Whether its method promises to change nothing.
    pub(crate) fn is_read(&self) -> bool {
        matches!(&*self.method, "GET" | "HEAD" | "OPTIONS" | "PROPFIND")
    }

    /// The target without its query.
    pub(crate) fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// The body, in which `{i}` is not replaced.
    pub(crate) fn content(&self) -> &[u8] {
        let recorded = self.recorded.as_ref();
        recorded.map_or(self.body.as_bytes(), |it| &it.body)
    }

    /// The status that a recorded client got from an ordered request.
    pub(crate) fn recorded_status(&self) -> Option<u16> {
        Some(self.recorded.as_ref()?.status).filter(|status| *status != 0)
    }

    /// What a client sends to a gateway.
    ///
    /// # Errors
    /// Fails if the address and the target do not form a URL.
    pub(crate) fn request(&self, address: &str, number: u64) -> Result<Request<Bytes>, CliError> {
        let filled = |text: &str| text.replace("{i}", &number.to_string());
        let (url, body) = match self.recorded {
            Some(_) => (self.target.clone(), String::new()),
            None => (filled(&self.target), filled(&self.body)),
        };
        let mut request = Request::builder()
            .method(self.method.as_str())
            .uri(parse_url(&format!("{address}{url}"))?)
            .header("idempotency-key", fresh_key().to_string());
        if !body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request = request.body(body.into());
        let mut request = request.expect("method and URL were checked");
        if let Some(recorded) = &self.recorded {
            request.headers_mut().extend(recorded.fields.clone());
            *request.body_mut() = recorded.body.clone();
        }
        Ok(request)
    }

    /// What a sidecar sends to the app at `address` as call number `ordinal`.
    ///
    /// # Errors
    /// Fails if the address and the target do not form a URL.
    pub(crate) fn stamped(&self, address: &str, ordinal: u64) -> Result<Request<Bytes>, CliError> {
        let mut request = self.request(address, ordinal)?;
        let mut own = std::mem::take(request.headers_mut());
        let mut stamps = vec![
            // The preloaded library recognises a request by this first field.
            ("byzantine-time", time(ordinal).to_string()),
            ("x-forwarded-proto", "http".to_owned()),
            ("accept-encoding", "identity".to_owned()),
            ("idempotency-key", format!("\"{ordinal}\"")),
            ("byzantine-seed", seed(ordinal).to_string()),
            ("byzantine-ordinal", ordinal.to_string()),
        ];
        if matches!(self.method.as_str(), "POST" | "PUT" | "PATCH") {
            stamps.push(("content-length", request.body().len().to_string()));
        }
        let headers = request.headers_mut();
        for (name, value) in stamps {
            own.remove(name);
            headers.insert(name, value.parse().expect("these are printable"));
        }
        headers.insert(header::HOST, HeaderValue::from_static(GATEWAY));
        headers.extend(own);
        Ok(request)
    }

    /// What a gateway receives as request number `ordinal`, with the user's `host` and `fields`.
    pub(crate) fn customized(
        &self,
        ordinal: u64,
        scheme: &Scheme,
        host: &HeaderValue,
        fields: &HeaderMap,
    ) -> Result<Request<Bytes>, CliError> {
        let mut request = self.request("http://app", ordinal)?;
        let target = request.uri().path_and_query().cloned();
        *request.uri_mut() = target.map_or_default(Uri::from);
        let headers = request.headers_mut();
        headers.extend(fields.clone());
        headers.insert(header::HOST, host.clone());
        for (name, value) in [
            ("x-forwarded-proto", scheme.to_string()),
            ("idempotency-key", format!("\"{ordinal}\"")),
        ] {
            headers.insert(name, value.parse().expect("these are printable"));
        }
        Ok(request)
    }
}

impl fmt::Display for Exchange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.method, self.target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_read() {
        let read = Exchange::parse("POST /a?b {\"c\": 1}").unwrap();
        assert_eq!(
            (read.method.as_str(), read.target.as_str()),
            ("POST", "/a?b")
        );
        assert_eq!(read.body, "{\"c\": 1}");
        for bad in ["", "GET", "get /", "GET a", "GET /ä"] {
            assert!(Exchange::parse(bad).is_err(), "{bad}");
        }
    }
}
