//! Migrates one replica that has only its own data and keys.
//!
//! The replica writes an offer, and installs a log once a quorum has offered the same one. That
//! log lacks nothing: a quorum prepared every committed batch, so a correct replica among those
//! that made the offers has it in its ledger or journal.

use std::fs::{self, File};
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use byzantine_proof::{Membership, Policy, ReplicaId};

use crate::files::{self, ReplicaFiles, ReplicaPaths};
use crate::membership::successor;
use crate::offer::{Draft, Offer, Quorum};
use crate::old::History;
use crate::progress::Report;
use crate::stage::Stage;
use crate::translate::Translation;
use crate::{Migrated, MigrationError, Result, Settings};

/// One replica's storage.
#[derive(Debug, Clone)]
pub struct Volume {
    /// Its data and keys.
    pub paths: ReplicaPaths,
    /// Its membership file.
    pub membership: PathBuf,
    /// The directory with the offers, `offer-0` and so on. The new policy is written there too.
    pub offers: PathBuf,
    /// Copies of other replicas' data directories, which add to its history.
    pub others: Vec<PathBuf>,
}

/// How far the migration of a volume has come.
#[derive(Debug)]
pub enum VolumeState {
    /// It needs no migration.
    Current,
    /// Its offer is written, and too few of the others are equal to it.
    Offered {
        /// The offer's file.
        file: PathBuf,
        /// The replicas whose offers are equal to it, including this one.
        equal: Vec<ReplicaId>,
        /// The replicas whose offers differ, each with the last sequence that it offers.
        different: Vec<(ReplicaId, u64)>,
        /// The last sequence that this replica offers.
        last: u64,
        /// The number of equal offers that is needed.
        needed: usize,
    },
    /// It was migrated.
    Migrated {
        /// The new log.
        result: Box<Migrated>,
        /// False if the replica has an empty ledger, and will fetch the log from its peers.
        has_log: bool,
    },
}

/// The migration of one volume.
struct Migration<'a> {
    volume: &'a Volume,
    files: ReplicaFiles,
    work: PathBuf,
    replica: ReplicaId,
    old: Membership,
    new: Membership,
    settings: &'a Settings,
    report: Report<'a>,
}

/// Takes the next step that the offers allow. It is safe to call at any time, and repeatedly.
pub fn migrate_volume(
    volume: &Volume,
    settings: &Settings,
    report: Report<'_>,
) -> Result<VolumeState> {
    let stored = read_membership(&volume.membership)?;
    let files = ReplicaFiles::lock(volume.paths.clone())?;
    if files.is_current()? {
        return Ok(VolumeState::Current);
    }
    let kept = Some(files.kept_membership()).filter(|path| path.exists());
    let old = kept.map_or(Ok(stored), |path| read_membership(&path))?;
    let (replica, keys) = files.keys(&old)?;
    let migration = Migration {
        volume,
        work: files.work()?,
        files,
        replica,
        new: successor(&old),
        old,
        settings,
        report,
    };
    let history = migration.history();
    let mut offers = migration.read_offers()?;
    if let Some(quorum) = Quorum::among(&offers, &migration.new) {
        return migration.install(history, &quorum);
    }
    let history = history?;
    let first_bodies = first_bodies(&offers, &migration.new).max(history.first_bodies());
    let draft = Draft::of(&migration.translation(&history, first_bodies), report)?;
    let (own, file) = (draft.sign(replica, &keys), migration.offer_file(replica));
    fs::create_dir_all(&volume.offers).map_err(MigrationError::file(&volume.offers))?;
    files::write(&file, &own.encode())?;
    offers = migration.read_offers()?;
    if let Some(quorum) = Quorum::among(&offers, &migration.new) {
        return migration.install(Ok(history), &quorum);
    }
    let (equal, different): (Vec<_>, Vec<_>) = offers.iter().partition(|it| it.head == own.head);
    Ok(VolumeState::Offered {
        file,
        equal: equal.iter().map(|it| it.replica).collect(),
        different: different
            .iter()
            .map(|it| (it.replica, it.head.last))
            .collect(),
        last: own.head.last,
        needed: Quorum::size(&migration.new),
    })
}

