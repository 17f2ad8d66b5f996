//! Builds a new member's data directory from the survivors'. The ledger is written anew from entries
//! that certificates prove, so no table of a survivor is trusted. Only the snapshots that the plan
//! allows are copied, each with all files of its name.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use byzantine_behavior::Feature;
use byzantine_consensus::{
    Answer, Batch, Blob, Certified, Content, Ending, Entries, Entry, Follower, LedgerState,
    Members, Record, Sequence, request_id,
};
use byzantine_proof::{Digest, ReplicaId, Step};
use byzantine_store::directory::{self, LEDGER};
use byzantine_store::directory_snapshots::{CHUNKS, RECORDS, STORE, intact_chunk};
use byzantine_store::journal::Opening;
use byzantine_store::ledger::Ledger;
use byzantine_store::ledger_copy::verifier;
use byzantine_store::versions::{self, SNAPSHOTS};

use super::bodies::large_bodies;
use super::error::{LEAVE_OUT, refused};
use super::files::{self, BLOBS};
use super::holdings::Goal;
use super::survivor::open_journal;
use super::{Plan, RecoveryError, Result, Survivor};

/// The small files of a data directory that are about the service, and not about one replica.
pub(super) const SHARED_RECORDS: [&str; 4] = [
    "FORMAT",
    "first-seal",
    "confirmed-conversion",
    "reader-paths",
];

/// The files of a store of directory snapshots that are about the service. The plan says which
/// kept copy a member gets.
const SHARED_IN_STORE: [&str; 3] = ["reader-paths", "restart-rule", "skipped-points"];

const COPY_MORE: &str = "add --from with a copy of the data directory of each survivor that the \
     plan names";

struct Assembly<'a> {
    plan: &'a Plan,
    /// The one to begin with is first.
    sources: Vec<&'a Survivor>,
    members: Members,
    ledger: Ledger,
    target: &'a Path,
}

/// Rule 73: fills the empty directory `target` with the log, the snapshots, the kept files and the
/// carried batches.
pub(super) fn assemble(
    plan: &Plan,
    replica: ReplicaId,
    survivors: &[&Survivor],
    target: &Path,
) -> Result<()> {
    let members = Members::of(&plan.chain, verifier);
    let mut sources = survivors.to_vec();
    sources.retain(|it| {
        let end = LedgerState::proved(it.holdings.end.clone(), &members);
        end.is_some_and(|it| it.sequence <= plan.end.sequence)
    });
    let holdings: Vec<_> = sources.iter().map(|it| &it.holdings).collect();
    let (goal, as_planned) = (plan.goal(), plan.preference);
    let base = goal.base(&holdings).ok();
    let base = base.filter(|it| goal.preference(holdings[*it]) <= as_planned);
    let base = base.ok_or_else(|| refused("the data that is here is not enough", COPY_MORE))?;
    sources.swap(0, base);
    for name in SHARED_RECORDS {
        files::copy(&sources[0].data.join(name), &target.join(name))?;
    }
    files::create(&target.join(BLOBS))?;
    let first = Arc::new(plan.chain.at(0).membership().clone());
    let assembly = Assembly {
        ledger: Ledger::open(&target.join(LEDGER), first, replica)?,
        plan,
        sources,
        members,
        target,
    };
    assembly.copy_log()?;
    assembly.copy_snapshots()?;
    copy_kept_files(plan, replica, survivors, target)?;
    assembly.write_journal()?;
    // The source of the format may have stopped in an earlier configuration.
    for configuration in plan.chain.configurations() {
        directory::allow(target, configuration)?;
    }
    drop(assembly);
    files::sync_all(target)
}

