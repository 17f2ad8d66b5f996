//! `spec.exec` and `spec.purge`. No message repeats a command, which may hold personal data.

use super::Findings;
use crate::application::StateType;
use crate::spec::Spec;

pub(super) fn check(findings: &mut Findings, spec: &Spec) {
    let path = match (&spec.exec, &spec.purge) {
        (None, None) => return,
        (Some(_), None) => "spec.exec",
        (None, Some(_)) => "spec.purge",
        (Some(_), Some(_)) => {
            let why = "a ticket is good for one operation";
            return findings.add("spec.purge", "set", why, "remove it, or remove spec.exec");
        }
    };
    if spec.app.state.kind != StateType::Directory {
        let why = "only the data of a Directory app can be changed by a command, or purged";
        findings.add(path, "set", why, "remove it");
    }
    if let Some(Err(error)) = spec.exec.as_ref().map(|it| it.salted(String::new())) {
        findings.add(path, "set", error.to_string(), "correct it, or remove it");
    }
}
