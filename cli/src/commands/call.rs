//! `byz call`: send, fail over, verify, print what was certified.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use byzantine_cli_base::files::spool::{Body, MEMORY_BYTES};
use byzantine_cli_base::output;
use byzantine_proof::{ClientSignatureError, IdempotencyKey, Policy};
use clap::Args;
use curl::CurlOptions;
use http::{HeaderMap, HeaderValue, Method, Request, Uri, header};
use report::ReportOptions;

use crate::client::error::ClientError;
use crate::client::explanation;
use crate::client::http_client::{is_readable, parse_url, proxy_note};
use crate::client::request::{RequestOptions, body};
use crate::client::{CallFailure, Client, ClientOptions, Key, SignError};
use crate::error::CliError;
use crate::kubernetes::cluster::{self, Cluster};
use crate::kubernetes::error::ClusterError;
use crate::kubernetes::kubectl::{self, Kubectl, is_service_name};
use crate::service::local_policy;
use crate::signals;

mod curl;
mod report;

/// Arguments of `byz call`.
#[derive(Debug, Args)]
#[command(after_help = "\
The request goes to the first URL. If that gateway is down or slow, or its response does not
verify, the request goes to the next one with the same Idempotency-Key, so it runs at most once.
Only a certified response is printed.

Without --policy, the gateways of a service in .byzantine are verified with that service's policy.

With NAME /path it goes to a service on Kubernetes: kubectl fetches the policy and forwards ports to
the pods. That trusts the cluster with the policy, and stores no checkpoint, unless you add --policy.

The options below follow curl; others, such as -L and -F, are rejected with an alternative. Unlike
in curl, --output selects the format and only -o the file. A body that is valid JSON is sent as
application/json, and any other single -d as application/octet-stream; use --data for a form.

Examples:
  byz call http://127.0.0.1:15080/balances
  byz call wallet /accounts/alice -n shop
  byz call -X POST http://127.0.0.1:15080/transfers http://127.0.0.1:15090 \\
      --json '{\"amount\":5}' --policy policy --key order-17
  byz call -T large.whl http://127.0.0.1:15080/files/ --policy policy
  byz call -i -o response http://127.0.0.1:15080/ --policy policy

Exit codes: 0 a verified response (with any status), 1 no response verified, 2 usage error,
3 the gateways were unreachable or refused the request, 22 an error status with --fail.")]
pub(crate) struct CallArguments {
    /// An optional method, the URL, and fallback gateways (scheme, host and port are enough); or in
    /// place of the URLs, the NAME of a service on Kubernetes and a path
    #[arg(value_name = "[METHOD] URL", required = true)]
    words: Vec<String>,
    /// The request method [default: GET, POST with data, or PUT with -T]
    #[arg(short = 'X', long, value_name = "METHOD")]
    request: Option<String>,
    /// Send a HEAD request and print the headers
    #[arg(short = 'I', long)]
    head: bool,
    /// Send the data as the query of a GET request
    #[arg(short = 'G', long, conflicts_with = "upload-file")]
    get: bool,
    #[command(flatten)]
    options: RequestOptions,
    #[command(flatten)]
    client: ClientOptions,
    #[command(flatten)]
    kubectl: Kubectl,
    /// The time limit for the whole call, including retries
    #[arg(short, long, value_name = "SECONDS", value_parser = seconds)]
    max_time: Option<Duration>,
    #[command(flatten)]
    report: ReportOptions,
    #[command(flatten)]
    curl: CurlOptions,
}

