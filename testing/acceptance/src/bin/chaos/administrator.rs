//! The administrator of an impolite app, who knows nothing but what `byz status` advises.
//!
//! No advice excuses a lost write, unless no correct replica had it any more.
//!
//! While a replica is not ready, the test does what `byz status` advises: the first command in its
//! `next:` line, or else the `--replay report` that earlier releases name in the details. It adds
//! `--yes`, and `--accept-loss` if `byz recover` asks for that. If all four replays differ, it
//! sometimes stops the service before that command. Without advice it waits, and once in a run
//! moves the clocks past the time between two repairs. Except for the client of the pages that
//! differ, it sends no requests meanwhile, because they would lead to a restart point that hides a
//! missing repair. A seed with that client therefore also runs without it.
//!
//! The seed fails if the service has not recovered within `--patience` of the last of at most four
//! commands, or if a write is missing that a certified response has listed. With `--keep`, the file
//! `commands` holds the output of every command.

use std::fs::File;
use std::io::Write as _;
use std::rc::Rc;
use std::time::{Duration, Instant};

use byzantine_harness::programs::{Ran, program};
use serde_json::Value;

use crate::Checked;
use crate::advice::Advice;
use crate::exercised::Event;
use crate::losses::LOST;
use crate::maintenance::MAX_RESTARTS;
use crate::schedule::REPLICAS;
use crate::script::Id;
use crate::world::{World, harness, within};

/// In one recovery. A command may fail, if the next advice then works.
const MAX_COMMANDS: u8 = 4;

/// Between two looks at `byz status`. Advice is followed if both give it.
const LOOK: Duration = Duration::from_secs(2);

/// After so long without advice, the clocks skip the time between two automatic repairs.
const IDLE: Duration = Duration::from_secs(12);
const BETWEEN_REPAIRS_SECONDS: i64 = 125;

const ACCEPT_LOSS: &str = "--accept-loss";
pub(crate) const ACCEPT_RANDOMNESS: &str = "--accept-repeated-randomness";

/// How `byz recover` begins its advice if the others cannot fetch the chosen files.
const RECONNECT: &str = "next: restore the connection";

/// What has happened in one recovery.
#[derive(Default)]
struct Attempts {
    commands: u8,
    restarts: u8,
    has_seen_difference: bool,
}

pub(crate) fn differs(status: &Value) -> bool {
    status["app"]["replayMismatch"] == true
}

impl World {
    /// Whether the service recovers, with `patience` after each command. The error is a wrong
    /// response, such as one that lacks an acknowledged write.
    pub(crate) async fn recovers_by_advice(&mut self, patience: Duration) -> Checked<bool> {
        let (mut since, mut attempts, mut last) = (Instant::now(), Attempts::default(), None);
        let clients = Rc::clone(&self.clients);
        while since.elapsed() < patience {
            let takes_requests = self.takes_requests(&mut attempts);
            if clients.beside_differing(takes_requests).await && self.serves().await? {
                if attempts.has_seen_difference && attempts.commands + attempts.restarts == 0 {
                    self.exercised.note(Event::Repair);
                }
                if attempts.commands > 0 {
                    self.exercised.note(Event::Administrator);
                }
                self.count_losses();
                return Ok(true);
            }
            let advice = Advice::of(&self.byz_status().await?);
            let earlier = std::mem::replace(&mut last, advice.clone());
            if let Some(advice) = advice.filter(|_| attempts.commands < MAX_COMMANDS) {
                if earlier.as_ref() == Some(&advice) {
                    attempts.commands += 1;
                    clients.beside_differing(self.follow(advice)).await?;
                    (since, last) = (Instant::now(), None);
                }
            } else if attempts.restarts < MAX_RESTARTS && self.has_given_up() {
                attempts.restarts += 1;
                self.restart(&[]).await?;
            } else if since.elapsed() > IDLE {
                self.skip_time_between_repairs();
            }
        }
        self.clients.check()?;
        println!("{}", self.byz_status().await?);
        Ok(false)
    }

    /// At most once in a run: the times of files do not move, and the file of `byz snapshot` would
    /// seem to have expired.
    pub(crate) fn skip_time_between_repairs(&mut self) {
        if !std::mem::replace(&mut self.has_skipped_time, true) {
            self.machine.advance(BETWEEN_REPAIRS_SECONDS);
        }
    }

    /// Requests lead to a restart point, which would hide that an idle service stays broken. So
    /// they are sent only if all replicas are ready, or one needs them to vote again. Only a
    /// persistent client of pages that differ does not wait.
    async fn takes_requests(&self, attempts: &mut Attempts) -> bool {
        let abstains = |status: &Value| status["reasons"].to_string().contains("abstains");
        within(LOOK, async || {
            let statuses = self.statuses(&self.present()).await;
            if statuses.iter().any(differs) {
                attempts.has_seen_difference = true;
                // This takes a while to change, and asking costs processor time.
                tokio::time::sleep(LOOK / 4).await;
                return false;
            }
            statuses
                .iter()
                .all(|it| it["ready"] == true || abstains(it))
        })
        .await
    }

