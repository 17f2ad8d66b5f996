//! Creates the directories of a `Directory` app in a pod, before the app's container starts.
//!
//! The kubelet creates a missing `subPath` as root, and the sidecar could then set neither its mode
//! nor its times.

use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use byzantine_base::error::SidecarError;
use byzantine_config::Config;

pub(super) fn create(config: &Config) -> Result<(), SidecarError> {
    let (Some(directory), Some(_)) = (&config.directory, &config.launcher) else {
        return Ok(());
    };
    directory.roots.iter().try_for_each(|root| {
        create_root(&root.path).map_err(|source| SidecarError::DataDirectory {
            path: root.path.clone(),
            source,
        })
    })
}

fn create_root(path: &Path) -> io::Result<()> {
    match fs::create_dir(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        // Volumes with an `fsGroup` pass on their setgid bit, which would end up in snapshots.
        created => created.and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o755))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_root_inherits_no_setgid_bit_and_an_existing_one_is_kept() {
        let volume = tempfile::tempdir().unwrap();
        fs::set_permissions(volume.path(), Permissions::from_mode(0o2775)).unwrap();
        let root = volume.path().join("state");
        let mode = || fs::metadata(&root).unwrap().permissions().mode() & 0o7777;
        create_root(&root).unwrap();
        assert_eq!(mode(), 0o755);
        fs::set_permissions(&root, Permissions::from_mode(0o700)).unwrap();
        create_root(&root).unwrap();
        assert_eq!(mode(), 0o700);
    }
}
