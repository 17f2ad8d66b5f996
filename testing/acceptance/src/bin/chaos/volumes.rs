//! Small ledger volumes: real file systems, in a mount namespace that ends with the run.

use std::ffi::OsStr;
use std::process::Command;

pub(crate) use byzantine_harness::volume::{Volume, copy};

use crate::Checked;
use crate::faults::{KINDS, Needs};

pub(crate) fn with_own_mounts(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("unshare");
    if !nix::unistd::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    command.arg("--mount").arg(program);
    command
}

pub(crate) fn check_permission() -> Checked {
    if with_own_mounts("true")
        .status()
        .is_ok_and(|it| it.success())
    {
        return Ok(());
    }
    let kinds = KINDS.iter().filter(|it| it.needs == Needs::Volumes);
    let names: Vec<_> = kinds.map(|it| it.name).collect();
    Err(format!(
        "`unshare` cannot make the mount namespace that small volumes need: run as root, allow \
         user namespaces, or add --without {}",
        names.join(",")
    ))
}
