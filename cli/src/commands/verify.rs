//! `byz verify`: a saved response, checked offline.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use bytes::Bytes;
use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::pasted;
use byzantine_cli_base::files::spool::{self, Body, MAX_BODY_BYTES, Quota, SpoolError};
use byzantine_cli_base::output::instant::max_age;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_proof::{
    Client, Conditions, Digest, IdempotencyKey, OwnRequest, Pending, Policy, PublicKey, SavedFile,
    SavedResponse, VerifiedSaved, VerifyError, claimed_origin, decode_text, verify_saved_head,
};
use clap::Args;
use http::{HeaderMap, HeaderValue, header};
use rejection::Advice;

use crate::client::epochs::KnownEpochs;
use crate::client::error::ClientError;
use crate::client::explanation;
use crate::client::http_client::parse_url;
use crate::client::input;
use crate::client::request::{RequestOptions, body, borrowed};
use crate::error::CliError;

mod epoch;
mod rejection;

/// The longest file: the largest body, with room for its headers and a content coding.
const MAX_FILE_BYTES: u64 = MAX_BODY_BYTES + MAX_BODY_BYTES / 8;

/// The longest file that is held in memory, so that it may be UTF-16 or have an added line end.
const EXAMINED_BYTES: usize = 20 << 20;

/// Notes on a file that verifies.
const UTF16: &str = "the file is UTF-16; its text was verified as UTF-8";
const COMPRESSED: &str =
    "the body in the file is compressed; only what it decompresses to is certified";

/// The outcome of a verification, with the certified body.
type Outcome = Result<(VerifiedSaved, Body), VerifyError>;

/// Arguments of `byz verify`.
#[derive(Debug, Args)]
#[command(after_help = "\
Save a response with its headers (curl -si -o response URL, or byz call -i -o response URL) and
check it offline. If you also describe the request, the proof must be for that request.

A response from a later epoch than the policy also needs the reconfiguration proofs in between.
They are read from the epochs file, and fetched only if you give --gateway.

Examples:
  byz verify --policy policy response
  byz verify --policy policy --gateway http://127.0.0.1:15080 response
  curl -si http://127.0.0.1:15080/balances | byz verify --policy policy -
  byz verify --policy policy --url http://127.0.0.1:15080/transfers -X POST \\
      -d '{\"amount\":5}' -H 'Content-Type: application/json' --key my-key response

Exit codes: 0 verified, 1 not verified, 2 usage error, 3 cannot decide (a file is missing or
unreadable).")]
pub(crate) struct VerifyArguments {
    /// The trusted policy, from `byz policy` or the data directory of `byz run`
    #[arg(long, env = "BYZANTINE_POLICY", value_name = "FILE")]
    policy: Option<PathBuf>,
    /// The file that stores the proofs of reconfigurations since the policy [default: the policy's
    /// path with .epochs appended]
    #[arg(long, env = "BYZANTINE_EPOCHS", value_name = "FILE")]
    epochs: Option<PathBuf>,
    /// Fetch missing reconfiguration proofs from this gateway, and store them; may be repeated
    #[arg(long, value_name = "URL")]
    gateway: Vec<String>,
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
    /// The public key of the client that signed the request, in base64
    #[arg(long, value_name = "KEY", requires = "url", value_parser = PublicKey::from_base64)]
    client: Option<PublicKey>,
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
    let epochs = KnownEpochs::open(arguments.policy.as_deref(), arguments.epochs.as_deref())?;
    let (format, path) = (arguments.output, &arguments.response);
    let (whole, start) = open_examined(path)?;
    let separate = arguments.body_file.as_deref().map(open_examined);
    let (separate, separate_start) = separate.transpose()?.unzip();
    let mut file = SavedFile::new(&start);
    if separate.is_some() {
        file = file.with_final_empty_line();
    }
    let is_whole = whole.len() == start.len() as u64;
    if file.is_utf16() && !is_whole {
        return Ok(rejection::long_utf16(format, path));
    }
    let saved = match file.response() {
        Ok(saved) => with_body(saved, is_whole, separate_start.as_deref(), path)?,
        Err(error) => {
            let cause = error.to_string();
            return Ok(rejection::unreadable(format, path, error.name(), &cause));
        }
    };
    let inputs = Inputs::new(arguments, &epochs, &saved)?;
    // `saved.body` may be only the start of the body.
    let body = match &separate {
        Some(body) => body.clone(),
        None if file.is_utf16() => Bytes::copy_from_slice(saved.body).into(),
        None => whole.skip((start.len() - saved.body.len()) as u64),
    };
    let is_examined = body.len() == saved.body.len() as u64;
    let (mut result, mut notes) = (inputs.verify(&saved, body.clone(), "")?, Vec::new());
    let epoch = epoch::note(&epochs.get(), &inputs.policy);
    notes.extend(epoch.as_deref());
    notes.extend(file.is_utf16().then_some(UTF16));
    let codings = saved.received().codings();
    if let (Err(error @ VerifyError::Body { .. }), false) = (&result, codings.is_empty()) {
        if separate.is_some() && opens_as_archive(&body)? {
            return Ok(rejection::refused(format, error, Some(rejection::coded())));
        }
        notes.push(COMPRESSED);
        result = inputs.verify(&saved, body, &codings)?;
    }
    if let (Err(VerifyError::Body { .. }), None, true) = (&result, &separate, is_examined)
        && let Some(delimited) = saved.without_added_line_ends()
        && let Ok(verified) =
            inputs.verify(&saved, Bytes::copy_from_slice(delimited.body).into(), "")?
    {
        notes.push("a line end follows the body in the file; it is not part of the response");
        result = Ok(verified);
    }
    let error = match result {
        Ok((verified, body)) => return print(format, &verified, &body, &inputs.policy, &notes),
        Err(error) => error,
    };
    let advice = match error {
        VerifyError::Body { .. } if !codings.is_empty() => Some(rejection::coded()),
        VerifyError::Body { .. } => Some(rejection::altered(&error)),
        _ => (inputs.advice(&saved, &error)).or_else(|| epoch::advice(&epochs.get(), &error)),
    };
    Ok(rejection::refused(format, &error, advice))
}

