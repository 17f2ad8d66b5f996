//! Computes the label of a new app version, with a seal if it must state its settings, its
//! secret and its library.
//!
//! The operator cannot read Secrets. So the pods mount the next Secret first, and their sidecars
//! report its fingerprint. This also proves that the Secret exists, so no pod lacks it during the
//! pause.

use byzantine_behavior::LibraryVersion;
use byzantine_config::{Operation, Seal, SecretName, next_library};
use byzantine_proof::Configuration;

use crate::observe::pod::PodView;
use crate::situation::{Situation, Unsealed};

/// The parts of a sidecar's fingerprint that are used here.
const SECRET: &str = "secret";
const NEXT_SECRET: &str = "nextSecret";

impl Situation<'_> {
    /// The label of a new version with this name.
    pub(super) fn new_label(
        &self,
        name: &str,
        current: &Configuration,
    ) -> Result<String, Unsealed> {
        let (change, later) = (&self.desired.settings, self.later_library(name, current));
        if later.is_none() && !change.new.need_seal(&change.old, current.app()) {
            return Ok(name.to_owned());
        }
        // A purge keeps all settings, and does not wait for the report of a replica that is down.
        let is_purge = Operation::of_label(name) == Some(Operation::Purge);
        if let Some(seal) = Seal::of_label(current.app()).filter(|_| is_purge) {
            return Ok(seal.label(name, SecretName::of_label(current.app())));
        }
        let (secret, fingerprint) = if change.new.rotates(&change.old) {
            let next = change.next_secret.filter(|_| self.leaving.is_empty());
            let next = next.ok_or(Unsealed::Removal)?;
            let fingerprint = self.agreed(NEXT_SECRET).ok_or(Unsealed::NextSecret(next))?;
            (Some(next), fingerprint.to_owned())
        } else {
            let fingerprint = self.observed.facts().fingerprint(SECRET);
            let fingerprint = fingerprint
                .filter(|it| is_digest(it))
                .ok_or(Unsealed::Secret)?;
            (SecretName::of_label(current.app()), fingerprint)
        };
        let seal = change.new.seal(&fingerprint).with_library_of(current.app());
        let library = later.or(seal.library());
        Ok(seal.with_library(library).label(name, secret))
    }

    /// Rule 105: the library of a new version with this name, unless it is that of the serving one.
    pub(super) fn later_library(
        &self,
        name: &str,
        current: &Configuration,
    ) -> Option<LibraryVersion> {
        let serving = self.observed.facts().library(current.app())?;
        let handover = self.desired.settings.terms.handover().ok()?;
        Some(next_library(current, serving, name, handover)).filter(|it| *it != serving)
    }

    /// The secret of a rotation that has not begun, unless all pods are known to have it.
    pub(crate) fn lacking_secret(&self) -> Option<SecretName> {
        let is_outdated = |(it, pod): (&u32, &PodView)| pod.revision != self.desired.digest(*it);
        let is_there = self.agreed(NEXT_SECRET).is_some() && !self.pods.iter().any(is_outdated);
        let waits = self.is_changing_versions();
        let next = self.desired.settings.next_secret;
        next.filter(|_| !is_there && !waits)
    }

    /// A part of the fingerprint that all local replicas report alike.
    fn agreed(&self, part: &str) -> Option<&str> {
        let reported = |ordinal| self.observed.reports.get(&ordinal)?.fingerprint.get(part);
        let mut values = self.local().map(reported);
        let first = values.next()??;
        (is_digest(first) && values.all(|it| it == Some(first))).then_some(first.as_str())
    }
}

fn is_digest(text: &str) -> bool {
    text.len() >= 8 && text.bytes().all(|it| it.is_ascii_hexdigit())
}
