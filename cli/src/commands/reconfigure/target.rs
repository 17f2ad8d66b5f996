//! The replicas that an administrator speaks for: one sidecar, or all those of `byz run`.

use std::path::Path;
use std::time::Duration;

use byzantine_base::telemetry::status::Status;
use byzantine_cli_base::files;
use byzantine_config::Config;
use byzantine_proof::{Chain, Change, Configuration, ReplicaId};
use byzantine_store::configurations::Configurations;

use super::change::check_http;
use crate::client::http_client::{HttpClient, parse_url};
use crate::error::CliError;
use crate::local::error::ReconfigurationError;
use crate::local::reconfiguration::{
    Local, fetch_configuration, has_keys, may_have_ended, refusal, stored_chain,
};
use crate::service::data::{self, ServiceRecord};
use crate::service::error::ServiceError;
use crate::service::target::TargetArguments;
use crate::service::{activity, admin};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) enum Target {
    Sidecar(Box<Config>),
    Run(Local),
}

impl Target {
    pub(super) fn find(arguments: &TargetArguments) -> Result<Self, CliError> {
        let Some(config) = arguments.sidecar()? else {
            let data = arguments.data();
            return Self::run(data).map_err(|error| match error.downcast_ref() {
                Some(ServiceError::NoData { directory, .. }) if data.is_none() => {
                    let directory = directory.clone();
                    let next = "name your sidecar's file with --config FILE, or the data \
                                directory of `byz run` with --data DIR";
                    ServiceError::NoData { directory, next }.into()
                }
                _ => error,
            });
        };
        if config.enrolment.is_some() {
            let why = "the operator administers this replica";
            return Err(refusal(why, "edit the ByzantineService instead"));
        }
        Ok(Self::Sidecar(Box::new(config)))
    }

    pub(super) fn run(directory: Option<&Path>) -> Result<Self, CliError> {
        Ok(Self::Run(Local::new(&data::find(directory)?)))
    }

    pub(super) fn local(&self) -> Option<&Local> {
        match self {
            Self::Sidecar(_) => None,
            Self::Run(local) => Some(local),
        }
    }

    /// The configuration that the running replicas have.
    pub(super) async fn current(&self) -> Result<Configuration, CliError> {
        let current = fetch_configuration(&self.admins()?).await?;
        let stored = self.chain()?.map(|chain| chain.current().clone());
        Ok(stored.unwrap_or(current))
    }

    pub(super) async fn statuses(&self) -> Result<Vec<Option<Status>>, CliError> {
        let pages = self.admins()?.into_iter();
        let pages: Result<Vec<_>, _> = pages.map(|it| parse_url(&(it + "/status"))).collect();
        Ok(admin::ask(&HttpClient::new(), &pages?, STATUS_TIMEOUT).await)
    }

    /// Whether `next` is the configuration with its number; `None` while there is none yet.
    pub(super) fn has_reached(&self, next: &Configuration) -> Result<Option<bool>, CliError> {
        // Verifying takes longer with each reconfiguration, and this is polled.
        let before = next.number().saturating_sub(1);
        let has_proof = match self {
            Self::Sidecar(config) => may_have_ended(&config.keys, before),
            Self::Run(local) => local.may_have_ended(before),
        };
        if !has_proof {
            return Ok(None);
        }
        Ok(self.chain()?.and_then(|chain| {
            let mut all = chain.configurations();
            Some(all.find(|it| it.number() == next.number())? == next)
        }))
    }

    /// Checks that these replicas can approve `next`.
    pub(super) fn check(
        &self,
        current: &Configuration,
        next: &Configuration,
    ) -> Result<(), CliError> {
        let (ours, theirs) = (current.membership().service(), next.membership().service());
        if ours != theirs {
            let why = format!("the proposal is for {theirs}, and this service is {ours}");
            return Err(refusal(why, "check the file, and --config or --data"));
        }
        let change = current
            .change_to(next)
            .map_err(ReconfigurationError::Succession)?;
        match &change {
            Change::Http(settings) => check_http(settings)?,
            Change::Resume(_) | Change::Abort => {
                let why = "only the members themselves can end a pause";
                return Err(refusal(why, "wait until the switch has ended"));
            }
            _ => {}
        }
        match self {
            Self::Sidecar(config) => check_own(config, current, next),
            Self::Run(local) => check_local(local, current, next),
        }
    }

    pub(super) fn approve(&self, next: &Configuration) -> Result<(), CliError> {
        match self {
            Self::Sidecar(config) => Ok(Configurations::new(&config.keys).approve(next)?),
            Self::Run(local) => local.approve(next),
        }
    }

