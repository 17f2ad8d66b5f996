//! Small ledger volumes: real file systems, in a mount namespace that ends with the run.

use byzantine_harness::namespace::MOUNTS;
pub(crate) use byzantine_harness::volume::{Volume, copy};

use crate::Checked;
use crate::faults::{KINDS, Needs};

pub(crate) fn check_permission() -> Checked {
    MOUNTS.check().map_err(|error| {
        let kinds = KINDS.iter().filter(|it| it.needs == Needs::Volumes);
        let names: Vec<_> = kinds.map(|it| it.name).collect();
        format!("{error}. Allow them, or add --without {}", names.join(","))
    })
}
