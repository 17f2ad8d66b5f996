//! The payload: chunks of 64 KiB, each authenticated with its number and whether it is the last.

use std::io::{self, BufRead as _, BufReader, Read, Write};

use ring::aead::{Aad, LessSafeKey, Nonce};
use zeroize::Zeroizing;

use super::{AgeError, Identities, Recipient, cipher, header, random};

pub(super) const CHUNK_BYTES: usize = 64 << 10;
pub(super) const SEALED_BYTES: usize = CHUNK_BYTES + 16;
const SALT_BYTES: usize = 16;

/// Encrypts what is written to it. Without [`Encryptor::finish`], the file is truncated.
pub(in crate::backup) struct Encryptor<W> {
    output: W,
    key: LessSafeKey,
    chunks: u64,
    chunk: Vec<u8>,
}

/// Decrypts an `age` file. It returns only authenticated bytes, and its errors hold an [`AgeError`].
pub struct Decryptor<R> {
    input: BufReader<R>,
    key: LessSafeKey,
    chunks: u64,
    /// The bytes of the file that were read.
    offset: u64,
    chunk: io::Cursor<Vec<u8>>,
    /// How the file has ended.
    end: Option<Result<(), AgeError>>,
}

impl<W: Write> Encryptor<W> {
    pub(in crate::backup) fn new(mut output: W, recipients: &[Recipient]) -> io::Result<Self> {
        let (key, salt) = (Zeroizing::new(random()?), random::<SALT_BYTES>()?);
        output.write_all(&[header::write(&key, recipients)?.as_bytes(), &salt].concat())?;
        Ok(Self {
            output,
            key: cipher(&*key, &salt, "payload"),
            chunks: 0,
            chunk: Vec::with_capacity(SEALED_BYTES),
        })
    }

    pub(in crate::backup) fn finish(mut self) -> io::Result<W> {
        self.seal(true)?;
        Ok(self.output)
    }

    fn seal(&mut self, is_last: bool) -> io::Result<()> {
        self.key
            .seal_in_place_append_tag(nonce(self.chunks, is_last), Aad::empty(), &mut self.chunk)
            .expect("a chunk is far shorter than the limit");
        self.chunks += 1;
        let written = self.output.write_all(&self.chunk);
        self.chunk.clear();
        written
    }
}

impl<W: Write> Write for Encryptor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A full chunk waits for the next byte, since it may be the last one.
        if self.chunk.len() == CHUNK_BYTES && !bytes.is_empty() {
            self.seal(false)?;
        }
        let count = bytes.len().min(CHUNK_BYTES - self.chunk.len());
        self.chunk.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

impl<R: Read> Decryptor<R> {
    /// Reads the header.
    pub fn new(input: R, identities: &Identities) -> io::Result<Self> {
        let (mut input, mut salt) = (BufReader::new(input), Vec::new());
        let (key, header) = header::read(&mut input, identities)?;
        let read = (&mut input)
            .take(SALT_BYTES as u64)
            .read_to_end(&mut salt)?;
        let offset = header + read as u64;
        if read < SALT_BYTES {
            return Err(AgeError::Truncated { bytes: offset }.into());
        }
        Ok(Self {
            input,
            key: cipher(&*key, &salt, "payload"),
            chunks: 0,
            offset,
            chunk: io::Cursor::default(),
            end: None,
        })
    }

    fn advance(&mut self) -> io::Result<()> {
        let mut sealed = Vec::with_capacity(SEALED_BYTES);
        let mut input = (&mut self.input).take(SEALED_BYTES as u64);
        let from = self.offset;
        self.offset += input.read_to_end(&mut sealed)? as u64;
        let (is_last, bytes) = (self.is_at_end()?, self.offset);
        match self.open(&sealed, is_last) {
            Some(chunk) if !chunk.is_empty() || self.chunks == 0 => {
                self.chunk = io::Cursor::new(chunk);
                self.end = is_last.then_some(Ok(()));
                self.chunks += 1;
            }
            _ if !is_last => self.end = Some(Err(AgeError::Altered { from, to: bytes })),
            _ if sealed.is_empty() || self.open(&sealed, false).is_some() => {
                self.end = Some(Err(AgeError::Truncated { bytes }));
            }
            _ => self.end = Some(Err(AgeError::End { from, bytes })),
        }
        Ok(())
    }

    /// A caller that repeats an interrupted read would miss the chunk that was read before.
    fn is_at_end(&mut self) -> io::Result<bool> {
        loop {
            match self.input.fill_buf() {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                rest => return Ok(rest?.is_empty()),
            }
        }
    }

    fn open(&self, sealed: &[u8], is_last: bool) -> Option<Vec<u8>> {
        let (mut chunk, nonce) = (sealed.to_vec(), nonce(self.chunks, is_last));
        let opened = self.key.open_in_place(nonce, Aad::empty(), &mut chunk);
        let length = opened.ok()?.len();
        chunk.truncate(length);
        Some(chunk)
    }
}

impl<R: Read> Read for Decryptor<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.fill_buf()?.is_empty() {
            match self.end.clone() {
                Some(end) => return Ok(end.map(|()| 0)?),
                None => self.advance()?,
            }
        }
        self.chunk.read(buffer)
    }
}

fn nonce(chunk: u64, is_last: bool) -> Nonce {
    let mut bytes = [0; 12];
    bytes[3..11].copy_from_slice(&chunk.to_be_bytes());
    bytes[11] = is_last.into();
    Nonce::assume_unique_for_key(bytes)
}