pub(crate) async fn execute(arguments: CallArguments) -> Result<ExitCode, CliError> {
    arguments.curl.check()?;
    // As in curl, 0 means no limit.
    let limit = arguments.max_time.filter(|limit| !limit.is_zero());
    let limit = limit.unwrap_or(Duration::MAX);
    let mut left = limit;
    let (method, client, url, direct) =
        if let Some((named, name, path)) = in_cluster(&arguments.words) {
            let method = arguments.method(named.map(parse_method).transpose()?)?;
            let started = Instant::now();
            let (client, url) = connect(&arguments, name, path, limit).await?;
            left = limit.saturating_sub(started.elapsed());
            (method, client, url, Vec::new())
        } else {
            let (named, urls) = method_and_urls(&arguments.words)?;
            cluster::check_unused(&arguments.kubectl)?;
            signals::exit_by_signal()?;
            let method = arguments.method(named)?;
            let options = local_policy::add(arguments.client.clone(), &urls)?;
            (method, Client::new(&options, &urls)?, urls[0].clone(), urls)
        };
    let client = client.with_progress();
    arguments.report.check()?;
    let mut request = request(&arguments, &url, &client)?;
    *request.method_mut() = method;
    let mut key = key(&arguments, request.headers())?;
    client
        .sign(&mut request, &mut key)
        .await
        .map_err(unsigned)?;
    warn_of_readers(request.headers(), &direct);
    let call = async {
        client.check_size(request.body().len()).await?;
        signals::warn_at_exit(repeat_with(&key.value));
        client.call(&request, &mut key).await
    };
    let response = match tokio::time::timeout(left, call).await {
        Ok(Ok(response)) => response,
        Ok(Err(failure)) => return Err(no_answer(&failure, &key.value, &client.epochs.current())),
        Err(_) => return Err(timed_out(limit, &key.value, &url)),
    };
    // A slow reader must not keep the port forwards open.
    kubectl::end_all().await;
    let report = &arguments.report;
    let written = report.write(&response, &key.value, arguments.head);
    if written.is_err() || output::has_failed() {
        // A script that retries after a failure would otherwise run the request twice.
        output::warn(repeat_with(&key.value));
    }
    let code = written?;
    if report.is_text() && !arguments.client.quiet && !output::is_lost() {
        let facts = response.verified.facts();
        let summary = explanation::summary(&facts, &response.policy);
        let sender = client.identity().map(|it| format!(", for client {it}"));
        output::note(summary + &sender.unwrap_or_default());
    }
    Ok(code)
}

/// A client of a service on Kubernetes, and the URL of `path` at its first gateway.
async fn connect(
    arguments: &CallArguments,
    name: &str,
    path: &str,
    limit: Duration,
) -> Result<(Client, Uri), CliError> {
    signals::exit_with_kubectl()?;
    let connected = Cluster::connect(&arguments.kubectl, name, &arguments.client);
    let connected = tokio::time::timeout(limit, connected).await;
    let (_, client) = connected.map_err(|_| ClusterError::Unreachable {
        name: name.to_owned(),
        why: format!(
            "--max-time of {} exceeded",
            humantime::format_duration(limit)
        ),
        next: "the request was not sent; check the connection to the cluster",
    })??;
    let host = client.first_gateway().host().unwrap_or_default();
    let url = parse_url(&format!("http://{host}{path}")).map_err(|_| CliError::Usage {
        problem: format!("`{path}` is not the path of a URL"),
        next: "percent-encode spaces and control characters",
    })?;
    Ok((client, url))
}

impl CallArguments {
    fn has_body(&self) -> bool {
        self.options.body.is_given() && !self.get
    }

    /// `named` is the method before the URL.
    fn method(&self, named: Option<Method>) -> Result<Method, CliError> {
        let flag = self.request.as_deref().map(|text| {
            Method::from_bytes(text.to_ascii_uppercase().as_bytes()).map_err(|_| CliError::Usage {
                problem: format!("`{text}` is not a request method"),
                next: "write a method after -X, such as -X POST",
            })
        });
        let given = [named, flag.transpose()?, self.head.then_some(Method::HEAD)];
        let mut given = given.into_iter().flatten();
        let method = match given.next() {
            Some(method) => method,
            None if self.has_body() => self.options.body.default_method(),
            None => Method::GET,
        };
        match given.find(|other| *other != method) {
            None => Ok(method),
            Some(other) => Err(CliError::Usage {
                problem: format!("two methods were given: {method} and {other}"),
                next: "give one, either before the URL or with -X or -I",
            }),
        }
    }
}

/// Seconds as curl takes them, or a duration such as `500ms`.
fn seconds(text: &str) -> Result<Duration, &'static str> {
    let number = text.parse().ok();
    let number = number.and_then(|it| Duration::try_from_secs_f64(it).ok());
    let duration = number.or_else(|| humantime::parse_duration(text).ok());
    duration.ok_or("expected a number of seconds, such as 2.5")
}

