//! The listing of a directory snapshot, which a peer sends.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path};

use byzantine_store::directory_snapshots::{Listing, Node};

/// An accepted listing is canonical, and reaches each path through listed directories only.
pub(super) fn check(bytes: &[u8]) {
    let Ok(listing) = Listing::parse(bytes) else {
        return;
    };
    assert_eq!(listing.encode(), bytes);
    for tree in listing.0.values() {
        for (path, node) in tree {
            let path = Path::new(OsStr::from_bytes(path));
            assert!(
                path.components()
                    .all(|it| matches!(it, Component::Normal(_)))
            );
            for parent in path.ancestors().skip(1).filter(|it| *it != Path::new("")) {
                assert!(matches!(
                    tree[parent.as_os_str().as_bytes()],
                    Node::Directory { .. }
                ));
            }
            match node {
                Node::File { mode, .. } | Node::Directory { mode } => assert_eq!(mode & 0o6000, 0),
                Node::HardLink { target } => assert!(matches!(tree[target], Node::File { .. })),
                _ => {}
            }
        }
    }
}
