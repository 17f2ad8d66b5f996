//! The record: the state that a resource needs to resume on retained volumes after it was deleted.
//!
//! It is an annotation on each ledger claim, so it lasts as long as the volumes. It contains no
//! secrets.

use std::collections::BTreeMap;

use byzantine_proof::{Configuration, INITIAL_VERSION, Membership};
use byzantine_resource::{
    AppRollout, ClaimRecord, Connections, Http, MAX_REPLICAS, Spec, StateType,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ledger_claims::newest_ledger;
use super::observed::Observed;
use crate::crd::{ByzantineService, Status};
use crate::render;
use crate::shared::names::RECORD_ANNOTATION;
use crate::shared::object::Existing;

/// The most epochs that are recorded besides the first. Clients derive any other from the first.
pub(crate) const MAX_LATER_EPOCHS: usize = 16;

/// The state from which a service resumes when it is created again on its volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Record {
    /// The part that `byz` uses too.
    #[serde(flatten)]
    pub(crate) common: ClaimRecord,
    /// When the service was first created, in milliseconds since 1970.
    pub(crate) start: i64,
    /// How many ledger volumes this operator manages.
    pub(crate) volumes: usize,
    /// The values that a new resource must repeat, by field.
    pub(crate) fixed: BTreeMap<String, Value>,
    /// The HTTP settings of configuration 0, once the service has served.
    pub(crate) http: Option<Http>,
    /// The version of the app that the replicas without an override run, once it has served.
    pub(crate) app: Option<RecordedApp>,
    /// The label and version of a later switch, which the members may complete without the operator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next_app: Option<(String, RecordedApp)>,
}

/// Identifies a version of the app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RecordedApp {
    pub(crate) image: String,
    /// The digest of the whole version, including its files.
    pub(crate) digest: String,
    #[serde(skip_serializing_if = "Connections::is_default")]
    pub(crate) connections: Connections,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) allows_direct: bool,
}

impl RecordedApp {
    pub(crate) fn of(app: &render::AppVersion) -> Self {
        Self {
            image: app.image.clone(),
            digest: app.digest(),
            connections: app.extras.connections,
            allows_direct: app.extras.allows_direct,
        }
    }

    /// Whether this is the version that the spec asks replicas without an override to run.
    pub(crate) fn is_wanted(&self, spec: &Spec) -> bool {
        let mut wanted = render::AppVersion::shared(spec);
        let with_copies = Self::of(&wanted);
        // A service of an earlier operator mounts the ConfigMaps themselves until it is upgraded.
        wanted.copies.clear();
        *self == with_copies || *self == Self::of(&wanted)
    }

    /// Whether the spec's version may start on this one's volumes without a switch.
    pub(crate) fn admits(&self, spec: &Spec) -> bool {
        self.is_wanted(spec)
            || (spec.rollout.app != AppRollout::Switch && self.has_connections_of(spec))
    }

    pub(crate) fn has_connections_of(&self, spec: &Spec) -> bool {
        (self.connections, self.allows_direct) == render::AppVersion::shared(spec).extras.switched()
    }
}

impl Record {
    /// Reads the record from the ledger claims. If they belong to different services of this name,
    /// the service with the most claims wins, and its latest record is returned. Claims of replicas
    /// that never joined are not updated, and do not count.
    pub(crate) fn of(observed: &Observed) -> Option<Self> {
        let mut holders: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        for (ordinal, claim) in ledgers(observed) {
            if let Some(text) = claim.annotation(RECORD_ANNOTATION) {
                holders.entry(text).or_default().push(ordinal);
            }
        }
        let status = observed.service.status.as_ref();
        let known = status.and_then(|it| it.membership.as_ref());
        let is_own = |record: &Self| known.is_none_or(|it| record.genesis_digest() == it.genesis);
        let records = holders.into_iter().filter_map(|(text, ordinals)| {
            let record = Self::parse(text).filter(is_own)?;
            let votes = ordinals.iter().filter(|it| record.has_member(**it)).count();
            Some((record, votes))
        });
        let records: Vec<_> = records.collect();
        let best = records.iter().max_by_key(|(record, votes)| {
            let same = records
                .iter()
                .filter(|(it, _)| it.genesis_digest() == record.genesis_digest());
            let of_service: usize = same.map(|(_, votes)| votes).sum();
            let number = record.common.configuration();
            (of_service, number, *votes)
        });
        best.map(|(record, _)| record.clone())
    }

    fn has_member(&self, ordinal: u32) -> bool {
        Some(u64::from(ordinal)) < self.common.status["replicas"].as_u64()
    }

