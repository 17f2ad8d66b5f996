//! Compares a sidecar's settings with the seal of its app version, and records what a later version
//! or an audit must know about them.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use byzantine_base::config::Behavior;
use byzantine_base::error::SidecarError;
use byzantine_behavior::LibraryVersion;
use byzantine_config::{Config, Seal, StateKind, next_library};
use byzantine_consensus::Sequence;
use byzantine_determinism::Secret;
use byzantine_proof::{Chain, Configuration, Digest, Handover, Switch};
use byzantine_recovery::Pause;

use super::inputs_record;
use crate::behavior_record;

/// In the data directory: the settings of the versions whose labels have no seal.
const FIRST_SEAL: &str = "first-seal";

/// In the data directory: the label of the last conversion that the owner has confirmed.
const CONFIRMED: &str = "confirmed-conversion";

/// Beside the secret: one that a rotation is about to switch to.
const NEXT_SECRET: &str = "next-secret";

/// No valid record is this long.
const MAX_RECORD_BYTES: u64 = 128;

/// Hexadecimal digits of a fingerprint. They detect mistakes, and authenticate nothing.
const DIGITS: usize = 16;

/// The settings of this sidecar's app version.
#[derive(Debug)]
pub struct VersionSettings {
    /// What its configuration says.
    own: Seal,
    /// What its label says.
    sealed: Option<Seal>,
    label: String,
    /// The behavior version that the service was created with.
    created: Behavior,
    /// Whether the app runs with the library at all.
    is_provided: bool,
    /// Whether its secret is declared to replace the lost one that the label names.
    replaces_secret: bool,
    confirmed: Option<String>,
    compare_paths: Vec<String>,
    data: PathBuf,
    next_secret: PathBuf,
}

/// The switch from `Memory` with which the service's version began.
#[derive(Debug, Clone, Copy)]
pub struct Conversion {
    /// The last call of the `Memory` app.
    last_call: u64,
    is_confirmed: bool,
}

impl Conversion {
    /// Rule 75: whether, after so many calls, the first restart point waits for one more.
    pub const fn awaits_call(self, calls: u64) -> bool {
        calls == self.last_call
    }

    /// Rule 76: whether a ledger whose bodies begin here must keep them all. A replica that was
    /// refilled after the others had pruned has nothing to keep.
    pub fn keeps_history(self, first_bodies: Sequence) -> bool {
        !self.is_confirmed && first_bodies <= Sequence(1)
    }
}

/// Identifies a secret without revealing it. The value must never change between releases.
pub fn secret_fingerprint(secret: &Secret) -> String {
    let derived = secret.seed(Digest::of(b"byzantine-fingerprint").as_bytes());
    Digest::of(&derived).to_string()[..DIGITS].to_owned()
}

/// The seal that a configuration and its secret give.
pub fn seal_of(config: &Config, secret: &Secret) -> Seal {
    let seal = Seal::new(config.app.state.kind, &secret_fingerprint(secret));
    let seal = seal.with_library_of(config.app.label());
    match &config.directory {
        Some(it) => seal
            .restarting(it.restart_every, it.restart_at_most)
            .reading(config.reader_paths()),
        None => seal,
    }
}

/// The settings of the versions without a seal, if this replica saw them being replaced.
pub(super) fn first_seal(data: &Path) -> Option<Seal> {
    Seal::parse(&read(&data.join(FIRST_SEAL))?)
}

/// Rule 75: whether a version that gets its state in this way is a conversion to `Directory`.
pub fn is_conversion(label: &str, handover: Handover) -> bool {
    let kind = Seal::of_label(label).map(|it| it.kind());
    handover == Handover::Replay && kind == Some(StateKind::Directory)
}

impl VersionSettings {
    /// Reads the secret, and records the configuration's confirmation, which is final.
    pub fn open(config: &Config) -> Result<Self, SidecarError> {
        let (directory, sealed) = (
            config.directory.as_ref(),
            Seal::of_label(config.app.label()),
        );
        let record = config.data.join(CONFIRMED);
        let given = directory.and_then(|it| it.confirmed_conversion.clone());
        if let Some(label) = &given {
            keep(&record, label);
        }
        let replaces_secret = match &sealed {
            Some(seal) => inputs_record::replaces(config, seal.secret())?,
            None => false,
        };
        Ok(Self {
            own: seal_of(config, &Secret::read(&config.app.secret)?),
            sealed,
            label: config.app.label().to_owned(),
            created: behavior_record::of(config)?,
            is_provided: config.app.determinism.is_some(),
            replaces_secret,
            confirmed: given.or_else(|| read(&record)),
            compare_paths: directory.map_or_else(Vec::new, |it| it.compare_paths.clone()),
            data: config.data.clone(),
            next_secret: config.app.secret.with_file_name(NEXT_SECRET),
        })
    }

