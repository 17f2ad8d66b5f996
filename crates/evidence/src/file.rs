//! The evidence file: a header, a kind, and one line of base64 for each part.

use std::str::Lines;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use borsh::BorshDeserialize;
use byzantine_consensus::CheckpointCertificate;
use byzantine_proof::{Configuration, Digest, Membership, Origin, SignedNote, decode_text};

use crate::encoding::{MAX_EVIDENCE_BYTES, encode};
use crate::{FormatError, Statement};

const HEADER: &str = "byzantine-evidence/v1";

/// The longest consistency path: sizes have 64 bits, and the path may start with a node.
const MAX_PATH: usize = 65;

/// The contents of an evidence file. Nothing in it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Evidence {
    /// Convicts the signer.
    DoubleVote(Box<DoubleVote>),
    /// Convicts the replicas that cosigned both.
    DoubleCertificate(Box<DoubleCertificate>),
    /// Convicts the service, but no particular replica.
    Fork(Box<Fork>),
}

/// Two statements for one slot, and the configuration under which they were signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoubleVote {
    pub(crate) context: Context,
    pub(crate) statements: [Statement; 2],
}

/// Two cosigned trees that end with the same sequence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoubleCertificate {
    /// The epoch that cosigned both.
    pub origin: Origin,
    /// The trees, each with the proof of its last leaf.
    pub checkpoints: [CheckpointCertificate; 2],
}

/// Two certified checkpoints of which the longer does not extend the shorter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fork {
    /// The checkpoint with fewer leaves, or equally many.
    pub shorter: SignedNote,
    /// The other one, which may be of another epoch.
    pub longer: SignedNote,
    /// The root that the longer tree has at the size of the shorter.
    pub prefix: Digest,
    /// The consistency path from `prefix` to the longer tree.
    pub path: Vec<Digest>,
}

/// The text from which the digest of a configuration is derived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Context {
    /// Configuration 0 is identified by the origin of its membership alone.
    Initial(Membership),
    Later(Box<Configuration>),
}

impl Evidence {
    /// The evidence for two statements that were signed in a configuration.
    pub fn double_vote(configuration: &Configuration, statements: [Statement; 2]) -> Self {
        let context = match configuration.number() {
            0 => Context::Initial(configuration.membership().clone()),
            _ => Context::Later(Box::new(configuration.clone())),
        };
        Self::DoubleVote(Box::new(DoubleVote {
            context,
            statements,
        }))
    }

    /// Reads a file. The signatures cover the decoded parts, so it accepts what mail and editors
    /// do to text: UTF-16, a byte order mark, CRLF, and whitespace at the end.
    ///
    /// # Errors
    /// The first thing that is wrong with it.
    pub fn parse(bytes: &[u8]) -> Result<Self, FormatError> {
        if bytes.len() > MAX_EVIDENCE_BYTES {
            return Err(FormatError::TooLong);
        }
        let text = decode_text(bytes).map_err(|_| FormatError::NotText)?;
        let mut lines = text.trim_end().lines();
        if lines.next() != Some(HEADER) {
            return Err(FormatError::Header);
        }
        let kind = lines.next().and_then(|it| it.strip_prefix("kind "));
        let mut parts = Parts { lines, line: 2 };
        let evidence = match kind {
            Some("double-vote") => Self::DoubleVote(Box::new(parts.double_vote()?)),
            Some("double-certificate") => {
                Self::DoubleCertificate(Box::new(parts.double_certificate()?))
            }
            Some("fork") => Self::Fork(Box::new(parts.fork()?)),
            _ => return Err(FormatError::Kind),
        };
        let line = parts.line + 1;
        let rest = parts.lines.next();
        rest.map_or(Ok(evidence), |_| Err(FormatError::Trailing { line }))
    }

