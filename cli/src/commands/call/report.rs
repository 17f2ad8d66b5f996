//! How `byz call` prints or saves a verified response.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use byzantine_cli_base::files::spool::{self, Body};
use byzantine_cli_base::files::write_error;
use byzantine_cli_base::output::{self, OutputFormat};
use byzantine_proof::{IdempotencyKey, decode_header};
use clap::Args;

use crate::client::Certified;
use crate::client::explanation;
use crate::error::CliError;

/// curl's exit code for `--fail`.
const HTTP_ERROR: u8 = 22;

#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(super) struct ReportOptions {
    /// Also print the certified status and headers, and the proof; `byz verify` accepts the result.
    /// Not with --unordered-reads
    #[arg(short, long, conflicts_with = "unordered_reads")]
    include: bool,
    /// Write the response to a file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    output_file: Option<PathBuf>,
    /// Write the status, headers and proof to a file. Not with --unordered-reads
    #[arg(
        short = 'D',
        long,
        value_name = "FILE",
        conflicts_with = "unordered_reads"
    )]
    dump_header: Option<PathBuf>,
    /// If the status is 400 or higher, print no body and exit with code 22
    #[arg(short, long)]
    fail: bool,
    /// Like --fail, but print the body
    #[arg(long, conflicts_with = "fail")]
    fail_with_body: bool,
    /// Do not escape control characters when printing to a terminal
    #[arg(long)]
    raw: bool,
    /// The output format; for a file, use -o
    #[arg(long, value_enum, default_value_t)]
    output: OutputFormat,
}

impl ReportOptions {
    /// Finds unusable files before the request is sent, so that its response is not lost.
    pub(super) fn check(&self) -> Result<(), CliError> {
        if let Some(format @ ("json" | "text")) =
            file(self.output_file.as_deref()).and_then(Path::to_str)
        {
            return Err(CliError::Usage {
                problem: format!("-o takes a file, and `{format}` looks like a format"),
                next: "use --output for the format, or put ./ before the file name",
            });
        }
        let paths = [&self.output_file, &self.dump_header];
        let mut paths = paths.into_iter().filter_map(|path| file(path.as_deref()));
        Ok(paths.try_for_each(|path| check_writable(path).map_err(write_error(path)))?)
    }

    /// `head_request` implies `--include`.
    pub(super) fn write(
        &self,
        response: &Certified,
        key: &IdempotencyKey,
        head_request: bool,
    ) -> Result<ExitCode, CliError> {
        let (verified, target) = (&response.verified, self.output_file.as_deref());
        let failed = (self.fail || self.fail_with_body) && verified.leaf().status >= 400;
        let withheld = failed && self.fail;
        if let Some(path) = &self.dump_header {
            self.open(Some(path))?.write(&head(response, key))?;
        }
        if self.output == OutputFormat::Json {
            let mut document = explanation::proved_json(&verified.facts(), &response.policy);
            document["idempotencyKey"] = key.as_str().into();
            document["proof"] = decode_header(&response.proof).ok().into();
            match self.open(target)? {
                mut sink @ Sink::File(..) => {
                    spool::write_json(document, &response.body, |it| sink.write(it.as_bytes()))?;
                }
                _ => spool::print_json(document, &response.body)?,
            }
        } else {
            let head = (self.include || head_request).then(|| head(response, key));
            let body = if withheld {
                &Body::default()
            } else {
                &response.body
            };
            let mut ends_line = head.is_some();
            if !withheld || head.is_some() {
                let mut sink = self.open(target)?;
                sink.write(&head.unwrap_or_default())?;
                for chunk in body.text_chunks() {
                    let chunk = chunk?;
                    sink.write(&chunk)?;
                    ends_line = chunk.ends_with(b"\n");
                }
            }
            if file(target).is_none() && output::is_watched() && !ends_line {
                output::note("");
            }
        }
        if failed {
            let status = verified.leaf().status;
            output::complain(&format_args!("the verified response has status {status}"));
        }
        Ok(ExitCode::from(if failed { HTTP_ERROR } else { 0 }))
    }

    pub(super) fn is_text(&self) -> bool {
        self.output == OutputFormat::Text
    }

    fn open<'a>(&self, path: Option<&'a Path>) -> Result<Sink<'a>, CliError> {
        Ok(match file(path) {
            Some(path) => Sink::File(File::create(path).map_err(write_error(path))?, path),
            None if self.raw => Sink::Raw,
            None => Sink::Escaped,
        })
    }
}

/// A file, or standard output.
enum Sink<'a> {
    File(File, &'a Path),
    Raw,
    Escaped,
}

impl Sink<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), CliError> {
        match self {
            Self::File(file, path) => file.write_all(bytes).map_err(write_error(path))?,
            Self::Raw => output::print_bytes(bytes),
            Self::Escaped => output::print_certified(bytes),
        }
        Ok(())
    }
}

/// `-` is standard output.
fn file(path: Option<&Path>) -> Option<&Path> {
    path.filter(|path| *path != Path::new("-"))
}

/// Changes nothing. Pipes and devices are not opened, because a reader would see the end of input.
fn check_writable(path: &Path) -> std::io::Result<()> {
    if path.is_file() || path.is_dir() {
        File::options().append(true).open(path).map(drop)
    } else if path.symlink_metadata().is_err() {
        File::create_new(path).map(drop)?;
        fs::remove_file(path)
    } else {
        Ok(())
    }
}

/// The certified status and headers, and what `byz verify` needs in addition.
fn head(response: &Certified, key: &IdempotencyKey) -> Vec<u8> {
    let verified = &response.verified;
    let mut head = format!("HTTP/1.1 {}\n", verified.leaf().status).into_bytes();
    let mut add = |name: &str, value: &[u8]| {
        head.extend([name.as_bytes(), b": ", value, b"\n"].concat());
    };
    for field in verified.fields() {
        add(&field.name, &field.value);
    }
    let absent = |name| verified.fields().iter().all(|field| field.name != name);
    if absent("content-length") && !response.body.is_empty() {
        add("content-length", response.body.len().to_string().as_bytes());
    }
    if absent("idempotency-key") {
        add("idempotency-key", key.to_string().as_bytes());
    }
    add(verified.header(), &response.proof);
    head.push(b'\n');
    head
}
