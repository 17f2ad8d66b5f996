//! `GET /orders`: filtered lists, one page at a time.

use std::collections::BTreeMap;
use std::str::FromStr;

use rusqlite::{Connection, Row, params};
use serde_json::{Value, json};

use crate::answer::{Answer, Code, Error, Result};
use crate::call::Call;
use crate::limits::{DEFAULT_PAGE, MAX_PAGE};
use crate::names::key_in_url;
use crate::order::State;
use crate::orders;

const SELECT: &str = "SELECT orders.*,
    (SELECT nickname FROM nicknames WHERE wallet = payer) AS payerNickname,
    (SELECT nickname FROM nicknames WHERE wallet = receiver) AS receiverNickname
    FROM orders";

pub(crate) fn list(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let query = call.query(&["state", "wallet", "for", "sort", "limit", "cursor"])?;
    let state = query.get("state");
    if state.is_some_and(|state| State::parse(state).is_none()) {
        return Err(invalid("state", "pending, accepted or rejected"));
    }
    let wallet = query.get("wallet").map(|key| key_in_url(key)).transpose()?;
    let by_reader = match query.get("for").map(String::as_str) {
        None => "1",
        Some("courier") => "number IN (SELECT number FROM courier_orders WHERE due < ?3)",
        Some(_) => return Err(invalid("for", "courier")),
    };
    let (beyond, direction, start) = match query.get("sort").map(String::as_str) {
        None | Some("oldest") => (">", "ASC", 0),
        Some("newest") => ("<", "DESC", i64::MAX),
        Some(_) => return Err(invalid("sort", "oldest or newest")),
    };
    let cursor = number(&query, "cursor", start);
    let cursor = cursor.ok_or_else(|| invalid("cursor", "the value of `next` in a page"))?;
    let limit = number(&query, "limit", DEFAULT_PAGE).filter(|it| (1..=MAX_PAGE).contains(it));
    let limit = limit.ok_or_else(|| invalid("limit", &format!("from 1 to {MAX_PAGE}")))?;

    // Separate statements let SQLite use an index for each filter.
    let by_state = state.map_or("1", |_| "state = ?1");
    let by_wallet = wallet
        .as_ref()
        .map_or("1", |_| "(payer = ?2 OR receiver = ?2)");
    let mut select = database.prepare_cached(&format!(
        "{SELECT} WHERE {by_state} AND {by_wallet} AND {by_reader} AND number {beyond} ?4
         ORDER BY number {direction} LIMIT ?5"
    ))?;
    let values = params![state, wallet, call.time, cursor, limit + 1];
    let rows = select.query_map(values, entry)?;
    let mut orders = rows.collect::<rusqlite::Result<Vec<_>>>()?;
    let more = orders.len() > limit.into();
    orders.truncate(limit.into());
    let next = orders.last().filter(|_| more).map(|last| &last["number"]);
    let page = json!({ "time": call.time, "orders": orders, "next": next });
    Ok(Answer::ok(&page))
}

fn entry(row: &Row<'_>) -> rusqlite::Result<Value> {
    let mut entry = json!(orders::read(row)?);
    entry["number"] = row.get::<_, i64>("number")?.into();
    for name in ["payerNickname", "receiverNickname"] {
        entry[name] = row.get::<_, Option<String>>(name)?.into();
    }
    Ok(entry)
}

fn number<T: FromStr>(query: &BTreeMap<String, String>, name: &str, default: T) -> Option<T> {
    query.get(name).map_or(Some(default), |it| it.parse().ok())
}

fn invalid(name: &str, expected: &str) -> Error {
    Code::Invalid.error(format!("the parameter `{name}` must be {expected}"))
}
