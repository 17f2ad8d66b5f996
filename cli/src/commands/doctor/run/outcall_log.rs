//! Records the outcalls of all instances.
//!
//! Each outcall gets a 504, as it does without a relay, so nothing reaches an upstream.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use byzantine_executor::SoloOutcall;
use byzantine_relay::OutcallRequest;

use crate::local::exchange::Exchange;

/// The outcalls so far, in order and without repetitions. Clones share one list.
#[derive(Clone, Default)]
pub(crate) struct OutcallLog(Arc<Mutex<Vec<Outcall>>>);

/// An outcall to `upstream`, with the request that it accompanied.
#[derive(Clone, PartialEq)]
pub(crate) struct Outcall {
    pub(crate) exchange: Exchange,
    pub(crate) upstream: String,
    pub(crate) moment: Moment,
}

/// When the app made an outcall.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    /// Before the first request.
    AtStart,
    InRead,
    /// `overlaps` is true if another outcall was under way.
    InWrite {
        overlaps: bool,
    },
    AfterResponse,
}

impl OutcallLog {
    /// Records outcalls that the app made before the `first` request.
    pub(crate) fn at_start(&self, first: &Exchange, outcalls: &[SoloOutcall]) {
        self.add(first, Moment::AtStart, outcalls);
    }

    /// Records outcalls between the response to `exchange` and the next request.
    pub(crate) fn after(&self, exchange: &Exchange, outcalls: &[SoloOutcall]) {
        self.add(exchange, Moment::AfterResponse, outcalls);
    }

    /// Records the outcalls during a request, and returns those on which replicas must agree.
    pub(crate) fn during(
        &self,
        exchange: &Exchange,
        outcalls: Vec<SoloOutcall>,
    ) -> Vec<OutcallRequest> {
        let (voted, others): (Vec<_>, _) = outcalls.into_iter().partition(|it| it.is_in_write);
        if exchange.is_read() {
            self.add(exchange, Moment::InRead, &others);
        } else {
            self.after(exchange, &others);
        }
        for outcall in &voted {
            let overlaps = outcall.overlaps;
            self.add(exchange, Moment::InWrite { overlaps }, [outcall]);
        }
        voted.into_iter().map(|it| it.request).collect()
    }

    pub(crate) fn all(&self) -> Vec<Outcall> {
        self.lock().clone()
    }

    fn add<'a>(
        &self,
        exchange: &Exchange,
        moment: Moment,
        outcalls: impl IntoIterator<Item = &'a SoloOutcall>,
    ) {
        let mut known = self.lock();
        for outcall in outcalls {
            let new = Outcall {
                exchange: exchange.clone(),
                upstream: outcall.request.upstream.clone(),
                moment,
            };
            if !known.contains(&new) {
                known.push(new);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Outcall>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
