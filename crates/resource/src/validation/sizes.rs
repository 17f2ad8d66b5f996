//! How many replicas, how many may fail, how many must sign.

use super::Findings;
use crate::spec::{MAX_FAULTS, MAX_REPLICAS, Spec};

pub(super) fn check(findings: &mut Findings, spec: &Spec) {
    let faults = spec.fault_tolerance;
    if faults > MAX_FAULTS {
        let why = "more than 7 faults would exceed the limit of 22 replicas";
        findings.add("spec.faultTolerance", faults, why, "choose from 0 to 7");
        // The other sizes follow from this one.
        return;
    }
    replicas(findings, spec);
    reply_quorum(findings, spec);
}

fn replicas(findings: &mut Findings, spec: &Spec) {
    let (path, given, fewest) = (
        "spec.replicas",
        spec.replica_count(),
        spec.fewest_replicas(),
    );
    let faults = spec.fault_tolerance;
    if given < fewest {
        let (noun, or_lower) = match faults {
            1 => ("replica", ""),
            _ => ("replicas", ", or lower faultTolerance"),
        };
        let why = format!("tolerating {faults} faulty {noun} requires 3f+1 = {fewest} replicas");
        let next = format!("set it to {fewest} or more, or omit it{or_lower}");
        findings.add(path, given, why, next);
    } else if faults == 0 && given > 1 {
        let why =
            "a service that tolerates no fault has one replica; with more, each could stop it";
        findings.add(path, given, why, "omit it, or tolerate at least 1 fault");
    } else if given > MAX_REPLICAS {
        let why = format!("at most {MAX_REPLICAS} replicas are supported");
        findings.add(
            path,
            given,
            why,
            format!("choose from {fewest} to {MAX_REPLICAS}"),
        );
    }
}

fn reply_quorum(findings: &mut Findings, spec: &Spec) {
    let (lowest, highest) = spec.reply_quorum_range();
    let sizes_fit = (spec.fewest_replicas()..=MAX_REPLICAS).contains(&spec.replica_count());
    let quorum = spec.reply_quorum();
    if sizes_fit && !(lowest..=highest).contains(&quorum) {
        let why = "a proof needs at least 2f+1 signers to be safe, and at most min(15, n-f) so \
            that f faulty replicas cannot block responses";
        let choice = if lowest == highest {
            format!("write {lowest}")
        } else {
            format!("choose from {lowest} to {highest}")
        };
        let next = format!("{choice}, or omit it");
        findings.add("spec.consensus.replyQuorum", quorum, why, next);
    }
}