    /// The label of the app's version in the recorded configuration.
    pub(crate) fn label(&self) -> String {
        serving_label(&self.status())
    }

    /// The version of the app that has this label.
    pub(crate) fn app_of(&self, label: &str) -> Option<&RecordedApp> {
        if label == self.label() {
            return self.app.as_ref();
        }
        let (next, app) = self.next_app.as_ref()?;
        (next == label).then_some(app)
    }

    fn parse(text: &str) -> Option<Self> {
        let record: Self = serde_json::from_str(text).ok()?;
        let is_complete = record.common.genesis().is_some() && !record.genesis_digest().is_empty();
        is_complete.then_some(record)
    }

    /// The membership of epoch 0.
    pub(crate) fn genesis(&self) -> Option<Membership> {
        Membership::parse(self.common.genesis()?).ok()
    }

    fn genesis_digest(&self) -> &str {
        self.common.genesis_digest().unwrap_or_default()
    }

    /// The recorded part of the status.
    pub(crate) fn status(&self) -> Status {
        serde_json::from_value(self.common.status.clone()).unwrap_or_default()
    }

    /// How many volumes must confirm the record: f+1, or all local ones if they are fewer.
    pub(crate) fn needed(&self) -> usize {
        let faults = usize::try_from(self.status().fault_tolerance).unwrap_or(usize::MAX);
        faults.saturating_add(1).min(self.volumes.max(1))
    }

    /// How many members' ledger claims exist that are not recorded as another service's.
    pub(crate) fn remaining(&self, observed: &Observed) -> usize {
        let agrees = |(ordinal, claim): &(u32, &Existing)| {
            let own = claim.annotation(RECORD_ANNOTATION).and_then(Self::parse);
            self.has_member(*ordinal)
                && own.is_none_or(|it| it.genesis_digest() == self.genesis_digest())
        };
        ledgers(observed).filter(agrees).count()
    }

    /// Whether a replica in that configuration belongs to another service of the same name.
    pub(crate) fn contradicts(&self, configuration: &Configuration) -> bool {
        let membership = configuration.membership();
        let recorded = self.common.epochs.get(&membership.epoch());
        recorded.is_some_and(|text| *text != membership.to_text())
    }
}

/// The fields of [`fixed`] that a record has only while they are set.
pub(crate) const OPTIONAL: [&str; 2] = [
    "spec.app.state.restartAtMost",
    "the readers' paths (spec.app.readers, spec.app.readOnlyPaths)",
];

/// The values that a resource must repeat to resume on the volumes. While a resource exists, they
/// are immutable or change only by a switch.
pub(crate) fn fixed(service: &ByzantineService) -> BTreeMap<String, Value> {
    let (spec, app) = (&service.spec, &service.spec.app);
    let restart_every = app.state.restart_every;
    let restart_every = restart_every.unwrap_or(byzantine_resource::State::DEFAULT_RESTART_EVERY);
    let user = app.security_context.run_as_user.unwrap_or(render::USER);
    let owner = (app.state.kind == StateType::Directory).then_some(user);
    let fields = [
        (
            "spec.template.clusterAssignsUser",
            json!(spec.template.cluster_assigns_user),
        ),
        ("the app's runAsUser", json!(owner)),
        ("the origin (spec.proofs)", json!(service.origin_stem())),
        ("spec.app.state.type", json!(app.state.kind)),
        ("spec.app.state.path", json!(app.state.path)),
        ("spec.app.state.restartEvery", json!(restart_every)),
        ("spec.app.determinism", json!(app.determinism())),
        ("spec.app.launcher", json!(app.uses_launcher())),
        (
            "spec.consensus.checkpointInterval",
            json!(spec.consensus.checkpoint_interval),
        ),
    ];
    let values = [json!(app.state.restart_at_most), json!(app.reader_paths())];
    let optional = OPTIONAL.into_iter().zip(values);
    let fields = fields
        .into_iter()
        .chain(optional.filter(|it| !it.1.is_null()));
    fields.map(|(it, value)| (it.to_owned(), value)).collect()
}

/// The label of the app's version in the configuration of a status.
pub(crate) fn serving_label(status: &Status) -> String {
    let configuration = status.current_configuration();
    let label = configuration.as_ref().map(Configuration::app);
    label.unwrap_or(INITIAL_VERSION).to_owned()
}

/// The ledger claims that the service can use, by ordinal.
fn ledgers(observed: &Observed) -> impl Iterator<Item = (u32, &Existing)> {
    (0..MAX_REPLICAS).filter_map(|ordinal| Some((ordinal, newest_ledger(observed, ordinal)?)))
}
