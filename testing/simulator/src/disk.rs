//! A disk in memory that keeps exactly the promises of [`byzantine_journal::Disk`], no more.
//!
//! What was not synced is lost, kept, or kept in part, sector by sector, when the power fails;
//! so are names. A fuse makes an operation fail, and all after it: a crash at that very point.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use byzantine_journal::{DiskFile, SECTOR_BYTES};

use crate::random::Random;

/// A sector of which nothing was written.
const ZEROS: [u8; SECTOR_BYTES] = [0; SECTOR_BYTES];

/// One disk; clones are the same disk.
#[derive(Debug, Clone, Default)]
pub struct SimulatedDisk(Rc<RefCell<Platter>>);

/// What is on the disk, and what would be if the power failed now.
#[derive(Debug, Clone, Default)]
struct Platter {
    files: BTreeMap<u64, File>,
    names: BTreeMap<String, u64>,
    durable_names: BTreeMap<String, u64>,
    /// Changes of names not yet synced, in order.
    renamings: Vec<Renaming>,
    created: u64,
    nonces: u64,
    /// Operations until one fails.
    fuse: Option<u32>,
    operations: u64,
    longest_write: usize,
}

#[derive(Debug, Clone, Default)]
struct File {
    bytes: Vec<u8>,
    /// Sectors changed since the last sync, a bit each.
    changed: Vec<u64>,
    /// Those that held anything but zeros then, as they were.
    before: BTreeMap<usize, Box<[u8; SECTOR_BYTES]>>,
    durable_length: usize,
}

#[derive(Debug, Clone)]
enum Renaming {
    Create(String, u64),
    Rename(String, String),
    Remove(String),
}

impl SimulatedDisk {
    /// Makes the operation after `count` others fail, and all after it.
    pub fn set_fuse(&self, count: Option<u32>) {
        self.0.borrow_mut().fuse = count;
    }

    pub fn operations(&self) -> u64 {
        self.0.borrow().operations
    }

    /// The longest write so far, in bytes.
    pub fn longest_write(&self) -> usize {
        self.0.borrow().longest_write
    }

    /// Some of what was not synced becomes durable all the same, in any order.
    pub fn write_back(&self, random: &mut Random) {
        let platter = &mut *self.0.borrow_mut();
        for renaming in platter.renamings.extract_if(.., |_| random.chance(500)) {
            apply(&mut platter.durable_names, renaming);
        }
        for file in platter.files.values_mut() {
            file.write_back(|| random.chance(500));
        }
    }

    /// The power fails: of all that was not synced, chance decides what is kept.
    pub fn lose_power(&self, random: &mut Random) {
        let mut platter = self.0.borrow_mut();
        let kept = random.place(platter.renamings.len() + 1);
        let renamings: Vec<Renaming> = std::mem::take(&mut platter.renamings);
        for renaming in renamings.into_iter().take(kept) {
            apply(&mut platter.durable_names, renaming);
        }
        platter.names = platter.durable_names.clone();
        // Everything lost, everything kept, or a mixture: each is a disk that exists.
        let manner = random.below(3);
        for file in platter.files.values_mut() {
            file.lose_power(manner, random);
        }
        platter.drop_nameless();
    }

    /// Flips one bit of a file that was synced; `false` when there is none.
    pub fn flip_bit(&self, random: &mut Random) -> bool {
        let mut platter = self.0.borrow_mut();
        let Some(file) = platter.some_file(random) else {
            return false;
        };
        let written = file.written();
        if written == 0 {
            return false;
        }
        let place = random.place(written);
        file.bytes[place] ^= 1 << random.below(8);
        true
    }

    /// Writes one sector over another of the same file; `false` when there are no two.
    pub fn misdirect(&self, random: &mut Random) -> bool {
        let mut platter = self.0.borrow_mut();
        let Some(file) = platter.some_file(random) else {
            return false;
        };
        let sectors = file.written() / SECTOR_BYTES;
        if sectors < 2 {
            return false;
        }
        let (from, to) = (random.place(sectors), random.place(sectors));
        let at = from * SECTOR_BYTES;
        let sector = file.bytes[at..at + SECTOR_BYTES].to_vec();
        let at = to * SECTOR_BYTES;
        let changed = file.bytes[at..at + SECTOR_BYTES] != sector[..];
        file.bytes[at..at + SECTOR_BYTES].copy_from_slice(&sector);
        changed
    }

    pub fn wipe(&self) {
        self.copy_from(&Self::default());
    }

    pub fn is_blank(&self) -> bool {
        self.0.borrow().names.is_empty()
    }

