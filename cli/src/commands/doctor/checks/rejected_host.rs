//! The problem `rejected-host`: recognizes an app that rejects the `Host` of its requests.

use std::fmt;

use http::{HeaderValue, StatusCode};

use crate::commands::doctor::problem::Problem;
use crate::commands::doctor::response::{Outcome, Response};
use crate::commands::doctor::run::instance::Instance;
use crate::commands::doctor::run::settings::FIRST_VERSION;
use crate::error::CliError;
use crate::local::exchange::{Exchange, GATEWAY};

/// What frameworks say, in lower case, when they reject a host.
const PHRASES: [&str; 8] = [
    "invalid host",
    "invalid http_host",
    "disallowedhost",
    "blocked host",
    "host not allowed",
    "host not permitted",
    "host is not allowed",
    "untrusted host",
];

/// The app refuses a request because of its host.
#[derive(Debug)]
pub(crate) struct Rejection {
    pub(crate) status: StatusCode,
    pub(crate) host: String,
    /// Another host with which the refusal went away.
    pub(crate) accepted: Option<String>,
}

impl Rejection {
    pub(crate) fn problem(&self, exchange: &Exchange) -> Problem {
        Problem::rejected_host(exchange, self.status, self.to_string(), &self.advice())
    }

    fn advice(&self) -> String {
        let name = name(&self.host);
        format!(
            "add {name} to the app's allowed hosts, with any port (Django: ALLOWED_HOSTS; \
             Starlette and the MCP SDK: allowed_hosts; Rails: config.hosts). Or let clients use a \
             host that the app accepts: pass it to --host, here and in `byz run`"
        )
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (host, status) = (&self.host, self.status.as_u16());
        write!(formatter, "the app rejects the host {host} with {status}")?;
        match &self.accepted {
            Some(other) => write!(formatter, ", but accepts {other}"),
            None => Ok(()),
        }
    }
}

/// Decides whether the `outcomes` of one request are due to its `host`. May send further requests.
pub(crate) async fn rejection(
    instance: &mut Instance<'_>,
    exchange: &Exchange,
    host: &HeaderValue,
    outcomes: &[&Outcome],
) -> Result<Option<Rejection>, CliError> {
    let Some(response) = constant_refusal(outcomes) else {
        return Ok(None);
    };
    let status = response.status;
    let text = String::from_utf8_lossy(host.as_bytes()).into_owned();
    let is_named = status == StatusCode::MISDIRECTED_REQUEST
        || blames_host(&response.text(), &text)
        || has_phrase(&instance.log());
    let accepted = accepted_host(instance, exchange, status).await?;
    Ok((is_named || accepted.is_some()).then_some(Rejection {
        status,
        host: text,
        accepted,
    }))
}

/// Returns the first response if all have the same status, and apps use that status for a wrong
/// host.
fn constant_refusal<'a>(outcomes: &[&'a Outcome]) -> Option<&'a Response> {
    let first = outcomes.first()?.response()?;
    let is_constant = outcomes.iter().all(|other| has_status(other, first.status));
    (is_constant && matches!(first.status.as_u16(), 400 | 403 | 421)).then_some(first)
}

fn has_status(outcome: &Outcome, status: StatusCode) -> bool {
    outcome.response().map(|response| response.status) == Some(status)
}

/// Returns a common host that gets another status, if the usual host still gets `refusal`
/// afterwards.
async fn accepted_host(
    instance: &mut Instance<'_>,
    exchange: &Exchange,
    refusal: StatusCode,
) -> Result<Option<String>, CliError> {
    let own_port = format!("127.0.0.1:{}", instance.port());
    let others = ["localhost:15080", "localhost", "127.0.0.1", FIRST_VERSION];
    for other in [GATEWAY].into_iter().chain(others).chain([&*own_port]) {
        let value = HeaderValue::from_str(other).expect("these are printable");
        let outcome = instance
            .send_with(exchange, &value, instance.next_time().micros())
            .await?;
        if outcome.is_final() {
            break;
        }
        if !has_status(&outcome, refusal) {
            let is_still_refused = has_status(&instance.send(exchange).await?, refusal);
            let shown = if other == own_port {
                "127.0.0.1 with its own port"
            } else {
                other
            };
            return Ok(is_still_refused.then(|| shown.to_owned()));
        }
    }
    Ok(None)
}

/// Whether an error text is about the host. Any error page may echo the request's URL or its
/// header fields, so the name counts only outside a URL and on a line that says it is refused.
fn blames_host(text: &str, host: &str) -> bool {
    let name = name(host).to_lowercase();
    let is_about_it = |line: &str| {
        let mut mentions = line.match_indices(&name);
        let refusals = ["invalid", "unknown", "not allowed", "not trusted", "reject"];
        mentions.any(|(at, _)| !line[..at].ends_with('/'))
            && line.replace(&name, "").contains("host")
            && refusals.iter().any(|word| line.contains(word))
    };
    has_phrase(text) || text.to_lowercase().lines().any(is_about_it)
}

fn has_phrase(text: &str) -> bool {
    let text = text.to_lowercase();
    PHRASES.iter().any(|phrase| {
        // "invalid hostname" and "invalid host_id" are usually about a field of the body.
        let mut ends = text.match_indices(phrase).map(|(at, _)| at + phrase.len());
        ends.any(|end| !text[end..].starts_with(['n', '_']))
    })
}

/// A host without its port.
pub(crate) fn name(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if !port.ends_with(']') => name,
        _ => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_about_the_host_are_told_from_other_errors() {
        for text in [
            "Invalid host header",
            "<title>DisallowedHost at /</title>",
            "Host '127.0.0.1:15080' is not trusted.",
            "unknown virtual host 127.0.0.1",
        ] {
            assert!(blames_host(text, GATEWAY), "{text}");
        }
        for text in [
            "Bad Request",
            "invalid hostname in field `server`",
            r#"{"title":"invalid host_id","instance":"http://127.0.0.1:15080/a"}"#,
            "CSRF token invalid\nHost: 127.0.0.1:15080",
        ] {
            assert!(!blames_host(text, GATEWAY), "{text}");
        }
    }

    #[test]
    fn ports_are_removed() {
        let names = ["a.example:80", "a.example", "[::1]:80", "[::1]"].map(name);
        assert_eq!(names, ["a.example", "a.example", "[::1]", "[::1]"]);
    }
}
