//! What decides each step of a switch. `docs/protocol.md` has the numbered rules.
//!
//! | Step | Is taken when |
//! |---|---|
//! | Begin | The [`Terms`] allow the handover, the disks have room for it, and a quorum would still serve without one backup |
//! | Try the new version on that backup | Its old version has seen the proposal, and taken a snapshot if one is needed |
//! | Approve the pause | The trial has passed |
//! | Start the new version everywhere | The members have paused, and a quorum has the same snapshot if one is needed |
//! | Refuse, before the pause | The trial's replica fails, a stage takes too long, or the caller objects |
//! | Abort the pause | No quorum can hand over the same snapshot any more |
//! | End the pause | The members have voted for one of the versions |

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_config::Operation;
use byzantine_proof::{Change, Configuration, Handover, Switch};
use byzantine_status::{AppVersionStatus, VersionPhase};

use crate::attempt::{Attempt, Hold, Stage};
use crate::replica::Replica;
use crate::terms::Terms;

/// A sidecar ends its own trial after half of the longest pause, and gives a better reason than a
/// timeout. It gets at least this much longer to do so.
const TRIAL_MARGIN: Duration = Duration::from_secs(30);

const MEGABYTE: u64 = 1_000_000;

const UNEQUAL_STATE: &str = "the old version's state differs between replicas";

const UNEQUAL_RESULT: &str = "the replicas' files differ after the command";

/// One observation of a service, from which the next step of a switch follows.
#[derive(Clone, Copy, Debug)]
pub struct Planner<'a> {
    terms: Terms,
    current: &'a Configuration,
    replicas: &'a [Replica],
    now: Duration,
}

impl<'a> Planner<'a> {
    /// `replicas` are the members of `current`, in order. `now` may count from any fixed moment.
    pub const fn new(
        terms: Terms,
        current: &'a Configuration,
        replicas: &'a [Replica],
        now: Duration,
    ) -> Self {
        Self {
            terms,
            current,
            replicas,
            now,
        }
    }

    /// Begins an attempt to switch to the version with this label.
    ///
    /// # Errors
    /// Why none can begin now.
    pub fn begin(&self, version: &str) -> Result<Attempt, Hold> {
        self.terms.handover()?;
        self.check_room()?;
        let (stage, trial) = match self.current.membership().n() {
            // The code stays the same, and a replica that is down must not delay an erasure.
            _ if Operation::of_label(version) == Some(Operation::Purge) => {
                self.check_purge()?;
                (Stage::Pausing, u32::MAX)
            }
            1 if self.terms.is_dry_run => (Stage::Preparing, 0),
            // A single provider has no replica to spare. The pause is its trial, and can be undone.
            1 => (Stage::Pausing, 1),
            // Orchestrators that each tried the version could take more than f replicas out.
            _ if self.is_shared() => (Stage::Pausing, u32::MAX),
            _ => (Stage::Preparing, self.spare_replica()?),
        };
        Ok(Attempt {
            stage,
            since: self.now,
            version: version.to_owned(),
            from: self.current.app().to_owned(),
            configuration: self.current.number(),
            trial,
            detail: String::new(),
        })
    }

    /// Continues an attempt whose pause was approved, for a caller that kept only its label and
    /// which replicas it has started with the new version.
    pub fn resume(&self, version: &str, started: &[u32]) -> Attempt {
        let is_paused = self.current.switch().is_some();
        Attempt {
            // More than the trial's replica: the handover was complete.
            stage: if is_paused && started.len() > 1 {
                Stage::Loading
            } else {
                Stage::Pausing
            },
            since: self.now,
            version: version.to_owned(),
            from: self.current.app().to_owned(),
            configuration: self.current.number().saturating_sub(is_paused.into()),
            trial: match started {
                [only] if self.replicas.len() > 1 => *only,
                _ => u32::MAX,
            },
            detail: String::new(),
        }
    }

