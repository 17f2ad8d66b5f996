//! The files beside a replica's keys that say which configuration it is in, and which successor its
//! administrator approves.

use std::fs;
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use byzantine_base::error::SidecarError;
use byzantine_config::Command;
use byzantine_proof::{
    Chain, Configuration, Digest, HttpSettings, MAX_RECONFIGURATION_BYTES, Membership,
    Reconfiguration,
};

/// The directory of reconfiguration proofs, each named by the configuration that it ends.
pub const PROOFS: &str = "configurations";
/// The digests of the recoveries that the administrator accepts, one in each line.
const RECOVERIES: &str = "recoveries";
/// The successor that the administrator approves.
const APPROVED: &str = "approved";
/// The successor that the replica only prepares for.
const PROPOSED: &str = "proposed";

/// The command that the replica runs in the pause whose label names it.
const APPROVED_COMMAND: &str = "approved-command";

/// The command that the replica tries while that pause is proposed.
const PROPOSED_COMMAND: &str = "proposed-command";

/// The configurations of one replica.
#[derive(Debug, Clone)]
pub struct Configurations {
    keys: PathBuf,
}

impl Configurations {
    /// The configurations in the directory that holds the replica's keys.
    pub fn new(keys: &Path) -> Self {
        let keys = keys.to_owned();
        Self { keys }
    }

    /// Verifies the stored proofs, starting from the membership of epoch 0. `http` counts only while
    /// there are none.
    pub fn load(&self, membership: Membership, http: HttpSettings) -> Result<Chain, SidecarError> {
        let mut chain = Chain::new(membership, http).accepting(self.accepted()?);
        loop {
            let path = self.proof(chain.steps().len());
            let Some(text) = read(&path)? else {
                return Ok(chain);
            };
            let proof = Reconfiguration::parse(&text).map_err(|it| invalid(&path, it))?;
            chain.extend(proof).map_err(|it| invalid(&path, it))?;
        }
    }

    /// Rule 72: the digests of the recoveries that the replica may follow.
    pub fn accepted(&self) -> Result<Vec<Digest>, SidecarError> {
        let path = self.keys.join(RECOVERIES);
        let text = read(&path)?.unwrap_or_default();
        let digests: Option<_> = text.split_whitespace().map(Digest::from_hex).collect();
        let why = "each line must be the 64 hexadecimal digits of a recovery";
        digests.ok_or_else(|| unusable(&path, io::Error::new(ErrorKind::InvalidData, why)))
    }

    /// Accepts these recoveries too.
    pub fn accept(&self, digests: &[Digest]) -> Result<(), SidecarError> {
        let known = self.accepted()?;
        let added: Vec<_> = digests.iter().filter(|it| !known.contains(it)).collect();
        if added.is_empty() {
            return Ok(());
        }
        let lines: Vec<_> = known.iter().chain(added).map(ToString::to_string).collect();
        write(&self.keys.join(RECOVERIES), &(lines.join("\n") + "\n"))
    }

    /// Stores the proofs of a chain from the one that ends configuration `first` on, in order. The
    /// chain has followed its recoveries, so they stay accepted.
    pub fn store(&self, chain: &Chain, first: usize) -> Result<(), SidecarError> {
        let steps = chain.steps().iter();
        self.accept(
            &steps
                .filter_map(|it| it.proof().recovery_digest())
                .collect::<Vec<_>>(),
        )?;
        let directory = self.keys.join(PROOFS);
        fs::create_dir_all(&directory)
            .and_then(|()| byzantine_files::sync_directory(&self.keys))
            .map_err(|source| unusable(&directory, source))?;
        for (number, step) in chain.steps().iter().enumerate().skip(first) {
            write(&self.proof(number), &step.proof().to_text())?;
        }
        Ok(())
    }

    /// Approves a successor in place of any other.
    pub fn approve(&self, successor: &Configuration) -> Result<(), SidecarError> {
        write(&self.keys.join(APPROVED), &successor.to_text())?;
        self.remove(PROPOSED)
    }

