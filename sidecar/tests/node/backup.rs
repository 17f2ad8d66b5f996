//! Online backups of a real ledger: what they keep, what they hold back, and what is refused.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use byzantine_config::Config;
use byzantine_consensus::{Sequence, UnixMillis};
use byzantine_maintenance::backup::{
    BackupError, Decryptor, Identities, Source, Unpacked, unpack, unpack_decrypted,
};
use byzantine_proof::{Configuration, ContentHasher, HttpSettings, Policy, ReplicaId};
use byzantine_status::BackupRequest;
use byzantine_store::blobs::BlobStore;
use byzantine_store::disk_space::DiskMonitor;
use byzantine_store::ledger::{Dispensable, Ledger};
use byzantine_store::snapshots::Snapshots;
use serde_json::json;

use crate::ledger::Chain;
use crate::support::{Members, eventually, key_directory};

const IDENTITY: &str =
    include_str!("../../../testing/acceptance/fixtures/online-backup-1/identity");

/// More than any key is remembered, in milliseconds.
const EXPIRY: u64 = 21 * 60_000;

/// The line that names the format, and the record with the signature.
const FORMAT_BYTES: usize = 26;
const END_BYTES: usize = 4 + 1 + 64;

/// The stores of replica 0 of a `Memory` app.
struct Replica {
    chain: Chain,
    ledger: Arc<Ledger>,
    snapshots: Arc<Snapshots>,
    directory: tempfile::TempDir,
}

impl Replica {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let chain = Chain::new(directory.path());
        crate::support::write_secret(directory.path());
        let ledger = Arc::new(chain.open(&directory.path().join("ledger")).unwrap());
        let members = (*chain.members.membership).clone();
        ledger.sign_by(&byzantine_proof::Chain::new(
            members,
            byzantine_test_support::http_settings(),
        ));
        ledger.bound(u64::MAX);
        Self {
            snapshots: Arc::new(Snapshots::open(directory.path().join("snapshots")).unwrap()),
            chain,
            ledger,
            directory,
        }
    }

    /// One with a horizon at 288, bodies from 301 on, a snapshot at 300, and 401 sequences.
    fn pruned() -> Self {
        let mut replica = Self::new();
        replica.append(10, 32);
        replica.append(16, 5);
        replica.chain.idle += EXPIRY;
        replica.append(1, 1);
        replica.snapshot(300, true);
        replica.prune(300);
        assert_eq!(replica.ledger.horizon(), Sequence(288));
        replica
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn append(&mut self, certificates: usize, sequences: usize) {
        for _ in 0..certificates {
            self.ledger.append(self.chain.next(sequences)).unwrap();
        }
    }

    fn prune(&self, upto: u64) {
        let (upto, before) = (Sequence(upto), UnixMillis(u64::MAX));
        self.ledger.prune(Dispensable { upto, before }).unwrap();
        while self.ledger.prune_entries().unwrap().has_more {}
    }

    fn snapshot(&self, sequence: u64, is_verified: bool) {
        let other = Arc::new(Snapshots::open(self.path("other")).unwrap());
        let store = if is_verified { &other } else { &self.snapshots };
        let mut writer = store.begin(Sequence(sequence), sequence).unwrap();
        writer.write(b"the app's state").unwrap();
        let manifest = writer.finish().unwrap();
        if is_verified {
            let mut part = self.snapshots.part(manifest).unwrap();
            assert!(part.put(0, b"the app's state").unwrap());
            self.snapshots.take_over(part, None).unwrap();
        }
    }

    /// Its free space is that of the file system of `volume`.
    fn source(&self, volume: &Path) -> Source {
        self.source_with(volume, byzantine_test_support::http_settings())
    }

    fn source_with(&self, volume: &Path, http: HttpSettings) -> Source {
        let settings = json!({
            "replica": 0,
            "membership": self.path("membership"),
            "keys": key_directory(self.directory.path(), ReplicaId(0)),
            "data": self.path("data"),
            "listen": {"http": "127.0.0.1:1", "peer": "127.0.0.1:2", "admin": "127.0.0.1:3"},
            "peers": ["a:1", "b:1", "c:1", "d:1"],
            "app": {"address": "127.0.0.1:4", "secret": self.path("secret")},
        });
        fs::write(self.path("sidecar.json"), settings.to_string()).unwrap();
        let config = Config::load_for(&self.path("sidecar.json"), None).unwrap();
        let members = (*self.chain.members.membership).clone();
        let first = Configuration::initial(members, http);
        let blobs = Arc::new(BlobStore::open(self.path("blobs"), |_| true).unwrap());
        let stores = (Arc::clone(&self.ledger), blobs, Arc::clone(&self.snapshots));
        let disk = DiskMonitor::new(volume.to_owned());
        disk.measure(0);
        Source::new(Arc::new(config), first, stores, Arc::new(disk))
    }

    fn take(&self) -> Result<Vec<u8>, BackupError> {
        let (mut file, source) = (Vec::new(), self.source(self.directory.path()));
        source.take(&request(), &mut file, |_, _| Ok(()))?;
        Ok(file)
    }

    fn plaintext(&self) -> Vec<u8> {
        let (file, mut plain) = (self.take().unwrap(), Vec::new());
        let mut decryptor = Decryptor::new(&file[..], &identities()).unwrap();
        decryptor.read_to_end(&mut plain).unwrap();
        plain
    }

    fn policy(&self) -> Policy {
        Policy::of(&self.chain.members.membership)
    }

    fn unpack(&self, file: &[u8]) -> (Unpacked, Ledger) {
        let unpacked = unpack(file, &identities(), &self.policy(), &self.path("unpacked"));
        let ledger = self.path("unpacked/data/ledger.redb");
        (unpacked.unwrap(), self.chain.open(&ledger).unwrap())
    }

    #[track_caller]
    fn refusal(&self, plain: &[u8]) -> String {
        let error = unpack_decrypted(plain, &self.policy(), &self.path("refused")).unwrap_err();
        assert!(!self.path("refused").exists());
        error.to_string()
    }

    /// What a replica with this number's key makes of these records.
    fn signed(&self, records: &[u8], signer: usize) -> Vec<u8> {
        let mut hasher = ContentHasher::default();
        hasher.update(records);
        let text = [&records[..FORMAT_BYTES], hasher.finish().digest.as_bytes()].concat();
        let signature = self.chain.members.keys[signer].cosigner.sign(&text);
        [records, &[65, 0, 0, 0, 12], signature.as_bytes()].concat()
    }
}