fn request(
    arguments: &CallArguments,
    url: &Uri,
    client: &Client,
) -> Result<Request<Body>, CliError> {
    let (options, mut request) = (&arguments.options, Request::default());
    let (data, mut headers) = (options.body.read()?, options.fields()?);
    *request.uri_mut() = parse_url(&options.body.completed_url(&url.to_string()))?;
    // As in curl, an uploaded file has no type.
    if arguments.has_body() && options.body.upload().is_none() {
        headers.entry(header::CONTENT_TYPE).or_insert_with(|| {
            let kind = options.body.default_type(&data);
            if let Some(note) = untyped_body(&data, kind) {
                client.note(note);
            }
            HeaderValue::from_static(kind)
        });
    }
    if arguments.has_body() {
        headers.insert(header::CONTENT_LENGTH, data.len().into());
        *request.body_mut() = data;
    } else if !data.is_empty() {
        *request.uri_mut() = with_query(url, &data.prefix(MEMORY_BYTES)?)?;
    }
    let accept = headers.entry(header::ACCEPT);
    accept.or_insert(HeaderValue::from_static("*/*"));
    *request.headers_mut() = headers;
    Ok(request)
}

fn with_query(url: &Uri, data: &[u8]) -> Result<Uri, CliError> {
    let separator = if url.query().is_some() { '&' } else { '?' };
    let text = [format!("{url}{separator}").as_bytes(), data].concat();
    let url = Uri::try_from(text).ok().filter(|_| !data.contains(&b'#'));
    url.ok_or_else(|| CliError::Usage {
        problem: "the data for -G cannot be part of a URL".to_owned(),
        next: "use --data-urlencode, and keep the URL below 60 KiB",
    })
}

/// The key from `--key` or `-H`, or a random one.
fn key(arguments: &CallArguments, headers: &HeaderMap) -> Result<Key, CliError> {
    let field = headers.get("idempotency-key");
    let field = field.map(|value| value.to_str().unwrap_or_default());
    let given = |text: &str| {
        Key::given(text).map_err(|_| ClientError::Key {
            key: text.to_owned(),
        })
    };
    let key = arguments.options.key.as_deref().or(field).map(given);
    Ok(key.transpose()?.unwrap_or_else(Key::fresh))
}

/// The proof protects the answer; nothing protects what a request carries over plain HTTP.
fn warn_of_readers(headers: &HeaderMap, urls: &[Uri]) {
    let secret = [header::AUTHORIZATION, header::COOKIE];
    let Some(name) = secret.iter().find(|name| headers.contains_key(*name)) else {
        return;
    };
    for url in urls.iter().filter(|url| is_readable(url)) {
        output::warn(format_args!(
            "the {name} header is sent to {} unencrypted: use https://",
            url.host().unwrap_or_default()
        ));
    }
}

/// A note for a body without a `Content-Type`, if the type `sent` may be a surprise.
fn untyped_body(data: &Body, sent: &str) -> Option<String> {
    let error = (sent != body::JSON).then(|| body::json_error(data))??;
    let next = match data.prefix(MEMORY_BYTES).ok()?.trim_ascii_start().first()? {
        b'{' | b'[' => format!("correct the JSON: {error}"),
        _ if sent == body::FORM => return None,
        _ => format!("use --data to send it as {}, like curl -d", body::FORM),
    };
    Some(format!(
        "the body is not JSON, so it is sent as {sent}\n  next: {next}"
    ))
}

fn unsigned(error: SignError) -> CliError {
    let error = match error {
        SignError::Invalid(error) => error,
        SignError::Unreadable(error) => return error.into(),
    };
    CliError::Usage {
        problem: format!("cannot sign the request: {error}"),
        next: match error {
            ClientSignatureError::NoExpiry => {
                "omit the key, or write --key until-$(($(date +%s) + 300))000-NAME and reuse that \
                 exact key for retries"
            }
            _ => "correct the request, or send it without --identity",
        },
    }
}

fn no_answer(failure: &CallFailure, key: &IdempotencyKey, policy: &Policy) -> CliError {
    ClientError::NoAnswer {
        attempts: format!("  {failure}\n  key: {}", key.as_str()),
        next: next_step(failure, key, policy),
        refused: failure.is_unverified(),
    }
    .into()
}

fn timed_out(limit: Duration, key: &IdempotencyKey, url: &Uri) -> CliError {
    let (limit, note) = (humantime::format_duration(limit), proxy_note(url));
    ClientError::NoAnswer {
        attempts: format!(
            "  --max-time of {limit} exceeded{note}\n  key: {}",
            key.as_str()
        ),
        next: repeat_with(key),
        refused: false,
    }
    .into()
}

fn repeat_with(key: &IdempotencyKey) -> String {
    let spelled = if IdempotencyKey::parse(key.as_str()).as_ref() == Ok(key) {
        key.as_str().to_owned()
    } else {
        key.to_string()
    };
    let word = shlex::try_quote(&spelled).unwrap_or_default();
    format!("the request may have run; repeat it with --key {word}")
}

