//! The authority's key and certificates, and what it issues. No clock, no cluster: a function of
//! both.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::AuthorityError;

const DAY: SignedDuration = SignedDuration::from_hours(24);

/// How long the authority lives, and how long before its end another takes over.
const CA_DAYS: i32 = 3650;
const CA_OVERLAP_DAYS: i32 = 365;

/// How long the server's certificate lives; another is made long before.
const SERVER_DAYS: i32 = 90;

const COMMON_NAME: &str = "Byzantine operator enrolment authority";

/// An authority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Material {
    /// The certificates to trust, PEM: its own and that of the one before.
    pub(super) bundle: String,
    /// Its key, PEM.
    key: String,
    expires: Timestamp,
}

impl Material {
    /// A new authority.
    pub(super) fn generate(now: Timestamp) -> Result<Self, AuthorityError> {
        let (key, expires) = (KeyPair::generate()?, now + DAY * CA_DAYS);
        let own = authority(now, expires)?.self_signed(&key)?;
        Ok(Self {
            bundle: own.pem(),
            key: key.serialize_pem(),
            expires,
        })
    }

    /// What takes its place now; `None` while it is good.
    pub(super) fn renewed(&self, now: Timestamp) -> Result<Option<Self>, AuthorityError> {
        if now + DAY * CA_OVERLAP_DAYS < self.expires {
            return Ok(None);
        }
        let mut new = Self::generate(now)?;
        let end = "-----END CERTIFICATE-----\n";
        new.bundle.extend(self.bundle.split_inclusive(end).next());
        Ok(Some(new))
    }

    /// TLS 1.3 with a certificate for these names.
    pub(super) fn server(
        &self,
        names: &[String],
        now: Timestamp,
    ) -> Result<ServerConfig, AuthorityError> {
        let (certificate, key) = self.issue(names, now)?;
        #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_no_client_auth();
        Ok(builder.with_single_cert(vec![certificate], key)?)
    }

    fn issue(
        &self,
        names: &[String],
        now: Timestamp,
    ) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), AuthorityError> {
        // The issuer is known by its name and key; when it ends is in its own certificate.
        let issuer = Issuer::new(authority(now, self.expires)?, KeyPair::from_pem(&self.key)?);
        let key = KeyPair::generate()?;
        let mut parameters = CertificateParams::new(names.to_vec())?;
        parameters.distinguished_name = DistinguishedName::new();
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.use_authority_key_identifier_extension = true;
        set_validity(&mut parameters, now, now + DAY * SERVER_DAYS);
        let certificate = parameters.signed_by(&key, &issuer)?;
        let key = PrivatePkcs8KeyDer::from(key.serialize_der());
        Ok((certificate.der().clone(), key.into()))
    }

    /// As the Secret holds it.
    pub(super) fn data(&self) -> BTreeMap<String, ByteString> {
        [
            ("ca.crt", self.bundle.clone()),
            ("ca.key", self.key.clone()),
            ("ca.expires", self.expires.to_string()),
        ]
        .map(|(key, text)| (key.to_owned(), ByteString(text.into_bytes())))
        .into()
    }

    /// What a Secret holds.
    pub(super) fn read(
        data: Option<&BTreeMap<String, ByteString>>,
    ) -> Result<Self, AuthorityError> {
        let unusable = |name: &str| AuthorityError::Unusable {
            what: format!("{name} is missing or invalid"),
        };
        let text = |name: &str| {
            let field = data.and_then(|data| data.get(name));
            let text = field.and_then(|field| String::from_utf8(field.0.clone()).ok());
            text.ok_or_else(|| unusable(name))
        };
        let (bundle, key) = (text("ca.crt")?, text("ca.key")?);
        CertificateDer::from_pem_slice(bundle.as_bytes()).map_err(|_| unusable("ca.crt"))?;
        KeyPair::from_pem(&key).map_err(|_| unusable("ca.key"))?;
        let expires = text("ca.expires")?.parse();
        Ok(Self {
            bundle,
            key,
            expires: expires.map_err(|_| unusable("ca.expires"))?,
        })
    }
}

