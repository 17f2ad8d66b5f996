//! Replaces the headless peer Services of earlier releases, since `clusterIP` is immutable.
//!
//! Established links do not depend on a Service. Only one is missing at a time, so a cluster that
//! refuses the new ones costs one replica its name at most.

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

/// Drops the updates of headless peer Services, and deletes the first one. The next plan creates it
/// again.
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

/// A version from before `ConfigMap`s were copied has no recorded content. What they hold when its
/// first replica gets copies becomes its content, so that is a rollout and no switch.
pub(super) fn with_copies<'a>(
    version: &AppVersion,
    same_label: impl Iterator<Item = &'a AppVersion>,
    wanted: &'a AppVersion,
) -> AppVersion {
    let all = same_label.chain([wanted]).map(|it| &it.copies);
    all.fold(version.clone(), AppVersion::copying)
}

/// Gives the app the variable that `agreedTiming` stands for, as its revisions have it. A resource
/// that was created again on retained volumes has none, and only the digests of its record.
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

/// An annotation could spell `stopGrace` in ways that the field cannot, and list `writablePaths` in
/// another order. A field that means the same as what was `rendered` is rendered like it.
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

/// Whether a sidecar cannot reconfigure. Its word does not count if f+1 with its image can.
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

/// The name of a sidecar's image and what it was resolved to: a tag may have moved.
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
