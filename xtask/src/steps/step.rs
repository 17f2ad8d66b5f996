//! The declaration of a step.

use std::time::Duration;

use crate::share::Share;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub(super) name: &'static str,
    /// A Bash command, run in the root of the workspace.
    pub(super) line: &'static str,
    /// What the short tier runs instead, if anything.
    short: Option<&'static str>,
    /// Whether one share of the short tier runs `line` nevertheless.
    rotates: bool,
    pub(super) limit: Duration,
    pub(super) lane: Lane,
    /// Earlier steps that must pass first, if the tier has them.
    pub(super) needs: &'static [&'static str],
    /// Steps that must end first if they are part of the run, whatever their result.
    pub(super) after: &'static [&'static str],
}

/// Lanes run concurrently. Each runs its ready steps one at a time, in the order of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// All tests on the host: those of the clients and of the sidecar reserve no ports.
    Main,
    /// A step that starts no service on the host's ports.
    Side,
    /// A step that only computes, on the processor time that the other lanes leave unused.
    Idle,
}

/// A step in the main lane, which fails if it takes longer than `minutes`.
pub(crate) const fn step(name: &'static str, minutes: u64, line: &'static str) -> Step {
    Step {
        name,
        line,
        short: Some(line),
        rotates: false,
        limit: Duration::from_mins(minutes),
        lane: Lane::Main,
        needs: &[],
        after: &[],
    }
}

impl Step {
    pub(crate) const fn after(self, after: &'static [&'static str]) -> Self {
        Self { after, ..self }
    }

    pub(crate) const fn lane(self, lane: Lane) -> Self {
        Self { lane, ..self }
    }

    pub(crate) const fn needs(self, needs: &'static [&'static str]) -> Self {
        Self { needs, ..self }
    }

    /// The short tier always runs this command instead.
    pub(crate) const fn short(self, line: &'static str) -> Self {
        Self {
            short: Some(line),
            ..self
        }
    }

    /// One share of the short tier runs the step. The others run its short form, if that is given
    /// afterwards.
    pub(crate) const fn rotating(self) -> Self {
        Self {
            short: None,
            rotates: true,
            ..self
        }
    }

    /// The short tier runs the step only if it is named.
    pub(crate) const fn only_in_full(self) -> Self {
        Self {
            short: None,
            ..self
        }
    }

    #[cfg(test)]
    pub(super) const fn is_alike_in_all_shares(&self) -> bool {
        self.short.is_some() || !self.rotates
    }

    #[cfg(test)]
    pub(super) const fn limited(self, limit: Duration) -> Self {
        Self { limit, ..self }
    }
}

/// The steps of the short tier. A step that is `named` and has no short form runs in full.
pub(super) fn shorten(table: &[Step], share: Share, named: &[&str]) -> Vec<Step> {
    let mut rotating = 0..;
    let shortened = table.iter().filter_map(|step| {
        let has_its_turn = step.rotates && rotating.next().is_some_and(|at| share.has(at));
        let line = match step.short {
            Some(short) if !has_its_turn => short,
            _ if has_its_turn || named.contains(&step.name) => step.line,
            _ => return None,
        };
        Some(Step { line, ..*step })
    });
    shortened.collect()
}

/// The named steps and those that they need, or all if none is named. The error is an unknown name.
pub(super) fn select<'a>(table: &[Step], names: &[&'a str]) -> Result<Vec<Step>, &'a str> {
    let is_unknown = |name: &&&str| table.iter().all(|step| step.name != **name);
    if let Some(name) = names.iter().find(is_unknown) {
        return Err(name);
    }
    let mut wanted = names.to_vec();
    for step in table.iter().rev() {
        if wanted.contains(&step.name) {
            wanted.extend(step.needs);
        }
    }
    let is_wanted = |step: &Step| names.is_empty() || wanted.contains(&step.name);
    Ok(table.iter().copied().filter(is_wanted).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotating_step_runs_in_full_in_one_share() {
        let table = [
            step("a", 1, "A"),
            step("b", 1, "B").rotating(),
            step("c", 1, "C").short("c"),
            step("d", 1, "D").rotating().short("d"),
            step("e", 1, "E").only_in_full(),
        ];
        let lines = |seed, named: &[&str]| {
            let steps = shorten(&table, Share::of_seed(seed), named);
            steps.iter().map(|it| it.line).collect::<String>()
        };
        assert_eq!(lines(0, &[]), "ABcd");
        assert_eq!(lines(1, &[]), "AcD");
        assert_eq!(lines(2, &[]), "Acd");
        assert_eq!(lines(2, &["b", "d", "e"]), "ABcdE");
    }

    #[test]
    fn a_selection_includes_what_it_needs_and_refuses_unknown_names() {
        let table = [
            step("a", 1, ""),
            step("b", 1, "").needs(&["a"]),
            step("c", 1, ""),
            step("d", 1, "").needs(&["b"]),
        ];
        let selected = |names: &[&'static str]| {
            select(&table, names).map(|steps| steps.iter().map(|it| it.name).collect::<String>())
        };
        assert_eq!(selected(&["d"]).unwrap(), "abd");
        assert_eq!(selected(&[]).unwrap(), "abcd");
        assert_eq!(selected(&["c", "e"]), Err("e"));
    }
}