fn identities() -> Identities {
    Identities::parse(IDENTITY).unwrap()
}

fn request() -> BackupRequest {
    let mut request = BackupRequest::default();
    let recipient = IDENTITY
        .split_whitespace()
        .find(|it| it.starts_with("age1"));
    request.recipients.extend(recipient.map(str::to_owned));
    request
}

/// The last line of a sidecar's response.
fn last_line(socket: &Path, request: &[u8]) -> String {
    let mut stream = UnixStream::connect(socket).unwrap();
    let _ = stream.write_all(&[request, b"\n"].concat());
    let lines = BufReader::new(stream).split(b'\n').map_while(Result::ok);
    String::from_utf8_lossy(&lines.last().unwrap()).into_owned()
}

/// The places of the records before the signature.
fn records(plain: &[u8]) -> Vec<std::ops::Range<usize>> {
    let (mut all, mut start) = (Vec::new(), FORMAT_BYTES);
    while start < plain.len() - END_BYTES {
        let end = start + 4 + u32::from_le_bytes(plain[start..][..4].try_into().unwrap()) as usize;
        all.push(start..end);
        start = end;
    }
    all
}

#[test]
fn a_pruned_ledger_returns_with_its_hashes_bodies_and_verified_snapshot() {
    let replica = Replica::pruned();
    replica.snapshot(400, false);
    let (unpacked, copy) = replica.unpack(&replica.take().unwrap());
    let original = &replica.ledger;
    assert_eq!(copy.tip(), original.tip());
    assert_eq!((copy.horizon().0, copy.first_bodies().0), (288, 301));
    assert_eq!(
        copy.consistency(3, 802).unwrap(),
        original.consistency(3, 802).unwrap()
    );
    assert!(!copy.fetches_hashes() && copy.lacks_keys_until().is_none());
    for sequence in (289..=401).map(Sequence) {
        let answers = [&copy, &**original].map(|it| it.answer_at(sequence, 0).unwrap());
        assert_eq!(answers[0], answers[1], "{sequence}");
    }
    assert_eq!(unpacked.snapshot.unwrap().sequence, Sequence(300));
    let store = Snapshots::open(replica.path("unpacked/data/snapshots")).unwrap();
    assert_eq!(store.newest_first(), replica.snapshots.newest_first()[1..]);
    assert_eq!(
        fs::read(replica.path("unpacked/shared/secret")).unwrap(),
        [b'5'; 64]
    );
    let keys = fs::read_dir(replica.path("unpacked/keys")).unwrap();
    assert_eq!(keys.count(), 1, "only the directory of proofs");
}

