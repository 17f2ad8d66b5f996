//! Which requests may call other services, and whose word on the responses counts.

use std::fmt;

use crate::error::ProofError;
use crate::keys::PublicKey;
use crate::schedule::{ScheduleError, is_name, path};
use crate::text::Lines;

/// The most upstreams of one service.
pub const MAX_UPSTREAMS: usize = 16;

/// The most paths at which the app of one service makes outcalls.
pub const MAX_CALLING_PATHS: usize = 64;

/// What the members agree on about outcalls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcalls {
    relay: PublicKey,
    paths: Vec<String>,
    upstreams: Vec<String>,
}

/// Why paths and upstreams cannot be part of a configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum OutcallsError {
    #[error("list 1 to {MAX_CALLING_PATHS} paths")]
    PathCount,
    #[error("list 1 to {MAX_UPSTREAMS} upstreams")]
    UpstreamCount,
    #[error("the path {path:?} cannot be used: {reason}")]
    Path { path: String, reason: &'static str },
    #[error(
        "the name of an upstream has up to 63 lower-case letters, digits and hyphens, and begins \
         with a letter"
    )]
    Name,
    #[error("{0:?} is listed twice")]
    Duplicate(String),
}

impl Outcalls {
    /// Takes the paths and the names of the upstreams in any order.
    ///
    /// # Errors
    /// The first of them that is invalid.
    pub fn new(
        relay: PublicKey,
        paths: Vec<String>,
        upstreams: Vec<String>,
    ) -> Result<Self, OutcallsError> {
        if !(1..=MAX_CALLING_PATHS).contains(&paths.len()) {
            return Err(OutcallsError::PathCount);
        }
        if !(1..=MAX_UPSTREAMS).contains(&upstreams.len()) {
            return Err(OutcallsError::UpstreamCount);
        }
        paths.iter().try_for_each(|it| Self::check_path(it))?;
        upstreams.iter().try_for_each(|it| Self::check_name(it))?;
        Ok(Self {
            relay,
            paths: ascending(paths)?,
            upstreams: ascending(upstreams)?,
        })
    }

    /// Checks one path.
    ///
    /// # Errors
    /// [`OutcallsError::Path`].
    pub fn check_path(text: &str) -> Result<(), OutcallsError> {
        match path::check(text) {
            Err(ScheduleError::Path { path, reason }) if text != "/" => {
                Err(OutcallsError::Path { path, reason })
            }
            _ => Ok(()),
        }
    }

    /// Checks the name of one upstream.
    ///
    /// # Errors
    /// [`OutcallsError::Name`].
    pub fn check_name(text: &str) -> Result<(), OutcallsError> {
        is_name(text).then_some(()).ok_or(OutcallsError::Name)
    }

    /// The key with which the relay signs its records.
    pub const fn relay(&self) -> &PublicKey {
        &self.relay
    }

    /// The paths, in ascending order.
    pub fn paths(&self) -> &[String] {
        &self.paths
    }

    /// The names of the upstreams, in ascending order.
    pub fn upstreams(&self) -> &[String] {
        &self.upstreams
    }

    /// Rule 96: whether a request with this method and target may make outcalls.
    pub fn is_calling(&self, method: &str, target: &str) -> bool {
        let (asked, _) = target.split_once('?').unwrap_or((target, ""));
        matches!(method, "POST" | "PUT" | "PATCH" | "DELETE")
            && self.paths.iter().any(|it| path::covers(it, asked))
    }

    /// Reads its lines, if they come next.
    pub(crate) fn read(lines: &mut Lines<'_>) -> Result<Option<Self>, ProofError> {
        if !lines.rest().starts_with("relay ") {
            return Ok(None);
        }
        let relay = lines.parsed("relay", |it| PublicKey::from_base64(it).ok())?;
        let (mut paths, mut upstreams) = (Vec::new(), Vec::new());
        while lines.rest().starts_with("calling ") {
            paths.push(lines.field("calling")?.to_owned());
        }
        while lines.rest().starts_with("upstream ") {
            upstreams.push(lines.field("upstream")?.to_owned());
        }
        let is_sorted = paths.is_sorted() && upstreams.is_sorted();
        let read = Self::new(relay, paths, upstreams).ok();
        let read = read.filter(|_| is_sorted).map(Some);
        read.ok_or_else(|| lines.error("1 to 64 paths and 1 to 16 upstreams, in ascending order"))
    }
}

/// Its lines in a configuration.
impl fmt::Display for Outcalls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "relay {}", self.relay.to_base64())?;
        for path in &self.paths {
            writeln!(formatter, "calling {path}")?;
        }
        let mut names = self.upstreams.iter();
        names.try_for_each(|name| writeln!(formatter, "upstream {name}"))
    }
}

fn ascending(mut all: Vec<String>) -> Result<Vec<String>, OutcallsError> {
    all.sort_unstable();
    match all.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(OutcallsError::Duplicate(pair[0].clone())),
        None => Ok(all),
    }
}