    /// The attempt after its next step, which may be none. `objection` is the caller's own reason
    /// to end it. That counts only until the pause is ordered, because the members decide from then on.
    pub fn advance(&self, mut attempt: Attempt, objection: Option<&str>) -> Attempt {
        if !attempt.stage.is_active() {
            return attempt;
        }
        let has_paused = self.current.number() > attempt.configuration;
        // The timeouts that follow are only its effect.
        let is_explained = attempt.stage == Stage::Pausing
            && [UNEQUAL_STATE, UNEQUAL_RESULT]
                .iter()
                .any(|it| attempt.detail.starts_with(it));
        if has_paused
            && !is_explained
            && let Some(failure) = self.failure_in_pause(&attempt)
        {
            attempt.detail = failure;
        }
        let next = match self.current.switch() {
            _ if self.current.app() == attempt.version => Ok(Stage::Switched),
            Some(switch) if switch.version == attempt.version => {
                Ok(self.in_pause(&attempt, switch))
            }
            _ if self.current.number() == attempt.configuration => match objection {
                Some(objection) => Err(objection.to_owned()),
                None => self.before_pause(&attempt),
            },
            _ if !attempt.detail.is_empty() => Err(attempt.detail.clone()),
            _ if matches!(attempt.stage, Stage::Preparing | Stage::Testing) => {
                Err("the service was reconfigured during the trial".to_owned())
            }
            _ => Err(self.unreported_cause()),
        };
        let stage = next.unwrap_or_else(|detail| {
            attempt.detail = detail;
            Stage::Refused
        });
        if stage == Stage::Switched {
            attempt.detail.clear();
        }
        if stage != attempt.stage {
            (attempt.stage, attempt.since) = (stage, self.now);
        }
        attempt
    }

    /// Whether the pause was aborted for a cause that only a silent replica can still tell.
    /// [`Self::advance`] would end the attempt without it, so the caller should ask again for a while.
    pub fn awaits_cause(&self, attempt: &Attempt) -> bool {
        // The pause and its end are a configuration each.
        let was_aborted = self.current.number() > attempt.configuration.saturating_add(1)
            && self.current.app() != attempt.version;
        let is_silent = |it: &Replica| it.app.is_none() && !it.is_remote && !it.has_crashed;
        was_aborted
            && attempt.detail.is_empty()
            && self.failure_in_pause(attempt).is_none()
            && self.members().any(|(_, it)| is_silent(it))
    }

    /// The end of a pause that can only time out. The caller approves it, so that requests wait
    /// no longer than they must.
    pub fn abort(&self, attempt: &Attempt) -> Option<Configuration> {
        let is_paused = self
            .current
            .switch()
            .is_some_and(|it| it.version == attempt.version);
        let is_due = is_paused && attempt.stage == Stage::Pausing && self.is_hopeless(attempt);
        is_due.then(|| self.current.successor(Change::Abort).ok())?
    }

    /// Rule 46: replicas that share a disk need room together. One faulty replica holds nothing back.
    fn check_room(&self) -> Result<(), Hold> {
        let rooms = || {
            let members = self.members().filter(|_| self.terms.has_files);
            members.filter_map(|(number, replica)| Some((number, replica.disk, replica.room?)))
        };
        let mut short = rooms().filter_map(|(replica, disk, room)| {
            let sharers =
                rooms().filter(|other| other.0 == replica || (disk.is_some() && other.1 == disk));
            let needed = sharers.fold(0, |sum: u64, other| {
                sum.saturating_add(other.2.needed_bytes)
            });
            (needed > room.spare_bytes).then_some(Hold::NoRoom {
                replica,
                needed: needed.div_ceil(MEGABYTE),
                spare: room.spare_bytes / MEGABYTE,
            })
        });
        let first = short.next();
        let is_widespread = short.count() >= self.current.membership().f();
        first.filter(|_| is_widespread).map_or(Ok(()), Err)
    }

    fn check_purge(&self) -> Result<(), Hold> {
        if let Some((replica, _)) = self.members().find(|(_, it)| it.purge_obstacle.is_some()) {
            return Err(Hold::PurgeObstacle { replica });
        }
        let (ready, needed) = (
            self.members().filter(|it| it.1.serves).count(),
            self.quorum(),
        );
        (ready >= needed)
            .then_some(())
            .ok_or(Hold::NoQuorum { ready, needed })
    }

    /// Rule 45: a backup without which a quorum still serves.
    fn spare_replica(&self) -> Result<u32, Hold> {
        let serving = || self.members().filter(|(_, it)| it.serves);
        let (ready, needed) = (serving().count(), self.quorum() + 1);
        let backups = serving().filter(|(_, it)| !it.is_primary);
        let best = backups.max_by_key(|(number, it)| (!it.is_overridden, *number));
        let best = best.filter(|_| ready >= needed).map(|(number, _)| number);
        best.ok_or(Hold::NoSpareReplica { ready, needed })
    }

