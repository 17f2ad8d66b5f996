//! What this machine cannot check. A skip fails the run unless the committed list allows it.

use std::env;

use super::outcome::{Outcome, Verdict};
use crate::command::read;

/// Has a line `NAME: REASON` for each skip that is allowed.
const LIST: &str = ".ci/allowed-skips.txt";

/// Names the steps to skip, separated by commas. `.ci/run` sets it.
const STEPS: &str = "BYZANTINE_SKIP";

/// Variables that begin like this let single tests return early.
const SWITCHES: [&str; 2] = ["BYZANTINE_SKIP_", "BYZANTINE_WITHOUT_"];

#[derive(Default)]
pub(super) struct Skips {
    allowed: String,
    steps: String,
    switches: Vec<&'static str>,
}

impl Skips {
    pub(super) fn from_environment() -> Result<Self, String> {
        let variables = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let steps = env::var(STEPS).unwrap_or_default();
        Ok(Self::new(&read(LIST)?, &steps, variables))
    }

    pub(super) fn new(
        allowed: &str,
        steps: &str,
        variables: impl IntoIterator<Item = String>,
    ) -> Self {
        let is_switch = |name: &String| SWITCHES.iter().any(|start| name.starts_with(start));
        let switches = variables.into_iter().filter(is_switch);
        Self {
            allowed: allowed.trim_start_matches('\u{feff}').replace('\r', "\n"),
            steps: steps.to_owned(),
            switches: switches.map(|name| &*name.leak()).collect(),
        }
    }

    /// The verdict on a step that is to be skipped.
    pub(super) fn of_step(&self, name: &str) -> Option<Verdict> {
        let is_skipped = self.steps.split([',', ' ']).any(|one| one.trim() == name);
        is_skipped.then(|| self.verdict(name))
    }

    /// An outcome for each variable that skips tests within a step.
    pub(super) fn within_steps(&self) -> impl Iterator<Item = Outcome> {
        let switches = self.switches.iter();
        switches.map(|name| Outcome::not_run(name, self.verdict(name)))
    }

    fn verdict(&self, name: &str) -> Verdict {
        let mut entries = self.allowed.lines().filter_map(|it| it.split_once(':'));
        match entries.find(|(listed, reason)| listed.trim() == name && !reason.trim().is_empty()) {
            Some((_, reason)) => Verdict::Skipped(reason.trim().to_owned()),
            None => Verdict::Failed(format!("skipped, but {LIST} has no line `{name}: REASON`")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_skip_with_a_reason_is_allowed() {
        let skips = Skips::new(
            "\u{feff}a: offline\rb: \n# c: no\ne: unused",
            ",a,b,c,d",
            [],
        );
        assert_eq!(skips.of_step("a"), Some(Verdict::Skipped("offline".into())));
        for name in ["b", "c", "d"] {
            assert!(matches!(skips.of_step(name), Some(Verdict::Failed(_))));
        }
        assert_eq!(skips.of_step("e"), None);
    }

    #[test]
    fn a_variable_that_skips_tests_must_be_listed_too() {
        let set = ["BYZANTINE_WITHOUT_A", "BYZANTINE_SKIP_B", STEPS, "PATH"];
        let skips = Skips::new("BYZANTINE_WITHOUT_A: rare", "", set.map(String::from));
        let outcomes = skips.within_steps().map(|it| (it.name, it.fails_the_run()));
        assert_eq!(
            outcomes.collect::<Vec<_>>(),
            [(set[0], false), (set[1], true)]
        );
    }
}
