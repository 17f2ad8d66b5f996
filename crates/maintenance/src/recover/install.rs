//! Puts a plan into effect at one replica.
//!
//! The new data waits in a directory that is named after the plan. While that exists no sidecar starts,
//! and every step here can be repeated. Once it is gone, nothing is installed again: the replica may
//! have voted since.

use std::path::{Path, PathBuf};

use byzantine_proof::{Digest, Member};
use byzantine_recovery::OrderKind;
use byzantine_status::KEPT_FILES_FILE;
use byzantine_store::configurations::{Configurations, PROOFS};
use byzantine_store::directory::{self, JOURNAL, LEDGER, RECOVERING, VOTE_MARK};
use byzantine_store::keystore::{KEYS, Keystore, NEXT_KEYS};
use byzantine_store::orders::BEFORE_TRIAL;
use byzantine_store::record::may_exist;
use byzantine_store::serving_record::SERVING_FILES;
use byzantine_store::versions::{self, INSTANCE_RECORD, VERSIONS};

use super::assemble::{SHARED_RECORDS, assemble};
use super::error::{failed, refused};
use super::files::{self, BLOBS, Scratch};
use super::report::NEW_KEYS;
use super::{Plan, Result, Site, Survivor};

/// What a data directory holds besides the files of the first app version. Evidence stays in place.
const OLD_FILES: [&str; 12] = [
    LEDGER,
    "ledger.corrupt",
    "ledger.unchecked",
    JOURNAL,
    BLOBS,
    VERSIONS,
    OrderKind::Void.file(),
    OrderKind::Files.file(),
    OrderKind::Snapshot.file(),
    BEFORE_TRIAL,
    SERVING_FILES,
    KEPT_FILES_FILE,
];

/// Whether [`prepare`] has nothing left to do for a replica, and so needs no survivors.
pub fn is_prepared(plan: &Plan, site: &Site) -> bool {
    let member = plan.member(site.replica);
    let installed = member.and_then(|it| is_installed(&site.keys, it, plan.digest()));
    prepared(plan, site).exists() || installed.unwrap_or(false)
}

/// Builds a replica's new data from `survivors`, among which its own data directory must be if that
/// has a ledger. It changes none of the replica's files.
pub fn prepare(plan: &Plan, site: &Site, survivors: &[&Survivor]) -> Result<()> {
    let _lock = files::lock_out_recovery(&site.keys)?;
    let member = plan.member(site.replica)?;
    if prepared(plan, site).exists() || is_installed(&site.keys, member, plan.digest())? {
        return Ok(());
    }
    let _stopped = files::lock_out_sidecar(&site.data)?;
    directory::check_not_recovering(&site.data)?;
    if !has_keys(&site.keys.join(NEW_KEYS), member) {
        let (replica, keys) = (site.replica, site.keys.display());
        return Err(refused(
            format!("the report of replica {replica} was not made with the key directory {keys}"),
            "use the reports that `byz recover inspect` last wrote for these replicas",
        ));
    }
    check_unchanged(plan, site, survivors)?;
    let staging = Scratch::new(&site.data.join("recovery.new"))?;
    assemble(plan, site.replica, survivors, staging.path())?;
    files::rename(staging.path(), &prepared(plan, site))
}

/// Undoes [`prepare`]. No replica of the plan may have been given to [`complete`].
pub fn abandon(plan: &Plan, site: &Site) -> Result<()> {
    let _lock = files::lock_out_recovery(&site.keys)?;
    let unused = Scratch::new(&site.data.join("recovery.new"))?;
    files::rename(&prepared(plan, site), unused.path())
}

/// Rule 73: makes a prepared replica a member of the new epoch. Its old keys are erased first, and
/// its old files are kept in the subdirectory [`Plan::aside`] of its data directory.
pub fn complete(plan: &Plan, site: &Site) -> Result<()> {
    let _lock = files::lock_out_recovery(&site.keys)?;
    let (new_data, new_keys) = (prepared(plan, site), site.keys.join(NEW_KEYS));
    if !new_data.exists() {
        return is_prepared(plan, site).then_some(()).ok_or_else(|| {
            let why = format!("replica {} is not prepared", site.replica);
            refused(why, "repeat the command")
        });
    }
    let _stopped = files::lock_out_sidecar(&site.data)?;
    for name in KEYS.into_iter().filter(|it| new_keys.join(it).exists()) {
        files::remove(&site.keys.join(name))?;
    }
    files::remove(&site.keys.join(NEXT_KEYS))?;
    files::sync_all(&site.keys)?;
    set_aside(plan, site)?;
    for name in files::names(&new_data)? {
        files::rename(&new_data.join(&name), &site.data.join(name))?;
    }
    write_records(plan, site)?;
    for name in KEYS {
        files::rename(&new_keys.join(name), &site.keys.join(name))?;
    }
    files::remove(&new_keys)?;
    files::sync_all(&site.keys)?;
    files::remove(&new_data)?;
    byzantine_files::sync_directory(&site.data).map_err(failed(&site.data))
}