    /// The next stage while the old version still serves, or why the attempt ends.
    fn before_pause(&self, attempt: &Attempt) -> Result<Stage, String> {
        let pause = self.terms.pause(self.current, &attempt.version)?;
        let absent = Replica::default();
        let trial = self.members().find(|(number, _)| *number == attempt.trial);
        let trial = trial.map_or(&absent, |(_, it)| it);
        let (report, next, is_done) = match attempt.stage {
            Stage::Preparing => {
                // Until the sidecar has seen this pause, it reports about an earlier one.
                let knows = trial.successor == Some(pause.digest().to_string());
                let report = about(trial, &attempt.from).filter(|_| knows);
                let needs_snapshot = self.terms.handover() == Ok(Handover::Snapshot);
                let is_prepared =
                    report.is_some_and(|it| it.phase == VersionPhase::Prepared || !needs_snapshot);
                (report, Stage::Testing, is_prepared)
            }
            Stage::Testing => {
                let report = about(trial, &attempt.version);
                let has_passed = report.is_some_and(|it| it.phase == VersionPhase::Passed);
                (report, Stage::Pausing, has_passed)
            }
            // The other orchestrators approve when their owners are ready.
            stage if self.is_shared() => return Ok(stage),
            // Only the members can order the pause.
            stage => return self.unless_late(attempt, None).map(|()| stage),
        };
        let failed = report.and_then(failed_because);
        if is_done && failed.is_none() {
            // A single provider that tried the new version would not serve meanwhile.
            let is_last = next == Stage::Pausing || self.current.membership().n() == 1;
            if self.terms.is_dry_run && is_last {
                return Err(Attempt::DRY_RUN_PASSED.to_owned());
            }
            return Ok(next);
        }
        if let Some(failure) = failure(attempt.trial, trial, failed) {
            return Err(failure);
        }
        let detail = report.map(|it| it.detail.as_str());
        let cause = trial.trouble.as_deref().or(detail);
        self.unless_late(attempt, cause).map(|()| attempt.stage)
    }

    fn unless_late(&self, attempt: &Attempt, cause: Option<&str>) -> Result<(), String> {
        let pause = self.terms.max_pause;
        let limit = match attempt.stage {
            Stage::Preparing => pause,
            _ => pause.max(pause / 2 + TRIAL_MARGIN),
        };
        if self.now.saturating_sub(attempt.since) <= limit {
            return Ok(());
        }
        let cause = cause.filter(|it| !it.is_empty());
        let cause = cause.map_or_default(|it| format!(": {it}"));
        let stage = attempt.stage;
        Err(format!(
            "{stage:?} took longer than rollout.maxPause{cause}"
        ))
    }

    /// Rule 46: the old version may stop once a quorum has the same snapshot on disk, if one is
    /// needed, or all the caller's own replicas if they are fewer. It is not started again before the
    /// pause ends.
    fn in_pause(&self, attempt: &Attempt, switch: &Switch) -> Stage {
        let given = self.snapshots(&attempt.from, VersionPhase::Paused, None);
        let remote = self.members().filter(|(_, it)| it.is_remote).count();
        let needed = self.quorum().min(self.current.membership().n() - remote);
        let is_handed_over =
            switch.handover != Handover::Snapshot || given.values().any(|it| it.len() >= needed);
        if is_handed_over || attempt.stage == Stage::Loading {
            Stage::Loading
        } else {
            Stage::Pausing
        }
    }

    /// What the replicas say went wrong during the pause. It is shown, and decides nothing.
    fn failure_in_pause(&self, attempt: &Attempt) -> Option<String> {
        let first = [&attempt.version, &attempt.from]
            .into_iter()
            .find_map(|label| {
                self.members().find_map(|(number, replica)| {
                    let report = about(replica, label)?;
                    let cause = failed_because(report).or(report.abort_cause(&attempt.version));
                    failure(number, replica, cause)
                })
            });
        // The trial's replica may still report the snapshot of its trial.
        let loaded = self.snapshots(&attempt.version, VersionPhase::Passed, Some(attempt.trial));
        let groups = listed(&loaded);
        let differ = format!("the new version's snapshots differ between replicas: {groups}");
        let first = first.or_else(|| self.unequal_state(attempt));
        first.or((loaded.len() > 1).then_some(differ))
    }