    /// Passes the text to a single sidecar without approving it.
    pub(super) fn prepare(&self, next: &Configuration) -> Result<(), CliError> {
        match self {
            Self::Sidecar(config) => Ok(Configurations::new(&config.keys).propose(next)?),
            Self::Run(_) => Err(refusal("`byz run` prepares by itself", "omit --prepare")),
        }
    }

    /// The text that is approved or prepared, which may have taken effect already.
    pub(super) fn successor(&self) -> Result<Option<Configuration>, CliError> {
        match self {
            Self::Sidecar(config) => {
                let stored = Configurations::new(&config.keys).successor()?;
                Ok(stored.map(|(next, _)| next))
            }
            Self::Run(local) => local.successor(),
        }
    }

    /// Returns what was withdrawn.
    pub(super) fn withdraw(&self) -> Result<Option<Configuration>, CliError> {
        // A corrupt file can be withdrawn too.
        let next = self.successor().unwrap_or_default();
        match self {
            Self::Sidecar(config) => Configurations::new(&config.keys).withdraw()?,
            Self::Run(local) => local.withdraw()?,
        }
        Ok(next.filter(|next| !matches!(self.has_reached(next), Ok(Some(_)))))
    }

    /// The history on disk; `None` before the first change.
    fn chain(&self) -> Result<Option<Chain>, CliError> {
        let config = match self {
            Self::Sidecar(config) => config,
            Self::Run(local) => return local.chain(),
        };
        let first = byzantine_proof::Membership::parse(&files::read_text(&config.membership)?);
        let first = first.map_err(|error| ServiceError::MembershipFile {
            path: config.membership.clone(),
            why: error.to_string(),
        })?;
        stored_chain(&config.keys, first)
    }

    fn admins(&self) -> Result<Vec<String>, CliError> {
        match self {
            Self::Run(local) => Ok(ServiceRecord::read(local.path())?.admins()),
            Self::Sidecar(config) => Ok(vec![data::admin_of(config)]),
        }
    }
}

/// A member that stays must have the keys that the text gives it, and reach every other member.
fn check_own(
    config: &Config,
    current: &Configuration,
    next: &Configuration,
) -> Result<(), CliError> {
    let id = ReplicaId(config.replica);
    let keys = config.keys.display();
    let own = current.membership().member(id);
    if !own.is_some_and(|own| has_keys(&config.keys, own)) {
        let why = format!("{keys} does not hold the keys of replica {id} of the current members");
        let next = "run this as the sidecar's user; a joining replica has nothing to approve";
        return Err(refusal(why, next));
    }
    let own = next.membership().member(id);
    if current.keeps(id, next) && !own.is_some_and(|own| has_keys(&config.keys, own)) {
        let why = format!("the proposal gives your replica keys that are not in {keys}");
        let next = format!("send the output of `byz keygen --next {keys}` to whoever proposed it");
        return Err(refusal(why, next));
    }
    let mut unlisted = next.seats().iter().enumerate().skip(config.peers.len());
    match unlisted.find(|(_, seat)| seat.address.is_none()) {
        None => Ok(()),
        Some((number, _)) => Err(refusal(
            format!("replica {number} has no address"),
            format!("propose the change again with --address {number}=HOST:PORT"),
        )),
    }
}

fn check_local(
    local: &Local,
    current: &Configuration,
    next: &Configuration,
) -> Result<(), CliError> {
    let members = next.membership().members().iter();
    let mut rotated = members
        .filter(|it| current.keeps(it.id, next) && current.membership().member(it.id) != Some(it));
    let pending = local.successor()?.filter(|it| it.number() == next.number());
    let (why, step) = if !activity::is_running(local.path()) {
        (
            "`byz run` is not running in this directory",
            "start it, or name a single sidecar with --config FILE",
        )
    } else if next.switch().is_some() {
        (
            "`byz run` switches app versions by itself",
            "start it again with the new command and --switch",
        )
    } else if next.outcalls() != current.outcalls() {
        (
            "`byz run` takes the settings for outcalls from its manifest, and has its own relay",
            "edit spec.outbound, and start it again with -f",
        )
    } else if next.seats().iter().any(|seat| seat.address.is_some()) {
        (
            "the addresses of `byz run` follow from its --port",
            "omit --address",
        )
    } else if rotated.any(|member| !local.is_installed(member)) {
        (
            "the new secret keys are not in the data directory",
            "omit the file after --rotate",
        )
    } else if activity::is_switching(local.path()) {
        ("an app switch is under way", "wait until it has ended")
    } else if pending.is_some_and(|pending| pending != *next) {
        (
            "another change is waiting to take effect",
            "wait for it, or run `byz reconfigure withdraw`",
        )
    } else {
        return Ok(());
    };
    Err(refusal(why, step))
}
