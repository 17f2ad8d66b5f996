//! Computes the record for the ledger claims, from which a deleted resource can resume.

use std::collections::BTreeMap;

use byzantine_proof::{Configuration, Membership};
use byzantine_resource::ClaimRecord;
use serde_json::{Value, json};

use crate::crd::Status;
use crate::enrolment::{GENESIS, MEMBERSHIP_KEY};
use crate::observe::record::{self, MAX_LATER_EPOCHS, Record, RecordedApp};
use crate::render::{self, AppVersion};
use crate::shared::names;
use crate::shared::object::{Kind, Object, compact};
use crate::situation::Situation;

/// The record's text, once the status has a membership.
pub(super) fn text(situation: &Situation<'_>) -> Option<String> {
    let (observed, pinned) = (situation.observed, &situation.pinned);
    let (status, before) = (observed.status(), pinned.record.as_ref());
    status.membership.as_ref()?;
    let replicas = 0..situation.replicas();
    let assigned =
        replicas.filter_map(|it| Some((it, &situation.revisions.assigned(it)?.revision)));
    let assigned: Vec<_> = assigned.collect();
    let served = assigned.iter().filter(|_| situation.has_served());
    let http = served.clone().next().map(|(_, it)| it.http.clone());
    let app_of = |label: &str| {
        let common = served.clone().find(|(ordinal, it)| {
            it.label() == label && AppVersion::is_common(&observed.service.spec, *ordinal)
        });
        let app = common.map(|(_, it)| RecordedApp::of(&it.app));
        app.or_else(|| before?.app_of(label).cloned())
    };
    // The recorded configuration is that of the status, which the members may have left already.
    let label = record::serving_label(&status);
    let serving = pinned.configuration.as_ref().map(Configuration::app);
    let attempt = status.app.switch.as_ref().filter(|it| it.is_active());
    let earlier = before.and_then(|it| it.next_app.as_ref());
    let later = [
        serving,
        attempt.map(|it| &*it.version),
        earlier.map(|(it, _)| &**it),
    ];
    let mut later = later.into_iter().flatten().filter(|it| *it != label);
    let record = Record {
        common: ClaimRecord::new(
            epochs(situation, pinned.genesis.as_ref()?),
            lasting(&status, situation.architecture().as_deref()),
            pinned.pins.data(),
        ),
        start: before.map_or_else(|| render::created(situation.subject()), |it| it.start),
        volumes: match (assigned.len(), before) {
            (0, Some(before)) => before.volumes,
            (volumes, _) => volumes,
        },
        fixed: record::fixed(&situation.as_version(&label)),
        http: http.or_else(|| before?.http.clone()),
        app: app_of(&label),
        next_app: later.find_map(|it| Some((it.to_owned(), app_of(it)?))),
    };
    // An earlier release may have published a membership that the replicas do not have.
    let mut current = pinned.configuration.iter();
    let is_wrong = current.any(|it| record.contradicts(it));
    (!is_wrong).then(|| json!(record).to_string())
}

/// Adds the record to a claim, as an annotation.
pub(super) fn annotated(mut claim: Object, record: Option<&str>) -> Object {
    let Some(record) = record else { return claim };
    claim.body["metadata"]["annotations"][names::RECORD_ANNOTATION] = json!(record);
    Object::new(claim.kind, claim.name, claim.body)
}

/// The first membership and the latest ones.
fn epochs(situation: &Situation<'_>, genesis: &Membership) -> BTreeMap<u64, String> {
    let (observed, pinned) = (situation.observed, &situation.pinned);
    let name = situation.subject().name();
    let published = |epoch: u64| {
        let map = observed.object(Kind::ConfigMap, &names::epoch_config_map(&name, epoch));
        let map = map.filter(|it| observed.owns(it))?;
        Some(map.body["data"][MEMBERSHIP_KEY].as_str()?.to_owned())
    };
    let recorded = |epoch: u64| pinned.record.as_ref()?.common.epochs.get(&epoch).cloned();
    let current = pinned.current().map_or(GENESIS, Membership::epoch);
    let later = (1..=current).rev().take(MAX_LATER_EPOCHS);
    let later = later.filter_map(|it| Some((it, published(it).or_else(|| recorded(it))?)));
    later.chain([(GENESIS, genesis.to_text())]).collect()
}

/// The part of the status that is recorded.
///
/// A switch in progress is left out: the members complete or abort it by themselves, and the
/// operator deletes no app volume until the next switch. A key rotation in progress is kept,
/// because only its successor says which generation the new keys have.
fn lasting(status: &Status, architecture: Option<&str>) -> Value {
    let members = status.members.iter().map(|it| {
        compact(json!({
            "ordinal": it.ordinal, "publicKey": it.public_key, "incarnation": it.incarnation,
            "remote": it.remote.then_some(true),
        }))
    });
    let configuration = status.configuration.as_ref().map(|it| {
        let rotation = it.successor.as_ref();
        json!({
            "number": it.number, "text": it.text, "leaving": it.leaving,
            "successor": rotation.filter(|it| it.key_generation.is_some()),
        })
    });
    compact(json!({
        "replicas": status.replicas,
        "faultTolerance": status.fault_tolerance,
        "replyQuorum": status.reply_quorum,
        "membership": status.membership,
        "keyGeneration": status.key_generation,
        "behavior": status.behavior,
        "gateway": status.gateway,
        "architecture": architecture,
        "configuration": configuration,
        "members": members.collect::<Vec<_>>(),
        "app": {"revision": status.app.revision, "previousVersion": status.app.previous_version},
    }))
}