    /// Holds from now on what another disk does; no nonce comes back.
    pub fn copy_from(&self, other: &Self) {
        let mut copy = other.0.borrow().clone();
        copy.nonces = copy.nonces.max(self.0.borrow().nonces);
        copy.fuse = None;
        self.0.replace(copy);
    }
}

fn apply(names: &mut BTreeMap<String, u64>, renaming: Renaming) {
    match renaming {
        Renaming::Create(name, file) => {
            names.insert(name, file);
        }
        Renaming::Rename(from, to) => {
            if let Some(file) = names.remove(&from) {
                names.insert(to, file);
            }
        }
        Renaming::Remove(name) => {
            names.remove(&name);
        }
    }
}

impl Platter {
    fn some_file(&mut self, random: &mut Random) -> Option<&mut File> {
        let numbers: Vec<u64> = self.names.values().copied().collect();
        let number = *numbers.get(random.place(numbers.len()))?;
        self.files.get_mut(&number)
    }

    fn drop_nameless(&mut self) {
        let (names, durable) = (&self.names, &self.durable_names);
        self.files.retain(|number, _| {
            names.values().any(|named| named == number)
                || durable.values().any(|named| named == number)
        });
    }

    fn rename(&mut self, renaming: Renaming) {
        apply(&mut self.names, renaming.clone());
        self.renamings.push(renaming);
    }

    fn file(&mut self, number: u64) -> io::Result<&mut File> {
        let missing = || io::Error::from(io::ErrorKind::NotFound);
        self.files.get_mut(&number).ok_or_else(missing)
    }
}

/// The sectors whose bits are set.
fn unsynced(changed: &[u64]) -> impl Iterator<Item = usize> {
    (0..changed.len() * 64).filter(|sector| changed[sector / 64] & (1 << (sector % 64)) != 0)
}

impl File {
    fn lose_power(&mut self, manner: u64, random: &mut Random) {
        self.write_back(|| match manner {
            0 => false,
            1 => true,
            _ => random.chance(500),
        });
        for sector in unsynced(&self.changed) {
            let old = self.before.get(&sector).map_or(&ZEROS, |old| &**old);
            let at = sector * SECTOR_BYTES;
            if at < self.bytes.len() {
                let end = self.bytes.len().min(at + SECTOR_BYTES);
                self.bytes[at..end].copy_from_slice(&old[..end - at]);
            }
        }
        if manner == 0 {
            self.bytes.truncate(self.durable_length);
        }
        self.sync();
    }

    fn write_back(&mut self, mut arrives: impl FnMut() -> bool) {
        for sector in unsynced(&self.changed.clone()).filter(|_| arrives()) {
            self.before.remove(&sector);
            self.changed[sector / 64] &= !(1 << (sector % 64));
        }
    }

    fn sync(&mut self) {
        self.before.clear();
        self.changed.fill(0);
        self.durable_length = self.bytes.len();
    }

    /// Bytes up to the last that is not zero.
    fn written(&self) -> usize {
        let last = self.bytes.iter().rposition(|byte| *byte != 0);
        last.map_or(0, |last| last + 1)
    }

    fn write(&mut self, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        if bytes.is_empty() {
            return;
        }
        for sector in offset / SECTOR_BYTES..=(end - 1) / SECTOR_BYTES {
            self.remember(sector);
        }
        if self.bytes.len() < offset {
            self.bytes.resize(offset, 0);
        }
        let inside = bytes.len().min(self.bytes.len() - offset);
        let (over, beyond) = bytes.split_at(inside);
        self.bytes[offset..offset + inside].copy_from_slice(over);
        self.bytes.extend_from_slice(beyond);
    }

    /// Keeps a sector as it is, if it was not changed since the last sync.
    fn remember(&mut self, sector: usize) {
        let (word, bit) = (sector / 64, 1 << (sector % 64));
        if self.changed.len() <= word {
            self.changed.resize(word + 1, 0);
        }
        if self.changed[word] & bit != 0 {
            return;
        }
        self.changed[word] |= bit;
        let start = (sector * SECTOR_BYTES).min(self.bytes.len());
        let end = (start + SECTOR_BYTES).min(self.bytes.len());
        let now = &self.bytes[start..end];
        if *now != ZEROS[..now.len()] {
            let mut old = Box::new(ZEROS);
            old[..now.len()].copy_from_slice(now);
            self.before.insert(sector, old);
        }
    }
}

impl byzantine_journal::Disk for SimulatedDisk {
    type File = OpenFile;

    fn list(&mut self) -> io::Result<Vec<String>> {
        Ok(self.operated()?.names.keys().cloned().collect())
    }