#[test]
fn a_backup_is_refused_unless_the_app_can_be_rebuilt_from_it() {
    let mut replica = Replica::new();
    assert!(replica.take().unwrap_err().to_string().contains("empty"));
    replica.append(4, 8);
    replica.snapshot(8, true);
    replica.snapshot(16, false);
    replica.prune(9);
    let error = replica.take().unwrap_err().to_string();
    assert!(error.contains("no verified snapshot covers"), "{error}");
    // No certificate covers the calls of this one yet.
    replica.snapshot(40, true);
    assert!(replica.take().is_err());
    replica.append(1, 8);
    let (unpacked, _) = replica.unpack(&replica.take().unwrap());
    assert_eq!(unpacked.snapshot.unwrap().sequence, Sequence(40));
}

#[test]
fn pruning_follows_a_backup_that_ends_where_the_ledger_did() {
    let mut replica = Replica::pruned();
    let (mut file, source) = (Vec::new(), replica.source(replica.directory.path()));
    let taken = source.take(&request(), &mut file, |copied, _| {
        replica.chain.idle += EXPIRY;
        replica.append(1, 3);
        replica.prune(u64::MAX / 2);
        assert_eq!(replica.ledger.first_bodies(), copied.next());
        Ok(())
    });
    assert_eq!(taken.unwrap().sequence, 401);
    assert!(replica.ledger.horizon() > Sequence(380));
    let (unpacked, _) = replica.unpack(&file);
    let extent = [unpacked.horizon, unpacked.first_bodies, unpacked.sequence];
    assert_eq!(extent, [288, 301, 401].map(Sequence));
}

#[test]
fn neither_a_full_disk_nor_a_vanished_reader_holds_pruning_back() {
    let replica = Replica::pruned();
    let source = replica.source(replica.directory.path());
    let gone = source.take(&request(), io::sink(), |_, _| {
        Err(io::ErrorKind::BrokenPipe.into())
    });
    assert!(gone.is_err());
    replica.snapshot(320, true);
    replica.prune(320);
    assert_eq!(replica.ledger.first_bodies(), Sequence(321));
    // This file system has no free space.
    let source = replica.source(Path::new("/proc"));
    let taken = source.take(&request(), io::sink(), |_, _| {
        replica.prune(390);
        Ok(())
    });
    let error = taken.unwrap_err().to_string();
    assert!(error.contains("nearly full"), "{error}");
}

#[test]
fn only_a_member_of_the_trusted_service_can_make_a_backup() {
    let replica = Replica::pruned();
    let plain = replica.plaintext();
    let mut records = plain[..plain.len() - END_BYTES].to_vec();
    assert!(replica.signed(&records, 0) == plain);
    let secret = records.windows(64).position(|it| it == [b'5'; 64]).unwrap();
    records[secret] = b'6';
    let forged = [&records, &plain[records.len()..]].concat();
    for forged in [forged, replica.signed(&records, 1)] {
        assert!(replica.refusal(&forged).contains("signature"));
    }
    assert!(
        replica
            .refusal(&[&plain[..], b"x"].concat())
            .contains("continues")
    );
    let other = tempfile::tempdir().unwrap();
    let policy = Policy::of(&Members::new(other.path()).membership);
    let error = unpack_decrypted(&plain[..], &policy, &replica.path("foreign")).unwrap_err();
    assert!(matches!(error, BackupError::Foreign { .. }), "{error}");
    assert!(!replica.path("foreign").exists());
}

#[test]
fn a_faulty_member_can_change_neither_the_log_nor_a_chunk_of_the_snapshot() {
    let replica = Replica::pruned();
    let (plain, mut random) = (replica.plaintext(), fastrand::Rng::with_seed(52));
    let unsigned = &plain[..plain.len() - END_BYTES];
    // Snapshot, its chunk, anchor, hashes, and entries without and with bodies.
    let is_checked = |it: &&std::ops::Range<usize>| {
        matches!(plain[it.start + 4], 4 | 6..=9) || plain[it.start..it.end].ends_with(b"state")
    };
    let all = records(&plain);
    let checked: Vec<_> = all.iter().filter(is_checked).collect();
    assert!(checked.len() >= 8, "{checked:?}");
    for record in checked {
        for _ in 0..6 {
            let (mut changed, place) = (unsigned.to_vec(), random.usize(record.clone()));
            changed[place] ^= 1 << random.u8(..8);
            replica.refusal(&replica.signed(&changed, 0));
        }
        let (before, after) = (&unsigned[..record.start], &unsigned[record.end..]);
        // Old hashes are optional.
        if plain[record.start + 4] != 7 {
            replica.refusal(&replica.signed(&[before, after].concat(), 0));
        }
        replica.refusal(&plain[..random.usize(record.clone())]);
    }
}

