//! The part of a gateway that depends on the configuration. Connections outlive it.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::limits::{EARLIER_RULES, MEMORY_WAIT, body_bytes, buffered_bytes};
use byzantine_base::message::idempotency::check_end;
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::RequestRules;
use byzantine_base::message::rules::HttpRules;
use byzantine_consensus::{Body, Request};
use byzantine_peers::BodyLinks;
use byzantine_proof::Chain;
use byzantine_store::replay_settings::ReplaySettings;
use byzantine_submission::Driver;
use byzantine_submission::reads::Reader;
use http::request::Parts;

use super::budget::Budget;
use super::well_known::About;
use super::{GatewayParts, Pages, RETRY_SECONDS};

/// How one configuration takes requests.
pub struct Front {
    pub(super) driver: Driver,
    /// Present if the app declares read-only paths.
    pub(super) reader: Option<Reader>,
    pub(super) rules: RequestRules,
    pub(super) pages: Pages,
    pub(super) about: Arc<About>,
    pub(super) links: Option<Arc<BodyLinks>>,
    /// Memory for large request bodies, until their requests are answered.
    pub(super) bodies: Arc<Budget>,
    /// Memory for large responses, until they are sent.
    pub(super) responses: Arc<Budget>,
    pub(super) member: bool,
    /// The rules under which a request that is retried now may have run.
    pub(super) earlier: Vec<Arc<HttpRules>>,
    /// Present if the ledger is public.
    pub(super) published: Option<ReplaySettings>,
    key_retention: Duration,
}

impl Front {
    /// `links` copy streamed bodies to the other replicas before their requests are ordered.
    pub fn new(
        parts: &GatewayParts,
        chain: Option<Chain>,
        member: bool,
        links: Option<Arc<BodyLinks>>,
    ) -> Self {
        let (hosts, max_body_bytes) = (parts.rules.hosts().cloned(), parts.rules.max_body_bytes());
        let pool = || Budget::new(body_bytes(buffered_bytes(max_body_bytes)), MEMORY_WAIT);
        let loopback = || parts.loopback_ports.clone();
        Self {
            driver: parts.driver.clone(),
            reader: None,
            rules: parts.rules.clone(),
            pages: Pages::new(parts.cors_allow_origins.clone(), loopback()).serving(hosts),
            about: Arc::new(About {
                replica: parts.replica,
                max_body_bytes,
                ports: loopback(),
                gateways: Vec::new(),
                telemetry: Arc::clone(&parts.telemetry),
                chain,
            }),
            links,
            bodies: pool(),
            responses: pool(),
            member,
            earlier: Vec::new(),
            published: None,
            key_retention: parts.key_retention,
        }
    }

    /// The longest request body that is held in memory. The links follow the highest limit that the
    /// service ever had, and a body that they carry must be stored so that it can be copied.
    pub(super) fn buffered_request_bytes(&self) -> usize {
        let own = || buffered_bytes(self.rules.max_body_bytes());
        self.links.as_ref().map_or_else(own, |it| it.framed_bytes())
    }

    /// Adds the rules from before changes of the HTTP settings; `earlier` has the newest first.
    #[must_use]
    pub fn after(self, mut earlier: Vec<Arc<HttpRules>>) -> Self {
        earlier.truncate(EARLIER_RULES);
        Self { earlier, ..self }
    }

    /// Sets the replay settings of a service that publishes its ledger.
    #[must_use]
    pub fn publishing(self, published: Option<ReplaySettings>) -> Self {
        Self { published, ..self }
    }

    /// Sets the origins of the service's gateways.
    #[must_use]
    pub fn among(mut self, gateways: &[String]) -> Self {
        Arc::make_mut(&mut self.about).gateways = gateways.to_vec();
        self.pages = self.pages.among(gateways);
        self
    }

    /// Sets the reader for an app that declares read-only paths.
    #[must_use]
    pub fn reading(self, reader: Option<Reader>) -> Self {
        Self { reader, ..self }
    }

    pub(super) fn canonical(&self, head: &Parts, body: Body) -> Result<Request, Problem> {
        let now = self.driver.now();
        let request = self.rules.canonicalise_at(head, body, now)?;
        check_end(&request.key, now, self.key_retention).map(|()| request)
    }

    /// Rule 46: whether this replica orders requests in this configuration.
    pub(super) fn check_open(&self) -> Result<(), Problem> {
        let switch = self
            .about
            .chain
            .as_ref()
            .and_then(|it| it.current().switch());
        let problem = match (self.member, switch) {
            (true, None) => return Ok(()),
            (true, Some(_)) => Problem::new(
                ProblemKind::Paused,
                "This gateway will not run the request now: the service is switching to a new \
                 version of its application.",
            ),
            (false, _) => Problem::new(
                ProblemKind::NotAccepted,
                "This replica is not a member of the service: it has not joined yet, or it was \
                 removed.",
            ),
        };
        Err(problem.retry_after(RETRY_SECONDS))
    }
}
