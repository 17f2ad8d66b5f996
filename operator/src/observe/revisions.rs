//! The revision that each replica is assigned, and its earlier ones.
//!
//! Each is stored in a `ControllerRevision`. Of a replica's revisions, the one with the highest
//! number is assigned.

use std::collections::BTreeMap;

use kube::ResourceExt as _;

use super::observed::Observed;
use crate::render::Revision;
use crate::shared::names;
use crate::shared::object::{Existing, Kind};

/// A revision that a replica has or had.
#[derive(Clone, Debug, PartialEq)]
pub struct Kept {
    /// The name of its object.
    pub name: String,
    /// The UID of its object.
    pub uid: String,
    /// Its place in the history.
    pub number: i64,
    /// What the replica runs.
    pub revision: Revision,
    /// The revision's digest, which identifies it.
    pub digest: String,
    /// Why the revision failed, if it did. A failed revision is not tried again.
    pub failed: Option<String>,
}

/// The revisions of all replicas, each newest first.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Revisions(BTreeMap<u32, Vec<Kept>>);

impl Revisions {
    /// Reads the `ControllerRevision`s that the service owns.
    pub fn of(observed: &Observed) -> Self {
        let mut all: BTreeMap<u32, Vec<Kept>> = BTreeMap::new();
        let name = observed.service.name_any();
        for existing in observed.all(Kind::ControllerRevision) {
            let kept = observed.owns(existing).then(|| kept(existing)).flatten();
            if let Some((ordinal, kept)) = kept.filter(|(ordinal, kept)| {
                kept.name == format!("{}-{}", names::replica(&name, *ordinal), kept.digest)
            }) {
                all.entry(ordinal).or_default().push(kept);
            }
        }
        for history in all.values_mut() {
            history.sort_by(|a, b| (b.number, &b.name).cmp(&(a.number, &a.name)));
        }
        Self(all)
    }

    /// A replica's revisions, newest first.
    pub fn history(&self, ordinal: u32) -> &[Kept] {
        self.0.get(&ordinal).map_or(&[], Vec::as_slice)
    }

    /// The revision that the replica is assigned.
    pub fn assigned(&self, ordinal: u32) -> Option<&Kept> {
        self.history(ordinal).first()
    }

    /// The replica's revision with this digest.
    pub fn named(&self, ordinal: u32, digest: &str) -> Option<&Kept> {
        self.history(ordinal)
            .iter()
            .find(|kept| kept.digest == digest)
    }

    /// Why the revision with this digest failed, if it did.
    pub fn failure(&self, ordinal: u32, digest: &str) -> Option<&str> {
        self.named(ordinal, digest)?.failed.as_deref()
    }

    /// The revision to roll back to from `digest`: the newest other one that has not failed, and
    /// that has the version label and ledger claim of the assigned one.
    pub fn before(&self, ordinal: u32, digest: &str) -> Option<&Kept> {
        let mut history = self.history(ordinal).iter();
        let assigned = &self.assigned(ordinal)?.revision;
        history.find(|kept| {
            kept.digest != digest
                && kept.failed.is_none()
                && kept.revision.label() == assigned.label()
                && kept.revision.ledger() == assigned.ledger()
        })
    }

    /// The number that a replica's next assignment gets.
    pub(crate) fn next_number(&self, ordinal: u32) -> i64 {
        self.assigned(ordinal)
            .map_or(1, |kept| kept.number.saturating_add(1))
    }
}

fn kept(existing: &Existing) -> Option<(u32, Kept)> {
    let ordinal = existing.label(names::REPLICA_LABEL)?.parse().ok()?;
    let revision = Revision::kept(existing)?;
    let kept = Kept {
        name: existing.name().to_owned(),
        uid: existing.uid().to_owned(),
        number: existing.body.get("revision")?.as_i64()?,
        digest: revision.digest(),
        revision,
        failed: existing
            .annotation(names::FAILED_ANNOTATION)
            .map(str::to_owned),
    };
    Some((ordinal, kept))
}