#[test]
fn a_sidecar_makes_one_backup_at_a_time_and_outlives_its_client() {
    let (directory, mut replicas) = crate::service::serving();
    let socket = directory.path().join("replica-0/data/backup.sock");
    let request = serde_json::to_vec(&request()).unwrap();
    let silent = UnixStream::connect(&socket).unwrap();
    assert!(last_line(&socket, &request).contains("another backup is being taken"));
    drop(silent);
    eventually("a backup", || {
        last_line(&socket, &request).contains("{\"done\":")
    });
    assert!(last_line(&socket, b"{}").contains("1 to 16 recipients"));
    let _silent = UnixStream::connect(&socket).unwrap();
    assert!(replicas[0].answers());
    replicas[0].process.stop();
    assert!(!socket.exists());
}

#[test]
fn a_request_cannot_export_keys_or_add_unlisted_files() {
    let replica = Replica::pruned();
    let source = replica.source(replica.directory.path());
    let (mut keys, mut policy) = (request(), request());
    keys.files.push("replica-1/keys".to_owned());
    policy.documents.insert("policy".to_owned(), String::new());
    for asked in [keys, policy] {
        let taken = source.take(&asked, io::sink(), |_, _| Ok(()));
        let error = taken.unwrap_err().to_string();
        assert!(error.contains("that a backup may have"), "{error}");
    }
}

#[test]
fn a_replica_that_has_just_adopted_an_anchor_makes_no_backup() {
    let mut replica = Replica::new();
    replica.append(1, 8);
    let joined = replica.chain.open(&replica.path("joined")).unwrap();
    let members = (*replica.chain.members.membership).clone();
    joined.sign_by(&byzantine_proof::Chain::new(
        members,
        byzantine_test_support::http_settings(),
    ));
    joined.adopt(replica.ledger.tip()).unwrap();
    replica.ledger = Arc::new(joined);
    replica.snapshot(8, true);
    let error = replica.take().unwrap_err().to_string();
    assert!(error.contains("idempotency keys"), "{error}");
}

#[test]
fn a_refusal_after_the_key_retention_was_raised_names_that_setting() {
    let replica = Replica::pruned();
    let mut http = byzantine_test_support::http_settings();
    http.key_retention_ms = EXPIRY;
    let source = replica.source_with(replica.directory.path(), http);
    let taken = source.take(&request(), io::sink(), |_, _| Ok(()));
    let error = taken.unwrap_err().to_string();
    assert!(error.contains("idempotency keys"), "{error}");
    assert!(error.contains("http.keyRetention was raised"), "{error}");
}

/// Runs a function before its first write, and discards all bytes.
struct BeforeWriting<F>(Option<F>);

impl<F: FnOnce()> Write for BeforeWriting<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(run) = self.0.take() {
            run();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_backup_fails_if_the_horizon_passes_keys_that_its_end_remembers() {
    let mut replica = Replica::new();
    replica.append(10, 32);
    replica.snapshot(300, true);
    // This file system has no free space, so pruning does not wait.
    let source = replica.source(Path::new("/proc"));
    let output = BeforeWriting(Some(|| {
        replica.chain.idle += EXPIRY;
        replica.append(1, 1);
        replica.prune(300);
    }));
    let taken = source.take(&request(), output, |_, _| Ok(()));
    assert_eq!(replica.ledger.horizon(), Sequence(288));
    let error = taken.unwrap_err().to_string();
    assert!(error.contains("nearly full"), "{error}");
}

#[test]
fn a_replica_makes_backups_only_while_it_reaches_a_quorum() {
    let (directory, [_first, _second, third, fourth]) = crate::service::serving();
    let socket = directory.path().join("replica-0/data/backup.sock");
    let request = serde_json::to_vec(&request()).unwrap();
    drop(fourth);
    eventually("a backup", || {
        last_line(&socket, &request).contains("{\"done\":")
    });
    drop(third);
    eventually("a refusal", || {
        last_line(&socket, &request).contains("not connected to a quorum")
    });
}
