//! Decides whether the app is in the state at which an unordered read must be executed.

use std::cmp::Ordering;

use byzantine_base::config::StateKind;
use byzantine_consensus::Sequence;

use super::Lifecycle;
use crate::app::app_state::AppState;
use crate::app::caller::Caller;
use crate::app::instance::Instance;

/// How the app's state compares with the state that an unordered read needs.
pub(crate) enum Readiness {
    /// This instance has executed exactly the calls before the read.
    At(Instance),
    /// The app has not yet executed all calls before the read.
    Behind,
    /// The app has executed later calls, or its state is in doubt.
    Unusable,
}

impl Lifecycle {
    /// Rule 51: compares the app's state with the state after `calls` calls, and never rebuilds the
    /// app. A `Directory` app must first pass a restart point that is due, because the restart may
    /// change its responses.
    pub(crate) fn readiness(&self, app: &Caller, sequence: Sequence, calls: u64) -> Readiness {
        let AppState::Current { instance, applied } = &self.tracker.state else {
            return Readiness::Unusable;
        };
        if app.has_late_call()
            || self.tracker.replayer.has_unconfirmed()
            || app.instances().recent().as_ref() != Some(instance)
        {
            return Readiness::Unusable;
        }
        match applied.cmp(&calls) {
            _ if app.kind() == StateKind::None => Readiness::At(instance.clone()),
            Ordering::Equal
                if self
                    .strategy
                    .points()
                    .is_none_or(|it| it.covers(sequence, calls)) =>
            {
                Readiness::At(instance.clone())
            }
            Ordering::Less => Readiness::Behind,
            _ => Readiness::Unusable,
        }
    }
}
