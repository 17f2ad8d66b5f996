//! Verifies a backup, and makes the directory of a stopped replica of it.

mod log;
mod snapshot;

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use byzantine_config::StateKind;
use byzantine_consensus::{Blob, Sequence};
use byzantine_determinism::Secret;
use byzantine_proof::{
    Chain, Configuration, Content, ContentHasher, Digest, Policy, Reconfiguration, ReplicaId,
    ResponseLeaf,
};
use byzantine_recovery::Floor;
use byzantine_status::UncertifiedSnapshot;
use byzantine_store::configurations::Configurations;
use byzantine_store::ledger::Ledger;
use byzantine_store::{archive, versions};
use log::Log;

use super::age::{Decryptor, Identities};
use super::contents::{DATA, KEYS, SHARED, admits_file, admits_tree};
use super::error::{failed, invalid, refused};
use super::format::{Description, Reader, Record};
use super::rebuild::{Extent, Point};
use super::{BackupError, Result};
use crate::recover::renews_randomness;

/// More than a `Directory` app has roots.
const MAX_TREES: usize = 256;

/// A verified backup.
#[derive(Debug, Clone)]
pub struct Unpacked {
    /// The member that signed it, and whose ledger it has.
    pub replica: ReplicaId,
    /// The service's configurations.
    pub chain: Chain,
    /// What the app keeps, according to that member.
    pub state: StateKind,
    /// The last sequence.
    pub sequence: Sequence,
    /// Its agreed time.
    pub time_ms: u64,
    /// The size and the root of the log.
    pub tree: (u64, Digest),
    /// The last sequence without an entry.
    pub horizon: Sequence,
    /// The first sequence with bodies.
    pub first_bodies: Sequence,
    /// Absent if the app has no state, or is rebuilt from all calls.
    pub snapshot: Option<UnpackedSnapshot>,
    /// If it has the kept files of a `Directory` app: the call up to which they have every write,
    /// according to the member.
    pub kept_files: Option<u64>,
    /// Present if those files are an uncertified snapshot.
    pub uncertified: Option<UncertifiedSnapshot>,
    /// Whether a recovery from it restarts the app with new random numbers.
    pub renews_randomness: bool,
}

/// The snapshot of a verified backup.
#[derive(Debug, Clone, Copy)]
pub struct UnpackedSnapshot {
    /// The last sequence whose calls are all in it.
    pub sequence: Sequence,
    /// Whether a configuration names its digest. Otherwise only the member speaks for its content.
    pub is_proved: bool,
    /// The `Byzantine-State` of its last call in the log, which only the app can compare it with.
    pub state: Option<Digest>,
}

/// Decrypts and verifies a backup into `directory`, which it creates, and removes after any error.
/// `trusted` is the service's policy of the backup's epoch or an earlier one. It blocks.
///
/// The directory has `membership`, `keys` without any key, and `data` without a journal. `shared`
/// has the secret and the files beside it, and `seed` or `bases` those of a `Directory` app.
pub fn unpack(
    backup: impl Read,
    identities: &Identities,
    trusted: &Policy,
    directory: &Path,
) -> Result<Unpacked> {
    unpack_decrypted(Decryptor::new(backup, identities)?, trusted, directory)
}

/// Like `unpack`, for the plaintext of a backup.
pub fn unpack_decrypted(input: impl Read, trusted: &Policy, directory: &Path) -> Result<Unpacked> {
    let mut reader = Reader::new(input)?;
    let (description, chain) = read_head(&mut reader)?;
    check_trust(&chain, description.sequence, trusted)?;
    let created = DirBuilder::new().mode(0o700).create(directory);
    created.map_err(failed(directory))?;
    let target = Target {
        directory,
        description,
        chain,
    };
    // The cause matters more than a failure to clean up.
    let unpacked = target.fill(reader);
    unpacked.inspect_err(|_| drop(byzantine_files::remove_all(directory)))
}

fn read_head(reader: &mut Reader<impl Read>) -> Result<(Description, Chain)> {
    let Record::Description(text) = reader.next()? else {
        return Err(BackupError::Format);
    };
    let description: Description = serde_json::from_str(&text).map_err(|_| BackupError::Format)?;
    let first = Configuration::parse(&description.configuration);
    let first = first.map_err(|it| invalid(it.to_string()))?;
    let mut chain = Chain::new(first.membership().clone(), first.http().clone());
    for _ in 0..description.proofs {
        let Record::Proof(text) = reader.next()? else {
            return Err(invalid("a reconfiguration proof is missing"));
        };
        let proof = Reconfiguration::parse(&text).map_err(|it| invalid(it.to_string()))?;
        // `check_trust` decides which recoveries count.
        chain = chain.accepting(proof.recovery_digest());
        chain.extend(proof).map_err(|it| invalid(it.to_string()))?;
    }
    Ok((description, chain))
}

