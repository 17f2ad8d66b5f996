//! Frames on a stream: a big-endian `u32` length, then that many bytes.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// What one peer's frames may take of memory while they wait for the driver.
pub(super) struct FrameBudget {
    bytes: Arc<Semaphore>,
    longest: usize,
}

impl FrameBudget {
    /// Enough for one of the longest frames and some short ones.
    pub(super) fn new(longest: usize) -> Self {
        let bytes = Arc::new(Semaphore::new(longest));
        Self { bytes, longest }
    }
}

/// Reads one frame, after waiting for memory; `None` at the end of the stream.
pub(super) async fn read_frame(
    stream: &mut (impl AsyncRead + Unpin),
    budget: &FrameBudget,
) -> io::Result<Option<(Bytes, OwnedSemaphorePermit)>> {
    let mut length = [0; 4];
    if stream.read(&mut length[..1]).await? == 0 {
        return Ok(None);
    }
    stream.read_exact(&mut length[1..]).await?;
    let length = u32::from_be_bytes(length);
    let size = usize::try_from(length).unwrap_or(usize::MAX);
    if size > budget.longest {
        return Err(io::Error::from(io::ErrorKind::FileTooLarge));
    }
    let permit = Arc::clone(&budget.bytes).acquire_many_owned(length).await;
    let permit = permit.map_err(io::Error::other)?;
    // Grown as bytes come, so that a length alone costs little memory.
    let mut frame = Vec::with_capacity(size.min(64 << 10));
    let mut rest = stream.take(u64::from(length));
    rest.read_to_end(&mut frame).await?;
    if frame.len() < size {
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof));
    }
    Ok(Some((Bytes::from(frame), permit)))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(bytes: &[u8]) -> io::Result<Option<Bytes>> {
        let frame = read_frame(&mut &bytes[..], &FrameBudget::new(9)).await?;
        Ok(frame.map(|(frame, _)| frame))
    }

    #[tokio::test]
    async fn frames_return() {
        assert_eq!(read(b"\0\0\0\x03abc").await.unwrap().unwrap(), &b"abc"[..]);
        assert!(read(b"").await.unwrap().is_none());
    }

    #[tokio::test]
    async fn cut_and_oversized_frames_are_refused() {
        let oversized = b"\0\0\0\x0a0123456789";
        for bad in [
            &b"\0\0\0\x03ab"[..],
            b"\0\0",
            b"\xff\xff\xff\xff",
            oversized,
        ] {
            assert!(read(bad).await.is_err(), "{bad:?}");
        }
    }
}
