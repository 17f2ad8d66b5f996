//! Every rule that a manifest must obey besides having known fields of the right type.

mod application;
mod credentials;
mod durations;
mod fields;
mod http;
mod members;
mod operations;
mod outcalls;
mod pods;
mod readers;
mod schedules;
mod sizes;
mod volumes;

use crate::exposure::{GatewayAccess, NetworkPolicy};
use crate::format::{DurationRange, Format};
use crate::problem::Problem;
use crate::service::{API_VERSION, ByzantineService, KIND};

impl ByzantineService {
    /// Every rule that the resource breaks, in the order of its fields.
    pub fn problems(&self) -> Vec<Problem> {
        let mut findings = Findings::default();
        identity(&mut findings, self);
        let (annotations, state) = (&self.metadata.annotations, self.spec.app.state.kind);
        let confirmation = crate::conversion::problem(annotations, state);
        findings.problems.extend(confirmation);
        let spec = &self.spec;
        sizes::check(&mut findings, spec);
        readers::check(&mut findings, &spec.app);
        application::check(&mut findings, spec);
        http::check(&mut findings, &spec.http);
        members::check(&mut findings, spec);
        network_policy(&mut findings, &spec.network_policy);
        application::check_timing(&mut findings, spec);
        application::check_snapshots(&mut findings, &spec.app.state);
        application::check_outbound(&mut findings, spec, &spec.outbound);
        outcalls::check(&mut findings, spec, &spec.outbound);
        volumes::check_history(&mut findings, spec);
        schedules::check(&mut findings, &spec.schedules, &spec.app.state);
        operations::check(&mut findings, spec);
        fields::check(&mut findings, self);
        findings.problems
    }

    /// The broken rules that each concern a single value.
    pub(crate) fn value_problems(&self) -> Vec<Problem> {
        let mut findings = Findings::default();
        identity(&mut findings, self);
        let (all, state) = (&self.spec.schedules, &self.spec.app.state);
        schedules::check(&mut findings, all, state);
        outcalls::check_values(&mut findings, &self.spec.outbound);
        fields::check(&mut findings, self);
        findings.problems
    }

    /// Every broken rule that applies to pods only. `byz run` does not need these fields.
    pub fn pod_problems(&self) -> Vec<Problem> {
        let mut findings = Findings::default();
        pods::check(&mut findings, &self.spec);
        outcalls::check_pods(&mut findings, &self.spec);
        credentials::check(&mut findings, &self.spec);
        findings.problems
    }

    /// Durations that are valid here but that the API server rejects, such as `2days` or `10M`.
    pub fn warnings(&self) -> Vec<Problem> {
        let mut findings = Findings::default();
        fields::check(&mut findings, self);
        findings.warnings
    }
}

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

/// The items of a list that its schema allows. The check of single values reports the others.
fn well_formed<'a>(items: &'a [String], format: &str, most: usize) -> Vec<&'a str> {
    let format = Format::named(format).expect("it is one of the formats");
    let items = items.iter().take(most).map(String::as_str);
    items.filter(|it| format.fits(it)).collect()
}

fn network_policy(findings: &mut Findings, policy: &NetworkPolicy) {
    if !policy.enabled && policy.gateway == Some(GatewayAccess::Closed) {
        let why = "without a network policy, nothing closes the gateway";
        let next = "remove it, or set spec.networkPolicy.enabled to true";
        findings.add("spec.networkPolicy.gateway", "Closed", why, next);
    }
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
