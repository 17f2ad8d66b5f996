//! Rule 80: only a tick reaches a scheduled job.

use byzantine_consensus::Request;
use byzantine_proof::{SCHEDULE_HEADER, Schedules};

use super::read_as;
use crate::message::problem::{Problem, ProblemKind};

/// Refuses a request that an app could take for a tick. Both refusals can be certified.
///
/// A request that claims to be a tick passes: no gateway can build one, and the core lets only the
/// due one become a call.
pub(super) fn check(schedules: &Schedules, request: &Request, path: &str) -> Result<(), Problem> {
    if schedules.is_empty() || request.tick().is_some() {
        return Ok(());
    }
    if schedules.iter().any(|it| it.reserves(path)) {
        let detail = "The path belongs to a scheduled job, which only the replicas can start.";
        return Err(Problem::new(ProblemKind::NotOrderable, detail));
    }
    let mut names = request.fields().iter().map(|(name, _)| read_as(name));
    if names.any(|it| it == SCHEDULE_HEADER) {
        let detail = "A header field could be read as `Byzantine-Schedule`.";
        return Err(Problem::new(ProblemKind::InvalidHeader, detail));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_proof::{Cron, FieldNames, Schedule};

    use super::super::RequestRules;
    use super::*;

    fn job() -> Schedule {
        Schedule::new("job", Cron::parse("* * * * *").unwrap(), "/jobs/a").unwrap()
    }

    fn unscheduled() -> RequestRules {
        RequestRules::new(FieldNames::default(), 100)
    }

    fn scheduled() -> RequestRules {
        unscheduled().scheduling(Schedules::new(vec![job()]).unwrap())
    }

    fn sent(rules: &RequestRules, target: &str, field: &str) -> Result<Request, Problem> {
        let request = http::Request::post(target).header(field, "job;at=60000");
        let (head, ()) = request.body(()).unwrap().into_parts();
        rules.canonicalise(&head, Bytes::new())
    }

    #[test]
    fn a_client_reaches_neither_the_path_nor_the_field() {
        let path = sent(&scheduled(), "/JOBS//a/?x", "byzantine-schedule").unwrap_err();
        assert_eq!(path.kind, ProblemKind::NotOrderable);
        let field = sent(&scheduled(), "/other", "byzantine.schedule").unwrap_err();
        assert_eq!(field.kind, ProblemKind::InvalidHeader);
        let dropped = sent(&scheduled(), "/other", "byzantine-schedule").unwrap();
        assert!(dropped.fields().is_empty() && dropped.tick().is_none());
    }

    #[test]
    fn the_refusals_keep_the_words_that_leaves_hash() {
        let detail = |target, field| sent(&scheduled(), target, field).unwrap_err().detail;
        let path = "The path belongs to a scheduled job, which only the replicas can start.";
        assert_eq!(detail("/jobs/a", "x"), path);
        let field = "A header field could be read as `Byzantine-Schedule`.";
        assert_eq!(detail("/other", "byzantine.schedule"), field);
    }

    /// Old data: a log of version 3 can have that field.
    #[test]
    fn a_service_without_schedules_refuses_the_field_only_as_a_lookalike() {
        let mut request = sent(&unscheduled(), "/jobs/a", "x").unwrap();
        assert!(unscheduled().check(&request).is_ok());
        request.headers[0].0 = "byzantine.schedule".to_owned();
        assert!(unscheduled().check(&request).is_err());
        let earlier = unscheduled().of_version(crate::config::Behavior::V3);
        assert!(earlier.check(&request).is_ok());
    }

    #[test]
    fn a_gateway_refuses_every_spelling_of_a_reserved_field() {
        for name in ["time", "ordinal", "seed", "client", "schedule"] {
            for separator in "!#$%&'*+.^`|~".chars() {
                let field = format!("Byzantine{separator}{name}");
                let problem = sent(&unscheduled(), "/", &field).unwrap_err();
                assert_eq!(problem.kind, ProblemKind::InvalidHeader, "{field}");
            }
        }
        for field in ["byzantine", "byzantines.time", "x-byzantine.time"] {
            assert_eq!(sent(&unscheduled(), "/", field).unwrap().fields().len(), 1);
        }
    }

    #[test]
    fn a_tick_passes_and_a_copy_without_its_mark_does_not() {
        let mut tick = Request::of_tick(&job(), &job().tick(60_000).unwrap());
        assert!(scheduled().check(&tick).is_ok());
        tick.headers.clear();
        assert!(scheduled().check(&tick).is_err());
    }
}
