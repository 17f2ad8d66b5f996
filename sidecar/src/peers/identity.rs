//! This replica's TLS identity: a self-signed certificate whose only meaning is its key.

use std::sync::{Arc, Mutex};

use byzantine_proof::{Chain, Member, Membership, ReplicaId, SecretKey};
use rcgen::{CertificateParams, KeyPair};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::{ClientConfig, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use zeroize::Zeroizing;

use super::pinning::Pinned;
use super::releases::Release;
use crate::error::SidecarError;
use crate::runtime::tasks::lock;

/// The ALPN name of the connections that carry large bodies.
pub(super) const BODY_PROTOCOL: &[u8] = b"byzantine-body/1";

/// PKCS #8 of an Ed25519 key before its 32 seed bytes (RFC 8410 §7).
const PKCS8_PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// The key pair, its certificate, and whom it may talk to.
pub(super) struct Identity {
    membership: Arc<Membership>,
    guests: Mutex<Vec<Member>>,
    chain: Option<Chain>,
    /// The ALPN names of links, the preferred one first. Each contains the configuration's digest.
    protocols: Vec<(Release, Vec<u8>)>,
    provider: Arc<CryptoProvider>,
    certificate: CertificateDer<'static>,
    seed: Zeroizing<[u8; 32]>,
}

impl Identity {
    pub(super) fn new(
        key: &SecretKey,
        membership: Arc<Membership>,
        chain: Option<Chain>,
    ) -> Result<Self, SidecarError> {
        // Names mean nothing to either side, so there are none.
        let parameters = CertificateParams::new(Vec::new()).map_err(tls)?;
        let pair = KeyPair::try_from(&private_key(&key.seed())).map_err(tls)?;
        let certificate = parameters.self_signed(&pair).map_err(tls)?;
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
            provider: Arc::new(rustls::crypto::ring::default_provider()),
            certificate: certificate.der().clone(),
            seed: key.seed(),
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
        let pinned = Pinned::new(self.known().iter().find(|it| it.id == peer), &self.provider);
        let builder = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(pinned));
        let mut config = builder
            .with_client_auth_cert(vec![self.certificate.clone()], private_key(&self.seed))?;
        config.resumption = rustls::client::Resumption::disabled();
        config.enable_sni = false;
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(TlsConnector::from(Arc::new(config)))
    }

    fn server(&self) -> Result<ServerConfig, rustls::Error> {
        let pinned = Pinned::new(&self.known(), &self.provider);
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(Arc::new(pinned));
        let mut config =
            builder.with_single_cert(vec![self.certificate.clone()], private_key(&self.seed))?;
        // Every connection proves its key afresh.
        config.send_tls13_tickets = 0;
        config.alpn_protocols = vec![BODY_PROTOCOL.to_vec()];
        config
            .alpn_protocols
            .extend(self.names().map(<[u8]>::to_vec));
        Ok(config)
    }
}

fn private_key(seed: &[u8; 32]) -> PrivateKeyDer<'static> {
    let der = [&PKCS8_PREFIX[..], seed].concat();
    PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der))
}

fn tls(error: impl std::error::Error + Send + Sync + 'static) -> SidecarError {
    let source = Box::new(error);
    SidecarError::Tls { source }
}
