//! What one replica contributes to a recovery. It has no secret key, but it has the latest requests.

use std::path::Path;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::error::SidecarError;
use byzantine_consensus::Record;
use byzantine_determinism::Secret;
use byzantine_proof::{
    Digest, MAX_RECONFIGURATION_BYTES, MAX_RECONFIGURATIONS, Member, PublicKey, ReplicaId,
};
use byzantine_store::configurations::PROOFS;
use byzantine_store::directory;
use byzantine_store::keystore::{Keystore, NEXT_KEYS};

use super::app_files::AppFiles;
use super::error::refused;
use super::holdings::Holdings;
use super::pins::{self, PINS};
use super::snapshots::Claim;
use super::{Result, Site, Survivor, files};

/// The longest report, in bytes.
pub const MAX_REPORT_BYTES: u64 = 128 << 20;

/// In the key directory: the keys of the next epoch, until the recovery is complete.
pub(super) const NEW_KEYS: &str = "recovery";

/// The first lines of the formats. The second has [`Additions`] before the body of the first. The
/// third, which only a report with [`AppFiles`] has, begins with those and with optional additions.
const FORMAT_1: &[u8] = b"byzantine-recovery-report/1\n";
const FORMAT_2: &[u8] = b"byzantine-recovery-report/2\n";
const FORMAT_3: &[u8] = b"byzantine-recovery-report/3\n";

/// A member's vote, cosigner and link key in base64.
type Keys = [String; 3];

/// One replica's report. Nothing in it is trusted that a signature or a digest can prove.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Report {
    pub(super) replica: ReplicaId,
    /// Absent in that of a backup, which does not become a member.
    new_keys: Option<Keys>,
    old_keys: Vec<Keys>,
    /// The fingerprint of the secret that the replica is configured with.
    pub(super) secret: Option<Digest>,
    pub(super) proofs: Vec<String>,
    pub(super) pins: Vec<(String, String)>,
    /// Or why it has nothing.
    pub(super) remains: std::result::Result<Remains, String>,
}

/// What a survivor has.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct Remains {
    pub(super) holdings: Holdings,
    /// The text of the RECONFIGURE with which its log ends.
    pub(super) successor: Option<String>,
    pub(super) window: Vec<Record>,
    pub(super) remembers_votes: bool,
    /// The number of the newest configuration in which its ledger was used.
    pub(super) configuration: u64,
    /// The large body after which its bodies begin, because it is corrupt.
    #[borsh(skip)]
    pub(super) corrupt_body: Option<Digest>,
    /// The versions of a `Durable` app whose data may vote; see `survivor::outvoted`.
    #[borsh(skip)]
    pub(super) sound_versions: Vec<String>,
    #[borsh(skip)]
    pub(super) app_files: AppFiles,
}

/// The parts of [`Remains`] that the first format lacks. A report without any is written in that
/// format, so each report has one encoding.
#[derive(Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
struct Additions {
    /// In the order of the snapshots.
    claims: Vec<Claim>,
    corrupt_body: Option<Digest>,
    sound_versions: Vec<String>,
}

impl Report {
    /// The report of a future member. It generates the member's new keys, unless an earlier call
    /// did. `found` is what [`Survivor::open`] made of its data directory.
    pub fn inspect(site: &Site, found: &std::result::Result<Survivor, String>) -> Result<Self> {
        Self::inspect_moving(site, site, found)
    }

    /// Like `inspect`, for a member that has been at `earlier`, and continues at `site`.
    pub(super) fn inspect_moving(
        earlier: &Site,
        site: &Site,
        found: &std::result::Result<Survivor, String>,
    ) -> Result<Self> {
        let _lock = files::lock_out_recovery(&site.keys)?;
        directory::check_not_recovering(&earlier.data)?;
        let (staging, new) = (site.keys.join("recovery.new"), site.keys.join(NEW_KEYS));
        if !new.exists() {
            files::remove(&staging)?;
            Keystore::generate(&staging)?;
            files::sync_all(&staging)?;
            files::rename(&staging, &new)?;
        }
        let old = [earlier.keys.clone(), earlier.keys.join(NEXT_KEYS)].into_iter();
        let old = old.filter_map(|it| Keystore::load(&it).ok());
        Ok(Self {
            new_keys: Some(public_keys(&Keystore::load(&new)?.member(site.replica))),
            old_keys: old
                .map(|it| public_keys(&it.member(site.replica)))
                .collect(),
            ..Self::of_copy(earlier, found)?
        })
    }

