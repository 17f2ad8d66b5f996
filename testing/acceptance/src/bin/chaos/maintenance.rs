//! What administrators and time do to a service: waiting for it to recover, aging and changing it.

use std::time::{Duration, Instant};

use byzantine_harness::programs::program;
use byzantine_harness::reconfigure::for_all;
use serde_json::Value;

use crate::Checked;
use crate::clients::BRIEFLY;
use crate::exercised::Event;
use crate::history::Outcome;
use crate::schedule::REPLICAS;
use crate::setup::{Feature, RESTART_EVERY, State};
use crate::world::{World, harness, within};

pub(crate) const QUORUM: usize = 3;

/// Two snapshots, the newer one's verification and a checkpoint interval, with some to spare.
pub(crate) const MAX_AGING_REQUESTS: u32 = 330;

/// A horizon lies on a certificate, of which one is kept in a window. So many requests make sure of
/// one that expires.
const EXPIRING_REQUESTS: u32 = 36;

/// For how many seconds beyond the retention an entry may be remembered, and a little more.
const KEY_GRACES: i64 = 1210;

/// How often `byz run` is started again in one recovery, after it has given up.
pub(crate) const MAX_RESTARTS: u8 = 2;

const PAUSE: Duration = Duration::from_secs(1);

impl World {
    /// Waits until a write succeeds, all replicas are ready, and all apps have the listed state.
    pub(crate) async fn recover(&mut self) -> Checked {
        if self.recovers(self.patience).await? {
            return Ok(());
        }
        Err(format!(
            "no recovery within {:?}\n{}",
            self.patience,
            self.describe().await
        ))
    }

    /// The error is a wrong response, and never a lack of progress.
    pub(crate) async fn recovers(&mut self, patience: Duration) -> Checked<bool> {
        if self.setup.is_impolite() {
            return self.recovers_by_advice(patience).await;
        }
        let (started, mut restarts) = (Instant::now(), 0);
        while started.elapsed() < patience {
            within(PAUSE, async || self.are_ready(&REPLICAS).await).await;
            if self.serves().await? {
                return Ok(true);
            }
            self.void_if_asked().await?;
            if restarts < MAX_RESTARTS && self.has_given_up() {
                restarts += 1;
                self.restart(&[]).await?;
            }
        }
        self.clients.check().map(|()| false)
    }

    /// Whether a write succeeds, all replicas are ready, and all apps have the listed state.
    pub(crate) async fn serves(&self) -> Checked<bool> {
        // A replica that lost its votes needs new requests to become ready.
        let outcome = self.clients.send(self.clients.write(), PAUSE).await;
        self.clients.check()?;
        match outcome {
            Outcome::Listed(list) => {
                let is_stateless = self.setup.state == State::None;
                let present = self.present();
                let equal = || present.iter().all(|it| self.script.shown(*it) == list);
                let equal = within(PAUSE / 2, async || is_stateless || equal()).await;
                if equal && self.are_ready(&present).await {
                    return Ok(true);
                }
                self.clients.traffic(6).await;
            }
            _ => tokio::time::sleep(PAUSE / 2).await,
        }
        Ok(false)
    }

    /// Runs the command that a quorum's statuses name. If it voids another write, the history shows it.
    async fn void_if_asked(&mut self) -> Checked {
        let Some(id) = self.voidable.get() else {
            return Ok(());
        };
        if self.setup.state == State::Directory {
            return self.pass_fatal_write(id).await;
        }
        let statuses = self.statuses(&REPLICAS).await;
        let named = statuses.iter().map(|it| call_to_void(&it.to_string()));
        let named: Vec<String> = named.flatten().collect();
        let has_quorum = |call: &&String| named.iter().filter(|it| it == call).count() >= QUORUM;
        let Some(call) = named.iter().find(has_quorum) else {
            return Ok(());
        };
        self.give_up(id);
        let mut command = tokio::process::Command::new(program("byz"));
        command
            .args(["void", call, "--yes", "--data"])
            .arg(self.service.data());
        let output = tokio::time::timeout(self.patience, command.kill_on_drop(true).output()).await;
        let output = harness(output.map_err(|_| format!("byz void {call} does not end"))?)?;
        let errors = String::from_utf8_lossy(&output.stderr);
        let failed = || format!("byz void {call} failed: {errors}");
        output.status.success().then_some(()).ok_or_else(failed)
    }

    /// Whether a replica gives a reason for being out of order.
    pub(crate) async fn says_why(&self) -> bool {
        let has_any = |list: &Value| list.as_array().is_some_and(|it| !it.is_empty());
        let statuses = self.statuses(&REPLICAS).await;
        statuses
            .iter()
            .any(|it| has_any(&it["reasons"]) || has_any(&it["divergences"]))
    }

    pub(crate) async fn describe(&self) -> String {
        let statuses = REPLICAS.into_iter().zip(self.statuses(&REPLICAS).await);
        let lines = statuses.map(|(replica, status)| {
            let said = match &status {
                Value::Null => "no status".to_owned(),
                _ => format!(
                    "ready {}, {:.400}",
                    status["ready"],
                    status["reasons"].to_string()
                ),
            };
            let writes = self.script.shown(replica).len();
            format!("replica {replica}: {writes} writes, {said}")
        });
        let mut lines: Vec<_> = lines.collect();
        if self.has_given_up() {
            let printed = self.printed();
            let last = printed.lines().rev().take(4).collect::<Vec<_>>();
            lines.extend(
                last.into_iter()
                    .rev()
                    .map(|it| format!("byz run: {it:.300}")),
            );
        }
        lines.join("\n")
    }

    /// Moves all clocks past the time for which the present bodies are kept.
    pub(crate) fn expire_bodies(&mut self) {
        self.machine.advance(self.setup.retention_seconds() + 10);
    }

