//! Describes and sends the app's files for `byz export`, which compares what several replicas say.
//!
//! A description is a listing with every entry, not only the changes. The snapshot of an app with a
//! `snapshotPath` is described as one file.

mod messages;
mod offline;

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use byzantine_base::config::limits::{DIRECTORY_CHUNK_BYTES, EXPORT_OFFERS};
use byzantine_base::error::SnapshotError;
use byzantine_config::Config;
use byzantine_executor::AcknowledgedWrites;
use byzantine_proof::{Digest, ReplicaId};
use byzantine_store::directory_snapshots::{
    Content, FileTime, Listing, Node, Summary, Tree, Whole,
};
use byzantine_store::ledger::{History as _, Ledger};
use byzantine_store::snapshots::{Manifest, Snapshots};
pub use messages::{Description, LastRequest, Offer, Request};

use super::Result;
use super::error::refused;

/// The root and the file that stand for the snapshot of an app with a `snapshotPath`.
const SNAPSHOT_FILE: (&str, &[u8]) = ("app", b"snapshot");

/// Takes the bytes of a response, at most one chunk at a time.
pub type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> io::Result<()>;

/// What one replica can export.
pub struct Exporter {
    config: Arc<Config>,
    ledger: Arc<Ledger>,
    snapshots: Arc<Snapshots>,
    /// False if the ledger may lack writes that the replica has executed.
    has_all_writes: bool,
}

/// The app's files after some call.
enum Version<'a> {
    /// The bases, with the changes of a snapshot if there is one.
    Directory(&'a Whole<'a>, Option<Summary>),
    App(Manifest),
}

/// Where the content of a [`Version`] is.
enum Origin<'a> {
    Directory(&'a Whole<'a>, Option<Digest>),
    App(File),
}

impl Exporter {
    pub(super) const fn new(
        config: Arc<Config>,
        ledger: Arc<Ledger>,
        snapshots: Arc<Snapshots>,
    ) -> Self {
        Self {
            config,
            ledger,
            snapshots,
            has_all_writes: true,
        }
    }

    /// Gives the response to `sink`. It blocks.
    pub fn respond(&self, request: &Request, sink: Sink<'_>) -> Result<()> {
        let store = self.snapshots.directories();
        let whole = store.map(|it| Whole::read(it)).transpose()?;
        let mut versions = self.versions(whole.as_ref())?;
        let (call, description, first) = match request {
            Request::Offers => {
                let text = serde_json::to_vec(&self.offers(&versions)?);
                let text = text.expect("text and numbers always serialise");
                return Ok(text.chunks(DIRECTORY_CHUNK_BYTES).try_for_each(sink)?);
            }
            Request::Listing { call, of, first } | Request::Files { call, of, first } => {
                (*call, of, *first)
            }
        };
        versions.retain(|it| it.call() == call);
        for version in &versions {
            let (listing, origin) = self.open(version)?;
            let mut forms = encoded(&listing)?.into_iter();
            let Some(bytes) = forms.find(|it| Description::of(it) == *description) else {
                continue;
            };
            if matches!(request, Request::Files { .. }) {
                return self.send_files(&listing, &origin, first, sink);
            }
            let mut chunks = bytes.chunks(DIRECTORY_CHUNK_BYTES).skip(first);
            return Ok(chunks.try_for_each(sink)?);
        }
        Err(refused("it has replaced that snapshot", "try again"))
    }

    /// The newest first.
    fn versions<'a>(&self, whole: Option<&'a Whole<'a>>) -> Result<Vec<Version<'a>>> {
        if let Some((store, whole)) = self.snapshots.directories().zip(whole) {
            let snapshots = store.clean_offers().into_iter().map(|it| Some(it.summary));
            // A version that began with a snapshot never had only its bases.
            let has_base = store.certified().is_none() && self.snapshots.floor().is_none();
            let all = snapshots.chain(has_base.then_some(None));
            return Ok(all.map(|it| Version::Directory(whole, it)).collect());
        }
        if self.config.app.state.snapshot_path.is_none() {
            let kind = self.config.app.state.kind;
            return Err(refused(
                format!(
                    "the app has the state type {kind:?} and no snapshotPath, so it has no snapshots"
                ),
                "read the data through the app's own routes, or switch to the state type Directory",
            ));
        }
        let manifests = self.snapshots.offered();
        if manifests.is_empty() {
            return Err(refused(
                "it has no snapshot of the app yet",
                "try again after more requests; the app is asked for one every 16 checkpoint \
                 intervals, by default 2,048 batches",
            ));
        }
        Ok(manifests.into_iter().map(Version::App).collect())
    }

