//! The HTTP settings that decide what is ordered and certified.

use std::fmt;

use byzantine_behavior::Feature;

use crate::text::{decimal, is_lower_token, small_decimal};

/// The largest body limit: 1 GiB.
const MAX_BODY_BYTES: u64 = 1 << 30;

/// Ends the text where client signatures are on. Earlier releases read the text without it.
const CLIENT_SIGNATURES: &str = " client-signatures=on";

/// The HTTP settings of one configuration. A replay uses those that held at each sequence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpSettings {
    /// The version of the HTTP rules, from 1.
    pub behavior: u32,
    /// The largest request or response body.
    pub max_body_bytes: u64,
    /// How long a response belongs to its `Idempotency-Key`.
    pub key_retention_ms: u64,
    /// Request headers that the app does not get: lower case, sorted, none twice.
    pub drop_request_headers: Vec<String>,
    /// Response headers that are not certified, likewise.
    pub drop_response_headers: Vec<String>,
    /// The hosts that the app may see; the first is the default.
    pub hosts: Vec<String>,
    /// Whether replicas verify client signatures.
    pub client_signatures: bool,
}

impl HttpSettings {
    /// The highest behavior version that this release knows, and that of new services.
    pub const LATEST_BEHAVIOR: u32 = byzantine_behavior::LATEST;

    /// Whether the behavior version of these settings has a feature.
    pub const fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.behavior)
    }

    /// Valid settings that stand in for unknown ones, as at the start of a chain whose first proof
    /// replaces them. Not for serving requests.
    #[must_use]
    pub const fn placeholder() -> Self {
        Self {
            behavior: 1,
            max_body_bytes: 1,
            key_retention_ms: 0,
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: Vec::new(),
            client_signatures: false,
        }
    }

    /// Returns these settings with header names in their only accepted form.
    #[must_use]
    pub fn normalized(mut self) -> Self {
        for names in [
            &mut self.drop_request_headers,
            &mut self.drop_response_headers,
        ] {
            for name in &mut *names {
                name.make_ascii_lowercase();
            }
            names.sort_unstable();
            names.dedup();
        }
        self
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let shorter = text.strip_suffix(CLIENT_SIGNATURES);
        let mut words = shorter.unwrap_or(text).split(' ');
        let mut value = |name: &str| words.next()?.strip_prefix(name)?.strip_prefix('=');
        let settings = Self {
            behavior: small_decimal(value("behavior")?)
                .filter(|it| byzantine_behavior::is_known(*it))?,
            max_body_bytes: decimal(value("max-body")?)
                .filter(|it| (1..=MAX_BODY_BYTES).contains(it))?,
            key_retention_ms: decimal(value("key-retention")?)?,
            drop_request_headers: names(value("drop-request")?)?,
            drop_response_headers: names(value("drop-response")?)?,
            hosts: list(value("hosts")?, |it| {
                it.bytes().all(|b| b.is_ascii_graphic())
            })?,
            client_signatures: shorter.is_some(),
        };
        words.next().is_none().then_some(settings)
    }
}

impl fmt::Display for HttpSettings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "behavior={} max-body={} key-retention={} drop-request={} drop-response={} hosts={}",
            self.behavior,
            self.max_body_bytes,
            self.key_retention_ms,
            self.drop_request_headers.join(","),
            self.drop_response_headers.join(","),
            self.hosts.join(","),
        )?;
        if self.client_signatures {
            formatter.write_str(CLIENT_SIGNATURES)?;
        }
        Ok(())
    }
}

fn names(text: &str) -> Option<Vec<String>> {
    list(text, is_lower_token).filter(|all| all.is_sorted_by(|one, next| one < next))
}

fn list(text: &str, valid: impl Fn(&str) -> bool) -> Option<Vec<String>> {
    if text.is_empty() {
        return Some(Vec::new());
    }
    let item = |it: &str| (!it.is_empty() && valid(it)).then(|| it.to_owned());
    text.split(',').map(item).collect()
}