fn authority(now: Timestamp, expires: Timestamp) -> Result<CertificateParams, AuthorityError> {
    let mut parameters = CertificateParams::new(Vec::new())?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters
        .distinguished_name
        .push(DnType::CommonName, COMMON_NAME);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    set_validity(&mut parameters, now, expires);
    Ok(parameters)
}

/// From the day before, since clocks differ, to the begin of the last day.
fn set_validity(parameters: &mut CertificateParams, now: Timestamp, expires: Timestamp) {
    let [from, to] = [now - DAY, expires].map(|time| {
        let date = time.to_zoned(TimeZone::UTC).date();
        let (month, day) = (date.month().unsigned_abs(), date.day().unsigned_abs());
        rcgen::date_time_ymd(date.year().into(), month, day)
    });
    (parameters.not_before, parameters.not_after) = (from, to);
}

#[cfg(test)]
mod tests {
    use rustls::RootCertStore;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier as _;
    use rustls::pki_types::{ServerName, UnixTime};

    use super::*;

    const NAME: &str = "byzantine-operator.byzantine-system.svc";

    fn start() -> Timestamp {
        "2026-03-01T12:00:00Z".parse().unwrap()
    }

    /// Whether a sidecar that trusts `bundle` accepts a server then, whose certificate was issued
    /// at the start.
    fn accepted(material: &Material, bundle: &str, name: &str, now: Timestamp) -> bool {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(bundle.as_bytes()) {
            roots.add(certificate.unwrap()).unwrap();
        }
        #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider);
        let seconds = u64::try_from(now.as_second()).unwrap();
        let time = UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
        let name = ServerName::try_from(name.to_owned()).unwrap();
        let (certificate, _) = material.issue(&[NAME.to_owned()], start()).unwrap();
        let verifier = verifier.build().unwrap();
        let outcome = verifier.verify_server_cert(&certificate, &[], &name, &[], time);
        outcome.is_ok()
    }

    #[test]
    fn the_server_is_believed_under_its_name_while_its_certificate_lives() {
        let material = Material::generate(start()).unwrap();
        let bundle = &material.bundle;
        assert!(accepted(&material, bundle, NAME, start()));
        assert!(accepted(&material, bundle, NAME, start() + DAY * 89));
        assert!(!accepted(&material, bundle, NAME, start() + DAY * 91));
        assert!(!accepted(&material, bundle, "elsewhere.svc", start()));
        let other = Material::generate(start()).unwrap();
        assert!(!accepted(&material, &other.bundle, NAME, start()));
        assert!(material.server(&[NAME.to_owned()], start()).is_ok());
    }

    #[test]
    fn a_new_authority_comes_beside_the_old_one() {
        let old = Material::generate(start()).unwrap();
        assert_eq!(old.renewed(start() + DAY).unwrap(), None);
        let late = start() + DAY * (CA_DAYS - CA_OVERLAP_DAYS);
        let new = old.renewed(late).unwrap().unwrap();
        assert!(accepted(&old, &new.bundle, NAME, start()));
        assert!(!accepted(&new, &old.bundle, NAME, start()));
        let newest = new.renewed(late + DAY * CA_DAYS).unwrap().unwrap();
        assert_eq!(newest.bundle.matches("BEGIN CERTIFICATE").count(), 2);
    }

    #[test]
    fn the_secret_holds_it_all() {
        let material = Material::generate(start()).unwrap();
        assert_eq!(Material::read(Some(&material.data())).unwrap(), material);
        assert!(Material::read(None).is_err());
        for field in material.data().keys() {
            for bytes in [&b""[..], b"\xff", b"-----BEGIN X-----"] {
                let mut data = material.data();
                data.insert(field.clone(), ByteString(bytes.to_vec()));
                assert!(Material::read(Some(&data)).is_err(), "{field}");
            }
        }
    }
}
