//! An auditor judges a certified log again, and names the first leaf that no correct replica writes.

use byzantine_consensus::{
    Found, Judge, Judgement, LedgerState, Misjudgement, Remembered, Sequence, Settled,
    SettledAnswer, Stopped,
};
use byzantine_proof::ResponseLeaf;

use crate::following::history;
use crate::group::Group;
use crate::group::app::leaf;
use crate::group::forge::digest;

/// How an auditor names the leaves of the first three sequences of `history`.
const KINDS: [&str; 3] = [
    "a call to the app",
    "a 422 (key reused)",
    "a 408 (key expired)",
];

fn log(group: &Group) -> Vec<Settled> {
    group.nodes[0].host.ledger.sequences.clone()
}

fn new_judge(group: &Group) -> Judge {
    let start = LedgerState::default();
    Judge::new(group.config.clone(), group.members(0), &start)
}

/// Judges a log from its start, so there is nothing earlier to look up.
fn audit(group: &Group, log: &[Settled]) -> Result<Vec<Judgement>, Misjudgement> {
    let (mut judge, mut judgements) = (new_judge(group), Vec::new());
    for settled in log {
        let execution = judge.judge(settled, &mut |_, _| Ok(Found::default()))?;
        judgements.extend(execution.items.iter().map(|it| it.judgement));
    }
    Ok(judgements)
}

/// The objection to a log whose first sequence was edited.
fn objection(group: &Group, edit: impl FnOnce(&mut Settled)) -> Misjudgement {
    let mut log = log(group);
    edit(&mut log[0]);
    audit(group, &log).unwrap_err()
}

fn edit_leaf(settled: &mut SettledAnswer, edit: fn(&mut ResponseLeaf)) {
    let mut edited = leaf(&settled.answer);
    edit(&mut edited);
    settled.answer.leaf = edited.to_text().into();
}

const fn wrong_leaf(
    index: u32,
    about: &SettledAnswer,
    certified: &'static str,
    expected: &'static str,
) -> Misjudgement {
    Misjudgement::Leaf {
        index,
        request: Some(about.request_id),
        certified,
        expected,
    }
}

#[test]
fn a_correct_log_with_each_kind_of_leaf_is_accepted() {
    let group = history();
    let expected = vec![
        Judgement::Call(1),
        Judgement::Reused(Sequence(1), 0),
        Judgement::Late,
        Judgement::Call(2),
        Judgement::Call(3),
    ];
    assert_eq!(audit(&group, &log(&group)), Ok(expected));
}

#[test]
fn a_leaf_of_the_wrong_kind_is_named_with_both_kinds() {
    let group = history();
    for (right, wrong) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
        let mut log = log(&group);
        log[right].answers[0].answer = log[wrong].answers[0].answer.clone();
        let named = wrong_leaf(0, &log[right].answers[0], KINDS[wrong], KINDS[right]);
        assert_eq!(audit(&group, &log), Err(named));
    }
}

#[test]
fn a_leaf_with_another_key_place_or_time_is_named() {
    let edits: [fn(&mut SettledAnswer); 5] = [
        |it| it.key_hash = digest(1),
        |it| it.until.0 += 1,
        |it| edit_leaf(it, |leaf| leaf.sequence += 1),
        |it| edit_leaf(it, |leaf| leaf.index += 1),
        |it| edit_leaf(it, |leaf| leaf.time_ms += 1),
    ];
    let group = history();
    let certified = "a leaf with another key, place or time";
    let named = wrong_leaf(0, &log(&group)[0].answers[0], certified, KINDS[0]);
    for (number, edit) in edits.into_iter().enumerate() {
        let found = objection(&group, |it| edit(&mut it.answers[0]));
        assert_eq!(found, named, "edit {number}");
    }
}

#[test]
fn a_leaf_that_is_missing_added_or_for_another_request_is_named() {
    let group = history();
    let [own, other] = [0, 3].map(|place| log(&group)[place].answers[0].clone());
    assert_eq!(
        objection(&group, |it| it.answers.clear()),
        wrong_leaf(0, &own, "no response", KINDS[0])
    );
    assert_eq!(
        objection(&group, |it| it.answers.push(other.clone())),
        wrong_leaf(1, &other, KINDS[0], "no response")
    );
    assert_eq!(
        objection(&group, |it| it.answers[0] = other.clone()),
        wrong_leaf(0, &other, KINDS[0], "none at this place")
    );
}

#[test]
fn a_sequence_whose_parts_do_not_belong_together_is_refused() {
    let group = history();
    let second = log(&group).swap_remove(1);
    assert_eq!(
        objection(&group, |it| it.requests.clear()),
        Misjudgement::Incomplete
    );
    assert_eq!(
        objection(&group, |it| it.sequence = second.sequence),
        Misjudgement::InvalidBatch
    );
    assert_eq!(
        objection(&group, |it| it.batch_leaf = second.batch_leaf),
        Misjudgement::BatchLeaf
    );
}

#[test]
fn a_call_under_a_key_that_the_earlier_log_remembers_is_named() {
    let group = history();
    let log = log(&group);
    let [called, other] = [0, 3].map(|place| &log[place].answers[0]);
    let earlier = Remembered {
        id: other.request_id,
        sequence: Sequence(0),
        index: 0,
        until: called.until,
    };
    let judged = new_judge(&group).judge(&log[0], &mut |key, _| {
        Ok(Found {
            call: (*key == called.key_hash).then_some(earlier),
            refusal: None,
        })
    });
    assert_eq!(
        judged.err(),
        Some(wrong_leaf(0, called, KINDS[0], KINDS[1]))
    );
}

#[test]
fn a_lookup_that_fails_is_not_taken_for_an_unused_key() {
    let group = history();
    let judged = new_judge(&group).judge(&log(&group)[0], &mut |_, _| Err(Stopped));
    assert_eq!(judged.err(), Some(Misjudgement::Lookup));
}

#[test]
fn after_a_reconfiguration_the_new_settings_decide() {
    let group = history();
    let (mut judge, mut config) = (new_judge(&group), group.config.clone());
    config.key_retention *= 2;
    judge.reconfigure(config, group.members(0));
    let judged = judge.judge(&log(&group)[0], &mut |_, _| Ok(Found::default()));
    assert!(matches!(judged, Err(Misjudgement::Leaf { index: 0, .. })));
}
