//! The revision that each replica should run. `plan::desired` computes it.

use std::collections::BTreeMap;

use byzantine_config::SecretName;
use byzantine_proof::INITIAL_VERSION;
use byzantine_switch::{Settings, Terms};

use super::Incarnations;
use crate::render::{Revision, Subject};

/// What each replica should run.
#[derive(Clone, Debug, PartialEq)]
pub struct Desired {
    /// Each replica's revision and its digest, by ordinal.
    pub(crate) revisions: BTreeMap<u32, (String, Revision)>,
    pub(crate) incarnations: Incarnations,
    /// The parts of the spec that a rollout does not apply.
    pub held_back: HeldBack,
    pub(crate) settings: SettingsChange,
    /// Whether the held-back version differs in more than `settings`.
    pub(crate) has_other_app: bool,
}

/// Parts of the spec that differ from the replicas' revisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldBack {
    /// The version of the app.
    pub app: bool,
    /// The HTTP settings.
    pub http: bool,
}

impl Desired {
    /// The digest of the revision that the replica should run.
    pub fn digest(&self, ordinal: u32) -> &str {
        self.revisions
            .get(&ordinal)
            .map_or("", |(digest, _)| digest)
    }

    /// The label of the app version that the replica should run.
    pub(crate) fn label(&self, ordinal: u32) -> &str {
        self.revision(ordinal)
            .map_or(INITIAL_VERSION, |(_, it)| it.label())
    }

    /// The revision that the replica should run, and its digest.
    pub fn revision(&self, ordinal: u32) -> Option<(&str, &Revision)> {
        let (digest, revision) = self.revisions.get(&ordinal)?;
        Some((digest, revision))
    }
}

/// Whether a request may have been executed. Until then the app can change without a switch, so a
/// mistyped image can simply be corrected.
pub(crate) fn has_served(subject: Subject<'_>) -> bool {
    let status = subject.service.status.as_ref();
    status.is_some_and(|status| !status.app.revision.is_empty())
}

/// The settings of the serving version, and those that the spec asks for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SettingsChange {
    pub(crate) old: Settings,
    pub(crate) new: Settings,
    pub(crate) terms: Terms,
    /// The secret that the pods are to mount besides their own, so that a rotation can begin.
    pub(crate) next_secret: Option<SecretName>,
}
