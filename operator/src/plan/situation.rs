//! Builds the [`Situation`] from an observation: how many replicas get pods, and what each should run.

use std::collections::BTreeSet;

use super::upgrade;
use crate::observe::membership::Pinned;
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::observe::sizes::Sizes;
use crate::shared::names;
use crate::shared::object::Kind;
use crate::situation::{Desired, Situation};

impl<'a> Situation<'a> {
    /// Derives the situation from an observation.
    pub fn new(observed: &'a Observed) -> Self {
        let (revisions, pinned) = (Revisions::of(observed), Pinned::of(observed));
        let sizes = pinned.sizes(observed);
        let leaving = leaving(observed, sizes);
        let wanted = observed.service.spec.replica_count();
        let may_grow = pinned.configuration.is_some() && leaving.is_empty();
        let replicas = sizes.replicas.max(if may_grow { wanted } else { 0 });
        let mut pods = observed.pods();
        pods.retain(|ordinal, _| *ordinal < replicas);
        let mut desired = Desired::of(observed, &revisions, &pinned, replicas);
        let upgrade = upgrade::status(observed, &revisions, &desired, replicas);
        if upgrade.stage.is_waiting() {
            desired.keep_assigned(&revisions);
        }
        Self {
            observed,
            revisions,
            desired,
            pods,
            pinned,
            sizes,
            leaving,
            replicas,
            upgrade,
        }
    }
}

fn leaving(observed: &Observed, sizes: Sizes) -> BTreeSet<u32> {
    let status = observed.status();
    let Some(configuration) = &status.configuration else {
        return BTreeSet::new();
    };
    let remains = |ordinal: &u32| {
        let kinds = [Kind::StatefulSet, Kind::Pod, Kind::PersistentVolumeClaim];
        let mut objects = kinds.into_iter().flat_map(|kind| observed.all(kind));
        objects.any(|it| it.label(names::REPLICA_LABEL) == Some(&ordinal.to_string()))
    };
    let earlier = configuration.leaving.iter().copied();
    let removed = earlier.chain(sizes.replicas..status.replicas);
    removed
        .filter(|ordinal| *ordinal >= sizes.replicas)
        .filter(remains)
        .collect()
}
