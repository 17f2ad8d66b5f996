//! Decides which replicas run: follows the service's configuration, and carries out the changes
//! that the options or `byz reconfigure` ask for.

mod adoption;
mod operation;
mod outcalls;
mod switch;

use std::time::{Duration, Instant};

use byzantine_cli_base::files::paths::is_purged;
use byzantine_host::console::Console;
use byzantine_proof::{Change, Configuration, Digest, Member, Membership, Outcalls};
use byzantine_resource::Http;
use byzantine_status::Status;
use byzantine_store::configurations::Configurations;
use tokio::sync::watch;
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::changes::{self, Changes};
use super::last_run::LastRun;
use super::sightings::Sightings;
use super::supervisor::Supervisor;
use super::version::Version;
use super::{purging, readiness};
use crate::client::http_client::HttpClient;
use crate::error::CliError;
use crate::local::error::ReconfigurationError;
use crate::local::operation::Taken;
use crate::local::reconfiguration::{self, Local};
use crate::service::data::{ServiceRecord, Size};

/// How often the data directory is checked for a change.
const PERIOD: Duration = Duration::from_millis(200);

/// The shortest time between two progress lines.
const PROGRESS_PERIOD: Duration = Duration::from_secs(2);

/// Owns the replicas of a run.
pub(super) struct Reconciler {
    supervisor: Supervisor,
    console: Console,
    client: HttpClient,
    local: Local,
    serving: Version,
    /// The version to switch to.
    next: Option<Version>,
    /// What an administrator waits for that switch to do.
    taken: Option<Taken>,
    /// The label of the last purge, until this run has seen it complete.
    purge: Option<String>,
    sightings: Sightings,
    current: Configuration,
    members: watch::Sender<Membership>,
    /// What the manifest and this run's relay ask of the configuration.
    outcalls: Option<Outcalls>,
    /// False while the service must not be announced as ready, because that is not in force yet.
    announceable: watch::Sender<bool>,
    /// False once the configuration is known to have the hosts that the options ask for.
    may_ignore_hosts: bool,
    /// The configuration and the approved successor for which the replicas are arranged.
    arranged: Option<(u64, Option<Digest>)>,
    /// The last line about progress or an error, which is not repeated.
    reported: String,
    reported_at: Instant,
}

impl Reconciler {
    pub(super) fn new(
        supervisor: Supervisor,
        console: Console,
        serving: Version,
        next: Option<Version>,
        current: Configuration,
        members: watch::Sender<Membership>,
    ) -> Self {
        Self {
            supervisor,
            console,
            client: HttpClient::new(),
            local: Local::new(serving.run.path()),
            serving,
            next,
            taken: None,
            purge: None,
            sightings: Sightings::default(),
            current,
            members,
            outcalls: None,
            announceable: watch::Sender::new(true),
            may_ignore_hosts: true,
            arranged: None,
            reported: String::new(),
            reported_at: Instant::now(),
        }
    }

    /// Makes it apply these settings for outcalls, and tell `announceable` when they are in force.
    pub(super) fn calling(
        mut self,
        outcalls: Option<Outcalls>,
        announceable: watch::Sender<bool>,
    ) -> Self {
        self.outcalls = outcalls;
        announceable.send_replace(self.has_outcalls_in_force());
        Self {
            announceable,
            ..self
        }
    }

    /// Starts the replicas.
    pub(super) async fn start(&mut self) -> Result<(), CliError> {
        let (next, size) = (self.pending()?, self.size());
        let inherited = block_in_place(|| self.sightings.inherit(&self.serving, size));
        self.complain_once(inherited).await;
        // A replica that cannot join must not keep the members from starting.
        self.arrange_replicas(next.as_ref(), self.size()).await?;
        self.purge = self.local.chain()?.as_ref().and_then(purging::latest);
        if !self.is_switch_approved() {
            self.withdraw_command()?;
        }
        let resumed = self.next.as_ref().map(|it| it.label.as_str());
        self.desk().end_interrupted(resumed)?;
        self.distribute(next.as_ref())
    }

