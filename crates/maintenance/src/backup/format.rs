//! The plaintext of a backup: a line that names the format, and records. The last one signs it all.

use std::io::{self, ErrorKind, Read, Write};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_config::StateKind;
use byzantine_consensus::{Blob, CheckpointCertificate, Entries};
use byzantine_proof::{ContentHasher, PublicKey, SecretKey, Signature};
use byzantine_store::directory_snapshots::{Kept, Summary};
use byzantine_store::ledger::OldHashes;
use byzantine_store::snapshots::{CHUNK_BYTES, Manifest};
use serde::{Deserialize, Serialize};

use super::error::invalid;
use super::{BackupError, Result};

/// The first line also begins the signed text, which no cosignature or signed read does.
const FORMAT_1: &[u8] = b"byzantine-online-backup/1\n";

/// That of a backup with [`Record::KeptFiles`], which earlier releases cannot read.
const FORMAT_2: &[u8] = b"byzantine-online-backup/2\n";

/// That of a backup with [`Record::UncertifiedSnapshot`], for the same reason.
const FORMAT_3: &[u8] = b"byzantine-online-backup/3\n";

/// More than the longest piece of a ledger.
const MAX_RECORD_BYTES: u32 = 32 << 20;

/// A part of a backup. Those marked *with data* are followed by `Data`, the last of them empty.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) enum Record {
    /// A [`Description`] in JSON.
    Description(String),
    /// The proof of the next reconfiguration.
    Proof(String),
    /// With data: a file, by its path.
    File(String),
    /// With data: a directory as a tar archive, by its path.
    Tree(String),
    /// With data: the chunks of an app's snapshot.
    Snapshot(Manifest),
    /// With data: the chunks of a `Directory` app's snapshot.
    DirectorySnapshot(Summary),
    /// The certificate at the horizon.
    Anchor(CheckpointCertificate),
    /// Hashes below the horizon, from the top down.
    Hashes(OldHashes),
    /// The next entries, without bodies.
    Bare(Entries),
    /// The next entries.
    Whole(Entries),
    /// With data: a large body that a later entry names.
    Body(Blob),
    Data(Vec<u8>),
    /// The replica's signature, with its cosigner key.
    End([u8; 64]),
    /// With data: the chunks of a `Directory` app's kept files.
    KeptFiles(Kept),
    /// With data: the same for an uncertified snapshot, which a restore takes as kept files.
    UncertifiedSnapshot(Kept),
}

impl Record {
    /// The first format that has it.
    const fn format(&self) -> &'static [u8] {
        match self {
            Self::KeptFiles(_) => FORMAT_2,
            Self::UncertifiedSnapshot(_) => FORMAT_3,
            _ => FORMAT_1,
        }
    }
}

/// What a backup says of itself.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Description {
    pub(super) replica: u8,
    /// The text of configuration 0.
    pub(super) configuration: String,
    /// How many proofs follow.
    pub(super) proofs: usize,
    /// The last sequence.
    pub(super) sequence: u64,
    pub(super) state: StateKind,
    /// The names of a `Directory` app's roots.
    pub(super) roots: Vec<String>,
    /// The name of the file with the app version's secret.
    pub(super) secret: String,
}

pub(super) struct Writer<W> {
    output: W,
    format: &'static [u8],
    hasher: ContentHasher,
}

/// Writes `Data` records.
pub(super) struct Data<'a, W>(&'a mut Writer<W>);

pub(super) struct Reader<R> {
    input: R,
    format: &'static [u8],
    /// Has everything but `End`.
    hasher: ContentHasher,
}

impl<W: Write> Writer<W> {
    /// `copy` is the record of the kept files, if one will follow.
    pub(super) fn new(output: W, copy: Option<&Record>) -> io::Result<Self> {
        let format = copy.map_or(FORMAT_1, Record::format);
        let hasher = ContentHasher::default();
        let mut writer = Self {
            output,
            format,
            hasher,
        };
        writer.write(format).map(|()| writer)
    }

