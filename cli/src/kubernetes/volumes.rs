//! Work on the volumes of a stopped service, which `byz backup`, `byz restore` and `byz recover` share.

pub(crate) mod catalog;
pub(crate) mod copy_pods;
pub(crate) mod exec;
pub(crate) mod leftovers;
pub(crate) mod objects;
pub(crate) mod original;
pub(crate) mod placement;
pub(crate) mod replica_setup;
pub(crate) mod restore;
pub(crate) mod secrets;
