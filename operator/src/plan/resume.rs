//! Resumes a service when its resource is created again on retained volumes.
//!
//! The status is restored from the record before any object is created. So the plan never treats
//! the service as new, and does not replace a lost volume or Secret with a new one.

use byzantine_proof::{Configuration, INITIAL_VERSION, Membership};
use byzantine_resource::AppRollout;
use byzantine_status::Status as Report;

use crate::action::Action;
use crate::crd::Status;
use crate::enrolment::GENESIS;
use crate::observe::observed::Observed;
use crate::observe::record::{self, Record, RecordedApp};
use crate::shared::names;
use crate::shared::object::Kind;
use crate::situation::Situation;
use crate::{render, report};

/// The first status of a resource whose claims have a record: the recorded status, or
/// `CannotResume`.
pub(super) fn status(observed: &Observed) -> Option<Status> {
    let old = observed.status();
    if old.membership.is_some() {
        return None;
    }
    let record = Record::of(observed)?;
    Some(match objection(observed, &record) {
        Some(why) => report::cannot_resume(observed, why),
        None => Status {
            observed_generation: old.observed_generation,
            conditions: report::resuming(observed).conditions,
            ..record.status()
        },
    })
}

/// Why the resource cannot continue the recorded service.
fn objection(observed: &Observed, record: &Record) -> Option<String> {
    let (spec, recorded) = (&observed.service.spec, record.status());
    let (remaining, needed) = (record.remaining(observed), record.needed());
    if remaining < needed {
        return Some(format!(
            "only {remaining} of the {} ledger volumes of an earlier service of this name remain, \
             and {needed} are needed to confirm its membership. Next: bind the others again, \
             restore a backup, or delete the remaining claims and the Secret to start a new service",
            record.volumes
        ));
    }
    let (mut wanted, mut fixed) = (record::fixed(&observed.service), record.fixed.clone());
    for field in record::OPTIONAL {
        wanted.entry(field.to_owned()).or_default();
        fixed.entry(field.to_owned()).or_default();
    }
    let mut fixed = fixed.iter();
    if let Some((field, was)) = fixed.find(|(it, was)| wanted.get(*it).is_some_and(|it| it != *was))
    {
        return Some(format!(
            "{field} is {}, but the retained volumes were written with {was}. Next: delete the \
             resource, and apply it with the earlier value",
            wanted[field]
        ));
    }
    if spec.replica_count() < recorded.replicas {
        return Some(format!(
            "the spec has {} replicas, but the retained volumes belong to {}, and a decrease \
             deletes volumes. Next: set spec.faultTolerance to {} with {1} replicas, and decrease \
             it once the service is ready",
            spec.replica_count(),
            recorded.replicas,
            recorded.fault_tolerance
        ));
    }
    let app = record.app.as_ref()?;
    if app.admits(spec) {
        return None;
    }
    Some(match &record.next_app {
        Some((_, next)) if next.is_wanted(spec) => format!(
            "the retained volumes do not say whether the switch to this version of the app was \
             completed. Next: restore the version before it (image {}); the replicas then report \
             which one serves",
            app.image
        ),
        _ => other_app(app, spec),
    })
}

/// Returns why the service cannot resume if no revision has the serving app version, and the spec
/// may have another one. That version would start on the serving version's data without a switch.
pub(super) fn unknown_app(situation: &Situation<'_>) -> Option<String> {
    let (spec, pinned) = (&situation.observed.service.spec, &situation.pinned);
    let record = pinned.record.as_ref()?;
    let serving = pinned.configuration.as_ref();
    let serving = serving.map_or(INITIAL_VERSION, Configuration::app);
    let mut kept = situation
        .local()
        .flat_map(|it| situation.revisions.history(it));
    if !situation.has_served() || kept.any(|it| it.revision.label() == serving) {
        return None;
    }
    match record.app_of(serving) {
        Some(app) => (!app.admits(spec)).then(|| other_app(app, spec)),
        None if spec.rollout.app != AppRollout::Switch => None,
        // Replicas that all have overrides have no common version, and others may run elsewhere.
        None if record.label() == serving || spec.is_distributed() => None,
        None => Some(format!(
            "the replicas have switched to the app version {serving}, which the retained volumes \
             do not describe. Next: set the app to the version of the last switch, and \
             spec.rollout.app to Rolling until the service is ready; any other version may damage \
             the data"
        )),
    }
}

fn other_app(app: &RecordedApp, spec: &byzantine_resource::Spec) -> String {
    if app.allows_direct != spec.outbound.allows_direct() {
        return format!(
            "spec.outbound.direct differs from the version that wrote the retained volumes. Next: \
             set it to {}, and change it once the service is ready",
            if app.allows_direct { "Allow" } else { "Block" }
        );
    }
    if !app.has_connections_of(spec) {
        return format!(
            "spec.app.connections differs from the version that wrote the retained volumes. Next: \
             set it to {:?}, and change it once the service is ready",
            app.connections
        );
    }
    format!(
        "the app's image, command, args or env differ from the version that wrote the retained \
         volumes, or its files do (image {}). Next: restore that version, and change it once the \
         service is ready; if both respond identically, set spec.rollout.app to Rolling",
        app.image
    )
}

/// Creates the recorded `ConfigMap`s that are missing. Policies are published only once enough
/// sidecars have found their membership on their volumes.
pub(super) fn actions(situation: &Situation<'_>) -> Vec<Action> {
    let (observed, subject) = (situation.observed, situation.subject());
    let Some(record) = &situation.pinned.record else {
        return Vec::new();
    };
    let is_missing = |name: &str| observed.object(Kind::ConfigMap, name).is_none();
    let mut objects = Vec::new();
    if !record.common.pins.is_empty() && is_missing(&names::enrolment_config_map(&subject.name())) {
        objects.push(render::enrolment_config_map(subject, &record.common.pins));
    }
    // The plan publishes the current epoch in any case, unless it is the first.
    let current = situation.pinned.current().map(Membership::epoch);
    let epochs = record.common.epochs.iter().filter(|(epoch, _)| {
        (**epoch == GENESIS || Some(**epoch) != current)
            && is_missing(&names::epoch_config_map(&subject.name(), **epoch))
    });
    let missing: Vec<_> = epochs
        .filter_map(|(_, it)| Membership::parse(it).ok())
        .collect();
    let confirming = observed.reports.values().filter(|it| confirms(it, record));
    if !missing.is_empty() && confirming.count() >= record.needed() {
        let maps = missing.iter();
        objects.extend(maps.map(|it| render::epoch_config_map(subject, it)));
    }
    let create = |object| Action::Apply { object, uid: None };
    objects.into_iter().map(create).collect()
}

/// Whether a report confirms the record: the sidecar is a member, and any configuration that it
/// reports matches. Sidecars that cannot reconfigure report none.
fn confirms(report: &Report, record: &Record) -> bool {
    let agrees = |text: &str| Configuration::parse(text).is_ok_and(|it| !record.contradicts(&it));
    let configuration = report.configuration.as_ref();
    report.enrolment.is_none() && configuration.is_none_or(|it| agrees(&it.text))
}
