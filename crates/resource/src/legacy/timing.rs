//! The variable that turned on agreed timing before `spec.app.agreedTiming` existed.
//!
//! The preloaded library still reads it, and an app's version includes its variables in their order.
//! So the field becomes the variable again, in the place and spelling that the running version has.

use std::cmp::Reverse;

use crate::application::{Application, EnvironmentVariable};
use crate::problem::Problem;

const NAME: &str = "BYZANTINE_AGREED_TIMING";

impl Application {
    /// The app's variables, with the one that `agreedTiming` stands for.
    ///
    /// Several lists mean the same. The result is the one for which `uses` is highest, which should
    /// count the replicas that run with it. Among equals, a variable that is needed comes last.
    pub fn environment(
        &self,
        mut uses: impl FnMut(&[EnvironmentVariable]) -> usize,
    ) -> Vec<EnvironmentVariable> {
        let listed = self.env.iter().find(|it| it.name == NAME);
        if self.agreed_timing.is_none() || self.agreed_timing == listed.and_then(meaning) {
            return self.env.clone();
        }
        let mut given = self.env.clone();
        given.retain(|it| it.name != NAME);
        let (mut lists, values): (_, &[Option<&str>]) = match self.agreed_timing {
            Some(true) => (Vec::new(), &[Some("1")]),
            _ => (vec![given.clone()], &[Some("0"), Some(""), None]),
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

/// The edit that replaces the variable, if the app lists it. It stays in its place until then.
pub(super) fn variable(app: &Application) -> Option<Problem> {
    let mut variables = app.env.iter().enumerate();
    let (index, variable) = variables.find(|(_, it)| it.name == NAME)?;
    let next = if app.agreed_timing.is_some() {
        "remove the variable, which has no effect while the field is set".to_owned()
    } else {
        let value = meaning(variable).map_or("true or false".to_owned(), |it| it.to_string());
        format!("set spec.app.agreedTiming to {value}, and remove the variable")
    };
    let why = "the field spec.app.agreedTiming has replaced this variable";
    Some(Problem::new(
        format!("spec.app.env[{index}].name"),
        NAME,
        why,
        next,
    ))
}

/// Whether the variable turns agreed timing on, unless its value comes from elsewhere.
fn meaning(variable: &EnvironmentVariable) -> Option<bool> {
    let is_on = variable.value.as_deref() == Some("1");
    variable.value_from.is_none().then_some(is_on)
}
