//! `/wallets`: the money and the nickname of each key.

use std::collections::BTreeMap;

use rusqlite::{Connection, OptionalExtension, params};
use serde::Deserialize;
use serde_json::json;

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::limits::{MAX_NICKNAME_CHARACTERS, MAX_NICKNAMES};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Naming {
    nickname: Option<String>,
}

pub(crate) fn balance(database: &Connection, key: &str, currency: &str) -> Result<i64> {
    let mut select = database.prepare_cached(
        "SELECT coalesce(sum(balance), 0) FROM balances WHERE wallet = ?1 AND currency = ?2",
    )?;
    Ok(select.query_row([key, currency], |row| row.get(0))?)
}

/// Adds to a wallet's balance and escrow. The caller ensures that neither becomes negative.
pub(crate) fn add(
    database: &Connection,
    key: &str,
    currency: &str,
    balance: i64,
    escrow: i64,
) -> Result<()> {
    let insert = "INSERT OR IGNORE INTO balances VALUES (?1, ?2, 0, 0)";
    database.prepare_cached(insert)?.execute([key, currency])?;
    let mut update = database.prepare_cached(
        "UPDATE balances SET balance = balance + ?3, escrow = escrow + ?4
         WHERE wallet = ?1 AND currency = ?2",
    )?;
    update.execute(params![key, currency, balance, escrow])?;
    Ok(())
}

pub(crate) fn show(database: &Connection, key: &str) -> Result<Answer> {
    let amounts = |column: &str| -> rusqlite::Result<BTreeMap<String, i64>> {
        let mut select = database.prepare_cached(&format!(
            "SELECT currency, {column} FROM balances WHERE wallet = ?1 AND {column} > 0"
        ))?;
        let rows = select.query_map([key], |row| row.try_into())?;
        rows.collect()
    };
    let mut select = database.prepare_cached("SELECT nickname FROM nicknames WHERE wallet = ?1")?;
    let nickname: Option<String> = select.query_row([key], |row| row.get(0)).optional()?;
    Ok(Answer::ok(&json!({
        "key": key,
        "nickname": nickname,
        "balances": amounts("balance")?,
        "escrow": amounts("escrow")?,
    })))
}

pub(crate) fn search(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let Some(nickname) = call.query(&["nickname"])?.remove("nickname") else {
        return Code::Invalid.refuse("name a wallet: /wallets/KEY or /wallets?nickname=TEXT");
    };
    match owner(database, &nickname)? {
        Some(key) => show(database, &key),
        None => Code::NotFound.refuse("no wallet here has this nickname; check its spelling"),
    }
}

pub(crate) fn rename(database: &Connection, call: &Call<'_>, key: &str) -> Result<Answer> {
    call.require_signer(key, "the wallet's owner")?;
    let Naming { nickname } = call.json()?;
    database.execute("DELETE FROM nicknames WHERE wallet = ?1", [key])?;
    if let Some(nickname) = nickname {
        check_nickname(&nickname)?;
        if owner(database, &nickname)?.is_some() {
            return Code::Duplicate.refuse("another wallet has this nickname; choose another");
        }
        let count = "SELECT count(*) FROM nicknames";
        if database.query_row(count, [], |row| row.get::<_, i64>(0))? >= MAX_NICKNAMES {
            return Code::Full.refuse(format!(
                "this bank has reached its limit of {MAX_NICKNAMES} nicknames; use the key instead"
            ));
        }
        database.execute("INSERT INTO nicknames VALUES (?1, ?2)", [key, &nickname])?;
    }
    show(database, key)
}

fn owner(database: &Connection, nickname: &str) -> Result<Option<String>> {
    let mut select = database.prepare_cached("SELECT wallet FROM nicknames WHERE nickname = ?1")?;
    Ok(select.query_row([nickname], |row| row.get(0)).optional()?)
}

/// Refuses the characters that would affect the text around a nickname.
fn check_nickname(nickname: &str) -> Result<()> {
    let layout = |it| matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let fits = (1..=MAX_NICKNAME_CHARACTERS).contains(&nickname.chars().count());
    let plain = !nickname.chars().any(|it| it.is_control() || layout(it));
    if fits && plain && nickname.trim() == nickname {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "a nickname must have 1 to {MAX_NICKNAME_CHARACTERS} characters, without control \
         characters, direction marks, or spaces at either end"
    ))
}
