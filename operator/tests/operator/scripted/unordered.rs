//! The warning about unordered paths of an app with provided determinism.

use byzantine_operator::plan::plan;
use byzantine_operator::report::notes;
use byzantine_resource::Determinism;

use super::story::Story;

const KIND: &str = "ReplaysIsolated";

#[test]
fn a_condition_and_one_event_warn_for_as_long_as_both_are_set() {
    let mut observed = Story::new(1).observe(false);
    let mut after = |determinism, paths: &[&str]| {
        let (old, spec) = (observed.status(), &mut observed.service.spec.0);
        spec.app.determinism = Some(determinism);
        spec.http.unordered_paths = paths.iter().map(|it| (*it).to_owned()).collect();
        let new = plan(&observed).statement.unwrap().status;
        let events = notes(&old, &new).into_iter();
        let events = events.filter(|it| it.warning && it.reason == "UnorderedPaths");
        let seen = (new.condition(KIND).is_some(), events.count());
        observed.service.status = Some(new);
        seen
    };
    assert_eq!(after(Determinism::Own, &["/events"]), (false, 0));
    assert_eq!(after(Determinism::Provided, &["/events"]), (true, 1));
    assert_eq!(after(Determinism::Provided, &["/events"]), (true, 0));
    assert_eq!(after(Determinism::Provided, &[]), (false, 0));
}