    /// The report of data that does not become a member, such as an unpacked backup.
    pub(crate) fn of_copy(
        site: &Site,
        found: &std::result::Result<Survivor, String>,
    ) -> Result<Self> {
        let mut proofs = Vec::new();
        while (proofs.len() as u64) <= MAX_RECONFIGURATIONS
            && let path = site.keys.join(PROOFS).join(proofs.len().to_string())
            && let Some(proof) = files::read(&path, MAX_RECONFIGURATION_BYTES)?
        {
            proofs.push(proof);
        }
        let pins = pins::read(&site.keys, &PINS)?;
        let remains = match found {
            Ok(survivor) => Ok(Remains {
                holdings: survivor.holdings.clone(),
                successor: survivor.successor()?,
                window: survivor.window.clone(),
                remembers_votes: survivor.remembers_votes,
                configuration: survivor.ledger.configuration()?,
                corrupt_body: survivor.corrupt_body,
                sound_versions: survivor.sound_versions.clone(),
                app_files: survivor.app_files.clone(),
            }),
            Err(why) => Err(why.clone()),
        };
        Ok(Self {
            replica: site.replica,
            new_keys: None,
            old_keys: Vec::new(),
            secret: None,
            proofs,
            pins,
            remains,
        })
    }

    /// Adds the fingerprint of the replica's secret, which a plan compares with the others'.
    pub fn with_secret(self, file: &Path) -> Result<Self> {
        let secret = Secret::read(file).map_err(SidecarError::from)?;
        let derived = secret.seed(Digest::of(b"byzantine recovery report").as_bytes());
        let secret = Some(Digest::of(&derived));
        Ok(Self { secret, ..self })
    }

    /// The contents of its file.
    pub fn encode(&self) -> Vec<u8> {
        let (line, body) = match (self.app_files(), self.additions()) {
            (Some(files), additions) => (FORMAT_3, borsh::to_vec(&(files, additions, self))),
            (None, Some(additions)) => (FORMAT_2, borsh::to_vec(&(additions, self))),
            (None, None) => (FORMAT_1, borsh::to_vec(self)),
        };
        let body = body.expect("writing to memory cannot fail");
        [line, Digest::of(&body).as_bytes(), &body].concat()
    }

    /// Reads what [`Report::encode`] wrote, in this release or an earlier one.
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        let body = |line: &[u8]| {
            let (sum, body) = bytes.strip_prefix(line)?.split_first_chunk::<32>()?;
            (Digest::of(body).as_bytes() == sum).then_some(body)
        };
        let report = match body(FORMAT_2) {
            Some(body) => borsh::from_slice::<(Additions, Self)>(body)
                .ok()
                .and_then(|(additions, report)| report.with_additions(additions)),
            None => body(FORMAT_1).and_then(|it| borsh::from_slice(it).ok()),
        };
        let report = report.or_else(|| Self::of_format_3(body(FORMAT_3)?));
        report.ok_or_else(|| {
            let next = "copy the file that `byz recover inspect` wrote, unchanged";
            refused(
                "it is not a recovery report, or is truncated or altered",
                next,
            )
        })
    }

    fn of_format_3(body: &[u8]) -> Option<Self> {
        let (files, additions, mut report): (_, Option<_>, Self) = borsh::from_slice(body).ok()?;
        if let Some(additions) = additions {
            report = report.with_additions(additions)?;
        }
        report.remains.as_mut().ok()?.app_files = files;
        report.app_files().is_some().then_some(report)
    }

    fn app_files(&self) -> Option<&AppFiles> {
        let files = &self.remains.as_ref().ok()?.app_files;
        (*files != AppFiles::default()).then_some(files)
    }

    fn additions(&self) -> Option<Additions> {
        let remains = self.remains.as_ref().ok()?;
        let snapshots = remains.holdings.snapshots.iter();
        let additions = Additions {
            claims: snapshots.filter_map(|it| it.claim).collect(),
            corrupt_body: remains.corrupt_body,
            sound_versions: remains.sound_versions.clone(),
        };
        (additions != Additions::default()).then_some(additions)
    }

    fn with_additions(mut self, additions: Additions) -> Option<Self> {
        let remains = self.remains.as_mut().ok()?;
        let snapshots = &mut remains.holdings.snapshots;
        if snapshots.len() != additions.claims.len() {
            return None;
        }
        for (snapshot, claim) in snapshots.iter_mut().zip(additions.claims) {
            snapshot.claim = Some(claim);
        }
        remains.corrupt_body = additions.corrupt_body;
        remains.sound_versions = additions.sound_versions;
        self.additions().map(|_| self)
    }

    /// The member that the replica becomes.
    pub(super) fn new_member(&self) -> Option<Member> {
        let [vote, cosigner, link] = self.new_keys.as_ref()?;
        let key = |text: &str| PublicKey::from_base64(text).ok();
        Some(Member {
            id: self.replica,
            vote: key(vote)?,
            cosigner: key(cosigner)?,
            link: key(link)?,
        })
    }

    /// Whether the replica has this member's keys.
    pub(super) fn is_of(&self, member: &Member) -> bool {
        self.replica == member.id && self.old_keys.contains(&public_keys(member))
    }

    /// Whether nothing is left of the replica's key directory.
    pub(super) const fn has_lost_keys(&self) -> bool {
        self.old_keys.is_empty() && self.pins.is_empty()
    }

    /// How messages call it.
    pub(super) fn name(&self) -> String {
        match self.new_keys {
            Some(_) => format!("replica {}", self.replica),
            None => format!("the backup of replica {}", self.replica),
        }
    }
}

fn public_keys(member: &Member) -> Keys {
    [member.vote, member.cosigner, member.link].map(PublicKey::to_base64)
}
