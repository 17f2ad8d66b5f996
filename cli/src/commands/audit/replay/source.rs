//! Where a ledger comes from: a public gateway, or a stopped replica. Neither is trusted.

mod gateway;
mod stopped;

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use byzantine_cli_base::files::write_error;
use byzantine_config::{Outbound, Seal};
use byzantine_consensus::{Blob, Entries, Sequence};
use byzantine_determinism::Secret;
use byzantine_host::project::{RecordedBase, digest_of};
use byzantine_proof::{Chain, HttpSettings, Membership};
use byzantine_store::replay_settings::{LedgerDescription, PUBLIC_SECRET, ReplaySettings};
use gateway::Gateway;
use stopped::Stopped;

use super::ReplayArguments;
use super::outcome::{Cause, Stop, invalid};
use crate::service::membership;

/// A ledger, and what a replay needs besides.
pub(super) enum Source {
    Gateway(Box<Gateway>),
    Stopped(Box<Stopped>),
}

impl Source {
    /// The source, what it says about its ledger, and the membership of epoch 0.
    pub(super) async fn open(
        arguments: &ReplayArguments,
        data: Option<&Path>,
    ) -> Result<(Self, LedgerDescription, Membership), Stop> {
        let trusted = arguments
            .membership
            .as_deref()
            .map(membership::read_copy)
            .transpose()?;
        if let Some((url, trusted)) = arguments.url().zip(trusted.clone()) {
            let gateway = Gateway::new(url, arguments.timeout())?;
            let description = gateway.description().await?;
            return Ok((Self::Gateway(Box::new(gateway)), description, trusted));
        }
        let mut stopped = match &arguments.config {
            Some(file) => Stopped::of_sidecar(file, trusted)?,
            None => Stopped::of_service(&crate::service::data::find(data)?, trusted)?,
        };
        stopped.open_archive(&arguments.archive)?;
        let (description, membership) = (stopped.description()?, stopped.membership().clone());
        Ok((Self::Stopped(Box::new(stopped)), description, membership))
    }

    /// The data directory of `byz run` that has the ledger, if one does.
    pub(super) fn service_directory(&self) -> Option<&Path> {
        match self {
            Self::Gateway(_) => None,
            Self::Stopped(stopped) => stopped.service_directory(),
        }
    }

    /// A stopped replica's settings for its app's connections. A gateway does not publish them.
    pub(super) fn outbound(&self) -> Outbound {
        match self {
            Self::Gateway(_) => Outbound::default(),
            Self::Stopped(stopped) => stopped.outbound().clone(),
        }
    }

    /// The verified configurations. With a trusted membership, the source accepts no recovery itself.
    pub(super) async fn chain(
        &self,
        arguments: &ReplayArguments,
        first: Membership,
        http: HttpSettings,
    ) -> Result<Chain, Stop> {
        let accepted = &arguments.accept_recovery;
        let chain = match self {
            Self::Gateway(gateway) => {
                gateway
                    .chain(Chain::new(first, http).accepting(accepted.clone()))
                    .await?
            }
            Self::Stopped(stopped) => stopped.chain(http)?,
        };
        let mut recoveries = chain
            .steps()
            .iter()
            .filter_map(|it| it.proof().recovery_digest());
        if arguments.membership.is_some() && recoveries.any(|it| !accepted.contains(&it)) {
            return Err(unaccepted());
        }
        Ok(chain)
    }

    /// Whether it supplies the leaves of sequences whose bodies it has pruned.
    pub(super) fn has_pruned_entries(&self) -> bool {
        matches!(self, Self::Stopped(it) if it.has_all_entries())
    }

    /// The piece of the ledger that begins at `first`.
    pub(super) async fn entries(&self, first: Sequence, whole: bool) -> Result<Entries, Stop> {
        match self {
            Self::Gateway(gateway) => gateway.entries(first).await,
            Self::Stopped(stopped) => stopped.entries(first, whole),
        }
    }

    /// Writes a large body to `path`, and checks it against its name.
    pub(super) async fn fetch(&self, body: &Blob, path: &Path) -> Result<(), Stop> {
        let failed = &write_error(path);
        let mut file = File::create(path).map_err(failed)?;
        match self {
            Self::Gateway(gateway) => {
                for chunk in gateway.body(body).await?.chunks() {
                    file.write_all(&chunk?).map_err(failed)?;
                }
            }
            Self::Stopped(stopped) => {
                io::copy(&mut stopped.body(body)?, &mut file).map_err(failed)?;
            }
        }
        if digest_of(path).map_err(failed)? == body.digest.to_string() {
            return Ok(());
        }
        let digest = body.digest;
        Err(invalid(format!("the body {digest} has other content")))
    }

    /// What the random numbers of a version with this seal were made with, if the source has that.
    pub(super) fn secret(&self, seal: Option<&Seal>) -> Option<Secret> {
        match self {
            Self::Gateway(_) => Some(Secret::new(PUBLIC_SECRET)),
            Self::Stopped(stopped) => stopped.secret(seal),
        }
    }

    pub(super) fn base(&self, settings: &ReplaySettings) -> RecordedBase {
        match (self.service_directory(), &settings.base) {
            (Some(directory), _) => RecordedBase::Directory(directory.to_owned()),
            (None, Some(digests)) => RecordedBase::Digests(digests.clone()),
            (None, None) => RecordedBase::Unknown,
        }
    }
}

fn unaccepted() -> Stop {
    let why = "E_RECOVERED: the log continues after a recovery that is not accepted";
    let next = "get its digest from where you got the membership, and add --accept-recovery DIGEST";
    Stop::undecided(Cause::Unavailable, why, next)
}

fn unavailable(why: impl Into<String>) -> Stop {
    let next = "audit another gateway or replica";
    Stop::undecided(Cause::Unavailable, why, next)
}
