//! What only the sidecars, revisions and objects of earlier releases need.

use std::borrow::Cow;

use byzantine_proof::HttpSettings;
use byzantine_resource::{Additions, Http, Spec};
use serde_json::Value;

use super::objects::delete;
use crate::action::Action;
use crate::crd::ByzantineService;
use crate::observe::facts::count;
use crate::observe::observed::Observed;
use crate::observe::record::Record;
use crate::observe::revisions::Revisions;
use crate::observe::sidecar_status::Report;
use crate::render::AppVersion;
use crate::shared::containers::{self, SIDECAR};
use crate::shared::names;
use crate::shared::object::{Existing, Kind};
use crate::situation::Situation;

/// Replaces the headless peer Services of earlier releases, because `clusterIP` is immutable. Drops
/// their updates and deletes the first one, which the next plan creates again.
///
/// Established links do not depend on a Service. Only one is missing at a time, so if the cluster
/// refuses the new ones, at most one replica loses its DNS name.
pub(super) fn replace_headless_services(situation: &Situation<'_>, actions: &mut Vec<Action>) {
    let (observed, name) = (situation.observed, situation.subject().name());
    let peers = (0..situation.replicas()).map(|ordinal| names::replica(&name, ordinal));
    let peers = peers.filter_map(|name| observed.object(Kind::Service, &name));
    let peers: Vec<_> = peers.filter(|it| observed.owns(it)).collect();
    let is_headless = |it: &&Existing| it.body["spec"]["clusterIP"] == "None";
    let headless: Vec<_> = peers.iter().copied().filter(is_headless).collect();
    actions.retain(|action| {
        action.kind() != Kind::Service || headless.iter().all(|it| it.name() != action.name())
    });
    let creates = |action: &Action| action.kind() == Kind::Service && action.makes_new();
    if !actions.iter().any(creates) && !peers.iter().any(|it| it.is_going()) {
        actions.extend(headless.first().map(|it| delete(Kind::Service, it)));
    }
}

/// Adds `ConfigMap` copies to an app version that was created before the operator made copies. The
/// version adopts the content that the originals have when its first replica gets copies, so this
/// takes a rollout and not a switch.
pub(super) fn with_copies<'a>(
    version: &AppVersion,
    same_label: impl Iterator<Item = &'a AppVersion>,
    wanted: &'a AppVersion,
) -> AppVersion {
    let all = same_label.chain([wanted]).map(|it| &it.copies);
    all.fold(version.clone(), AppVersion::copying)
}

/// Adds the environment variable that `agreedTiming` stands for, in the form that the existing
/// revisions have. A resource that was created again on retained volumes has no revisions, so the
/// digests in its record are compared instead.
pub(crate) fn add_timing_variable(spec: &mut Spec, observed: &Observed) {
    let additions = observed.service.additions();
    if additions.agreed_timing.is_none() {
        return;
    }
    let revisions = Revisions::of(observed);
    let assigned: Vec<_> = (0..spec.replica_count())
        .filter_map(|it| Some((it, &revisions.assigned(it)?.revision.app)))
        .collect();
    let record = assigned.is_empty().then(|| Record::of(observed)).flatten();
    let (serving, next) = record.map_or((None, None), |it| (it.app, it.next_app));
    let recorded: Vec<_> = serving.into_iter().chain(next.map(|(_, it)| it)).collect();
    let mut tried = spec.clone();
    spec.app.env = additions.environment(&spec.app.env, |env| {
        tried.app.env = env.to_vec();
        let running = assigned.iter();
        let running = running.filter(|(it, app)| AppVersion::wanted(&tried, *it).env == app.env);
        running.count() + recorded.iter().filter(|it| it.is_wanted(&tried)).count()
    });
}

/// Keeps the spelling of `stopGrace` and the order of `writablePaths` from `rendered` if the spec
/// means the same, so that the revision does not change. The annotations of earlier releases
/// allowed spellings that the fields do not.
pub(super) fn keep_spelling(service: &mut Cow<'_, ByzantineService>, rendered: &Additions) {
    let given = service.additions();
    let mut kept = given.clone();
    let grace = |it: &Additions| it.stop_grace.as_ref()?.duration();
    if grace(&given) == grace(rendered) {
        kept.stop_grace.clone_from(&rendered.stop_grace);
    }
    if given.has_writable_paths(&rendered.writable_paths) {
        kept.writable_paths.clone_from(&rendered.writable_paths);
    }
    if kept != given {
        service.to_mut().set_additions(&kept);
    }
}

/// Behavior version 1 ignores hosts, and only its services were created with the earlier default
/// body limit.
pub(super) fn http_of_version_1(wanted: &Http, current: &HttpSettings) -> Http {
    let existing = Http {
        max_body_bytes: current.max_body_bytes,
        ..Http::default()
    };
    Http {
        hosts: Vec::new(),
        ..wanted.for_existing(&existing)
    }
}

/// A replica whose sidecar cannot reconfigure.
pub(super) fn old_sidecar(observed: &Observed) -> Option<u32> {
    let mut reporting = observed.reports.keys().copied();
    reporting.find(|ordinal| is_old(observed, *ordinal))
}

/// Whether a sidecar cannot reconfigure. Its report is ignored if f+1 sidecars with the same image
/// can.
pub(super) fn is_old(observed: &Observed, ordinal: u32) -> bool {
    if !observed.reports.get(&ordinal).is_some_and(Report::is_old) {
        return false;
    }
    let own = sidecar_image(observed, ordinal);
    let able = observed.reports.iter().filter(|(other, report)| {
        report.configuration.is_some() && sidecar_image(observed, **other) == own
    });
    count(able) <= observed.status().fault_tolerance
}

/// The name and the ID of a sidecar's image. The name alone is not enough, because a tag may have
/// moved.
fn sidecar_image(observed: &Observed, ordinal: u32) -> Option<[Option<&Value>; 2]> {
    let pod = observed.object(Kind::Pod, &names::pod(&observed.subject().name(), ordinal))?;
    Some([
        containers::named(&pod.body["spec"], SIDECAR).get("image"),
        containers::status_of(&pod.body["status"], SIDECAR).get("imageID"),
    ])
}

impl Situation<'_> {
    /// A reachable replica whose sidecar cannot reconfigure.
    pub(crate) fn old_sidecar(&self) -> Option<u32> {
        old_sidecar(self.observed)
    }
}
