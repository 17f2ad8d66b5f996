//! Which runs: the arguments that a seed file, a command line and a reproduction share.

use byzantine_behavior::LATEST;
use clap::Parser;

use crate::adversary::AttackKind;
use crate::fault::Faults;
use crate::pages::State;
use crate::plan::{Options, REQUESTS};

/// The arguments of one run.
#[derive(Debug, Clone, Parser)]
#[command(no_binary_name = true)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct Selection {
    /// The seed: everything that chance decides
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// How many replicas
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=31))]
    pub n: u8,
    /// How many requests clients send
    #[arg(long, default_value_t = REQUESTS)]
    pub requests: usize,
    /// Faults that may be present, with commas between them; all by default
    #[arg(long, value_parser = Faults::parse)]
    pub only: Option<Faults>,
    /// Faults that are left out
    #[arg(long, value_parser = Faults::parse)]
    pub without: Option<Faults>,
    /// Faults that are present whatever the seed says
    #[arg(long, value_parser = Faults::parse)]
    pub with: Option<Faults>,
    /// How liars lie
    #[arg(long, value_parser = attack)]
    pub attack: Option<AttackKind>,
    /// How long chaos lasts, in virtual milliseconds
    #[arg(long)]
    pub chaos: Option<u64>,
    /// Clients ask liars' gateways nothing
    #[arg(long)]
    pub shun: bool,
    /// How many changes of members, keys, settings or the app's version are made
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(..=10))]
    pub changes: u8,
    /// Replicas that take snapshots also prune their entries, and adopt anchors
    #[arg(long)]
    pub bounded: bool,
    /// The service has schedules
    #[arg(long)]
    pub ticks: bool,
    /// The app makes outcalls
    #[arg(long)]
    pub outcalls: bool,
    /// The behavior version that the service begins with
    #[arg(long, default_value_t = LATEST, value_parser = clap::value_parser!(u32).range(1..=i64::from(LATEST)))]
    pub behavior: u32,
    /// The service adopts the current version, by one more change
    #[arg(long, requires = "behavior")]
    pub adopt: bool,
    /// The app has this state type, and pages that differ between replicas
    #[arg(long)]
    pub pages: Option<State>,
}

impl Selection {
    /// Reads arguments as they stand in a seed file.
    pub fn parse_line(line: &str) -> Result<Self, String> {
        Self::try_parse_from(line.split_whitespace()).map_err(|error| error.to_string())
    }

    pub fn options(&self) -> Options {
        Options {
            seed: self.seed,
            members: usize::from(self.n),
            requests: self.requests,
            allowed: allowed(self.only, self.without),
            forced: self.with.unwrap_or_default(),
            attack: self.attack,
            chaos: self.chaos,
            shun: self.shun,
            changes: usize::from(self.changes),
            bounded: self.bounded,
            ticks: self.ticks,
            outcalls: self.outcalls,
            behavior: self.behavior,
            adopts: self.adopt,
            pages: self.pages,
        }
    }
}

pub(crate) fn allowed(only: Option<Faults>, without: Option<Faults>) -> Faults {
    let left_out = without.unwrap_or_default().iter();
    left_out.fold(only.unwrap_or(Faults::ALL), Faults::without)
}

pub fn attack(name: &str) -> Result<AttackKind, String> {
    let names = || AttackKind::ALL.iter().map(|kind| kind.name());
    let unknown = || {
        let names: Vec<&str> = names().collect();
        format!(
            "no attack is called {name}; the names are {}",
            names.join(", ")
        )
    };
    AttackKind::parse(name).ok_or_else(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_reads_its_own_arguments_back() {
        let mut options = Options::swarm(7, 5);
        options.allowed = Faults::parse("loss,liar").unwrap();
        options.forced = Faults::parse("kill").unwrap();
        options.attack = Some(AttackKind::Equivocate);
        options.chaos = Some(300);
        options.shun = true;
        options.changes = 2;
        options.bounded = true;
        options.ticks = true;
        (options.behavior, options.adopts) = (LATEST - 1, true);
        options.pages = Some(State::Memory);
        let read = Selection::parse_line(&options.arguments()).unwrap();
        assert_eq!(read.options(), options);
    }
}
