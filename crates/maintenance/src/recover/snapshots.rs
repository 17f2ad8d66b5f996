//! Lists a survivor's intact snapshots, with what it knows about each.

use std::path::Path;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, INITIAL_VERSION, is_version_label};
use byzantine_store::directory_snapshots::{self, CHUNKS, RECORDS, STORE};
use byzantine_store::snapshots::Snapshots;
use byzantine_store::versions::{self, SNAPSHOTS, VERSIONS};

use super::{Result, files};

/// A snapshot of either kind.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Snapshot {
    /// The app version.
    pub(super) label: String,
    pub(super) sequence: Sequence,
    pub(super) ordinal: u64,
    /// Whether the place of its restart point may depend on the next sequence (rule 66).
    pub(super) is_provisional: bool,
    /// The name of its files, without an extension. For a directory's, that is its digest.
    pub(super) name: String,
    /// Absent in a report of the first format.
    #[borsh(skip)]
    pub(super) claim: Option<Claim>,
}

/// What a survivor says about a snapshot's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Claim {
    digest: Digest,
    mark: Mark,
}

/// What a replica has recorded about its snapshot, in order of rising weight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub(super) enum Mark {
    None,
    /// f+1 replicas had it, or a certified leaf names its state.
    Verified,
    /// A quorum had it.
    Certified,
}

impl Snapshot {
    pub(super) fn digest(&self) -> Option<Digest> {
        self.known().map(|it| it.digest)
    }

    pub(super) fn mark(&self) -> Mark {
        self.known().map_or(Mark::None, |it| it.mark)
    }

    pub(super) fn place(&self) -> (&str, Sequence, u64) {
        (&self.label, self.sequence, self.ordinal)
    }

    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        self.has_content_of(other) == Some(true)
    }

    pub(super) fn is_rival_of(&self, other: &Self) -> bool {
        self.has_content_of(other) == Some(false)
    }

    /// Absent unless both are of one place, and have digests.
    fn has_content_of(&self, other: &Self) -> Option<bool> {
        (self.place() == other.place()).then_some(self.digest()? == other.digest()?)
    }

    /// The first format implies the claim about a directory's snapshot.
    fn known(&self) -> Option<Claim> {
        self.claim.or_else(|| {
            let digest = Digest::from_hex(&self.name)?;
            let mark = Mark::certified_if(!self.is_provisional);
            Some(Claim { digest, mark })
        })
    }
}

impl Mark {
    const fn certified_if(is_certified: bool) -> Self {
        if is_certified {
            Self::Certified
        } else {
            Self::None
        }
    }
}

/// The snapshots of all versions whose content matches their digests, the oldest first.
pub(super) fn intact(data: &Path, scratch: &Path) -> Result<Vec<Snapshot>> {
    let (mut all, copy) = (Vec::new(), scratch.join(SNAPSHOTS));
    for label in labels(data)? {
        let version = versions::directory(data, &label);
        all.extend(of_app(&label, &version, &copy)?);
        all.extend(of_directories(&label, &version, &copy)?);
    }
    all.sort_by_key(|it| (it.sequence, it.ordinal));
    Ok(all)
}

/// The app versions that a data directory may have files of.
pub(super) fn labels(data: &Path) -> Result<Vec<String>> {
    let later = files::names(&data.join(VERSIONS))?.into_iter();
    let later = later.filter_map(|it| it.into_string().ok().filter(|it| is_version_label(it)));
    let mut all: Vec<String> = later.chain([INITIAL_VERSION.to_owned()]).collect();
    all.sort();
    all.dedup();
    Ok(all)
}

