//! Decides whether a rollout is caused only by a new operator release, and so must wait for its
//! turn.
//!
//! A service joins and leaves the upgrade queue here. `runtime::upgrade_queue` decides whose turn
//! it is.

use serde_json::json;

use super::restart;
use crate::crd::Status;
use crate::crd::upgrade::{UpgradeStage, UpgradeStatus};
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::render::AppVersion;
use crate::shared::digest;
use crate::situation::Desired;
use crate::situation::upgrade::current;

/// The service's place in the queue, before this reconcile replaces anything.
pub(super) fn status(
    observed: &Observed,
    revisions: &Revisions,
    desired: &Desired,
    replicas: u32,
) -> UpgradeStatus {
    let current = current(observed);
    let before = observed.status();
    let old = before.upgrade.clone().unwrap_or_default();
    let is_same_release = old.release == current.release;
    let differs = |ordinal| {
        let assigned = revisions.assigned(ordinal);
        assigned.is_some_and(|it| it.digest != desired.digest(ordinal))
    };
    let is_pending = (0..replicas).any(differs) || observed.has_earlier_relay();
    let restarts = (0..replicas).any(|ordinal| restart::is_requested(observed, ordinal));
    let inputs = inputs(observed, desired, replicas);
    if restarts {
        return current;
    }
    if is_same_release {
        let stays = old.inputs == inputs && (is_pending || !old.stage.is_waiting());
        return if stays { old } else { current };
    }
    if !is_pending || before.observed_generation != observed.service.metadata.generation {
        return current;
    }
    let (stage, started) = match old.stage {
        // The new release may be the fix, and half a rollout should be finished.
        UpgradeStage::Running | UpgradeStage::Failed => (UpgradeStage::Running, Some(observed.now)),
        UpgradeStage::Current if !is_at_rest(&before) => return current,
        _ => (UpgradeStage::Waiting, None),
    };
    UpgradeStatus {
        stage,
        inputs,
        started,
        ..current
    }
}

/// A digest of the user's inputs. Under one operator release, it changes only when the user edits
/// the spec or an object that the spec refers to.
fn inputs(observed: &Observed, desired: &Desired, replicas: u32) -> String {
    let service = &observed.service;
    let revisions: Vec<_> = (0..replicas).map(|it| desired.digest(it)).collect();
    let app = AppVersion::common(&service.spec.app).digest();
    let (generation, held_back) = (service.metadata.generation, desired.held_back.app);
    digest::short(&json!([generation, revisions, app, held_back]))
}

/// Whether the service has served, and no change of the user's is under way.
fn is_at_rest(status: &Status) -> bool {
    let mut conditions = status.conditions.iter();
    !status.app.revision.is_empty()
        && status.replacing.is_none()
        && !status.is_switching()
        && !conditions.any(|it| it.type_ == "Progressing" && it.status == "True")
}
