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
