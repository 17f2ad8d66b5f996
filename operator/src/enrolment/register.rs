//! Decides about enrolments, keeps what was decided, and tells who waits for it.

use std::time::{Duration, Instant};

use byzantine_proof::{Membership, ServiceName};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::events::{Event, EventType};
use kube::{Api, Resource as _, ResourceExt as _};
use tokio::sync::{Mutex, watch};

use super::admission::admit;
use super::application::Application;
use super::identity::{Identity, identify};
use super::limits::TokenBucket;
use super::membership::{self, MEMBERSHIP_KEY, check_owner, membership_of};
use super::pins::Pins;
use super::refusal::{Reason, Refusal};
use super::returning;
use super::writing::write;
use super::{EnrolmentContext, GENESIS};
use crate::crd::ByzantineService;
use crate::shared::names;

/// How often a write is tried that others come before. Each try that fails means that another
/// enrolment has succeeded, so more than there are replicas are never needed.
const MAX_ATTEMPTS: usize = 40;

/// Between two looks for a membership with remote members, which the controller writes.
const RECHECK: Duration = Duration::from_secs(3);

/// Events at once, and a second: whoever is refused ten thousand times fills no database.
const EVENT_BURST: u32 = 20;
const EVENTS_PER_SECOND: f64 = 0.2;

/// What became of an enrolment that was not refused.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Receipt {
    /// All are in.
    Complete {
        /// The text of the first membership.
        membership: String,
        recoveries: Vec<String>,
    },
    /// These are missing.
    Pinned { missing: Vec<u8> },
}

/// Keeps the enrolments of all services.
pub(super) struct Register {
    context: EnrolmentContext,
    events: Mutex<TokenBucket>,
    /// Counts memberships that were completed here.
    completed: watch::Sender<u64>,
}

impl Register {
    pub(super) fn new(context: EnrolmentContext) -> Self {
        Self {
            context,
            events: Mutex::new(TokenBucket::new(EVENT_BURST, EVENTS_PER_SECOND)),
            completed: watch::Sender::new(0),
        }
    }

    /// Decides about an enrolment and records what was decided.
    pub(super) async fn enrol(&self, token: Option<&str>, body: &[u8]) -> Result<Receipt, Refusal> {
        let application = Application::parse(body);
        let decided = match &application {
            Ok(application) => self.decide(token, application).await,
            Err(refusal) => Err(refusal.clone()),
        };
        let result = match &decided {
            Ok(Receipt::Complete { .. }) => "complete".to_owned(),
            Ok(Receipt::Pinned { .. }) => "pinned".to_owned(),
            Err(refusal) => refusal.reason.to_string(),
        };
        self.context.results.with_label_values(&[&result]).inc();
        if let (Ok(application), Err(refusal)) = (&application, &decided) {
            self.record(application, refusal).await;
        }
        decided
    }

    async fn decide(
        &self,
        token: Option<&str>,
        application: &Application,
    ) -> Result<Receipt, Refusal> {
        let (resource, replica) = (&application.resource, application.member.id.0.into());
        let Identity {
            service,
            pod,
            is_outdated,
            incarnation,
        } = identify(&self.context.client, token, resource, replica).await?;
        let name = membership::service_name(&service)?;
        if name != application.service {
            let asked = &application.service;
            let detail = format!("the service is {name}, not {asked}; restart the sidecar");
            return Err(Refusal::new(Reason::UnknownReplica, detail));
        }
        application.check_possession(&pod)?;
        if let Some(receipt) = self.settled(&service, application, is_outdated).await? {
            return Ok(receipt);
        }
        if let Some(genesis) = &application.genesis {
            let restored = self.restore(&service, genesis, application, incarnation);
            return restored.await;
        }
        let member = &application.member;
        let pin = |pins: &mut Pins| returning::pin_empty(&service, pins, member, incarnation);
        let pins = self.update(&service, pin).await?;
        returning::check_new(&pins)?;
        match pins.members(service.spec.replica_count())? {
            Err(missing) => Ok(Receipt::Pinned { missing }),
            Ok(members) => {
                let membership = membership::complete(&service, members)?;
                let map = membership::config_map(&service, &membership);
                self.complete(&service, &map, application).await
            }
        }
    }

