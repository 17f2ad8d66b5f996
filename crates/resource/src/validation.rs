//! Every rule that a manifest must obey besides having known fields of the right type.

mod application;
mod durations;
mod fields;
mod http;
mod members;
mod pods;
mod sizes;
mod volumes;

use crate::format::{DurationRange, Format};
use crate::problem::Problem;
use crate::service::{API_VERSION, ByzantineService, KIND};
use crate::{state_logs, stopping, writable_paths};

/// Collects broken rules and warnings.
#[derive(Default)]
struct Findings {
    problems: Vec<Problem>,
    warnings: Vec<Problem>,
}

impl Findings {
    /// Adds one; a field is told of once.
    fn add(
        &mut self,
        path: impl Into<String>,
        given: impl std::fmt::Display,
        why: impl Into<String>,
        next_step: impl Into<String>,
    ) {
        let problem = Problem::new(path, given, why, next_step);
        if self.problems.iter().all(|other| other.path != problem.path) {
            self.problems.push(problem);
        }
    }

    fn warn(&mut self, path: &str, given: &str, why: String, next_step: String) {
        self.warnings
            .push(Problem::new(path, given, why, next_step));
    }

    /// A text of that format, as fields name it.
    fn text(&mut self, path: &str, format: &str, text: &str) {
        if let Some(range) = DurationRange::named(format) {
            durations::check(self, path, &range, text);
        } else if format == "size" {
            volumes::check(self, path, text);
        } else if let Some(format) = Format::named(format).filter(|format| !format.fits(text)) {
            self.add(path, format!("\"{text}\""), format.why, format.next_step);
        }
    }
}

/// Every broken rule.
pub(crate) fn problems(service: &ByzantineService) -> Vec<Problem> {
    let mut findings = Findings::default();
    identity(&mut findings, service);
    let (annotations, state) = (&service.metadata.annotations, service.spec.app.state.kind);
    findings
        .problems
        .extend(stopping::problems(annotations, state));
    let logs = state_logs::problem(annotations, state);
    findings.problems.extend(logs);
    sizes::check(&mut findings, &service.spec);
    application::check(&mut findings, &service.spec);
    http::check(&mut findings, &service.spec.http);
    members::check(&mut findings, &service.spec);
    fields::check(&mut findings, &service.spec);
    findings.problems
}

/// Every broken rule that applies to pods only.
pub(crate) fn pod_problems(service: &ByzantineService) -> Vec<Problem> {
    let mut findings = Findings::default();
    pods::check(&mut findings, &service.spec);
    let paths = writable_paths::problem(&service.metadata.annotations, &service.spec.app);
    findings.problems.extend(paths);
    findings.problems
}

/// Every value that is valid here but not on Kubernetes.
pub(crate) fn warnings(service: &ByzantineService) -> Vec<Problem> {
    let mut findings = Findings::default();
    fields::check(&mut findings, &service.spec);
    findings.warnings
}

fn identity(findings: &mut Findings, service: &ByzantineService) {
    if service.api_version != API_VERSION {
        let why = "this API version is not supported";
        let next = format!("write `apiVersion: {API_VERSION}`");
        findings.add("apiVersion", &service.api_version, why, next);
    }
    if service.kind != KIND {
        let next = format!("write `kind: {KIND}`");
        findings.add("kind", &service.kind, "this kind is not supported", next);
    }
    let (name, namespace) = (&service.metadata.name, service.namespace());
    findings.text("metadata.name", "name", name);
    findings.text("metadata.namespace", "label", namespace);
    let domain = &service.spec.proofs.domain;
    if name.len() + service.proof_namespace().len() + domain.len() > 251 {
        let why = "together with the name and namespace it exceeds 253 characters";
        findings.add("spec.proofs.domain", domain, why, "use a shorter domain");
    }
}
