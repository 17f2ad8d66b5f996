//! The order in which a change to the upstreams reaches a service.
//!
//! The upstreams' environment variables are part of the app version, so a sidecar keeps the ports
//! of the version that it runs. The configuration names an upstream only once every sidecar has its
//! port.

use std::borrow::Cow;

use byzantine_behavior::Feature;
use byzantine_config::Outbound;
use byzantine_proof::Outcalls;
use byzantine_resource::{DurationText, EnvironmentVariable, MAX_REPLICAS, Relay, Spec, Upstream};
use serde::Deserialize;

use crate::crd::ByzantineService;
use crate::observe::revisions::Revisions;
use crate::render::{AppVersion, Revision};
use crate::situation::Situation;

/// Puts the variable of each upstream before the app's own, which may then refer to it.
pub(crate) fn add_upstream_variables(spec: &mut Spec) {
    let variable = |(name, value)| EnvironmentVariable {
        name,
        value: Some(value),
        value_from: None,
    };
    let variables = spec.outbound.variables().into_iter().map(variable);
    spec.app.env.splice(0..0, variables);
}

/// If a replica still runs an `app` that the spec no longer asks for, keeps the upstreams whose
/// ports that app's variables point to.
pub(super) fn keep_ports(
    service: &mut Cow<'_, ByzantineService>,
    revisions: &Revisions,
    ordinal: u32,
    app: &AppVersion,
) {
    if app.env == AppVersion::wanted(&service.spec, ordinal).env {
        return;
    }
    let ordinals = std::iter::once(ordinal).chain(0..MAX_REPLICAS);
    let mut earlier = ordinals.flat_map(|it| revisions.history(it));
    let Some(kept) = earlier.find(|it| it.revision.app.env == app.env) else {
        return;
    };
    let kept = section(&kept.revision);
    if names(&(&service.spec.outbound).into()).starts_with(&names(&kept)) {
        return;
    }
    // Only names, timeouts and the relay's address are rendered.
    let upstream = |kept: &byzantine_config::Upstream| {
        let mut upstream = Upstream::new(&kept.name, "", "");
        upstream.timeout = DurationText::new(format!("{}ms", kept.timeout.as_millis()));
        upstream
    };
    let outbound = &mut service.to_mut().spec.0.outbound;
    outbound.upstreams = kept.upstreams.iter().map(upstream).collect();
    if outbound.relay.is_none() {
        outbound.relay = kept.relay.map(|address| Relay::new(address, ""));
    }
}

/// Whether a stateless app gets a host for each upstream. One that has run with other URLs keeps those.
pub(super) fn takes_hosts(service: &ByzantineService, revisions: &Revisions) -> bool {
    let behavior = service.status.as_ref().and_then(|it| it.behavior);
    let mut assigned = (0..MAX_REPLICAS).filter_map(|it| Some(&revisions.assigned(it)?.revision));
    behavior.is_none_or(|it| Feature::UpstreamHosts.is_in(it))
        && assigned.all(|it| it.has_upstream_hosts() || section(it).upstreams.is_empty())
}

impl Situation<'_> {
    /// The outcall settings that the configuration should have next. It gets those of the spec once all
    /// local sidecars have its upstreams, and a new key of the operator's relay at once.
    pub(super) fn next_outcalls(&self) -> Option<Outcalls> {
        let (agreed, key) = (self.agreed_outcalls(), self.relay_key()?);
        if self.have_ports() {
            // The spec is valid.
            return self.observed.service.spec.outbound.agreed(key).ok()?;
        }
        let key = if self.has_own_relay() {
            key
        } else {
            *agreed?.relay()
        };
        Outcalls::new(key, agreed?.paths().to_vec(), agreed?.upstreams().to_vec()).ok()
    }

    /// Whether those differ from the current ones.
    pub(super) fn outcalls_are_due(&self) -> bool {
        self.pinned.configuration.is_some()
            && self.agreed_outcalls() != self.next_outcalls().as_ref()
    }

    fn have_ports(&self) -> bool {
        let wanted = names(&(&self.observed.service.spec.outbound).into());
        self.local().all(|ordinal| {
            let pod = self.pods.get(&ordinal);
            let running = pod.and_then(|it| self.revisions.named(ordinal, &it.revision));
            let mut both = running.into_iter().chain(self.revisions.assigned(ordinal));
            both.all(|it| names(&section(&it.revision)) == wanted)
        })
    }
}

/// The section `outbound` of a revision's sidecar.
fn section(revision: &Revision) -> Outbound {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct File {
        outbound: Outbound,
    }
    let file: File = serde_yaml::from_str(&revision.config).unwrap_or_default();
    file.outbound
}

fn names(section: &Outbound) -> Vec<String> {
    section.upstreams.iter().map(|it| it.name.clone()).collect()
}
