//! The witness of linearizability: the order of the ledger. Replayed on a bank of its own, it
//! must give every answer that a client was given, and agree with real time.

use std::collections::BTreeMap;
use std::rc::Rc;

use byzantine_consensus::{RequestId, Settled, SettledAnswer};

use super::verdicts::is_verdict;
use super::{HOUR, Violation};
use crate::app::Bank;
use crate::client::Call;

/// The leaves of each request's calls: more than one only where it was forgotten in between.
pub type Runs = BTreeMap<RequestId, Vec<u64>>;

/// Replays the log, and compares it with what clients saw.
pub fn witness(
    log: &[Rc<Settled>],
    calls: &[Call],
    odd_apps: bool,
) -> Result<(Bank, Runs), Violation> {
    let (mut bank, mut runs) = (Bank::default(), Runs::new());
    for settled in log {
        let missing = || Violation::new("validity", "the log has a call without its request");
        for item in settled.call_items().ok_or_else(missing)? {
            bank.call(&item.request);
            is_the_banks(&settled.answers[item.place.index as usize], &bank, odd_apps)?;
            runs.entry(item.request_id)
                .or_default()
                .push(settled.size_before + u64::from(item.place.index));
        }
    }
    calls.iter().try_for_each(|call| is_in_the_log(call, log))?;
    order_respects_time(calls)?;
    Ok((bank, runs))
}

/// Where answers were lost, or apps are odd, a 502 may stand in the answer's place.
fn is_the_banks(settled: &SettledAnswer, bank: &Bank, odd_apps: bool) -> Result<(), Violation> {
    let (call, content) = (settled.call, &settled.answer.content);
    let marked = odd_apps && content.starts_with(format!("{} at ", bank.last).as_bytes());
    let right = *content == bank.last || marked || is_verdict(&settled.answer);
    Violation::unless(
        right && call == Some(bank.applied) && bank.is_sound(),
        "linearizability",
        || format!("call {call:?} answered {content:?} at {bank:?}"),
    )
}

fn is_in_the_log(call: &Call, log: &[Rc<Settled>]) -> Result<(), Violation> {
    let Some(returned) = call.returned.as_ref().filter(|it| it.read_at.is_none()) else {
        return Ok(());
    };
    let settled = log.get(log.partition_point(|it| it.size <= returned.position));
    Violation::unless(
        settled.is_none_or(|it| it.time.0 + HOUR >= call.clock.0),
        "time",
        || format!("{:?} ran long before it was sent", call.id),
    )?;
    let found = settled.and_then(|it| {
        it.answers
            .get(usize::try_from(returned.position - it.size_before).ok()?)
    });
    let kept =
        found.is_some_and(|it| it.request_id == call.id && it.answer.content == returned.content);
    Violation::unless(kept, "durability", || {
        format!("a client was proven {returned:?}, the log has {found:?}")
    })
}

/// What returned before another was sent stands before it.
fn order_respects_time(calls: &[Call]) -> Result<(), Violation> {
    let answered = |call: &Call| call.returned.as_ref().map(|it| (it.at, it.position));
    let mut returns: Vec<(u64, u64)> = calls.iter().filter_map(answered).collect();
    returns.sort_unstable();
    let mut sent: Vec<(u64, u64)> = calls
        .iter()
        .filter_map(|call| Some((call.invoked, call.returned.as_ref()?.position)))
        .collect();
    sent.sort_unstable();
    let (mut passed, mut highest) = (0, None);
    for (invoked, position) in sent {
        while let Some((at, done)) = returns.get(passed).filter(|(at, _)| *at < invoked) {
            debug_assert!(*at < invoked, "only what returned before counts");
            highest = highest.max(Some(*done));
            passed += 1;
        }
        if highest > Some(position) {
            let detail = format!("leaf {position} was asked for after leaf {highest:?} was known");
            return Err(Violation::new("linearizability", detail));
        }
    }
    Ok(())
}
