//! The connection between a source and a receiver.
//!
//! The receiver sends a token, and the source responds with its listing. The receiver then sends
//! one path after the other, and gets each file's content. A listing or a path is preceded by its
//! length, in four bytes, big-endian.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use byzantine_base::config::limits::{DIRECTORY_LISTING_BYTES, DIRECTORY_PATH_BYTES};
use byzantine_proof::Digest;

use super::super::listing::Content;
use super::CopyError;
use super::source::{Inventory, Source};

/// How long either side waits for the other to connect, or to prove that it has the token.
const GREETING: Duration = Duration::from_secs(3);

/// How long either side waits later on. A receiver links or hashes files between two requests.
const SILENCE: Duration = Duration::from_mins(5);

/// The most connections that a source serves at once.
const MAX_CONNECTIONS: usize = 64;

/// Admits the pods of one service to one copy.
#[derive(Clone, Copy)]
pub struct Token(Digest);

/// A source that has sent its listing.
pub struct Remote {
    pub(super) inventory: Inventory,
    address: SocketAddr,
    stream: TcpStream,
}

impl Token {
    /// `subject` tells the copies apart, so that no seed is ever taken for a final snapshot.
    pub fn new(secret: &[u8], subject: Digest) -> Self {
        let parts = [subject.as_bytes(), secret];
        Self(Digest::tagged("byzantine-copy-token/v1", &parts))
    }
}

/// Serves a source until the process ends.
pub fn serve(listener: &TcpListener, source: Source, token: Token) -> ! {
    let source = Arc::new(source);
    loop {
        let Ok((stream, _)) = listener.accept() else {
            thread::sleep(GREETING);
            continue;
        };
        if Arc::strong_count(&source) <= MAX_CONNECTIONS {
            let source = Arc::clone(&source);
            // The receiver reports a failed connection, and tries again.
            let _ = thread::Builder::new().spawn(move || respond(stream, &source, token));
        }
    }
}

fn respond(mut stream: TcpStream, source: &Source, token: Token) -> io::Result<()> {
    set_timeouts(&stream, GREETING)?;
    let mut given = [0; 32];
    stream.read_exact(&mut given)?;
    // The time of a comparison of hashes reveals nothing about the token.
    if Digest::of(&given) != Digest::of(token.0.as_bytes()) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    set_timeouts(&stream, SILENCE)?;
    write_counted(&mut stream, &source.inventory.encoded)?;
    loop {
        let path = read_counted(&mut stream, DIRECTORY_PATH_BYTES)?;
        source.send(&path, &mut stream).inspect_err(|error| {
            let path = path.escape_ascii();
            eprintln!("cannot send {path}: {error}");
        })?;
    }
}

impl Remote {
    /// Connects, and reads the listing.
    pub fn open(address: SocketAddr, token: Token) -> io::Result<Self> {
        let mut stream = TcpStream::connect_timeout(&address, GREETING)?;
        set_timeouts(&stream, SILENCE)?;
        stream.write_all(token.0.as_bytes())?;
        let encoded = read_counted(&mut stream, DIRECTORY_LISTING_BYTES)?;
        let inventory = Inventory::parse(encoded).map_err(io::Error::other)?;
        Ok(Self {
            inventory,
            address,
            stream,
        })
    }

    /// The digest of its listing.
    pub fn digest(&self) -> Digest {
        self.inventory.digest()
    }

    /// Gives the verified chunks of a file to `sink`.
    pub(super) fn fetch(
        &self,
        path: &[u8],
        content: &Content,
        mut sink: impl FnMut(&[u8]) -> Result<(), CopyError>,
    ) -> Result<(), CopyError> {
        let (address, mut stream) = (self.address, &self.stream);
        let failed = |source| CopyError::Remote { address, source };
        write_counted(&mut stream, path).map_err(failed)?;
        let mut chunk = Vec::new();
        for (digest, length) in content.pieces() {
            chunk.resize(length, 0);
            stream.read_exact(&mut chunk).map_err(failed)?;
            if Digest::of(&chunk) != digest {
                let why = format!("{} differs from its listing", path.escape_ascii());
                return Err(failed(io::Error::other(why)));
            }
            sink(&chunk)?;
        }
        Ok(())
    }
}

fn set_timeouts(stream: &TcpStream, timeout: Duration) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))
}

fn write_counted(output: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    output.write_all(&length.to_be_bytes())?;
    output.write_all(bytes)
}

fn read_counted(input: &mut impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length as usize > limit {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = Vec::new();
    let is_whole = input.take(length.into()).read_to_end(&mut bytes)? == length as usize;
    is_whole
        .then_some(bytes)
        .ok_or(io::ErrorKind::UnexpectedEof.into())
}
