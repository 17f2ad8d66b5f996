//! A key as TLS needs it: with a self-signed certificate whose only meaning is that key.

use std::sync::Arc;

use byzantine_proof::{PublicKey, SecretKey};
use rcgen::{CertificateParams, KeyPair};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::{ClientConfig, ServerConfig};
use zeroize::Zeroizing;

use super::pinning::{Pinned, Pins};

/// PKCS #8 of an Ed25519 key before its 32 seed bytes (RFC 8410 §7).
const PKCS8_PREFIX: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// A secret key with a self-signed certificate, from which TLS configurations are made.
pub struct Credential {
    provider: Arc<CryptoProvider>,
    certificate: CertificateDer<'static>,
    seed: Zeroizing<[u8; 32]>,
}

impl Credential {
    /// Makes a self-signed certificate for `key`, without any names.
    pub fn new(key: &SecretKey) -> Result<Self, rcgen::Error> {
        // Names mean nothing to either side, so there are none.
        let parameters = CertificateParams::new(Vec::new())?;
        let pair = KeyPair::try_from(&private_key(&key.seed()))?;
        Ok(Self {
            #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
            provider: Arc::new(rustls::crypto::ring::default_provider()),
            certificate: parameters.self_signed(&pair)?.der().clone(),
            seed: key.seed(),
        })
    }

    /// For dialing the holder of one key and nobody else, with these application protocols.
    pub fn client(
        &self,
        server: Option<PublicKey>,
        protocols: &[&[u8]],
    ) -> Result<ClientConfig, rustls::Error> {
        let pinned = Pinned::new(Pins::Only(Vec::from_iter(server)), &self.provider);
        let builder = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(pinned));
        let mut config = builder
            .with_client_auth_cert(vec![self.certificate.clone()], private_key(&self.seed))?;
        config.resumption = rustls::client::Resumption::disabled();
        config.enable_sni = false;
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(config)
    }

    /// A TLS 1.3 server configuration that requires a client key which `clients` allows.
    pub fn server(
        &self,
        clients: Pins,
        protocols: &[&[u8]],
    ) -> Result<ServerConfig, rustls::Error> {
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(Arc::new(Pinned::new(clients, &self.provider)));
        let mut config =
            builder.with_single_cert(vec![self.certificate.clone()], private_key(&self.seed))?;
        // Every connection proves its key afresh.
        config.send_tls13_tickets = 0;
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        Ok(config)
    }
}

fn private_key(seed: &[u8; 32]) -> PrivateKeyDer<'static> {
    let der = [&PKCS8_PREFIX[..], seed].concat();
    PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der))
}
