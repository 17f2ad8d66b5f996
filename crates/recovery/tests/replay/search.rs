//! Every order of a few faults, over every short log. `BYZANTINE_FULL` adds one fault.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use crate::replica::{Act, Input, Replica, Setup};

const fn strict(is_durable: bool) -> Setup {
    Setup {
        is_durable,
        is_strict: true,
        is_new_version: false,
        stores: |it| it,
    }
}

/// The logs of this length that have, or may get, an acknowledged write. Pending calls come last.
fn logs(length: usize) -> Vec<String> {
    let mut logs = vec![String::new()];
    for _ in 0..length {
        let longer = logs.iter().flat_map(|log| {
            let is_pending = log.ends_with(['p', 'q']);
            let letters = if is_pending { "pq" } else { "wrx-?pq" };
            letters.chars().map(move |it| format!("{log}{it}"))
        });
        logs = longer.collect();
    }
    logs.retain(|it| it.contains(['w', 'p']));
    logs
}

#[derive(Default)]
struct Search {
    states: usize,
    /// The kinds of decisions that were met.
    met: BTreeSet<String>,
}

impl Search {
    /// Tries all inputs with at most this many faults. Equal responses and certification are none,
    /// and the app may repeat a fault on the same call without limit. The error is the shortest way
    /// to a replica that serves without an acknowledged write.
    fn explore(&mut self, setup: &Setup, log: &str, limit: usize) -> Result<(), String> {
        let (mut seen, mut trace) = (HashSet::new(), Vec::new());
        let start = Replica::start(setup, log, &mut trace);
        let mut open = VecDeque::from([(start, Vec::new(), Vec::new())]);
        while let Some((replica, faults, way)) = open.pop_front() {
            self.states += 1;
            if let Some(call) = replica.missing_write() {
                return Err(format!("{log} serves without call {call} after {way:?}"));
            }
            for input in replica.inputs() {
                let Some(faults) = with_fault(&faults, &replica, input, limit) else {
                    continue;
                };
                let (mut next, mut hasher) = (replica.clone(), DefaultHasher::new());
                trace.clear();
                next.take(setup, input, &mut trace);
                (&next, &faults).hash(&mut hasher);
                if seen.insert(hasher.finish()) {
                    self.met.extend(trace.iter().filter_map(decision));
                    open.push_back((next, faults, [&way[..], &[input]].concat()));
                }
            }
        }
        Ok(())
    }

    fn run(&mut self, setup: &Setup) -> Result<(), String> {
        let is_full = std::env::var_os("BYZANTINE_FULL").is_some();
        let faults = if is_full { [4, 3, 2] } else { [3, 2, 1] };
        for (length, faults) in (1..).zip(faults) {
            for log in logs(length) {
                self.explore(setup, &log, faults)?;
            }
        }
        // Two faults reach decisions here that no shorter log has.
        let mut deeper = ["ppq", "xrw", "?wr"].into_iter();
        deeper.try_for_each(|log| self.explore(setup, log, 2))
    }
}

/// A fault, with the call on which the app shows it.
type Fault = (Input, Option<u64>);

fn with_fault(faults: &[Fault], at: &Replica, input: Input, limit: usize) -> Option<Vec<Fault>> {
    let fault = (input, at.sending().filter(|_| input != Input::Restart));
    let is_free = matches!(input, Input::Equal | Input::Acknowledged | Input::Lost);
    if is_free || (fault.1.is_some() && faults.contains(&fault)) {
        return Some(faults.to_vec());
    }
    (faults.len() < limit).then(|| {
        let mut more = [faults, &[fault]].concat();
        more.sort_unstable();
        more
    })
}

fn decision(act: &Act) -> Option<String> {
    let text = match act {
        Act::Skips(_, reason) => format!("{reason:?}"),
        Act::Stops(remedy) => format!("{remedy:?}"),
        _ => return None,
    };
    text.split('(').next().map(str::to_owned)
}

fn never_loses_a_write(is_durable: bool, decisions: &[&str]) {
    let mut search = Search::default();
    search.run(&strict(is_durable)).unwrap();
    println!("{} states", search.states);
    assert_eq!(Vec::from_iter(search.met), decisions);
}

#[test]
fn a_strict_replica_of_a_replayed_app_never_serves_without_an_acknowledged_write() {
    let met = [
        "Agreed",
        "Correction",
        "Failed",
        "Harmful",
        "Repair",
        "Retry",
        "Trial",
        "Void",
    ];
    never_loses_a_write(false, &met);
}

#[test]
fn a_strict_replica_of_a_durable_app_never_serves_without_an_acknowledged_write() {
    let met = [
        "Agreed",
        "Correction",
        "Failed",
        "Harmful",
        "Repair",
        "Trial",
        "Void",
    ];
    never_loses_a_write(true, &met);
}

#[test]
fn the_search_finds_planted_faults() {
    let lenient = Setup {
        is_strict: false,
        ..strict(false)
    };
    let found = Search::default().run(&lenient).unwrap_err();
    assert_eq!(found, "w serves without call 1 after [Hang]");

    let forgetful = Setup {
        stores: |mut it| {
            it.unconfirmed.clear();
            it
        },
        ..strict(false)
    };
    let found = Search::default().run(&forgetful).unwrap_err();
    assert_eq!(
        found,
        "p serves without call 1 after [Hang, Resume, Acknowledged]"
    );
}
