//! The planner of replays, driven as the sidecar drives it.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod replica;
mod search;

use replica::{Input, Replica, Setup};

#[test]
fn every_case_goes_as_its_line_says() {
    let lines = include_str!("cases.txt").lines();
    let mut wrong = Vec::new();
    for line in lines.filter(|it| !it.is_empty() && !it.starts_with('#')) {
        let columns: Vec<_> = line.split('|').map(str::trim).collect();
        let [terms, log, inputs, expected] = columns[..] else {
            panic!("not four columns: {line}");
        };
        let found = run(terms, log, inputs);
        if found != expected {
            wrong.push(format!("{line}\n  gave {found}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Calls get equal responses once the inputs are used up.
fn run(terms: &str, log: &str, inputs: &str) -> String {
    let setup = Setup {
        is_durable: terms.contains("Durable"),
        is_strict: !terms.contains("report"),
        is_new_version: terms.contains("new"),
        stores: |it| it,
    };
    let mut trace = Vec::new();
    let mut replica = Replica::start(&setup, log, &mut trace);
    for word in inputs.split_whitespace() {
        let input = Input::named(word);
        assert!(replica.inputs().contains(&input), "{word} after {trace:?}");
        replica.take(&setup, input, &mut trace);
    }
    while replica.sending().is_some() {
        replica.take(&setup, Input::Equal, &mut trace);
    }
    let words: Vec<_> = trace.iter().map(ToString::to_string).collect();
    words.join(" ")
}

/// No call fails twice in a row, so none is ever shown to be the cause.
#[test]
fn a_replay_that_keeps_failing_at_other_calls_is_given_up_and_nothing_is_skipped_or_voided() {
    for terms in ["Memory", "Memory report", "Memory new"] {
        let inputs = "ok crash crash ".repeat(12);
        let expected = "1 2 / 1 / ".repeat(12) + "Correction";
        assert_eq!(run(terms, "ww", &inputs), expected, "{terms}");
        let inputs = "ok exits exits ".repeat(12);
        assert_eq!(run(terms, "ww", &inputs), expected, "{terms}");
        let restarted = run(terms, "ww", &(inputs + "restart"));
        assert_eq!(restarted, expected + " / 1 2 serves", "{terms}");
    }
}

#[test]
fn replays_that_get_further_are_not_given_up() {
    let found = run("Memory", &"r".repeat(30), &"crash ".repeat(60));
    assert!(found.ends_with("29:Harmful 30:Harmful serves"), "{found}");
}
