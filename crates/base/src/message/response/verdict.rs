//! The certified 502 that settles a request on which the replicas' apps disagreed.

#[cfg(test)]
mod golden_v8;

use std::collections::BTreeSet;

use byzantine_behavior::Feature;
use byzantine_consensus::{Answer, Disagreement, Place, PromisedAnswer, Request, VerdictWriter};
use byzantine_proof::{FieldBlock, LeafKind, ResponseLeaf};

use super::Responder;
use crate::message::problem::{Problem, ProblemKind};

/// The most header fields that a certified 502 names.
const NAMED_FIELDS: usize = 16;

/// Each certified 502 of behavior version 8 ends with this. Even a replica without a response may
/// have executed the request.
const MAY_HAVE_RUN: &str = "The request may have been executed.";

impl VerdictWriter for Responder {
    fn verdict(&self, place: Place, request: &Request, disagreement: &Disagreement) -> Answer {
        let problem = if self.rules.has(Feature::VerdictByCause) {
            by_cause(disagreement)
        } else {
            Problem::new(ProblemKind::ReplicasDiffer, detail(disagreement))
        };
        self.problem(place, request, LeafKind::Verdict, &problem)
    }

    /// Rule 87. It never says why a replica has no response, which no PROMISE tells.
    fn verdict_without_quorum(
        &self,
        place: Place,
        request: &Request,
        disagreement: &Disagreement,
        differs: bool,
    ) -> Answer {
        let Disagreement { answers, lost, .. } = disagreement;
        // An app that exits slowly looks to some replicas like one that dropped the connection.
        let is_dropped = |it: &PromisedAnswer| it.leaf == self.dropped(place, request).leaf;
        let problem = if differs {
            difference(disagreement)
        } else if *answers == 0 || disagreement.shown.iter().any(is_dropped) {
            let detail = format!("No replica reported a response in time. {MAY_HAVE_RUN}");
            Problem::new(ProblemKind::NoResponse, detail)
        } else {
            let detail = format!(
                "No responses are known to differ, but too few replicas reported one in time: \
                 {answers} did, and {lost} reported having none. {MAY_HAVE_RUN}"
            );
            Problem::new(ProblemKind::TooFewResponses, detail)
        };
        self.problem(place, request, LeafKind::Verdict, &problem)
    }
}

/// Says that responses differed, and in what as far as PROMISEs show it. That comes last, since a
/// long detail is cut.
fn difference(disagreement: &Disagreement) -> Problem {
    let (parts, statuses) = (
        all_parts(&disagreement.shown),
        statuses(&disagreement.shown),
    );
    let mut detail = format!(
        "The replicas' responses differed, and no quorum reported the same one. {MAY_HAVE_RUN}"
    );
    if parts.is_empty() {
        return Problem::new(ProblemKind::ReplicasDiffer, detail);
    }
    let (listed, what) = (listed(&statuses), parts.join(" and "));
    detail = format!("{detail} The responses (status {listed}) differed in {what}.");
    if is_one_error(&statuses) && disagreement.shown.len() == disagreement.answers {
        Problem::new(ProblemKind::ApplicationError, detail)
    } else {
        Problem::new(ProblemKind::ReplicasDiffer, detail)
    }
}

fn all_parts(shown: &[PromisedAnswer]) -> Vec<String> {
    let (leaves, mut parts) = (leaves(shown), differing_parts(shown));
    // Long field blocks are not shown, so no field can be named.
    if parts.is_empty() && differ(leaves.iter().map(|it| it.fields)) {
        parts.push("the header fields".to_owned());
    }
    if differ(leaves.iter().map(|it| it.state)) {
        parts.push("Byzantine-State".to_owned());
    }
    parts
}

fn statuses(shown: &[PromisedAnswer]) -> BTreeSet<u16> {
    leaves(shown).iter().map(|it| it.status).collect()
}

fn listed(statuses: &BTreeSet<u16>) -> String {
    let texts: Vec<_> = statuses.iter().map(u16::to_string).collect();
    texts.join(", ")
}

fn is_one_error(statuses: &BTreeSet<u16>) -> bool {
    statuses.len() == 1 && statuses.iter().all(|status| *status >= 400)
}

/// Behavior versions 2 to 7: blames non-determinism only where responses differ and are not all the
/// same error.
fn by_cause(disagreement: &Disagreement) -> Problem {
    let Disagreement { answers, lost, .. } = disagreement;
    let (parts, statuses) = (
        all_parts(&disagreement.shown),
        statuses(&disagreement.shown),
    );
    let (listed, what) = (listed(&statuses), parts.join(" and "));
    let (kind, detail) = if parts.is_empty() && *lost > 0 {
        let detail = format!(
            "The application exited or exceeded spec.app.timeout on {lost} replicas and responded \
             on {answers}, which is too few. The request may have been executed."
        );
        (ProblemKind::NoResponse, detail)
    } else if parts.is_empty() {
        (ProblemKind::ReplicasDiffer, detail(disagreement))
    } else if is_one_error(&statuses) {
        let detail = format!(
            "The application responded with status {listed} on {answers} replicas. Its error \
             responses differ in {what}, so none can be certified."
        );
        (ProblemKind::ApplicationError, detail)
    } else {
        let detail = format!(
            "The request was executed, and the responses (status {listed}) differ in {what}, so \
             none can be certified ({answers} replicas responded and {lost} did not)."
        );
        (ProblemKind::ReplicasDiffer, detail)
    };
    Problem::new(kind, detail)
}