    /// Makes the changes that the options ask for, and then those of other commands.
    pub(super) async fn run(&mut self, changes: Option<Changes>) {
        let old = self.next.is_some().then(|| self.serving.label.clone());
        let serves_manifest =
            |it: &Self| old.as_ref() != Some(&it.serving.label) && it.unrelayed().is_empty();
        if self.is_switch_approved() {
            self.switch().await;
        }
        if let Some(changes) = changes
            && let Err(error) = self.change(changes).await
        {
            self.console.complain(error).await;
        }
        // A new version may call from its first request on, and the old one until its last.
        self.change_outcalls(serves_manifest(self)).await;
        if self.next.is_some() {
            self.switch().await;
            self.change_outcalls(serves_manifest(self)).await;
        }
        self.warn_of_unrelayed().await;
        // After the switch, because a new job usually needs the new version.
        if let Err(error) = self.change_schedules().await {
            self.console.complain(error).await;
        }
        loop {
            self.tick().await;
            let admitted = self.admit_ignored_hosts().await;
            let purged = self.continue_purge().await;
            let operated = Box::pin(self.operate()).await;
            self.complain_once(admitted.and(purged).and(operated)).await;
        }
    }

    /// Waits until all replicas have stopped.
    pub(super) async fn finish(self) -> Result<(), CliError> {
        self.supervisor.finish().await
    }

    async fn change(&mut self, changes: Changes) -> Result<(), CliError> {
        if let Some(size) = changes.size {
            let mut current = self.settled().await?;
            // Another change may take the number for which this one was approved.
            while Size::of(current.membership()) != size {
                let change = reconfiguration::resized(&current, size, &self.local)?;
                self.order(&current, change).await?;
                current = self.settled().await?;
            }
            self.update_record(|record| record.resize(size, size))?;
        }
        if let Some(http) = changes.http {
            self.change_http(&changes::recorded_http(&changes.record), &http)
                .await?;
        }
        Ok(())
    }

    async fn change_http(&mut self, before: &Http, now: &Http) -> Result<(), CliError> {
        loop {
            let current = self.settled().await?;
            let settings = changes::merged(current.http(), before, now);
            if settings == *current.http() {
                break;
            }
            self.order(&current, Change::Http(settings)).await?;
        }
        let text = changes::http_record(now);
        self.update_record(|record| record.identity.http = text)
    }

    async fn change_schedules(&mut self) -> Result<(), CliError> {
        let mut last = LastRun::read(self.local.path(), false)?;
        if !last.schedules_pending {
            return Ok(());
        }
        let change = reconfiguration::change_of_schedules(&last.fields.schedules)?;
        let mut current = self.settled().await?;
        // Another change may take the number for which this one was approved.
        while Change::Schedules(current.schedules().clone()) != change {
            self.order(&current, change.clone()).await?;
            current = self.settled().await?;
        }
        last.schedules_pending = false;
        last.store(self.local.path())
    }

    /// Waits until the service is ready and no change is pending. Returns its configuration.
    async fn settled(&mut self) -> Result<Configuration, CliError> {
        while !self.supervisor.has_been_ready()
            || self.current.switch().is_some()
            || self.local.successor()?.is_some()
        {
            self.tick().await;
        }
        self.await_adoption().await;
        if self.current.number() > 0 {
            return Ok(self.current.clone());
        }
        // Configuration 0 is whatever the sidecars make of their files.
        let admins = ServiceRecord::read(self.local.path())?.admins();
        reconfiguration::fetch_configuration(&admins).await
    }

    /// Approves a change at every member, and waits until it has taken effect.
    async fn order(&mut self, current: &Configuration, change: Change) -> Result<(), CliError> {
        let next = current
            .successor(change)
            .map_err(ReconfigurationError::Succession)?;
        self.local.approve(&next)?;
        while self.local.successor()?.as_ref() == Some(&next) {
            self.tick().await;
        }
        if self.current.number() >= next.number() {
            return Ok(());
        }
        Err(ReconfigurationError::Refused {
            why: "the change was withdrawn".to_owned(),
            next: "start `byz run` again to repeat it".to_owned(),
        }
        .into())
    }

