//! Finds a service, and reads what its replicas and its data directory say about it.

pub(crate) mod activity;
pub(crate) mod admin;
pub(crate) mod backup_socket;
pub(crate) mod data;
pub(crate) mod error;
pub(crate) mod last_copies;
pub(crate) mod local_policy;
pub(crate) mod lost_files;
pub(crate) mod membership;
pub(crate) mod outbound_advice;
pub(crate) mod projects;
pub(crate) mod randomness;
pub(crate) mod target;
