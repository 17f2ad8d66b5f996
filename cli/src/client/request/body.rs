//! The request body, from curl's data options.

use std::io::BufReader;
use std::path::Path;

use byzantine_cli_base::files::spool::{Body, MAX_BODY_BYTES, Quota, Spool};
use byzantine_proof::split_url;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

use crate::client::input;
use crate::error::CliError;

pub(crate) const JSON: &str = "application/json";
pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
pub(crate) const BINARY: &str = "application/octet-stream";

/// What curl percent-encodes: all but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Binary,
    Text,
    Raw,
    UrlEncoded,
    Json,
    Upload,
}

/// Kind, long name and help.
const OPTIONS: [(Kind, &str, &str); 6] = [
    (
        Kind::Binary,
        "data-binary",
        "The request body; @FILE reads a file unchanged, @- standard input. Repeat it to join form \
         fields with &",
    ),
    (
        Kind::Text,
        "data",
        "Form data, as in curl: @FILE reads a file and removes its line ends",
    ),
    (Kind::Raw, "data-raw", "Like --data, but @ is not special"),
    (
        Kind::UrlEncoded,
        "data-urlencode",
        "A form field to percent-encode: NAME=VALUE or NAME@FILE",
    ),
    (
        Kind::Json,
        "json",
        "A JSON body or @FILE; sets Content-Type and Accept to application/json",
    ),
    (
        Kind::Upload,
        "upload-file",
        "Send a file with PUT, or standard input for -; a URL that ends in / gets the file's name",
    ),
];

/// The data options in the order of the command line, which clap's derive macro would lose.
#[derive(Debug, Clone, Default)]
pub(crate) struct BodyOptions(Vec<(Kind, String)>);

impl BodyOptions {
    pub(crate) fn is_given(&self) -> bool {
        !self.0.is_empty()
    }

    pub(crate) fn is_json(&self) -> bool {
        self.0.iter().any(|(kind, _)| *kind == Kind::Json)
    }

    /// The file of `-T`.
    pub(crate) fn upload(&self) -> Option<&Path> {
        match &self.0[..] {
            [(Kind::Upload, path)] => Some(Path::new(path)),
            _ => None,
        }
    }

    /// The method that curl uses with these options.
    pub(crate) fn default_method(&self) -> Method {
        match self.upload() {
            Some(_) => Method::PUT,
            None if self.is_given() => Method::POST,
            None => Method::GET,
        }
    }

    /// As in curl, `-T` appends the file's name to a path that ends in a slash.
    pub(crate) fn completed_url(&self, url: &str) -> String {
        let name = self.upload().and_then(Path::file_name);
        let (Some(name), Some((path, None))) = (name.filter(|it| *it != "-"), split_url(url))
        else {
            return url.to_owned();
        };
        if !(path.is_empty() || path.ends_with('/')) {
            return url.to_owned();
        }
        let base = url.split('#').next().unwrap_or_default();
        let name = percent_encode(name.as_encoded_bytes(), ENCODED);
        format!("{}/{name}", base.strip_suffix('/').unwrap_or(base))
    }

    pub(crate) fn read(&self) -> Result<Body, CliError> {
        let whole_file = match &self.0[..] {
            [(Kind::Binary | Kind::Json, text)] => text.strip_prefix('@').map(Path::new),
            _ => self.upload(),
        };
        if let Some(path) = whole_file {
            return input::open_body(path, MAX_BODY_BYTES);
        }
        let mut spool = Spool::new(MAX_BODY_BYTES, &Quota::unlimited());
        for (kind, text) in &self.0 {
            if spool.len() > 0 && *kind != Kind::Json {
                spool.push(b"&")?;
            }
            push_part(&mut spool, *kind, text)?;
        }
        Ok(spool.finish()?)
    }

    /// The `Content-Type` that `byz call` sends if none is given. Scripts rely on a single `-d`
    /// not being a form.
    pub(crate) fn default_type(&self, body: &Body) -> &'static str {
        if self.is_json() || json_error(body).is_none() {
            JSON
        } else if matches!(self.0[..], [(Kind::Binary, _)]) {
            BINARY
        } else {
            FORM
        }
    }
}

/// Why a body is not JSON.
pub(crate) fn json_error(body: &Body) -> Option<serde_json::Error> {
    let reader = BufReader::with_capacity(64 << 10, body.clone());
    serde_json::from_reader::<_, serde::de::IgnoredAny>(reader).err()
}

fn push_part(spool: &mut Spool, kind: Kind, text: &str) -> Result<(), CliError> {
    match (kind, text.strip_prefix('@').map(Path::new)) {
        (Kind::UrlEncoded, _) => push_form_field(spool, text),
        (Kind::Raw, _) | (_, None) => Ok(spool.push(text.as_bytes())?),
        (Kind::Text, Some(path)) => input::read_chunks(path, |chunk| {
            let mut lines = chunk.split(|byte| matches!(byte, b'\r' | b'\n' | 0));
            lines.try_for_each(|line| spool.push(line))
        }),
        (_, Some(path)) => input::read_chunks(path, |chunk| spool.push(chunk)),
    }
}

fn push_form_field(spool: &mut Spool, text: &str) -> Result<(), CliError> {
    let (name, value, is_file) = match (text.split_once('='), text.split_once('@')) {
        (Some((name, value)), _) => (name, value, false),
        (None, Some((name, path))) => (name, path, true),
        (None, None) => ("", text, false),
    };
    if !name.is_empty() {
        spool.push(format!("{name}=").as_bytes())?;
    }
    let mut push = |bytes: &[u8]| {
        let encoded = percent_encode(bytes, ENCODED).to_string();
        spool.push(encoded.replace("%20", "+").as_bytes())
    };
    if is_file {
        input::read_chunks(Path::new(value), push)
    } else {
        Ok(push(value.as_bytes())?)
    }
}

impl Args for BodyOptions {
    fn augment_args(command: Command) -> Command {
        command.args(OPTIONS.map(|(kind, name, help)| {
            let option = Arg::new(name).long(name).help(help);
            let option = option.action(ArgAction::Append).value_name("DATA");
            match kind {
                Kind::Binary => option.short('d').visible_alias("body"),
                Kind::Upload => {
                    let others = OPTIONS.map(|(_, name, _)| name).into_iter();
                    let option = option.short('T').action(ArgAction::Set).value_name("FILE");
                    option.conflicts_with_all(others.filter(|other| *other != name))
                }
                _ => option,
            }
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for BodyOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut parts = std::collections::BTreeMap::new();
        for (kind, name, _) in OPTIONS {
            let positions = matches.indices_of(name).into_iter().flatten();
            let values = matches.get_many::<String>(name).into_iter().flatten();
            parts.extend(positions.zip(values.map(|text| (kind, text.clone()))));
        }
        Ok(Self(parts.into_values().collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|options| *self = options)
    }
}