    /// Sends requests, and lets time pass, until these replicas have pruned all present bodies.
    pub(crate) async fn age(&mut self, replicas: &[u8]) -> Checked {
        let statuses = self.statuses(replicas).await;
        let now = statuses
            .iter()
            .filter_map(|it| it["executedSequence"].as_u64())
            .max();
        // Beyond what the others could still send from memory.
        let is_bounded = self.setup.has(Feature::Bounded);
        let beyond = if is_bounded { EXPIRING_REQUESTS } else { 16 };
        let wanted = now.map(|it| it + u64::from(beyond));
        for sent in 0..MAX_AGING_REQUESTS {
            if sent == 20 {
                self.expire_bodies();
            }
            if sent == EXPIRING_REQUESTS && is_bounded {
                self.machine
                    .advance(self.setup.retention_seconds() + KEY_GRACES);
            }
            let request = if sent % 8 == 0 {
                self.clients.write()
            } else {
                self.clients.read()
            };
            if self.clients.send(request, self.patience.max(BRIEFLY)).await == Outcome::Unknown {
                return Err(format!(
                    "request {} failed\n{}",
                    request.id,
                    self.describe().await
                ));
            }
            if sent % 8 == 7 && (sent > EXPIRING_REQUESTS || !is_bounded) {
                let statuses = self.statuses(replicas).await;
                if statuses
                    .iter()
                    .all(|it| it["past"]["firstBodies"].as_u64() > wanted)
                {
                    return self.await_horizon(replicas, now).await;
                }
            }
        }
        Err(format!("nothing was pruned\n{}", self.describe().await))
    }

    /// Makes a restart point due, and sends nothing until no replica has one due any more. That
    /// point may have been forced, so the next one is reached with no call to spare.
    pub(crate) async fn idle(&self) -> Checked {
        let point = |status: &Value| status["directory"]["certifiedOrdinal"].as_u64();
        let due = |status: &Value| point(status).unwrap_or_default() + u64::from(RESTART_EVERY);
        let calls = |status: &Value| status["ordinal"].as_u64();
        self.clients.traffic(RESTART_EVERY).await;
        self.await_point(|it| calls(it).is_some_and(|made| made < due(it)))
            .await?;
        let statuses = self.statuses(&REPLICAS).await;
        let next = statuses.iter().map(due).max().unwrap_or_default();
        for _ in statuses.iter().filter_map(calls).max().unwrap_or_default()..next {
            self.clients.send(self.clients.read(), self.patience).await;
        }
        self.await_point(|it| point(it) >= Some(next)).await?;
        self.exercised.note(Event::IdlePoint);
        Ok(())
    }

    async fn await_point(&self, has_passed: impl Fn(&Value) -> bool) -> Checked {
        let all_have = async || self.statuses(&REPLICAS).await.iter().all(&has_passed);
        if within(self.patience, all_have).await {
            return Ok(());
        }
        let described = self.describe().await;
        Err(format!("a due restart point is not passed\n{described}"))
    }

    /// Waits until the replicas of a bounded service have pruned the entry of this sequence.
    async fn await_horizon(&self, replicas: &[u8], sequence: Option<u64>) -> Checked {
        let has_passed = async || {
            let statuses = self.statuses(replicas).await;
            statuses
                .iter()
                .all(|it| it["ledger"]["horizon"].as_u64() >= sequence)
        };
        if !self.setup.has(Feature::Bounded) {
            return Ok(());
        }
        if !within(self.patience, has_passed).await {
            return Err(format!("no entries were pruned\n{}", self.describe().await));
        }
        if sequence > Some(0) {
            self.exercised.note(Event::HorizonMove);
        }
        Ok(())
    }

    /// For a replica that was rebuilt without a ledger, after all had pruned their first entries.
    pub(crate) async fn look_for_anchor(&self, replica: u8) {
        let has_horizon =
            async || self.status(replica).await["ledger"]["horizon"].as_u64() > Some(0);
        if self.setup.prunes_entries() && within(BRIEFLY, has_horizon).await {
            self.exercised.note(Event::Anchor);
        }
    }

    pub(crate) async fn reconfigure(&mut self, change: &[&str]) -> Checked {
        let arguments = [&["apply"], change].concat();
        let (ran, ()) = tokio::join!(for_all(&self.service, &arguments), self.clients.traffic(9));
        if ran.code != Some(0) {
            return Err(format!("byz reconfigure failed: {}", ran.errors));
        }
        self.recover().await
    }

    pub(crate) async fn switch(&mut self) -> Checked {
        self.stop().await?;
        self.setup.version += 1;
        self.edit_manifest();
        self.spawn(&["--switch"]).await;
        if !within(self.patience, async || {
            self.printed().contains("switched: ")
        })
        .await
        {
            return Err(format!(
                "the switch does not complete\n{}",
                self.describe().await
            ));
        }
        self.recover().await
    }
}

/// The `SEQUENCE.INDEX` of the first `byz void` command in a text.
fn call_to_void(text: &str) -> Option<String> {
    let (_, rest) = text.split_once("byz void ")?;
    let call = rest
        .split(|it: char| !it.is_ascii_digit() && it != '.')
        .next()?;
    Some(call.trim_end_matches('.').to_owned()).filter(|it| it.contains('.'))
}

#[cfg(test)]
mod tests {
    use super::call_to_void;

    #[test]
    fn the_call_to_void_is_read_from_a_sentence() {
        assert_eq!(
            call_to_void("run `byz void 12.0` at").as_deref(),
            Some("12.0")
        );
        assert_eq!(call_to_void("run byz void 7.31.").as_deref(), Some("7.31"));
        assert_eq!(call_to_void("see byz void --help"), None);
    }
}