/// Anybody can make up configurations that lead to the trusted one. So the last certificate, which
/// covers the whole log, must be of that one or of a successor.
fn check_trust(chain: &Chain, end: u64, trusted: &Policy) -> Result<()> {
    let last = chain.at(end);
    let signs_alike = |it: &Configuration| {
        let policy = Policy::of(it.membership());
        (policy.origin(), policy.cosigners(), policy.quorum())
            == (trusted.origin(), trusted.cosigners(), trusted.quorum())
    };
    let mut earlier = chain
        .configurations()
        .filter(|it| it.number() <= last.number());
    let Some(known) = earlier.position(signs_alike) else {
        return Err(BackupError::Foreign {
            found: last.membership().origin().to_string(),
            trusted: trusted.origin().to_string(),
        });
    };
    // Anybody can make up a recovery record, too.
    let later = chain.steps()[known..].iter();
    let mut recoveries = later.filter_map(|it| it.proof().recovery_digest());
    if recoveries.any(|it| !trusted.accepted_recoveries().contains(&it)) {
        return Err(refused(
            "the backup follows a recovery that the policy does not accept",
            "give the policy of the recovered service, or one that accepts its recovery",
        ));
    }
    if end == 0 || chain.start() > end || chain.current().switch().is_some() {
        return Err(invalid("its log does not end in its last configuration"));
    }
    Ok(())
}

/// The directory that is being filled.
struct Target<'a> {
    directory: &'a Path,
    description: Description,
    chain: Chain,
}

impl Target<'_> {
    fn fill(self, mut reader: Reader<impl Read>) -> Result<Unpacked> {
        let (data, label) = (self.directory.join(DATA), self.chain.current().app());
        let (replica, version) = (
            ReplicaId(self.description.replica),
            versions::directory(&data, label),
        );
        let member = self.chain.current().membership().member(replica);
        let member = member.ok_or_else(|| invalid("its replica is not a member"))?;
        let mut log = Log::create(&data, &self.chain, replica)?;
        let (mut point, mut kept, mut trees) = (None, None, Vec::new());
        let is_directory = self.description.state == StateKind::Directory;
        let roots = &self.description.roots;
        let signature = loop {
            let record = reader.next()?;
            let is_snapshot = matches!(record, Record::UncertifiedSnapshot(_));
            match record {
                Record::File(name) if admits_file(&name, label) => {
                    write(&mut reader, &self.directory.join(name))?;
                }
                Record::Tree(name) if admits_tree(&name) && trees.len() < MAX_TREES => {
                    let file = self.directory.join(format!("{}.tar", trees.len()));
                    trees.push((write(&mut reader, &file)?.digest, file, name));
                }
                Record::Snapshot(manifest) if point.is_none() && !is_directory => {
                    point = Some(Point::from(&manifest));
                    snapshot::of_app(&mut reader, &version, manifest)?;
                }
                Record::DirectorySnapshot(summary) if point.is_none() && is_directory => {
                    point = Some(Point::from(&summary));
                    snapshot::of_directories(&mut reader, &version, roots, summary)?;
                }
                Record::KeptFiles(files) | Record::UncertifiedSnapshot(files)
                    if kept.is_none() && is_directory =>
                {
                    kept = Some((files.extent.finished, is_snapshot));
                    snapshot::kept_files(&mut reader, &version, roots, files, is_snapshot)?;
                }
                Record::Anchor(certificate) => log.begin_at(certificate)?,
                Record::Hashes(hashes) => log.take_hashes(&hashes)?,
                Record::Bare(piece) => log.take(&piece, false)?,
                Record::Whole(piece) => log.take(&piece, true)?,
                Record::Body(blob) => write_body(&mut reader, &log.body(&blob), blob)?,
                Record::End(signature) => break signature,
                _ => return Err(invalid("it has a record that no replica writes")),
            }
        };
        reader.finish(signature, &member.cosigner)?;
        let ledger = log.finish(Sequence(self.description.sequence))?;
        let unpacked = self.describe(&ledger, point, kept)?;
        drop(ledger);
        self.complete(trees).map(|()| unpacked)
    }

    fn describe(
        &self,
        ledger: &Ledger,
        point: Option<Point>,
        kept: Option<(u64, bool)>,
    ) -> Result<Unpacked> {
        let (end, state) = (ledger.tip(), self.description.state);
        let first_bodies = ledger.first_bodies().max(Sequence(1));
        let extent = Extent {
            ledger,
            chain: &self.chain,
            state,
            end: &end,
            first_bodies,
        };
        if let Some(why) = extent.obstacle(point)? {
            return Err(invalid(format!("the app cannot be rebuilt: {why}")));
        }
        let snapshot = |it: Point| -> Result<UnpackedSnapshot> {
            let leaf = ledger.leaf_of_call(it.ordinal, it.sequence)?;
            Ok(UnpackedSnapshot {
                sequence: it.sequence,
                is_proved: Floor::of(&self.chain).is_some_and(|floor| floor.digest == it.digest),
                state: leaf.and_then(|leaf| ResponseLeaf::parse(&leaf).ok()?.state),
            })
        };
        Ok(Unpacked {
            replica: ReplicaId(self.description.replica),
            chain: self.chain.clone(),
            state,
            sequence: end.sequence,
            time_ms: end.time.0,
            tree: ledger.head(),
            horizon: ledger.horizon(),
            first_bodies,
            renews_randomness: renews_randomness(state, self.chain.current(), end.ordinal),
            snapshot: point.map(snapshot).transpose()?,
            kept_files: kept.map(|(finished, _)| finished),
            uncertified: (kept.filter(|(_, is_snapshot)| *is_snapshot))
                .map(|(finished, _)| extent.uncertified(finished)),
        })
    }

    /// Archives are opened only now that a member has signed them. `membership` is written last.
    fn complete(&self, trees: Vec<(Digest, PathBuf, String)>) -> Result<()> {
        let secret = format!("{SHARED}/{}", self.description.secret);
        if !admits_file(&secret, "") || Secret::read(&self.directory.join(secret)).is_err() {
            return Err(invalid("it lacks the secret"));
        }
        for (digest, file, name) in trees {
            let root = self.directory.join(name);
            unpack_tree(&file, digest, &root).map_err(failed(&root))?;
        }
        Configurations::new(&self.directory.join(KEYS)).store(&self.chain, 0)?;
        let (path, first) = (self.directory.join("membership"), self.chain.at(0));
        File::open(self.directory)
            .and_then(|it| Ok(nix::unistd::syncfs(it)?))
            .and_then(|()| {
                byzantine_files::write_atomically(&path, first.membership().to_text().as_bytes())
            })
            .map_err(failed(&path))
    }
}

