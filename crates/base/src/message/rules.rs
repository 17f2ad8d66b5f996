//! The HTTP rules of each configuration. A request is always executed under those that ordered it.

use std::sync::{Arc, Mutex};

use byzantine_behavior::Feature;
use byzantine_config::Config;
use byzantine_consensus::Sequence;
use byzantine_proof::{Chain, Configuration, FieldNames, Outcalls};

use super::request::{ClientSignatures, Hosts, RequestRules};
use super::response::Responder;
use crate::config::{Behavior, ConfigError};
use crate::runtime::tasks::lock;

/// What one configuration makes of requests and responses.
pub struct HttpRules {
    /// Makes the app's responses canonical, and holds the rules for requests.
    pub responder: Responder,
    /// What the app sees as `Host` in the sidecar's own requests, and under version 1 in all.
    pub host: String,
    /// The rules for the app's outcalls, if the configuration has any.
    pub outcalls: Option<Outcalls>,
}

/// The rules from the first sequence on, each with the sequence after which they apply.
pub struct RulesHistory(Mutex<Vec<(Sequence, Arc<HttpRules>)>>);

impl HttpRules {
    /// The agreed settings come from `configuration`, and the local ones from `config`.
    pub fn of(config: &Config, configuration: &Configuration) -> Result<Self, ConfigError> {
        let origins = ClientSignatures::new(false, [configuration.membership().origin()]);
        Self::for_origins(config, configuration, &origins)
    }

    fn for_origins(
        config: &Config,
        configuration: &Configuration,
        origins: &ClientSignatures,
    ) -> Result<Self, ConfigError> {
        let (http, service) = (configuration.http(), configuration.membership().service());
        let refused = |field, found: &[String], rule| ConfigError::Field {
            field,
            found: found.join(", "),
            rule,
        };
        let names = &http.drop_request_headers;
        let dropped = FieldNames::new(names.iter().map(String::as_str))
            .map_err(|_| refused("http.dropRequestHeaders", names, "header names"))?;
        let limit = usize::try_from(http.max_body_bytes).unwrap_or(usize::MAX);
        let mut rules = RequestRules::new(dropped, limit)
            .of_version(Behavior::from_number(http.behavior).unwrap_or(Behavior::LATEST))
            .reserving(config.app.state.snapshot_path.as_deref())
            .scheduling(configuration.schedules().clone())
            .signing(origins.switched(http.client_signatures));
        let mut host = format!("{}.{}", service.name(), service.namespace());
        if http.has(Feature::ClientHost) {
            let hosts = if config.http.loopback_ports.is_empty() {
                Hosts::of(service, &http.hosts)
            } else {
                Hosts::local(&http.hosts)
            };
            let rule = "each entry is [scheme://]host[:port] in lower case";
            let hosts = hosts.map_err(|_| refused("http.hosts", &http.hosts, rule))?;
            host.clone_from(&hosts.default_site().authority);
            rules = rules.hosting(hosts);
        }
        let dropped = http.drop_response_headers.iter().map(String::as_str);
        let responder = Responder::new(service.clone(), rules, dropped);
        Ok(Self {
            responder,
            host,
            outcalls: configuration.outcalls().cloned(),
        })
    }
}

impl RulesHistory {
    /// Rules that apply to every sequence.
    pub fn new(rules: HttpRules) -> Self {
        Self(Mutex::new(vec![(Sequence(0), Arc::new(rules))]))
    }

    /// Takes the rules of all configurations of a chain.
    pub fn follow(&self, config: &Config, chain: &Chain) -> Result<(), ConfigError> {
        let origins = chain.configurations().map(|it| it.membership().origin());
        let origins = ClientSignatures::new(false, origins);
        let rules_of = |configuration| HttpRules::for_origins(config, configuration, &origins);
        let mut all = vec![(Sequence(0), Arc::new(rules_of(chain.at(0))?))];
        let mut earlier_identities = Sequence(0);
        for (before, step) in chain.configurations().zip(chain.steps()) {
            let (next, sequence) = (step.configuration(), Sequence(step.sequence()));
            let (old, new) = (before.http(), next.http());
            // Each version up to this feature changed which requests are the same.
            let is_revised = old.behavior != new.behavior && !old.has(Feature::DigestIdentity);
            if is_revised || old.drop_request_headers != new.drop_request_headers {
                earlier_identities = sequence;
            }
            if old != new
                || before.schedules() != next.schedules()
                || before.outcalls() != next.outcalls()
            {
                let mut rules = rules_of(next)?;
                rules.responder.set_earlier_identities(earlier_identities);
                all.push((sequence, Arc::new(rules)));
            }
        }
        *lock(&self.0) = all;
        Ok(())
    }

    /// The rules under which a sequence was ordered.
    pub fn at(&self, sequence: Sequence) -> Arc<HttpRules> {
        let all = lock(&self.0);
        let later = all.partition_point(|(after, _)| *after < sequence);
        Arc::clone(&all[later.saturating_sub(1)].1)
    }

    /// The rules before the current ones, newest first.
    pub fn earlier(&self) -> Vec<Arc<HttpRules>> {
        let all = lock(&self.0);
        all.iter()
            .rev()
            .skip(1)
            .map(|(_, it)| Arc::clone(it))
            .collect()
    }

    /// The rules of the newest configuration.
    pub fn current(&self) -> Arc<HttpRules> {
        self.at(Sequence(u64::MAX))
    }
}
