//! `/banks`: the policies of this bank and its peers, and what each peer may owe.

use std::collections::BTreeMap;

use byzantine_proof::{Digest, Policy};
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Row, params};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::answer::{Answer, Code, Error, Result};
use crate::call::Call;
use crate::column::Json;
use crate::limits::{MAX_CURRENCIES, MAX_PEERS};
use crate::names::{check_amount, check_currency, check_name, check_origin};
use crate::notaries::Trust;
use crate::recoveries;

/// The name of the bank's own entry.
pub(crate) const SELF: &str = "self";

/// A peer, or this bank.
pub(crate) struct Entry {
    pub(crate) name: String,
    /// The origin in epoch 0.
    pub(crate) origin: String,
    first_policy: String,
    /// The policy of the latest epoch whose proof was posted.
    pub(crate) policy: Policy,
    limits: BTreeMap<String, i64>,
    /// `None` for this bank.
    trust: Option<Trust>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    policy: String,
    #[serde(default)]
    epochs: String,
    #[serde(default)]
    limits: BTreeMap<String, i64>,
    trust: Option<Trust>,
}

impl Entry {
    /// How much of a currency the peer may owe this bank.
    pub(crate) fn limit(&self, currency: &str) -> i64 {
        self.limits.get(currency).copied().unwrap_or_default()
    }

    /// See [`Trust::shortfall`].
    pub(crate) fn shortfall(&self, own: &Self) -> Option<(usize, usize)> {
        self.trust.as_ref()?.shortfall(&own.policy, &self.policy)
    }

    /// The policy of epoch 0, with the recoveries that it accepted when the bank was added.
    pub(crate) fn first_policy(&self) -> Result<Policy> {
        Ok(stored_policy(&self.first_policy)?)
    }

    fn to_json(&self, database: &Connection, own: &Self) -> Result<Value> {
        let mut entry = json!({
            "name": self.name,
            "origin": self.origin,
            "epoch": self.policy.origin().epoch(),
            "policy": self.policy.to_string(),
            "limits": self.limits,
            "trust": self.trust,
            "usable": self.shortfall(own).is_none(),
        });
        let awaited = recoveries::awaited(database, &self.name)?;
        if !awaited.is_empty() {
            entry["awaited"] = awaited.iter().map(ToString::to_string).collect();
        }
        Ok(entry)
    }
}

pub(crate) fn own(database: &Connection) -> Result<Entry> {
    let detail = "this bank does not know its own policy; its administrator must PUT /banks/self";
    by_name(database, SELF)?.ok_or_else(|| Code::NotConfigured.error(detail))
}

pub(crate) fn by_origin(database: &Connection, origin: &str) -> Result<Option<Entry>> {
    let mut select = database.prepare_cached("SELECT * FROM banks WHERE origin = ?1")?;
    Ok(select.query_row([origin], read).optional()?)
}

pub(crate) fn list(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    let mut banks = Vec::new();
    if let Some(own) = by_name(database, SELF)? {
        let mut select = database.prepare_cached("SELECT * FROM banks ORDER BY name")?;
        for entry in select.query_map([], read)? {
            banks.push(entry?.to_json(database, &own)?);
        }
    }
    let list = json!({ "administrator": call.administrator, "banks": banks });
    Ok(Answer::ok(&list))
}

pub(crate) fn show(database: &Connection, name: &str) -> Result<Answer> {
    let own = own(database)?;
    Ok(Answer::ok(
        &existing(database, name)?.to_json(database, &own)?,
    ))
}

/// Adds a bank, or replaces its limits and trust. Not even the administrator can replace a policy.
pub(crate) fn put(database: &Connection, call: &Call<'_>, name: &str) -> Result<Answer> {
    call.require_administrator()?;
    let settings: Settings = call.json()?;
    check_limits(&settings.limits)?;
    let policy = Policy::parse(&settings.policy).map_err(|error| {
        Code::Invalid.error(format!("{error}; send the text of the bank's first policy"))
    })?;
    let mut entry;
    if let Some(known) = by_name(database, name)? {
        entry = known;
        update(database, &mut entry, &policy, &settings.epochs)?;
    } else {
        entry = new_entry(database, name, policy.clone())?;
        let offered = match recoveries::untracked(&policy) {
            [] => policy.accepted_recoveries(),
            _ => &[],
        };
        advance(database, &mut entry, &settings.epochs, offered)?;
        recoveries::expect(database, &entry, &policy)?;
    }
    match (&settings.trust, name) {
        (None, SELF) if settings.limits.is_empty() => {}
        (_, SELF) => return Code::Invalid.refuse("`self` has no trust or limits; omit them"),
        (Some(trust), _) => trust.check(&own(database)?.policy, &entry.policy)?,
        (None, _) => {
            let detail = r#"a peer needs `trust`: "contract", or {"shared": {"0": 0, …}}"#;
            return Code::Invalid.refuse(detail);
        }
    }
    (entry.limits, entry.trust) = (settings.limits, settings.trust);
    store(database, &entry)?;
    show(database, name)
}

