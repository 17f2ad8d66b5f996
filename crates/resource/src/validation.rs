//! Every rule that a manifest must obey besides having known fields of the right type.

mod application;
mod fields;
mod http;
mod sizes;

use std::time::Duration;

use crate::format::Format;
use crate::problem::Problem;
use crate::service::{API_VERSION, ByzantineService, KIND};
use crate::text::Quantity;

const YEAR: Duration = Duration::from_hours(366 * 24);

/// The smallest volume: a ledger of few requests needs some of this for its own structure.
const SMALLEST_VOLUME: u64 = 64 << 20;

/// Collects broken rules.
#[derive(Default)]
struct Findings(Vec<Problem>);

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
        if self.0.iter().all(|other| other.path != problem.path) {
            self.0.push(problem);
        }
    }

    /// A text of that format, as fields name it.
    fn text(&mut self, path: &str, format: &str, text: &str) {
        if let Some(shortest) = format.strip_prefix("duration from ") {
            self.duration(path, text, shortest);
        } else if format == "size" {
            self.size(path, text);
        } else if let Some(format) = Format::named(format).filter(|format| !format.fits(text)) {
            self.add(path, format!("\"{text}\""), format.why, format.next_step);
        }
    }

    /// A duration from `shortest` up to a year.
    fn duration(&mut self, path: &str, text: &str, shortest: &str) {
        let next = format!(
            "write a number and a unit, from {shortest} to 1year, such as 500ms, 30s or 24h"
        );
        let lowest = humantime::parse_duration(shortest).unwrap_or_default();
        match humantime::parse_duration(text) {
            Err(_) => self.add(path, format!("\"{text}\""), "it is not a duration", next),
            Ok(given) if given < lowest => self.add(path, text, "it is too short", next),
            Ok(given) if given > YEAR => self.add(path, text, "it is too long", next),
            Ok(_) => {}
        }
    }

    fn size(&mut self, path: &str, text: &str) {
        let why = match Quantity::new(text).bytes() {
            None => "it is not an amount of bytes",
            Some(bytes) if bytes < SMALLEST_VOLUME => "a volume needs 64Mi at least",
            Some(_) => return,
        };
        let next = "write a number and a unit, such as 1Gi or 500Mi";
        self.add(path, format!("\"{text}\""), why, next);
    }
}

/// Every broken rule.
pub(crate) fn problems(service: &ByzantineService) -> Vec<Problem> {
    let mut findings = Findings::default();
    identity(&mut findings, service);
    sizes::check(&mut findings, &service.spec);
    application::check(&mut findings, &service.spec);
    http::check(&mut findings, &service.spec.http);
    fields::check(&mut findings, &service.spec);
    findings.0
}

fn identity(findings: &mut Findings, service: &ByzantineService) {
    if service.api_version != API_VERSION {
        let why = "this version reads one API version only";
        let next = format!("write `apiVersion: {API_VERSION}`");
        findings.add("apiVersion", &service.api_version, why, next);
    }
    if service.kind != KIND {
        let next = format!("write `kind: {KIND}`");
        findings.add("kind", &service.kind, "another kind", next);
    }
    let (name, namespace) = (&service.metadata.name, service.namespace());
    findings.text("metadata.name", "name", name);
    findings.text("metadata.namespace", "label", namespace);
    let domain = &service.spec.proofs.domain;
    if name.len() + namespace.len() + domain.len() > 251 {
        let why = "with name and namespace it is longer than 253";
        findings.add("spec.proofs.domain", domain, why, "choose a shorter one");
    }
}
