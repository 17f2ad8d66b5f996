//! Compares the responses of two executions, as replicas would.

use byzantine_base::message::diff::{differ_only_in_order, differences};
use byzantine_relay::OutcallRequest;

use super::problem::{Kind, Problem};
use super::response::Outcome;
use crate::local::exchange::Exchange;

/// The rules of a comparison.
#[derive(Clone, Default)]
pub(super) struct Comparison {
    /// Declared reads whose responses are known to vary. Only their statuses count.
    pub(super) excused: Vec<Exchange>,
}

impl Comparison {
    /// Returns the differences and failures in two lists of outcomes, with each place at most once
    /// for a request. Differences get the given `kind`.
    pub(super) fn problems(
        &self,
        kind: Kind,
        exchanges: &[Exchange],
        [first, second]: [&[Outcome]; 2],
    ) -> Vec<Problem> {
        let mut problems: Vec<Problem> = Vec::new();
        let pairs = exchanges.iter().cycle().zip(first.iter().zip(second));
        for (exchange, (ours, theirs)) in pairs {
            for problem in self.compare(kind, exchange, [ours, theirs]) {
                if !problems.iter().any(|known| known.is_alike(&problem)) {
                    problems.push(problem);
                }
            }
        }
        problems
    }

    /// Returns the differences or the failure of one request. If the status differs, the response's
    /// other differences are omitted.
    pub(super) fn compare(
        &self,
        kind: Kind,
        exchange: &Exchange,
        outcomes: [&Outcome; 2],
    ) -> Vec<Problem> {
        let [Some(ours), Some(theirs)] = outcomes.map(Outcome::response) else {
            return Vec::from_iter(Problem::failure(exchange, outcomes));
        };
        let found = differences(&ours.answer, &theirs.answer).into_iter();
        let mut found: Vec<_> = found
            .map(|differs| Problem::difference(kind, exchange, differs))
            .collect();
        if found.iter().any(Problem::is_status) || self.excused.contains(exchange) {
            found.retain(Problem::is_status);
        }
        let is_reordered = !found.is_empty() && differ_only_in_order(&ours.answer, &theirs.answer);
        for problem in &mut found {
            problem.drift = ours.drift.or(theirs.drift);
            if is_reordered {
                problem.blame_order();
            }
        }
        let outcall = outcall_difference([&ours.outcalls, &theirs.outcalls]);
        found.extend(outcall.map(|place| Problem::other_outcall(kind, exchange, place)));
        found
    }
}

/// Names the first place where the outcalls of two instances differ, without its values.
fn outcall_difference([ours, theirs]: [&[OutcallRequest]; 2]) -> Option<String> {
    let mut pairs = (1..).zip(ours.iter().zip(theirs));
    let first = pairs.find_map(|(number, (ours, theirs))| {
        let (name, what) = (&ours.upstream, ours.difference(theirs)?);
        Some(format!("{what} of outcall {number} to {name}"))
    });
    first.or_else(|| (ours.len() != theirs.len()).then(|| "the number of outcalls".to_owned()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_base::message::request::Hosts;
    use byzantine_base::message::response::{AppBody, AppResponse};
    use byzantine_consensus::{Body, Place, Request, Sequence, UnixMillis};
    use byzantine_executor::SoloApp;
    use http::{HeaderMap, StatusCode};

    use super::*;
    use crate::commands::doctor::response::Response;

    fn outcome(status: u16, body: &'static str) -> Outcome {
        let place = Place {
            sequence: Sequence(1),
            index: 0,
            time: UnixMillis(0),
            until: UnixMillis(0),
        };
        let request = Request {
            method: "GET".to_owned(),
            target: "/".to_owned(),
            headers: Vec::new(),
            body: Body::of(Bytes::new()),
            key: "1".to_owned(),
        };
        let status = StatusCode::from_u16(status).unwrap();
        let response = AppResponse {
            status,
            headers: HeaderMap::new(),
            body: AppBody::Whole(body.into()),
        };
        let responder = SoloApp::rules(Hosts::local(&[]).unwrap(), 1024, &[]);
        Outcome::Response(Box::new(Response {
            status,
            headers: HeaderMap::new(),
            answer: responder.answer(place, &request, response),
            drift: None,
            outcalls: Vec::new(),
        }))
    }

    #[test]
    fn one_cause_is_one_problem_and_only_the_status_of_an_excused_read_counts() {
        let exchange = [Exchange::parse("GET /").unwrap()];
        let places = |comparison: &Comparison, theirs| {
            let ours = outcome(200, r#"[{"id":1},{"id":2}]"#);
            let found = comparison.problems(Kind::Difference, &exchange, [&[ours], &[theirs]]);
            found.iter().map(Problem::place).collect::<Vec<_>>()
        };
        let (strict, other_ids) = (Comparison::default(), r#"[{"id":3},{"id":4}]"#);
        assert_eq!(
            places(&strict, outcome(200, other_ids)),
            ["content at `/0/id` of GET /"]
        );
        assert_eq!(places(&strict, outcome(503, "[]")), ["status of GET /"]);
        assert_eq!(places(&strict, Outcome::EventStream), ["status of GET /"]);
        let excused = exchange.to_vec();
        let lenient = Comparison { excused };
        assert_eq!(places(&lenient, outcome(200, other_ids)), [""; 0]);
        assert_eq!(places(&lenient, outcome(503, "[]")), ["status of GET /"]);
    }
}
