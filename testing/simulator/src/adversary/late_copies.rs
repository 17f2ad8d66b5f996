//! A gateway that wants a certified 408 for a request that ran.

use std::collections::BTreeSet;

use byzantine_consensus::{Request, key_end};

use super::simple::{adds, to_all};
use super::{Attack, Scene};

/// Orders an altered copy of each request whose key has expired, once in each configuration.
pub(super) fn late_copies() -> impl Attack {
    let mut sent = BTreeSet::new();
    adds(300, move |scene| {
        let heard = scene.heard.requests().filter_map(|it| Request::decode(it));
        let copies = heard.filter_map(|it| Some(copy(it, scene)?.encode()));
        let new: Vec<_> = copies
            .filter(|it| sent.insert(it.clone()))
            .take(4)
            .collect();
        (!new.is_empty()).then(|| to_all([scene.requests(new)]))
    })
}

/// The bank knows no query. So a copy changes nothing if it runs, as it can if this clock is ahead.
fn copy(mut request: Request, scene: &Scene<'_>) -> Option<Request> {
    let is_due = key_end(&request.key)? < scene.clock && !request.target.contains('?');
    is_due.then(|| {
        request.target = format!("{}?{}", request.target, scene.configuration.number());
        request
    })
}
