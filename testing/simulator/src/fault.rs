//! What can go wrong in a world. Each kind is present in a run or absent from it, as its seed
//! says (swarm testing: Groce et al., ISSTA'12), and each can be left out by hand.

use std::fmt;
use std::sync::LazyLock;

use clap::ValueEnum;

/// One kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, ValueEnum)]
#[repr(u8)]
pub enum Fault {
    /// Frames are lost.
    Loss,
    /// Frames arrive twice.
    Duplicate,
    /// Frames overtake one another.
    Reorder,
    /// Some frames take very long.
    Tail,
    /// Frames are damaged on the way; the link notices, and breaks.
    Corrupt,
    /// The network falls into two parts.
    Partition,
    /// One direction of a link is cut.
    OneWay,
    /// A process is killed: what it wrote is kept.
    Kill,
    /// A machine loses power: what was not synced may be lost, sector by sector.
    Power,
    /// All machines lose power at once.
    Blackout,
    /// A disk operation fails, and with it the process.
    DiskError,
    /// A synced bit flips. Counted as a fault of its replica.
    FlippedBit,
    /// A synced sector lands elsewhere. Counted as a fault of its replica.
    Misdirected,
    /// A disk comes back empty. Counted as a fault of its replica.
    BlankDisk,
    /// A disk comes back as it was earlier. Counted as a fault of its replica.
    Rollback,
    /// Wall clocks differ.
    Skew,
    /// A wall clock leaps.
    Leap,
    /// A replica stands still for a while.
    Pause,
    /// An app dies before a call.
    AppBefore,
    /// An app dies after it ran a call, before it answered.
    AppAfter,
    /// An app dies after its answer was noted.
    AppRecorded,
    /// An app is slow.
    SlowApp,
    /// A client repeats its request at other gateways.
    Retry,
    /// A client uses a key again for another request.
    KeyReuse,
    /// Some replicas lie.
    Liar,
    /// A liar is two replicas with one key.
    Twin,
    /// A liar's messages are altered a little.
    Mutation,
    /// Apps answer differently on each replica.
    OddApp,
    /// Some correct replicas stay down after the healing, as many as may.
    Remain,
    /// Messages of one kind do not reach some replicas for a while.
    Sieve,
    /// A process ends at any call that its core makes.
    Call,
    /// A sync fails, and the process starts again without what it was to cover.
    LostSync,
    /// A machine loses power, and its next process is killed soon after its start.
    PowerThenKill,
    /// A process is told that it will end, and then does.
    Shutdown,
    /// All wall clocks are a day ahead for a while.
    Ahead,
    /// So much time passes at once that keys are forgotten: those of reads, or all.
    DaysPass,
    /// Each gateway gives requests a context of its own, so a retry elsewhere has another id.
    Context,
    /// The service verifies client signatures, and most clients sign. Drawn only with `context`.
    Signatures,
    /// Most replicas execute batches before they commit. Drawn only with `context`.
    Tentative,
    /// Clients ask for balances without ordering. Drawn only with `context`.
    Reads,
    /// Replicas take snapshots, prune bodies, and switch between real app versions. Drawn only with
    /// `context`; the next six need it.
    Snapshots,
    /// One app, f+1 or all lose their state, and refuse restores or die in them.
    RefusedRestore,
    /// One process, f+1 or all end between two writes to their snapshots.
    SnapshotCrash,
    /// A bit of a snapshot flips. Counted as a fault of its replica.
    CorruptSnapshot,
    /// An app's state goes wrong, which may show only later. Counted as a fault of its replica.
    Divergence,
    /// A replica is down until the healing.
    Absence,
    /// Liars offer false snapshots, confirm any, send false chunks or none, and claim to have pruned.
    FalseSnapshots,
    /// Members vote to make calls void. Drawn only with `context`.
    Voids,
    /// Liars vote for writes and future calls, flood, and repeat old votes. It needs `voids`.
    FalseVotes,
    /// Machines look for restart points, and idle primaries propose empty batches for them. Drawn
    /// only with `context`.
    IdlePoints,
    /// The apps split into two groups again and again. Drawn only with `context` and `odd-app`.
    Split,
    /// The app has `Directory` snapshots, and replays that differ. Drawn only with `context`. It
    /// excludes `snapshots`, `odd-app`, `idle-points`, changes and schedules.
    Directory,
}

static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let words = Fault::value_variants()
        .iter()
        .filter_map(ValueEnum::to_possible_value);
    words.map(|word| word.get_name().to_owned()).collect()
});

impl Fault {
    /// These have an effect only with [`Fault::Snapshots`].
    pub const OF_SNAPSHOTS: [Self; 6] = [
        Self::RefusedRestore,
        Self::SnapshotCrash,
        Self::CorruptSnapshot,
        Self::Divergence,
        Self::Absence,
        Self::FalseSnapshots,
    ];

    /// The word on the command line.
    pub fn name(self) -> &'static str {
        &NAMES[self as usize]
    }
}

/// A set of kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Faults(u64);

impl Faults {
    /// No fault at all.
    pub const NONE: Self = Self(0);
    /// Every fault.
    pub const ALL: Self = Self((2 << Fault::Directory as u8) - 1);

    /// Whether a kind is in it.
    pub const fn has(self, fault: Fault) -> bool {
        self.0 & (1 << fault as u8) != 0
    }

    /// The set with a kind.
    #[must_use]
    pub const fn with(self, fault: Fault) -> Self {
        Self(self.0 | 1 << fault as u8)
    }

    /// The set without a kind.
    #[must_use]
    pub const fn without(self, fault: Fault) -> Self {
        Self(self.0 & !(1 << fault as u8))
    }

    /// What is in both.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The kinds in it.
    pub fn iter(self) -> impl Iterator<Item = Fault> {
        let all = Fault::value_variants().iter().copied();
        all.filter(move |fault| self.has(*fault))
    }

    /// Reads names with commas between them.
    ///
    /// # Errors
    /// The name that is not known.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut names = text.split(',').filter(|name| !name.is_empty());
        names.try_fold(Self::NONE, |faults, name| {
            let fault = Fault::from_str(name, false).map_err(|_| unknown(name))?;
            Ok(faults.with(fault))
        })
    }
}

fn unknown(name: &str) -> String {
    let known: Vec<&str> = Faults::ALL.iter().map(Fault::name).collect();
    format!(
        "no fault is called {name}; the names are {}",
        known.join(", ")
    )
}

impl fmt::Display for Faults {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.iter().map(Fault::name).collect();
        formatter.write_str(&names.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_read_back() {
        for fault in Fault::value_variants() {
            assert!(Faults::ALL.has(*fault));
            assert_eq!(Faults::parse(fault.name()), Ok(Faults::NONE.with(*fault)));
        }
        assert_eq!(Faults::parse(&Faults::ALL.to_string()), Ok(Faults::ALL));
        assert!(Faults::parse("loss,flood").is_err());
    }
}
