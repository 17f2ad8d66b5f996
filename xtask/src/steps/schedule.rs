//! Starts each step when the steps that it needs have passed and its lane is free.

use std::path::Path;
use std::time::{Duration, Instant};

use super::outcome::{Outcome, Verdict};
use super::process::Process;
use super::skips::Skips;
use super::step::Step;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const PROGRESS_INTERVAL: Duration = Duration::from_mins(1);

/// Returns the outcomes in the order in which the steps ended. `expand` completes a step's command.
pub(super) fn run(
    steps: &[Step],
    skips: &Skips,
    logs: &Path,
    expand: impl Fn(&str) -> String,
) -> Vec<Outcome> {
    let (mut waiting, mut running, mut ended) = (steps.to_vec(), Vec::new(), Vec::new());
    let (started, mut reported) = (Instant::now(), Instant::now());
    while ended.len() < steps.len() {
        waiting.retain(|step| {
            let verdict = match skips.of_step(step.name).or_else(|| blocked(step, &ended)) {
                Some(verdict) => verdict,
                None if !may_start(step, steps, &running, &ended) => return true,
                None => {
                    let (line, seconds) = (expand(step.line), started.elapsed().as_secs());
                    println!("\n-- {} starts at {seconds} s\n$ {line}", step.name);
                    match Process::start(*step, &line, logs) {
                        Ok(process) => {
                            running.push(process);
                            return false;
                        }
                        Err(error) => Verdict::Failed(format!("cannot be started: {error}")),
                    }
                }
            };
            let outcome = Outcome::not_run(step.name, verdict);
            println!("{outcome}");
            ended.push(outcome);
            false
        });
        std::thread::sleep(POLL_INTERVAL);
        running.retain_mut(|process| {
            let Some(outcome) = process.poll() else {
                return true;
            };
            println!("\n== {}\n{}{outcome}", outcome.name, process.output());
            ended.push(outcome);
            false
        });
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            for process in &running {
                println!("-- {}", process.progress());
            }
        }
    }
    ended
}

/// The verdict on a step that can never start.
fn blocked(step: &Step, ended: &[Outcome]) -> Option<Verdict> {
    let mut needed = ended.iter().filter(|it| step.needs.contains(&it.name));
    let cause = needed.find(|it| it.verdict != Verdict::Passed)?;
    Some(Verdict::Failed(format!("it needs {}", cause.name)))
}

fn may_start(step: &Step, steps: &[Step], running: &[Process], ended: &[Outcome]) -> bool {
    let has_ended = |name: &&str| ended.iter().any(|it| it.name == *name);
    let is_before = |it: &&Step| step.after.contains(&it.name) || step.needs.contains(&it.name);
    steps.iter().filter(is_before).all(|it| has_ended(&it.name))
        && running.iter().all(|it| it.lane() != step.lane)
}

#[cfg(test)]
mod tests {
    use super::super::outcome::summary;
    use super::super::step::{Lane, step};
    use super::*;
    use crate::scratch::Scratch;

    /// Runs the steps in a new directory.
    fn outcomes(steps: &[Step], skips: &Skips) -> Vec<Outcome> {
        let scratch = Scratch::new(steps[0].name).unwrap();
        let inside = |line: &str| format!("cd '{}' || exit; {line}", scratch.path().display());
        run(steps, skips, scratch.path(), inside)
    }

    fn failed(steps: &[Step], skips: &Skips) -> Vec<&'static str> {
        let outcomes = outcomes(steps, skips).into_iter();
        let failed = outcomes.filter(Outcome::fails_the_run);
        let mut names: Vec<_> = failed.map(|it| it.name).collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn a_failure_stops_only_the_steps_that_need_it() {
        let steps = [
            step("broken", 1, "false").lane(Lane::Side),
            step("dependent", 1, "true").needs(&["broken"]),
            step("independent", 1, "true"),
        ];
        assert_eq!(failed(&steps, &Skips::default()), ["broken", "dependent"]);
    }

    #[test]
    fn a_step_follows_another_even_if_that_fails_or_is_not_selected() {
        let steps = [
            step("follows", 1, "[ -e a ]")
                .lane(Lane::Side)
                .after(&["slow", "not-selected"]),
            step("slow", 1, "sleep 0.5; touch a; false"),
        ];
        assert_eq!(failed(&steps, &Skips::default()), ["slow"]);
    }

    #[test]
    fn lanes_overlap_and_steps_wait_for_their_lane_and_their_needs() {
        let steps = [
            step(
                "waits",
                1,
                "until [ -e a ]; do sleep 0.05; done; sleep 0.5; touch b",
            ),
            step("same-lane", 1, "[ -e b ]"),
            step("needs", 1, "[ -e b ]")
                .needs(&["waits"])
                .lane(Lane::Side),
            step("other-lane", 1, "touch a").lane(Lane::Side),
        ];
        assert_eq!(failed(&steps, &Skips::default()), [""; 0]);
    }

    #[test]
    fn the_time_limit_ends_every_process_of_a_step() {
        // The lock is held by an orphan in a session of its own.
        let line = "(setsid flock lock sleep 100 &); sleep 100";
        let hangs = step("hangs", 0, line).limited(Duration::from_secs(3));
        let after = step("after", 1, "[ -e lock ] && flock --wait 20 lock true");
        assert_eq!(failed(&[hangs, after], &Skips::default()), ["hangs"]);
    }

    #[test]
    fn an_unlisted_skip_and_an_empty_test_run_fail() {
        let steps = [
            step("listed", 1, "false"),
            step("unlisted", 1, "true"),
            step("empty", 1, "echo 'test result: ok. 0 passed;'"),
            step("partly", 1, r"printf 'test result: ok. %s passed;\n' 0 10"),
        ];
        let skips = Skips::new("listed: a reason", "listed,unlisted", []);
        assert_eq!(failed(&steps, &skips), ["empty", "unlisted"]);
    }

    #[test]
    fn the_summary_repeats_why_a_step_failed() {
        let steps = [
            step("explained", 1, "echo 'panicked at here'; seq 1000; false"),
            step("fine", 1, "echo 'panicked at will'"),
        ];
        let summary = summary(&outcomes(&steps, &Skips::default()), Duration::ZERO);
        let cause = "== why explained failed\npanicked at here\n1\n";
        assert!(summary.contains(cause), "{summary}");
        assert!(summary.contains("\n1000\n") && !summary.contains("\n500\n"));
        assert!(!summary.contains("at will"), "{summary}");
    }

    #[test]
    fn a_missed_goal_is_reported_and_fails_nothing() {
        let steps = [step("goal", 1, "echo other; echo 'missed goal: p50' >&2")];
        let outcome = outcomes(&steps, &Skips::default()).remove(0);
        assert_eq!(outcome.verdict, Verdict::Passed);
        assert_eq!(outcome.notes, ["missed goal: p50"]);
    }
}
