//! Deletes the pods and app volumes of app versions that a replica should no longer run.

use byzantine_proof::{Configuration, INITIAL_VERSION};

use crate::action::Action;
use crate::plan::objects::delete;
use crate::shared::object::Kind;
use crate::situation::Situation;

/// Deletes all pods that run another app version than they should, and the outdated pods of a
/// service that has never started. None of these executes requests, so they need no rollout.
pub(crate) fn stale_pods(situation: &Situation<'_>) -> Vec<Action> {
    let at_once = situation.replaces_all_at_once();
    let stale = situation.pods.iter().filter(|(ordinal, pod)| {
        let is_outdated = at_once && pod.revision != situation.desired.digest(**ordinal);
        !pod.going && (is_outdated || situation.runs_other_version(**ordinal))
    });
    let pods = stale.filter_map(|(ordinal, _)| situation.pod_object(*ordinal));
    pods.map(|it| delete(Kind::Pod, it)).collect()
}

/// Deletes the app volumes of refused versions, and of those before the previous one. A replica that
/// has purged loses that of the previous one too.
pub(crate) fn stale_claims(situation: &Situation<'_>) -> Vec<Action> {
    let app = situation.observed.status().app;
    let Some(current) = &situation.pinned.configuration else {
        return Vec::new();
    };
    let mut actions = Vec::new();
    for ordinal in 0..situation.replicas() {
        let mut kept = vec![current.app()];
        kept.extend(current.switch().map(|it| &*it.version));
        let active = app.switch.as_ref().filter(|it| it.is_active());
        kept.extend(active.map(|it| &*it.version));
        if !has_purged(situation, current, ordinal) {
            let Some(attempt) = &app.switch else { continue };
            kept.push(&attempt.from);
            kept.extend(app.previous_version.as_deref());
        }
        let names = situation.claim_names(ordinal);
        let first = names.app(INITIAL_VERSION);
        let needed = |claim: &str| {
            let mut kept = kept.iter();
            kept.any(|version| names.app(version) == claim)
        };
        let claims = situation.observed.all(Kind::PersistentVolumeClaim);
        let stale = claims.filter(|claim| {
            let suffix = claim.name().strip_prefix(&first);
            suffix.is_some_and(|it| it.is_empty() || it.starts_with(".v"))
                && !needed(claim.name())
                && !claim.is_going()
                && situation.owns_claim(claim, ordinal)
        });
        actions.extend(stale.map(|claim| delete(Kind::PersistentVolumeClaim, claim)));
    }
    actions
}

/// Rule 95: whether the serving version began with a purge, which this replica has carried out.
fn has_purged(situation: &Situation<'_>, current: &Configuration, ordinal: u32) -> bool {
    let observed = situation.observed;
    let own = observed.reports.get(&ordinal);
    let number = own.and_then(|it| Some(it.configuration.as_ref()?.number));
    let purge = observed.held_data(ordinal).and_then(|it| it.purge);
    number == Some(current.number())
        && purge.is_some_and(|it| it.is_done && it.label == current.app())
}
