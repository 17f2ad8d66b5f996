//! Unordered reads are in no log. Each must show the state and the time of a sequence in it, and
//! takes the position of that sequence's last leaf when real time is checked.

use std::rc::Rc;

use byzantine_consensus::{Sequence, Settled};

use super::Violation;
use crate::app::Bank;
use crate::client::Call;

/// The bank after a sequence of the log.
pub fn bank_after(log: &[Rc<Settled>], last: Sequence) -> Bank {
    let mut bank = Bank::default();
    let earlier = log.iter().take_while(|it| it.sequence <= last);
    for item in earlier.filter_map(|it| it.call_items()).flatten() {
        bank.call(&item.request);
    }
    bank
}

/// Checks each read against the log, and gives it its position.
pub fn place_reads(log: &[Rc<Settled>], calls: &mut [Call]) -> Result<(), Violation> {
    for call in calls {
        let Some(returned) = &mut call.returned else {
            continue;
        };
        let Some((sequence, time)) = returned.read_at else {
            continue;
        };
        let settled = log
            .iter()
            .find(|it| it.sequence == sequence && it.time == time);
        let value = call
            .operation
            .apply(&mut bank_after(log, sequence).balances);
        let Some(settled) = settled.filter(|_| value == returned.content) else {
            let detail = format!("a client read {returned:?}, and the log has {value}");
            return Err(Violation::new("linearizability", detail));
        };
        returned.position = settled.size - 1;
    }
    Ok(())
}