    async fn follow(&mut self, advice: Advice) -> Checked {
        match advice {
            Advice::Snapshot(words) => {
                if self.advised(&words, &[]).await?.code == Some(0) {
                    self.exercised.note(Event::Snapshot);
                }
            }
            Advice::FromFiles(words) => self.continue_from_files(&words).await?,
            Advice::Void(words) => {
                self.accept_loss();
                self.advised(&words, &["--yes"]).await?;
            }
            Advice::Report => {
                self.accept_loss();
                println!("as advised: byz run --replay report");
                self.accepts_differences = true;
                self.keep_options(&["--replay", "report"]);
                self.restart(&[]).await?;
            }
        }
        Ok(())
    }

    /// Only `byz status` names the remedy for a write that no replay of a `Directory` app survives.
    pub(crate) async fn pass_fatal_write(&mut self, write: Id) -> Checked {
        match Advice::of(&self.byz_status().await?) {
            Some(Advice::FromFiles(words)) => self.continue_from_files(&words).await,
            Some(Advice::Void(words)) => {
                self.give_up(write);
                self.advised(&words, &["--yes"]).await.map(drop)
            }
            _ => Ok(()),
        }
    }

    /// If no replica serves, a third of the administrators stop the service first.
    async fn continue_from_files(&mut self, words: &[String]) -> Checked {
        let stops_first = self.random.u8(..3) == 0
            && self.present() == REPLICAS
            && self.statuses(&REPLICAS).await.iter().all(differs);
        if stops_first {
            self.stop().await?;
        }
        let mut ran = self.confirm_recovery(words).await?;
        if ran.errors.contains(RECONNECT) {
            let silent = self.muted();
            let silent = silent.ok_or("a connection is blamed, and none is cut")?;
            let words = Advice::otherwise(&ran.errors);
            let words = words.ok_or("byz recover offers no way without the mute replica")?;
            // If it alone has a write, half of the administrators who are told so give that up.
            if self.needs_muted() {
                if !(ran.errors.contains(LOST) && self.random.bool()) {
                    return self.reconnect(silent).await;
                }
                self.leave_out_muted();
            }
            ran = self.confirm_recovery(&words).await?;
        }
        if ran.code == Some(0) {
            self.exercised.note(Event::FromFiles);
        }
        if stops_first {
            self.spawn(&[]).await;
        }
        Ok(())
    }

    /// `byz status` then advises the command again.
    async fn reconnect(&mut self, silent: u8) -> Checked {
        println!("as advised: replica {silent} is heard again");
        self.end_silence();
        self.restart(&[]).await
    }

    /// Runs a `byz recover`, and again with `--accept-loss` if it asks for that.
    pub(crate) async fn confirm_recovery(&mut self, words: &[String]) -> Checked<Ran> {
        let ran = self.advised(words, &["--yes"]).await?;
        let asks = |text: &String| text.contains(ACCEPT_LOSS);
        if ran.code == Some(0) || !(asks(&ran.output) || asks(&ran.errors)) {
            return Ok(ran);
        }
        self.accept_loss();
        let mut ran = self.advised(words, &["--yes", ACCEPT_LOSS]).await?;
        if ran.errors.contains(ACCEPT_RANDOMNESS) {
            ran = self
                .advised(words, &[ACCEPT_LOSS, ACCEPT_RANDOMNESS])
                .await?;
        }
        if ran.code == Some(0) {
            self.note_accepted(&ran.output);
        }
        Ok(ran)
    }

    /// Runs a command as it was advised, and says so in the run's output.
    async fn advised(&self, words: &[String], more: &[&str]) -> Checked<Ran> {
        let words = words.iter().map(String::as_str);
        let arguments: Vec<_> = words.chain(more.iter().copied()).collect();
        let ran = self.byz(&arguments).await?;
        let data = self.service.data().display().to_string();
        let command = arguments.join(" ").replace(&data, "DATA");
        if ran.code == Some(0) {
            println!("as advised: byz {command}");
        } else {
            let error = ran.errors.trim().replace('\n', " ");
            println!("as advised: byz {command}, which failed: {error:.300}");
        }
        Ok(ran)
    }

    async fn byz_status(&self) -> Checked<String> {
        let data = self.service.data().display().to_string();
        Ok(self.byz(&["status", "--data", &data]).await?.output)
    }

    /// Adds all that it prints to the file `commands`, beside the service's data.
    pub(crate) fn byz(&self, arguments: &[&str]) -> impl Future<Output = Checked<Ran>> + use<> {
        let line = format!("byz {}", arguments.join(" "));
        let mut command = tokio::process::Command::new(program("byz"));
        command.args(arguments).env("NO_COLOR", "1");
        let (patience, path) = (
            self.patience,
            self.service.data().with_file_name("commands"),
        );
        async move {
            let output = tokio::time::timeout(patience, command.kill_on_drop(true).output()).await;
            let output = harness(output.map_err(|_| format!("{line} does not end"))?)?;
            let ran = Ran {
                code: output.status.code(),
                output: String::from_utf8_lossy(&output.stdout).into_owned(),
                errors: String::from_utf8_lossy(&output.stderr).into_owned(),
            };
            let mut file = harness(File::options().create(true).append(true).open(path))?;
            harness(writeln!(file, "$ {line}\n{}{}", ran.output, ran.errors))?;
            Ok(ran)
        }
    }
}