    /// The version of the preloaded library that this app version runs with.
    pub fn library(&self) -> LibraryVersion {
        self.created.library(&self.label)
    }

    /// Paths whose responses to GET must survive a restart, in the trial of a conversion.
    pub fn compare_paths(&self) -> &[String] {
        &self.compare_paths
    }

    /// The fingerprint of the secret that a rotation is about to switch to. It may appear at any time.
    pub fn next_secret(&self) -> Option<String> {
        let secret = Secret::read(&self.next_secret).ok();
        secret.as_ref().map(secret_fingerprint)
    }

    /// Rule 68: why this sidecar must not run the version that its label names.
    pub fn misfit(&self) -> Option<String> {
        let (own, sealed) = (&self.own, self.sealed.as_ref()?);
        if !own.has_settings_of(sealed) {
            return Some(format!(
                "The label of this app version requires another state type or restart rule, or other \
                 paths for readers ({sealed}) than this replica has ({own}). Restart it with those settings."
            ));
        }
        (own.secret() != sealed.secret() && !self.replaces_secret).then(|| {
            format!(
                "The label of this app version requires another randomness secret (fingerprint {}) \
                 than this replica has ({}). Restart it with a copy of that secret.",
                sealed.secret(),
                own.secret()
            )
        })
    }

    /// A switch has been proposed. After one to a sealed label, no label states today's settings.
    pub fn note_proposal(&self, switch: &Switch) {
        if self.sealed.is_none() && Seal::of_label(&switch.version).is_some() {
            keep(&self.data.join(FIRST_SEAL), &self.own.to_string());
        }
    }

    /// Rule 105: why this version's library must not follow the serving one in that way.
    fn wrong_library(&self, current: &Configuration, handover: Handover) -> Option<String> {
        let serving = self.created.library(current.app());
        let due = next_library(current, serving, &self.label, handover);
        if self.library() == due || (self.library() == serving && !self.is_provided) {
            return None;
        }
        let (seal, number) = (self.own.clone(), due.number());
        Some(if due == serving {
            let seal = seal.with_library_of(current.app());
            format!("This switch must keep library version {number}. End the label in .{seal}.")
        } else {
            format!(
                "A switch by snapshot takes library version {number}, which refuses the app's \
                 connections to other services unless spec.outbound.direct is Allow. End the label \
                 in .{}.",
                seal.with_library(Some(due))
            )
        })
    }

    /// Rules 68, 69, 75 and 76: why this version must not take over from the service's in that way.
    pub fn obstacle(
        &self,
        chain: &Chain,
        handover: Handover,
        first_bodies: Sequence,
    ) -> Option<String> {
        let misfit = self.misfit();
        if let Some(why) = misfit.or_else(|| self.wrong_library(chain.current(), handover)) {
            return Some(why);
        }
        let serving = Seal::of_label(chain.current().app());
        if self.sealed.is_none() {
            if handover == Handover::Replay && self.own.kind() == StateKind::Directory {
                let next = format!("End the label in .{}.", self.own);
                return Some(format!("A conversion to Directory needs a seal. {next}"));
            }
            let next = format!("End this one in .{} too.", self.own);
            return serving.map(|_| format!("The old version's label has a seal. {next}"));
        }
        let before = serving.or_else(|| first_seal(&self.data));
        let rotates = before.is_some_and(|it| it.secret() != self.own.secret());
        match handover {
            Handover::Replay if rotates => Some(
                "A replay cannot change the randomness secret. Give the app snapshots first, with \
                 app.state.snapshotPath or the state type Directory."
                    .to_owned(),
            ),
            Handover::Replay if self.own.readers().is_some() => Some(
                "A replay would skip reads that the old version's process has seen. Convert the app \
                 without readers, and turn them on afterwards."
                    .to_owned(),
            ),
            Handover::Replay
                if self.own.kind() == StateKind::Directory && self.compare_paths.is_empty() =>
            {
                Some(
                    "A conversion to Directory needs paths that show the app's state. Set \
                     directory.comparePaths."
                        .to_owned(),
                )
            }
            Handover::Snapshot => self.unconfirmed(chain, first_bodies).map(|label| {
                format!(
                    "A switch by snapshot would end the way back to Memory. {}",
                    how_to_confirm(label)
                )
            }),
            Handover::Replay | Handover::Nothing => None,
        }
    }

