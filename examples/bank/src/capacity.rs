//! How many orders the bank may store. The administrator can raise the limit.

use rusqlite::Connection;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::limits::{DEFAULT_CAPACITY, MAX_CAPACITY};

#[derive(Serialize)]
pub(crate) struct Capacity {
    used: i64,
    limit: i64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Setting {
    limit: i64,
}

pub(crate) fn read(database: &Connection) -> Result<Capacity> {
    let mut select = database.prepare_cached(
        "SELECT coalesce((SELECT max(number) FROM orders), 0),
                coalesce((SELECT orders FROM capacity), ?1)",
    )?;
    let (used, limit) = select.query_row([DEFAULT_CAPACITY], |row| row.try_into())?;
    Ok(Capacity { used, limit })
}

/// `PUT /capacity`: sets the limit.
pub(crate) fn put(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    call.require_administrator()?;
    let Setting { limit } = call.json()?;
    if !(DEFAULT_CAPACITY..=MAX_CAPACITY).contains(&limit) {
        return Code::Invalid.refuse(format!(
            "the limit must be from {DEFAULT_CAPACITY} to {MAX_CAPACITY} orders"
        ));
    }
    database.execute("REPLACE INTO capacity VALUES (1, ?1)", [limit])?;
    Ok(Answer::ok(&json!(read(database)?)))
}

/// The number that the next order gets, if there is room for it.
pub(crate) fn next_number(database: &Connection) -> Result<i64> {
    let Capacity { used, limit } = read(database)?;
    if used < limit {
        return Ok(used + 1);
    }
    let step = if used < MAX_CAPACITY {
        "ask its administrator to raise the limit with PUT /capacity"
    } else {
        "the limit cannot be raised further, so use another bank"
    };
    Code::Full.refuse(format!(
        "this bank has reached its limit of {limit} orders; {step}"
    ))
}
