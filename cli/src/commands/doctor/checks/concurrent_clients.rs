//! Compares the responses to the added requests: errors, a HEAD and concurrent clients.

use crate::commands::doctor::problem::{Kind, Problem};
use crate::commands::doctor::response::Outcome;
use crate::commands::doctor::run::added_requests::{Added, requests};
use crate::commands::doctor::run::settings::Settings;

/// Returns the problems of the first added request that has any, since later ones may follow from
/// it. A request may fail in any way that is equal on both instances and leaves the app running.
pub(crate) fn problems(settings: &Settings, [first, second]: [&[Outcome]; 2]) -> Vec<Problem> {
    let pairs = requests(settings).into_iter().zip(first.iter().zip(second));
    let mut found = pairs.map(|(Added { exchange, probe }, (ours, theirs))| {
        if ours.response().is_none() && ours.label() == theirs.label() && !ours.is_final() {
            return Vec::new();
        }
        let kind = probe.map_or(Kind::ConcurrentClients, |_| Kind::Difference);
        let mut found = settings.comparison.compare(kind, &exchange, [ours, theirs]);
        let what = probe.unwrap_or("from concurrent clients");
        for problem in &mut found {
            problem.remark(&format!("the doctor added this request: {what}"));
        }
        found
    });
    found.find(|it| !it.is_empty()).unwrap_or_default()
}
