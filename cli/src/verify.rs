//! `byz verify`: a saved response, checked offline.

use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_proof::{
    Client, Conditions, IdempotencyKey, OwnRequest, SavedResponse, SavedResponseError,
    VerifiedSaved, VerifyError, verify_saved,
};
use clap::Args;
use http::{HeaderMap, HeaderValue, header};
use serde_json::json;

use crate::error::CliError;
use crate::explanation;
use crate::files;
use crate::instant::max_age;
use crate::output::{self, OutputFormat};
use crate::request::{RequestOptions, borrowed};

const CANNOT_DECIDE: u8 = 3;

/// Arguments of `byz verify`.
#[derive(Debug, Args)]
#[command(after_help = "\
Save a response with its head (curl -si URL > response) and check it without any network. With the
request given too, the proof must be of that request.

Examples:
  byz verify --policy policy response
  curl -si http://127.0.0.1:15080/balances | byz verify --policy policy -
  byz verify --policy policy --url http://127.0.0.1:15080/transfers -X POST \\
      -d '{\"amount\":5}' -H 'Content-Type: application/json' --key my-key response

Exit codes: 0 verified, 1 not verified, 2 wrong use, 3 cannot decide (a file is missing or
unreadable).")]
pub(crate) struct VerifyArguments {
    /// The trusted policy, from `byz policy` or the data directory of `byz run`
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The URL that was asked for; the proof must then be of this request
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The method that was used
    #[arg(short = 'X', long, value_name = "METHOD")]
    request: Option<String>,
    #[command(flatten)]
    options: RequestOptions,
    /// -H names every field that was sent: refuse an answer to a request with more
    #[arg(long, requires = "url")]
    all_headers: bool,
    /// The proof, where the response only links to it
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// The oldest answer to accept, such as 30s
    #[arg(long, value_name = "DURATION")]
    max_age: Option<humantime::Duration>,
    /// text or json
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
    /// The saved response; - reads standard input
    #[arg(default_value = "-", value_name = "RESPONSE")]
    response: PathBuf,
}

pub(crate) fn execute(arguments: &VerifyArguments) -> Result<ExitCode, CliError> {
    arguments.check()?;
    let policy = files::read_policy(arguments.policy.as_deref())?;
    let bytes = files::read(&arguments.response)?;
    let saved = match SavedResponse::parse(&bytes) {
        Ok(saved) => saved,
        Err(error) => return Ok(unreadable(arguments, &error)),
    };
    let mut own = OwnParts::new(arguments)?;
    let mut decided = decide(arguments, &own, &policy, &saved)?;
    let by_curl = arguments.options.body.is_some() && !arguments.all_headers;
    if by_curl && matches!(decided, Err(VerifyError::Request { .. })) {
        // Unless told another, curl sends this content type with every body.
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        own.headers.entry(header::CONTENT_TYPE).or_insert(form);
        decided = decide(arguments, &own, &policy, &saved)?;
    }
    match decided {
        Ok(verified) => {
            let verified = (&verified).into();
            match arguments.output {
                OutputFormat::Text => output::print(explanation::proved(&verified, &policy)),
                OutputFormat::Json => {
                    output::print_json(&explanation::proved_json(&verified, &policy));
                }
            }
            Ok(ExitCode::SUCCESS)
        }
        Err(error) => Ok(refused(arguments, &error)),
    }
}

impl VerifyArguments {
    fn check(&self) -> Result<(), CliError> {
        let options = &self.options;
        let given = [
            ("-X", self.request.is_some()),
            ("-d", options.body.is_some()),
            ("-H", !options.headers.is_empty()),
            ("--key", options.key.is_some()),
        ];
        match given.iter().find(|(_, given)| *given && self.url.is_none()) {
            Some((given, _)) => Err(CliError::Lacks {
                given,
                missing: "--url",
            }),
            None => Ok(()),
        }
    }
}

/// The own request, read from the command line.
struct OwnParts {
    method: String,
    headers: HeaderMap,
    body: Vec<u8>,
    key: Option<IdempotencyKey>,
}

impl OwnParts {
    fn new(arguments: &VerifyArguments) -> Result<Self, CliError> {
        let options = &arguments.options;
        let (body, headers) = (options.body()?, options.fields()?);
        let posts = options.body.is_some();
        let method = arguments
            .request
            .as_deref()
            .unwrap_or(if posts { "POST" } else { "GET" });
        let key = options.key.as_deref().map(parse_key).transpose()?;
        Ok(Self {
            method: method.to_owned(),
            headers,
            body,
            key,
        })
    }
}

/// A key as `Idempotency-Key` carries it.
fn parse_key(text: &str) -> Result<IdempotencyKey, CliError> {
    IdempotencyKey::parse(text).map_err(|_| CliError::Key {
        key: text.to_owned(),
    })
}

fn decide(
    arguments: &VerifyArguments,
    own: &OwnParts,
    policy: &byzantine_proof::Policy,
    saved: &SavedResponse<'_>,
) -> Result<Result<VerifiedSaved, VerifyError>, CliError> {
    let own_headers = borrowed(&own.headers);
    let request = arguments.url.as_deref().map(|url| OwnRequest {
        method: &own.method,
        url,
        headers: &own_headers,
        partial: !arguments.all_headers,
        body: &own.body,
        key: own.key.as_ref(),
        client: Client::Anonymous,
    });
    let proof = arguments
        .proof
        .as_deref()
        .map(files::read_text)
        .transpose()?;
    let proof = proof.as_deref();
    let conditions = Conditions {
        request,
        proof,
        redirected: saved.redirected,
        max_age: arguments.max_age.map(max_age),
        seen: None,
    };
    Ok(verify_saved(policy, &saved.received(), &conditions))
}

fn refused(arguments: &VerifyArguments, error: &VerifyError) -> ExitCode {
    match arguments.output {
        OutputFormat::Json => output::print_json(&explanation::refused_json(error)),
        OutputFormat::Text => {
            output::note(error);
            if let VerifyError::NoProof { link: Some(link) } = error {
                output::note(format_args!(
                    "  then: curl -s http://GATEWAY{link} > proof, and add --proof proof"
                ));
            }
        }
    }
    // Without the linked proof nothing speaks against the response either.
    let undecided = matches!(error, VerifyError::NoProof { link: Some(_) });
    ExitCode::from(if undecided { CANNOT_DECIDE } else { 1 })
}

/// A file that holds no response at all.
fn unreadable(arguments: &VerifyArguments, error: &SavedResponseError) -> ExitCode {
    let (name, place) = (error.name(), arguments.response.display().to_string());
    let next = "save head and body together: curl -si URL > response";
    match arguments.output {
        OutputFormat::Json => output::print_json(&json!({
            "verified": false, "error": name, "message": error.to_string(), "nextStep": next,
        })),
        OutputFormat::Text => output::note(format_args!(
            "{name}: {place} is no HTTP response: {error}\n  next: {next}"
        )),
    }
    ExitCode::from(1)
}
