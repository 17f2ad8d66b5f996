//! What this bank and each peer owe each other.

use rusqlite::{Connection, params};

use crate::answer::Result;

/// What the peer would owe this bank if all its pending orders were accepted. It can be negative.
pub(crate) fn exposure(database: &Connection, peer: &str, currency: &str) -> Result<i64> {
    let mut select = database.prepare_cached(
        "SELECT coalesce(sum(reserved - sent), 0) FROM positions WHERE peer = ?1 AND currency = ?2",
    )?;
    Ok(select.query_row([peer, currency], |row| row.get(0))?)
}

/// Adds to the net amount sent to a peer, and to the amount reserved for its pending orders.
pub(crate) fn add(
    database: &Connection,
    peer: &str,
    currency: &str,
    sent: i64,
    reserved: i64,
) -> Result<()> {
    let insert = "INSERT OR IGNORE INTO positions VALUES (?1, ?2, 0, 0)";
    database.prepare_cached(insert)?.execute([peer, currency])?;
    let mut update = database.prepare_cached(
        "UPDATE positions SET sent = sent + ?3, reserved = reserved + ?4
         WHERE peer = ?1 AND currency = ?2",
    )?;
    update.execute(params![peer, currency, sent, reserved])?;
    Ok(())
}