/// Follows reconfiguration proofs and the records of accepted recoveries, which anyone may bring.
pub(crate) fn follow(database: &Connection, call: &Call<'_>, name: &str) -> Result<Answer> {
    let mut entry = existing(database, name)?;
    advance(database, &mut entry, &call.text()?, &[])?;
    store(database, &entry)?;
    show(database, name)
}

/// `PUT /banks/NAME/recoveries`: accepts recoveries, whose records a courier then brings.
pub(crate) fn accept(database: &Connection, call: &Call<'_>, name: &str) -> Result<Answer> {
    call.require_administrator()?;
    recoveries::accept(database, call, &existing(database, name)?.name)?;
    show(database, name)
}

/// Follows the proofs in a repeated `PUT`. Its policy may differ from the first one only in the
/// recoveries that it accepts, and a new one needs its record or the number of the ended epoch.
fn update(database: &Connection, entry: &mut Entry, policy: &Policy, proofs: &str) -> Result<()> {
    let (first, offered) = (entry.first_policy()?, policy.accepted_recoveries());
    if first.origin() == policy.origin()
        && first.cosigners() == policy.cosigners()
        && first.quorum() == policy.quorum()
    {
        let advanced = advance(database, entry, proofs, offered);
        match advanced.and_then(|()| recoveries::expect(database, entry, policy)) {
            result if offered == first.accepted_recoveries() => return result,
            Ok(()) if recoveries::cover(database, entry, offered)? => return Ok(()),
            Ok(()) | Err(Error::Refused(..)) => {}
            failure @ Err(Error::Database(_)) => return failure,
        }
    }
    Code::PolicyFixed.refuse(format!(
        "{} is {}; send its policy of epoch 0, and reconfiguration proofs as `epochs`",
        entry.name, entry.origin
    ))
}

/// A new epoch may have other notaries under the same replica numbers, so it voids `shared`.
fn advance(
    database: &Connection,
    entry: &mut Entry,
    proofs: &str,
    offered: &[Digest],
) -> Result<()> {
    let latest = recoveries::follow(database, entry, proofs, offered)?;
    if latest == entry.policy {
        return Ok(());
    }
    entry.policy = latest;
    if let Some(Trust::Shared(pairs)) = &mut entry.trust {
        pairs.clear();
    }
    if entry.name == SELF {
        let update = "UPDATE banks SET trust = ?1 WHERE trust ->> '$.shared' IS NOT NULL";
        database.execute(update, [Json(Trust::Shared(BTreeMap::new()))])?;
    }
    Ok(())
}

fn new_entry(database: &Connection, name: &str, policy: Policy) -> Result<Entry> {
    check_name(name)?;
    let origin = policy.origin().to_string();
    check_origin(&origin)?;
    if let Some(Entry { name, .. }) = by_origin(database, &origin)? {
        return Code::Duplicate.refuse(format!("{origin} has a name; use PUT /banks/{name}"));
    }
    let count = "SELECT count(*) FROM banks WHERE name != ?1";
    if database.query_row(count, [SELF], |row| row.get::<_, i64>(0))? >= MAX_PEERS {
        return Code::Full.refuse(format!(
            "this bank has reached its limit of {MAX_PEERS} peers; route through one of them"
        ));
    }
    Ok(Entry {
        name: name.to_owned(),
        origin,
        first_policy: policy.to_string(),
        policy,
        limits: BTreeMap::new(),
        trust: None,
    })
}

fn check_limits(limits: &BTreeMap<String, i64>) -> Result<()> {
    if limits.len() > MAX_CURRENCIES.into() {
        return Code::Invalid.refuse(format!("a peer can have at most {MAX_CURRENCIES} limits"));
    }
    limits.iter().try_for_each(|(currency, limit)| {
        check_currency(currency).and_then(|()| check_amount("limit", *limit, 0))
    })
}

fn existing(database: &Connection, name: &str) -> Result<Entry> {
    let detail = "no peer has this name; GET /banks lists them";
    by_name(database, name)?.ok_or_else(|| Code::NotFound.error(detail))
}

fn by_name(database: &Connection, name: &str) -> Result<Option<Entry>> {
    let mut select = database.prepare_cached("SELECT * FROM banks WHERE name = ?1")?;
    Ok(select.query_row([name], read).optional()?)
}

fn store(database: &Connection, entry: &Entry) -> Result<()> {
    let replace = "REPLACE INTO banks VALUES (?1, ?2, ?3, ?4, ?5, ?6)";
    database.prepare_cached(replace)?.execute(params![
        entry.name,
        entry.origin,
        entry.first_policy,
        entry.policy.to_string(),
        Json(&entry.limits),
        Json(&entry.trust),
    ])?;
    Ok(())
}

fn read(row: &Row<'_>) -> rusqlite::Result<Entry> {
    let (Json(limits), Json(trust)) = (row.get("limits")?, row.get("trust")?);
    Ok(Entry {
        name: row.get("name")?,
        origin: row.get("origin")?,
        first_policy: row.get("first_policy")?,
        policy: stored_policy(&row.get::<_, String>("policy")?)?,
        limits,
        trust,
    })
}

fn stored_policy(text: &str) -> rusqlite::Result<Policy> {
    Ok(Policy::parse(text).map_err(|error| FromSqlError::Other(error.into()))?)
}
