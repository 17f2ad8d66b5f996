//! The ports at which one app's outcalls are taken, on a machine that it shares with others.

use byzantine_behavior::{Feature, LibraryVersion};
use byzantine_config::Upstream as Port;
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
    /// The variable of each upstream.
    names: Vec<String>,
    has_library: bool,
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
        let names = outbound.upstreams.iter().map(|it| it.env.clone());
        Ok(Wiring {
            names: names.collect(),
            section,
            has_library,
        })
    }
}

impl Wiring {
    /// The variables of an app whose manifest has the `given` ones. One without the library gets what that
    /// would do with them in its `version`.
    pub fn variables(&self, given: &[(String, String)], version: LibraryVersion) -> Variables {
        let value = |name: &str| {
            let own = given.iter().rfind(|it| it.0 == name).map(|it| it.1.clone());
            own.or_else(|| std::env::var(name).ok())
        };
        let has_hosts = !self.has_library && version.has(Feature::UpstreamHosts);
        let url = |(it, host): (&Port, _)| if has_hosts { it.url_at(host) } else { it.url() };
        let urls = self.section.upstreams.iter().zip(Port::hosts()).map(url);
        let urls = Vec::from_iter(self.names.iter().cloned().zip(urls));
        let exemptions = Port::proxy_exemptions(if has_hosts { urls.len() } else { 0 }, value);
        [given, &urls, &exemptions].concat()
    }
}

/// Variables with which calls to these upstreams fail. Without them, an app may call a default address.
pub fn closed(upstreams: &[Upstream]) -> Variables {
    let variable = |it: &Upstream| (it.env.clone(), CLOSED_URL.to_owned());
    upstreams.iter().map(variable).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Old data: its replays must ask for the same bytes.
    #[test]
    fn an_earlier_version_without_the_library_keeps_its_variables() {
        let outbound = Outbound {
            upstreams: ["A", "B"].map(|it| Upstream::new(it, it, "")).into(),
            ..Outbound::default()
        };
        let wiring = UpstreamPorts::default().wire(&outbound, false).unwrap();
        let earlier = wiring.variables(&[], LibraryVersion::V8);
        assert!(matches!(&earlier[..], [_, (_, url)] if url.contains("127.0.0.1:")));
        let current = wiring.variables(&[], LibraryVersion::LATEST);
        assert!(current[1].1.contains("127.0.0.2:") && current[2].0 == "no_proxy");
    }
}