impl Assembly<'_> {
    fn copy_log(&self) -> Result<()> {
        let (ledger, base) = (&self.ledger, self.sources[0]);
        ledger.sign_by(&self.plan.chain);
        if directory::behavior(&base.data).is_none_or(|it| it.has(Feature::GroupedIndex)) {
            ledger.defer_index()?;
        }
        self.copy_anchor(base)?;
        let mut follower = Follower::new(&ledger.tip());
        while ledger.sequence() < self.plan.end.sequence {
            let next = follower.next();
            let (piece, source) = self.piece(next)?;
            let taken = follower.follow(piece, &self.members, |_| true);
            match taken.map_err(|_| uncertified(source, next))? {
                Some(certified) => self.keep(certified, source)?,
                None if follower.next() > next => {}
                None => return Err(uncertified(source, next)),
            }
        }
        if ledger.tip().frontier != self.plan.end.frontier {
            return Err(conflict(ledger.sequence()));
        }
        ledger.set_first_bodies(base.holdings.first_bodies);
        ledger.record_configuration(self.plan.chain.current().number())?;
        Ok(ledger.make_durable()?)
    }

    fn copy_anchor(&self, base: &Survivor) -> Result<()> {
        let (ledger, anchor) = (&self.ledger, base.ledger.anchor());
        let Some(checkpoint) = anchor.checkpoint else {
            return Ok(());
        };
        let proved = LedgerState::proved(checkpoint, &self.members);
        ledger.adopt(proved.ok_or_else(|| uncertified(base, anchor.sequence))?)?;
        while let Some(end) = ledger.wanted_hashes()
            && let Some(hashes) = base.ledger.old_hashes(end)?
        {
            if !ledger.take_hashes(&hashes)? {
                return Err(uncertified(base, anchor.sequence));
            }
        }
        Ok(ledger.stop_fetching_hashes()?)
    }

    /// The entries from `first` on. They have their bodies from where the first source has them.
    fn piece(&self, first: Sequence) -> Result<(Entries, &Survivor)> {
        for (place, source) in self.sources.iter().enumerate() {
            if (place == 0 || source.holdings.first_bodies <= first)
                && let Some(piece) = source.ledger.remaining_entries(first)?
            {
                return Ok((piece, source));
            }
        }
        let chain = &self.plan.chain;
        let step = chain
            .end_of(first.0)
            .filter(|_| Goal::is_proved(chain, first));
        let piece = step.map(|it| (entry_of(it), self.sources[0]));
        piece.ok_or_else(|| refused(format!("no data here has sequence {first}"), COPY_MORE))
    }

    fn keep(&self, certified: Certified, source: &Survivor) -> Result<()> {
        let first_bodies = self.sources[0].holdings.first_bodies;
        for settled in &certified.sequences {
            let mut witnesses = self.plan.witnesses.iter();
            let differs = |it: &LedgerState| it.frontier.root() != settled.root;
            if witnesses.any(|it| it.sequence == settled.sequence && differs(it)) {
                return Err(conflict(settled.sequence));
            }
            if settled.sequence >= first_bodies {
                let entry = settled.entry();
                if !is_whole(&entry) {
                    return Err(uncertified(source, settled.sequence));
                }
                entry.blobs().iter().try_for_each(|it| self.copy_body(it))?;
            }
        }
        self.ledger.append(certified)?;
        Ok(self.ledger.shorten_tail()?)
    }

    fn copy_body(&self, blob: &Blob) -> Result<()> {
        let name = blob.digest.to_string();
        let place = self.target.join(BLOBS).join(&name);
        if place.exists() {
            return Ok(());
        }
        if let Some(bytes) = self.sources.iter().find_map(|it| it.packed.read(blob)) {
            return files::write(&place, bytes);
        }
        let found = self
            .sources
            .iter()
            .find_map(|it| files::find_body(&it.data, blob));
        let found = found.ok_or_else(|| {
            refused(
                format!("no data here has an intact copy of the large body {name}"),
                "put that file into a survivor's directory `blobs`, from another survivor or a backup; \
                 if they lack it, add the files of their `blobs/packs` under new names",
            )
        })?;
        files::copy(&found, &place)
    }

    fn copy_snapshots(&self) -> Result<()> {
        let (base, label) = (self.sources[0], self.plan.chain.current().app());
        let [from, to] = [&base.data, self.target].map(|it| versions::directory(it, label));
        let (goal, snapshots) = (self.plan.goal(), base.holdings.snapshots.iter());
        let kept: Vec<_> = snapshots
            .filter(|it| goal.installs(&base.holdings, it))
            .collect();
        for store in [Path::new(SNAPSHOTS), &Path::new(STORE).join(RECORDS)] {
            for name in files::names(&from.join(store))? {
                let stem = Path::new(&name).file_stem().unwrap_or_default();
                if kept.iter().any(|it| stem == it.name.as_str()) {
                    files::create(&to.join(store))?;
                    files::copy(&from.join(store).join(&name), &to.join(store).join(name))?;
                }
            }
        }
        if from.join(STORE).is_dir() {
            files::create(&to.join(STORE))?;
            copy_chunks(&from.join(STORE).join(CHUNKS), &to.join(STORE).join(CHUNKS))?;
            for name in SHARED_IN_STORE {
                files::copy(&from.join(STORE).join(name), &to.join(STORE).join(name))?;
            }
        }
        Ok(())
    }

    fn write_journal(&self) -> Result<()> {
        let carried = &self.plan.carried.records;
        let mut bodies = carried.iter().flat_map(large_bodies);
        bodies.try_for_each(|it| self.copy_body(&it))?;
        let Opening::Read { mut log, .. } = open_journal(self.target)? else {
            unreachable!("a new journal has no damage")
        };
        Ok(log.compact(&[&[Record::Base(self.plan.end.sequence)], &carried[..]].concat())?)
    }
}

