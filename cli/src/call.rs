//! `byz call`: send, fail over, verify, print what was certified.

use std::process::ExitCode;

use bytes::Bytes;
use byzantine_proof::{IdempotencyKey, Policy, Verified};
use clap::Args;
use http::{HeaderMap, HeaderValue, Method, Request, Uri, header};

use crate::client::{CallFailure, Client, ClientOptions, Key};
use crate::error::CliError;
use crate::explanation;
use crate::http_client::{is_readable, parse_url};
use crate::output::{self, OutputFormat};
use crate::request::RequestOptions;

/// Arguments of `byz call`.
#[derive(Debug, Args)]
#[command(after_help = "\
The request goes to the first URL. If that gateway is down, slow, or its answer does not verify, the
same request goes to the next one under the same Idempotency-Key, so that it runs once at most.
Only what a quorum certified is printed.

Examples:
  byz call http://127.0.0.1:15080/balances --policy policy
  byz call POST http://127.0.0.1:15080/transfers http://127.0.0.1:15090 -d '{\"amount\":5}' \\
      --policy policy --key order-17
  BYZANTINE_POLICY=policy byz call http://127.0.0.1:15080/ --include

Exit codes: 0 a verified answer (whatever its status), 1 answers came and none verified,
2 wrong use, 3 no gateway gave an answer.")]
pub(crate) struct CallArguments {
    /// The method, then URLs: the first in full, others may be scheme, host and port only
    #[arg(value_name = "[METHOD] URL", required = true)]
    words: Vec<String>,
    #[command(flatten)]
    options: RequestOptions,
    #[command(flatten)]
    client: ClientOptions,
    /// Print the certified status and header fields, too
    #[arg(short, long)]
    include: bool,
    /// Print the answer to a terminal as it is, though it may steer it
    #[arg(long)]
    raw: bool,
    /// text or json
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

pub(crate) async fn execute(arguments: CallArguments) -> Result<ExitCode, CliError> {
    let (method, urls) = method_and_urls(&arguments.words, arguments.options.body.is_some())?;
    let client = Client::new(&arguments.client, &urls)?;
    let (request, mut key) = request(&arguments, method, &urls[0])?;
    warn_of_readers(request.headers(), &urls);
    let typed = arguments
        .options
        .fields()?
        .contains_key(header::CONTENT_TYPE);
    if !typed && let Some(note) = untyped_body(request.body()) {
        client.note(note);
    }
    let verified = client.call(&request, &mut key).await;
    let verified = verified.map_err(|failure| no_answer(&failure, &key.value, &client.policy))?;
    match arguments.output {
        OutputFormat::Json => {
            let mut document = explanation::proved_json(&(&verified).into(), &client.policy);
            document["idempotencyKey"] = key.value.as_str().into();
            output::print_json(&document);
        }
        OutputFormat::Text => print(&arguments, &verified, &client.policy),
    }
    Ok(ExitCode::SUCCESS)
}

fn print(arguments: &CallArguments, verified: &Verified, policy: &Policy) {
    let print = if arguments.raw {
        output::print_bytes
    } else {
        output::print_certified
    };
    if arguments.include {
        output::print(format_args!("HTTP/1.1 {}", verified.leaf.status));
        for field in &verified.fields {
            print(&[field.name.as_bytes(), b": ", &field.value, b"\n"].concat());
        }
        output::print("");
    }
    print(&verified.body);
    if output::is_watched() && !verified.body.ends_with(b"\n") {
        output::note("");
    }
    if !arguments.client.quiet {
        output::note(explanation::summary(&verified.into(), policy));
    }
}

/// The request and its key: that of `--key`, of `-H`, or a random one.
fn request(
    arguments: &CallArguments,
    method: Method,
    url: &Uri,
) -> Result<(Request<Bytes>, Key), CliError> {
    let mut request = Request::new(Bytes::from(arguments.options.body()?));
    *request.headers_mut() = headers(arguments, request.body())?;
    *request.method_mut() = method;
    *request.uri_mut() = url.clone();
    let field = request.headers().get("idempotency-key");
    let field = field.map(|value| value.to_str().unwrap_or_default());
    let given = |text: &str| {
        Key::given(text).map_err(|_| CliError::Key {
            key: text.to_owned(),
        })
    };
    let key = arguments.options.key.as_deref().or(field).map(given);
    let key = key.transpose()?.unwrap_or_else(Key::fresh);
    Ok((request, key))
}

/// The proof protects the answer; nothing protects what a request carries over plain HTTP.
fn warn_of_readers(headers: &HeaderMap, urls: &[Uri]) {
    let secret = [header::AUTHORIZATION, header::COOKIE];
    let Some(name) = secret.iter().find(|name| headers.contains_key(*name)) else {
        return;
    };
    for url in urls.iter().filter(|url| is_readable(url)) {
        output::warn(format_args!(
            "{name} goes to {} as plain text, for everybody on the way to read: use https:// there",
            url.host().unwrap_or_default()
        ));
    }
}

/// What to say about a body without a `Content-Type`: curl would send it as a form.
fn untyped_body(body: &[u8]) -> Option<String> {
    let error = serde_json::from_slice::<serde::de::IgnoredAny>(body).err()?;
    let next = match body.trim_ascii_start().first()? {
        b'{' | b'[' => format!("correct the JSON: {error}"),
        _ => "name its type; curl would add -H 'Content-Type: application/x-www-form-urlencoded'"
            .to_owned(),
    };
    Some(format!(
        "the body is not JSON, so it is sent as application/octet-stream\n  next: {next}"
    ))
}

fn no_answer(failure: &CallFailure, key: &IdempotencyKey, policy: &Policy) -> CliError {
    CliError::NoAnswer {
        attempts: format!("  {failure}\n  key: {}", key.as_str()),
        next: next_step(failure, key, policy),
        refused: failure.is_unverified(),
    }
}

fn next_step(failure: &CallFailure, key: &IdempotencyKey, policy: &Policy) -> String {
    if let Some(refusal) = &failure.refusal {
        return format!(
            "the gateways refused the request with {}, which is not verified; correct what they name",
            refusal.status
        );
    }
    let spelled = if IdempotencyKey::parse(key.as_str()).as_ref() == Ok(key) {
        key.as_str().to_owned()
    } else {
        key.to_string()
    };
    let word = shlex::try_quote(&spelled).unwrap_or_default();
    let repeat = format!("the request may have run; repeat it with --key {word}");
    match failure.foreign_origin() {
        Some(origin) if origin.service() == policy.origin().service() => format!(
            "{repeat}. The service was created anew, for example by --fresh: check --policy"
        ),
        Some(_) => format!("{repeat}. The policy is for another service: check --policy"),
        None if failure.is_unverified() => format!(
            "{repeat} at another gateway, and tell the operator that a response did not verify"
        ),
        None => {
            "check the addresses and `byz status`; call again with the same --key, so that the \
                 request runs once at most"
                .to_owned()
        }
    }
}

fn headers(arguments: &CallArguments, body: &Bytes) -> Result<HeaderMap, CliError> {
    let mut headers = arguments.options.fields()?;
    if arguments.options.body.is_some() {
        let json = serde_json::from_slice::<serde::de::IgnoredAny>(body).is_ok();
        let kind = if json {
            "application/json"
        } else {
            "application/octet-stream"
        };
        let fields = headers.entry(header::CONTENT_TYPE);
        fields.or_insert(HeaderValue::from_static(kind));
        headers.insert(header::CONTENT_LENGTH, body.len().into());
    }
    let fields = headers.entry(header::ACCEPT);
    fields.or_insert(HeaderValue::from_static("*/*"));
    Ok(headers)
}

/// The method, if the first word is one, and every URL in full.
fn method_and_urls(words: &[String], posts: bool) -> Result<(Method, Vec<Uri>), CliError> {
    let (method, urls) = match words.split_first() {
        Some((first, rest)) if !first.contains("://") => (Some(first), rest),
        _ => (None, words),
    };
    let default = if posts { Method::POST } else { Method::GET };
    let method = match method {
        None => default,
        Some(text) => {
            let known = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphabetic());
            let method = Method::from_bytes(text.to_ascii_uppercase().as_bytes());
            let refused = |_| CliError::Method {
                method: text.clone(),
            };
            if !known {
                return Err(CliError::Method {
                    method: text.clone(),
                });
            }
            method.map_err(refused)?
        }
    };
    let (first, others) = urls.split_first().ok_or(CliError::NoUrl)?;
    let first = parse_url(first)?;
    let mut all = vec![first.clone()];
    for other in others {
        all.push(same_target(&first, parse_url(other)?)?);
    }
    Ok((method, all))
}

