//! Whose votes the relay counts: the members of the latest epoch that it can prove.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use byzantine_proof::{EpochError, Epochs, Membership, Origin, Policy, Reconfiguration};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http::Uri;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::log;
use crate::client::epochs::{FollowError, KnownEpochs};
use crate::client::http_client::HttpClient;
use crate::client::input;
use crate::error::CliError;
use crate::service::membership;

/// How often the gateways are asked for proofs while no vote names a later epoch.
const PERIOD: Duration = Duration::from_secs(10);

/// The least time between two looks. Anybody can name a later epoch.
const SHORTEST_PAUSE: Duration = Duration::from_millis(200);

/// How long one look waits for a gateway. The next continues with the proofs that have arrived.
const LOOK_TIMEOUT: Duration = Duration::from_millis(1500);

/// What the relay trusts. A policy has no link keys, and its origin binds them by only 64 bits.
pub(super) struct TrustedFiles {
    pub(super) policy: PathBuf,
    pub(super) membership: PathBuf,
}

/// The result of a task that follows the epochs.
pub(super) struct Members {
    latest: watch::Receiver<Latest>,
    wanted: Arc<Notify>,
}

#[derive(Default)]
struct Latest {
    membership: Option<Membership>,
    /// How many looks have ended.
    looks: u64,
}

struct Follower {
    files: TrustedFiles,
    trusted: (Policy, Membership),
    epochs: KnownEpochs,
    /// The latest epoch so far, which a replaced policy cannot lower.
    floor: u64,
    /// Whether a gateway has ever said that it has no further proof.
    has_looked: bool,
    gateways: Vec<Uri>,
    http: HttpClient,
    latest: watch::Sender<Latest>,
    /// The problems of the last look, which the log does not repeat.
    problems: Vec<String>,
}

impl Members {
    pub(super) fn follow(
        files: TrustedFiles,
        gateways: Vec<Uri>,
        http: HttpClient,
    ) -> Result<Self, CliError> {
        let trusted = files.read()?;
        let ((sender, latest), wanted) =
            (watch::channel(Latest::default()), Arc::<Notify>::default());
        let mut follower = Follower {
            files,
            epochs: KnownEpochs::of(trusted.0.clone(), None)?,
            floor: trusted.1.epoch(),
            trusted,
            has_looked: false,
            gateways,
            http,
            latest: sender,
            problems: Vec::new(),
        };
        let woken = Arc::clone(&wanted);
        tokio::spawn(async move {
            loop {
                follower.look().await;
                sleep(SHORTEST_PAUSE).await;
                if follower.has_looked {
                    let _ = timeout(PERIOD, woken.notified()).await;
                }
            }
        });
        Ok(Self { latest, wanted })
    }

    /// The latest membership, after another look if it is older than `epoch`.
    pub(super) async fn at_least(&self, epoch: u64) -> Option<Membership> {
        let is_recent = |it: &Latest| it.membership.as_ref().is_some_and(|it| it.epoch() >= epoch);
        let mut latest = self.latest.clone();
        // The look under way may have asked before the epoch began.
        for _ in 0..2 {
            if is_recent(&latest.borrow()) {
                break;
            }
            let looks = latest.borrow().looks;
            self.wanted.notify_one();
            let _ = latest
                .wait_for(|it| is_recent(it) || it.looks > looks)
                .await;
        }
        latest.borrow().membership.clone()
    }
}

impl TrustedFiles {
    fn read(&self) -> Result<(Policy, Membership), CliError> {
        let policy = input::read_policy(Some(&self.policy))?;
        let unusable = |why: &str| CliError::UnusableFile {
            why: format!("{} {why}", self.membership.display()),
            next: "copy `policy` and `membership` together, from the data directory of `byz run` \
                   or from the service's ConfigMap NAME-epoch-E",
        };
        if !self.membership.exists() {
            return Err(unusable("is missing, and a policy lacks the keys of votes"));
        }
        let membership = membership::read_copy(&self.membership)?;
        let own = Policy::of(&membership);
        if (own.origin(), own.cosigners()) != (policy.origin(), policy.cosigners()) {
            let (found, expected) = (own.origin(), policy.origin());
            return Err(unusable(&format!(
                "is of {found}, but the policy is of {expected}"
            )));
        }
        Ok((policy, membership))
    }
}

