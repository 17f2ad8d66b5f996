//! The architecture of the nodes to which a service's replicas are kept.
//!
//! Some runtimes respond differently on x86-64 and arm64. So a new service gets one pod first, which
//! the scheduler places, and the others get a node selector for that node's architecture. The record
//! on the claims remembers it. A pod affinity would need no wait, but it is forgotten
//! once all pods are gone, and GKE Autopilot refuses it for this label.

use std::collections::BTreeSet;

use super::Situation;
use crate::render;
use crate::shared::names::{self, ARCHITECTURE_LABEL};
use crate::shared::object::Kind;

impl Situation<'_> {
    /// The architecture of the replicas whose node selector names none.
    pub(crate) fn architecture(&self) -> Option<String> {
        let service = &self.observed.service;
        if service.spec.template.mixed_architectures {
            return None;
        }
        if self.is_choosing_architecture() {
            let named = service.spec.template.node_selector.get(ARCHITECTURE_LABEL);
            let mut given = self.unselected().filter_map(|it| self.selected_by_set(it)?);
            let chosen = named.map(String::as_str).or_else(|| given.next());
            let placed = self.unselected().filter(|it| self.node(*it).is_some());
            return (chosen.map(str::to_owned)).or_else(|| self.common_architecture(placed));
        }
        let recorded = self.pinned.record.as_ref()?.common.architecture()?;
        // A move counts only once no replica can be rolled back.
        let is_ready = |it| self.pods.get(&it).is_some_and(|pod| pod.ready);
        let is_settled = self.observed.status().replacing.is_none() && self.local().all(is_ready);
        let running = self
            .common_architecture(self.local())
            .filter(|_| is_settled);
        running.or_else(|| Some(recorded.to_owned()))
    }

    /// The architecture that the first pod should prefer, so that the others find nodes of their own.
    pub(crate) fn preferred_architecture(&self) -> Option<String> {
        let commonest = self.observed.architectures.as_ref()?.commonest.clone();
        commonest.filter(|_| self.is_choosing_architecture())
    }

    /// The replica whose pod must have a node before this one gets a `StatefulSet`.
    pub(crate) fn awaited_placement(&self, ordinal: u32) -> Option<u32> {
        if !self.is_choosing_architecture() {
            return None;
        }
        let mut unselected = self.unselected();
        let first = unselected.next()?;
        let waits = unselected.any(|it| it == ordinal)
            && self.selected_by_set(ordinal).is_none()
            && self.architecture().is_none();
        waits.then_some(first)
    }

    fn is_choosing_architecture(&self) -> bool {
        let service = &self.observed.service;
        // An earlier operator has created all replicas at once.
        let mut later = self.unselected().skip(1);
        self.pinned.record.is_none()
            && !later.any(|it| self.selected_by_set(it) == Some(None))
            && self.observed.architectures.is_some()
            && !service.spec.template.mixed_architectures
    }

    /// The local replicas whose node selector names no architecture.
    fn unselected(&self) -> impl Iterator<Item = u32> {
        self.local().filter(|ordinal| {
            let selector = render::node_selector(&self.observed.service.spec, *ordinal);
            selector.is_none_or(|it| !it.contains_key(ARCHITECTURE_LABEL))
        })
    }

    /// If a replica has a `StatefulSet`, the architecture that it selects.
    #[expect(
        clippy::option_option,
        reason = "the set may be missing, or its selector"
    )]
    fn selected_by_set(&self, ordinal: u32) -> Option<Option<&str>> {
        let name = names::replica(&self.subject().name(), ordinal);
        let set = self.observed.object(Kind::StatefulSet, &name)?;
        Some(set.body["spec"]["template"]["spec"]["nodeSelector"][ARCHITECTURE_LABEL].as_str())
    }

    fn node(&self, ordinal: u32) -> Option<&String> {
        self.pods.get(&ordinal)?.node.as_ref()
    }

    /// The architecture that the nodes of all these replicas are known to have.
    fn common_architecture(&self, replicas: impl Iterator<Item = u32>) -> Option<String> {
        let known = &self.observed.architectures.as_ref()?.nodes;
        let all = replicas.map(|it| known.get(self.node(it)?));
        let mut all: BTreeSet<_> = all.collect::<Option<_>>()?;
        all.pop_first().filter(|_| all.is_empty()).cloned()
    }
}
