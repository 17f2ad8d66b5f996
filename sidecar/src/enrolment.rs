//! How a replica becomes a member where keys and membership are not given to it.
//!
//! It makes its keys on its own volume, proves to the operator that it holds them, waits for the
//! membership that pins everybody's, and keeps that. From then on the volume alone says who it
//! is: no later start needs the operator, and keys that are lost are never replaced in silence.
//! A replica that joins later keeps the same first membership, and starts as a guest.

mod exchange;
mod following;
mod obstacle;
mod operator;
mod token;
mod volume;

use std::time::Duration;

use byzantine_base::config::{self, ConfigError};
use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::runtime::tasks::jittered;
use byzantine_base::telemetry::status::{EnrolmentState, EnrolmentStatus};
use byzantine_config::Config;
use byzantine_proof::{Enrolment, Membership, ReplicaId};
use byzantine_store::keystore::Keystore;
use exchange::{Answer, Application};
use obstacle::Obstacle;
use operator::Operator;
use token::Token;
use tokio::sync::watch;
use volume::Volume;

/// The epoch in which a service begins.
const GENESIS: u64 = 0;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

/// Nobody waits for an affirmation.
const LONGEST_AFFIRMATION_PAUSE: Duration = Duration::from_mins(2);

/// What makes a replica one of the members.
#[derive(Debug, Clone)]
pub struct Credentials {
    /// The membership of epoch 0.
    pub membership: Membership,
    /// The secret keys of this one.
    pub keys: Keystore,
    /// Whether they were confirmed at this start; else they are what the volume says.
    pub confirmed: bool,
}

/// Tries to become a member, for ever.
pub struct Enroller {
    operator: Operator,
    volume: Volume,
    progress: watch::Sender<EnrolmentStatus>,
}

impl Enroller {
    /// Prepares it; `progress` hears how it goes.
    pub fn new(
        config: &Config,
        settings: &config::Enrolment,
        progress: watch::Sender<EnrolmentStatus>,
    ) -> Result<Self, ConfigError> {
        let volume = Volume {
            keys: config.keys.clone(),
            membership: config.membership.clone(),
            service: settings.service_name()?,
            replica: ReplicaId(config.replica),
        };
        let operator = Operator::new(settings)?;
        Ok(Self {
            operator,
            volume,
            progress,
        })
    }

    /// Resolves once this replica is a member: at once if it was one before.
    pub async fn run(&self) -> Credentials {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            match self.attempt().await {
                Ok(credentials) => return credentials,
                Err(obstacle) => self.announce(obstacle.state(), obstacle.to_string()),
            }
            tokio::time::sleep(jittered(backoff.fail())).await;
        }
    }

    /// Tells the operator again what the volume says, however long that takes: a person who made the
    /// service anew on retained volumes has no other way to know its members.
    pub async fn affirm(self, credentials: Credentials) {
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_AFFIRMATION_PAUSE);
        loop {
            match self
                .learn(&credentials.keys, Some(&credentials.membership))
                .await
            {
                Ok(membership) if membership == credentials.membership => return,
                Ok(_) => {
                    tracing::error!(
                        "the operator's membership differs from the one on this volume"
                    );
                }
                Err(obstacle) => {
                    tracing::info!(%obstacle, "the operator has not confirmed the enrolment yet");
                }
            }
            tokio::time::sleep(jittered(backoff.fail())).await;
        }
    }

    async fn attempt(&self) -> Result<Credentials, Obstacle> {
        if let Some(membership) = self.volume.membership()? {
            let keys = self.volume.keys_of_member()?;
            self.volume.check(&membership, &keys)?;
            return Ok(Credentials {
                membership,
                keys,
                confirmed: false,
            });
        }
        let keys = self.volume.keys()?;
        let membership = self.learn(&keys, None).await?;
        self.volume.check(&membership, &keys)?;
        self.volume.keep(&membership)?;
        let digest = membership.digest();
        tracing::info!(%digest, "enrolled: the membership is stored on the volume");
        Ok(Credentials {
            membership,
            keys,
            confirmed: true,
        })
    }

    /// Enrols as often as needed until everybody has, and learns who the members are.
    async fn learn(
        &self,
        keys: &Keystore,
        genesis: Option<&Membership>,
    ) -> Result<Membership, Obstacle> {
        loop {
            match self.enrol(keys, genesis, None).await? {
                Answer::Complete(complete) => {
                    self.volume.accept_recoveries(&complete.recoveries)?;
                    let membership = Membership::parse(&complete.membership);
                    return membership.map_err(|source| Obstacle::Membership { source });
                }
                // Only the next enrolment says whether these keys may use the membership.
                Answer::Pinned { missing } => {
                    self.announce(EnrolmentState::Waiting, waiting_for(&missing));
                    self.operator.membership(&self.volume.service).await?;
                }
            }
        }
    }

    /// Enrols `keys`, with the first membership if it is known, and keys for a later epoch.
    async fn enrol(
        &self,
        keys: &Keystore,
        genesis: Option<&Membership>,
        next: Option<(u64, &Keystore)>,
    ) -> Result<Answer, Obstacle> {
        let token = Token::read(self.operator.token_file())?;
        let signed = |epoch: u64, keys: &Keystore| {
            let enrolment = Enrolment {
                service: self.volume.service.clone(),
                epoch,
                pod: token.pod().to_owned(),
                member: keys.member(self.volume.replica),
            };
            let possession = enrolment.sign(&keys.vote, &keys.cosigner, &keys.link);
            Application::new(&enrolment, &possession)
        };
        let mut application = signed(GENESIS, keys);
        let namespace = token.other_namespace(&self.volume.service);
        application.pod_namespace = namespace.map(str::to_owned);
        application.genesis = genesis.map(Membership::to_text);
        application.next = next.map(|(epoch, keys)| Box::new(signed(epoch, keys)));
        self.operator.enrol(&application, &token).await
    }

    /// Says how it stands, in the log only when that is news.
    fn announce(&self, state: EnrolmentState, detail: String) {
        self.progress.send_if_modified(|last| {
            let status = EnrolmentStatus { state, detail };
            let news = *last != status;
            if news {
                let detail = status.detail.as_str();
                tracing::warn!(?state, detail, "enrolment is not complete; retrying");
                *last = status;
            }
            news
        });
    }
}

fn waiting_for(missing: &[u8]) -> String {
    if missing.is_empty() {
        return "this replica's keys are pinned; waiting for the membership".to_owned();
    }
    let list: Vec<String> = missing.iter().map(ToString::to_string).collect();
    let list = list.join(", ");
    format!(
        "this replica's keys are pinned; waiting for those of replica {list}: check why \
         their pods do not start"
    )
}
