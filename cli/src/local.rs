//! What the commands share that work on the replicas and manifests of this machine.

pub(crate) mod byte_size;
pub(crate) mod configurations;
pub(crate) mod error;
pub(crate) mod exchange;
pub(crate) mod legacy;
pub(crate) mod manifest;
pub(crate) mod operation;
pub(crate) mod reconfiguration;
pub(crate) mod replica_keys;
pub(crate) mod settings;
pub(crate) mod stored_fields;
pub(crate) mod timing;
pub(crate) mod unpacking;
pub(crate) mod versions;
