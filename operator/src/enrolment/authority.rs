//! Who vouches for the enrolment server: a certificate authority of the operator's own.
//!
//! It lives in one Secret of the operator's namespace. Sidecars learn its certificate from their
//! service's `ConfigMap`, beside the address that it vouches for. Whoever comes second adopts what
//! the first has written.

mod material;

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::api::ObjectMeta;
use kube::{Api, Client, ResourceExt as _};
use rustls::ServerConfig;
use tokio::sync::watch;

use super::writing::write;
use crate::shared::names;
use material::Material;

/// What follows the operator's name in that of its Secret.
const SUFFIX: &str = "enrolment";

/// How often a write is tried that others come before.
const MAX_ATTEMPTS: usize = 10;

/// How often another certificate is issued, and the authority renewed if that is due.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// Why there is no authority.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// The API server refuses.
    #[error(
        "cannot store the enrolment CA in Secret {secret}: {source}; check that the operator can \
         get, create and update Secrets in its own namespace"
    )]
    Cluster {
        /// The Secret's name.
        secret: String,
        /// What it said.
        source: kube::Error,
    },
    /// The Secret holds something else.
    #[error(
        "the enrolment CA's Secret, OPERATOR-{SUFFIX}, is invalid: {what}; delete it to have a new \
         one created (enrolled sidecars do not need it)"
    )]
    Unusable {
        /// What is wrong.
        what: String,
    },
    /// Certificates cannot be made.
    #[error("cannot create a certificate: {source}")]
    Certificate {
        /// What the library said.
        #[from]
        source: rcgen::Error,
    },
    /// TLS cannot be set up.
    #[error("cannot set up TLS: {source}")]
    Tls {
        /// What the library said.
        #[from]
        source: rustls::Error,
    },
    /// Others write all the time.
    #[error("Secret {secret} keeps changing; check whether a second operator is running")]
    Contended {
        /// The Secret's name.
        secret: String,
    },
}

/// A certificate authority, and the server certificate that it has issued: that is in no Secret.
#[derive(Clone)]
pub struct Authority {
    secrets: Api<Secret>,
    secret: Arc<str>,
    names: Arc<[String]>,
    current: Arc<watch::Sender<Credentials>>,
}

struct Credentials {
    bundle: String,
    tls: Arc<ServerConfig>,
}

impl Authority {
    /// Reads the authority from the operator's namespace, or makes it; `names` are those under
    /// which sidecars reach the enrolment server of the operator of that name.
    ///
    /// # Errors
    /// Any [`AuthorityError`].
    pub async fn load_or_create(
        client: Client,
        namespace: &str,
        operator: &str,
        names: Vec<String>,
    ) -> Result<Self, AuthorityError> {
        let secrets = Api::namespaced(client, namespace);
        let secret = format!("{operator}-{SUFFIX}");
        let current = Credentials::settle(&secrets, &secret, &names).await?;
        Ok(Self {
            secrets,
            secret: secret.into(),
            names: names.into(),
            current: Arc::new(watch::Sender::new(current)),
        })
    }

    /// The names under which a Service of the operator's is reached in the cluster.
    pub(crate) fn service_names(
        service: &str,
        namespace: &str,
        cluster_domain: &str,
    ) -> Vec<String> {
        let local = format!("{service}.{namespace}.svc");
        let full = format!("{local}.{cluster_domain}");
        vec![local, full, format!("{service}.{namespace}")]
    }

    /// The certificates to trust, PEM.
    pub fn ca_pem(&self) -> String {
        self.current.borrow().bundle.clone()
    }

    pub(super) fn tls(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current.borrow().tls)
    }

    /// Renews certificates before they expire, until it is dropped.
    pub(super) async fn keep_fresh(&self) {
        let mut checks = tokio::time::interval(CHECK_INTERVAL);
        loop {
            checks.tick().await;
            if let Err(error) = self.refresh().await {
                tracing::warn!(%error, "cannot renew the enrolment server's certificate yet");
            }
        }
    }

    async fn refresh(&self) -> Result<(), AuthorityError> {
        let current = Credentials::settle(&self.secrets, &self.secret, &self.names).await?;
        self.current.send_replace(current);
        Ok(())
    }
}

impl Credentials {
    async fn settle(
        secrets: &Api<Secret>,
        secret: &str,
        names: &[String],
    ) -> Result<Self, AuthorityError> {
        let material = settle(secrets, secret).await?;
        let tls = Arc::new(material.server(names, Timestamp::now())?);
        let bundle = material.bundle;
        Ok(Self { bundle, tls })
    }
}

/// What the Secret holds, once it is as it should be.
async fn settle(secrets: &Api<Secret>, name: &str) -> Result<Material, AuthorityError> {
    let failed = |source| AuthorityError::Cluster {
        secret: name.to_owned(),
        source,
    };
    for _ in 0..MAX_ATTEMPTS {
        let now = Timestamp::now();
        let found = secrets.get_opt(name).await.map_err(failed)?;
        let (new, version) = match found {
            None => (Material::generate(now)?, None),
            Some(secret) => {
                let old = Material::read(secret.data.as_ref())?;
                match old.renewed(now)? {
                    None => return Ok(old),
                    Some(new) => (new, secret.resource_version()),
                }
            }
        };
        let written = write(secrets, &secret(name, &new, version)).await;
        if written.map_err(failed)? {
            return Ok(new);
        }
    }
    Err(AuthorityError::Contended {
        secret: name.to_owned(),
    })
}

fn secret(name: &str, material: &Material, version: Option<String>) -> Secret {
    let label = ["app.kubernetes.io/managed-by", names::FIELD_MANAGER].map(str::to_owned);
    Secret {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            labels: Some([label.into()].into()),
            resource_version: version,
            ..ObjectMeta::default()
        },
        data: Some(material.data()),
        ..Secret::default()
    }
}
