//! The routes for clients, and who may use them.

use std::collections::BTreeSet;

use bytes::Bytes;
use byzantine_proof::{CLIENT_HEADER, decode_text};
use http::{Request, Response, StatusCode};
use serde::{Deserialize, Serialize};

use crate::audits::Time;
use crate::limits::{DEFAULT_PAGE, MAX_BODY_BYTES, MAX_PAGE};
use crate::problem::{Problem, Result, content, json};
use crate::provider::Provider;
use crate::registry::Registry;
use crate::report::{Report, check_app};
use crate::view::{Offer, Record, Summary};

type Auditors = BTreeSet<String>;

#[derive(Serialize)]
struct About<'a> {
    auditors: &'a Auditors,
    providers: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Listing<'a> {
    providers: Vec<Offer<'a>>,
    omitted: Vec<Summary>,
    total_providers: usize,
    total_omitted: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Acceptance {
    accept: Vec<String>,
}

/// The response to a submission, which may have been known already.
#[derive(Serialize)]
struct Accepted {
    changed: bool,
    provider: Summary,
}

pub(crate) fn respond(
    registry: &mut Registry,
    auditors: &Auditors,
    administrator: Option<&str>,
    request: &Request<Bytes>,
) -> Result<Response<Bytes>> {
    if request.body().len() > MAX_BODY_BYTES {
        let detail = format!("the body exceeds {MAX_BODY_BYTES} bytes; send one file at a time");
        return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail));
    }
    let now = agreed_time(request)?;
    let path: Vec<_> = request.uri().path().split('/').skip(1).collect();
    match (request.method().as_str(), path.as_slice()) {
        ("GET", [""]) => {
            let providers = registry.count();
            Ok(json(&About {
                auditors,
                providers,
            }))
        }
        ("GET", ["providers"]) => list(registry, request.uri().query().unwrap_or_default(), now),
        ("GET", ["providers", id]) => Ok(json(&Record::of(registry.provider(id)?, now))),
        ("GET", ["providers", id, "evidence", number]) => file(registry.provider(id)?, number),
        ("POST", ["reports"]) => {
            let auditor = auditor(auditors, request)?;
            let id = registry.report(auditor, Report::parse(&text(request)?)?, now)?;
            Ok(accepted(true, registry.provider(&id)?, now))
        }
        ("POST", ["providers", id, kind]) => {
            let provider = registry.provider(id)?;
            let changed = match *kind {
                "evidence" => provider.conduct.accuse(request.body())?,
                "epochs" => provider.follow(&text(request)?)?,
                "complaints" => provider.complain(&text(request)?)?,
                "retraction" => provider.audits.retract(auditor(auditors, request)?),
                _ => return Err(no_route()),
            };
            Ok(accepted(changed, provider, now))
        }
        ("PUT", ["providers", id, "recoveries"]) => {
            check_administrator(administrator, request)?;
            let provider = registry.provider(id)?;
            let Acceptance { accept } = serde_json::from_str(&text(request)?).map_err(|error| {
                Problem::malformed("the body", error, r#"send {"accept": ["DIGEST"]}"#)
            })?;
            let changed = provider.conduct.accept(&accept)?;
            Ok(accepted(changed, provider, now))
        }
        _ => Err(no_route()),
    }
}

fn list(registry: &Registry, query: &str, now: Time) -> Result<Response<Bytes>> {
    let malformed = |cause: &str| {
        let next = format!("use app=NAME, and optionally limit=1 to {MAX_PAGE} and offset=N");
        Problem::malformed("the query", format!("`{cause}`"), &next)
    };
    let (mut app, mut offset, mut limit) = ("", 0, DEFAULT_PAGE);
    for pair in query.split('&') {
        let (name, value) = pair.split_once('=').ok_or_else(|| malformed(pair))?;
        match (name, value.parse::<u16>().map(usize::from)) {
            ("app", _) => app = value,
            ("offset", Ok(number)) => offset = number,
            ("limit", Ok(number @ 1..=MAX_PAGE)) => limit = number,
            _ => return Err(malformed(pair)),
        }
    }
    check_app(app)?;
    let (ranked, omitted) = registry.ranking(app, now);
    let [offers, summaries] = [&ranked, &omitted].map(|all| all.iter().skip(offset).take(limit));
    Ok(json(&Listing {
        providers: offers.map(|it| Offer::of(it, now)).collect(),
        omitted: summaries.map(|it| Summary::of(it, now)).collect(),
        total_providers: ranked.len(),
        total_omitted: omitted.len(),
    }))
}

fn file(provider: &Provider, number: &str) -> Result<Response<Bytes>> {
    let file = number.parse().ok().and_then(|it| provider.conduct.file(it));
    let file = file.ok_or_else(|| {
        let detail = "there is no such file; use a position in the provider's `evidence`, from 0";
        Problem::new(StatusCode::NOT_FOUND, detail)
    })?;
    Ok(content("text/plain; charset=utf-8", file))
}

fn accepted(changed: bool, provider: &Provider, now: Time) -> Response<Bytes> {
    let provider = Summary::of(provider, now);
    json(&Accepted { changed, provider })
}

fn header<'a>(request: &'a Request<Bytes>, name: &str) -> Option<&'a str> {
    request.headers().get(name)?.to_str().ok()
}

fn agreed_time(request: &Request<Bytes>) -> Result<Time> {
    let time = header(request, "byzantine-time").and_then(|text| text.parse().ok());
    time.map(Time).ok_or_else(|| {
        let detail = "the request has no Byzantine-Time; send it to a gateway of the service";
        Problem::new(StatusCode::BAD_REQUEST, detail)
    })
}

/// Anybody can make a key, so a signature counts only if the key is an auditor's.
fn auditor<'a>(auditors: &'a Auditors, request: &Request<Bytes>) -> Result<&'a String> {
    let client = header(request, CLIENT_HEADER);
    client.and_then(|key| auditors.get(key)).ok_or_else(|| {
        let detail = "only an auditor may do this; sign the request with a key that GET / lists";
        Problem::new(StatusCode::FORBIDDEN, detail)
    })
}

/// No response shows whether there is an administrator, so an index that gains one without a
/// switch still replays.
fn check_administrator(administrator: Option<&str>, request: &Request<Bytes>) -> Result<()> {
    if administrator.is_some() && administrator == header(request, CLIENT_HEADER) {
        return Ok(());
    }
    let detail = "only the index's administrator may accept a recovery; sign the request with the \
                  key that the index was given as --administrator";
    Err(Problem::new(StatusCode::FORBIDDEN, detail))
}

/// The body as an editor may have saved it: with a byte order mark, with CRLF, in UTF-16, or with
/// other whitespace at its end.
fn text(request: &Request<Bytes>) -> Result<String> {
    let malformed =
        |problem| Problem::malformed("the body", format!("it {problem}"), "send text in UTF-8");
    let text = decode_text(request.body()).map_err(malformed)?;
    Ok(text.trim_end().replace("\r\n", "\n") + "\n")
}

fn no_route() -> Problem {
    let detail = "there is no such route; use GET /providers?app=NAME, GET /providers/ID, POST \
                  /reports, or POST /providers/ID/{evidence,epochs,complaints,retraction}";
    Problem::new(StatusCode::NOT_FOUND, detail)
}