    /// Writes the first membership again once enough replicas have it on their volumes. Their keys
    /// and the spec may have changed since it was made.
    async fn restore(
        &self,
        service: &ByzantineService,
        genesis: &Membership,
        application: &Application,
        incarnation: u64,
    ) -> Result<Receipt, Refusal> {
        if *genesis.service() != application.service || genesis.epoch() != GENESIS {
            let detail = "the membership is not the first one of this service";
            return Err(Refusal::new(Reason::Malformed, detail));
        }
        returning::check_genesis(service, genesis)?;
        let member = &application.member;
        let vouch = |pins: &mut Pins| returning::vouch(service, pins, member, incarnation, genesis);
        let pins = self.update(service, vouch).await?;
        if !returning::is_confirmed(service, &pins, genesis)? {
            let missing = Vec::new();
            return Ok(Receipt::Pinned { missing });
        }
        let forget = |pins: &mut Pins| {
            pins.forget_non_members(genesis);
            Ok(())
        };
        self.update(service, forget).await?;
        let map = membership::config_map(service, genesis);
        self.complete(service, &map, application).await
    }

    fn maps(&self, namespace: &str) -> Api<ConfigMap> {
        Api::namespaced(self.context.client.clone(), namespace)
    }

    async fn service(&self, name: &ServiceName) -> Result<Option<ByzantineService>, kube::Error> {
        let services = Api::namespaced(self.context.client.clone(), name.namespace());
        services.get_opt(name.name()).await
    }

    /// The first membership if it is made already; whoever asks must be a member, or be asked to join.
    async fn settled(
        &self,
        service: &ByzantineService,
        application: &Application,
        is_outdated: bool,
    ) -> Result<Option<Receipt>, Refusal> {
        let name = names::epoch_config_map(&service.name_any(), GENESIS);
        let map = self.maps(&service.namespace_name()).get_opt(&name).await?;
        let Some(map) = map else { return Ok(None) };
        check_owner(service, &map)?;
        let membership = membership_of(&map)?;
        let admit = |pins: &mut Pins| admit(service, &membership, application, is_outdated, pins);
        Ok(Some(Receipt::Complete {
            recoveries: self.update(service, admit).await?.recoveries(),
            membership: membership.to_text(),
        }))
    }

    /// Changes the pins: read, decide, write only what was read.
    async fn update(
        &self,
        service: &ByzantineService,
        change: impl Fn(&mut Pins) -> Result<(), Refusal>,
    ) -> Result<Pins, Refusal> {
        for _ in 0..MAX_ATTEMPTS {
            let (before, version) = self.pins(service).await?;
            let mut pins = before.clone();
            change(&mut pins)?;
            if pins == before || self.write(service, &pins, version).await? {
                return Ok(pins);
            }
        }
        Err(Refusal::new(
            Reason::Busy,
            "too many concurrent enrolments; retry later",
        ))
    }

    /// The pins, and the version of the object that holds them, if there is one.
    async fn pins(&self, service: &ByzantineService) -> Result<(Pins, Option<String>), Refusal> {
        let name = names::enrolment_config_map(&service.name_any());
        let map = self.maps(&service.namespace_name()).get_opt(&name).await?;
        let Some(map) = map else {
            return Ok((Pins::default(), None));
        };
        check_owner(service, &map)?;
        Ok((Pins::of(&map), map.resource_version()))
    }

