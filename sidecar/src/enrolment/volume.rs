//! What a replica keeps of its own: keys and membership, each written whole or not at all.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use byzantine_config::Command;
use byzantine_proof::{Configuration, Digest, Membership, ReplicaId, ServiceName};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::{Keystore, KeystoreError, NEXT_KEYS};

use super::obstacle::Obstacle;

/// Keys and membership of one replica, and what they must fit.
pub(super) struct Volume {
    pub(super) keys: PathBuf,
    pub(super) membership: PathBuf,
    pub(super) service: ServiceName,
    pub(super) replica: ReplicaId,
}

impl Volume {
    /// The membership learned earlier.
    pub(super) fn membership(&self) -> Result<Option<Membership>, Obstacle> {
        let path = &self.membership;
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(unusable(path, source)),
        };
        let parsed = Membership::parse(&text);
        parsed
            .map(Some)
            .map_err(|source| Obstacle::MembershipDamaged {
                path: path.clone(),
                source,
            })
    }

    /// The keys of a replica that is a member: they are never made anew.
    pub(super) fn keys_of_member(&self) -> Result<Keystore, Obstacle> {
        match load(&self.keys) {
            Err(Obstacle::Keys(KeystoreError::Unreadable { source, .. }))
                if source.kind() == io::ErrorKind::NotFound =>
            {
                Err(Obstacle::KeysLost {
                    directory: self.keys.clone(),
                    replica: self.replica,
                })
            }
            loaded => loaded,
        }
    }

    /// The keys, made at the first call.
    pub(super) fn keys(&self) -> Result<Keystore, Obstacle> {
        load_or_make(&self.keys)
    }

    /// The keys to rotate to. They are made at the first call, and synced before it returns.
    pub(super) fn next_keys(&self) -> Result<Keystore, Obstacle> {
        load_or_make(&self.keys.join(NEXT_KEYS))
    }

    /// Stores the successor that the operator approves or proposes, or withdraws the last one.
    pub(super) fn keep_successor(
        &self,
        successor: Option<&Configuration>,
        approved: bool,
    ) -> Result<(), Obstacle> {
        let files = Configurations::new(&self.keys);
        let kept = match successor {
            Some(successor) if approved => files.approve(successor),
            Some(successor) => files.propose(successor),
            None => files.withdraw(),
        };
        kept.map_err(|error| unusable(&self.keys, io::Error::other(error)))
    }

    /// Whether it has the command that a label names, for the trial or for the pause.
    pub(super) fn has_command(&self, label: &str, is_trial: bool) -> bool {
        let files = Configurations::new(&self.keys);
        files.command(label, is_trial).is_some()
    }

    /// Stores a command for the trial or for the pause, or withdraws the last one.
    pub(super) fn keep_command(
        &self,
        command: Option<&Command>,
        is_trial: bool,
    ) -> Result<(), Obstacle> {
        let files = Configurations::new(&self.keys);
        let kept = match command {
            Some(command) if is_trial => files.propose_command(command),
            Some(command) => files.approve_command(command),
            None => files.withdraw_command(),
        };
        kept.map_err(|error| unusable(&self.keys, io::Error::other(error)))
    }

    /// Stores the digests of the recoveries through which a joining replica follows the log.
    pub(super) fn accept_recoveries(&self, digests: &[String]) -> Result<(), Obstacle> {
        let digests = digests.iter().filter_map(|it| Digest::from_hex(it));
        let accepted = Configurations::new(&self.keys).accept(&digests.collect::<Vec<_>>());
        accepted.map_err(|error| unusable(&self.keys, io::Error::other(error)))
    }

    /// Whether the first membership, the keys and the configuration belong together. Keys that it
    /// does not list at all may be those of a later epoch.
    pub(super) fn check(&self, membership: &Membership, keys: &Keystore) -> Result<(), Obstacle> {
        let own = keys.member(self.replica);
        let mut members = membership.members().iter();
        let what = if *membership.service() != self.service {
            "it belongs to another service"
        } else if members.any(|it| it.vote == own.vote && *it != own) {
            "its keys for this replica differ from those on the volume"
        } else {
            return Ok(());
        };
        let path = self.membership.clone();
        Err(Obstacle::ForeignMembership { path, what })
    }

    /// Keeps the membership for all later starts.
    pub(super) fn keep(&self, membership: &Membership) -> Result<(), Obstacle> {
        let path = &self.membership;
        let text = membership.to_text();
        byzantine_files::write_atomically(path, text.as_bytes())
            .map_err(|source| unusable(path, source))
    }
}

