//! A journal of one segment: it opens or is refused; what opens, opens again with the same records.
//! And a journal that was written here, of which one byte rots: all of its records or a refusal.
//! Two at once may hit a synced end and its seal, which is then no more than a torn end.

use byzantine_journal::{Disk as _, DiskFile as _, Journal, Limits};
use byzantine_simulator::disk::SimulatedDisk;

/// Large enough for any input.
const LIMITS: Limits = Limits {
    record_bytes: 1 << 16,
    group_bytes: 1 << 17,
    segment_bytes: 1 << 17,
};

/// Why no operation fails.
const WORKS: &str = "the disk is in memory";

/// The name of a journal's first segment.
const SEGMENT: &str = "0000000000000001.segment";

/// The first byte says whether the rest is a segment, or what is done to one.
pub(super) fn check(bytes: &[u8]) {
    match bytes.split_first() {
        Some((0, work)) => rots(work),
        _ => opens_or_not(bytes),
    }
}

fn opens_or_not(bytes: &[u8]) {
    let mut disk = SimulatedDisk::default();
    let mut segment = disk.create(SEGMENT).expect(WORKS);
    segment.write_at(0, bytes).expect(WORKS);
    let Ok((journal, recovered)) = Journal::open(disk.clone(), LIMITS) else {
        return;
    };
    drop(journal);
    let again = Journal::open(disk, LIMITS);
    let (mut journal, read) = again.expect("what opened once opens again");
    assert_eq!(read.records, recovered.records);
    journal.append(b"one more").expect("there is room");
    journal.sync().expect(WORKS);
}

/// `work`: where a byte rots (two bytes), how (a mask), then the records, each behind its length;
/// every other one is synced alone.
fn rots(work: &[u8]) {
    let Some((&[low, high, mask], records)) = work.split_first_chunk() else {
        return;
    };
    let (mut disk, records) = (SimulatedDisk::default(), split(records));
    write(&disk, &records);
    let mut segment = disk.open(SEGMENT).expect(WORKS);
    let place = u64::from(u16::from_le_bytes([low, high])) % segment.length().expect(WORKS);
    let mut byte = [0];
    segment.read_at(place, &mut byte).expect(WORKS);
    segment.write_at(place, &[byte[0] ^ mask]).expect(WORKS);
    if let Ok((_, read)) = Journal::open(disk, LIMITS) {
        assert_eq!(
            read.records, records,
            "synced records are there, or it is refused"
        );
    }
}

fn split(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    while let Some((&length, rest)) = bytes.split_first() {
        let (record, rest) = rest.split_at(rest.len().min(usize::from(length)));
        records.push(record.to_vec());
        bytes = rest;
    }
    records
}

fn write(disk: &SimulatedDisk, records: &[Vec<u8>]) {
    let opened = Journal::open(disk.clone(), LIMITS);
    let (mut journal, _) = opened.expect("an empty disk is no damage");
    for (number, record) in records.iter().enumerate() {
        journal.append(record).expect("there is room");
        if number % 2 == 1 {
            journal.sync().expect(WORKS);
        }
    }
    journal.sync().expect(WORKS);
}
