//! Chooses the survivors whose data the members get, and says what the app is rebuilt from. It does
//! no I/O.

use byzantine_base::config::StateKind;
use byzantine_consensus::LedgerState;
use byzantine_proof::ReplicaId;

use super::Result;
use super::bodies::large_bodies;
use super::confirmation::Ground;
use super::error::refused;
use super::holdings::{Goal, Preference, Start};
use super::report::{Remains, Report};
use super::snapshots::{Mark, Snapshot};

/// A report whose certificate is valid.
pub(super) struct Proved<'a> {
    pub(super) report: &'a Report,
    pub(super) remains: &'a Remains,
    pub(super) end: LedgerState,
}

/// The data that a recovery continues with.
pub(super) struct Sources {
    /// The survivor to begin with and those that have what it lacks, and how messages call them.
    pub(super) survivors: Vec<(ReplicaId, String)>,
    pub(super) preference: Preference,
    /// The last call in the snapshot with which the apps begin.
    pub(super) start: u64,
    /// The unconfirmed snapshot that is used, and the risk of that.
    pub(super) trusted: Option<(Snapshot, String)>,
    /// Lines for the plan.
    pub(super) remarks: Vec<String>,
}

impl Sources {
    pub(super) fn choose(goal: Goal<'_>, proved: &[Proved<'_>]) -> Result<Self> {
        let all: Vec<_> = proved.iter().map(|it| &it.remains.holdings).collect();
        let best = &proved[goal.base(&all).map_err(|it| not_enough(proved, it))?];
        let preference = goal.preference(&best.remains.holdings);
        let alone = alone(goal, proved, preference);
        let base = alone.unwrap_or(best);
        let survivors = alone.map_or(proved, std::slice::from_ref).iter();
        let start = goal.start(&base.remains.holdings);
        let mut remarks = Vec::from_iter(start.and_then(|it| describe(goal, base, it)));
        remarks.extend(proved.iter().filter_map(|it| left_out(goal, it, start)));
        remarks.extend(lost_bodies(base));
        Ok(Self {
            survivors: survivors
                .map(|it| (it.report.replica, it.report.name()))
                .collect(),
            trusted: match start {
                Some(Start::Trusted(it)) => Some((it.clone(), risk(base, it))),
                _ => None,
            },
            start: match start {
                Some(Start::Confirmed(it) | Start::Trusted(it)) => it.ordinal,
                _ => 0,
            },
            preference,
            remarks,
        })
    }
}

/// A survivor that needs no other, and begins as well as any.
fn alone<'a, 'b>(
    goal: Goal<'_>,
    proved: &'a [Proved<'b>],
    preference: Preference,
) -> Option<&'a Proved<'b>> {
    let is_enough = |it: &&Proved<'_>| {
        let needed = proved.iter().flat_map(|other| &other.remains.window);
        let mut needed = needed.filter(|record| large_bodies(record).count() > 0);
        goal.base(&[&it.remains.holdings]).is_ok()
            && goal.preference(&it.remains.holdings) == preference
            && needed.all(|record| it.remains.window.contains(record))
    };
    let enough: Vec<_> = proved.iter().filter(is_enough).collect();
    let holdings: Vec<_> = enough.iter().map(|it| &it.remains.holdings).collect();
    goal.base(&holdings).ok().map(|best| enough[best])
}

fn not_enough(proved: &[Proved<'_>], obstacles: Vec<&str>) -> super::RecoveryError {
    let lines = proved.iter().zip(obstacles);
    let lines: Vec<_> = lines
        .map(|(it, why)| format!("\n  {}: {why}", it.report.name()))
        .collect();
    refused(
        format!("no survivor is enough to continue:{}", lines.concat()),
        "add a backup; or move the survivors with the longest logs away, and lose what only \
         they have",
    )
}

fn describe(goal: Goal<'_>, base: &Proved<'_>, start: Start<'_>) -> Option<String> {
    let snapshot = match start {
        Start::Confirmed(snapshot) => snapshot,
        Start::Nothing if goal.state != StateKind::None => {
            return Some("A rebuild of the app replays the whole log.".to_owned());
        }
        Start::Nothing | Start::Trusted(_) => return None,
    };
    let ground = match goal.confirmation.ground(snapshot)? {
        Ground::Configuration => "which the configuration names".to_owned(),
        Ground::Holders(all) => {
            let all: Vec<_> = all.iter().map(ReplicaId::to_string).collect();
            format!("which is equal on these replicas: {}", all.join(", "))
        }
        Ground::Mark(mark) => {
            let word = if mark == Mark::Certified {
                "certified"
            } else {
                "verified"
            };
            format!("which is {word} according to {}", witness(base, snapshot))
        }
    };
    let sequence = snapshot.sequence;
    Some(format!(
        "A rebuild of the app begins with the snapshot of sequence {sequence}, {ground}."
    ))
}

fn witness(base: &Proved<'_>, snapshot: &Snapshot) -> String {
    match snapshot.mark() {
        Mark::None => "another survivor".to_owned(),
        _ => base.report.name(),
    }
}

/// A survivor's newest unconfirmed snapshot, unless the one that is used is newer.
fn left_out(goal: Goal<'_>, survivor: &Proved<'_>, start: Option<Start<'_>>) -> Option<String> {
    let used = match start? {
        Start::Confirmed(it) | Start::Trusted(it) => Some(it),
        Start::Nothing => None,
    };
    let snapshot = survivor.remains.holdings.snapshots.iter().rfind(|it| {
        goal.admits(it)
            && !goal.confirmation.confirms(it)
            && used.is_none_or(|used| used.ordinal <= it.ordinal && used != *it)
    })?;
    let why = match used.filter(|it| it.is_rival_of(snapshot)) {
        Some(_) => "it differs from the one that is used",
        None => "it is neither certified nor agreed",
    };
    let (sequence, name) = (snapshot.sequence, survivor.report.name());
    Some(format!(
        "The snapshot of sequence {sequence} of {name} is left out: {why}."
    ))
}

fn lost_bodies(base: &Proved<'_>) -> Option<String> {
    let (body, first) = (
        base.remains.corrupt_body?,
        base.remains.holdings.first_bodies,
    );
    Some(format!(
        "The large body {body} of {} is corrupt or missing, so the members get no bodies before \
         sequence {first}. Only a replay or an audit from the start needs them: to keep them, \
         put that file into its directory `blobs` first.",
        base.report.name()
    ))
}

fn risk(base: &Proved<'_>, snapshot: &Snapshot) -> String {
    let (name, sequence) = (base.report.name(), snapshot.sequence);
    format!(
        "whatever the app of {name} had lost by sequence {sequence}. Its snapshot there is neither \
         certified nor agreed, and the requests before it cannot be replayed, so this plan trusts \
         {name}"
    )
}
