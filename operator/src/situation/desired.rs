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
    /// By ordinal, with its name.
    pub(crate) revisions: BTreeMap<u32, (String, Revision)>,
    pub(crate) incarnations: Incarnations,
    /// What of the spec is held back.
    pub held_back: HeldBack,
    pub(crate) settings: SettingsChange,
    /// Whether more of the app's version is held back than those settings.
    pub(crate) has_other_app: bool,
}

/// Parts of the spec that differ from the replicas' revisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeldBack {
    /// The version of the app.
    pub app: bool,
    /// The treatment of HTTP.
    pub http: bool,
}

impl Desired {
    /// The name of what the replica should run.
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

    /// What the replica should run, with its name.
    pub fn revision(&self, ordinal: u32) -> Option<(&str, &Revision)> {
        let (digest, revision) = self.revisions.get(&ordinal)?;
        Some((digest, revision))
    }
}

/// Whether a request may have been executed. Before, no version of the app has answered anything
/// that another could contradict, and a mistyped image may simply be corrected.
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