/// A file, and as much of its start as is held in memory.
fn open_examined(path: &Path) -> Result<(Body, Bytes), CliError> {
    let whole = input::open_body(path, MAX_FILE_BYTES)?;
    let start = whole.prefix(EXAMINED_BYTES)?;
    Ok((whole, start))
}

/// `is_whole` says whether `head` extends to the end of its file.
fn with_body<'a>(
    head: SavedResponse<'a>,
    is_whole: bool,
    body: Option<&'a [u8]>,
    path: &Path,
) -> Result<SavedResponse<'a>, CliError> {
    match body {
        None => Ok(head),
        Some(body) if is_whole && head.body.trim_ascii().is_empty() => {
            Ok(SavedResponse { body, ..head })
        }
        Some(_) => Err(CliError::Usage {
            problem: format!("{} already has a body", path.display()),
            next: "verify one response at a time; a second file is the body for a file of headers",
        }),
    }
}

fn print(
    format: OutputFormat,
    verified: &VerifiedSaved,
    body: &Body,
    policy: &Policy,
    notes: &[&str],
) -> Result<ExitCode, CliError> {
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
            spool::print_json(document, body)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl VerifyArguments {
    fn check(&self) -> Result<(), CliError> {
        let options = &self.options;
        let given = [
            ("-X", self.request.is_some()),
            ("--json", options.body.is_json()),
            ("-T", options.body.upload().is_some()),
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

/// Whether a file has the end of a ZIP archive, which programs look for behind any other data. Even a
/// stream with nothing around it has room for an archive, in its Huffman tables.
fn opens_as_archive(file: &Body) -> Result<bool, SpoolError> {
    const SEARCHED_BYTES: usize = 128 << 10;
    let end = file.skip(file.len().saturating_sub(SEARCHED_BYTES as u64));
    let end = end.prefix(SEARCHED_BYTES)?;
    Ok(end.windows(4).any(|it| it == b"PK\x05\x06"))
}

/// Everything but the response. Each input is read once, since it may be a pipe.
struct Inputs<'a> {
    arguments: &'a VerifyArguments,
    /// The policy of the response's epoch.
    policy: Policy,
    headers: HeaderMap,
    body: Body,
    content: Digest,
    key: Option<IdempotencyKey>,
    proof: Option<String>,
}

impl<'a> Inputs<'a> {
    fn new(
        arguments: &'a VerifyArguments,
        epochs: &KnownEpochs,
        saved: &SavedResponse<'_>,
    ) -> Result<Self, CliError> {
        let options = &arguments.options;
        let body = options.body.read()?;
        let proof = arguments.proof.as_deref().map(read_proof).transpose()?;
        let claimed = claimed_origin(&saved.received(), proof.as_deref());
        let gateways: Result<Vec<_>, _> =
            arguments.gateway.iter().map(|it| parse_url(it)).collect();
        Ok(Self {
            arguments,
            policy: epoch::policy(epochs, claimed.as_ref(), &gateways?)?,
            content: body.content()?.digest,
            body,
            headers: options.fields()?,
            key: options.key.as_deref().map(parse_key).transpose()?,
            proof,
        })
    }

    fn verify(
        &self,
        saved: &SavedResponse<'_>,
        body: Body,
        codings: &str,
    ) -> Result<Outcome, SpoolError> {
        match self.verify_head(saved) {
            Ok(pending) => spool::complete(pending, body, codings, &Quota::unlimited()),
            Err(error) => Ok(Err(error)),
        }
    }

    fn verify_head(
        &self,
        saved: &SavedResponse<'_>,
    ) -> Result<Pending<VerifiedSaved>, VerifyError> {
        let by_curl = self.arguments.options.body.is_given() && !self.arguments.all_headers;
        match self.verify_typed(saved, None) {
            // curl sends this content type with every body unless it is given another.
            Err(VerifyError::Request { .. }) if by_curl => {
                self.verify_typed(saved, Some(body::FORM))
            }
            result => result,
        }
    }

    /// The most specific advice that the file and the command line suggest.
    fn advice(&self, saved: &SavedResponse<'_>, error: &VerifyError) -> Option<Advice> {
        rejection::preceded(saved, error)
            .or_else(|| rejection::unordered(saved, error))
            .or_else(|| self.missing_type(saved, error))
            .or_else(|| self.missing_client(error))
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

    /// Advice for what may be the response to a signed request, whose key has an expiry.
    fn missing_client(&self, error: &VerifyError) -> Option<Advice> {
        let key = self.arguments.options.key.as_deref();
        let may_be_signed = key.is_none_or(|key| key.starts_with("until-"));
        let is_missing =
            matches!(error, VerifyError::Key { .. }) && self.arguments.client.is_none();
        (is_missing && may_be_signed).then(|| {
            (
                "the proof is for a request with a different idempotency key or client".to_owned(),
                "if the request was signed, add --client with the signer's public key; otherwise \
                 verify with the key that was sent"
                    .to_owned(),
            )
        })
    }

    /// `content_type` is assumed if the command line gives none.
    fn verify_typed(
        &self,
        saved: &SavedResponse<'_>,
        content_type: Option<&'static str>,
    ) -> Result<Pending<VerifiedSaved>, VerifyError> {
        let (arguments, mut headers) = (self.arguments, self.headers.clone());
        if let Some(kind) = content_type.map(HeaderValue::from_static) {
            headers.entry(header::CONTENT_TYPE).or_insert(kind);
        }
        let (headers, data) = (borrowed(&headers), &arguments.options.body);
        let method = data.default_method();
        let url = arguments.url.as_deref().map(|it| data.completed_url(it));
        let request = url.as_deref().map(|url| OwnRequest {
            method: arguments.request.as_deref().unwrap_or(method.as_str()),
            url,
            headers: &headers,
            partial: !arguments.all_headers,
            body: &[],
            key: self.key.as_ref(),
            client: arguments.client.map_or(Client::Anonymous, Client::Signer),
        });
        let conditions = Conditions {
            request,
            proof: self.proof.as_deref(),
            redirected: saved.redirected,
            max_age: arguments.max_age.map(max_age),
            seen: None,
        };
        verify_saved_head(
            &self.policy,
            &saved.received(),
            &conditions,
            Some(self.content),
        )
    }
}

/// A key as `Idempotency-Key` carries it.
fn parse_key(text: &str) -> Result<IdempotencyKey, CliError> {
    Ok(IdempotencyKey::parse(text).map_err(|_| ClientError::Key {
        key: text.to_owned(),
    })?)
}

/// Restores the one accepted form of a proof that an editor or shell has saved.
fn read_proof(path: &Path) -> Result<String, CliError> {
    let bytes = files::read(path)?;
    if decode_text(&bytes).is_err() {
        return Err(FileError::NotText {
            path: path.to_owned(),
        }
        .into());
    }
    Ok(pasted::text(&bytes))
}