fn leaves(shown: &[PromisedAnswer]) -> Vec<ResponseLeaf> {
    let parse = |it: &PromisedAnswer| ResponseLeaf::parse(str::from_utf8(&it.leaf).ok()?).ok();
    shown.iter().filter_map(parse).collect()
}

/// In one sentence or two, what differed.
fn detail(disagreement: &Disagreement) -> String {
    let parts = differing_parts(&disagreement.shown);
    let Disagreement { answers, lost, .. } = disagreement;
    let seen = format!("{answers} replicas answered and {lost} lost their answer");
    if parts.is_empty() {
        return format!("The request was executed, but no answer has enough replicas: {seen}.");
    }
    let what = parts.join(" and ");
    format!(
        "The request was executed, and the replicas' answers differ in {what}, so none can be \
         certified ({seen})."
    )
}

fn differing_parts(shown: &[PromisedAnswer]) -> Vec<String> {
    let leaves = leaves(shown);
    let mut parts = Vec::new();
    if differ(leaves.iter().map(|it| it.status)) {
        parts.push("the status".to_owned());
    }
    match differing_fields(shown).as_slice() {
        [] => {}
        [name] => parts.push(format!("the header field {name}")),
        names => parts.push(format!("the header fields {}", names.join(", "))),
    }
    if differ(leaves.iter().map(|it| (it.content_length, it.content))) {
        parts.push("the content".to_owned());
    }
    parts
}

/// Compares the field blocks that were short enough for a PROMISE.
fn differing_fields(shown: &[PromisedAnswer]) -> Vec<String> {
    let parse = |it: &PromisedAnswer| FieldBlock::parse(str::from_utf8(&it.fields).ok()?).ok();
    let short = shown.iter().filter(|it| !it.fields.is_empty());
    let blocks: Vec<_> = short.filter_map(parse).collect();
    let fields = blocks.iter().flat_map(FieldBlock::fields);
    let mut names: BTreeSet<_> = fields.map(|field| &field.name).collect();
    names.retain(|name| differ(blocks.iter().map(|it| it.values(name).collect::<Vec<_>>())));
    names.into_iter().take(NAMED_FIELDS).cloned().collect()
}

fn differ<T: PartialEq>(mut values: impl Iterator<Item = T>) -> bool {
    let first = values.next();
    values.any(|value| Some(value) != first)
}

#[cfg(test)]
mod tests {
    use byzantine_proof::{Client, Digest, IdempotencyKey, RequestFields, ServiceName, key_hash};

    use super::*;

    /// An answer as a PROMISE shows it.
    fn answer(status: u16, content: &str, fields: &[(&str, &str)]) -> PromisedAnswer {
        let fields = fields.iter().map(|(name, value)| (*name, value.as_bytes()));
        let block = FieldBlock::build(RequestFields::default(), fields).unwrap();
        let leaf = ResponseLeaf {
            service: ServiceName::parse("wallet.bank.example.org").unwrap(),
            sequence: 1,
            index: 0,
            time_ms: 1,
            kind: LeafKind::App,
            key: key_hash(&Client::Anonymous, &IdempotencyKey::parse("\"k\"").unwrap()),
            id: Digest::of(b"id"),
            until_ms: 1,
            request: Digest::of(b"request"),
            status,
            fields: block.digest(),
            content_length: content.len() as u64,
            content: Digest::of(content.as_bytes()),
            state: None,
        };
        PromisedAnswer {
            index: 0,
            leaf: leaf.to_text().into(),
            fields: block.to_text().into(),
        }
    }

    #[test]
    fn each_part_that_differs_is_named_and_no_other() {
        let fields = [("etag", "1"), ("vary", "x")];
        let differs = |other| differing_parts(&[answer(200, "a", &fields), other]);
        assert!(differs(answer(200, "a", &fields)).is_empty());
        assert_eq!(differs(answer(201, "a", &fields)), ["the status"]);
        assert_eq!(differs(answer(200, "b", &fields)), ["the content"]);
        let others = answer(200, "a", &[("etag", "2"), ("age", "0"), ("vary", "x")]);
        assert_eq!(differs(others), ["the header fields age, etag"]);
    }

    #[test]
    fn the_detail_names_everything_that_differs() {
        let disagreement = Disagreement {
            answers: 3,
            lost: 0,
            shown: vec![
                answer(200, "a", &[("etag", "1")]),
                answer(201, "b", &[("x-id", "1")]),
            ],
        };
        assert_eq!(
            detail(&disagreement),
            "The request was executed, and the replicas' answers differ in the status and the \
             header fields etag, x-id and the content, so none can be certified (3 replicas \
             answered and 0 lost their answer)."
        );
    }

    #[test]
    fn lost_answers_are_said_to_be_lost() {
        let disagreement = Disagreement {
            answers: 1,
            lost: 2,
            ..Disagreement::default()
        };
        assert_eq!(
            detail(&disagreement),
            "The request was executed, but no answer has enough replicas: 1 replicas answered \
             and 2 lost their answer."
        );
    }
}
