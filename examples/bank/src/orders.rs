//! The table of orders.

use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Row, params};

use crate::answer::{Code, Result};
use crate::capacity;
use crate::column::Json;
use crate::order::{Order, State};

pub(crate) fn find(database: &Connection, id: &str) -> Result<Option<Order>> {
    let mut select = database.prepare_cached("SELECT * FROM orders WHERE id = ?1")?;
    Ok(select.query_row([id], read).optional()?)
}

pub(crate) fn get(database: &Connection, id: &str) -> Result<Order> {
    let detail = "this bank has no such order; check the id, or wait for a courier to bring it";
    find(database, id)?.ok_or_else(|| Code::NotFound.error(detail))
}

pub(crate) fn insert(database: &Connection, order: &Order) -> Result<()> {
    let insert = "INSERT INTO orders VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)";
    database.prepare_cached(insert)?.execute(params![
        capacity::next_number(database)?,
        order.id,
        order.terms.payer,
        order.terms.receiver,
        Json(&order.terms),
        order.state.as_str(),
        Json(order.reason),
    ])?;
    Ok(())
}

pub(crate) fn store_outcome(database: &Connection, order: &Order) -> Result<()> {
    let update = "UPDATE orders SET state = ?2, reason = ?3 WHERE id = ?1 AND state = 'pending'";
    let values = params![order.id, order.state.as_str(), Json(order.reason)];
    let changed = database.prepare_cached(update)?.execute(values)?;
    assert_eq!(changed, 1, "only a pending order gets an outcome");
    Ok(())
}

pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<Order> {
    let (Json(terms), Json(reason)) = (row.get("terms")?, row.get("reason")?);
    let state: String = row.get("state")?;
    Ok(Order {
        id: row.get("id")?,
        terms,
        state: State::parse(&state).ok_or(FromSqlError::InvalidType)?,
        reason,
    })
}
