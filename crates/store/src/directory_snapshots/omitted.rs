//! Finds metadata that an app may rely on, and that snapshots leave out.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::unistd::{Uid, geteuid};

/// The longest list of attribute names that Linux returns.
const LIST_BYTES: usize = 64 * 1024;

/// Attributes that apps set. Security labels and those of overlayfs come from the system.
const OF_APPS: [&[u8]; 3] = [b"user.", b"system.posix_acl_", b"security.capability"];
const OF_OVERLAYS: &[u8] = b"user.overlay.";

/// The first omission in one snapshot.
pub(super) struct Omitted {
    user: Uid,
    names: Vec<u8>,
    attribute: Option<String>,
    owner: Option<String>,
}

impl Omitted {
    pub(super) fn new() -> Self {
        Self {
            user: geteuid(),
            names: vec![0; LIST_BYTES],
            attribute: None,
            owner: None,
        }
    }

    pub(super) fn inspect(&mut self, root: &str, path: &[u8], place: &Path, about: &Metadata) {
        let shown = || format!("{root}/{}", path.escape_ascii());
        // The root may be a mount point, whose owner and access list the system has set.
        if self.owner.is_none() && !path.is_empty() && about.uid() != self.user.as_raw() {
            self.owner = Some(format!("owners, such as that of {}", shown()));
        }
        if self.attribute.is_some() {
            return;
        }
        // It fails on a file system without attributes.
        let length = rustix::fs::llistxattr(place, &mut self.names[..]).unwrap_or(0);
        let kinds = if path.is_empty() {
            &OF_APPS[..1]
        } else {
            &OF_APPS[..]
        };
        let mut names = self.names[..length].split(|byte| *byte == 0);
        let found = names.find(|name| {
            kinds.iter().any(|kind| name.starts_with(kind)) && !name.starts_with(OF_OVERLAYS)
        });
        self.attribute = found.map(|name| {
            format!(
                "extended attributes, such as {} of {}",
                name.escape_ascii(),
                shown()
            )
        });
    }

    pub(super) fn warning(self) -> Option<String> {
        let found: Vec<String> = self.attribute.into_iter().chain(self.owner).collect();
        (!found.is_empty()).then(|| {
            format!(
                "snapshots leave out {}. They are lost when a replica is rebuilt or a backup is \
                 restored; if the app needs them, make it store them in a file",
                found.join(", and ")
            )
        })
    }
}