    /// Writes the pins unless somebody else has written since; false if so.
    async fn write(
        &self,
        service: &ByzantineService,
        pins: &Pins,
        version: Option<String>,
    ) -> Result<bool, Refusal> {
        let name = names::enrolment_config_map(&service.name_any());
        let mut map = ConfigMap {
            metadata: membership::owned(service, name),
            data: Some(pins.data()),
            ..ConfigMap::default()
        };
        map.metadata.resource_version = version;
        Ok(write(&self.maps(&service.namespace_name()), &map).await?)
    }

    /// Writes the membership, once for all; whoever comes second finds the same.
    async fn complete(
        &self,
        service: &ByzantineService,
        map: &ConfigMap,
        application: &Application,
    ) -> Result<Receipt, Refusal> {
        if write(&self.maps(&service.namespace_name()), map).await? {
            let name = map.name_any();
            tracing::info!(name, "all replicas enrolled; membership created");
        }
        self.completed.send_modify(|count| *count += 1);
        let gone = || {
            Refusal::new(
                Reason::Unavailable,
                "the membership was deleted during \
            enrolment",
            )
        };
        let settled = self.settled(service, application, true).await?;
        settled.ok_or_else(gone)
    }

    /// The membership of a service, waiting for it at most that long.
    pub(super) async fn membership(
        &self,
        service: &ServiceName,
        wait: Duration,
    ) -> Result<Option<String>, Refusal> {
        let deadline = tokio::time::Instant::now() + wait;
        let mut completed = self.completed.subscribe();
        loop {
            if let Some(text) = self.owned_membership(service).await? {
                return Ok(Some(text));
            }
            let until = deadline.min(tokio::time::Instant::now() + RECHECK);
            let next = tokio::time::timeout_at(until, completed.changed()).await;
            if next.map_or(until == deadline, |changed| changed.is_err()) {
                return Ok(None);
            }
        }
    }

    /// The membership, if it is made: that of the service itself, not one that somebody put there.
    async fn owned_membership(&self, service: &ServiceName) -> Result<Option<String>, Refusal> {
        let name = names::epoch_config_map(service.name(), GENESIS);
        let map = self.maps(service.namespace()).get_opt(&name).await?;
        let Some(map) = map else { return Ok(None) };
        let Some(owner) = self.service(service).await? else {
            return Ok(None);
        };
        check_owner(&owner, &map)?;
        Ok(map.data.and_then(|mut data| data.remove(MEMBERSHIP_KEY)))
    }

    /// Writes an Event on the service for which somebody asked, if there is one.
    async fn record(&self, application: &Application, refusal: &Refusal) {
        let (reason, detail) = (refusal.reason, refusal.detail.as_str());
        let (service, replica) = (&application.service, application.member.id);
        tracing::warn!(%service, %replica, %reason, detail, "enrolment rejected");
        let room = self.events.lock().await.take(Instant::now());
        if !refusal.reason.is_suspicious() || !room {
            return;
        }
        if let Err(error) = self.publish(application, refusal).await {
            tracing::warn!(%error, "cannot write the Event for a rejected enrolment");
        }
    }

    async fn publish(
        &self,
        application: &Application,
        refusal: &Refusal,
    ) -> Result<(), kube::Error> {
        let Some(service) = self.service(&application.resource).await? else {
            return Ok(());
        };
        let event = Event {
            type_: EventType::Warning,
            reason: refusal.reason.to_string(),
            note: Some(format!(
                "enrolment as replica {} rejected: {}",
                application.member.id, refusal.detail
            )),
            action: "Enrol".to_owned(),
            // The recorder merges Events that differ only in their text.
            secondary: Some(k8s_openapi::api::core::v1::ObjectReference {
                kind: Some("Pod".to_owned()),
                namespace: service.namespace(),
                name: Some(names::pod(
                    &service.name_any(),
                    application.member.id.0.into(),
                )),
                ..Default::default()
            }),
        };
        self.context
            .recorder
            .publish(&event, &service.object_ref(&()))
            .await
    }
}
