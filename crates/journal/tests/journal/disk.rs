//! What tests do to a simulated disk behind the journal's back.

use byzantine_journal::{Disk as _, DiskFile as _};
use byzantine_simulator::disk::SimulatedDisk;
use byzantine_simulator::random::Random;

/// Another disk that holds the same, and works.
pub(crate) fn copy(disk: &SimulatedDisk) -> SimulatedDisk {
    let copy = SimulatedDisk::default();
    copy.copy_from(disk);
    copy
}

/// The power goes and comes back: what was not synced is kept or lost as chance has it.
pub(crate) fn crash(disk: &SimulatedDisk, seed: u64) {
    let mut random = Random::new(seed, "crash");
    disk.set_fuse(None);
    disk.write_back(&mut random);
    disk.lose_power(&mut random);
}

pub(crate) fn names(disk: &SimulatedDisk) -> Vec<String> {
    disk.clone().list().expect("a working disk")
}

/// The segment files, in order.
pub(crate) fn segments(disk: &SimulatedDisk) -> Vec<String> {
    let mut names = names(disk);
    names.retain(|name| name.ends_with(".segment"));
    names
}

pub(crate) fn read(disk: &SimulatedDisk, name: &str) -> Vec<u8> {
    let mut file = disk.clone().open(name).expect("it is there");
    let length = file.length().expect("a working disk");
    let mut bytes = vec![0; usize::try_from(length).expect("simulated files are small")];
    file.read_at(0, &mut bytes).expect("a working disk");
    bytes
}

/// Changes a file durably.
pub(crate) fn damage(disk: &SimulatedDisk, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = read(disk, name);
    change(&mut bytes);
    let mut disk = disk.clone();
    let mut file = disk.create(name).expect("a working disk");
    file.write_at(0, &bytes).expect("a working disk");
    file.sync_data().expect("a working disk");
    disk.sync_directory().expect("a working disk");
}

pub(crate) fn lose_file(disk: &SimulatedDisk, name: &str) {
    let mut disk = disk.clone();
    disk.remove(name).expect("a working disk");
    disk.sync_directory().expect("a working disk");
}
