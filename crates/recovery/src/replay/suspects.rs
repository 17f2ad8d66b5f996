//! Finds the call that ends or hangs the app after its response.
//!
//! The call in flight at such a crash is innocent. So when replays keep ending, the next one pauses
//! after some calls. Each pause that the app survives clears the calls before it.

use std::collections::BTreeSet;
use std::time::Duration;

use super::End;

/// The only pause after a first exit, which is usually an accident.
const GLANCE: Duration = Duration::from_millis(100);

/// The pause while several calls are suspected.
const SEARCH: Duration = Duration::from_secs(1);

/// The pause that confirms a suspicion. A crash that takes longer is blamed on a later call.
const CONFIRM: Duration = Duration::from_secs(3);

/// An exit this soon after a replayed call counts against the replay.
const RECENT: Duration = Duration::from_secs(15);

/// The parts into which one replay divides the suspected calls.
const PARTS: u64 = 8;

/// What the ends of the last instances say about the calls that they responded to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Suspects<I> {
    run: Option<Run<I>>,
    search: Option<Search>,
    guilty: Option<u64>,
}

/// The calls that one instance has responded to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Run<I> {
    instance: I,
    /// The first one since the last pause that it survived.
    first: Option<u64>,
    last: u64,
    has_survived: bool,
    replayed: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Search {
    /// The calls after which the next replay pauses.
    points: BTreeSet<u64>,
    pause: Duration,
    accused: Option<u64>,
    end: End,
}

impl<I: Clone + PartialEq> Suspects<I> {
    pub(super) const fn new() -> Self {
        Self {
            run: None,
            search: None,
            guilty: None,
        }
    }

    /// Records a response. `replayed` is its time, if it was part of a replay.
    pub(super) fn responded(&mut self, instance: &I, call: u64, replayed: Option<Duration>) {
        self.run.take_if(|run| run.instance != *instance);
        let run = self.run.get_or_insert_with(|| Run {
            instance: instance.clone(),
            first: None,
            last: call,
            has_survived: false,
            replayed,
        });
        run.first.get_or_insert(call);
        run.last = call;
        run.replayed = replayed.or(run.replayed);
    }

    /// The instance that responded last.
    pub(super) fn last(&self) -> Option<&I> {
        self.run.as_ref().map(|run| &run.instance)
    }

    /// How long a replay must pause after this call, and what it looks for. Each pause is made once.
    pub(super) fn pause_after(&mut self, call: u64) -> Option<(Duration, End)> {
        let search = self.search.as_mut()?;
        search
            .points
            .remove(&call)
            .then_some((search.pause, search.end))
    }

    /// The instance has survived a pause.
    pub(super) fn survived(&mut self, pause: Duration) {
        if let Some(run) = self.run.as_mut().filter(|_| pause >= SEARCH) {
            (run.first, run.has_survived) = (None, true);
        }
    }

    /// The instance was stopped on purpose.
    pub(super) fn stopped(&mut self) {
        self.run = None;
    }

    /// Another call explains the ends so far.
    pub(super) fn explained(&mut self) {
        self.search = None;
    }

    /// The instance has ended by itself. Plans the pauses of the next replay.
    pub(super) fn ended(&mut self, end: End, now: Duration) {
        let Some(run) = self.run.take() else { return };
        let is_recent = run
            .replayed
            .is_some_and(|at| now.saturating_sub(at) < RECENT);
        let Some(before) = self.search.take().filter(|_| is_recent) else {
            self.search = Some(Search {
                points: BTreeSet::from([run.last]),
                pause: if end == End::Hang { SEARCH } else { GLANCE },
                accused: None,
                end,
            });
            return;
        };
        let accused = run.first.filter(|first| *first == run.last);
        if accused.is_some() && accused == before.accused {
            self.guilty = accused;
            return;
        }
        let (points, pause) = match run.first {
            Some(first) if run.has_survived || first == run.last => {
                let pause = accused.map_or(SEARCH, |_| CONFIRM);
                (spread(first.saturating_sub(1), run.last), pause)
            }
            Some(_) => (receding(run.last), SEARCH),
            // It survived the last pause, which was therefore too short.
            None => (receding(run.last), CONFIRM),
        };
        self.search = Some(Search {
            points,
            pause: pause.max(before.pause),
            accused,
            end,
        });
    }

    /// Whether this call was found guilty. It is reported once.
    pub(super) fn convicts(&mut self, call: u64) -> bool {
        self.guilty.take_if(|guilty| *guilty == call).is_some()
    }
}

/// Evenly spaced calls, with both ends.
fn spread(cleared: u64, last: u64) -> BTreeSet<u64> {
    let width = last.saturating_sub(cleared);
    (0..=PARTS)
        .map(|part| last - width * part / PARTS)
        .collect()
}

/// The last call, and earlier ones at growing distances.
fn receding(last: u64) -> BTreeSet<u64> {
    let distances = std::iter::successors(Some(1_u64), |it| it.checked_mul(4));
    let earlier = distances.map_while(|distance| last.checked_sub(distance));
    earlier.chain([last]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALL_TIME: Duration = Duration::from_millis(1);

    /// Replays to an app that exits `delay` after `poison`. Returns the verdict, and the starts.
    fn search(calls: u64, poison: u64, delay: Duration) -> (u64, u64) {
        let (mut suspects, mut now) = (Suspects::new(), Duration::ZERO);
        for start in 1..100 {
            let (instance, mut exit) = (start, None);
            for call in 1..=calls {
                if suspects.convicts(call) {
                    return (call, start);
                }
                suspects.responded(&instance, call, Some(now));
                exit = exit.or((call == poison).then(|| now + delay));
                let pause = suspects.pause_after(call).map(|(pause, _)| pause);
                now += CALL_TIME + pause.unwrap_or_default();
                if exit.is_some_and(|exit| exit <= now) {
                    break;
                }
                if let Some(pause) = pause {
                    suspects.survived(pause);
                }
            }
            now = now.max(exit.unwrap());
            suspects.ended(End::Exit, now);
        }
        panic!("no verdict on call {poison} of {calls}, with a delay of {delay:?}");
    }

    #[test]
    fn an_immediate_crash_is_traced_in_four_replays() {
        assert_eq!(search(1000, 600, Duration::ZERO), (600, 5));
    }

    #[test]
    fn a_delayed_crash_is_never_blamed_on_another_call() {
        for seed in 0..500 {
            let mut random = fastrand::Rng::with_seed(seed);
            let calls = random.u64(1..5000);
            let poison = random.u64(1..=calls);
            let delay = Duration::from_millis(random.u64(..2900));
            let (guilty, starts) = search(calls, poison, delay);
            assert_eq!(guilty, poison, "seed {seed}");
            assert!(starts <= 20, "seed {seed}: {starts} starts");
        }
    }

    #[test]
    fn exits_long_after_a_replay_accuse_nobody() {
        let (mut suspects, mut now) = (Suspects::new(), Duration::ZERO);
        for start in 0..10 {
            assert!(!suspects.convicts(1));
            suspects.responded(&start, 1, Some(now));
            now += RECENT;
            suspects.ended(End::Exit, now);
            assert_eq!(suspects.pause_after(1), Some((GLANCE, End::Exit)));
        }
    }
}
