//! Why a manifest was refused.

use crate::problem::Problem;

/// A manifest that cannot be used; each message says why and what to do next.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResourceError {
    /// The text is too long to be a manifest.
    #[error(
        "the manifest has {length} bytes, and the limit is {limit}\n    next: check that this is \
         the right file, or move the ByzantineService to a file of its own"
    )]
    TooLong {
        /// Its length in bytes.
        length: usize,
        /// The longest one read, in bytes.
        limit: usize,
    },
    /// The bytes are neither UTF-8 nor UTF-16.
    #[error("the manifest {0}\n    next: save the file as UTF-8")]
    Encoding(byzantine_proof::EncodingError),
    /// The text is not YAML.
    #[error(
        "document {document} is not valid YAML: {cause}\n    next: check that line and the one \
         before it: indent with spaces, put a space after each colon, and quote values that \
         contain `: ` or start with a symbol"
    )]
    Syntax {
        /// Which document of the file, from 1.
        document: usize,
        /// The parser's words, with line and column.
        cause: String,
    },
    /// The text contains something that was not meant to be part of it.
    #[error("line {line} contains {what}\n    next: {next_step}")]
    Stray {
        /// The line, from 1.
        line: usize,
        /// What it contains, such as an unrendered template.
        what: String,
        /// How to correct it.
        next_step: String,
    },
    /// No document is a `ByzantineService`.
    #[error(
        "the file has no ByzantineService; found: {found}\n    next: pass a file with \
         `apiVersion: byzantine.dev/v1alpha1` and `kind: ByzantineService`"
    )]
    Absent {
        /// The kinds that are there.
        found: String,
    },
    /// Several services, and none was chosen.
    #[error(
        "the file has {count} ByzantineServices: {names}\n    next: choose one with --name, or \
         split the file"
    )]
    Several {
        /// How many.
        count: usize,
        /// Their names.
        names: String,
    },
    /// No service has the chosen name.
    #[error(
        "the file has no ByzantineService named `{name}`; found: {names}\n    next: choose one of \
         those"
    )]
    Unnamed {
        /// The chosen name.
        name: String,
        /// The names that are there.
        names: String,
    },
    /// A field has a wrong name or type.
    #[error("cannot read the manifest: {cause}")]
    Shape {
        /// The field, its line, what is wrong with it, and the next step.
        cause: String,
    },
    /// Fields break rules.
    #[error("the manifest has {}:\n{}", counted(.problems), listed(.problems))]
    Invalid {
        /// Every broken rule.
        problems: Vec<Problem>,
    },
}

fn counted(problems: &[Problem]) -> String {
    match problems.len() {
        1 => "1 error".to_owned(),
        count => format!("{count} errors"),
    }
}

fn listed(problems: &[Problem]) -> String {
    let lines: Vec<String> = problems
        .iter()
        .map(|problem| format!("  {problem}"))
        .collect();
    lines.join("\n")
}