fn load_or_make(directory: &Path) -> Result<Keystore, Obstacle> {
    if !directory.exists() {
        make(directory)?;
    }
    load(directory)
}

/// Generates the keys in a temporary directory, so that a crash leaves no partial set.
fn make(directory: &Path) -> Result<(), Obstacle> {
    let temporary = byzantine_files::temporary_path(directory);
    byzantine_files::ignore_missing(fs::remove_dir_all(&temporary))
        .map_err(|source| unusable(&temporary, source))?;
    Keystore::generate(&temporary)?;
    byzantine_files::sync_directory(&temporary)
        .and_then(|()| byzantine_files::rename_durably(&temporary, directory))
        .map_err(|source| unusable(directory, source))
}

fn load(directory: &Path) -> Result<Keystore, Obstacle> {
    Keystore::withhold_from_group(directory)?;
    Ok(Keystore::load(directory)?)
}

fn unusable(path: &Path, source: io::Error) -> Obstacle {
    let path = path.to_owned();
    Obstacle::Volume { path, source }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use byzantine_proof::Member;

    use super::*;

    fn volume(directory: &Path) -> Volume {
        Volume {
            keys: directory.join("keys"),
            membership: directory.join("membership"),
            service: ServiceName::parse("wallet.bank.cluster.local").unwrap(),
            replica: ReplicaId(1),
        }
    }

    fn membership(volume: &Volume, own: &Keystore) -> Membership {
        let members = (0..4).map(|id| match ReplicaId(id) {
            id if id == volume.replica => own.member(id),
            id => stranger(id),
        });
        Membership::new(volume.service.clone(), 0, 1, 3, members.collect()).unwrap()
    }

    fn stranger(id: ReplicaId) -> Member {
        let directory = tempfile::tempdir().unwrap();
        Keystore::generate(&directory.path().join("keys"))
            .unwrap()
            .member(id)
    }

    #[test]
    fn keys_are_made_once_and_kept() {
        let directory = tempfile::tempdir().unwrap();
        let volume = volume(directory.path());
        // What a crash left behind.
        Keystore::generate(&directory.path().join("keys.new")).unwrap();
        let made = volume.keys().unwrap().member(ReplicaId(1));
        assert_eq!(volume.keys().unwrap().member(ReplicaId(1)), made);
        assert!(!directory.path().join("keys.new").exists());
    }

    #[test]
    fn modes_that_the_kubelet_widened_are_narrowed() {
        let directory = tempfile::tempdir().unwrap();
        let volume = volume(directory.path());
        volume.keys().unwrap();
        let key = volume.keys.join("vote.key");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o660)).unwrap();
        assert!(volume.keys().is_ok());
        assert_eq!(
            fs::metadata(&key).unwrap().permissions().mode() & 0o777,
            0o600
        );
        fs::set_permissions(&key, fs::Permissions::from_mode(0o664)).unwrap();
        assert!(matches!(
            volume.keys(),
            Err(Obstacle::Keys(KeystoreError::Exposed { .. }))
        ));
    }

    #[test]
    fn a_membership_is_read_back_and_a_damaged_one_refused() {
        let directory = tempfile::tempdir().unwrap();
        let volume = volume(directory.path());
        assert!(volume.membership().unwrap().is_none());
        let keys = volume.keys().unwrap();
        let membership = membership(&volume, &keys);
        volume.keep(&membership).unwrap();
        assert_eq!(volume.membership().unwrap(), Some(membership));
        fs::write(&volume.membership, "byzantine-membership/v1\n").unwrap();
        let damaged = volume.membership();
        assert!(matches!(damaged, Err(Obstacle::MembershipDamaged { .. })));
    }

    #[test]
    fn lost_keys_of_a_member_are_not_made_anew() {
        let directory = tempfile::tempdir().unwrap();
        let volume = volume(directory.path());
        let lost = volume.keys_of_member();
        assert!(matches!(lost, Err(Obstacle::KeysLost { .. })));
        assert!(!volume.keys.exists());
    }

    #[test]
    fn what_does_not_belong_together_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let mut volume = volume(directory.path());
        let keys = volume.keys().unwrap();
        let membership = membership(&volume, &keys);
        assert!(volume.check(&membership, &keys).is_ok());
        volume.replica = ReplicaId(2);
        assert!(volume.check(&membership, &keys).is_err());
        volume.replica = ReplicaId(1);
        let rotated = volume.next_keys().unwrap();
        assert!(volume.check(&membership, &rotated).is_ok());
        volume.service = ServiceName::parse("purse.bank.cluster.local").unwrap();
        assert!(volume.check(&membership, &keys).is_err());
    }
}
