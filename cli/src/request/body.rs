//! The request body, from curl's data options.

use std::fmt::Write as _;
use std::path::Path;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use crate::error::CliError;
use crate::files;

pub(crate) const JSON: &str = "application/json";
pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
pub(crate) const BINARY: &str = "application/octet-stream";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Binary,
    Text,
    Raw,
    UrlEncoded,
    Json,
}

/// Kind, long name and help.
const OPTIONS: [(Kind, &str, &str); 5] = [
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

    pub(crate) fn read(&self) -> Result<Vec<u8>, CliError> {
        let mut body = Vec::new();
        for (kind, text) in &self.0 {
            if !body.is_empty() && *kind != Kind::Json {
                body.push(b'&');
            }
            body.extend(part(*kind, text)?);
        }
        Ok(body)
    }

    /// The `Content-Type` that `byz call` sends if none is given. Scripts rely on a single `-d`
    /// not being a form.
    pub(crate) fn default_type(&self, body: &[u8]) -> &'static str {
        if self.is_json() || serde_json::from_slice::<serde::de::IgnoredAny>(body).is_ok() {
            JSON
        } else if matches!(self.0[..], [(Kind::Binary, _)]) {
            BINARY
        } else {
            FORM
        }
    }
}

fn part(kind: Kind, text: &str) -> Result<Vec<u8>, CliError> {
    match (kind, text.strip_prefix('@')) {
        (Kind::UrlEncoded, _) => form_field(text),
        (Kind::Raw, _) | (_, None) => Ok(text.into()),
        (_, Some(path)) => {
            let mut bytes = files::read(Path::new(path))?;
            bytes.retain(|byte| kind != Kind::Text || !matches!(byte, b'\r' | b'\n' | 0));
            Ok(bytes)
        }
    }
}

fn form_field(text: &str) -> Result<Vec<u8>, CliError> {
    let (name, value) = match (text.split_once('='), text.split_once('@')) {
        (Some((name, value)), _) => (name, value.into()),
        (None, Some((name, path))) => (name, files::read(Path::new(path))?),
        (None, None) => ("", text.into()),
    };
    let mut field = name.to_owned();
    field.extend((!name.is_empty()).then_some('='));
    for byte in value {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            field.push(char::from(byte));
        } else if byte == b' ' {
            field.push('+');
        } else {
            // Writing to a String cannot fail.
            let _ = write!(field, "%{byte:02X}");
        }
    }
    Ok(field.into_bytes())
}

impl Args for BodyOptions {
    fn augment_args(command: Command) -> Command {
        command.args(OPTIONS.map(|(kind, name, help)| {
            let option = Arg::new(name).long(name).help(help);
            let option = option.action(ArgAction::Append).value_name("DATA");
            match kind {
                Kind::Binary => option.short('d').visible_alias("body"),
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
