//! The invariants of recovery. Nothing is deleted unless a verified, durable replacement exists;
//! and unverified or diverged data never votes, also after a restart.

use std::collections::{BTreeMap, BTreeSet};

use byzantine_consensus::{Digest, ReplicaId, Sequence};
use byzantine_recovery::{Snapshot as _, Trust};

use super::{Checks, Violation};
use crate::app::{ACCOUNTS, FIRST_DIVERGENCE};
use crate::executor::Response;
use crate::snapshots::{File, Store};

/// What a machine has on disk to rebuild the service's version from.
pub struct Holdings<'a> {
    pub machine: ReplicaId,
    pub store: Option<&'a Store>,
    pub first_bodies: Sequence,
    /// The migration that the service's state descends from; 0 if there is none.
    pub origin: u64,
    /// Whether certified leaves name the state.
    pub names_state: bool,
    /// So many correct machines make f+1 together with the liars.
    pub witnesses: usize,
}

/// What the checkers have seen of recovery.
#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// The correct machines that have ever had each snapshot.
    holders: BTreeMap<Digest, BTreeSet<ReplicaId>>,
    /// The places that could rebuild their apps alone at the last look, with the version's origin.
    anchored: BTreeMap<usize, u64>,
    /// The machine of each injected divergence that was not outvoted yet.
    hidden: BTreeMap<u64, ReplicaId>,
    divergences: u64,
    /// The sequences in which a machine responded from such a state.
    pub(super) excused: BTreeSet<(ReplicaId, Sequence)>,
    balances: BTreeMap<u64, [i64; ACCOUNTS]>,
}

impl Checks {
    /// A machine that could rebuild its app from its own disk still can: from the beginning of the
    /// log, or from a true snapshot that others speak for and that is recorded as such.
    pub fn holds(&mut self, place: usize, holdings: &Holdings<'_>) -> Result<(), Violation> {
        let Holdings {
            machine,
            origin,
            first_bodies,
            ..
        } = *holdings;
        self.most_pruned = self.most_pruned.max(first_bodies.previous());
        let files = || holdings.store.into_iter().flat_map(Store::files);
        let seen = &mut self.recovery;
        for file in files() {
            seen.holders
                .entry(file.image.digest())
                .or_default()
                .insert(machine);
        }
        let floor = holdings.store.and_then(|it| it.catalog().floor());
        let is_anchor = |File { image, trust, .. }: &File| {
            let is_vouched =
                holdings.names_state || seen.holders[&image.digest()].len() >= holdings.witnesses;
            let is_floor = floor.is_some_and(|it| it.digest == image.digest());
            (image.bank().taint, image.bank().origin) == (0, origin)
                && image.sequence().next() >= first_bodies
                && (is_floor || (is_vouched && *trust != Trust::Accepted))
        };
        if (origin == 0 && first_bodies == Sequence(1)) || files().any(is_anchor) {
            seen.anchored.insert(place, origin);
            return Ok(());
        }
        Violation::unless(
            seen.anchored.remove(&place) != Some(origin),
            "retention",
            || {
                let kept: Vec<_> = files()
                    .map(|it| (it.image.sequence().0, it.trust))
                    .collect();
                format!(
                    "machine {machine} has bodies from s{first_bodies} on, and no verified snapshot for the rest: {kept:?}"
                )
            },
        )
    }

    /// A place has lost its disk, or has followed the others without bodies.
    pub fn gave_up_history(&mut self, place: usize) {
        self.recovery.anchored.remove(&place);
    }

    /// The state of a machine's app goes wrong. Returns the taint that marks it.
    pub fn diverges(&mut self, machine: ReplicaId) -> u64 {
        let taint = FIRST_DIVERGENCE + self.recovery.divergences;
        self.recovery.divergences += 1;
        self.recovery.hidden.insert(taint, machine);
        taint
    }

    /// A replica knows now that the state with this taint is wrong.
    pub fn outvoted(&mut self, taint: u64) {
        self.recovery.hidden.remove(&taint);
    }

    /// A correct replica's app has responded. It must be the `version` of that sequence (rule 42),
    /// with a state that descends from its floor (rule 48) and is not known to be wrong.
    pub fn responded(
        &mut self,
        (machine, label): (ReplicaId, &str),
        response: &Response,
        (version, origin): (&str, u64),
    ) -> Result<(), Violation> {
        let (Response { sequence, bank }, seen) = (response, &mut self.recovery);
        Violation::unless((label, bank.origin) == (version, origin), "version", || {
            format!("machine {machine} executes s{sequence} of {version} with {label} on {bank:?}")
        })?;
        if seen.hidden.get(&bank.taint) == Some(&machine) {
            seen.excused.insert((machine, *sequence));
            return Ok(());
        }
        let first = *seen.balances.entry(bank.applied).or_insert(bank.balances);
        Violation::unless(
            bank.taint == 0 && first == bank.balances,
            "false-state",
            || format!("machine {machine} responds in s{sequence} from {bank:?}"),
        )
    }
}
