//! Records which snapshots exist and which are certified. [`DirectoryRetention`] decides which
//! are kept.
//!
//! A snapshot exists once its record does, which is written after all its chunks are durable.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_base::error::SnapshotError;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_recovery::{DirectoryRetention, DirectoryStanding, Floor};
use tokio::time::Instant;

use super::files::failed;
use super::shutdown::Shutdown;
use super::summary::{Offer, Summary};

/// How long a snapshot is kept for a peer after its last request.
const LEASE: Duration = Duration::from_mins(1);

/// Ends the record of an unclean snapshot. Earlier releases, which would certify it, discard it.
const UNCLEAN: &[u8] = b"unclean";

/// Ends the record of an uncertified snapshot for which the member vouches.
const VOUCHED: &[u8] = b"vouched";

/// The snapshots of one replica.
pub(super) struct Catalog {
    directory: PathBuf,
    /// The best first: by restart point, then the certified one.
    records: Vec<Record>,
    /// The snapshot that each peer is fetching.
    leases: BTreeMap<ReplicaId, (Digest, Instant)>,
    floor: Option<Floor>,
    /// The last call of the newest snapshot that may allow pruning. It stays, since a lagging member
    /// may find no witnesses for a later one.
    pub(super) prunable: Option<u64>,
}

struct Record {
    digest: Digest,
    offer: Offer,
    /// False while a chunk is missing. The record stays, so that a repair finds the other chunks.
    complete: bool,
    /// False if it was only ever taken after unclean shutdowns.
    clean: bool,
    vouched: bool,
}

impl Catalog {
    pub(super) fn open(directory: PathBuf) -> Result<Self, SnapshotError> {
        fs::create_dir_all(&directory).map_err(failed(&directory))?;
        let mut records = Vec::new();
        for entry in fs::read_dir(&directory).map_err(failed(&directory))? {
            let path = entry.map_err(failed(&directory))?.path();
            match Record::parse(&path, &fs::read(&path).map_err(failed(&path))?) {
                Some(record) => records.push(record),
                None => fs::remove_file(&path).map_err(failed(&path))?,
            }
        }
        let mut catalog = Self {
            directory,
            records,
            leases: BTreeMap::new(),
            floor: None,
            prunable: None,
        };
        catalog.sort();
        Ok(catalog)
    }

    /// The complete snapshots, the best first.
    pub(super) fn usable(&self) -> impl Iterator<Item = &Offer> {
        let complete = self.records.iter().filter(|record| record.complete);
        complete.map(|record| &record.offer)
    }

    /// The complete snapshots that do not come from an unclean shutdown.
    pub(super) fn clean(&self) -> impl Iterator<Item = &Offer> {
        let clean = self.records.iter().filter(|it| it.complete && it.clean);
        clean.map(|record| &record.offer)
    }

