//! The epochs that a client has followed from its policy, and the file that stores their proofs.

use std::fmt::Display;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

use byzantine_cli_base::{files, output};
use byzantine_proof::{EpochError, Epochs, MAX_RECONFIGURATION_BYTES, Origin, Policy};
use http::Uri;

use super::error::ClientError;
use crate::client::http_client::{HttpClient, with_target};
use crate::client::input;
use crate::error::CliError;

/// The next step after `E_RECOVERED`.
pub(crate) const ACCEPT_RECOVERY: &str = "ask the operator, not a gateway, for the digest of the \
     recovery, and run `byz policy URL --policy FILE --accept-recovery DIGEST`. A request may have \
     run, so repeat it with the same key";

/// The lines with which a policy accepts recoveries, and refuses the epochs that they ended.
pub(crate) fn acceptance(digests: &[impl Display], ended_epochs: &[u64]) -> String {
    let accepted = digests.iter().map(|it| format!("# accept-recovery {it}\n"));
    let ended = ended_epochs.iter();
    let ended = ended.map(|it| format!("# recovery-ended-epoch {it}\n"));
    accepted.chain(ended).collect()
}

/// A trusted policy and its successors. Tasks and processes may share them.
pub(crate) struct KnownEpochs {
    epochs: Mutex<Epochs>,
    path: Option<PathBuf>,
    warning: Once,
}

/// Why a gateway did not lead to the epoch that it claims.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FollowError {
    #[error("cannot fetch the proof of the end of epoch {epoch}: {why}")]
    Unanswered { epoch: u64, why: String },
    #[error("the gateway has no proof that epoch {epoch} has ended")]
    Missing { epoch: u64 },
    #[error(transparent)]
    Invalid(#[from] EpochError),
}

impl KnownEpochs {
    /// Verifies the proofs in `file`, by default beside the policy. A file that exists must be
    /// valid: without it, the client would accept ended epochs again.
    pub(crate) fn open(policy: Option<&Path>, file: Option<&Path>) -> Result<Self, CliError> {
        let beside = policy.filter(|path| path.is_file());
        let beside = beside.map(|path| path.with_added_extension("epochs"));
        Self::of(
            input::read_policy(policy)?,
            file.map(Path::to_owned).or(beside),
        )
    }

    /// Like `open`, for a policy that is not in a file.
    pub(crate) fn of(policy: Policy, path: Option<PathBuf>) -> Result<Self, CliError> {
        let mut epochs = Epochs::new(policy);
        if let Some(path) = &path {
            load(&mut epochs, path)?;
        }
        Ok(Self {
            epochs: Mutex::new(epochs),
            path,
            warning: Once::new(),
        })
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// What is known now.
    pub(crate) fn get(&self) -> MutexGuard<'_, Epochs> {
        self.epochs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn current(&self) -> Policy {
        self.get().current().clone()
    }

    /// Whether an origin is an epoch of this service, as far as any process has followed it.
    pub(crate) fn includes(&self, origin: &Origin) -> bool {
        let mut epochs = self.get();
        if let (Some(path), Some(_)) = (&self.path, epochs.missing_before(origin)) {
            // The file was valid at the start; if it no longer is, it adds nothing.
            let _ = load(&mut epochs, path);
        }
        epochs.policy_of(origin).is_some()
    }

    /// Rule 41: fetches the proofs up to the epoch of `claimed`, all within `limit`. Valid ones are
    /// kept even if a later one fails. No lock is held meanwhile, so a slow gateway delays only
    /// the task that asks it.
    pub(crate) async fn follow(
        &self,
        http: &HttpClient,
        gateway: &Uri,
        claimed: &Origin,
        limit: Duration,
    ) -> Result<(), FollowError> {
        let (before, deadline) = (self.get().policies().len(), tokio::time::sleep(limit));
        let mut deadline = std::pin::pin!(deadline);
        let missing = || self.get().missing_before(claimed);
        let mut result = Ok(());
        while let (Ok(()), Some(epoch)) = (&result, missing()) {
            result = tokio::select! {
                proof = fetch(http, gateway, epoch, limit) => {
                    proof.and_then(|proof| self.extend(epoch, &proof))
                }
                () = &mut deadline => {
                    let why = format!("no response within {}", humantime::format_duration(limit));
                    Err(FollowError::Unanswered { epoch, why })
                }
            };
        }
        if self.get().policies().len() > before {
            self.save();
        }
        result
    }

    fn extend(&self, epoch: u64, proof: &str) -> Result<(), FollowError> {
        let mut epochs = self.get();
        // Another task may have been faster.
        if epochs.current().origin().epoch() == Some(epoch) {
            epochs.extend(proof)?;
        }
        Ok(())
    }

    fn save(&self) {
        let Some(path) = &self.path else { return };
        let mut epochs = self.get();
        // Another process may have stored more. A damaged file is replaced.
        let _ = load(&mut epochs, path);
        if let Err(error) = replace(path, epochs.as_text()) {
            self.warning.call_once(|| {
                output::warn(format_args!(
                    "cannot write {}: {error}, so the next run starts from the policy's epoch \
                     again\n  next: give a writable file with --epochs",
                    path.display()
                ));
            });
        }
    }
}

fn load(epochs: &mut Epochs, path: &Path) -> Result<(), CliError> {
    if !path.exists() {
        return Ok(());
    }
    let loaded = epochs.load(&byzantine_cli_base::files::pasted::text(&files::read(
        path,
    )?));
    Ok(loaded.map_err(|source| ClientError::Epochs {
        path: path.to_owned(),
        source,
    })?)
}

/// Each process has a temporary file of its own, since several may write at once.
/// Several clients may write at once, so each needs a temporary file of its own.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    if path.exists() && !path.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut builder = tempfile::Builder::new();
    // The proofs are public, and other users may share the policy.
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
    builder.prefix(".epochs");
    let mut file = builder.tempfile_in(path.with_file_name("."))?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path).map(drop).map_err(|it| it.error)
}

async fn fetch(
    http: &HttpClient,
    gateway: &Uri,
    epoch: u64,
    limit: Duration,
) -> Result<String, FollowError> {
    let url = with_target(gateway, &format!("/.well-known/byzantine/epoch/{epoch}"));
    let unanswered = |why| FollowError::Unanswered { epoch, why };
    let response = http.get_at_most(&url, limit, MAX_RECONFIGURATION_BYTES);
    let response = response.await.map_err(|it| unanswered(it.to_string()))?;
    match response.status().as_u16() {
        200 => Ok(String::from_utf8_lossy(response.body()).into_owned()),
        404 => Err(FollowError::Missing { epoch }),
        status => Err(unanswered(format!("the response has status {status}"))),
    }
}
