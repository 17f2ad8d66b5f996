//! A network that lets through all but one kind of message: what a lost frame does once, for as
//! long as it takes to matter. Any network may lose any frame, so no promise depends on it.

use std::fmt;

use byzantine_consensus::Frame;

use crate::random::Random;
use crate::tally::MESSAGES;

/// Kinds of messages and replicas that they do not reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sieve {
    /// Places in [`MESSAGES`].
    kinds: Vec<usize>,
    /// Members.
    to: Vec<usize>,
}

impl Sieve {
    /// One kind or two, and mostly one replica.
    pub fn draw(random: &mut Random, members: usize) -> Self {
        let kinds = if random.chance(500) { 1 } else { 2 };
        let reached = if random.chance(700) {
            1
        } else {
            random.place(members) + 1
        };
        Self {
            kinds: random.distinct(kinds, MESSAGES.len()),
            to: random.distinct(reached, members),
        }
    }

    /// Whether the frame does not get through.
    pub fn holds(&self, to: usize, frame: &Frame) -> bool {
        self.to.contains(&to)
            && self
                .kinds
                .iter()
                .any(|kind| MESSAGES[*kind] == frame.kind())
    }
}

impl fmt::Display for Sieve {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds: Vec<&str> = self.kinds.iter().map(|kind| MESSAGES[*kind]).collect();
        write!(formatter, "no {} to {:?}", kinds.join(", no "), self.to)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn only_the_kind_is_held_and_only_for_the_replica() {
        let sieve = Sieve {
            kinds: vec![0],
            to: vec![2],
        };
        assert!(sieve.holds(2, &Frame::Requests(Vec::new())));
        assert!(!sieve.holds(1, &Frame::Requests(Vec::new())));
        assert!(!sieve.holds(2, &Frame::Waiting(Vec::new())));
    }
}