impl Follower {
    async fn look(&mut self) {
        let mut problems = Vec::new();
        if let Err(error) = self.read_files() {
            problems.push(format!("keeping the earlier policy: {error}"));
        }
        // One address may stand for all gateways, and a faulty one may withhold a proof.
        self.http.forget_connections();
        let service = self.trusted.0.origin().service();
        let last = Origin::parse(&format!("{service}/{}-{:016}", u32::MAX, 0));
        let last = last.expect("only the epoch differs from a valid origin");
        let ask = async |gateway| {
            let followed = self.epochs.follow(&self.http, gateway, &last, LOOK_TIMEOUT);
            (gateway, followed.await)
        };
        let mut asked = self
            .gateways
            .iter()
            .map(ask)
            .collect::<FuturesUnordered<_>>();
        let (mut is_answered, mut failures) = (false, Vec::new());
        while let Some((gateway, followed)) = asked.next().await {
            match followed {
                Ok(()) | Err(FollowError::Missing { .. }) => is_answered = true,
                Err(FollowError::Invalid(error @ EpochError::Recovered { .. })) => {
                    problems.push(self.unaccepted(&error));
                }
                Err(error) => failures.push(format!("{gateway}: {error}")),
            }
            // Only the first look must hear every gateway, as the policy may be long out of date.
            if self.has_looked {
                self.publish();
            }
        }
        drop(asked);
        if let Some(failure) = failures.iter().min().filter(|_| !is_answered) {
            problems.push(format!("no gateway proves the latest epoch; {failure}"));
        }
        self.has_looked |= is_answered;
        problems.extend(self.has_looked.then(|| self.publish()).flatten());
        self.latest.send_modify(|it| it.looks += 1);
        problems.dedup();
        let new = problems.iter().filter(|it| !self.problems.contains(it));
        new.for_each(log);
        self.problems = problems;
    }

    fn read_files(&mut self) -> Result<(), CliError> {
        let trusted = self.files.read()?;
        if trusted != self.trusted {
            self.floor = self.floor();
            self.epochs = KnownEpochs::of(trusted.0.clone(), None)?;
            self.trusted = trusted;
            let path = self.files.policy.display();
            log(format_args!("read the changed policy in {path}"));
        }
        Ok(())
    }

    fn floor(&self) -> u64 {
        let epoch = self.epochs.get().current().origin().epoch();
        self.floor.max(epoch.unwrap_or_default())
    }

    /// Passes on the latest proven membership, or says why its votes do not count.
    fn publish(&self) -> Option<String> {
        let proven = latest_membership(&self.epochs.get());
        let proven = proven.unwrap_or_else(|| self.trusted.1.clone());
        let origin = proven.origin().clone();
        if self.epochs.current().has_ended() {
            self.latest.send_modify(|it| it.membership = None);
            return Some(format!(
                "counting no votes: a recovery ended {origin}, and no gateway has its record"
            ));
        }
        if proven.epoch() < self.floor {
            return Some(format!(
                "staying at epoch {}, although the policy leads only to {origin}; if a recovery \
                 has undone that epoch, restart the relay",
                self.floor
            ));
        }
        if self.latest.borrow().membership.as_ref() != Some(&proven) {
            self.latest.send_modify(|it| it.membership = Some(proven));
            log(format_args!("counting the votes of {origin}"));
        }
        None
    }

    fn unaccepted(&self, error: &EpochError) -> String {
        format!(
            "{error}. If the service was recovered, add the line `# accept-recovery DIGEST` to {}, \
             with the digest that `byz recover` printed. The relay reads it without a restart",
            self.files.policy.display()
        )
    }
}

/// The membership from which `epochs` took its current policy, unless that is the trusted one.
fn latest_membership(epochs: &Epochs) -> Option<Membership> {
    const VERIFIED: &str = "the proof was verified";
    let proofs = Some(epochs.as_text()).filter(|it| !it.is_empty())?;
    let start = proofs.rfind("\nc2sp.org/tlog-proof@v1\n");
    let proof = Reconfiguration::parse(&proofs[start.map_or(0, |it| it + 1)..]).expect(VERIFIED);
    // The lines before it may be of a later release.
    let start = proof.text().find("\nbyzantine-membership/v1\n");
    Some(Membership::parse(&proof.text()[start.expect(VERIFIED) + 1..]).expect(VERIFIED))
}