fn of_app(label: &str, version: &Path, copy: &Path) -> Result<Vec<Snapshot>> {
    files::remove(copy)?;
    files::copy(&version.join(SNAPSHOTS), copy)?;
    let store = Snapshots::open(copy.to_owned())?;
    let (uncertified, unverified) = (store.uncertified(), store.unverified());
    let manifests = store.newest_first().into_iter().map(|it| it.manifest);
    let intact = manifests.filter(|it| store.checked(it).is_ok());
    let all = intact.map(|manifest| {
        let mark = if unverified.contains(&manifest) {
            Mark::None
        } else if uncertified.contains(&manifest) {
            Mark::Verified
        } else {
            Mark::Certified
        };
        let digest = manifest.digest();
        Snapshot {
            label: label.to_owned(),
            sequence: manifest.sequence,
            ordinal: manifest.ordinal,
            is_provisional: false,
            name: format!("{:020}", manifest.sequence.0),
            claim: Some(Claim { digest, mark }),
        }
    });
    Ok(all.collect())
}

fn of_directories(label: &str, version: &Path, copy: &Path) -> Result<Vec<Snapshot>> {
    let store = version.join(STORE);
    files::remove(copy)?;
    files::copy(&store.join(RECORDS), copy)?;
    let offers = directory_snapshots::intact_in(copy.to_owned(), &store.join(CHUNKS))?;
    let all = offers.into_iter().map(|offer| {
        let (digest, mark) = (offer.summary.digest(), Mark::certified_if(offer.certified));
        Snapshot {
            label: label.to_owned(),
            sequence: offer.summary.point.sequence,
            ordinal: offer.summary.point.ordinal,
            is_provisional: !offer.certified,
            name: digest.to_string(),
            claim: Some(Claim { digest, mark }),
        }
    });
    Ok(all.collect())
}

#[cfg(test)]
pub(super) mod tests {
    use std::fs;
    use std::sync::Arc;

    use super::*;

    /// One of the first version, with a call in each sequence.
    pub(in crate::recover) fn snapshot(sequence: u64, content: &str, mark: Mark) -> Snapshot {
        let digest = Digest::of(content.as_bytes());
        Snapshot {
            label: INITIAL_VERSION.to_owned(),
            sequence: Sequence(sequence),
            ordinal: sequence,
            is_provisional: false,
            name: format!("{sequence:020}"),
            claim: Some(Claim { digest, mark }),
        }
    }

    #[test]
    fn each_snapshot_is_listed_with_its_digest_and_its_mark() {
        let (data, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let store = Arc::new(Snapshots::open(data.path().join(SNAPSHOTS)).unwrap());
        store.begin(Sequence(8), 80).unwrap().finish().unwrap();
        let manifest = store.offered().remove(0);
        let listed = || intact(data.path(), scratch.path()).unwrap().remove(0);
        assert_eq!(listed().digest(), Some(manifest.digest()));
        assert_eq!(listed().mark(), Mark::None);
        store.verify(&manifest).unwrap();
        assert_eq!(listed().mark(), Mark::Verified);
        store.certify(&manifest).unwrap();
        assert_eq!(listed().mark(), Mark::Certified);
    }

    #[test]
    fn a_corrupt_snapshot_of_the_right_length_is_not_listed() {
        let (data, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let directory = data.path().join(SNAPSHOTS);
        let store = Arc::new(Snapshots::open(directory.clone()).unwrap());
        let mut writer = store.begin(Sequence(8), 80).unwrap();
        writer.write(b"state").unwrap();
        writer.finish().unwrap();
        assert_eq!(intact(data.path(), scratch.path()).unwrap().len(), 1);
        for name in files::names(&directory).unwrap() {
            let path = directory.join(name);
            if fs::read(&path).unwrap() == b"state" {
                fs::write(path, b"stale").unwrap();
            }
        }
        assert!(intact(data.path(), scratch.path()).unwrap().is_empty());
    }

    #[test]
    fn a_corrupt_chunk_is_not_read_and_stays() {
        let (chunks, digest) = (tempfile::tempdir().unwrap(), Digest::of(b"state"));
        let path = chunks.path().join(digest.to_string());
        fs::write(&path, b"state").unwrap();
        assert!(directory_snapshots::intact_chunk(chunks.path(), &digest).is_some());
        fs::write(&path, b"stale").unwrap();
        assert!(directory_snapshots::intact_chunk(chunks.path(), &digest).is_none());
        assert!(path.exists());
    }
}
