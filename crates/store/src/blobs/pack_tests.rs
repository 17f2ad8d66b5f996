//! A store that packs its short bodies: restarts, power failures, damage and the use of space.

use std::os::unix::fs::FileExt as _;

use tempfile::TempDir;

use super::*;

const IDLE: (Sequence, Sequence) = (Sequence(9), Sequence(9));

/// The ledger names every body.
fn open(home: &TempDir) -> BlobStore {
    let store = BlobStore::open(home.path().to_owned(), |_| true);
    store.unwrap().packing(true)
}

fn body(number: u32) -> (Blob, Vec<u8>) {
    let bytes = number
        .to_be_bytes()
        .repeat(2100 + number as usize % 7 * 3000);
    (Blob::of(&bytes), bytes)
}

/// Stores bodies that nothing but the ledger names.
fn store_all(store: &BlobStore, numbers: impl IntoIterator<Item = u32>) {
    for (blob, bytes) in numbers.into_iter().map(body) {
        store.write(&blob, &bytes).unwrap();
    }
}

fn has_intact(store: &BlobStore, number: u32) -> bool {
    let (blob, bytes) = body(number);
    store.contains(&blob) && store.read(&blob).is_ok_and(|it| it == bytes)
}

fn packs(home: &TempDir) -> Vec<PathBuf> {
    pack_file::paths(home.path()).unwrap()
}

fn pack_bytes(home: &TempDir) -> u64 {
    packs(home)
        .iter()
        .map(|it| it.metadata().unwrap().len())
        .sum()
}

fn corrupt(home: &TempDir, number: u32) {
    let packed = PackedBodies::of(home.path());
    let (pack, offset) = packed.place(&body(number).0).unwrap();
    let file = File::options().write(true).open(pack).unwrap();
    file.write_all_at(b"lost", offset + 100).unwrap();
}

#[test]
fn short_bodies_share_files_and_survive_a_kill_with_or_without_a_sync() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..200);
    store.sync().unwrap();
    store_all(&store, 190..210);
    let long = vec![1; SHORT_BYTES + 1];
    store.keep(&Blob::of(&long), &long).unwrap();
    assert_eq!(
        (
            packs(&home).len(),
            fs::read_dir(home.path()).unwrap().count()
        ),
        (3, 2)
    );
    for store in [store, open(&home), open(&home).packing(false)] {
        assert!((0..210).all(|it| has_intact(&store, it)));
        let ((blob, bytes), mut streamed) = (body(1), Vec::new());
        store
            .reader(&blob)
            .unwrap()
            .scan(|it| streamed.extend(it.to_vec()))
            .unwrap();
        assert!(streamed == bytes && store.read_unchecked(&blob).unwrap() == bytes);
        assert!(!store.contains(&Blob {
            length: blob.length + 1,
            ..blob
        }));
    }
}

#[test]
fn a_body_that_a_power_failure_has_torn_is_not_here() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..2);
    store.sync().unwrap();
    store_all(&store, 2..6);
    corrupt(&home, 3);
    let file = File::options().write(true).open(&packs(&home)[0]).unwrap();
    file.set_len(pack_bytes(&home) - 1).unwrap();
    for _ in 0..2 {
        let store = open(&home);
        let here = (0..6).filter(|it| store.contains(&body(*it).0));
        assert!(here.eq([0, 1, 2, 4]));
        store.sync().unwrap();
    }
}

#[test]
fn a_corrupt_or_missing_body_is_replaced_for_good() {
    for is_deleted in [false, true] {
        let home = tempfile::tempdir().unwrap();
        let store = open(&home);
        store_all(&store, 0..2);
        store.sync().unwrap();
        if is_deleted {
            fs::remove_file(&packs(&home)[0]).unwrap();
        } else {
            corrupt(&home, 0);
        }
        let (blob, bytes) = body(0);
        assert!(store.read(&blob).is_err() && !store.contains(&blob));
        assert!(store.damage().all().contains(&blob));
        store.arrived((ReplicaId(1), true), &blob, &bytes).unwrap();
        store.sync().unwrap();
        assert!(has_intact(&store, 0) && has_intact(&open(&home), 0));
    }
}

