//! All differences between two instances' answers, after what a sidecar leaves out.

use bytes::Bytes;
use byzantine_consensus::{Answer, Body, Request, Sequence, UnixMillis};
use byzantine_proof::{FieldNames, ServiceName};
use byzantine_sidecar::canonical::RequestRules;
use byzantine_sidecar::difference::differences;
use byzantine_sidecar::respond::{AppBody, AppResponse, Place, Responder};
use http::Response;

use super::exchange::Exchange;
use super::finding::Finding;

/// An answer, or why there is none.
pub(super) type Answered = Result<Response<Bytes>, String>;

/// What a sidecar makes of an answer.
pub(super) struct Comparison(Responder);

impl Comparison {
    pub(super) fn new(dropped: &[String]) -> Self {
        let service = ServiceName::parse("app.default.local").expect("these are three labels");
        let rules = RequestRules::new(FieldNames::default(), 8 << 20);
        Self(Responder::new(
            service,
            rules,
            dropped.iter().map(String::as_str),
        ))
    }

    /// What differs, each place once a request.
    pub(super) fn findings(
        &self,
        exchanges: &[Exchange],
        first: &[Answered],
        second: &[Answered],
    ) -> Vec<Finding> {
        let mut findings: Vec<Finding> = Vec::new();
        let pairs = exchanges.iter().cycle().zip(first.iter().zip(second));
        for (exchange, (ours, theirs)) in pairs {
            for finding in self.compare(exchange, ours, theirs) {
                if !findings.iter().any(|known| known.is_same(&finding)) {
                    findings.push(finding);
                }
            }
        }
        findings
    }

    fn compare(&self, exchange: &Exchange, ours: &Answered, theirs: &Answered) -> Vec<Finding> {
        let (Ok(our), Ok(their)) = (ours, theirs) else {
            return vec![Finding::unanswered(exchange, [ours, theirs])];
        };
        let answers = [our, their].map(|answer| self.canonical(exchange, answer));
        let found = differences(&answers[0], &answers[1]).into_iter();
        found
            .map(|differs| Finding::new(exchange, differs))
            .collect()
    }

    fn canonical(&self, exchange: &Exchange, answer: &Response<Bytes>) -> Answer {
        let response = AppResponse {
            status: answer.status(),
            headers: answer.headers().clone(),
            body: AppBody::Whole(answer.body().clone()),
        };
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
        self.0.answer(place, &request, response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_sidecar_drops_is_no_difference() {
        let answer = |date, order: [&str; 2], body: &'static str| {
            let builder = Response::builder().header("date", date);
            let builder = builder.header("x-dropped", date).header(order[0], "1");
            Ok(builder.header(order[1], "1").body(body.into()).unwrap())
        };
        let comparison = Comparison::new(&["x-dropped".to_owned()]);
        let places = |ours, theirs| {
            let exchange = [Exchange::parse("GET /").unwrap()];
            let found = comparison.findings(&exchange, &[ours], &[theirs]);
            let places = found.into_iter().map(|finding| finding.differs.place());
            places.collect::<Vec<_>>()
        };
        let ours = || answer("now", ["a", "b"], "x");
        assert_eq!(places(ours(), answer("later", ["b", "a"], "x")), [""; 0]);
        let other = answer("later", ["a", "c"], "x");
        assert_eq!(places(ours(), other), ["header `b`", "header `c`"]);
        assert_eq!(places(ours(), Err("no answer".to_owned())), ["status"]);
    }
}