fn next_step(failure: &CallFailure, key: &IdempotencyKey, policy: &Policy) -> String {
    if let Some(refusal) = &failure.refusal {
        return format!(
            "the gateways refused the request with {}, which is not verified; correct the problem \
             that they report",
            refusal.status
        );
    }
    if let Some(advice) = failure.advice() {
        return advice.to_owned();
    }
    let repeat = repeat_with(key);
    if failure.is_paused() {
        return format!("wait until the app switch has ended, or raise --max-pause; {repeat}");
    }
    if let Some(error) = &failure.local {
        return format!("{}; {repeat}", error.next_step());
    }
    match failure.foreign_origin() {
        Some(origin) if origin.service() == policy.origin().service() => {
            format!("{repeat}. The service was recreated, for example by --fresh: check --policy")
        }
        Some(_) => format!("{repeat}. The policy is for another service: check --policy"),
        None if failure.is_unproven() => format!(
            "if the path is unordered (spec.http.unorderedPaths) or below /.well-known/byzantine/, \
             no gateway has a proof for it: request it from a gateway with curl. For any other \
             path, check that the address is a gateway's; {repeat}"
        ),
        None if failure.is_from_proxy() => format!(
            "if a proxy or load balancer has this address, check that it reaches the gateways, and \
             that its limits allow the request; {repeat}, here or at another gateway"
        ),
        None if failure.is_unverified() => format!(
            "{repeat} at another gateway, and tell the operator that a response did not verify"
        ),
        None => format!("check the addresses and `byz status`; {repeat}"),
    }
}

/// The method, the service and the path, if the words are `[METHOD] NAME /path`.
fn in_cluster(words: &[String]) -> Option<(Option<&str>, &str, &str)> {
    let (method, name, path) = match words {
        [name, path] => (None, name, path),
        [method, name, path] => (Some(method.as_str()), name, path),
        _ => return None,
    };
    (is_service_name(name) && path.starts_with('/')).then_some((method, name, path))
}

const SYNOPSIS: &str =
    "byz call [METHOD] http://127.0.0.1:15080/path, or on Kubernetes byz call [METHOD] NAME /path";

fn parse_method(text: &str) -> Result<Method, CliError> {
    let letters = text.bytes().all(|byte| byte.is_ascii_alphabetic());
    let method = Method::from_bytes(text.to_ascii_uppercase().as_bytes()).ok();
    method.filter(|_| letters).ok_or_else(|| CliError::Usage {
        problem: format!(
            "`{text}` is neither a method nor a URL that starts with http:// or https://"
        ),
        next: SYNOPSIS,
    })
}

/// The method, if the first word is one, and every URL in full.
fn method_and_urls(words: &[String]) -> Result<(Option<Method>, Vec<Uri>), CliError> {
    let (method, urls) = match words.split_first() {
        Some((first, rest)) if !first.contains("://") => (Some(first.as_str()), rest),
        _ => (None, words),
    };
    let method = method.map(parse_method).transpose()?;
    let (first, others) = urls.split_first().ok_or_else(|| CliError::Usage {
        problem: "no URL".to_owned(),
        next: SYNOPSIS,
    })?;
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
        return Err(CliError::Usage {
            problem: format!("{first} and {other} ask for different things"),
            next: "give further gateways by scheme, host and port only, such as http://127.0.0.1:15090",
        });
    }
    let mut parts = other.into_parts();
    parts.path_and_query = first.path_and_query().cloned();
    Ok(Uri::from_parts(parts).expect("scheme and host were there, and a path was added"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::fresh_key;

    fn words(text: &str) -> Result<(Option<Method>, Vec<Uri>), CliError> {
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        method_and_urls(&words)
    }

    #[test]
    fn further_gateways_take_the_first_path() {
        let (method, urls) = words("post http://a:1/x?y=z http://b:2 http://c/x?y=z").unwrap();
        assert_eq!(method, Some(Method::POST));
        let urls: Vec<String> = urls.iter().map(ToString::to_string).collect();
        assert_eq!(
            urls,
            ["http://a:1/x?y=z", "http://b:2/x?y=z", "http://c/x?y=z"]
        );
        assert_eq!(words("http://a/x").unwrap().0, None);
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
        let data = |bytes: &[u8]| Body::from(bytes::Bytes::copy_from_slice(bytes));
        assert_eq!(untyped_body(&data(b"a=1"), body::FORM), None);
        let untyped_body = |bytes: &[u8]| untyped_body(&data(bytes), body::BINARY);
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