#[test]
fn packs_from_a_backup_replace_corrupt_bodies() {
    let [home, backup] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    for (home, damaged) in [(&home, 0), (&backup, 1)] {
        let store = open(home);
        store_all(&store, 0..3);
        store.sync().unwrap();
        corrupt(home, damaged);
    }
    let pack = &packs(&backup)[0];
    fs::copy(
        pack,
        home.path().join(PACKS).join(pack.file_name().unwrap()),
    )
    .unwrap();
    let packed = PackedBodies::of(home.path());
    assert!(
        (0..3)
            .map(body)
            .all(|(blob, bytes)| packed.read(&blob).unwrap() == bytes)
    );
    let store = open(&home);
    assert!((0..3).all(|it| has_intact(&store, it)));
}

#[test]
fn released_bodies_free_their_space_although_some_stay_in_every_pack() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..1000);
    store.sync().unwrap();
    let (full, stays) = (pack_bytes(&home), |number: &u32| number.is_multiple_of(50));
    for number in (0..1000).filter(|it| !stays(it)) {
        store.release(&[body(number).0.digest]).unwrap();
    }
    assert!(
        pack_bytes(&home) < full / 5,
        "{} of {full}",
        pack_bytes(&home)
    );
    let named: BTreeSet<_> = (0..1000)
        .filter(stays)
        .map(|it| body(it).0.digest)
        .collect();
    let store = BlobStore::open(home.path().to_owned(), |it| named.contains(it)).unwrap();
    for _ in 0..3 {
        store
            .sweep(&BTreeSet::new(), IDLE, |it| named.contains(it))
            .unwrap();
    }
    assert!((0..1000).all(|it| has_intact(&store, it) == stays(&it)));
    store.release(&Vec::from_iter(named)).unwrap();
    assert_eq!(pack_bytes(&home), 0);
}

#[test]
fn a_pack_stays_until_the_copies_of_its_bodies_are_durable_and_intact() {
    for is_corrupt in [false, true] {
        let home = tempfile::tempdir().unwrap();
        store_all(&open(&home), 0..20);
        let (store, old) = (open(&home), packs(&home).remove(0));
        if is_corrupt {
            corrupt(&home, 1);
        }
        *lock(&store.sync_failed) = true;
        let released: Vec<_> = (2..20).map(|it| body(it).0.digest).collect();
        assert_eq!(store.release(&released).is_ok(), is_corrupt);
        assert_eq!(packs(&home).len(), if is_corrupt { 1 } else { 2 });
        // The power fails.
        packs(&home)
            .iter()
            .filter(|it| **it != old)
            .for_each(|it| fs::remove_file(it).unwrap());
        assert!(has_intact(&open(&home), 0));
    }
}

#[test]
fn damage_to_a_pack_costs_only_the_bodies_that_it_hits() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..4);
    store.sync().unwrap();
    let (pack, mut random) = (packs(&home).remove(0), fastrand::Rng::with_seed(1));
    let whole = fs::read(&pack).unwrap();
    for _ in 0..200 {
        let mut damaged = whole.clone();
        let end = if random.bool() { 400 } else { whole.len() };
        damaged[random.usize(..end)] ^= 1 << random.u8(..8);
        fs::write(&pack, damaged).unwrap();
        let store = open(&home);
        assert!((0..4).filter(|it| has_intact(&store, *it)).count() >= 3);
    }
}

#[test]
fn a_pack_with_a_corrupt_row_is_set_aside_instead_of_deleted() {
    let home = tempfile::tempdir().unwrap();
    store_all(&open(&home), 0..2);
    let pack = packs(&home).remove(0);
    let file = File::options().write(true).open(&pack).unwrap();
    file.write_all_at(b"lost", 64).unwrap();
    open(&home).release(&[body(1).0.digest]).unwrap();
    let aside = pack
        .with_file_name("damaged")
        .join(pack.file_name().unwrap());
    assert!(!pack.exists() && aside.exists());
    assert!(open(&home).is_swept());
}

#[test]
fn a_pack_that_has_lost_synced_rows_or_bodies_is_set_aside() {
    let damages: [fn(&File) -> io::Result<()>; 3] = [
        |pack| pack.write_all_at(&[0; 4096], 0),
        |pack| pack.write_all_at(&[0; 64], 128),
        |pack| pack.set_len(pack.metadata()?.len() - 1),
    ];
    for (number, damage) in damages.iter().enumerate() {
        let home = tempfile::tempdir().unwrap();
        let store = open(&home);
        store_all(&store, 0..2);
        store.sync().unwrap();
        damage(&File::options().write(true).open(&packs(&home)[0]).unwrap()).unwrap();
        open(&home).release(&[body(0).0.digest]).unwrap();
        let aside = fs::read_dir(home.path().join(PACKS).join("damaged"));
        assert_eq!(aside.map(Iterator::count).ok(), Some(1), "damage {number}");
    }
}