fn copy_kept_files(
    plan: &Plan,
    replica: ReplicaId,
    survivors: &[&Survivor],
    target: &Path,
) -> Result<()> {
    let Some((donor, copy)) = plan.copies.of(replica) else {
        return Ok(());
    };
    for survivor in survivors {
        if copy.install(&survivor.data, target, plan.copies.trusts_donor)? {
            return Ok(());
        }
    }
    Err(refused(
        format!("no data here has the copy of the app's files that replica {donor} has reported"),
        "add --from with a copy of that replica's data directory that was made after its report; \
         if that survivor is faulty, move its directories away",
    ))
}

/// Leaves corrupt chunks out, because the next snapshot would use them again.
fn copy_chunks(from: &Path, to: &Path) -> Result<()> {
    files::create(to)?;
    for name in files::names(from)? {
        let digest = name.to_str().and_then(Digest::from_hex);
        if digest.is_some_and(|it| intact_chunk(from, &it).is_some()) {
            files::copy(&from.join(&name), &to.join(name))?;
        }
    }
    Ok(())
}

/// Rule 39: the entry of a RECONFIGURE, from its proof.
fn entry_of(step: &Step) -> Entries {
    let Ending { text, checkpoint } = Ending::proved(step);
    let batch = Batch {
        sequence: checkpoint.sequence(),
        content: Content::Reconfigure(text),
    };
    let entry = Entry {
        batch: batch.encode(),
        requests: Vec::new(),
        answers: Vec::new(),
        batch_leaf: Bytes::from(checkpoint.batch_leaf.clone()),
    };
    Entries {
        first: batch.sequence,
        entries: vec![entry],
        rest: Vec::new(),
        checkpoint,
    }
}

/// Whether an entry has exactly the bodies that its batch and its leaves name.
fn is_whole(entry: &Entry) -> bool {
    let ids = entry.requests.iter().map(|it| request_id(it));
    Batch::decode(&entry.batch).is_some_and(|it| ids.eq(it.requests().iter().copied()))
        && entry.answers.iter().all(Answer::is_consistent)
}

fn uncertified(source: &Survivor, sequence: Sequence) -> RecoveryError {
    let path = source.data.display();
    let why =
        format!("the ledger in {path} differs from the certified log near sequence {sequence}");
    refused(why, LEAVE_OUT)
}

fn conflict(sequence: Sequence) -> RecoveryError {
    let why = format!("the survivors have conflicting certified logs at sequence {sequence}");
    refused(why, LEAVE_OUT)
}