/// Replaces the archive `file` by the new directory `root`. Nothing is staged, because only the
/// superuser can move a read-only directory.
fn unpack_tree(file: &Path, digest: Digest, root: &Path) -> io::Result<()> {
    fs::create_dir_all(root.with_file_name(""))?;
    fs::create_dir(root)?;
    archive::unpack(root, File::open(file)?, &digest.to_string())?;
    fs::remove_file(file)
}

/// Writes the data of the last record to a new file.
fn write(reader: &mut Reader<impl Read>, path: &Path) -> Result<Content> {
    let mut file = fs::create_dir_all(path.with_file_name(""))
        .and_then(|()| byzantine_files::create_with_mode(path, 0o600))
        .map_err(failed(path))?;
    let mut hasher = ContentHasher::default();
    reader.data(|bytes| {
        hasher.update(bytes);
        file.write_all(bytes).map_err(failed(path))
    })?;
    Ok(hasher.finish())
}

/// A body may be included more than once.
fn write_body(reader: &mut Reader<impl Read>, path: &Path, blob: Blob) -> Result<()> {
    byzantine_files::ignore_missing(fs::remove_file(path)).map_err(failed(path))?;
    if write(reader, path)?.digest != blob.digest {
        return Err(invalid(format!(
            "the large body {} is altered",
            blob.digest
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_base_with_a_read_only_directory_is_unpacked() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir_all(path("base/lib")).unwrap();
        fs::write(path("base/lib/a"), "code").unwrap();
        fs::set_permissions(path("base/lib"), fs::Permissions::from_mode(0o555)).unwrap();
        let mut bytes = Vec::new();
        archive::export(&path("base"), &mut bytes).unwrap();
        fs::write(path("0.tar"), &bytes).unwrap();
        unpack_tree(&path("0.tar"), Digest::of(&bytes), &path("bases/app")).unwrap();
        assert_eq!(fs::read(path("bases/app/lib/a")).unwrap(), b"code");
        let unpacked = fs::metadata(path("bases/app/lib")).unwrap();
        assert!(unpacked.permissions().readonly());
        byzantine_files::remove_all(directory.path()).unwrap();
    }
}
