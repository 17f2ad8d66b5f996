//! The link to one peer: dial, write until it breaks, dial again.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::runtime::interposer::Isolation;
use byzantine_base::runtime::resolver;
use byzantine_base::runtime::tasks::jittered;
use byzantine_proof::ReplicaId;
use rustls::pki_types::ServerName;
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, ReadHalf};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::client::TlsStream;

use super::PeerEvent;
use super::identity::{Identity, OLDEST_LINK};
use super::lane::Lane;
use super::writer::Writer;

/// How long a link that ended may take to come up again before its member counts as gone.
const RECONNECT_TIMEOUT: Duration = Duration::from_millis(100);
/// For resolving, connecting and the handshake together.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// What the peer's system has not acknowledged, or has had no room for, for so long ends the link.
const SILENCE_TIMEOUT: Duration = Duration::from_millis(500);

const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// A link that stood this long is dialled again at once. One that ended for silence always has, so
/// a peer that only reads slowly has a new link before it counts as gone.
const STEADY: Duration = SILENCE_TIMEOUT;

type Link = TlsStream<TcpStream>;

/// Keeps the link to one peer up.
pub(super) struct Dialler {
    pub(super) identity: Arc<Identity>,
    pub(super) peer: ReplicaId,
    pub(super) address: String,
    pub(super) lane: Arc<Lane>,
    pub(super) events: mpsc::Sender<PeerEvent>,
    pub(super) isolation: Isolation,
    /// Told when the peer has dialled this replica, as after its restart.
    pub(super) heard: Arc<Notify>,
}

impl Dialler {
    /// Runs until it is dropped.
    pub(super) async fn run(self) {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let mut link = self.dial_until_up(backoff).await;
        loop {
            let since = Instant::now();
            self.serve(link).await;
            if since.elapsed() >= STEADY {
                backoff.reset();
            }
            link = self.redial(backoff).await;
            backoff.fail();
        }
    }

    /// Rule 25: the peer counts as gone if its port refuses a new link, or none is up in time.
    async fn redial(&self, backoff: Backoff) -> Link {
        if let Ok(Some(link)) = timeout(RECONNECT_TIMEOUT, self.dial(backoff.pause())).await {
            return link;
        }
        self.tell(PeerEvent::Disconnected).await;
        self.dial_until_up(backoff).await
    }

    async fn dial_until_up(&self, mut backoff: Backoff) -> Link {
        loop {
            tokio::select! {
                biased;
                link = self.dial(backoff.pause()) => match link {
                    Some(link) => return link,
                    None => _ = backoff.fail(),
                },
                () = self.heard.notified(), if backoff.has_failed() => backoff.reset(),
            }
        }
    }

    /// One attempt, after a pause.
    async fn dial(&self, pause: Duration) -> Option<Link> {
        if !pause.is_zero() {
            sleep(jittered(pause)).await;
        }
        self.isolation.clone().ended().await;
        let link = timeout(DIAL_TIMEOUT, self.connect()).await;
        let (peer, address) = (self.peer, &self.address);
        let told = |error| tracing::debug!(%peer, address, %error, "cannot reach a peer");
        link.unwrap_or_else(|late| Err(late.into()))
            .map_err(told)
            .ok()
    }

    /// Resolves the name anew each time: addresses of peers may change.
    async fn connect(&self) -> io::Result<Link> {
        let stream = resolver::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        SockRef::from(&stream).set_tcp_user_timeout(Some(SILENCE_TIMEOUT))?;
        let connector = self
            .identity
            .connector(self.peer)
            .map_err(io::Error::other)?;
        // The key is the identity; TLS wants a name all the same.
        let name = ServerName::try_from("byzantine").map_err(io::Error::other)?;
        let link = connector.connect(name, stream).await?;
        let number = self.identity.link_of(link.get_ref().1.alpn_protocol());
        let number = number.ok_or_else(|| io::Error::other("it is in another configuration"))?;
        let is_news = self.lane.set_link(number);
        if number >= OLDEST_LINK {
            return Ok(link);
        }
        if is_news {
            tracing::warn!(
                peer = %self.peer,
                "cannot link to a peer, because its sidecar is older than 0.4.0; upgrade each such \
                 sidecar to 0.4.0 first, one at a time"
            );
        }
        Err(io::Error::other("its sidecar is older than 0.4.0"))
    }

    /// Writes what waits until the link breaks.
    async fn serve(&self, link: Link) {
        let (peer, mut isolation) = (self.peer, self.isolation.clone());
        let (read, write) = tokio::io::split(link);
        let open = OpenLane::new(&self.lane, Writer::new(write));
        tracing::info!(%peer, "link to a peer is up");
        self.tell(PeerEvent::Connected).await;
        let ended = tokio::select! {
            ended = self.lane.write_until_closed() => ended,
            ended = until_closed(read) => ended,
            () = isolation.begun() => Ok(()),
        };
        drop(open);
        let cause = ended.map_or_else(|error| error.to_string(), |()| "cut".to_owned());
        tracing::info!(%peer, cause, "link to a peer is down");
    }

    async fn tell(&self, event: PeerEvent) {
        // A driver that has stopped drops this task next.
        let _ = self.events.send(event).await;
    }
}

/// Closes a lane also if its task is dropped. The lane holds half of the link, which would stay open.
struct OpenLane<'a>(&'a Lane);

impl<'a> OpenLane<'a> {
    fn new(lane: &'a Lane, writer: Writer) -> Self {
        lane.open(writer);
        Self(lane)
    }
}

impl Drop for OpenLane<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// The peer sends nothing here; so anything that comes, or the end, ends the link.
async fn until_closed(mut stream: ReadHalf<Link>) -> io::Result<()> {
    match stream.read(&mut [0]).await? {
        0 => Err(io::Error::from(io::ErrorKind::UnexpectedEof)),
        _ => Err(io::Error::from(io::ErrorKind::InvalidData)),
    }
}
