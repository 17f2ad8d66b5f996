//! The whole state as text: a format line, then each row as a JSON array of its table and values.
//!
//! Rows are sorted by primary key, so equal states give equal bytes on every replica.

use std::error::Error;

use rusqlite::types::{Value as Column, ValueRef};
use rusqlite::{Connection, params_from_iter};
use serde_json::{Value, json};

use crate::answer::{Answer, Code, Result};
use crate::limits::MAX_SNAPSHOT_BYTES;

/// Where the sidecar gets and puts snapshots.
pub const SNAPSHOT_PATH: &str = "/byzantine/snapshot";

const FORMAT: &str = "byzantine-bank-snapshot/v1\n";

/// The last line, without which a snapshot is incomplete.
const END: &str = "end\n";

/// Every table in `schema.sql`. Each primary key is among the first two columns.
const TABLES: [&str; 9] = [
    "applied",
    "capacity",
    "banks",
    "recoveries",
    "currencies",
    "balances",
    "nicknames",
    "positions",
    "orders",
];

pub(crate) fn export(database: &Connection) -> Result<Answer> {
    let mut text = FORMAT.to_owned();
    for table in TABLES {
        let mut select = database.prepare(&format!("SELECT * FROM {table} ORDER BY 1, 2"))?;
        let columns = select.column_count();
        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            let mut line = vec![Value::from(table)];
            for column in 0..columns {
                line.push(match row.get_ref(column)? {
                    ValueRef::Integer(number) => number.into(),
                    _ => row.get::<_, String>(column)?.into(),
                });
            }
            text.push_str(&Value::Array(line).to_string());
            text.push('\n');
            // The sidecar would discard it, and the rest could exhaust the memory.
            if text.len() + END.len() > MAX_SNAPSHOT_BYTES {
                return Code::Full.refuse(
                    "the state is too large for a snapshot; remove snapshotPath from the manifest",
                );
            }
        }
    }
    Ok(Answer::new(200, "text/plain; charset=utf-8", text + END))
}

pub(crate) fn import(database: &Connection, snapshot: &[u8]) -> Result<Answer> {
    let text = str::from_utf8(snapshot).ok();
    let Some(rows) = text.and_then(|it| it.strip_prefix(FORMAT)?.strip_suffix(END)) else {
        return Code::Invalid.refuse("this is not a complete snapshot of this release of the bank");
    };
    for table in TABLES {
        database.execute(&format!("DELETE FROM {table}"), [])?;
    }
    for (number, line) in (2..).zip(rows.lines()) {
        insert(database, line).map_err(|error| {
            Code::Invalid.error(format!(
                "cannot load line {number} of the snapshot: {error}"
            ))
        })?;
    }
    let applied = crate::applied(database);
    let applied = applied.map_err(|_| Code::Invalid.error("the snapshot has no valid ordinal"))?;
    Ok(Answer::ok(&json!({ "ordinal": applied.ordinal })))
}

fn insert(database: &Connection, line: &str) -> std::result::Result<(), Box<dyn Error>> {
    let mut values = serde_json::from_str::<Vec<Value>>(line)?.into_iter();
    let name = values.next().unwrap_or_default();
    let table = TABLES.into_iter().find(|table| name == *table);
    let table = table.ok_or("it names no table")?;
    let places = vec!["?"; values.len()].join(", ");
    let columns = values.map(|value| match value {
        Value::String(text) => Column::Text(text),
        other => other.as_i64().map_or(Column::Null, Column::Integer),
    });
    let mut insert = database.prepare_cached(&format!("INSERT INTO {table} VALUES ({places})"))?;
    insert.execute(params_from_iter(columns))?;
    Ok(())
}
