//! `byz verify`: a saved response, checked offline.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_proof::{
    Client, Conditions, IdempotencyKey, OwnRequest, Policy, SavedFile, SavedResponse,
    VerifiedSaved, VerifyError, decode_text, verify_saved,
};
use clap::Args;
use http::{HeaderMap, HeaderValue, header};

use crate::error::CliError;
use crate::explanation;
use crate::files;
use crate::instant::max_age;
use crate::output::{self, OutputFormat};
use crate::request::{RequestOptions, body, borrowed};
use rejection::Advice;

mod rejection;

/// Arguments of `byz verify`.
#[derive(Debug, Args)]
#[command(after_help = "\
Save a response with its headers (curl -si -o response URL, or byz call -i -o response URL) and
check it offline. If you also describe the request, the proof must be for that request.

Examples:
  byz verify --policy policy response
  curl -si http://127.0.0.1:15080/balances | byz verify --policy policy -
  byz verify --policy policy --url http://127.0.0.1:15080/transfers -X POST \\
      -d '{\"amount\":5}' -H 'Content-Type: application/json' --key my-key response

Exit codes: 0 verified, 1 not verified, 2 usage error, 3 cannot decide (a file is missing or
unreadable).")]
pub(crate) struct VerifyArguments {
    /// The trusted policy, from `byz policy` or the data directory of `byz run`
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The URL that was requested; the proof must then be for this request
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The method that was used
    #[arg(short = 'X', long, value_name = "METHOD")]
    request: Option<String>,
    #[command(flatten)]
    options: RequestOptions,
    /// Reject the proof if the request had headers that are not given here
    #[arg(long, requires = "url")]
    all_headers: bool,
    /// The proof, if the response only links to it
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// Reject a response older than this, such as 30s
    #[arg(long, value_name = "DURATION")]
    max_age: Option<humantime::Duration>,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
    /// The saved response; - reads standard input
    #[arg(default_value = "-", value_name = "RESPONSE")]
    response: PathBuf,
    /// The body, if RESPONSE holds only the headers (curl -D RESPONSE -o BODY)
    #[arg(value_name = "BODY")]
    body_file: Option<PathBuf>,
}

pub(crate) fn execute(arguments: &VerifyArguments) -> Result<ExitCode, CliError> {
    arguments.check()?;
    let policy = files::read_policy(arguments.policy.as_deref())?;
    let (format, path) = (arguments.output, &arguments.response);
    let bytes = files::read(path)?;
    let body = arguments
        .body_file
        .as_deref()
        .map(files::read)
        .transpose()?;
    let mut file = SavedFile::new(&bytes);
    if body.is_some() {
        file = file.with_final_empty_line();
    }
    let saved = match file.response() {
        Ok(saved) => with_body(saved, body.as_deref(), path)?,
        Err(error) => {
            return Ok(rejection::unreadable(
                format,
                path,
                &error,
                file.diagnose_format(),
            ));
        }
    };
    let inputs = Inputs::new(arguments, &policy)?;
    let (mut result, mut notes) = (inputs.verify(&saved), Vec::new());
    if file.is_utf16() {
        notes.push("the file is UTF-16; its text was verified as UTF-8");
    }
    if let (Err(VerifyError::Body { .. }), None) = (&result, &body)
        && let Some(delimited) = saved.without_added_line_ends()
        && let Ok(verified) = inputs.verify(&delimited)
    {
        notes.push("a line end follows the body in the file; it is not part of the response");
        result = Ok(verified);
    }
    match result {
        Ok(verified) => {
            print(format, &verified, &policy, &notes);
            Ok(ExitCode::SUCCESS)
        }
        Err(error) => {
            let advice = file.diagnose(&saved, &error).map(rejection::advice);
            let advice = advice.or_else(|| inputs.missing_type(&saved, &error));
            Ok(rejection::refused(format, &error, advice))
        }
    }
}

fn with_body<'a>(
    head: SavedResponse<'a>,
    body: Option<&'a [u8]>,
    path: &Path,
) -> Result<SavedResponse<'a>, CliError> {
    match body {
        None => Ok(head),
        Some(body) if head.body.trim_ascii().is_empty() => Ok(SavedResponse { body, ..head }),
        Some(_) => Err(CliError::Usage {
            problem: format!("{} already has a body", path.display()),
            next: "verify one response at a time; a second file is the body for a file of headers",
        }),
    }
}

