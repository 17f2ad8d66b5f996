//! Compares the replicas' fingerprints: digests of the secret and the settings that all must share.
//!
//! Those of local replicas come from their sidecars, and those of remote ones from the spec.

use std::collections::BTreeMap;

use byzantine_config::Seal;

use super::Situation;
use crate::observe::sizes::Sizes;
use crate::shared::quotation::quoted;

/// The parts that every sidecar reports.
const REPORTED: [&str; 4] = ["secret", "start", "state", "http"];

/// The part that the operator adds. A plain host is given the membership, and needs none.
const MEMBERSHIP: &str = "membership";

type Parts = BTreeMap<String, String>;

/// The fingerprints of a service's replicas.
pub(crate) struct Fingerprints<'a> {
    situation: &'a Situation<'a>,
    local: BTreeMap<u32, Parts>,
}

/// A part in which a replica differs from a local one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) ordinal: u32,
    pub(crate) local: u32,
    pub(crate) part: &'static str,
    /// The values of the two, in that order.
    pub(crate) values: [String; 2],
}

impl<'a> Fingerprints<'a> {
    pub(crate) fn new(situation: &'a Situation<'a>) -> Self {
        let published = situation.observed.status().local_members;
        let known = |ordinal: u32| {
            let earlier = || {
                let member = published.iter().find(|it| it.ordinal == ordinal)?;
                reported_parts(&member.fingerprint)
            };
            let mut parts = live(situation, ordinal).or_else(earlier)?;
            parts.insert(MEMBERSHIP.to_owned(), membership(situation));
            Some((ordinal, parts))
        };
        Self {
            situation,
            local: situation.local().filter_map(known).collect(),
        }
    }

    /// The latest fingerprint of a local replica.
    pub(crate) fn of(&self, ordinal: u32) -> Option<&Parts> {
        self.local.get(&ordinal)
    }

    /// Whether the sidecar of a local replica reports its fingerprint now.
    pub(super) fn is_reported(&self, ordinal: u32) -> bool {
        live(self.situation, ordinal).is_some()
    }

    /// Whether the spec has a complete fingerprint for a remote replica.
    pub(crate) fn is_listed(&self, ordinal: u32) -> bool {
        let entry = self.situation.observed.service.spec.remote(ordinal);
        entry.is_some_and(|it| reported_parts(&it.fingerprint).is_some())
    }

    /// Whether the fingerprint of a remote replica equals those of the local ones.
    pub(super) fn matches(&self, ordinal: u32) -> bool {
        self.is_listed(ordinal) && !self.local.is_empty() && self.difference(ordinal).is_none()
    }

    /// The first part in which a replica differs from a local one.
    pub(crate) fn difference(&self, ordinal: u32) -> Option<Difference> {
        let entry = self.situation.observed.service.spec.remote(ordinal);
        let parts = entry.map(|it| &it.fingerprint).or(self.of(ordinal))?;
        // From configuration 1 on, the replicas take the HTTP settings from their log.
        let current = self.situation.pinned.configuration.as_ref();
        let is_ordered = current.is_some_and(|it| it.number() > 0);
        // Each sidecar checks its secret against a seal, so the entries may be from before a rotation.
        let labels = current.map(|it| it.switch().map_or(it.app(), |it| it.version.as_str()));
        let is_sealed = labels.and_then(Seal::of_label).is_some();
        let compared = REPORTED.into_iter().chain([MEMBERSHIP]);
        let compared = compared.filter(|part| *part != "secret" || !is_sealed);
        let mut compared = compared.filter(|part| *part != "http" || !is_ordered);
        compared.find_map(|part| {
            let value = parts.get(part)?;
            let (local, own) = self.local.iter().find(|(_, own)| own[part] != *value)?;
            Some(Difference {
                ordinal,
                local: *local,
                part,
                values: [quoted(value), own[part].clone()],
            })
        })
    }
}

fn live(situation: &Situation<'_>, ordinal: u32) -> Option<Parts> {
    reported_parts(&situation.observed.reports.get(&ordinal)?.fingerprint)
}

/// The parts that sidecars report, if all are there.
fn reported_parts(all: &Parts) -> Option<Parts> {
    let part = |name: &&str| Some(((*name).to_owned(), quoted(all.get(*name)?)));
    REPORTED.iter().map(part).collect()
}

/// Everything in the first membership but the keys.
fn membership(situation: &Situation<'_>) -> String {
    let genesis = situation.pinned.genesis.as_ref();
    let sizes = genesis.map_or(situation.sizes, Sizes::of);
    let name = situation.observed.service.origin_stem();
    let (n, f, k) = (sizes.replicas, sizes.faults, sizes.reply_quorum);
    format!("{name} n={n} f={f} k={k}")
}
