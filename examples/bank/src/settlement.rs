//! The life of an order, and the only code that moves money.
//!
//! `pending` travels forward along the route, and the outcome travels back. A bank that has stored
//! an order as pending may have passed it on, so it waits for the next bank however long that takes.
//! Only the last bank decides.

use rusqlite::Connection;
use serde::Deserialize;
use serde_json::json;

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::limits::{DEFAULT_LIFETIME_MS, MAX_LIFETIME_MS};
use crate::order::{Neighbors, Order, Reason, State, Terms};
use crate::peers::{self, Entry};
use crate::{capacity, orders, positions, receipt, wallets};

/// The state in which an order ends, and the reason for a rejection.
type Outcome = (State, Option<Reason>);

pub(crate) const ACCEPTED: Outcome = (State::Accepted, None);
pub(crate) const REJECTED: Outcome = (State::Rejected, Some(Reason::Receiver));
const EXPIRED: Outcome = (State::Rejected, Some(Reason::Expired));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewOrder {
    receiver: String,
    amount: i64,
    currency: String,
    route: Option<Vec<String>>,
    deadline: Option<i64>,
}

/// `POST /orders`: moves the signer's money into escrow.
pub(crate) fn place(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let payer = call.signer()?.to_owned();
    let (new, own) = (call.json::<NewOrder>()?, peers::own(database)?);
    let terms = Terms {
        payer,
        serial: capacity::next_number(database)?,
        receiver: new.receiver,
        amount: new.amount,
        currency: new.currency,
        route: new.route.unwrap_or_else(|| vec![own.origin.clone()]),
        deadline: new.deadline.unwrap_or(call.time + DEFAULT_LIFETIME_MS),
    };
    terms.check()?;
    if !(1..=MAX_LIFETIME_MS).contains(&(terms.deadline - call.time)) {
        return Code::Invalid.refuse(format!(
            "the deadline must be within a week after the agreed time, {} ms since 1970",
            call.time
        ));
    }
    check_first_hop(database, &own, &terms.route)?;
    let (amount, currency) = (terms.amount, &terms.currency);
    let balance = wallets::balance(database, &terms.payer, currency)?;
    if balance < amount {
        return Code::InsufficientFunds.refuse(format!(
            "the wallet has {balance} {currency}, and the order needs {amount}; order less"
        ));
    }
    wallets::add(database, &terms.payer, currency, -amount, amount)?;
    let order = Order::pending(terms);
    orders::insert(database, &order)?;
    Ok(Answer::created(&json!(order)))
}

/// `POST /orders/ID/accept` and `/reject`: the receiver's decision.
pub(crate) fn decide(
    database: &Connection,
    call: &Call<'_>,
    id: &str,
    decision: Outcome,
) -> Result<Answer> {
    let (own, mut order) = (peers::own(database)?, orders::get(database, id)?);
    call.require_signer(&order.terms.receiver, "the receiver")?;
    if let Some(last) = order.terms.route.last().filter(|it| **it != own.origin) {
        return Code::NotLast.refuse(format!("only the last bank decides; send this to {last}"));
    }
    if order.state == State::Pending {
        let late = call.time > order.terms.deadline;
        conclude(
            database,
            &own,
            &mut order,
            if late { EXPIRED } else { decision },
        )?;
    }
    if order.state == decision.0 {
        Ok(Answer::ok(&json!(order)))
    } else if order.reason == Some(Reason::Expired) {
        // Unlike a refusal, this keeps the rejection.
        Ok(Code::Expired.answer("the deadline has passed; ask the payer for a new order"))
    } else {
        already_decided(&order)
    }
}

/// `POST /receipts`: takes a pending order from the previous bank, or an outcome from the next.
pub(crate) fn redeem(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let own = peers::own(database)?;
    let (stated, sender) = receipt::check(database, &own, call.request.body())?;
    let (order, changed) = if stated.state == State::Pending {
        match orders::find(database, &stated.id)? {
            Some(known) => (known, false),
            None => (admit(database, call, &own, &sender, stated.terms)?, true),
        }
    } else {
        let mut order = orders::get(database, &stated.id)?;
        let changed = order.state == State::Pending;
        if changed {
            conclude(database, &own, &mut order, (stated.state, stated.reason))?;
        } else if order.state != stated.state {
            return already_decided(&order);
        }
        (order, changed)
    };
    let mut result = json!(order);
    result["changed"] = changed.into();
    Ok(Answer::ok(&result))
}

