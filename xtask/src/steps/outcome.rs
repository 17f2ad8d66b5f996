//! How a step ended, and the summary of a run.

use std::fmt;
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) name: &'static str,
    pub(super) verdict: Verdict,
    pub(super) elapsed: Duration,
    /// Excludes pods, and processes that outlived their parent.
    pub(super) processor: Duration,
    /// Lines of its output that the summary repeats.
    pub(super) notes: Vec<String>,
    /// The lines of a failed step's output that are most likely to say why.
    pub(super) excerpt: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    Failed(String),
    /// An allowed skip, with its reason.
    Skipped(String),
}

impl Outcome {
    pub(super) const fn not_run(name: &'static str, verdict: Verdict) -> Self {
        Self {
            name,
            verdict,
            elapsed: Duration::ZERO,
            processor: Duration::ZERO,
            notes: Vec::new(),
            excerpt: Vec::new(),
        }
    }

    pub(super) const fn fails_the_run(&self) -> bool {
        matches!(self.verdict, Verdict::Failed(_))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mark, detail) = match &self.verdict {
            Verdict::Passed => ("ok", String::new()),
            Verdict::Failed(cause) => ("XX", format!(": {cause}")),
            Verdict::Skipped(reason) => ("!!", format!(": skipped. {reason}")),
        };
        let times = times(self.elapsed, self.processor);
        write!(f, "{mark} {times}  {}{detail}", self.name)?;
        let mut notes = self.notes.iter();
        notes.try_for_each(|note| write!(f, "\n!! {:23}{note}", ""))
    }
}

fn times(elapsed: Duration, processor: Duration) -> String {
    format!(
        "{:>5} s {:>5} s CPU",
        elapsed.as_secs(),
        processor.as_secs()
    )
}

pub(super) fn summary(outcomes: &[Outcome], elapsed: Duration) -> String {
    let lines: Vec<_> = outcomes.iter().map(Outcome::to_string).collect();
    let total = times(elapsed, outcomes.iter().map(|it| it.processor).sum());
    let explained = outcomes.iter().filter(|it| !it.excerpt.is_empty());
    let causes =
        explained.map(|it| format!("\n== why {} failed\n{}\n", it.name, it.excerpt.join("\n")));
    let (causes, lines) = (causes.collect::<String>(), lines.join("\n"));
    format!("{causes}\n== summary\n{lines}\n   {total}  all")
}