fn prepared(plan: &Plan, site: &Site) -> PathBuf {
    let digest = plan.digest().to_string();
    site.data.join(format!("{RECOVERING}{digest:.16}"))
}

/// Plans from repeated inspections have the same keys, so only the digest tells them apart.
fn is_installed(keys: &Path, member: &Member, plan: Digest) -> Result<bool> {
    if !has_keys(keys, member) {
        return Ok(false);
    }
    if Configurations::new(keys).accepted()?.contains(&plan) {
        return Ok(true);
    }
    Err(refused(
        format!("replica {} has installed another plan", member.id),
        "install that plan on every host: the file `recoveries` beside the keys ends with its digest",
    ))
}

fn has_keys(directory: &Path, member: &Member) -> bool {
    Keystore::load(directory).is_ok_and(|it| it.member(member.id) == *member)
}

/// A replica that has run since its report may have votes that the plan does not carry.
fn check_unchanged(plan: &Plan, site: &Site, survivors: &[&Survivor]) -> Result<()> {
    let own = survivors.iter().find(|it| it.data == site.data);
    let report = plan.reports.iter().find(|it| it.replica == site.replica);
    let reported = report.and_then(|it| it.remains.as_ref().ok());
    let is_reported = |now: &&Survivor| {
        reported.is_some_and(|it| {
            it.holdings.end.sequence() >= now.holdings.end.sequence()
                && now.window.iter().all(|record| it.window.contains(record))
        })
    };
    own.is_none_or(is_reported).then_some(()).ok_or_else(|| {
        refused(
            format!(
                "replica {} has more of the log than its report",
                site.replica
            ),
            "keep it stopped, inspect it again, and make a new plan",
        )
    })
}

/// The directory gets its name last, so that the new files are never moved there.
fn set_aside(plan: &Plan, site: &Site) -> Result<()> {
    let aside = site.data.join(plan.aside());
    if aside.exists() {
        return Ok(());
    }
    let partial = byzantine_files::temporary_path(&aside);
    files::create(&partial)?;
    files::copy(&site.keys.join(PROOFS), &partial.join(PROOFS))?;
    // With the record of its instance, the sidecar knows that an app which still runs is used.
    let own = versions::own_files().filter(|it| *it != INSTANCE_RECORD);
    for name in own.chain(OLD_FILES).chain(SHARED_RECORDS) {
        files::rename(&site.data.join(name), &partial.join(name))?;
    }
    let label = plan.chain.current().app();
    let [old, new] = [&partial, &prepared(plan, site)].map(|it| versions::directory(it, label));
    if may_exist(&old.join(INSTANCE_RECORD)) {
        files::create(&new)?;
        files::copy(&old.join(INSTANCE_RECORD), &new.join(INSTANCE_RECORD))?;
    }
    files::sync_all(&partial)?;
    files::rename(&partial, &aside)
}

/// Writes what lies beside the keys.
fn write_records(plan: &Plan, site: &Site) -> Result<()> {
    let configurations = Configurations::new(&site.keys);
    configurations.withdraw()?;
    files::remove(&site.keys.join(PROOFS))?;
    configurations.store(&plan.chain, 0)?;
    for (name, text) in &plan.pins {
        if !may_exist(&site.keys.join(name)) {
            files::write(&site.keys.join(name), text)?;
        }
    }
    let number = plan.chain.current().number();
    files::write(&site.keys.join(VOTE_MARK), format!("{number}\n"))
}

#[cfg(test)]
mod tests {
    use byzantine_proof::ReplicaId;

    use super::*;

    #[test]
    fn another_plan_with_the_same_keys_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let keys = directory.path().join("keys");
        Keystore::generate(&keys).unwrap();
        let member = Keystore::load(&keys).unwrap().member(ReplicaId(0));
        let (one, other) = (Digest::of(b"one"), Digest::of(b"other"));
        Configurations::new(&keys).accept(&[one]).unwrap();
        assert!(is_installed(&keys, &member, one).unwrap());
        assert!(!is_installed(directory.path(), &member, other).unwrap());
        let error = is_installed(&keys, &member, other).unwrap_err();
        assert!(error.to_string().contains("has installed another plan"));
    }
}