    pub(super) fn is_clean(&self, digest: Digest) -> bool {
        let mut records = self.records.iter();
        records.any(|record| record.digest == digest && record.clean)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Summary> {
        self.records.iter().map(|record| &record.offer.summary)
    }

    /// Adds a snapshot whose chunks are durable, or certifies one that is here.
    pub(super) fn insert(&mut self, offer: Offer) -> Result<(), SnapshotError> {
        self.insert_after(offer, Shutdown::Clean)
    }

    pub(super) fn insert_after(
        &mut self,
        mut offer: Offer,
        shutdown: Shutdown,
    ) -> Result<(), SnapshotError> {
        let digest = offer.summary.digest();
        if let Some(floor) = self.floor {
            if !floor.admits(offer.summary.point.sequence, digest) {
                return Ok(());
            }
            offer.certified |= floor.digest == digest;
        }
        let known = self.records.iter().find(|record| record.digest == digest);
        offer.certified |= known.is_some_and(|known| known.offer.certified);
        let clean =
            shutdown == Shutdown::Clean || offer.certified || known.is_some_and(|it| it.clean);
        let record = Record {
            digest,
            vouched: offer.certified || known.is_some_and(|it| it.vouched),
            offer,
            complete: true,
            clean,
        };
        record.write(&self.directory)?;
        self.records.retain(|record| record.digest != digest);
        self.records.insert(0, record);
        self.sort();
        self.evict();
        Ok(())
    }

    /// The complete snapshots that are certified, or for which the member vouches.
    pub(super) fn vouched(&self) -> impl Iterator<Item = Digest> {
        let vouched = self.records.iter().filter(|it| it.complete && it.vouched);
        vouched.map(|record| record.digest)
    }

    pub(super) fn vouch(&mut self, digest: Digest) -> Result<(), SnapshotError> {
        let is_new = |it: &&mut Record| it.digest == digest && it.clean && !it.vouched;
        let Some(record) = self.records.iter_mut().find(is_new) else {
            return Ok(());
        };
        record.vouched = true;
        let written = record.write(&self.directory);
        record.vouched = written.is_ok();
        written
    }

    /// Discards the snapshots for which `is_needless` holds.
    pub(super) fn discard(&mut self, is_needless: impl Fn(&Summary, Digest) -> bool) {
        self.retain(|record| !is_needless(&record.offer.summary, record.digest));
    }

    pub(super) fn set_complete(&mut self, digest: Digest, complete: bool) {
        for record in self
            .records
            .iter_mut()
            .filter(|record| record.digest == digest)
        {
            record.complete = complete;
        }
    }

    /// Keeps a snapshot while `peer` fetches it. Each peer can hold one.
    pub(super) fn lease(&mut self, peer: ReplicaId, digest: Digest) {
        self.leases.insert(peer, (digest, Instant::now()));
    }

    pub(super) fn discard_uncertified(&mut self) {
        self.retain(|record| record.offer.certified);
    }

    pub(super) fn clear(&mut self) {
        self.retain(|_| false);
    }

    /// Drops the snapshots that do not continue the floor. A quorum approved the floor itself, so
    /// it is certified, and only later certified snapshots replace it.
    pub(super) fn set_floor(&mut self, floor: Floor) -> Result<(), SnapshotError> {
        self.floor = Some(floor);
        self.retain(|record| floor.admits(record.offer.summary.point.sequence, record.digest));
        let is_it = |offer: &&Offer| !offer.certified && offer.summary.digest() == floor.digest;
        let uncertified = self.usable().find(is_it).cloned();
        uncertified.map_or(Ok(()), |offer| self.insert(offer))
    }

    fn sort(&mut self) {
        self.records.sort_by_key(|Record { offer, .. }| {
            std::cmp::Reverse((offer.summary.point.ordinal, offer.certified))
        });
    }

    fn evict(&mut self) {
        self.leases.retain(|_, (_, since)| since.elapsed() < LEASE);
        let leased: Vec<Digest> = self.leases.values().map(|(digest, _)| *digest).collect();
        let (mut retention, prunable) = (DirectoryRetention::default(), self.prunable);
        self.retain(|record| {
            let ordinal = record.offer.summary.point.ordinal;
            let is_pinned = record.offer.certified && prunable == Some(ordinal);
            retention.keeps(
                ordinal,
                record.standing(),
                is_pinned || leased.contains(&record.digest),
            )
        });
    }

    fn retain(&mut self, mut keep: impl FnMut(&Record) -> bool) {
        let before = self.records.len();
        self.records.retain(|record| {
            let kept = keep(record);
            if !kept
                && let Err(error) = fs::remove_file(self.directory.join(record.digest.to_string()))
            {
                tracing::warn!(%error, "cannot remove the record of a snapshot");
            }
            kept
        });
        if self.records.len() < before {
            // A record that returns after a power failure is discarded again, or lacks chunks.
            let _ = byzantine_files::sync_directory(&self.directory);
        }
    }
}

/// The snapshot with this digest in a directory of records that another process uses.
pub(super) fn peek(directory: &Path, digest: Digest) -> Option<Summary> {
    let path = directory.join(digest.to_string());
    Some(Record::parse(&path, &fs::read(&path).ok()?)?.offer.summary)
}

impl Record {
    const fn standing(&self) -> DirectoryStanding {
        if !self.complete {
            DirectoryStanding::Incomplete
        } else if self.offer.certified {
            DirectoryStanding::Certified
        } else if self.clean {
            DirectoryStanding::Uncertified
        } else {
            DirectoryStanding::Unclean
        }
    }

    fn write(&self, directory: &Path) -> Result<(), SnapshotError> {
        let mut body = borsh::to_vec(&self.offer).map_err(failed(directory))?;
        if !self.clean {
            body.extend_from_slice(UNCLEAN);
        } else if self.vouched && !self.offer.certified {
            body.extend_from_slice(VOUCHED);
        }
        let bytes = [Digest::of(&body).as_bytes(), &body[..]].concat();
        let path = directory.join(self.digest.to_string());
        byzantine_files::write_atomically(&path, &bytes).map_err(failed(&path))
    }

    fn parse(path: &Path, bytes: &[u8]) -> Option<Self> {
        let (checksum, body) = bytes.split_first_chunk::<32>()?;
        let mut rest = body;
        let offer: Offer = borsh::BorshDeserialize::deserialize(&mut rest).ok()?;
        let digest = offer.summary.digest();
        let intact = Digest::of(body).as_bytes() == checksum && path.ends_with(digest.to_string());
        intact.then_some(Self {
            digest,
            vouched: offer.certified || rest == VOUCHED,
            offer,
            complete: true,
            clean: rest.is_empty() || rest == VOUCHED,
        })
    }
}
