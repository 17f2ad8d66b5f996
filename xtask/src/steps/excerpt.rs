//! The part of a failed step's output that is repeated at the end of a run.
//!
//! Some CI services keep only the end of the output, and a step may fail long before it.

const PANIC: &str = "panicked at ";
const PANICS: usize = 3;
const LINES_OF_A_PANIC: usize = 20;
const LAST_LINES: usize = 15;

/// The first panics with their messages, and the last lines.
pub(super) fn of(output: &str) -> Vec<String> {
    let lines: Vec<_> = output.lines().collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST_LINES));
    let starts = (0..earlier.len()).filter(|&at| earlier[at].contains(PANIC));
    let panics = starts.take(PANICS).flat_map(|at| {
        let message = earlier[at + 1..].iter().take(LINES_OF_A_PANIC);
        let message = message.take_while(|it| !it.contains(PANIC) && !it.contains("backtrace"));
        earlier[at..=at].iter().chain(message)
    });
    panics.chain(last).map(|it| format!("{it:.400}")).collect()
}