    /// A corrupt snapshot is left out, unless there is no other.
    fn offers(&self, versions: &[Version<'_>]) -> Result<Vec<Offer>> {
        let (mut offers, mut failure) = (Vec::new(), None);
        for version in versions.iter().take(EXPORT_OFFERS) {
            match self.offer(version) {
                Ok(offer) => offers.push(offer),
                Err(error) => failure = Some(error),
            }
        }
        let failure = failure.filter(|_| offers.is_empty());
        failure.map_or(Ok(offers), Err)
    }

    fn offer(&self, version: &Version<'_>) -> Result<Offer> {
        let [exact, plain] = encoded(&self.open(version)?.0)?.map(|it| Description::of(&it));
        let call = version.call();
        let later_writes = AcknowledgedWrites::default().count_after(call, &*self.ledger);
        Ok(Offer {
            call,
            exact,
            plain,
            request: self.request_of(call),
            later_writes: later_writes.filter(|_| self.has_all_writes),
            last_call: self.ledger.tip().ordinal,
        })
    }

    fn request_of(&self, call: u64) -> Option<LastRequest> {
        let sequence = self.ledger.batch_of_call(call).ok()?;
        let entry = self.ledger.stored_entry(sequence).ok()?;
        let index = entry.answers.iter().position(|it| it.call == Some(call))?;
        Some(LastRequest {
            sequence: sequence.0,
            index,
            time_ms: entry.time.0,
        })
    }

    fn open<'a>(&self, version: &Version<'a>) -> Result<(Listing, Origin<'a>)> {
        match version {
            Version::Directory(whole, summary) => {
                let origin = Origin::Directory(whole, summary.as_ref().map(Summary::digest));
                Ok((whole.listing(summary.as_ref())?, origin))
            }
            Version::App(manifest) => {
                let file = self.snapshots.checked(manifest)?;
                Ok((listing_of(&file, manifest.bytes)?, Origin::App(file)))
            }
        }
    }

    /// Sends the chunks of all files in the order of the listing, without the `first` ones.
    fn send_files(
        &self,
        listing: &Listing,
        origin: &Origin<'_>,
        first: usize,
        sink: Sink<'_>,
    ) -> Result<()> {
        let files = listing.0.iter().flat_map(|(root, tree)| {
            let entries = tree.iter();
            entries.filter_map(move |(path, it)| Some((root.as_str(), &path[..], it.content()?)))
        });
        let chunks = files.flat_map(|file| {
            let lengths = file.2.pieces().map(|(_, length)| length);
            lengths.enumerate().map(move |chunk| (file, chunk))
        });
        for (file, chunk) in chunks.skip(first) {
            sink(&match origin {
                Origin::Directory(whole, snapshot) => {
                    if let Some(snapshot) = snapshot {
                        whole.lease(ReplicaId(self.config.replica), *snapshot);
                    }
                    whole.chunk(file, chunk)?
                }
                Origin::App(file) => read(file, chunk)?,
            })?;
        }
        Ok(())
    }
}

impl Version<'_> {
    fn call(&self) -> u64 {
        match self {
            Self::Directory(_, summary) => summary.as_ref().map_or(0, |it| it.point.ordinal),
            Self::App(manifest) => manifest.ordinal,
        }
    }
}

/// The listing as it is, and without what a copy of a base may change: the times, and the
/// permissions of the group and of others.
fn encoded(listing: &Listing) -> Result<[Vec<u8>; 2]> {
    const OWNER: u32 = 0o700;
    let mut plain = listing.clone();
    for node in plain.0.values_mut().flat_map(Tree::values_mut) {
        if let Node::File { mode, .. } | Node::Directory { mode } = node {
            *mode &= OWNER;
        }
        if let Node::File { modified, .. } | Node::Symlink { modified, .. } = node {
            *modified = FileTime::default();
        }
    }
    let exact = listing.encode_checked().map_err(SnapshotError::from)?;
    Ok([exact, plain.encode()])
}

fn listing_of(snapshot: &File, bytes: u64) -> io::Result<Listing> {
    let length = usize::try_from(bytes).map_err(io::Error::other)?;
    let offsets = (0..length).step_by(DIRECTORY_CHUNK_BYTES);
    let lengths = offsets.map(|it| DIRECTORY_CHUNK_BYTES.min(length - it));
    let chunks = lengths.enumerate().map(|it| read(snapshot, it));
    let chunks = chunks.map(|it| it.map(|chunk| Digest::of(&chunk)));
    let file = Node::File {
        mode: 0o600,
        modified: FileTime::default(),
        content: Content {
            bytes,
            chunks: chunks.collect::<io::Result<_>>()?,
        },
    };
    let (root, name) = SNAPSHOT_FILE;
    let tree = Tree::from([(name.to_vec(), file)]);
    Ok(Listing([(root.to_owned(), tree)].into()))
}

fn read(file: &File, (index, length): (usize, usize)) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, index as u64 * DIRECTORY_CHUNK_BYTES as u64)?;
    Ok(bytes)
}
