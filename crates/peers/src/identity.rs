//! This replica's TLS identity in one configuration: its key, its peers and the names of its links.

use std::sync::{Arc, Mutex};

use byzantine_base::error::SidecarError;
use byzantine_base::runtime::tasks::lock;
use byzantine_behavior::Version;
use byzantine_proof::{Chain, Member, Membership, ReplicaId, SecretKey};
use rustls::ServerConfig;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::credential::Credential;
use super::pinning::Pins;

/// The ALPN name of the connections that carry large bodies.
pub(super) const BODY_PROTOCOL: &[u8] = b"byzantine-body/1";

/// Rule 54: the lowest N of a link named `byzantine/N`, which is that of release 0.4.0.
pub(super) const OLDEST_LINK: u32 = 9;

/// The key pair, its certificate, and whom it may talk to.
pub(super) struct Identity {
    chain: Chain,
    guests: Mutex<Vec<Member>>,
    /// The ALPN name of each version's link with its N, the preferred one first.
    protocols: Vec<(u32, Vec<u8>)>,
    credential: Credential,
}

impl Identity {
    pub(super) fn new(key: &SecretKey, chain: Chain) -> Result<Self, SidecarError> {
        let digest = chain.current().digest();
        let name = |it: &Version| (it.link, format!("byzantine/{}/{digest}", it.link).into());
        let identity = Self {
            chain,
            guests: Mutex::default(),
            protocols: Version::ALL.iter().rev().map(name).collect(),
            credential: Credential::new(key).map_err(tls)?,
        };
        // Both are made again for each connection; what can fail must fail now.
        identity.server().map_err(tls)?;
        Ok(identity)
    }

    pub(super) fn membership(&self) -> &Membership {
        self.chain.current().membership()
    }

    pub(super) const fn chain(&self) -> &Chain {
        &self.chain
    }

    pub(super) fn set_guests(&self, guests: Vec<Member>) {
        *lock(&self.guests) = guests;
    }

    /// The members and the guests.
    pub(super) fn known(&self) -> Vec<Member> {
        [self.membership().members(), &lock(&self.guests)].concat()
    }

    /// Rule 54: the N of a negotiated name, if that is one of this configuration. The first
    /// releases negotiate none.
    pub(super) fn link_of(&self, negotiated: Option<&[u8]>) -> Option<u32> {
        let Some(negotiated) = negotiated else {
            return Some(0);
        };
        let found = self.protocols.iter().find(|(_, name)| name == negotiated);
        found.map(|(link, _)| *link)
    }

    fn names_from(&self, oldest: u32) -> impl Iterator<Item = &[u8]> {
        let known = self.protocols.iter().filter(move |it| it.0 >= oldest);
        known.map(|(_, name)| &name[..])
    }

    /// Accepts any member or guest.
    pub(super) fn acceptor(&self) -> Result<TlsAcceptor, rustls::Error> {
        Ok(TlsAcceptor::from(Arc::new(self.server()?)))
    }

    /// Dials one member and nobody else. It also offers the names that it refuses, to tell an old
    /// sidecar from one in another configuration.
    pub(super) fn connector(&self, peer: ReplicaId) -> Result<TlsConnector, rustls::Error> {
        self.connector_for(peer, &self.names_from(0).collect::<Vec<_>>())
    }

    /// Like `connector`, offering these application protocols.
    pub(super) fn connector_for(
        &self,
        peer: ReplicaId,
        protocols: &[&[u8]],
    ) -> Result<TlsConnector, rustls::Error> {
        let known = self.known().into_iter().find(|it| it.id == peer);
        let config = self.credential.client(known.map(|it| it.link), protocols)?;
        Ok(TlsConnector::from(Arc::new(config)))
    }

    fn server(&self) -> Result<ServerConfig, rustls::Error> {
        let keys = self.known().iter().map(|it| it.link).collect();
        let links = self.names_from(OLDEST_LINK);
        let protocols: Vec<_> = [BODY_PROTOCOL].into_iter().chain(links).collect();
        self.credential.server(Pins::Only(keys), &protocols)
    }
}

fn tls(error: impl std::error::Error + Send + Sync + 'static) -> SidecarError {
    let source = Box::new(error);
    SidecarError::Tls { source }
}