    pub(super) fn put(&mut self, record: &Record) -> io::Result<()> {
        let bytes = borsh::to_vec(record)?;
        let length = u32::try_from(bytes.len()).ok();
        let length = length.filter(|it| *it <= MAX_RECORD_BYTES);
        self.write(&length.ok_or(ErrorKind::FileTooLarge)?.to_le_bytes())?;
        self.write(&bytes)
    }

    /// Writes a record with the data that `fill` writes.
    pub(super) fn put_with(
        &mut self,
        record: &Record,
        fill: impl FnOnce(&mut Data<'_, W>) -> Result<()>,
    ) -> Result<()> {
        self.put(record)?;
        fill(&mut Data(self))?;
        Ok(self.put(&Record::Data(Vec::new()))?)
    }

    pub(super) fn finish(mut self, key: &SecretKey) -> io::Result<W> {
        let signature = key.sign(&signed_text(self.format, self.hasher.clone()));
        self.put(&Record::End(*signature.as_bytes()))?;
        Ok(self.output)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hasher.update(bytes);
        self.output.write_all(bytes)
    }
}

impl<W: Write> Data<'_, W> {
    /// Writes one chunk of a snapshot as one record.
    pub(super) fn chunk(&mut self, bytes: Vec<u8>) -> io::Result<()> {
        self.0.put(&Record::Data(bytes))
    }
}

impl<W: Write> Write for Data<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(CHUNK_BYTES);
        if count > 0 {
            self.chunk(bytes[..count].to_vec())?;
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<R: Read> Reader<R> {
    pub(super) fn new(input: R) -> Result<Self> {
        let hasher = ContentHasher::default();
        let mut reader = Self {
            input,
            format: FORMAT_1,
            hasher,
        };
        let line = reader.at_most(FORMAT_1.len() as u64)?;
        let known = [FORMAT_1, FORMAT_2, FORMAT_3]
            .into_iter()
            .find(|it| *it == line);
        reader.format = known.ok_or(BackupError::Format)?;
        reader.hasher.update(reader.format);
        Ok(reader)
    }

    pub(super) fn next(&mut self) -> Result<Record> {
        let truncated = || invalid("its plaintext is truncated");
        let head = <[u8; 4]>::try_from(self.at_most(4)?).map_err(|_| truncated())?;
        let length = u32::from_le_bytes(head);
        if length > MAX_RECORD_BYTES {
            return Err(invalid("a record is too long"));
        }
        let bytes = self.at_most(length.into())?;
        if bytes.len() as u64 != u64::from(length) {
            return Err(truncated());
        }
        let record: Record =
            borsh::from_slice(&bytes).map_err(|_| invalid("a record is malformed"))?;
        if record.format() > self.format {
            return Err(invalid("it has a record that no replica writes"));
        }
        if !matches!(record, Record::End(_)) {
            self.hasher.update(&head);
            self.hasher.update(&bytes);
        }
        Ok(record)
    }

    /// Shows the data of the last record to `each`.
    pub(super) fn data(&mut self, mut each: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
        loop {
            match self.next()? {
                Record::Data(bytes) if bytes.is_empty() => return Ok(()),
                Record::Data(bytes) => each(&bytes)?,
                _ => return Err(invalid("a record lacks its data")),
            }
        }
    }

    /// Checks the signature of `End`, and that nothing follows it.
    pub(super) fn finish(mut self, signature: [u8; 64], key: &PublicKey) -> Result<()> {
        if !self.at_most(1)?.is_empty() {
            return Err(invalid("it continues after its signature"));
        }
        key.verify_strict(
            &signed_text(self.format, self.hasher),
            &Signature::from_bytes(signature),
        )
        .map_err(|_| invalid("the signature of its replica does not match"))
    }

    fn at_most(&mut self, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        (&mut self.input).take(length).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

fn signed_text(format: &[u8], hasher: ContentHasher) -> Vec<u8> {
    [format, hasher.finish().digest.as_bytes()].concat()
}