    /// Follows the data directory once. An error is reported, and the next call tries again.
    async fn tick(&mut self) {
        let followed = self.follow().await;
        let watched = self.sightings.is_due().then(|| self.watch_apps());
        self.complain_once(followed.and(watched.unwrap_or(Ok(()))))
            .await;
        sleep(PERIOD).await;
    }

    fn watch_apps(&mut self) -> Result<(), CliError> {
        let (size, have_started) = (self.size(), self.supervisor.has_been_ready());
        block_in_place(|| self.sightings.note(&self.serving, size, have_started))
    }

    async fn complain_once(&mut self, result: Result<(), CliError>) {
        if let Err(text) = result.map_err(|it| it.to_string())
            && self.reported != text
        {
            self.console.complain(&text).await;
            self.reported = text;
        }
    }

    /// Rule 95: removes the copies of the last purge that have become needless.
    async fn continue_purge(&mut self) -> Result<(), CliError> {
        let is_settled = self.current.switch().is_none() && self.local.successor()?.is_none();
        let Some(label) = self.purge.clone().filter(|_| is_settled) else {
            return Ok(());
        };
        let is_due = |it: &std::path::Path| !is_purged(it, &label);
        let (mut is_complete, statuses) = (true, self.statuses::<Status>().await);
        for (number, status) in statuses.into_iter().enumerate() {
            let (replica, purge) = (
                self.serving.run.replica(number),
                status.and_then(|it| it.held?.purge),
            );
            match purge.filter(|it| it.is_done && it.label == label) {
                _ if !is_due(&replica.0) => {}
                Some(_) => block_in_place(|| purging::of_replica(&replica, &label))?,
                None => is_complete = false,
            }
        }
        if is_due(self.local.path()) {
            block_in_place(|| purging::of_service(self.local.path(), &label))?;
        }
        self.purge.take_if(|_| is_complete);
        Ok(())
    }

    async fn follow(&mut self) -> Result<(), CliError> {
        self.advance().await?;
        let next = self.pending()?;
        let wanted = (
            self.current.number(),
            next.as_ref().map(Configuration::digest),
        );
        if self.arranged != Some(wanted) {
            let was_pending = matches!(self.arranged, Some((_, Some(_))));
            let count = next.as_ref().map_or(0, |next| next.membership().n());
            self.arrange_replicas(next.as_ref(), count.max(self.size()))
                .await?;
            if next.is_some() || was_pending {
                self.distribute(next.as_ref())?;
            }
            self.arranged = Some(wanted);
            if let Some(next) = next.as_ref().filter(|next| next.switch().is_none()) {
                let text = reconfiguration::describe(&self.current, next);
                self.console
                    .announce(format_args!("reconfiguring {text}"))
                    .await;
            }
        }
        let is_outdated = |it: Configuration| it.number() <= self.current.number();
        if self.local.successor()?.is_some_and(is_outdated) {
            self.local.withdraw()?;
        }
        if let Some(next) = next.filter(|next| next.switch().is_none())
            && let Some(line) = reconfiguration::approvals(&self.statuses().await, &next)
        {
            self.report(format!("reconfiguring: {line}")).await;
        }
        Ok(())
    }

