//! The files through which a service of `byz run` is reconfigured.
//!
//! `successor` holds the approved text. `byz run` passes it to the sidecars, and removes it when
//! the change is complete. `joining/` holds replicas that are not members yet, and `retired/` the
//! latest former member of each number.

use std::path::{Path, PathBuf};

use byzantine_cli_base::files;
use byzantine_cli_base::files::FileError;
use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_proof::{Chain, Configuration, HttpSettings, Member, Membership, ReplicaId};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::{Keystore, NEXT_KEYS};

use crate::error::CliError;
use crate::local::replica_keys;
use crate::service::membership;

const SUCCESSOR_FILE: &str = "successor";

const JOINING: &str = "joining";

const RETIRED: &str = "retired";

/// The data directory of a service of `byz run`.
#[derive(Debug, Clone)]
pub(crate) struct Local(PathBuf);

impl Local {
    pub(crate) fn new(directory: &Path) -> Self {
        Self(directory.to_owned())
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// The longest verified history that a member has stored; `None` before the first change.
    /// A member with damaged files is passed over, since it must not stop the others.
    pub(crate) fn chain(&self) -> Result<Option<Chain>, CliError> {
        let first = membership::read(&self.0)?;
        let load = |(number, replica): (usize, ReplicaDirectory)| {
            let chain = stored_chain(&replica.keys(), first.clone()).ok()?;
            chain.filter(|it| number < it.current().membership().n())
        };
        let chains = self.replicas().filter_map(load);
        Ok(chains.max_by_key(|chain| chain.current().number()))
    }

    /// Whether any replica has stored a proof that ends this configuration, valid or not.
    pub(crate) fn may_have_ended(&self, number: u64) -> bool {
        let mut replicas = self.replicas();
        replicas.any(|(_, replica)| may_have_ended(&replica.keys(), number))
    }

    /// The approved text that `byz run` has not completed yet.
    pub(crate) fn successor(&self) -> Result<Option<Configuration>, CliError> {
        let path = self.0.join(SUCCESSOR_FILE);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(FileError::Read { path, source }.into()),
            Ok(text) => text,
        };
        let damaged = |error| {
            let why = format!("{} is corrupt: {error}", path.display());
            super::refusal(why, "delete that file")
        };
        Configuration::parse(&text).map(Some).map_err(damaged)
    }

    pub(crate) fn approve(&self, next: &Configuration) -> Result<(), CliError> {
        Ok(files::write_atomically(
            &self.0.join(SUCCESSOR_FILE),
            next.to_text().as_bytes(),
        )?)
    }

    pub(crate) fn withdraw(&self) -> Result<(), CliError> {
        Ok(files::remove(&self.0.join(SUCCESSOR_FILE))?)
    }

    /// The keys of the replica that is to take a number; generated at the first call.
    pub(crate) fn joining_keys(&self, id: ReplicaId) -> Result<Member, CliError> {
        let replica = self.aside(JOINING, id.0.into());
        let keys = replica_keys::load_or_generate(&replica.keys())?;
        Configurations::new(&replica.keys()).accept(&Configurations::new(&self.0).accepted()?)?;
        Ok(keys.member(id))
    }

    /// The next keys of a member; generated at the first call.
    pub(crate) fn rotated_keys(&self, id: ReplicaId) -> Result<Member, CliError> {
        let replica = ReplicaDirectory::of(&self.0, id.0.into());
        Ok(replica_keys::next_keys(&replica.keys())?.member(id))
    }

    /// Whether the directory of a member's number holds that member's keys.
    pub(crate) fn is_installed(&self, member: &Member) -> bool {
        holds(&ReplicaDirectory::of(&self.0, member.id.0.into()), member)
    }

    /// Whether [`Local::install`] would bring a member in.
    pub(crate) fn is_waiting(&self, member: &Member) -> bool {
        let is_in = |place| holds(&self.aside(place, member.id.0.into()), member);
        is_in(JOINING) || is_in(RETIRED)
    }

    /// Exchanges the stopped replica that has a member's number for that member. Can be repeated
    /// after a crash.
    pub(crate) fn install(&self, member: &Member) -> Result<(), CliError> {
        let number = member.id.0.into();
        let seat = ReplicaDirectory::of(&self.0, number);
        for (from, other) in [(JOINING, RETIRED), (RETIRED, JOINING)] {
            let waiting = self.aside(from, number);
            if holds(&waiting, member) {
                // A directory without keys is not worth the one that it would replace.
                if seat.keys().exists() || !self.aside(other, number).0.exists() {
                    files::move_over(&seat.0, &self.aside(other, number).0)?;
                }
                return Ok(files::move_over(&waiting.0, &seat.0)?);
            }
        }
        Ok(())
    }

    /// Moves the stopped replicas whose number is `count` or higher out of the way.
    pub(crate) fn retire_from(&self, count: usize) -> Result<(), CliError> {
        let mut leaving = self.replicas().filter(|(number, _)| *number >= count);
        Ok(leaving
            .try_for_each(|(number, it)| files::move_over(&it.0, &self.aside(RETIRED, number).0))?)
    }

    fn aside(&self, place: &str, number: usize) -> ReplicaDirectory {
        ReplicaDirectory::of(&self.0.join(place), number)
    }

    fn replicas(&self) -> impl Iterator<Item = (usize, ReplicaDirectory)> {
        let numbers = 0..byzantine_proof::MAX_MEMBERS;
        let all = numbers.map(|number| (number, ReplicaDirectory::of(&self.0, number)));
        all.filter(|(_, replica)| replica.0.exists())
    }
}

/// The verified history in a keys directory; `None` before the first change.
pub(crate) fn stored_chain(keys: &Path, first: Membership) -> Result<Option<Chain>, CliError> {
    // The first proof replaces these settings.
    let unknown = HttpSettings::placeholder();
    let chain = Configurations::new(keys).load(first, unknown)?;
    Ok((chain.current().number() > 0).then_some(chain))
}

/// Whether a keys directory has a proof that ends this configuration, valid or not.
pub(crate) fn may_have_ended(keys: &Path, number: u64) -> bool {
    keys.join(format!("configurations/{number}")).exists()
}

/// Whether a keys directory has a member's secret keys, now or after a rotation.
pub(crate) fn has_keys(keys: &Path, member: &Member) -> bool {
    let has = |path: &Path| Keystore::load(path).is_ok_and(|it| it.member(member.id) == *member);
    has(&keys.join(NEXT_KEYS)) || has(keys)
}

fn holds(replica: &ReplicaDirectory, member: &Member) -> bool {
    has_keys(&replica.keys(), member)
}
