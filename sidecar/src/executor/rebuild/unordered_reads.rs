//! Whether the app is in the state that an unordered read asks for.

use std::cmp::Ordering;

use byzantine_consensus::Sequence;

use super::Rebuilder;
use crate::config::StateKind;
use crate::executor::app::app_state::AppState;
use crate::executor::app::caller::Caller;
use crate::executor::app::instance::Instance;

/// Where the app stands, relative to a read.
pub(in crate::executor) enum Readiness {
    /// This instance has executed exactly the calls before the read.
    At(Instance),
    /// It lacks some of them.
    Behind,
    /// It has executed more, or its state is in doubt.
    Unusable,
}

impl Rebuilder {
    /// Rule 51: a read never repairs the app. A `Directory` app passes its restart point first, since
    /// the restart may change what it responds.
    pub(in crate::executor) fn readiness(
        &self,
        app: &Caller,
        sequence: Sequence,
        calls: u64,
    ) -> Readiness {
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
