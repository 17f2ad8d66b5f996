//! The variable that turned on agreed timing before `spec.app.agreedTiming` existed.
//!
//! The preloaded library still reads it, and an app's version includes its variables in their order.
//! So the field becomes the variable again, in the place and spelling that the running version has.

use std::cmp::Reverse;

use crate::application::{Application, Determinism, EnvironmentVariable};
use crate::problem::{Problem, excerpt};
use crate::whole_spec::Additions;

const NAME: &str = "BYZANTINE_AGREED_TIMING";

impl Additions {
    /// The variables of an app whose spec lists `given`, with the one that `agreedTiming` stands for.
    ///
    /// Several lists mean the same. The result is the one for which `uses` is highest, which should
    /// count the replicas that run with it. Among equals, a variable that is needed comes last.
    pub fn environment(
        &self,
        given: &[EnvironmentVariable],
        mut uses: impl FnMut(&[EnvironmentVariable]) -> usize,
    ) -> Vec<EnvironmentVariable> {
        let is_listed = given.iter().any(|it| it.name == NAME);
        let (mut lists, values): (_, &[Option<&str>]) = match self.agreed_timing {
            Some(true) if !is_listed => (Vec::new(), &[Some("1")]),
            Some(false) if !is_listed => (vec![given.to_vec()], &[Some("0"), Some(""), None]),
            _ => return given.to_vec(),
        };
        for index in (0..=given.len()).rev() {
            for value in values {
                let variable = EnvironmentVariable {
                    name: NAME.to_owned(),
                    value: value.map(str::to_owned),
                    value_from: None,
                };
                lists.push([&given[..index], &[variable], &given[index..]].concat());
            }
        }
        let best = lists.into_iter().min_by_key(|it| Reverse(uses(it)));
        best.expect("every value has at least one place")
    }
}

/// A variable that is invalid, or that contradicts the field.
pub(crate) fn problem(app: &Application, additions: &Additions) -> Option<Problem> {
    let mut variables = app.env.iter().enumerate();
    let (i, variable) = variables.find(|(_, it)| it.name == NAME)?;
    let value = variable.value.as_deref().unwrap_or_default();
    if let Some(field) = additions.agreed_timing {
        let says = match variable.value_from {
            Some(_) => Some("takes its value from elsewhere".to_owned()),
            None => (field != (value == "1")).then(|| format!("says \"{}\"", excerpt(value))),
        };
        if let Some(says) = says {
            let why = format!("{NAME} in spec.app.env[{i}] is the same setting, and {says}");
            let next = "remove the variable, which the field replaces";
            return Some(Problem::new("spec.app.agreedTiming", field, why, next));
        }
    }
    let (why, next) = match (value, app.determinism()) {
        ("" | "0", _) | ("1", Determinism::Provided) => return None,
        ("1", Determinism::Own) => (
            "agreed timing needs Provided determinism",
            "set `determinism: Provided`, or remove the variable",
        ),
        _ => ("agreed timing is either on or off", "write \"1\" or \"0\""),
    };
    let path = format!("spec.app.env[{i}].value");
    Some(Problem::new(path, format!("{value:?}"), why, next))
}