    /// Adopts a later configuration, if a member has stored its proof.
    async fn advance(&mut self) -> Result<(), CliError> {
        let number = self.current.number();
        if !self.local.may_have_ended(number) {
            return Ok(());
        }
        let chain = block_in_place(|| self.local.chain())?;
        let Some(chain) = chain.filter(|chain| chain.current().number() > number) else {
            return Ok(());
        };
        let (current, members) = (chain.current(), chain.current().membership());
        self.update_record(|record| {
            let requested = record.requested_size.unwrap_or(record.identity.size());
            record.resize(Size::of(members), requested);
        })?;
        if self.current.switch().or(current.switch()).is_none() {
            let (number, epoch) = (current.number(), members.epoch());
            let (count, faults) = (members.n(), members.f());
            let text = format!(
                "reconfigured: configuration {number}, epoch {epoch}, tolerating {faults} faulty \
                 of {count} replicas"
            );
            self.console.announce(text).await;
        }
        let behavior = current.http().behavior;
        if behavior != self.current.http().behavior {
            let text = format!("the service has adopted behavior version {behavior}");
            self.console.announce(text).await;
        }
        if let (Some(switch), None) = (current.switch(), &self.next) {
            let limit = humantime::format_duration(Duration::from_millis(switch.max_pause_ms));
            let text = format!(
                "the replicas had already agreed to pause for the refused version; version {} \
                 serves again within {limit}",
                current.app()
            );
            self.console.complain(text).await;
        }
        self.purge = purging::latest(&chain);
        self.members.send_replace(members.clone());
        self.current = current.clone();
        Ok(())
    }

    /// The approved successor of the current configuration.
    fn pending(&self) -> Result<Option<Configuration>, CliError> {
        let next = self.local.successor()?;
        Ok(next.filter(|next| next.number() == self.current.number() + 1))
    }

    /// Runs the first `count` numbers, each with the replica that is to have it, and no others. A
    /// replacement needs the ports of the replica that it replaces, so that one stops first.
    async fn arrange_replicas(
        &mut self,
        next: Option<&Configuration>,
        count: usize,
    ) -> Result<(), CliError> {
        let mut members: Vec<Member> = self.current.membership().members().to_vec();
        for joining in next.into_iter().flat_map(|next| self.current.joining(next)) {
            match members.get_mut(usize::from(joining.id.0)) {
                Some(seat) => seat.clone_from(joining),
                None => members.push(joining.clone()),
            }
        }
        self.supervisor
            .stop(|replica| replica >= members.len())
            .await;
        self.local.retire_from(members.len())?;
        for (replica, member) in members.iter().enumerate().take(count) {
            if !self.local.is_installed(member) && self.local.is_waiting(member) {
                self.supervisor.stop(|other| other == replica).await;
                self.local.install(member)?;
            }
            let can_run = replica < self.size() || self.local.is_installed(member);
            if can_run && !self.supervisor.has(replica) {
                let next = self.next.as_ref().filter(|next| next.is_active(replica));
                self.supervisor
                    .start(replica, next.unwrap_or(&self.serving))?;
            }
        }
        Ok(())
    }

    /// Approves `next` at every current member, or withdraws their approvals.
    fn distribute(&self, next: Option<&Configuration>) -> Result<(), CliError> {
        for member in self.member_files() {
            match next {
                Some(next) => member.approve(next)?,
                None => member.withdraw()?,
            }
        }
        Ok(())
    }

    /// The files of the current members that still have their keys.
    fn member_files(&self) -> Vec<Configurations> {
        let members = self.current.membership().members().iter();
        let installed = members.filter(|member| self.local.is_installed(member));
        let keys = installed.map(|member| self.serving.run.replica(member.id.0.into()).keys());
        keys.map(|keys| Configurations::new(&keys)).collect()
    }

    fn size(&self) -> usize {
        self.current.membership().n()
    }

    async fn statuses<T: serde::de::DeserializeOwned + Send + 'static>(&self) -> Vec<Option<T>> {
        readiness::statuses(&self.client, self.serving.plan.port, self.size()).await
    }

    async fn report(&mut self, line: String) {
        if self.reported != line && self.reported_at.elapsed() >= PROGRESS_PERIOD {
            self.console.announce(&line).await;
            (self.reported, self.reported_at) = (line, Instant::now());
        }
    }

    fn update_record(&self, change: impl FnOnce(&mut ServiceRecord)) -> Result<(), CliError> {
        let mut record = ServiceRecord::read(self.local.path())?;
        change(&mut record);
        record.write(self.local.path())
    }
}
