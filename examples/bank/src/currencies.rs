//! `POST /currencies`: the only way in which money is created.

use rusqlite::{Connection, params};
use serde::Deserialize;
use serde_json::json;

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::limits::MAX_CURRENCIES;
use crate::names::{check_amount, check_code, check_key};
use crate::{peers, wallets};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Issue {
    code: String,
    supply: i64,
    owner: Option<String>,
}

/// Issues the whole supply of a currency to one wallet.
pub(crate) fn issue(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    call.require_administrator()?;
    let issue: Issue = call.json()?;
    let (supply, owner) = (issue.supply, issue.owner.as_deref());
    let owner = owner.unwrap_or(call.administrator);
    check_code(&issue.code)?;
    check_amount("supply", supply, 1)?;
    check_key(owner)?;
    let currency = format!("{}@{}", issue.code, peers::own(database)?.origin);
    let insert = "INSERT OR IGNORE INTO currencies VALUES (?1, ?2)";
    if database.execute(insert, params![currency, supply])? == 0 {
        return Code::Duplicate.refuse(format!(
            "{currency} has been issued, and its supply is fixed; choose another code"
        ));
    }
    let count = "SELECT count(*) FROM currencies";
    if database.query_row(count, [], |row| row.get::<_, u16>(0))? > MAX_CURRENCIES {
        return Code::Full.refuse(format!(
            "this bank has reached its limit of {MAX_CURRENCIES} currencies; issue it at another"
        ));
    }
    wallets::add(database, owner, &currency, supply, 0)?;
    let issued = json!({ "currency": currency, "supply": supply, "owner": owner });
    Ok(Answer::created(&issued))
}
