//! A wallet that keeps its place: an ordinary HTTP service with durable state, on `SQLite`.
//!
//! Equal requests in equal order give equal answers: no clock, chance or map order is in them.
//! The ordinal that Byzantine gives a request and the answer to it are stored in the transaction
//! that moves the money, so that after a crash all three tell the same story.

mod bank;
mod snapshot;
mod statements;

use std::cmp::Ordering;
use std::path::Path;

use bytes::Bytes;
use http::Request;
use rusqlite::{Connection, Result, TransactionBehavior, params};
use serde::{Deserialize, Serialize};
use serde_json::json;

const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS accounts (
    owner TEXT PRIMARY KEY,
    balance INTEGER NOT NULL CHECK (balance >= 0)
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS applied (
    only INTEGER PRIMARY KEY CHECK (only = 1),
    ordinal INTEGER NOT NULL,
    status INTEGER NOT NULL,
    body TEXT NOT NULL
) STRICT;
INSERT OR IGNORE INTO applied (only, ordinal, status, body) VALUES (1, 0, 200, '');
";

/// What a request is answered with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// JSON.
    pub body: String,
}

fn told(status: u16, content: &serde_json::Value) -> Answer {
    let body = format!("{content}\n");
    Answer { status, body }
}

/// A problem of RFC 9457; `detail` says what is wrong, and what to do.
fn refused(status: u16, detail: &str) -> Answer {
    told(status, &json!({ "status": status, "detail": detail }))
}

/// The open database.
pub struct Wallet {
    database: Connection,
}

impl Wallet {
    /// Opens or creates `wallet.db` in a directory.
    ///
    /// # Errors
    /// The database's.
    pub fn open(directory: &Path) -> Result<Self> {
        let mut database = Connection::open(directory.join("wallet.db"))?;
        database.set_transaction_behavior(TransactionBehavior::Immediate);
        database.pragma_update(None, "journal_mode", "WAL")?;
        // What was answered must outlast a power cut.
        database.pragma_update(None, "synchronous", "FULL")?;
        database.execute_batch(SCHEMA)?;
        Ok(Self { database })
    }

    /// Upgrades the database to schema 2, which adds `GET /statements/{owner}`.
    ///
    /// # Errors
    /// The database's.
    pub fn with_statements(mut self) -> Result<Self> {
        let transaction = self.database.transaction()?;
        transaction.execute_batch(statements::SCHEMA)?;
        transaction.commit()?;
        Ok(self)
    }

    /// Answers a request in one transaction: one with an ordinal in its turn, any other at once.
    ///
    /// # Errors
    /// The database's: then nothing happened, and there is no answer.
    pub fn answer(&mut self, request: &Request<Bytes>) -> Result<Answer> {
        let transaction = self.database.transaction()?;
        let answer = match ordinal(request) {
            // An unordered read: it has no turn, and nothing of it is stored.
            Some(0) if request.method().is_safe() => bank::answer(&transaction, request)?,
            Some(ordinal) => answer_in_turn(&transaction, ordinal, request)?,
            None if request.uri().path() == snapshot::PATH => {
                snapshot::answer(&transaction, request)?
            }
            None => bank::answer(&transaction, request)?,
        };
        transaction.commit()?;
        Ok(answer)
    }
}

/// The request's place in the order that all replicas agreed on; the sidecar alone gives it one.
fn ordinal(request: &Request<Bytes>) -> Option<i64> {
    let value = request.headers().get("byzantine-ordinal")?;
    let number = value.to_str().ok().and_then(|text| text.parse().ok());
    // What is no number has no turn.
    Some(number.unwrap_or(-1))
}

/// Answers the last request again as it was answered, and runs only what comes after it. Numbers
/// may be left out: the sidecar uses some up without a call.
fn answer_in_turn(database: &Connection, ordinal: i64, request: &Request<Bytes>) -> Result<Answer> {
    let (last, answer) = applied(database)?;
    match ordinal.cmp(&last) {
        Ordering::Less => Ok(refused(409, "this request is in the past")),
        Ordering::Equal => Ok(answer),
        Ordering::Greater => {
            let answer = bank::answer(database, request)?;
            store_applied(database, ordinal, &answer)?;
            Ok(answer)
        }
    }
}

/// The last ordinal and its answer.
fn applied(database: &Connection) -> Result<(i64, Answer)> {
    database.query_row("SELECT ordinal, status, body FROM applied", [], |row| {
        let (status, body) = (row.get(1)?, row.get(2)?);
        Ok((row.get(0)?, Answer { status, body }))
    })
}

fn store_applied(database: &Connection, ordinal: i64, answer: &Answer) -> Result<()> {
    let update = "UPDATE applied SET ordinal = ?1, status = ?2, body = ?3";
    database.execute(update, params![ordinal, answer.status, answer.body])?;
    Ok(())
}
