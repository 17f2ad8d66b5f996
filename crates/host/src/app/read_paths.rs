//! The option that declares reads by POST.

use byzantine_resource::format::Format;
use clap::Args;
use serde::Serialize;

/// The option for `spec.http.readPaths`.
#[derive(Debug, Clone, Default, Args, Serialize)]
pub struct ReadPathOptions {
    /// A path at which a POST only reads, such as /graphql or '/**/git-upload-pack', so that a
    /// differing response in a replay is only reported; may be repeated, and replaces the manifest's
    /// readPaths
    #[arg(long = "read-path", value_name = "PATTERN", value_parser = pattern)]
    #[serde(rename = "read-path")]
    pub read_paths: Vec<String>,
}

fn pattern(text: &str) -> Result<String, String> {
    match Format::named("route").filter(|it| !it.fits(text)) {
        Some(format) => Err(format!("{}; {}", format.why, format.next_step)),
        None => Ok(text.to_owned()),
    }
}