    /// Rule 76: the service's version, if it is a conversion whose earlier history must be kept.
    pub fn unconfirmed<'a>(&self, chain: &'a Chain, first_bodies: Sequence) -> Option<&'a str> {
        let is_open = self.conversion(chain)?.keeps_history(first_bodies);
        is_open.then(|| chain.current().app())
    }

    /// Present if the service's version is a conversion.
    pub fn conversion(&self, chain: &Chain) -> Option<Conversion> {
        let label = chain.current().app();
        let (pause, _) = Pause::before(chain, label)?;
        is_conversion(label, pause.switch.handover).then(|| Conversion {
            last_call: pause.ordinal,
            is_confirmed: self.confirmed.as_deref() == Some(label),
        })
    }
}

/// The next step for the owner of an unconfirmed conversion.
pub fn how_to_confirm(label: &str) -> String {
    format!(
        "Check the app's data, and then confirm the conversion: add `--confirm-conversion \
         {label}` to the service's `byz run` command, or put that label in the annotation byzantine.dev/confirm-conversion."
    )
}

fn read(path: &Path) -> Option<String> {
    let mut text = String::new();
    let mut file = File::open(path).ok()?.take(MAX_RECORD_BYTES);
    file.read_to_string(&mut text).ok()?;
    Some(text.trim().to_owned())
}

/// Without either record a replica keeps more, and an audit of it decides less.
fn keep(path: &Path, text: &str) {
    if read(path).as_deref() != Some(text)
        && let Err(error) = byzantine_files::write_atomically(path, format!("{text}\n").as_bytes())
    {
        tracing::warn!(%error, path = %path.display(), "cannot record a setting of the app's version");
    }
}

#[cfg(test)]
mod tests {
    use byzantine_config::Operation;
    use byzantine_proof::{Membership, ReplicaId, ServiceName};
    use byzantine_test_support::http_settings;

    use super::*;
    use crate::keystore::Keystore;

    /// Why a `Memory` version must not follow the first one, in a service that was `created` with one
    /// behavior version and has `adopted` another.
    fn objection([created, adopted]: [Behavior; 2], label: &str, handover: Handover) -> String {
        let directory = tempfile::tempdir().unwrap();
        let member = Keystore::generate(directory.path()).unwrap();
        let service = ServiceName::new("app", "local", "test.example").unwrap();
        let membership = Membership::new(service, 0, 0, 1, vec![member.member(ReplicaId(0))]);
        let mut http = http_settings();
        http.behavior = adopted.number();
        let settings = VersionSettings {
            own: Seal::new(StateKind::Memory, "1a2b3c4d").with_library_of(label),
            sealed: Seal::of_label(label),
            label: label.to_owned(),
            created,
            is_provided: true,
            replaces_secret: false,
            confirmed: None,
            compare_paths: Vec::new(),
            data: directory.path().to_owned(),
            next_secret: PathBuf::new(),
        };
        let chain = Chain::new(membership.unwrap(), http);
        (settings.obstacle(&chain, handover, Sequence(1))).unwrap_or_default()
    }

    /// Adoption: an administrator who writes the labels is told the seal that is due.
    #[test]
    fn only_a_switch_by_snapshot_changes_the_library_and_it_must() {
        use Behavior::{V7, V8, V9};
        use Handover::{Replay, Snapshot};
        let (later, purge) = ("v2.memory9-s1a2b3c4d", Operation::purge_name("v2"));
        for (versions, label, handover) in [
            ([V8, V9], later, Snapshot),
            ([V8, V9], "v2", Replay),
            ([V8, V9], &purge, Snapshot),
            ([V7, V8], "v2", Snapshot),
            ([V9, V9], "v2", Snapshot),
            ([V9, V9], later, Replay),
        ] {
            assert_eq!(objection(versions, label, handover), "", "{label}");
        }
        for (versions, label, handover, due) in [
            ([V8, V9], "v2", Snapshot, "memory9"),
            ([V8, V9], "v2.memory-s1a2b3c4d", Snapshot, "memory9"),
            ([V8, V9], later, Replay, "memory"),
            ([V8, V8], later, Snapshot, "memory"),
        ] {
            let why = objection(versions, label, handover);
            assert!(why.ends_with(&format!(" in .{due}-s1a2b3c4d.")), "{why}");
        }
    }

    const fn conversion(is_confirmed: bool) -> Conversion {
        Conversion {
            last_call: 23,
            is_confirmed,
        }
    }

    #[test]
    fn only_an_unconfirmed_conversion_keeps_a_history_that_is_whole() {
        let keeps = |it: Conversion| [0, 1, 2].map(|first| it.keeps_history(Sequence(first)));
        assert_eq!(keeps(conversion(false)), [true, true, false]);
        assert_eq!(keeps(conversion(true)), [false; 3]);
    }

    #[test]
    fn a_conversion_awaits_one_call_whether_confirmed_or_not() {
        for it in [false, true].map(conversion) {
            assert_eq!(
                [22, 23, 24].map(|calls| it.awaits_call(calls)),
                [false, true, false]
            );
        }
    }
}
