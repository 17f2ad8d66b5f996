//! A TCP relay for one link, which delays what passes and can drop what the dialer sends.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// The most bytes of one read, and the most reads that are in flight in one direction.
const CHUNK_BYTES: usize = 16 * 1024;
const CHUNKS: usize = 1024;

/// Dropping it closes its port and its connections.
pub struct Relay {
    address: SocketAddr,
    muted: watch::Sender<bool>,
    _listening: JoinSet<()>,
}

impl Relay {
    /// Listens on a free port, and passes bytes to and from `target` after `delay`.
    pub async fn start(target: SocketAddr, delay: Duration) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.expect("a port is free");
        let address = listener.local_addr().expect("it is bound");
        let ((muted, seen), mut listening) = (watch::channel(false), JoinSet::new());
        listening.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((dialer, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(carry(dialer, target, delay, seen.clone()));
            }
        });
        Self {
            address,
            muted,
            _listening: listening,
        }
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// While it is muted, the dialer's bytes vanish. Connections that lost some end afterwards.
    pub fn mute(&self, muted: bool) {
        self.muted.send_replace(muted);
    }
}

/// Sleeps on a thread, since Tokio's timers round up to a millisecond.
pub async fn sleep_until(moment: Instant) {
    if moment > Instant::now() {
        let sleep = move || std::thread::sleep(moment.saturating_duration_since(Instant::now()));
        // It is cancelled only when the runtime ends.
        let _ = tokio::task::spawn_blocking(sleep).await;
    }
}

async fn carry(
    dialer: TcpStream,
    target: SocketAddr,
    delay: Duration,
    muted: watch::Receiver<bool>,
) -> std::io::Result<()> {
    let listener = TcpStream::connect(target).await?;
    dialer.set_nodelay(true)?;
    listener.set_nodelay(true)?;
    let ((from_dialer, to_dialer), (from_listener, to_listener)) =
        (dialer.into_split(), listener.into_split());
    let never = watch::channel(false).1;
    tokio::select! {
        ended = pass(from_dialer, to_listener, delay, muted) => ended,
        ended = pass(from_listener, to_dialer, delay, never) => ended,
    }
}

/// One direction of a connection. Reading goes on while earlier bytes wait.
async fn pass(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    delay: Duration,
    mut muted: watch::Receiver<bool>,
) -> std::io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel(CHUNKS);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            if *muted.borrow() {
                let mut sink = tokio::io::sink();
                tokio::select! {
                    _ = tokio::io::copy(&mut from, &mut sink) => return,
                    _ = muted.wait_for(|it| !it) => return,
                }
            }
            let chunk = (Instant::now() + delay, buffer[..count].to_vec());
            if sender.send(chunk).await.is_err() {
                return;
            }
        }
    };
    let write = async move {
        while let Some((due, bytes)) = in_flight.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        Ok(())
    };
    tokio::join!(read, write).1
}