    fn create(&mut self, name: &str) -> io::Result<OpenFile> {
        let mut platter = self.operated()?;
        platter.created += 1;
        let number = platter.created;
        platter.files.insert(number, File::default());
        platter.rename(Renaming::Create(name.to_owned(), number));
        Ok(self.opened(number))
    }

    fn open(&mut self, name: &str) -> io::Result<OpenFile> {
        let platter = self.operated()?;
        let missing = || io::Error::from(io::ErrorKind::NotFound);
        let number = platter.names.get(name).copied().ok_or_else(missing)?;
        Ok(self.opened(number))
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let renaming = Renaming::Rename(from.to_owned(), to.to_owned());
        self.operated()?.rename(renaming);
        Ok(())
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.operated()?.rename(Renaming::Remove(name.to_owned()));
        Ok(())
    }

    fn sync_directory(&mut self) -> io::Result<()> {
        let mut platter = self.operated()?;
        platter.renamings.clear();
        platter.durable_names = platter.names.clone();
        platter.drop_nameless();
        Ok(())
    }

    fn nonce(&mut self) -> io::Result<u64> {
        let mut platter = self.0.borrow_mut();
        platter.nonces += 1;
        Ok(platter.nonces.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }
}

impl SimulatedDisk {
    /// The platter after one operation more, unless the fuse has blown.
    fn operated(&self) -> io::Result<RefMut<'_, Platter>> {
        let mut platter = self.0.borrow_mut();
        platter.operations += 1;
        if platter.fuse == Some(0) {
            return Err(io::Error::other("the power failed"));
        }
        platter.fuse = platter.fuse.map(|left| left - 1);
        Ok(platter)
    }

    fn opened(&self, number: u64) -> OpenFile {
        OpenFile {
            disk: self.clone(),
            number,
        }
    }
}

#[derive(Debug)]
pub struct OpenFile {
    disk: SimulatedDisk,
    number: u64,
}

fn place(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(|_| io::Error::from(io::ErrorKind::FileTooLarge))
}

impl DiskFile for OpenFile {
    fn length(&mut self) -> io::Result<u64> {
        Ok(self.disk.operated()?.file(self.number)?.bytes.len() as u64)
    }

    fn read_at(&mut self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        let mut platter = self.disk.operated()?;
        let start = place(offset)?;
        let file = platter.file(self.number)?;
        let ended = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let source = file.bytes.get(start..start + bytes.len());
        bytes.copy_from_slice(source.ok_or_else(ended)?);
        Ok(())
    }

    fn write_at(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut platter = self.disk.operated()?;
        platter.longest_write = platter.longest_write.max(bytes.len());
        platter.file(self.number)?.write(place(offset)?, bytes);
        Ok(())
    }

    fn sync_data(&mut self) -> io::Result<()> {
        self.disk.operated()?.file(self.number)?.sync();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use byzantine_journal::Disk as _;

    #[test]
    fn synced_bytes_survive_and_others_may_not() {
        let mut random = Random::new(3, "disk");
        let (mut lost, mut kept) = (0, 0);
        for _ in 0..50 {
            let mut disk = SimulatedDisk::default();
            let mut file = disk.create("a").unwrap();
            disk.sync_directory().unwrap();
            file.write_at(0, &[1; 600]).unwrap();
            file.sync_data().unwrap();
            file.write_at(100, &[2; 700]).unwrap();
            disk.lose_power(&mut random);
            let mut byte = [0];
            disk.open("a").unwrap().read_at(0, &mut byte).unwrap();
            assert_eq!(byte, [1]);
            file.read_at(100, &mut byte).unwrap();
            match byte {
                [1] => lost += 1,
                [2] => kept += 1,
                other => panic!("{other:?} was never written"),
            }
        }
        assert!(lost > 5 && kept > 5, "{lost} lost, {kept} kept");
    }

    #[test]
    fn a_name_is_durable_once_the_directory_is_synced() {
        let mut random = Random::new(1, "disk");
        let gone = (0..50).any(|_| {
            let mut disk = SimulatedDisk::default();
            disk.create("a").unwrap();
            disk.lose_power(&mut random);
            disk.list().unwrap().is_empty()
        });
        assert!(gone);
    }

    #[test]
    fn a_burnt_fuse_fails_everything_after_it() {
        let mut disk = SimulatedDisk::default();
        disk.set_fuse(Some(1));
        assert!(disk.create("a").is_ok());
        assert!(disk.create("b").is_err());
        assert!(disk.list().is_err());
    }
}