impl Migration<'_> {
    fn history(&self) -> Result<History> {
        let others = self.volume.others.iter().map(|data| files::source(data));
        let sources: Vec<_> = [self.files.source()].into_iter().chain(others).collect();
        let history = History::read(&sources, &self.old, self.settings, &self.work, self.report)?;
        // With fewer than a quorum, its own journal must be among them.
        history.require_journals(sources.len().min(self.old.order_quorum()))?;
        Ok(history)
    }

    fn translation<'a>(&'a self, history: &'a History, first_bodies: u64) -> Translation<'a> {
        Translation {
            history,
            membership: &self.new,
            settings: self.settings,
            first_bodies,
        }
    }

    fn offer_file(&self, replica: ReplicaId) -> PathBuf {
        self.volume.offers.join(format!("offer-{replica}"))
    }

    /// The valid offers, by replica.
    fn read_offers(&self) -> Result<Vec<Offer>> {
        let mut offers = Vec::new();
        for replica in self.new.ids() {
            let (path, mut bytes) = (self.offer_file(replica), Vec::new());
            let file = File::open(&path);
            match file.and_then(|file| file.take(Offer::MAX_BYTES).read_to_end(&mut bytes)) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                read => read.map_err(MigrationError::file(&path))?,
            };
            match Offer::decode(&bytes) {
                Some(offer) if offer.replica == replica && offer.is_signed(&self.new) => {
                    offers.push(offer);
                }
                _ => (self.report)(&format!(
                    "warning: {} is not an offer of replica {replica} of this service; skipped",
                    path.display()
                )),
            }
        }
        Ok(offers)
    }

    fn install(&self, history: Result<History>, quorum: &Quorum<'_>) -> Result<VolumeState> {
        let has_log = match history {
            Ok(history) => self.stage(&history, quorum)?,
            Err(error @ MigrationError::File { .. }) => return Err(error),
            Err(error) => {
                (self.report)(&format!("warning: {}", error.cause()));
                false
            }
        };
        if !has_log {
            if quorum.includes(self.replica) {
                let cause = "its data or the options have changed since it made its offer";
                return Err(MigrationError::StaleOffers { cause });
            }
            Stage::open(&self.work, &self.new, self.replica)?;
        }
        let policy = Policy::of(&self.new).to_string();
        files::write(&self.volume.offers.join("policy"), policy.as_bytes())?;
        self.files.install(&self.old)?;
        files::write(&self.volume.membership, self.new.to_text().as_bytes())?;
        self.files.finish()?;
        let result = Box::new(quorum.head().summary(self.new.clone()));
        Ok(VolumeState::Migrated { result, has_log })
    }

    /// Writes the quorum's log; false if this replica's history gives another one.
    fn stage(&self, history: &History, quorum: &Quorum<'_>) -> Result<bool> {
        let head = quorum.head();
        if history.committed() > head.last {
            let cause = "it has requests that were committed after the offers were made";
            return Err(MigrationError::StaleOffers { cause });
        }
        let translation = self.translation(history, head.first_bodies);
        let is_same = history.first_bodies() <= head.first_bodies
            && Draft::of(&translation, self.report)?.head == head;
        if is_same {
            Stage::build(
                self.work.as_path(),
                self.replica,
                &translation,
                quorum,
                self.report,
            )?;
        }
        Ok(is_same)
    }
}

/// Replicas may have pruned to different points. This is the latest one that f+1 have reached, so
/// that no faulty replica can make the others drop bodies which a replay needs.
fn first_bodies(offers: &[Offer], membership: &Membership) -> u64 {
    let mut available: Vec<u64> = offers.iter().map(|offer| offer.available).collect();
    available.sort_unstable();
    available.into_iter().nth_back(membership.f()).unwrap_or(0)
}

fn read_membership(path: &Path) -> Result<Membership> {
    let text = fs::read_to_string(path).map_err(MigrationError::file(path))?;
    Membership::parse(&text).map_err(|error| MigrationError::damaged(path, error))
}
