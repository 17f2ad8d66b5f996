//! What only the sidecars, revisions and objects of earlier releases need.

use std::borrow::Cow;
use std::collections::BTreeSet;

use byzantine_proof::HttpSettings;
use byzantine_resource::{Application, Http, Problem, Spec};
use kube::ResourceExt as _;

use super::objects::delete;
use crate::action::Action;
use crate::crd::ByzantineService;
use crate::observe::facts::is_old;
use crate::observe::observed::Observed;
use crate::observe::record::Record;
use crate::observe::revisions::Revisions;
use crate::render::AppVersion;
use crate::report;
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
    if spec.app.agreed_timing.is_none() {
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
    spec.app.env = spec.app.environment(|env| {
        tried.app.env = env.to_vec();
        let running = assigned.iter();
        let running = running.filter(|(it, app)| AppVersion::wanted(&tried, *it).env == app.env);
        running.count() + recorded.iter().filter(|it| it.is_wanted(&tried)).count()
    });
}

/// Keeps the spelling of `stopGrace` and the order of `writablePaths` from `rendered` if the spec
/// means the same, so that the revision does not change. The annotations of earlier releases
/// allowed spellings that the fields do not.
pub(super) fn keep_spelling(service: &mut Cow<'_, ByzantineService>, rendered: &Application) {
    let mut kept = service.spec.app.clone();
    let grace = |it: &Application| it.state.stop_grace.as_ref()?.duration();
    if grace(&kept) == grace(rendered) {
        kept.state.stop_grace.clone_from(&rendered.state.stop_grace);
    }
    if BTreeSet::from_iter(&kept.writable_paths) == BTreeSet::from_iter(&rendered.writable_paths) {
        kept.writable_paths.clone_from(&rendered.writable_paths);
    }
    if kept != service.spec.app {
        service.to_mut().spec.0.app = kept;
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

/// Puts the spec's earlier forms into effect, and returns the edit that replaces each.
pub(super) fn take_earlier_forms(observed: &mut Cow<'_, Observed>) -> Vec<Problem> {
    let mut app = observed.service.spec.app.clone();
    let forms = app.take_earlier_forms(&mut observed.service.annotations().clone());
    if !forms.is_empty() {
        observed.to_mut().service.spec.0.app = app;
    }
    forms
}

/// Whether sidecars are too old to link with those of this release. Once f+1 have reported that, it
/// holds while too few report, and until all pods have the same image.
pub(super) fn has_old_sidecars(observed: &Observed) -> bool {
    let had = report::had_old_sidecars(&observed.status());
    let is_mixed = || {
        let (revisions, pods) = (Revisions::of(observed), observed.pods());
        let running = pods
            .iter()
            .filter_map(|(ordinal, pod)| revisions.named(*ordinal, &pod.revision));
        let images = running.map(|it| it.revision.sidecar_image().as_str());
        images.collect::<BTreeSet<_>>().len() > 1
    };
    observed.facts().has_old_sidecars().unwrap_or(had) || had && is_mixed()
}

/// Keeps the operator's image from old sidecars, and returns whether there are any.
pub(super) fn hold_old_sidecars(observed: &mut Cow<'_, Observed>) -> bool {
    let spec = &observed.service.spec;
    let are_old = spec.replica_count() > 1 && has_old_sidecars(observed);
    if are_old && spec.sidecar.image.is_none() && !is_default_old(observed) {
        let revisions = Revisions::of(observed);
        let images = (0..spec.replica_count()).filter_map(|ordinal| {
            let image = revisions
                .assigned(ordinal)?
                .revision
                .sidecar_image()
                .as_str()?;
            let is_upgraded = observed
                .reports
                .get(&ordinal)
                .is_some_and(|it| it.held.is_some());
            (image != observed.settings.sidecar_image).then(|| (is_upgraded, image.to_owned()))
        });
        // A rollout to 0.4.0 that has begun goes on.
        let image = images.max().map(|(_, image)| image);
        observed.to_mut().service.spec.0.sidecar.image = image;
    }
    are_old
}

/// Whether an old sidecar runs the operator's image, which the chart can set to any release.
fn is_default_old(observed: &Observed) -> bool {
    let revisions = Revisions::of(observed);
    observed.pods().iter().any(|(ordinal, pod)| {
        let running = revisions.named(*ordinal, &pod.revision);
        observed.reports.get(ordinal).is_some_and(is_old)
            && running
                .is_some_and(|it| *it.revision.sidecar_image() == observed.settings.sidecar_image)
    })
}