    /// The word in its second line.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::DoubleVote(_) => "double-vote",
            Self::DoubleCertificate(_) => "double-certificate",
            Self::Fork(_) => "fork",
        }
    }

    /// The text of the file.
    pub fn to_text(&self) -> String {
        let parts: [(&str, Vec<u8>); 3] = match self {
            Self::DoubleVote(it) => [
                ("configuration", it.context.to_text().into()),
                ("first", encode(&it.statements[0])),
                ("second", encode(&it.statements[1])),
            ],
            Self::DoubleCertificate(it) => [
                ("origin", it.origin.as_str().into()),
                ("first", encode(&it.checkpoints[0])),
                ("second", encode(&it.checkpoints[1])),
            ],
            Self::Fork(it) => {
                let hashes = std::iter::once(&it.prefix).chain(&it.path);
                [
                    ("shorter", it.shorter.to_string().into()),
                    ("longer", it.longer.to_string().into()),
                    ("path", hashes.flat_map(|it| *it.as_bytes()).collect()),
                ]
            }
        };
        let lines = parts.map(|(name, bytes)| format!("{name} {}\n", STANDARD.encode(bytes)));
        format!("{HEADER}\nkind {}\n{}", self.kind(), lines.concat())
    }
}

impl Context {
    fn parse(text: &str) -> Option<Self> {
        if let Ok(membership) = Membership::parse(text) {
            return Some(Self::Initial(membership));
        }
        // No signature covers the text of configuration 0.
        let later = Configuration::parse(text).ok().filter(|it| it.number() > 0);
        later.map(|it| Self::Later(Box::new(it)))
    }

    fn to_text(&self) -> String {
        match self {
            Self::Initial(membership) => membership.to_text(),
            Self::Later(configuration) => configuration.to_text(),
        }
    }

    pub(crate) fn membership(&self) -> &Membership {
        match self {
            Self::Initial(membership) => membership,
            Self::Later(configuration) => configuration.membership(),
        }
    }

    /// The number of the configuration, and the digest that its votes are signed under.
    pub(crate) fn identity(&self) -> (u64, Digest) {
        match self {
            Self::Initial(it) => (0, Digest::of(it.origin().as_str().as_bytes())),
            Self::Later(it) => (it.number(), it.digest()),
        }
    }
}

/// The lines after the kind.
struct Parts<'a> {
    lines: Lines<'a>,
    /// The number of the line that was read last.
    line: usize,
}

impl Parts<'_> {
    fn double_vote(&mut self) -> Result<DoubleVote, FormatError> {
        Ok(DoubleVote {
            context: self.text("configuration", Context::parse)?,
            statements: self.pair()?,
        })
    }

    fn double_certificate(&mut self) -> Result<DoubleCertificate, FormatError> {
        Ok(DoubleCertificate {
            origin: self.text("origin", |it| Origin::parse(it).ok())?,
            checkpoints: self.pair()?,
        })
    }

    fn fork(&mut self) -> Result<Fork, FormatError> {
        let note = |text: &str| SignedNote::parse(text).ok();
        let (shorter, longer) = (self.text("shorter", note)?, self.text("longer", note)?);
        let (prefix, path) = self.next("path", |bytes| {
            let (hashes, rest) = bytes.as_chunks();
            let (prefix, path) = hashes.split_first()?;
            let whole = rest.is_empty() && path.len() <= MAX_PATH;
            let path = whole.then(|| path.iter().copied().map(Digest::from_bytes).collect())?;
            Some((Digest::from_bytes(*prefix), path))
        })?;
        Ok(Fork {
            shorter,
            longer,
            prefix,
            path,
        })
    }

    fn pair<T: BorshDeserialize>(&mut self) -> Result<[T; 2], FormatError> {
        let decode = |bytes: &[u8]| borsh::from_slice(bytes).ok();
        Ok([self.next("first", decode)?, self.next("second", decode)?])
    }

    fn text<T>(
        &mut self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<T, FormatError> {
        self.next(name, |bytes| parse(str::from_utf8(bytes).ok()?))
    }

    fn next<T>(
        &mut self,
        name: &'static str,
        decode: impl FnOnce(&[u8]) -> Option<T>,
    ) -> Result<T, FormatError> {
        self.line += 1;
        let (line, text) = (self.line, self.lines.next());
        let value = text.and_then(|it| it.strip_prefix(name)?.strip_prefix(' '));
        let value = value.ok_or(FormatError::Missing { line, name })?;
        let decoded = STANDARD.decode(value).ok().and_then(|it| decode(&it));
        decoded.ok_or(FormatError::Value { line, name })
    }
}
