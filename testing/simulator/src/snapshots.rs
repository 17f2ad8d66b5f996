//! Snapshots of the bank, and one replica's store of them. The production [`Catalog`] decides what
//! is used, kept and deleted; this file only carries that out on a disk.

use std::collections::BTreeMap;
use std::rc::Rc;

use byzantine_consensus::{Digest, Sequence};
use byzantine_recovery::{Catalog, Defect, Floor, Snapshot, Trust};

use crate::app::Bank;

/// A snapshot with its manifest. A replica looks at the bank only once it has every chunk.
#[derive(Debug, Clone)]
pub struct Image {
    sequence: Sequence,
    digest: Digest,
    bank: Rc<Bank>,
}

impl Image {
    /// Equal states give equal bytes only with an equal `salt`.
    pub fn new(sequence: Sequence, bank: Bank, salt: u64) -> Self {
        let numbers = [sequence.0, bank.applied, bank.origin, bank.taint, salt];
        let numbers = numbers
            .into_iter()
            .chain(bank.balances.map(i64::cast_unsigned));
        let bytes: Vec<u8> = numbers.flat_map(u64::to_le_bytes).collect();
        Self {
            sequence,
            digest: Digest::of(&bytes),
            bank: Rc::new(bank),
        }
    }

    pub fn bank(&self) -> &Bank {
        &self.bank
    }
}

impl PartialEq for Image {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Snapshot for Image {
    fn sequence(&self) -> Sequence {
        self.sequence
    }

    fn digest(&self) -> Digest {
        self.digest
    }
}

/// A snapshot on disk.
#[derive(Debug, Clone)]
pub struct File {
    pub image: Image,
    pub trust: Trust,
    /// Whether a bit of it has flipped.
    pub is_corrupt: bool,
}

/// The snapshots of one app version on one machine.
#[derive(Debug, Clone, Default)]
pub struct Store {
    files: BTreeMap<Sequence, File>,
    catalog: Catalog<Image>,
    /// A single peer's snapshot, which the app has yet to verify.
    candidate: Option<Image>,
    /// From which sequence on the app needs one that is not here.
    pub wanted: Option<Sequence>,
    /// How many more writes reach the disk before the process ends.
    pub fuse: Option<u64>,
    is_cut: bool,
}

impl Store {
    pub const fn catalog(&self) -> &Catalog<Image> {
        &self.catalog
    }

    pub fn files(&self) -> impl DoubleEndedIterator<Item = &File> {
        self.files.values()
    }

    /// Whether the process has ended between two writes. Nothing that it did since may be seen.
    pub const fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// The process is gone, and the next one reads the disk.
    pub fn reopen(&mut self) {
        let files = std::mem::take(&mut self.files);
        *self = Self::default();
        for file in files.values() {
            self.catalog.insert(file.image.clone(), file.trust);
        }
        self.files = files;
    }

    /// Deletes all, and keeps the floor's name.
    pub fn clear(&mut self) {
        self.remove(&self.catalog.sequences());
    }

    /// The usable one at a sequence.
    pub fn at(&self, sequence: Sequence) -> Option<Image> {
        let mut usable = self.catalog.usable();
        usable.find(|it| it.sequence == sequence).cloned()
    }

    /// All that may be given to the app, the newest first, and whether each is the candidate.
    pub fn newest_first(&self) -> Vec<(Image, bool)> {
        let own = self.catalog.usable().map(|it| (it.clone(), false));
        let mut all: Vec<_> = own
            .chain(self.candidate.clone().map(|it| (it, true)))
            .collect();
        all.sort_by_key(|(it, _)| std::cmp::Reverse(it.sequence));
        all
    }

    /// Whether a usable snapshot has this digest, and its bytes can be read.
    pub fn can_read(&self, digest: Digest) -> bool {
        let found = self.catalog.usable().find(|it| it.digest == digest);
        found.is_some_and(|it| {
            self.files
                .get(&it.sequence)
                .is_some_and(|it| !it.is_corrupt)
        })
    }

    /// Flips a bit in the snapshot at this place, and returns whether there is one.
    pub fn corrupt(&mut self, place: usize) -> bool {
        let file = self.files.values_mut().nth_back(place);
        file.map(|it| it.is_corrupt = true).is_some()
    }

    /// Makes a snapshot durable, and only then deletes those that it supersedes.
    pub fn keep(&mut self, image: &Image) {
        if !self.catalog.admits(image) {
            return;
        }
        let same = self
            .files
            .get(&image.sequence)
            .filter(|it| it.image == *image);
        let marked = same.map(|it| it.trust).filter(|it| *it != Trust::Doubtful);
        let trust = marked.unwrap_or(Trust::Accepted);
        if self.writes() {
            let file = File {
                image: image.clone(),
                trust,
                is_corrupt: false,
            };
            self.files.insert(image.sequence, file);
        }
        self.catalog.insert(image.clone(), trust);
        self.candidate = None;
        self.remove(&self.catalog.superseded());
    }

    /// A snapshot has been fetched, on the word of f+1 peers or as a candidate.
    pub fn take_over(&mut self, image: Image, is_candidate: bool) {
        self.wanted = None;
        if is_candidate {
            self.candidate = Some(image).filter(|it| self.catalog.admits(it));
        } else {
            self.keep(&image);
            self.verify(&image);
        }
    }

    /// The app has loaded a snapshot, and has reported the right state if it is the candidate.
    pub fn restored(&mut self, image: &Image, is_candidate: bool) {
        if is_candidate {
            self.keep(image);
            self.remove(&self.catalog.doubtful_before(image.sequence));
            self.verify(image);
        }
        self.catalog.set_defect(image, None);
        self.wanted = None;
    }

    /// A restore has failed. Without a defect, the snapshot is deleted.
    pub fn failed(&mut self, image: &Image, is_candidate: bool, defect: Option<Defect>) {
        if defect.is_some() {
            self.catalog.set_defect(image, defect);
        } else if is_candidate {
            self.candidate = None;
        } else {
            self.remove(&[image.sequence]);
        }
    }

    pub fn verify(&mut self, image: &Image) {
        if self.catalog.verify(image) {
            self.mark(image, Trust::Verified);
            self.remove(&self.catalog.superseded());
        }
    }

    pub fn certify(&mut self, image: &Image) {
        if self.catalog.certify(image) {
            self.mark(image, Trust::Certified);
            self.remove(&self.catalog.superseded());
            self.remove(&self.catalog.doubtful_before(image.sequence));
        }
    }

    /// The app has diverged.
    pub fn distrust(&mut self) {
        for image in self.catalog.uncertified() {
            if self.catalog.doubt(&image) {
                self.mark(&image, Trust::Doubtful);
            }
        }
    }

    pub fn set_floor(&mut self, floor: Floor) {
        let refused = self.catalog.set_floor(floor);
        self.candidate.take_if(|it| !self.catalog.admits(it));
        self.remove(&refused);
    }

    fn mark(&mut self, image: &Image, trust: Trust) {
        if self.writes()
            && let Some(file) = self.files.get_mut(&image.sequence)
        {
            file.trust = trust;
        }
    }

    fn remove(&mut self, sequences: &[Sequence]) {
        for sequence in sequences {
            self.catalog.remove(*sequence);
            if self.writes() {
                self.files.remove(sequence);
            }
        }
    }

    /// Whether the next write reaches the disk.
    fn writes(&mut self) -> bool {
        self.is_cut |= self.fuse == Some(0);
        self.fuse = self.fuse.map(|left| left.saturating_sub(1));
        !self.is_cut
    }
}