/// `POST /expired`: the receipt for terms whose deadline has passed.
///
/// Unknown terms are rejected without being stored: if they arrive later, [`admit`] rejects them too.
pub(crate) fn expire(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let (terms, own) = (call.json::<Terms>()?, peers::own(database)?);
    terms.check()?;
    let is_last = terms.neighbors(&own.origin)?.next.is_none();
    if call.time <= terms.deadline {
        return Code::NotExpired.refuse(format!(
            "the agreed time is {}; try again after the deadline, {}",
            call.time, terms.deadline
        ));
    }
    let known = orders::find(database, &terms.id())?;
    let mut order = known.unwrap_or_else(|| Order::rejected(terms, Reason::Expired));
    if order.state == State::Pending && is_last {
        conclude(database, &own, &mut order, EXPIRED)?;
    }
    Ok(receipt::issue(&order))
}

fn check_first_hop(database: &Connection, own: &Entry, route: &[String]) -> Result<()> {
    if route.first() != Some(&own.origin) {
        return Code::Invalid.refuse(format!("the route must start here, at {}", own.origin));
    }
    let Some(next) = route.get(1) else {
        return Ok(());
    };
    let Some(peer) = peers::by_origin(database, next)? else {
        return Code::NoRoute.refuse(format!(
            "{next} is not a peer of this bank; route through one that GET /banks lists"
        ));
    };
    peer.shortfall(own).map_or(Ok(()), |(shared, required)| {
        Code::Notaries.refuse(format!(
            "{next} shares {shared} notaries with this bank, and {required} are required; \
             route through a virtual bank"
        ))
    })
}

/// Stores a new order from the previous bank: pending with a reservation, or rejected.
fn admit(
    database: &Connection,
    call: &Call<'_>,
    own: &Entry,
    sender: &Entry,
    terms: Terms,
) -> Result<Order> {
    let order = if call.time > terms.deadline {
        Order::rejected(terms, Reason::Expired)
    } else if let Some(reason) = objection(database, own, sender, &terms)? {
        Order::rejected(terms, reason)
    } else {
        positions::add(database, &sender.origin, &terms.currency, 0, terms.amount)?;
        Order::pending(terms)
    };
    orders::insert(database, &order)?;
    Ok(order)
}

fn objection(
    database: &Connection,
    own: &Entry,
    sender: &Entry,
    terms: &Terms,
) -> Result<Option<Reason>> {
    if sender.shortfall(own).is_some() {
        return Ok(Some(Reason::Notaries));
    }
    if let Some(next) = terms.neighbors(&own.origin)?.next {
        match peers::by_origin(database, next)? {
            None => return Ok(Some(Reason::NoRoute)),
            Some(peer) if peer.shortfall(own).is_some() => return Ok(Some(Reason::Notaries)),
            Some(_) => {}
        }
    }
    let exposure = positions::exposure(database, &sender.origin, &terms.currency)?;
    Ok((exposure + terms.amount > sender.limit(&terms.currency)).then_some(Reason::Limit))
}

/// Ends a pending order. It cannot be refused, because its amount has been set aside.
fn conclude(database: &Connection, own: &Entry, order: &mut Order, outcome: Outcome) -> Result<()> {
    (order.state, order.reason) = outcome;
    orders::store_outcome(database, order)?;
    let terms = &order.terms;
    let (amount, currency) = (terms.amount, &terms.currency);
    let paid = if outcome == ACCEPTED { amount } else { 0 };
    let Neighbors { previous, next } = terms.neighbors(&own.origin)?;
    match previous {
        None => wallets::add(database, &terms.payer, currency, amount - paid, -amount)?,
        Some(peer) => positions::add(database, peer, currency, -paid, -amount)?,
    }
    match next {
        _ if paid == 0 => Ok(()),
        None => wallets::add(database, &terms.receiver, currency, paid, 0),
        Some(peer) => positions::add(database, peer, currency, paid, 0),
    }
}

fn already_decided<T>(order: &Order) -> Result<T> {
    Code::Decided.refuse(format!(
        "the order has been {}, which is final",
        order.state
    ))
}
