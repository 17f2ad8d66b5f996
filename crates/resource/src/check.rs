//! Finds everything that `byz run`, the API server or the operator would say about a file.

mod databases;
mod kubectl;
mod labels;
mod pods;

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::json;

use crate::error::ResourceError;
use crate::problem::{Problem, excerpt};
use crate::reading;
use crate::reading::documents::{self, Object};
use crate::reading::outline::{Position, Refusal};
use crate::reading::shape::{self, Reading};
use crate::schema;
use crate::service::ByzantineService;

/// The result of [`check`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Report {
    /// The services that have no error.
    pub services: Vec<ByzantineService>,
    /// The number of objects of other kinds.
    pub skipped: usize,
    /// The errors and warnings, in the order of their positions.
    pub findings: Vec<Finding>,
}

/// An error or a warning, at its position in the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The line, from 1. A missing field has the position of its parent.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// Whether it makes the manifest invalid.
    pub severity: Severity,
    /// The name of the service that it concerns.
    pub service: Option<String>,
    /// The field's path, such as `spec.app.port`. It is empty if no single field is at fault.
    pub path: String,
    /// What is wrong.
    pub cause: String,
    /// What to do.
    pub next_step: String,
}

/// How much a [`Finding`] matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The manifest is invalid, or kubectl reads it differently from `byz run`.
    Error,
    /// The manifest is valid, but may not mean what its author intends.
    Warning,
}

/// Validates every `ByzantineService` in YAML or JSON text, and continues after an error.
///
/// It applies the rules of [`read`](crate::read) and those that concern only Kubernetes. Text
/// without a service is invalid.
pub fn check(text: &str) -> Report {
    match reading::prepared(text) {
        Ok(text) => Report::of(&text),
        Err(error) => Report::refused((error, Position::START)),
    }
}

impl Report {
    /// Whether there is no error.
    pub fn is_valid(&self) -> bool {
        self.findings
            .iter()
            .all(|it| it.severity != Severity::Error)
    }

    fn of(text: &str) -> Self {
        let objects = match documents::objects(text) {
            Ok(objects) => objects,
            Err(refusal) => return Self::refused(refusal),
        };
        let (mut report, mut names) = (Self::default(), BTreeSet::new());
        if !objects.iter().any(Object::resembles_service) {
            report = Self::refused((reading::absent(&objects), Position::START));
            report.skipped = objects.len();
            return report;
        }
        for object in &objects {
            let mut inspection = Inspection::new(object);
            if object.resembles_service() {
                report.services.extend(inspection.service(&mut names));
            } else if object.node.get("kind").is_some() {
                report.skipped += 1;
            } else {
                let cause = format!("kubectl rejects this document: it is {}", object.kind);
                let next_step = "give it `apiVersion` and `kind`, or remove the `---` before it";
                inspection.add(Severity::Error, "", cause, next_step);
            }
            report.findings.extend(inspection.findings);
        }
        report.sorted()
    }

    fn refused((error, position): Refusal) -> Self {
        let message = error.to_string();
        let (cause, next_step) = message.split_once("\n    next: ").unwrap_or((&message, ""));
        let cause = match error {
            ResourceError::Stray { what, .. } => format!("this line contains {what}"),
            _ => cause.to_owned(),
        };
        let finding = Finding {
            line: position.line,
            column: position.column,
            severity: Severity::Error,
            service: None,
            path: String::new(),
            cause,
            next_step: next_step.to_owned(),
        };
        Self {
            findings: vec![finding],
            ..Self::default()
        }
    }

    fn sorted(mut self) -> Self {
        self.findings.sort_by_key(|it| (it.line, it.column));
        self
    }
}

/// Collects the findings about one object.
struct Inspection<'a> {
    object: &'a Object,
    findings: Vec<Finding>,
    /// The paths that have an error, and get no further finding.
    failed: BTreeSet<String>,
}

impl<'a> Inspection<'a> {
    fn new(object: &'a Object) -> Self {
        Self {
            object,
            findings: Vec::new(),
            failed: BTreeSet::new(),
        }
    }

