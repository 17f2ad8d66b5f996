//! What the replicas' reports show of an app's connections and writes.

use std::collections::BTreeSet;

use byzantine_switch::witnessed;

/// Each letter of a report is something that its replica has seen.
fn shown(reports: &[&str], faults: usize) -> String {
    let sets = reports.iter().map(|it| it.chars().collect::<BTreeSet<_>>());
    witnessed(sets, faults).into_iter().collect()
}

#[test]
fn the_word_of_f_replicas_shows_nothing() {
    assert_eq!(shown(&["abc", "", "", ""], 1), "");
    assert_eq!(shown(&["a", "a", "", "", "", "", ""], 2), "");
    assert_eq!(shown(&["a"], 0), "a");
}

#[test]
fn a_faulty_replica_adds_nothing_to_what_the_others_agree_on() {
    assert_eq!(shown(&["xyz", "ab", "ab", "b"], 1), "ba");
}

#[test]
fn replicas_that_have_reached_different_addresses_all_count() {
    assert_eq!(shown(&["a", "b", "", ""], 1), "ab");
}
