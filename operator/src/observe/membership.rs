//! The current membership: the keys that the enrolment server pinned, and the configuration that
//! the replicas have ordered since.

use std::collections::BTreeMap;

use byzantine_proof::{Configuration, Membership};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;

use super::observed::Observed;
use super::record::Record;
use super::sizes::Sizes;
use crate::crd::Status;
use crate::crd::status::MembershipStatus;
use crate::enrolment::{GENESIS, Pin, Pins, membership_of};
use crate::shared::names;
use crate::shared::object::Kind;

/// The pinned keys of a service, with its membership and configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pinned {
    /// Vote keys in base64, by ordinal.
    pub keys: BTreeMap<u32, String>,
    /// The membership, once all are pinned.
    pub membership: Option<MembershipStatus>,
    /// The current configuration. Sidecars that cannot reconfigure report none.
    pub configuration: Option<Configuration>,
    /// The membership of epoch 0.
    pub(crate) genesis: Option<Membership>,
    pub(crate) pins: Pins,
    /// The record on the ledger claims, which is used if a `ConfigMap` is missing.
    pub(crate) record: Option<Record>,
}

impl Pinned {
    /// Takes the keys from the current configuration, or else from the `ConfigMap` of epoch 0, or
    /// else from the pins of an unfinished enrolment. Keys in the status stay pinned even if those
    /// `ConfigMap`s are deleted.
    pub fn of(observed: &Observed) -> Self {
        let (status, name) = (observed.status(), observed.service.name_any());
        let map = config_map(observed, &names::epoch_config_map(&name, GENESIS));
        let record = Record::of(observed);
        let genesis = map.and_then(|map| membership_of(&map).ok());
        let genesis = genesis.or_else(|| record.as_ref()?.genesis());
        let map = config_map(observed, &names::enrolment_config_map(&name));
        let recorded = || Some(Pins::from(record.as_ref()?.common.pins.clone()));
        let pins = map.as_ref().map(Pins::of).or_else(recorded);
        let mut pinned = Self {
            keys: BTreeMap::new(),
            membership: None,
            configuration: configuration(observed, &status, genesis.as_ref()),
            genesis,
            pins: pins.unwrap_or_default(),
            record,
        };
        (pinned.keys, pinned.membership) = match pinned.current() {
            Some(current) => (vote_keys(current), Some(pinned.summary(current, &status))),
            None => (pinned_so_far(&status, &pinned.pins), status.membership),
        };
        pinned
    }

    /// The current membership.
    pub fn current(&self) -> Option<&Membership> {
        let configured = self.configuration.as_ref().map(Configuration::membership);
        configured.or(self.genesis.as_ref())
    }

    /// The incarnation whose keys a member has, if that is on record.
    pub(crate) fn incarnation(&self, ordinal: u32) -> Option<u64> {
        self.current()?;
        self.pins.incarnation(self.configuration.as_ref(), ordinal)
    }

    /// The sizes of the current membership, or the spec's until there is one.
    pub(crate) fn sizes(&self, observed: &Observed) -> Sizes {
        match (self.current(), &observed.service.status) {
            (Some(current), _) => Sizes::of(current),
            (None, Some(status)) if status.membership.is_some() => Sizes::recorded(status),
            _ => Sizes::wanted(&observed.service.spec),
        }
    }

    fn summary(&self, current: &Membership, status: &Status) -> MembershipStatus {
        let genesis = self.genesis.as_ref().map(|it| it.digest().to_string());
        let recorded = || Some(status.membership.as_ref()?.genesis.clone());
        MembershipStatus {
            epoch: current.epoch(),
            genesis: genesis.or_else(recorded).unwrap_or_default(),
            digest: current.digest().to_string(),
        }
    }
}

/// The newest configuration that f+1 of the last known members report, or the one in the status.
fn configuration(
    observed: &Observed,
    status: &Status,
    genesis: Option<&Membership>,
) -> Option<Configuration> {
    let known = status.current_configuration();
    let members = known.as_ref().map(Configuration::membership).or(genesis)?;
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (_, report) in observed.reports.range(..Sizes::of(members).replicas) {
        if let Some(configuration) = &report.configuration {
            *counts.entry(&configuration.text).or_default() += 1;
        }
    }
    // Where f or fewer members run here, all of them must report it.
    let local = observed.service.spec.local(Sizes::of(members).replicas);
    let needed = local.count().min(members.f() + 1);
    let attested = counts.into_iter().filter(|(_, count)| *count >= needed);
    let newest = attested
        .filter_map(|(text, count)| Some((Configuration::parse(text).ok()?, count)))
        .max_by_key(|(configuration, count)| (configuration.number(), *count));
    // Configuration 0 follows the sidecars' files, which may change until the service has served.
    let last = known.as_ref().map_or(0, Configuration::number);
    let newest = newest.map(|(configuration, _)| configuration);
    newest.filter(|it| it.number() >= last).or(known)
}

fn vote_keys(membership: &Membership) -> BTreeMap<u32, String> {
    let members = membership.members().iter();
    members
        .map(|member| (member.id.0.into(), member.vote.to_base64()))
        .collect()
}

/// The vote keys in the status, and those that were pinned since it was written.
fn pinned_so_far(status: &Status, pins: &Pins) -> BTreeMap<u32, String> {
    let is_new = |(ordinal, pin): &(u32, Pin)| {
        let mut members = status.members.iter();
        let known = members.find(|member| member.ordinal == *ordinal);
        known.is_none_or(|known| known.public_key.is_none() || pin.incarnation > known.incarnation)
    };
    let members = status.members.iter();
    let known = members.filter_map(|member| Some((member.ordinal, member.public_key.clone()?)));
    let new = pins.all().into_iter().filter(is_new);
    known
        .chain(new.map(|(ordinal, pin)| (ordinal, pin.vote_public_key)))
        .collect()
}

/// The `ConfigMap` with this name, if the service owns it.
fn config_map(observed: &Observed, name: &str) -> Option<ConfigMap> {
    let map = observed.object(Kind::ConfigMap, name)?;
    let read = serde_json::from_value(map.body.clone()).ok();
    read.filter(|_| observed.owns(map))
}
