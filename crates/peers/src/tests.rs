//! Rules 54 and 56: links to the sidecars of other releases.

use byzantine_behavior::LATEST;
use byzantine_proof::{HttpSettings, Membership, ServiceName};
use byzantine_store::keystore::Keystore;
use rustls::pki_types::ServerName;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::identity::OLDEST_LINK;
use super::*;

const OTHER: ReplicaId = ReplicaId(1);

/// Replica 0, and the port and key of replica 1.
struct Pair {
    peers: Peers,
    events: PeerEvents,
    address: String,
    other: TcpListener,
    credential: Credential,
    /// Ports that never respond.
    _silent: Vec<TcpListener>,
}

impl Pair {
    async fn start() -> Self {
        let (directory, ids) = (tempfile::tempdir().unwrap(), [0, 1, 2, 3].map(ReplicaId));
        let keys =
            ids.map(|id| Keystore::generate(&directory.path().join(id.to_string())).unwrap());
        let members = ids.iter().zip(&keys).map(|(id, keys)| keys.member(*id));
        let service = ServiceName::parse("a.b.c").unwrap();
        let membership = Membership::new(service, 0, 1, 3, members.collect()).unwrap();
        let (mut ports, mut addresses) = (Vec::new(), Vec::new());
        for _ in ids {
            let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.push(port.local_addr().unwrap().to_string());
            ports.push(port);
        }
        let address = addresses[0].clone();
        let neighbourhood = Neighbourhood {
            chain: Chain::new(membership, HttpSettings::placeholder()),
            replica: ids[0],
            addresses,
            isolation: Isolation::default(),
            longest_frame: 1 << 20,
        };
        let (peers, events) = Peers::start(neighbourhood, &keys[0].link, ports.remove(0)).unwrap();
        Self {
            peers,
            events,
            address,
            other: ports.remove(0),
            credential: Credential::new(&keys[1].link).unwrap(),
            _silent: ports,
        }
    }

    fn name(&self, link: u32) -> Vec<u8> {
        let digest = self.peers.identity.chain().current().digest();
        format!("byzantine/{link}/{digest}").into()
    }

    fn key(&self) -> byzantine_proof::PublicKey {
        self.peers.identity.known()[0].link
    }

    /// Replica 1 completes a handshake as a sidecar with these names.
    async fn accept(&self, names: &[&[u8]]) -> tokio_rustls::server::TlsStream<TcpStream> {
        let config = self.credential.server(Pins::Only(vec![self.key()]), names);
        let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
        loop {
            // Replica 0 gives up on a connection that has waited for long.
            let (stream, _) = self.other.accept().await.unwrap();
            if let Ok(link) = acceptor.accept(stream).await {
                return link;
            }
        }
    }

    async fn next(&mut self) -> PeerEvent {
        self.events[0].1.recv().await.unwrap()
    }

    fn lacking(&self, link: u32) -> Vec<ReplicaId> {
        let mut version = Version::of(LATEST);
        version.link = link;
        self.peers.lacking(version).collect()
    }
}

#[tokio::test]
async fn a_peer_lacks_later_versions_even_while_it_is_down() {
    let mut pair = Pair::start().await;
    assert_eq!(pair.lacking(OLDEST_LINK + 1), []);
    let link = pair.accept(&[&pair.name(OLDEST_LINK)]).await;
    assert!(matches!(pair.next().await, PeerEvent::Connected));
    drop(link);
    assert!(matches!(pair.next().await, PeerEvent::Disconnected));
    assert_eq!(pair.lacking(OLDEST_LINK), []);
    assert_eq!(pair.lacking(OLDEST_LINK + 1), [OTHER]);
}

#[tokio::test]
async fn an_older_sidecar_gets_no_link_and_lacks_the_version_until_it_is_upgraded() {
    let mut pair = Pair::start().await;
    let older = pair.name(OLDEST_LINK - 1);
    for names in [&[&older[..]][..], &[]] {
        let closed = pair.accept(names).await.read(&mut [0]).await;
        assert!(closed.is_err(), "{closed:?}");
        assert!(pair.events[0].1.is_empty() && !pair.peers.is_connected(OTHER));
        assert_eq!(pair.lacking(OLDEST_LINK), [OTHER]);

        let config = pair.credential.client(Some(pair.key()), names).unwrap();
        let stream = TcpStream::connect(&pair.address).await.unwrap();
        let name = ServerName::try_from("byzantine").unwrap();
        if let Ok(mut link) = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await
        {
            assert!(link.read(&mut [0]).await.is_err());
        }
    }
    let _link = pair.accept(&[&pair.name(OLDEST_LINK)]).await;
    assert!(matches!(pair.next().await, PeerEvent::Connected));
    assert_eq!(pair.lacking(OLDEST_LINK), []);
}