    /// Whether so many members have another snapshot than most, or have failed to give their files, that no
    /// quorum is left. The trial's replica hands over nothing.
    fn is_hopeless(&self, attempt: &Attempt) -> bool {
        // Other failures are tried again, since an abort may cost a replay.
        let is_final = Operation::of_label(&attempt.version) == Some(Operation::Exec)
            || (self.terms.has_files && self.current.pauses_at_restart_point());
        let has_failed = |it: &(u32, &Replica)| {
            is_final
                && about(it.1, &attempt.from)
                    .and_then(failed_because)
                    .is_some()
        };
        let given = self.snapshots(&attempt.from, VersionPhase::Paused, None);
        let most = given.values().map(Vec::len).max().unwrap_or_default();
        let others = given.values().map(Vec::len).sum::<usize>() - most;
        let dissent = others + self.members().filter(has_failed).count();
        let hands_over = |it: &(u32, _)| self.is_shared() || it.0 != attempt.trial;
        dissent > 0 && self.members().filter(hands_over).count() < self.quorum() + dissent
    }

    /// Why no quorum can hand over the same snapshot, as if an app that was outvoted still serves.
    fn unequal_state(&self, attempt: &Attempt) -> Option<String> {
        let given = self.snapshots(&attempt.from, VersionPhase::Paused, None);
        let (what, next) = match Operation::of_label(&attempt.version) {
            Some(Operation::Exec) => (
                UNEQUAL_RESULT,
                "The command must depend on nothing but the files and its input. If `byz snapshot` \
                 fails too, they differed before",
            ),
            _ => (
                UNEQUAL_STATE,
                "A quorum must hand over the same; `byz status` says how to repair the replicas. \
                 For a Directory app, `byz recover --from-files` continues from the files of one",
            ),
        };
        (given.len() > 1 && self.is_hopeless(attempt))
            .then(|| format!("{what}: {}. {next}", listed(&given)))
    }

    /// Why a pause was aborted if no sidecar has said so. One that has crashed says nothing.
    fn unreported_cause(&self) -> String {
        self.members()
            .find_map(|(number, it)| failure(number, it, None))
            .unwrap_or_else(|| "no quorum had loaded the new version when the pause ended".into())
    }

    /// The replicas that report each snapshot of a version in a phase.
    fn snapshots(
        &self,
        label: &str,
        phase: VersionPhase,
        except: Option<u32>,
    ) -> BTreeMap<&'a str, Vec<u32>> {
        let mut groups: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        for (number, replica) in self.members().filter(|(it, _)| Some(*it) != except) {
            let report = about(replica, label).filter(|it| it.phase == phase);
            if let Some(snapshot) = report.and_then(|it| it.snapshot.as_deref()) {
                groups.entry(snapshot).or_default().push(number);
            }
        }
        groups
    }

    fn members(&self) -> impl Iterator<Item = (u32, &'a Replica)> + use<'a> {
        (0..).zip(self.replicas).take(self.current.membership().n())
    }

    /// Whether other orchestrators run some of the members.
    fn is_shared(&self) -> bool {
        self.members().any(|(_, it)| it.is_remote)
    }

    fn quorum(&self) -> usize {
        self.current.membership().order_quorum()
    }
}

/// What a replica reports, if it runs the version with this label.
fn about<'a>(replica: &'a Replica, label: &str) -> Option<&'a AppVersionStatus> {
    replica.app.as_ref().filter(|it| it.label == label)
}

fn listed(snapshots: &BTreeMap<&str, Vec<u32>>) -> String {
    let groups = snapshots
        .iter()
        .map(|(it, on)| format!("{it:.16} on {on:?}"));
    groups.collect::<Vec<_>>().join(", ")
}

fn failed_because(report: &AppVersionStatus) -> Option<&str> {
    (report.phase == VersionPhase::Failed).then_some(report.detail.as_str())
}

/// How a version has failed on a replica, by the `cause` that its sidecar reports or by crashing.
fn failure(number: u32, replica: &Replica, cause: Option<&str>) -> Option<String> {
    let what = match (cause, &replica.trouble) {
        (Some(cause), Some(trouble)) => format!("{cause}\n  {trouble}"),
        (Some(cause), None) => cause.to_owned(),
        (None, trouble) => trouble.clone().filter(|_| replica.has_crashed)?,
    };
    Some(format!("on replica {number}: {what}"))
}
