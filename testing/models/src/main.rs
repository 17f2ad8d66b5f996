//! Small models of the rules of `docs/protocol.md`, searched to the end.
//!
//! The rules as they are must keep their promises. Without any one clause they must break one,
//! which shows that the clause is needed and that the model can fail.

mod adoptions;
mod beginning;
mod disputes;
mod ending;
mod horizon;
mod marks;
mod point_votes;
mod points;
mod reasons;
mod restarts;
mod search;
mod skip_votes;
mod skips;
mod survivors;

use std::env::args;
use std::process::ExitCode;

use search::{Model, search};

/// The small and the large searches of a model.
type Searches = [fn(); 2];

const MODELS: [(&str, Searches); 13] = [
    ("restarts", [restarts::small, restarts::large]),
    ("reasons", [reasons::small, reasons::large]),
    ("disputes", [disputes::small, disputes::large]),
    ("marks", [marks::small, marks::large]),
    ("ending", [ending::small, ending::large]),
    ("beginning", [beginning::small, beginning::large]),
    ("horizon", [horizon::small, horizon::large]),
    ("points", [points::small, points::large]),
    ("point-votes", [point_votes::small, point_votes::large]),
    ("skips", [skips::small, skips::large]),
    ("skip-votes", [skip_votes::small, skip_votes::large]),
    ("adoptions", [adoptions::small, adoptions::large]),
    ("survivors", [survivors::small, survivors::large]),
];

/// Searches the models that the arguments name, or all of them.
fn main() -> ExitCode {
    let (names, known): (Vec<_>, _) = (args().skip(1).collect(), MODELS.map(|it| it.0));
    if let Some(name) = names.iter().find(|it| !known.contains(&it.as_str())) {
        eprintln!(
            "no model is called {name:?}; the names are {}",
            known.join(", ")
        );
        return ExitCode::FAILURE;
    }
    for (name, [small, large]) in MODELS {
        if names.is_empty() || names.iter().any(|it| it == name) {
            small();
            large();
        }
    }
    ExitCode::SUCCESS
}

fn holds(model: &impl Model) {
    assert_eq!(report(model), None);
}

fn breaks(model: &impl Model, promise: &str) {
    assert_eq!(report(model), Some(promise));
}

fn report(model: &impl Model) -> Option<&'static str> {
    let outcome = search(model);
    let verdict = outcome.broken.unwrap_or("holds");
    println!("{model:?}: {verdict} ({} states)", outcome.states);
    if !outcome.schedule.is_empty() {
        println!("    {}", outcome.schedule.join(", "));
    }
    outcome.broken
}
