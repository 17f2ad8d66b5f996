//! Migrates a service whose replicas are all on this machine.

use byzantine_proof::Membership;

use crate::files::{ReplicaFiles, ReplicaPaths};
use crate::membership::successor;
use crate::offer::{Draft, Quorum};
use crate::old::History;
use crate::progress::Report;
use crate::stage::Stage;
use crate::translate::Translation;
use crate::{Migrated, MigrationError, Result, Settings};

/// Gives every replica the whole history, also one that was behind or had lost its data.
///
/// `replicas` are those of the membership `old`. The caller stores the new membership afterwards,
/// and repeats this call with the old one if it was interrupted before that.
pub fn migrate_service(
    replicas: Vec<ReplicaPaths>,
    old: &Membership,
    settings: &Settings,
    report: Report<'_>,
) -> Result<Migrated> {
    let replicas = replicas.into_iter().map(ReplicaFiles::lock);
    let replicas = replicas.collect::<Result<Vec<_>>>()?;
    let mut members = Vec::new();
    for files in &replicas {
        files.require_unused()?;
        match files.keys(old) {
            Ok((replica, keys)) => members.push((replica, keys, files, files.work()?)),
            Err(error) => report(&format!("warning: {}; skipped", error.cause())),
        }
    }
    members.sort_by_key(|(replica, ..)| *replica);
    members.dedup_by_key(|(replica, ..)| *replica);
    let membership = successor(old);
    let too_few = || MigrationError::TooFew {
        what: "key directories",
        found: members.len(),
        needed: Quorum::size(&membership),
    };
    let (.., scratch) = members.first().ok_or_else(too_few)?;
    let sources: Vec<_> = replicas.iter().map(ReplicaFiles::source).collect();
    let history = History::read(&sources, old, settings, scratch, report)?;
    history.require_journals(old.order_quorum())?;
    let translation = Translation {
        history: &history,
        membership: &membership,
        settings,
        first_bodies: history.first_bodies(),
    };
    let draft = Draft::of(&translation, report)?;
    let offers = members.iter().map(|(id, keys, ..)| draft.sign(*id, keys));
    let offers: Vec<_> = offers.collect();
    let quorum = Quorum::among(&offers, &membership).ok_or_else(too_few)?;
    for (replica, _, _, work) in &members {
        Stage::build(work, *replica, &translation, &quorum, report)?;
    }
    drop(history);
    for (_, _, files, _) in &members {
        files.install(old)?;
        files.finish()?;
    }
    Ok(draft.head.summary(membership))
}
