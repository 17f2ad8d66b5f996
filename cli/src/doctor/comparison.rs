//! All differences between two series of responses, after what a sidecar leaves out.

use bytes::Bytes;
use byzantine_consensus::{Answer, Body, Request, Sequence, UnixMillis};
use byzantine_proof::{FieldNames, ResponseLeaf, ServiceName};
use byzantine_sidecar::message::diff::differences;
use byzantine_sidecar::message::request::{Hosts, RequestRules};
use byzantine_sidecar::message::response::{AppResponse, Place, Responder};
use serde_json::Value;

use super::call::Outcome;
use super::finding::{Finding, Kind};
use crate::exchange::Exchange;

/// What a sidecar makes of a response.
pub(super) struct Comparison(Responder);

impl Comparison {
    pub(super) fn new(dropped: &[String], max_body_bytes: usize) -> Self {
        let service = ServiceName::parse("app.default.local").expect("these are three labels");
        let hosts = Hosts::local(&[]).expect("an empty list has no invalid host");
        let rules = RequestRules::new(FieldNames::default(), max_body_bytes).version_2(hosts);
        Self(Responder::new(
            service,
            rules,
            dropped.iter().map(String::as_str),
        ))
    }

    /// What differs or failed, each place once a request. Differences get the given `kind`.
    pub(super) fn findings(
        &self,
        kind: Kind,
        exchanges: &[Exchange],
        [first, second]: [&[Outcome]; 2],
    ) -> Vec<Finding> {
        let mut findings: Vec<Finding> = Vec::new();
        let pairs = exchanges.iter().cycle().zip(first.iter().zip(second));
        for (exchange, (ours, theirs)) in pairs {
            for finding in self.compare(kind, exchange, [ours, theirs]) {
                if !findings.iter().any(|known| known.is_same(&finding)) {
                    findings.push(finding);
                }
            }
        }
        findings
    }

    /// Why a sidecar would replace this response with an error, if it would.
    pub(super) fn refusal(&self, exchange: &Exchange, response: &AppResponse) -> Option<String> {
        let answer = self.canonical(exchange, response);
        let leaf = ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).ok()?).ok()?;
        if leaf.status == response.status.as_u16() {
            return None;
        }
        let problem: Value = serde_json::from_slice(&answer.content).ok()?;
        problem["detail"].as_str().map(str::to_owned)
    }

    /// The same for one request.
    pub(super) fn compare(
        &self,
        kind: Kind,
        exchange: &Exchange,
        outcomes: [&Outcome; 2],
    ) -> Vec<Finding> {
        let [Some(ours), Some(theirs)] = outcomes.map(Outcome::response) else {
            return Vec::from_iter(Finding::failure(exchange, outcomes));
        };
        let answers = [ours, theirs].map(|response| self.canonical(exchange, response));
        let found = differences(&answers[0], &answers[1]).into_iter();
        found
            .map(|differs| Finding::difference(kind, exchange, differs))
            .collect()
    }

    fn canonical(&self, exchange: &Exchange, response: &AppResponse) -> Answer {
        let place = Place {
            sequence: Sequence(1),
            index: 0,
            time: UnixMillis(0),
            until: UnixMillis(0),
        };
        let request = Request {
            method: exchange.method.clone(),
            target: exchange.target.clone(),
            headers: Vec::new(),
            body: Body::of(Bytes::from(exchange.body.clone())),
            key: "doctor".to_owned(),
        };
        self.0.answer(place, &request, response.clone())
    }
}

#[cfg(test)]
mod tests {
    use byzantine_sidecar::message::response::AppBody;
    use http::Response;

    use super::*;

    fn response(date: &str, order: [&str; 2], body: &'static str) -> AppResponse {
        let builder = Response::builder().header("date", date);
        let builder = builder.header("x-dropped", date).header(order[0], "1");
        let (head, ()) = builder.header(order[1], "1").body(()).unwrap().into_parts();
        AppResponse {
            status: head.status,
            headers: head.headers,
            body: AppBody::Whole(body.into()),
        }
    }

    #[test]
    fn what_a_sidecar_drops_is_no_difference() {
        let comparison = Comparison::new(&["x-dropped".to_owned()], 1024);
        let places = |theirs| {
            let ours = Outcome::Response(response("now", ["a", "b"], "x"));
            let exchange = [Exchange::parse("GET /").unwrap()];
            let found = comparison.findings(Kind::Difference, &exchange, [&[ours], &[theirs]]);
            found.iter().map(Finding::place).collect::<Vec<_>>()
        };
        let later = |order| Outcome::Response(response("later", order, "x"));
        assert_eq!(places(later(["b", "a"])), [""; 0]);
        let expected = ["header `b` of GET /", "header `c` of GET /"];
        assert_eq!(places(later(["a", "c"])), expected);
        assert_eq!(places(Outcome::EventStream), ["status of GET /"]);
    }

    #[test]
    fn a_body_over_the_limit_is_refused() {
        let (comparison, exchange) = (Comparison::new(&[], 4), Exchange::parse("GET /").unwrap());
        let refusal = |body| comparison.refusal(&exchange, &response("now", ["a", "b"], body));
        assert_eq!(refusal("four"), None);
        assert!(refusal("five!").unwrap().contains("spec.http.maxBodyBytes"));
    }
}
