//! `/banks`: the policies of this bank and its peers, and what each peer may owe.

use std::collections::BTreeMap;

use byzantine_proof::{Epochs, Policy};
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Row, params};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::column::Json;
use crate::limits::{MAX_CURRENCIES, MAX_PEERS};
use crate::names::{check_amount, check_currency, check_name, check_origin};
use crate::notaries::Trust;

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

    fn to_json(&self, own: &Self) -> Value {
        json!({
            "name": self.name,
            "origin": self.origin,
            "epoch": self.policy.origin().epoch(),
            "policy": self.policy.to_string(),
            "limits": self.limits,
            "trust": self.trust,
            "usable": self.shortfall(own).is_none(),
        })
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
            banks.push(entry?.to_json(&own));
        }
    }
    let list = json!({ "administrator": call.administrator, "banks": banks });
    Ok(Answer::ok(&list))
}

pub(crate) fn show(database: &Connection, name: &str) -> Result<Answer> {
    let own = own(database)?;
    Ok(Answer::ok(&existing(database, name)?.to_json(&own)))
}

/// Adds a bank, or replaces its limits and trust. Not even the administrator can replace a policy.
pub(crate) fn put(database: &Connection, call: &Call<'_>, name: &str) -> Result<Answer> {
    call.require_administrator()?;
    let settings: Settings = call.json()?;
    check_limits(&settings.limits)?;
    let policy = Policy::parse(&settings.policy).map_err(|error| {
        Code::Invalid.error(format!("{error}; send the text of the bank's first policy"))
    })?;
    let mut entry = match by_name(database, name)? {
        None => new_entry(database, name, policy)?,
        Some(entry) if entry.first_policy == policy.to_string() => entry,
        Some(entry) => {
            return Code::PolicyFixed.refuse(format!(
                "{name} is {}; send its policy of epoch 0, and reconfiguration proofs as `epochs`",
                entry.origin
            ));
        }
    };
    advance(database, &mut entry, &settings.epochs)?;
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

/// Follows reconfiguration proofs, which anyone may bring.
pub(crate) fn follow(database: &Connection, call: &Call<'_>, name: &str) -> Result<Answer> {
    let mut entry = existing(database, name)?;
    advance(database, &mut entry, &call.text()?)?;
    store(database, &entry)?;
    show(database, name)
}

/// A new epoch may have other notaries under the same replica numbers, so it voids `shared`.
fn advance(database: &Connection, entry: &mut Entry, proofs: &str) -> Result<()> {
    let mut epochs = Epochs::new(entry.policy.clone());
    epochs.load(proofs).map_err(|error| {
        let next = "post what that bank serves at /.well-known/byzantine/epoch/NUMBER";
        Code::BadProof.error(format!("{error}; {next}"))
    })?;
    if *epochs.current() == entry.policy {
        return Ok(());
    }
    entry.policy = epochs.current().clone();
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
    let policy = Policy::parse(&row.get::<_, String>("policy")?);
    Ok(Entry {
        name: row.get("name")?,
        origin: row.get("origin")?,
        first_policy: row.get("first_policy")?,
        policy: policy.map_err(|error| FromSqlError::Other(error.into()))?,
        limits,
        trust,
    })
}
