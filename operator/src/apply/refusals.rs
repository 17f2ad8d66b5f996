//! Writes that the API server refused: when each is retried, and which other writes must wait for
//! it.
//!
//! A quota, a webhook, a missing permission or a storage class can refuse one write indefinitely.
//! The writes that do not depend on it continue.

use std::time::Duration;

use crate::action::Action;
use crate::error::OperatorError;
use crate::shared::object::Kind;

/// The backoff after the first failure. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(5);

/// The longest pause.
const LONGEST_PAUSE: Duration = Duration::from_mins(5);

/// How long to wait after that many failures in a row.
pub fn pause(failures: u32) -> Duration {
    let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
    FIRST_PAUSE.saturating_mul(factor).min(LONGEST_PAUSE)
}

/// A write that was refused.
#[derive(Clone, Debug, PartialEq)]
pub struct Refusal {
    /// The refused action.
    pub action: Action,
    /// The API server's error message.
    pub words: String,
    /// How many times in a row the action was refused.
    pub times: u32,
    /// When to retry, in seconds since 1970.
    pub again: i64,
}

impl Refusal {
    /// Records that `action` failed with `error`. `before` is the action's previous refusal, if
    /// any.
    ///
    /// # Errors
    /// Returns `error` if it is not a refusal, such as a conflict or a network failure.
    pub fn new(
        action: &Action,
        error: OperatorError,
        before: Option<&Self>,
        now: i64,
    ) -> Result<Self, OperatorError> {
        let Some(words) = error.refusal().map(str::to_owned) else {
            return Err(error);
        };
        let times = before.map_or(0, |before| before.times).saturating_add(1);
        let pause = i64::try_from(pause(times).as_secs()).unwrap_or(i64::MAX);
        Ok(Self {
            action: action.clone(),
            words,
            times,
            again: now.saturating_add(pause),
        })
    }
}

/// The writes of one service that are refused.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Refusals(Vec<Refusal>);

impl Refusals {
    /// Adds a refusal.
    pub fn add(&mut self, refusal: Refusal) {
        self.0.push(refusal);
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The refusals, in the order of their actions.
    pub fn all(&self) -> &[Refusal] {
        &self.0
    }

    /// The refusal of an identical action. A changed action has none, and so is tried at once.
    pub fn of(&self, action: &Action) -> Option<&Refusal> {
        self.0.iter().find(|refusal| refusal.action == *action)
    }

    /// Whether `action` must be skipped because it depends on a refused one.
    pub fn stop(&self, action: &Action) -> bool {
        let mut refused = self.0.iter().map(|refusal| &refusal.action);
        refused.any(|refused| rests_on(action, refused))
    }
}

/// Whether `action` depends on `refused`. A pod is deleted only if its successor can be created,
/// and a `StatefulSet` is updated only once its new revision is stored. A missing `StatefulSet` is
/// always created.
fn rests_on(action: &Action, refused: &Action) -> bool {
    let same = replica(action) == replica(refused);
    match (action.kind(), refused.kind()) {
        (Kind::Pod, Kind::ConfigMap) => true,
        (Kind::Pod, Kind::ControllerRevision | Kind::StatefulSet) => same,
        (Kind::Pod, Kind::PersistentVolumeClaim) => same && refused.makes_new(),
        (Kind::StatefulSet, Kind::ControllerRevision) => {
            same && refused.makes_new() && !action.makes_new()
        }
        _ => false,
    }
}

/// The name of the replica's `StatefulSet`, with which the names of its other objects begin.
fn replica(action: &Action) -> &str {
    let name = action.name();
    match action.kind() {
        Kind::StatefulSet => name,
        _ => name.rsplit_once('-').map_or(name, |(replica, _)| replica),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::shared::object::Object;

    fn apply(kind: Kind, name: &str, uid: Option<&str>) -> Action {
        let object = Object::new(kind, name, json!({"metadata": {}}));
        let uid = uid.map(str::to_owned);
        Action::Apply { object, uid }
    }

    fn refusals(refused: Action, times: u32) -> Refusals {
        let (words, again) = (String::new(), 0);
        let mut refusals = Refusals::default();
        refusals.add(Refusal {
            action: refused,
            words,
            times,
            again,
        });
        refusals
    }

    #[test]
    fn a_pod_stays_while_its_successor_cannot_be_made() {
        let (kind, name, uid) = (Kind::Pod, "a-1-0".to_owned(), "x".to_owned());
        let pod = Action::Delete { kind, name, uid };
        let needed = [
            apply(Kind::ConfigMap, "a-byzantine", Some("x")),
            apply(Kind::ControllerRevision, "a-1-0123", Some("x")),
            apply(Kind::StatefulSet, "a-1", Some("x")),
            apply(Kind::PersistentVolumeClaim, "a-1-app", None),
        ];
        assert!(
            needed
                .map(|one| refusals(one, 1).stop(&pod))
                .iter()
                .all(|stopped| *stopped)
        );
        let others = [
            apply(Kind::PersistentVolumeClaim, "a-1-ledger", Some("x")),
            apply(Kind::StatefulSet, "a-2", Some("x")),
            apply(Kind::NetworkPolicy, "a", None),
        ];
        assert!(
            !others
                .map(|one| refusals(one, 1).stop(&pod))
                .contains(&true)
        );
    }

    #[test]
    fn a_missing_stateful_set_is_made_whatever_was_refused() {
        let refused = refusals(apply(Kind::ControllerRevision, "a-1-0123", None), 1);
        assert!(refused.stop(&apply(Kind::StatefulSet, "a-1", Some("x"))));
        assert!(!refused.stop(&apply(Kind::StatefulSet, "a-2", Some("x"))));
        assert!(!refused.stop(&apply(Kind::StatefulSet, "a-1", None)));
    }

    #[test]
    fn pauses_grow_up_to_a_limit() {
        let seconds = [1, 2, 3, 99].map(|failures| pause(failures).as_secs());
        assert_eq!(seconds, [5, 10, 20, 300]);
    }
}
