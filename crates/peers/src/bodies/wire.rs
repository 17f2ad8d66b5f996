//! The messages on a connection that carries one large body.
//!
//! The dialer sends an [`Operation`], and the other side responds with a [`Status`]. After
//! `Continue` the body follows without framing. The receiver of a `Put` then sends another status.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_base::runtime::progress::Progress;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Blob;
use byzantine_store::blobs::{BlobReader, BlobStore, Pinned, Reservation, Spool};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsConnector, TlsStream};

/// For connecting, the handshake and the first status together.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a transfer may stall.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The lowest average rate between replicas, in bytes per second.
const SLOWEST: u64 = 256 << 10;

/// The variant, the digest and the length.
const OPERATION_BYTES: usize = 1 + 32 + 8;

pub(super) type Link = TlsStream<TcpStream>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) enum Operation {
    /// Store this body, and keep it until the connection ends.
    Put(Blob),
    /// Send this body.
    Get(Blob),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) enum Status {
    Refused,
    Continue,
    Stored,
}

pub(super) async fn open(
    connector: &TlsConnector,
    address: &str,
    operation: Operation,
) -> io::Result<(Link, Status)> {
    let opened = async {
        let stream = byzantine_base::runtime::resolver::connect(address).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::try_from("byzantine").map_err(io::Error::other)?;
        let mut link = Link::from(connector.connect(name, stream).await?);
        write(&mut link, operation).await?;
        let status = read_status(&mut link).await?;
        Ok((link, status))
    };
    timeout(OPEN_TIMEOUT, opened).await?
}

pub(super) async fn write(link: &mut Link, message: impl BorshSerialize) -> io::Result<()> {
    link.write_all(&borsh::to_vec(&message)?).await?;
    link.flush().await
}

pub(super) async fn read_operation(link: &mut Link) -> io::Result<Operation> {
    let mut bytes = [0; OPERATION_BYTES];
    timeout(OPEN_TIMEOUT, link.read_exact(&mut bytes)).await??;
    borsh::from_slice(&bytes)
}

pub(super) async fn read_status(link: &mut Link) -> io::Result<Status> {
    borsh::from_slice(&[timeout(STALL_TIMEOUT, link.read_u8()).await??])
}

pub(super) async fn send(link: &mut Link, body: BlobReader) -> io::Result<()> {
    let (progress, mut body) = (Progress::new(SLOWEST), body.unchecked());
    let sent = async {
        while let Some(chunk) = body.chunk().await? {
            link.write_all(&chunk).await?;
            progress.advance(chunk.len());
        }
        link.flush().await
    };
    progress.within(STALL_TIMEOUT, sent).await?
}

/// Stores the body that follows, if it is `blob`.
pub(super) async fn receive(
    link: &mut Link,
    blob: Blob,
    blobs: &Arc<BlobStore>,
    space: &mut Reservation,
) -> io::Result<Pinned> {
    let (progress, mut body) = (Progress::new(SLOWEST), link.take(blob.length));
    let received = async {
        let mut spool = Spool::new(blobs);
        while let bytes @ [_, ..] = body.fill_buf().await? {
            let length = bytes.len();
            space.consume(length).or(Err(ErrorKind::StorageFull))?;
            spool.write(bytes).await?;
            body.consume(length);
            progress.advance(length);
        }
        spool.into_file().await
    };
    let file = progress.within(STALL_TIMEOUT, received).await??;
    if file.blob() != blob {
        let text = "the body is incomplete or does not match its digest";
        return Err(io::Error::new(ErrorKind::InvalidData, text));
    }
    run_blocking(move || file.finish()).await
}