#[test]
fn a_start_does_not_find_removed_bodies_again() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..4);
    store.sync().unwrap();
    let digests = [0, 1, 2, 3].map(|it| body(it).0.digest);
    store.release(&digests[..2]).unwrap();
    store_all(&store, [1]);
    store.sync().unwrap();
    let store = BlobStore::open(home.path().to_owned(), |it| *it != digests[0]).unwrap();
    assert!((0..4).all(|it| has_intact(&store, it) == (it != 0)));
    // On a full disk nothing is certified, so no sweep would remove a body that was found again.
    store.release(&digests[1..]).unwrap();
    assert_eq!(fs::read_dir(home.path().join(PACKS)).unwrap().count(), 0);
}

#[test]
fn a_peer_fills_few_packs_between_two_sweeps() {
    let home = tempfile::tempdir().unwrap();
    let (store, mut junk) = (open(&home), vec![0; SHORT_BYTES]);
    for number in 0..1500_u32 {
        junk[..4].copy_from_slice(&number.to_be_bytes());
        let blob = Blob::of(&junk);
        store.arrived((ReplicaId(3), false), &blob, &junk).unwrap();
        if number.is_multiple_of(28) {
            store_all(&store, [number]);
            store.sync().unwrap();
        }
    }
    assert!(pack_bytes(&home) < 100 << 20, "{}", pack_bytes(&home));
    assert!((0..1500).step_by(28).all(|it| has_intact(&store, it)));
}

#[test]
fn a_peer_pins_no_space_by_surrounding_needed_bodies_with_others() {
    let home = tempfile::tempdir().unwrap();
    let (store, mut junk) = (open(&home), vec![0; SHORT_BYTES]);
    for number in 0..1000_u32 {
        junk[..4].copy_from_slice(&number.to_be_bytes());
        store
            .arrived((ReplicaId(3), false), &Blob::of(&junk), &junk)
            .unwrap();
        store_all(&store, number.is_multiple_of(28).then_some(number));
    }
    store.sync().unwrap();
    for _ in 0..2 {
        assert!(!store.is_swept());
        store.sweep(&BTreeSet::new(), IDLE, |_| false).unwrap();
    }
    assert!(
        store.is_swept() && pack_bytes(&home) <= 5 << 20,
        "{}",
        pack_bytes(&home)
    );
    assert!((0..1000).step_by(28).all(|it| has_intact(&store, it)));
}

#[test]
fn a_replaced_body_does_not_keep_its_pack() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    store_all(&store, 0..20);
    store.sync().unwrap();
    corrupt(&home, 0);
    let store = open(&home);
    assert!(!has_intact(&store, 0));
    store_all(&store, [0]);
    store.sync().unwrap();
    let released: Vec<_> = (1..20).map(|it| body(it).0.digest).collect();
    store.release(&released).unwrap();
    assert!(packs(&home).is_empty() && has_intact(&store, 0));
}

#[test]
fn a_purge_leaves_no_byte_of_an_unnamed_body_beside_the_named_ones() {
    let home = tempfile::tempdir().unwrap();
    let store = open(&home);
    let long = b"secret".repeat(100_000);
    store_all(&store, 1..4);
    for bytes in [&b"secret".repeat(2000), &long] {
        store.write(&Blob::of(bytes), bytes).unwrap();
    }
    store_all(&store, 4..7);
    store.sync().unwrap();
    let in_ledger = |digest: &Digest| (1..7).any(|it| body(it).0.digest == *digest);
    let has_secret = || {
        let mut packs = packs(&home).into_iter().map(|it| fs::read(it).unwrap());
        packs.any(|it| it.windows(6).any(|it| it == b"secret"))
    };
    let unnamed = store.sweep_unnamed(in_ledger).unwrap();
    assert_eq!(unnamed.len(), 2);
    for _ in 0..2 {
        store.sweep(&BTreeSet::new(), IDLE, in_ledger).unwrap();
    }
    assert!(!unnamed.iter().any(|it| store.awaits_sweep(it)));
    assert!(has_secret() && !store.contains(&Blob::of(&long)));
    store.erase_removed().unwrap();
    assert!(!has_secret());
    store_all(&store, 7..9);
    let store = open(&home);
    assert!((1..9).all(|it| has_intact(&store, it)));
    assert!(!store.contains(&Blob::of(&b"secret".repeat(2000))));
}