/// A further gateway takes the first one's path and query, or has the same.
fn same_target(first: &Uri, other: Uri) -> Result<Uri, CliError> {
    let bare = other
        .path_and_query()
        .is_none_or(|target| target.as_str() == "/");
    if !bare && other.path_and_query() != first.path_and_query() {
        let (first, other) = (first.to_string(), other.to_string());
        return Err(CliError::DifferentTargets { first, other });
    }
    let mut parts = other.into_parts();
    parts.path_and_query = first.path_and_query().cloned();
    Ok(Uri::from_parts(parts).expect("scheme and host were there, and a path was added"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::fresh_key;

    fn words(text: &str) -> Result<(Method, Vec<Uri>), CliError> {
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        method_and_urls(&words, false)
    }

    #[test]
    fn further_gateways_take_the_first_path() {
        let (method, urls) = words("post http://a:1/x?y=z http://b:2 http://c/x?y=z").unwrap();
        assert_eq!(method, Method::POST);
        let urls: Vec<String> = urls.iter().map(ToString::to_string).collect();
        assert_eq!(
            urls,
            ["http://a:1/x?y=z", "http://b:2/x?y=z", "http://c/x?y=z"]
        );
        assert_eq!(words("http://a/x").unwrap().0, Method::GET);
    }

    #[test]
    fn other_words_are_refused() {
        for bad in [
            "GET",
            "a/b http://a",
            "http://a/x http://b/y",
            "GET ftp://a",
        ] {
            assert!(words(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn what_leaves_the_machine_in_plain_text_is_known() {
        for (url, readable) in [
            ("http://shop.example/", true),
            ("http://10.0.0.1/", true),
            ("https://shop.example/", false),
            ("http://127.0.0.1:15080/", false),
            ("http://localhost/", false),
            ("http://[::1]/", false),
        ] {
            assert_eq!(is_readable(&url.parse().unwrap()), readable, "{url}");
        }
    }

    #[test]
    fn a_body_that_is_not_json_is_noted() {
        assert_eq!(untyped_body(br#"{"a":1}"#).or(untyped_body(b"")), None);
        let form = untyped_body(b"a=1").unwrap();
        assert!(
            form.contains("application/octet-stream") && form.contains("x-www-form"),
            "{form}"
        );
        let typo = untyped_body(br#"{item: "tea"}"#).unwrap();
        assert!(typo.contains("line 1 column 2"), "{typo}");
    }

    #[test]
    fn keys_differ() {
        assert_ne!(fresh_key(), fresh_key());
    }
}
