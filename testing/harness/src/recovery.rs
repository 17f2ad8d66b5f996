//! Losing the quorum of a stopped service, and `byz recover` as an administrator runs it.

use byzantine_proof::Digest;

use crate::Service;
use crate::programs::{Ran, byz};

pub fn destroy(service: &Service, replicas: &[u8]) {
    for replica in replicas {
        let removed = std::fs::remove_dir_all(service.replica_directory(*replica));
        removed.expect("the replica has a directory");
    }
}

pub fn recover(service: &Service, options: &[&str]) -> Ran {
    let data = service.data().display().to_string();
    byz([&["recover", "--data", &data], options].concat())
}

/// The digest of the recovery that a command has printed.
#[track_caller]
pub fn digest(ran: &Ran) -> Digest {
    let found = ran.output.lines().find_map(|it| it.strip_prefix("digest "));
    found
        .and_then(Digest::from_hex)
        .unwrap_or_else(|| panic!("{ran:#?}"))
}
