//! The claim to which sidecars write the entries that they delete.
//!
//! The user owns it. Each sidecar mounts only its own subdirectory, so a faulty replica cannot touch
//! the others' copies.

use k8s_openapi::api::core::v1::VolumeMount;

use super::Subject;
use super::specs::{ReplicaPod, claim_volume, mount, push};
use crate::shared::names;

/// Where the sidecar mounts its subdirectory.
pub(super) const MOUNT: &str = "/var/lib/byzantine-archive";

const VOLUME: &str = "archive";

/// Adds the archive to a replica's pod, if the service has one.
pub(super) fn add(pod: &mut ReplicaPod, subject: Subject<'_>, ordinal: u32) {
    let Some(archive) = &subject.service.spec.storage.ledger.archive else {
        return;
    };
    let own = VolumeMount {
        sub_path: Some(names::replica(&subject.name(), ordinal)),
        ..mount(VOLUME, MOUNT)
    };
    push(&mut pod.sidecar.volume_mounts, own);
    pod.volumes
        .push(claim_volume(VOLUME, &archive.claim_name, false));
}
