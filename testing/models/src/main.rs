//! Small models of the rules of `docs/protocol.md`, searched to the end.
//!
//! The rules as they are must keep their promises. Without any one clause they must break one,
//! which shows that the clause is needed and that the model can fail.

mod disputes;
mod reasons;
mod restarts;
mod search;

use search::{Model, search};

fn main() {
    restarts::small();
    reasons::small();
    disputes::small();
    restarts::large();
    reasons::large();
    disputes::large();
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
