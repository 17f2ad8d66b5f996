//! The recoveries of a peer, or of this bank, that the administrator has accepted.
//!
//! Anybody can write a recovery record, so the administrator names its digest. The recovery is then
//! *awaited* until somebody brings the record, and *followed* afterwards.

use std::mem::replace;

use byzantine_proof::{Digest, Epochs, Policy, Reconfiguration};
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, params};
use serde::Deserialize;

use crate::answer::{Code, Result};
use crate::call::Call;
use crate::limits::MAX_AWAITED;
use crate::peers::Entry;

/// The end of one proof in an epochs file, and the first line of the next.
const BOUNDARY: &str = "\nc2sp.org/tlog-proof@v1\n";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Acceptance {
    accept: Vec<String>,
}

/// The accepted recoveries whose records have not arrived.
pub(crate) fn awaited(database: &Connection, name: &str) -> Result<Vec<Digest>> {
    select(database, name, false)
}

/// Replaces the awaited recoveries with those in the request, except the ones that were followed.
pub(crate) fn accept(database: &Connection, call: &Call<'_>, name: &str) -> Result<()> {
    let Acceptance { accept } = call.json()?;
    if accept.len() > MAX_AWAITED {
        return Code::Invalid.refuse(format!("accept at most {MAX_AWAITED} recoveries at a time"));
    }
    let delete = "DELETE FROM recoveries WHERE bank = ?1 AND NOT followed";
    database.execute(delete, [name])?;
    for text in accept {
        let Some(digest) = Digest::from_hex(&text) else {
            return Code::Invalid.refuse(format!(
                "{text:?} is not 64 lowercase hexadecimal digits; send the digest that `byz recover` printed"
            ));
        };
        add(database, name, &digest)?;
    }
    Ok(())
}

/// Awaits the recoveries in a policy, if it says that the epoch which this bank knows has ended.
pub(crate) fn expect(database: &Connection, entry: &Entry, policy: &Policy) -> Result<()> {
    let known = entry.policy.origin().epoch();
    if policy.ended_epochs().iter().all(|it| Some(*it) < known) {
        return Ok(());
    }
    let (first, offered) = (entry.first_policy()?, policy.accepted_recoveries());
    // Untracked ones may have been followed, unless no other can have ended this epoch.
    let is_tracked = |it: &Digest| !untracked(&first).contains(it);
    let only_untracked = !offered.iter().any(is_tracked);
    let mut awaited = offered.iter().filter(|it| only_untracked || is_tracked(it));
    awaited.try_for_each(|it| add(database, &entry.name, it))
}

/// The recoveries of a first policy that names no ended epoch. Adding the bank does not store them,
/// so that a replay of such a request gives the same state in every release.
pub(crate) fn untracked(first: &Policy) -> &[Digest] {
    match first.ended_epochs() {
        [] => first.accepted_recoveries(),
        _ => &[],
    }
}

/// Returns the latest policy that `proofs` lead to, and stores which recoveries lie on the way.
///
/// `offered` are recoveries that the administrator accepts along with these proofs.
pub(crate) fn follow(
    database: &Connection,
    entry: &Entry,
    proofs: &str,
    offered: &[Digest],
) -> Result<Policy> {
    let followed = select(database, &entry.name, true)?;
    let mut accepted = awaited(database, &entry.name)?;
    accepted.extend(offered.iter().filter(|it| !followed.contains(it)));
    let load = |start: &Policy| {
        let mut epochs = Epochs::new(start.clone());
        for digest in followed.iter().chain(&accepted) {
            epochs.accept(*digest);
        }
        epochs.load(proofs).map(|()| epochs)
    };

    // A recovery may have lost the epoch that this bank knows, so its record also counts at the end
    // of a chain from epoch 0. It does so only once, or old proofs could bring back retired keys.
    let first = entry.first_policy()?;
    let is_new = |it: &Digest| accepted.contains(it) && !untracked(&first).contains(it);
    let whole = accepted.iter().any(is_new).then(|| load(&first));
    let epochs = match whole {
        Some(Ok(whole)) if records(&whole).iter().any(is_new) => whole,
        _ => load(&entry.policy).map_err(|error| {
            let next = "post what that bank serves at /.well-known/byzantine/epoch/NUMBER";
            Code::BadProof.error(format!("{error}; {next}"))
        })?,
    };
    for digest in records(&epochs).iter().filter(|it| accepted.contains(it)) {
        let store = "REPLACE INTO recoveries VALUES (?1, ?2, 1)";
        database.execute(store, params![entry.name, digest.to_string()])?;
    }
    Ok(epochs.current().clone())
}

/// Whether any recovery of the bank is stored, and `offered` has none that is unknown here.
pub(crate) fn cover(database: &Connection, entry: &Entry, offered: &[Digest]) -> Result<bool> {
    let mut stored = select(database, &entry.name, true)?;
    stored.extend(awaited(database, &entry.name)?);
    let first = entry.first_policy()?;
    let is_known = |it| stored.contains(it) || first.accepted_recoveries().contains(it);
    Ok(!stored.is_empty() && offered.iter().all(is_known))
}

/// The digests of the recovery records among the proofs that were verified.
fn records(epochs: &Epochs) -> Vec<Digest> {
    let (text, mut start) = (epochs.as_text(), 0);
    let ends = text.match_indices(BOUNDARY).map(|(end, _)| end + 1);
    let proofs = (ends.chain([text.len()])).map(|end| &text[replace(&mut start, end)..end]);
    let digest = |proof| Reconfiguration::parse(proof).ok()?.recovery_digest();
    proofs.filter_map(digest).collect()
}

fn add(database: &Connection, name: &str, digest: &Digest) -> Result<()> {
    let insert = "INSERT OR IGNORE INTO recoveries VALUES (?1, ?2, 0)";
    database.execute(insert, params![name, digest.to_string()])?;
    Ok(())
}

fn select(database: &Connection, name: &str, followed: bool) -> Result<Vec<Digest>> {
    let mut select = database.prepare_cached(
        "SELECT digest FROM recoveries WHERE bank = ?1 AND followed = ?2 ORDER BY digest",
    )?;
    let digests = select.query_map(params![name, followed], |row| {
        let digest = Digest::from_hex(&row.get::<_, String>(0)?);
        Ok(digest.ok_or(FromSqlError::InvalidType)?)
    })?;
    Ok(digests.collect::<rusqlite::Result<_>>()?)
}
