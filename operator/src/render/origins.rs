//! What a service started with.

use byzantine_config::SecretName;
use byzantine_proof::INITIAL_VERSION;
use byzantine_resource::Http;

use super::{Parts, Subject};
use crate::crd::operation;

/// What a sidecar's file says about configuration 0 and its app. Changes of members and HTTP
/// settings leave it unchanged, so they restart no pod.
#[derive(Clone, Copy)]
pub(crate) struct Origins<'a> {
    /// The number of replicas in epoch 0.
    pub(crate) replicas: u32,
    /// The HTTP settings that the service started with.
    pub(crate) http: &'a Http,
    /// The label of the app's version, which only a switch changes.
    pub(crate) version: &'a str,
    /// When the service was first created, in milliseconds since 1970.
    pub(crate) start: i64,
    /// The secret that a rotation is about to switch to.
    pub(crate) next_secret: Option<SecretName>,
}

impl<'a> Origins<'a> {
    /// The label, unless it is that of the first version, which earlier sidecars would refuse.
    pub(super) fn later_version(&self) -> Option<&'a str> {
        Some(self.version).filter(|it| *it != INITIAL_VERSION)
    }

    /// The version's secret, unless it is the first.
    pub(super) fn secret(&self) -> Option<SecretName> {
        SecretName::of_label(self.version)
    }

    /// The digest of the adopted data that the version starts from. A purge has removed that.
    pub(super) fn seed(&self, subject: Subject<'_>) -> Option<String> {
        let seed = Parts::of(&subject.service.spec).seed;
        seed.filter(|_| !operation::is_purged(self.version))
    }

    /// The settings of a new service.
    pub(super) fn new(subject: Subject<'_>, http: &'a Http) -> Self {
        let replicas = subject.service.spec.replica_count();
        Self {
            replicas,
            http,
            version: INITIAL_VERSION,
            start: super::created(subject),
            next_secret: None,
        }
    }
}
