//! What a configuration says if an administrator began it, after the service had lost its quorum.

use std::fmt;

use crate::checkpoint::Checkpoint;
use crate::digest::Digest;
use crate::service::Origin;
use crate::text::{decimal, digest};

/// The most batches that a recovery carries: a window without its last slot.
pub const MAX_CARRIED: usize = 31;

/// The line `recovered` of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    /// The epoch that lost its quorum, and the certified tree that the new one continues.
    pub end: Checkpoint,
    /// The digests of the batches that the new epoch orders first.
    pub carried: Vec<Digest>,
}

impl Recovery {
    /// The recovery with these values.
    pub const fn new(end: Checkpoint, carried: Vec<Digest>) -> Self {
        Self { end, carried }
    }

    /// The value of the line, if the text of a configuration has one.
    pub(crate) fn line_of(text: &str) -> Option<&str> {
        let mut lines = text.split('\n').skip(1);
        lines.find_map(|line| line.strip_prefix("recovered "))
    }

    pub(crate) fn parse(value: &str) -> Option<Self> {
        let mut words = value.split(' ');
        let end = Checkpoint {
            origin: Origin::parse(words.next()?).ok()?,
            size: decimal(words.next()?)?,
            root: digest(words.next()?)?,
        };
        let carried: Vec<_> = words.map(digest).collect::<Option<_>>()?;
        (carried.len() <= MAX_CARRIED).then_some(Self { end, carried })
    }
}

/// The value of the line.
impl fmt::Display for Recovery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Checkpoint { origin, size, root } = &self.end;
        write!(formatter, "{origin} {size} {}", root.to_base64())?;
        let mut carried = self.carried.iter();
        carried.try_for_each(|it| write!(formatter, " {}", it.to_base64()))
    }
}