    /// The service, unless it has an error. `names` has the namespaces and names of earlier ones.
    fn service(
        &mut self,
        names: &mut BTreeSet<(Option<String>, String)>,
    ) -> Option<ByzantineService> {
        let Reading {
            mut service,
            mismatches,
            is_partial,
        } = shape::read(&self.object.node, schema::of_kubernetes());
        for it in &mismatches {
            self.add(Severity::Error, &it.path, it.why.clone(), &it.next_step);
        }
        if let Some(service) = &mut service {
            let annotations = &mut service.metadata.annotations;
            self.extend(
                Severity::Error,
                service.spec.app.take_earlier_forms(annotations),
            );
            // What is below a mismatch is a guess or a placeholder.
            let is_read = |problem: &Problem| {
                let paths = mismatches.iter();
                let mut rests = paths.filter_map(|it| problem.path.strip_prefix(&it.path));
                !rests.any(|rest| rest.starts_with(['.', '[']))
            };
            let problems = problems(service, is_partial).into_iter();
            self.extend(Severity::Error, problems.filter(is_read));
            let manifest = json!(service);
            let refused = pods::refused(&manifest).into_iter();
            self.extend(Severity::Error, refused.filter(is_read));
            // `byz run` only warns about these, but the API server rejects them.
            self.extend(Severity::Error, service.warnings());
            self.extend(Severity::Warning, surprising_schedules(service));
            let exposed = service.spec.outbound.exposed_credentials();
            self.extend(Severity::Warning, exposed);
            let images = pods::invalid_images(&manifest).into_iter();
            self.extend(Severity::Warning, images.filter(is_read));
            let databases = databases::problems(&manifest).into_iter();
            self.extend(Severity::Warning, databases.filter(is_read));
            if !service.spec.app.local.command.is_empty() {
                self.extend(Severity::Warning, service.variable_references());
            }
            let metadata = &service.metadata;
            if !names.insert((metadata.namespace.clone(), metadata.name.clone())) {
                let cause = "an earlier service in this file has the same name and namespace";
                let next_step = "rename or remove one of them";
                self.add(Severity::Warning, "metadata.name", cause.into(), next_step);
            }
        }
        self.extend(Severity::Error, kubectl::differences(self.object));
        service.filter(|_| self.failed.is_empty())
    }

    fn extend(&mut self, severity: Severity, problems: impl IntoIterator<Item = Problem>) {
        for problem in problems {
            let cause = match problem.given.as_str() {
                "" => problem.why,
                given => format!("{given}: {}", problem.why),
            };
            self.add(severity, &problem.path, cause, &problem.next_step);
        }
    }

    fn add(&mut self, severity: Severity, path: &str, cause: String, next_step: &str) {
        if self.failed.contains(path) {
            return;
        }
        if severity == Severity::Error {
            self.failed.insert(path.to_owned());
        }
        let Position { line, column } = self.object.outline.find(path);
        self.findings.push(Finding {
            line,
            column,
            severity,
            service: self.object.name().map(excerpt),
            path: path.to_owned(),
            cause,
            next_step: next_step.to_owned(),
        });
    }
}

/// The broken rules. If a field was left out, only rules about single values can be trusted.
fn problems(service: &ByzantineService, is_partial: bool) -> Vec<Problem> {
    let (mut problems, of_pods) = if is_partial {
        (service.value_problems(), Vec::new())
    } else {
        (service.problems(), service.pod_problems())
    };
    problems.extend(of_pods.into_iter().map(|problem| Problem {
        why: format!("on Kubernetes, {}", problem.why),
        ..problem
    }));
    problems.extend(labels::problems(&service.metadata));
    problems
}

fn surprising_schedules(service: &ByzantineService) -> Vec<Problem> {
    let schedules = service.spec.schedules.iter().enumerate();
    let schedules = schedules.filter_map(|(index, schedule)| {
        let path = format!("spec.schedules[{index}].cron");
        schedule.warning().map(|it| Problem { path, ..it })
    });
    schedules.collect()
}
