//! The body of `POST /reports`: a provider, and the output of `byz audit --replay --output json`.

use byzantine_proof::{Digest, Membership};
use http::Uri;
use serde::{Deserialize, Serialize};

use crate::limits::{MAX_GATEWAYS, MAX_NAME_BYTES, MAX_URL_BYTES};
use crate::problem::{Problem, Result, quoted};

/// A report whose parts are well formed.
pub(crate) struct Report {
    pub(crate) app: String,
    pub(crate) membership: Membership,
    pub(crate) gateways: Vec<String>,
    pub(crate) audit: Audit,
    /// The complaints whose checkpoints the audit was given.
    pub(crate) complaints: Vec<String>,
}

/// What the index keeps of an audit.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Audit {
    pub(crate) result: Outcome,
    /// The size and root of the log that was replayed.
    pub(crate) leaves: u64,
    root: Option<String>,
    /// Why it did not pass.
    pub(crate) reason: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Passed,
    Wrong,
    Undecided,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    app: String,
    membership: String,
    gateways: Vec<String>,
    audit: AuditOutput,
    #[serde(default)]
    complaints: Vec<String>,
}

/// Other fields are ignored, so that later releases of `byz` may add some.
#[derive(Deserialize)]
struct AuditOutput {
    result: Outcome,
    service: Option<String>,
    leaves: Option<u64>,
    root: Option<String>,
    finding: Option<Finding>,
    undecided: Option<Undecided>,
}

#[derive(Deserialize)]
struct Finding {
    kind: String,
    sequence: u64,
    request: Option<String>,
}

#[derive(Deserialize)]
struct Undecided {
    cause: String,
}

impl Report {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let body: Body = serde_json::from_str(text).map_err(|error| {
            let next = "send JSON with `app`, `membership`, `gateways` and `audit`";
            Problem::malformed("the report", error, next)
        })?;
        check_app(&body.app)?;
        check_gateways(&body.gateways)?;
        let membership = first_membership(&body.membership)?;
        Ok(Self {
            audit: body.audit.checked(&membership)?,
            app: body.app,
            membership,
            gateways: body.gateways,
            complaints: body.complaints,
        })
    }
}

impl AuditOutput {
    fn checked(self, membership: &Membership) -> Result<Audit> {
        let malformed = |cause: &str| {
            let next = "send the output of `byz audit --replay --output json` for this provider";
            Problem::malformed("`audit`", cause, next)
        };
        let service = membership.service().to_string();
        let is_known = self.service.is_some();
        if self.service.is_some_and(|audited| audited != service) {
            return Err(malformed("it is of another service than the membership"));
        }
        if (self.root.as_deref()).is_some_and(|root| Digest::from_base64(root).is_err()) {
            return Err(malformed("`root` is not a SHA-256 digest in base64"));
        }
        let reason = match (self.result, self.finding, self.undecided) {
            (Outcome::Passed, None, None) if is_known => None,
            (Outcome::Wrong, Some(finding), None) if is_known => Some(finding.describe()),
            (Outcome::Undecided, _, Some(undecided)) => Some(undecided.cause),
            _ => return Err(malformed("its fields do not agree with its `result`")),
        };
        Ok(Audit {
            result: self.result,
            leaves: self.leaves.unwrap_or(0),
            root: self.root,
            reason: reason.map(quoted),
        })
    }
}

impl Finding {
    fn describe(self) -> String {
        let request = self.request.map(|request| format!(", {request}"));
        let request = request.unwrap_or_default();
        format!("{} at sequence {}{request}", self.kind, self.sequence)
    }
}

pub(crate) fn check_app(name: &str) -> Result<()> {
    let is_plain = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' | b'_');
    if (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(is_plain) {
        return Ok(());
    }
    let next = format!("use 1 to {MAX_NAME_BYTES} lowercase letters, digits, `.`, `-` or `_`");
    Err(Problem::malformed("`app`", format!("`{name}`"), &next))
}

fn check_gateways(gateways: &[String]) -> Result<()> {
    let cause = match gateways.iter().find(|url| !is_gateway(url)) {
        _ if !(1..=MAX_GATEWAYS).contains(&gateways.len()) => format!("it has {}", gateways.len()),
        Some(url) => format!("`{url}`"),
        None => return Ok(()),
    };
    let next = format!(
        "give 1 to {MAX_GATEWAYS} URLs of the form http(s)://host[:port], each of at most \
         {MAX_URL_BYTES} bytes"
    );
    Err(Problem::malformed("`gateways`", cause, &next))
}

fn is_gateway(url: &str) -> bool {
    let origin = url.parse::<Uri>().ok().and_then(|uri| {
        let scheme = uri.scheme_str().filter(|it| ["http", "https"].contains(it));
        let host = uri.host().filter(|host| !host.is_empty())?;
        let port = uri.port_u16().map(|port| format!(":{port}"));
        Some(format!("{}://{host}{}", scheme?, port.unwrap_or_default()))
    });
    url.len() <= MAX_URL_BYTES && origin.as_deref() == Some(url.strip_suffix('/').unwrap_or(url))
}

/// A provider is known by the membership of epoch 0, so that a reconfiguration cannot clear its record.
fn first_membership(text: &str) -> Result<Membership> {
    let malformed = |cause: String| {
        let next = "send the text of the file `membership` that the service was created with";
        Problem::malformed("`membership`", cause, next)
    };
    let membership = Membership::parse(text).map_err(|error| malformed(error.to_string()))?;
    match membership.epoch() {
        0 => Ok(membership),
        epoch => Err(malformed(format!("it is of epoch {epoch}, not 0"))),
    }
}
