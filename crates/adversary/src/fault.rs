//! The names of the faults, as `byz run --fault I=KIND` takes them.

use std::fmt;
use std::str::FromStr;

use clap::ValueEnum;
use thiserror::Error;

/// A way to be faulty; its name is the variant's in lower case, with hyphens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, ValueEnum)]
pub enum Fault {
    /// Aborts after every 100 batches it has voted to commit.
    Crash,
    /// Hears everything and says nothing.
    Mute,
    /// Says everything 300 ms late.
    Slow,
    /// Says different things to different peers, and signs them all.
    Equivocate,
    /// Its app's responses are altered before they are agreed on.
    WrongAnswer,
    /// Alters what it returns to clients and keeps the proof.
    LyingGateway,
    /// Its votes, and those that it passes on, reach some peers damaged.
    CorruptVotes,
    /// Offers snapshots of a state that nobody has, and damages true ones.
    FalseSnapshot,
}

impl Fault {
    /// The name on the command line.
    pub fn name(self) -> String {
        let value = self.to_possible_value().expect("no kind is hidden");
        value.get_name().to_owned()
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.name())
    }
}

impl FromStr for Fault {
    type Err = UnknownFault;

    fn from_str(name: &str) -> Result<Self, UnknownFault> {
        <Self as ValueEnum>::from_str(name, false).map_err(|_| UnknownFault { name: name.into() })
    }
}

/// There is no fault of this name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("unknown fault {name:?}; choose one of {}", known())]
pub struct UnknownFault {
    /// What was asked for.
    pub name: String,
}

fn known() -> String {
    let kinds = Fault::value_variants().iter();
    kinds
        .map(|fault| fault.name())
        .collect::<Vec<_>>()
        .join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let error = "lazy".parse::<Fault>().unwrap_err().to_string();
        assert!(error.contains("\"lazy\"") && error.contains("equivocate, wrong-answer"));
        assert_eq!("wrong-answer".parse(), Ok(Fault::WrongAnswer));
    }
}
