//! The ports at which one app's outcalls are taken, on a machine that it shares with others.

use byzantine_resource::{Outbound, Upstream};

use super::AppError;
use super::launch::Variables;
use super::reserved_port::ReservedPort;

/// Nothing can listen on port 0.
const CLOSED_URL: &str = "http://127.0.0.1:0";

/// By the position of their upstreams.
#[derive(Default)]
pub struct UpstreamPorts(Vec<ReservedPort>);

/// What the two ends of an app's outcalls are told.
pub struct Wiring {
    /// For the sidecar. It names no relay.
    pub section: byzantine_config::Outbound,
    /// For the app.
    pub variables: Variables,
}

impl UpstreamPorts {
    /// Reserves the ports that are missing. An app with the preloaded library sees those of a pod.
    pub fn wire(&mut self, outbound: &Outbound, has_library: bool) -> Result<Wiring, AppError> {
        while self.0.len() < outbound.upstreams.len() {
            self.0.push(ReservedPort::new()?);
        }
        let mut section = byzantine_config::Outbound::from(outbound);
        section.relay = None;
        for (upstream, own) in section.upstreams.iter_mut().zip(&self.0) {
            upstream.seen_port = has_library.then_some(upstream.port);
            upstream.port = own.number;
        }
        let both = outbound.upstreams.iter().zip(&section.upstreams);
        let variables = both
            .map(|(it, port)| (it.env.clone(), port.url()))
            .collect();
        Ok(Wiring { section, variables })
    }
}

/// Variables with which calls to these upstreams fail. Without them, an app may call a default address.
pub fn closed(upstreams: &[Upstream]) -> Variables {
    let variable = |it: &Upstream| (it.env.clone(), CLOSED_URL.to_owned());
    upstreams.iter().map(variable).collect()
}