fn print(format: OutputFormat, verified: &VerifiedSaved, policy: &Policy, notes: &[&str]) {
    let facts = verified.into();
    match format {
        OutputFormat::Text => {
            output::print(explanation::proved(&facts, policy));
            for note in notes {
                output::print(format_args!("note: {note}"));
            }
        }
        OutputFormat::Json => {
            let mut document = explanation::proved_json(&facts, policy);
            document["notes"] = notes.into();
            output::print_json(&document);
        }
    }
}

impl VerifyArguments {
    fn check(&self) -> Result<(), CliError> {
        let options = &self.options;
        let given = [
            ("-X", self.request.is_some()),
            ("--json", options.body.is_json()),
            ("-d", options.body.is_given()),
            ("-H", !options.headers.is_empty()),
            ("-u", options.user.is_some()),
            ("-A", options.user_agent.is_some()),
            ("-b", !options.cookies.is_empty()),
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

/// Everything but the response. Each input is read once, since it may be a pipe.
struct Inputs<'a> {
    arguments: &'a VerifyArguments,
    policy: &'a Policy,
    headers: HeaderMap,
    body: Vec<u8>,
    key: Option<IdempotencyKey>,
    proof: Option<String>,
}

impl<'a> Inputs<'a> {
    fn new(arguments: &'a VerifyArguments, policy: &'a Policy) -> Result<Self, CliError> {
        let options = &arguments.options;
        Ok(Self {
            arguments,
            policy,
            body: options.body.read()?,
            headers: options.fields()?,
            key: options.key.as_deref().map(parse_key).transpose()?,
            proof: arguments.proof.as_deref().map(read_proof).transpose()?,
        })
    }

    fn verify(&self, saved: &SavedResponse<'_>) -> Result<VerifiedSaved, VerifyError> {
        let by_curl = self.arguments.options.body.is_given() && !self.arguments.all_headers;
        match self.verify_typed(saved, None) {
            // curl sends this content type with every body unless it is given another.
            Err(VerifyError::Request { .. }) if by_curl => {
                self.verify_typed(saved, Some(body::FORM))
            }
            result => result,
        }
    }

    /// Advice for a request that differs only by the content type that `byz call` would add.
    fn missing_type(&self, saved: &SavedResponse<'_>, error: &VerifyError) -> Option<Advice> {
        let kind = self.arguments.options.body.default_type(&self.body);
        let request = matches!(error, VerifyError::Request { .. });
        (request && self.verify_typed(saved, Some(kind)).is_ok()).then(|| {
            (
                format!("the certified request has the content type {kind}, but yours does not"),
                format!("if that is what you sent, add -H 'Content-Type: {kind}'"),
            )
        })
    }

    /// `content_type` is assumed if the command line gives none.
    fn verify_typed(
        &self,
        saved: &SavedResponse<'_>,
        content_type: Option<&'static str>,
    ) -> Result<VerifiedSaved, VerifyError> {
        let (arguments, mut headers) = (self.arguments, self.headers.clone());
        if let Some(kind) = content_type.map(HeaderValue::from_static) {
            headers.entry(header::CONTENT_TYPE).or_insert(kind);
        }
        let (headers, posts) = (borrowed(&headers), arguments.options.body.is_given());
        let method = if posts { "POST" } else { "GET" };
        let request = arguments.url.as_deref().map(|url| OwnRequest {
            method: arguments.request.as_deref().unwrap_or(method),
            url,
            headers: &headers,
            partial: !arguments.all_headers,
            body: &self.body,
            key: self.key.as_ref(),
            client: Client::Anonymous,
        });
        let conditions = Conditions {
            request,
            proof: self.proof.as_deref(),
            redirected: saved.redirected,
            max_age: arguments.max_age.map(max_age),
            seen: None,
        };
        verify_saved(self.policy, &saved.received(), &conditions)
    }
}

/// A key as `Idempotency-Key` carries it.
fn parse_key(text: &str) -> Result<IdempotencyKey, CliError> {
    IdempotencyKey::parse(text).map_err(|_| CliError::Key {
        key: text.to_owned(),
    })
}

/// Restores the one accepted form of a proof that an editor or shell has saved.
fn read_proof(path: &Path) -> Result<String, CliError> {
    let bytes = files::read(path)?;
    let text =
        decode_text("proof", &bytes).or_else(|_| std::str::from_utf8(&bytes).map(Into::into));
    let text = text.map_err(|_| CliError::NotText {
        path: path.to_owned(),
    })?;
    let lines = text.trim_start_matches('\u{feff}').trim_ascii().lines();
    Ok(lines.flat_map(|line| [line, "\n"]).collect())
}
