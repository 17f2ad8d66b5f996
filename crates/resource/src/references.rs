//! Variables whose values Kubernetes expands, and `byz run` does not.
//!
//! `byz run` cannot expand them too: an existing service must replay with the values that it had.

use crate::application::EnvironmentVariable;
use crate::problem::{Problem, excerpt};
use crate::service::ByzantineService;

impl ByzantineService {
    /// The variables that have another value in a pod than under `byz run`, because they contain
    /// `$$` or refer to a variable as `$(NAME)`. Their values may be secret, and are not shown.
    pub fn variable_references(&self) -> Vec<Problem> {
        let shared = &self.spec.app.env;
        let mut found = references("spec.app.env", shared, &[]);
        for (index, replica) in self.spec.overrides.iter().enumerate() {
            let path = format!("spec.overrides[{index}].env");
            found.extend(references(&path, &replica.env, shared));
        }
        found
    }
}

fn references(
    path: &str,
    variables: &[EnvironmentVariable],
    shared: &[EnvironmentVariable],
) -> Vec<Problem> {
    let problems = variables
        .iter()
        .enumerate()
        .filter_map(|(index, variable)| {
            let value = variable.value.as_deref()?;
            let is_set = |name: &str| {
                let mut earlier = shared.iter().chain(&variables[..index]);
                name == "PORT"
                    || name.starts_with("BYZANTINE_")
                    || earlier.any(|it| it.name == name)
            };
            let names = value.split("$(").skip(1);
            let mut names = names.filter_map(|rest| Some(rest.split_once(')')?.0));
            let (written, meant) = match names.find(|it| is_set(it)) {
                _ if value.contains("$$") => ("$$".to_owned(), "$"),
                name => (format!("$({})", excerpt(name?)), "that variable's value"),
            };
            let why = format!("Kubernetes replaces {written} with {meant}, but `byz run` does not");
            let next = "write the resulting value itself, or let the app compose it";
            let path = format!("{path}[{index}].value");
            Some(Problem::new(path, &variable.name, why, next))
        });
    problems.collect()
}
