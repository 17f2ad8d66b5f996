//! A bank whose orders cross to other banks as certified responses, which untrusted couriers carry.
//!
//! Each bank is a `Durable` service of its own. It calls nobody and has no clock: the time, the
//! caller's key and the order of requests come from the sidecar. `settlement` has the rules that
//! move money, and `receipt` decides which messages of other banks to believe.

mod answer;
mod call;
mod capacity;
mod column;
pub mod courier;
mod currencies;
mod limits;
mod listing;
mod names;
mod notaries;
mod order;
mod orders;
mod page;
mod peers;
mod positions;
mod receipt;
mod recoveries;
mod routes;
mod settlement;
mod snapshot;
mod totals;
mod wallets;

use std::cmp::Ordering;
use std::path::Path;

use bytes::Bytes;
use byzantine_proof::{CLIENT_HEADER, PublicKey};
use http::{Method, Request};
use rusqlite::{Connection, Transaction, TransactionBehavior, params};
use serde_json::json;

pub use answer::Answer;
use answer::{Code, Result, atomically};
use call::Call;
use column::Json;
pub use limits::{MAX_AMOUNT, MAX_BODY_BYTES, MAX_SNAPSHOT_BYTES};
pub use order::{Order, Reason, State, Terms};
pub use receipt::{RECEIPT_TYPE, save_response};
pub use snapshot::SNAPSHOT_PATH;

/// More than the number of distinct SQL statements.
const CACHED_STATEMENTS: usize = 64;

/// One replica's database.
pub struct Bank {
    database: Connection,
    administrator: String,
}

/// The last ordered request.
struct Applied {
    ordinal: i64,
    time: i64,
    answer: Answer,
}

impl Bank {
    /// Opens or creates `bank.db` in a directory. All replicas need the same administrator.
    ///
    /// # Errors
    /// If the database cannot be opened.
    pub fn open(directory: &Path, administrator: PublicKey) -> rusqlite::Result<Self> {
        let mut database = Connection::open(directory.join("bank.db"))?;
        database.set_transaction_behavior(TransactionBehavior::Immediate);
        database.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
        database.pragma_update(None, "journal_mode", "WAL")?;
        // A response must survive a power failure.
        database.pragma_update(None, "synchronous", "FULL")?;
        database.execute_batch(include_str!("schema.sql"))?;
        Ok(Self {
            database,
            administrator: administrator.to_base64(),
        })
    }

    /// Answers a request from the sidecar, in one transaction.
    ///
    /// # Errors
    /// If the database fails. Nothing has changed then.
    pub fn answer(&mut self, request: &Request<Bytes>) -> rusqlite::Result<Answer> {
        let mut transaction = self.database.transaction()?;
        let last = applied(&transaction)?;
        let agreed = number(request, "byzantine-time").unwrap_or_default();
        let call = Call {
            request,
            // `/expired` relies on a time that never goes back.
            time: agreed.max(last.time),
            client: header(request, CLIENT_HEADER),
            administrator: &self.administrator,
        };
        let answer = match number(request, "byzantine-ordinal") {
            Some(ordinal) => ordered(&mut transaction, &call, ordinal, last)?,
            None => atomically(&mut transaction, |it| unordered(it, &call, last.ordinal))?,
        };
        transaction.commit()?;
        Ok(answer)
    }
}

/// Runs a new request, and stores its response with its effects. Repeats the last response.
fn ordered(
    transaction: &mut Transaction<'_>,
    call: &Call<'_>,
    ordinal: i64,
    last: Applied,
) -> rusqlite::Result<Answer> {
    match ordinal.cmp(&last.ordinal) {
        Ordering::Less => Ok(Code::Invalid.answer("this ordinal has already been applied")),
        Ordering::Equal => Ok(last.answer),
        Ordering::Greater => {
            let answer = atomically(transaction, |database| routes::answer(database, call))?;
            let update = "UPDATE applied SET ordinal = ?1, time = ?2, answer = ?3";
            let values = params![ordinal, call.time, Json(&answer)];
            transaction.prepare_cached(update)?.execute(values)?;
            Ok(answer)
        }
    }
}

/// The sidecar's own requests, and reads. A write without an ordinal would reach one replica only.
fn unordered(database: &Connection, call: &Call<'_>, ordinal: i64) -> Result<Answer> {
    match (call.request.method(), call.request.uri().path()) {
        (&Method::GET, "/byzantine/applied") => Ok(Answer::ok(&json!({ "ordinal": ordinal }))),
        (&Method::GET, SNAPSHOT_PATH) => snapshot::export(database),
        (&Method::PUT, SNAPSHOT_PATH) => snapshot::import(database, call.request.body()),
        (&Method::GET | &Method::HEAD, _) => routes::answer(database, call),
        _ => Code::Invalid.refuse("this request has no Byzantine-Ordinal; send it to a gateway"),
    }
}

fn applied(database: &Connection) -> rusqlite::Result<Applied> {
    let mut select = database.prepare_cached("SELECT ordinal, time, answer FROM applied")?;
    select.query_row([], |row| {
        let (ordinal, time, Json(answer)) = (row.get(0)?, row.get(1)?, row.get(2)?);
        Ok(Applied {
            ordinal,
            time,
            answer,
        })
    })
}

fn header<'a>(request: &'a Request<Bytes>, name: &str) -> Option<&'a str> {
    request.headers().get(name)?.to_str().ok()
}

/// A malformed number counts as -1, which is before every ordinal and time.
fn number(request: &Request<Bytes>, name: &str) -> Option<i64> {
    let value = request.headers().get(name)?.to_str().ok();
    Some(value.and_then(|text| text.parse().ok()).unwrap_or(-1))
}
