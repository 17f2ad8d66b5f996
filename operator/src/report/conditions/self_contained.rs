//! The condition `SelfContained`: whether the app connects to other services.
//!
//! No action and no other condition depends on it, so it is added to a finished plan.

use std::collections::BTreeMap;

use byzantine_status::{OutboundStatus, direct_calls};

use super::amend;
use crate::action::Statement;
use crate::report::wording::named;
use crate::report::{OutboundReason, Verdict};
use crate::shared::quotation::quoted;

const KIND: &str = "SelfContained";

/// The most destinations in the message.
const MAX_NAMED: usize = 10;

/// Sets the condition from the replicas that answered. A replica that cannot see its app's
/// connections has `None`. Without answers, the condition stays unchanged.
pub(crate) fn add_outbound(
    statement: &mut Statement,
    answers: &BTreeMap<u32, Option<OutboundStatus>>,
) {
    let reports = answers.iter();
    let reports = reports.filter_map(|(ordinal, it)| Some((*ordinal, it.as_ref()?)));
    let reports: Vec<_> = reports.collect();
    if !reports.is_empty() {
        amend(statement, KIND, &verdict(&reports));
    } else if !answers.is_empty() {
        statement.status.conditions.retain(|it| it.type_ != KIND);
    }
}

/// Computes the condition. Its message has no counts, so that the status is not written for every
/// connection.
fn verdict(reports: &[(u32, &OutboundStatus)]) -> Verdict<OutboundReason> {
    let mut seen = BTreeMap::<&str, Vec<u32>>::new();
    for (ordinal, report) in reports {
        for destination in &report.destinations {
            let ordinals = seen.entry(&destination.address).or_default();
            ordinals.push(*ordinal);
            ordinals.dedup();
        }
    }
    if seen.is_empty() {
        let message = "no app has connected to another service since its pod started";
        return Verdict::yes(OutboundReason::NoOutboundCalls, message);
    }
    let destinations = listed(seen, reports.len());
    let is_refused = reports.iter().all(|(_, it)| it.refuses_direct);
    let all = || reports.iter().flat_map(|(_, it)| &it.destinations);
    let advice = direct_calls::advice(all().map(|it| it.is_database), is_refused);
    if is_refused {
        let why = direct_calls::WHY_REFUSED;
        let message =
            format!("the app's connections to {destinations} are refused: {why}. Next: {advice}");
        return Verdict::no(OutboundReason::DirectCallsRefused, message);
    }
    if all().any(|it| it.is_database) {
        let message = format!(
            "the app connects to {destinations}. Every replica makes each call. Next: {advice}"
        );
        let reason = if reports.iter().all(|(_, it)| it.blocks_replays) {
            OutboundReason::OutboundReplaysBlocked
        } else {
            OutboundReason::OutboundCallsRepeat
        };
        return Verdict::no(reason, message);
    }
    let outcall = "make it an outcall with spec.outbound.upstreams, or move it to a worker";
    if reports.iter().all(|(_, it)| it.blocks_replays) {
        let message = format!(
            "the app connects to {destinations}. Every replica makes each call. Starts and \
             replays cannot connect, so a response that depends on the call cannot be replayed. \
             Next: {outcall}"
        );
        return Verdict::no(OutboundReason::OutboundReplaysBlocked, message);
    }
    let message = format!(
        "the app connects to {destinations}. Every replica makes each call, and every replay \
         repeats it. Next: {outcall}; or set spec.outbound.replays to Block. List the port of a \
         replica's own database in spec.outbound.databasePorts"
    );
    Verdict::no(OutboundReason::OutboundCallsRepeat, message)
}

/// Lists the destinations, the most often reported first. A replica may be faulty, so a destination
/// that only some report is followed by their names.
fn listed(seen: BTreeMap<&str, Vec<u32>>, replicas: usize) -> String {
    let mut seen = Vec::from_iter(seen);
    seen.sort_by_key(|(_, ordinals)| std::cmp::Reverse(ordinals.len()));
    let text = |(address, ordinals): &(&str, Vec<u32>)| match ordinals.len() {
        count if count == replicas => quoted(address),
        _ => format!("{} (reported by {})", quoted(address), named(ordinals)),
    };
    let mut texts: Vec<_> = seen.iter().take(MAX_NAMED).map(text).collect();
    if seen.len() > MAX_NAMED {
        texts.push(format!("and {} more", seen.len() - MAX_NAMED));
    }
    texts.join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::crd::Status;
    use crate::report::notes;

    fn report(blocks: bool, addresses: &[&str], allowed: u64) -> Value {
        let destination = |it: &&str| json!({"address": it, "allowed": allowed});
        let destinations: Value = addresses.iter().map(destination).collect();
        json!({"blocksReplays": blocks, "destinations": destinations})
    }

    fn after(status: &Status, now: i64, answers: &[Value]) -> Status {
        let mut statement = Statement {
            status: status.clone(),
            before: None,
            resource_version: String::new(),
            now,
        };
        let read = |it: &Value| serde_json::from_value(it.clone()).unwrap();
        let answers = (0..).zip(answers.iter().map(read)).collect();
        add_outbound(&mut statement, &answers);
        statement.status
    }

    #[test]
    fn the_first_destination_is_a_warning_and_further_connections_change_nothing() {
        let quiet = after(&Status::default(), 1, &[report(false, &[], 0)]);
        assert_eq!(quiet.condition(KIND).unwrap().status, "True");
        let calling = |count| {
            let both = ["a.example:25", "pay.example:443"];
            [report(false, &both, count), report(false, &both[1..], 1)]
        };
        let first = after(&quiet, 2, &calling(1));
        let condition = first.condition(KIND).unwrap();
        assert_eq!(condition.reason, "OutboundCallsRepeat");
        let named = "connects to pay.example:443, a.example:25 (reported by r0). ";
        assert!(condition.message.contains(named), "{}", condition.message);
        assert!(notes(&quiet, &first)[0].warning);
        assert_eq!(after(&first, 3, &calling(9)), first);
        assert_eq!(after(&first, 3, &[]), first);
        assert_eq!(after(&first, 3, &[Value::Null]), Status::default());
    }

    #[test]
    fn a_refusal_names_the_field_and_a_database_gets_no_advice_for_http() {
        for (is_database, said, unsaid) in [
            (false, "spec.outbound.upstreams", "shared database"),
            (true, "shared database", "upstreams"),
        ] {
            let destination = json!({"address": "a.example:7", "isDatabase": is_database});
            let answer = json!({"refusesDirect": true, "destinations": [destination]});
            let status = after(&Status::default(), 1, &[answer]);
            let condition = status.condition(KIND).unwrap();
            assert_eq!(condition.reason, "DirectCallsRefused");
            let text = &condition.message;
            assert!(text.contains(said) && !text.contains(unsaid), "{text}");
            assert!(text.contains("a.example:7") && text.contains("spec.outbound.direct"));
        }
    }

    #[test]
    fn replays_count_as_blocked_only_when_every_replica_blocks_them() {
        for (blocks, reason) in [
            (false, "OutboundCallsRepeat"),
            (true, "OutboundReplaysBlocked"),
        ] {
            let answers = [true, blocks].map(|it| report(it, &["pay.example:443"], 1));
            let status = after(&Status::default(), 1, &answers);
            assert_eq!(status.condition(KIND).unwrap().reason, reason);
        }
    }
}
