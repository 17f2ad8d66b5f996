//! `GET /totals`: the sums with which anyone can check that no money was created or lost.
//!
//! For each currency, balances + escrow + sent = issued. Each sum is computed from its own table.

use std::collections::BTreeMap;

use rusqlite::{Connection, Row};
use serde::Serialize;
use serde_json::json;

use crate::answer::{Answer, Result};
use crate::order::State;
use crate::{capacity, peers};

#[derive(Default, Serialize)]
struct Totals {
    issued: i64,
    balances: i64,
    escrow: i64,
    sent: i64,
    positions: BTreeMap<String, Position>,
}

#[derive(Serialize)]
struct Position {
    sent: i64,
    reserved: i64,
}

pub(crate) fn show(database: &Connection) -> Result<Answer> {
    let bank = peers::own(database)?.origin;
    let mut currencies = BTreeMap::<String, Totals>::new();
    let mut add = |select, apply: fn(&mut Totals, &Row<'_>) -> rusqlite::Result<()>| {
        let mut select = database.prepare_cached(select)?;
        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            apply(currencies.entry(row.get("currency")?).or_default(), row)?;
        }
        rusqlite::Result::<()>::Ok(())
    };
    add("SELECT * FROM currencies", |totals, row| {
        totals.issued = row.get("supply")?;
        Ok(())
    })?;
    let held = "SELECT currency, sum(balance), sum(escrow) FROM balances GROUP BY currency";
    add(held, |totals, row| {
        (totals.balances, totals.escrow) = (row.get(1)?, row.get(2)?);
        Ok(())
    })?;
    add("SELECT * FROM positions", |totals, row| {
        let (sent, reserved) = (row.get("sent")?, row.get("reserved")?);
        totals.sent += sent;
        let position = Position { sent, reserved };
        totals.positions.insert(row.get("peer")?, position);
        Ok(())
    })?;

    let mut count = database.prepare_cached("SELECT count(*) FROM orders WHERE state = ?1")?;
    let mut orders = BTreeMap::<&str, i64>::new();
    for state in State::ALL.map(State::as_str) {
        orders.insert(state, count.query_row([state], |row| row.get(0))?);
    }
    let totals = json!({
        "bank": bank,
        "currencies": currencies,
        "orders": orders,
        "capacity": capacity::read(database)?,
    });
    Ok(Answer::ok(&totals))
}
