//! Reaches services on Kubernetes.

pub(crate) mod cluster;
pub(crate) mod error;
pub(crate) mod kubectl;
pub(crate) mod operation;
pub(crate) mod volumes;
