//! The vectors of `generated.jsonl`: tables of edge cases, each with the ending that the
//! specification demands. Most are of a service of one replica, which keeps them short.

mod messages;
pub(crate) mod signed;
mod trust;

use byzantine_proof::TlogProof;

use crate::catalogue::received;
use crate::service::{Exchange, Log, membership};
use crate::vector::Vector;

const VERIFIED: &str = "verified";

/// One JSON document a line.
#[derive(Default)]
struct Lines(String);

impl Lines {
    fn add(&mut self, about: &str, expect: &str, vector: Vector) {
        let about = about.chars().take(120).collect();
        let json = Vector { about, ..vector }.to_json();
        assert_eq!(json["expect"], expect, "{}", json["about"]);
        self.0 += &(json.to_string() + "\n");
    }
}

pub(crate) fn text() -> String {
    let mut lines = Lines::default();
    signed::add(&mut lines);
    trust::add(&mut lines);
    messages::add(&mut lines);
    lines.0
}

fn single(before: u64) -> Log {
    Log::new(membership(1, 0, 1), before)
}

/// An answer whose proof was changed by who holds the log.
pub(crate) fn proved(exchange: &Exchange, change: impl FnOnce(&mut TlogProof, &mut Log)) -> Vector {
    let mut log = single(0);
    let mut proof = log.answer(exchange, &[0]);
    change(&mut proof, &mut log);
    received("", &log, exchange, &proof)
}

pub(crate) fn genuine(exchange: &Exchange) -> Vector {
    proved(exchange, |_, _| ())
}

fn swapped(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "no {from:?} in {text}");
    text.replacen(from, to, 1)
}

/// The text with one of its first `count` lines out of form, in every way; and which way.
pub(crate) fn misshapen(text: &str, count: usize) -> Vec<(String, String)> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let shapes = ["", "$\n$\n", "$ \n", " $\n", "$\r\n"];
    let cases = (0..count).flat_map(|place| shapes.map(|shape| (place, shape)));
    let case = |(place, shape): (usize, &str)| {
        let line = shape.replace('$', lines[place].trim_end());
        let text = [&lines[..place], &[&line], &lines[place + 1..]].concat();
        (format!("line {place} as {shape:?}"), text.concat())
    };
    cases.map(case).collect()
}
