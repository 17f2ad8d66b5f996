//! This replica's TLS identity in one configuration: its key, its peers and the names of its links.

use std::sync::{Arc, Mutex};

use byzantine_proof::{Chain, Member, Membership, ReplicaId, SecretKey};
use rustls::ServerConfig;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::credential::Credential;
use super::pinning::Pins;
use super::releases::Release;
use crate::error::SidecarError;
use crate::runtime::tasks::lock;

/// The ALPN name of the connections that carry large bodies.
pub(super) const BODY_PROTOCOL: &[u8] = b"byzantine-body/1";

/// The key pair, its certificate, and whom it may talk to.
pub(super) struct Identity {
    membership: Arc<Membership>,
    guests: Mutex<Vec<Member>>,
    chain: Option<Chain>,
    /// The ALPN names of links, the preferred one first. Each contains the configuration's digest.
    protocols: Vec<(Release, Vec<u8>)>,
    credential: Credential,
}

impl Identity {
    pub(super) fn new(
        key: &SecretKey,
        membership: Arc<Membership>,
        chain: Option<Chain>,
    ) -> Result<Self, SidecarError> {
        let names = |chain: &Chain| {
            let digest = chain.current().digest().to_string();
            Release::named()
                .map(move |(release, prefix)| (release, format!("{prefix}/{digest}").into()))
        };
        let identity = Self {
            membership,
            guests: Mutex::default(),
            protocols: chain.iter().flat_map(names).collect(),
            chain,
            credential: Credential::new(key).map_err(tls)?,
        };
        // Both are made again for each connection; what can fail must fail now.
        identity.server().map_err(tls)?;
        Ok(identity)
    }

    pub(super) fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(super) const fn chain(&self) -> Option<&Chain> {
        self.chain.as_ref()
    }

    pub(super) fn set_guests(&self, guests: Vec<Member>) {
        *lock(&self.guests) = guests;
    }

    /// The members and the guests.
    pub(super) fn known(&self) -> Vec<Member> {
        [self.membership.members(), &lock(&self.guests)].concat()
    }

    /// Rule 54: whether a negotiated protocol makes a link. Only configuration 0 allows none.
    pub(super) fn is_link(&self, negotiated: Option<&[u8]>) -> bool {
        match negotiated {
            Some(_) => self.release_of(negotiated).is_some(),
            None => self.chain.as_ref().is_none_or(|it| it.steps().is_empty()),
        }
    }

    /// The release that prefers this name, if it is one of this configuration.
    pub(super) fn release_of(&self, negotiated: Option<&[u8]>) -> Option<Release> {
        let mut protocols = self.protocols.iter();
        let (release, _) = protocols.find(|(_, name)| Some(&name[..]) == negotiated)?;
        Some(*release)
    }

    fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.protocols.iter().map(|(_, name)| &name[..])
    }

    /// Accepts any member or guest.
    pub(super) fn acceptor(&self) -> Result<TlsAcceptor, rustls::Error> {
        Ok(TlsAcceptor::from(Arc::new(self.server()?)))
    }

    /// Dials one member and nobody else.
    pub(super) fn connector(&self, peer: ReplicaId) -> Result<TlsConnector, rustls::Error> {
        self.connector_for(peer, &self.names().collect::<Vec<_>>())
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
        let protocols: Vec<_> = [BODY_PROTOCOL].into_iter().chain(self.names()).collect();
        self.credential.server(Pins::Only(keys), &protocols)
    }
}

fn tls(error: impl std::error::Error + Send + Sync + 'static) -> SidecarError {
    let source = Box::new(error);
    SidecarError::Tls { source }
}