    /// Has the replica prepare for a successor without approving it.
    pub fn propose(&self, successor: &Configuration) -> Result<(), SidecarError> {
        write(&self.keys.join(PROPOSED), &successor.to_text())?;
        self.remove(APPROVED)
    }

    /// Withdraws the successor. A RECONFIGURE that is already prepared may still take effect.
    pub fn withdraw(&self) -> Result<(), SidecarError> {
        self.remove(APPROVED).and_then(|()| self.remove(PROPOSED))
    }

    /// The successor, and whether it is approved. It may be one that no longer follows.
    ///
    /// # Errors
    /// [`SidecarError::Configuration`] if its file is unreadable or is no configuration.
    pub fn successor(&self) -> Result<Option<(Configuration, bool)>, SidecarError> {
        let mut found: Option<(Configuration, bool)> = None;
        for (name, approved) in [(APPROVED, true), (PROPOSED, false)] {
            let path = self.keys.join(name);
            let Some(text) = read(&path)? else { continue };
            let next = Configuration::parse(&text).map_err(|it| invalid(&path, it))?;
            if found
                .as_ref()
                .is_none_or(|(it, _)| it.number() < next.number())
            {
                found = Some((next, approved));
            }
        }
        Ok(found)
    }

    /// Rule 94: has the replica make the trial of a command. It does not serve meanwhile.
    pub fn propose_command(&self, command: &Command) -> Result<(), SidecarError> {
        self.write_command(PROPOSED_COMMAND, command)
    }

    /// Has the replica run a command in the pause whose label names it.
    pub fn approve_command(&self, command: &Command) -> Result<(), SidecarError> {
        self.write_command(APPROVED_COMMAND, command)?;
        self.remove(PROPOSED_COMMAND)
    }

    /// Takes any command away.
    pub fn withdraw_command(&self) -> Result<(), SidecarError> {
        self.remove(PROPOSED_COMMAND)
            .and_then(|()| self.remove(APPROVED_COMMAND))
    }

    /// The command that a label names, if the replica has been given it for the trial or the pause.
    pub fn command(&self, label: &str, is_trial: bool) -> Option<Command> {
        let name = if is_trial {
            PROPOSED_COMMAND
        } else {
            APPROVED_COMMAND
        };
        let command: Command =
            serde_json::from_slice(&fs::read(self.keys.join(name)).ok()?).ok()?;
        command.is_named_by(label).then_some(command)
    }

    fn write_command(&self, name: &str, command: &Command) -> Result<(), SidecarError> {
        write(
            &self.keys.join(name),
            &serde_json::json!(command).to_string(),
        )
    }

    fn proof(&self, number: usize) -> PathBuf {
        self.keys.join(PROOFS).join(number.to_string())
    }

    fn remove(&self, name: &str) -> Result<(), SidecarError> {
        let path = self.keys.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed
                .and_then(|()| byzantine_files::sync_directory(&self.keys))
                .map_err(|source| unusable(&path, source)),
        }
    }
}

/// A longer file is cut where its parser rejects it for its length.
fn read(path: &Path) -> Result<Option<String>, SidecarError> {
    let (mut text, limit) = (String::new(), MAX_RECONFIGURATION_BYTES as u64 + 1);
    match fs::File::open(path).and_then(|file| file.take(limit).read_to_string(&mut text)) {
        Ok(_) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(unusable(path, source)),
    }
}

fn write(path: &Path, text: &str) -> Result<(), SidecarError> {
    byzantine_files::write_atomically(path, text.as_bytes())
        .map_err(|source| unusable(path, source))
}

fn invalid(path: &Path, why: impl std::error::Error + Send + Sync + 'static) -> SidecarError {
    unusable(path, io::Error::new(ErrorKind::InvalidData, why))
}

fn unusable(path: &Path, source: io::Error) -> SidecarError {
    let path = path.to_owned();
    SidecarError::Configuration { path, source }
}
