//! The service of a run: its state type, its features, and the manifest that follows from them.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use clap::ValueEnum;
use serde_json::{Value, json};

use crate::habits::{self, Habit};
use crate::readers::{EXCLUDED, Readers};

/// Requests after which a restart point of a `Directory` app is due.
pub(crate) const RESTART_EVERY: u32 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "verbatim")]
pub(crate) enum State {
    None,
    Memory,
    Directory,
    Durable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
#[value(rename_all = "verbatim")]
pub(crate) enum Feature {
    /// Bodies are pruned before the first fault.
    Aged,
    /// Entries are pruned whenever bodies are, so a replica that is left behind adopts an anchor.
    Bounded,
    /// The app has a `snapshotPath`.
    Snapshots,
    /// The app sends `Byzantine-State`.
    Digests,
    /// Snapshots of equal states differ between replicas.
    UnequalSnapshots,
    /// The app writes its files only at SIGTERM.
    SavesAtExit,
    Signatures,
    LargeBodies,
    UnorderedReads,
    /// Keys were rotated, or a member was replaced, before the first fault.
    Reconfigured,
    /// The app's second version took over before the first fault.
    Switched,
    /// Restart points wait for idle moments.
    IdlePoints,
    /// The randomness secret was rotated before the first fault.
    Rotated,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Setup {
    pub(crate) state: State,
    features: BTreeSet<Feature>,
    pub(crate) secret_generation: u64,
    /// A polite app has none.
    pub(crate) habits: BTreeSet<Habit>,
    /// Whether the manifest declares that.
    pub(crate) is_crash_safe: bool,
    /// Whether the app keeps its files in a project, beside its code.
    pub(crate) has_project: bool,
    /// Present in a run with `--readers`, also while they are turned off.
    pub(crate) readers: Option<Readers>,
    /// Whether the run has `byz exec` and `byz purge`.
    is_operated: bool,
    /// Of the app's command.
    pub(crate) version: u8,
}

impl Feature {
    /// In how many runs of a hundred it is drawn.
    const fn percent(self) -> u8 {
        match self {
            Self::Aged | Self::Snapshots | Self::SavesAtExit | Self::IdlePoints => 50,
            Self::Bounded => 60,
            Self::UnequalSnapshots => 10,
            Self::Reconfigured | Self::Switched | Self::Rotated => 20,
            Self::Digests | Self::Signatures | Self::LargeBodies | Self::UnorderedReads => 30,
        }
    }
}

impl Setup {
    /// Random features and the `needed` ones, as far as they go with the state type.
    pub(crate) fn draw(state: State, needed: &[Feature], random: &mut fastrand::Rng) -> Self {
        let all = Feature::value_variants().iter().copied();
        // From a stream of its own, so that the rest of a schedule does not depend on it.
        let mut own = fastrand::Rng::with_seed(!random.get_seed());
        let (idle, rotated) = (own.u8(..100), own.u8(..100));
        let drawn = all.filter(|it| match it {
            Feature::IdlePoints => idle < it.percent(),
            Feature::Rotated => rotated < it.percent(),
            _ => random.u8(..100) < it.percent(),
        });
        let features = drawn.chain(needed.iter().copied()).collect();
        let mut setup = Self {
            state,
            features,
            secret_generation: 0,
            habits: BTreeSet::new(),
            is_crash_safe: false,
            has_project: false,
            readers: None,
            is_operated: false,
            version: 1,
        };
        // Without a digest, no replica could use another's snapshot.
        if setup.has(Feature::UnequalSnapshots) {
            setup.features.insert(Feature::Digests);
        }
        let features = setup.features.iter().copied();
        setup.features = features.filter(|it| setup.allows(*it)).collect();
        setup
    }

    /// A third of these apps save only at SIGTERM, and a third write through without declaring it,
    /// besides those that must be crash-safe.
    pub(crate) fn draw_impolite(
        must_fail_to_stop: bool,
        must_be_crash_safe: bool,
        random: &mut fastrand::Rng,
    ) -> Self {
        let saving = if must_be_crash_safe {
            2
        } else {
            random.u8(..3)
        };
        let features = [
            (Feature::SavesAtExit, saving == 0),
            (Feature::LargeBodies, random.u8(..5) == 0),
            (Feature::IdlePoints, random.u8(..8) == 0),
        ];
        let features = features.into_iter().filter(|it| it.1);
        Self {
            state: State::Directory,
            features: features.map(|(feature, _)| feature).collect(),
            secret_generation: 0,
            habits: habits::draw(must_fail_to_stop, random),
            is_crash_safe: saving == 2,
            has_project: false,
            readers: None,
            is_operated: false,
            version: 1,
        }
    }

    /// A quarter of these services get their readers only by a switch.
    pub(crate) fn draw_with_readers(random: &mut fastrand::Rng) -> Self {
        let mut setup = Self::draw(State::Directory, &[], random);
        setup.remove(Feature::SavesAtExit);
        setup.is_crash_safe = true;
        setup.readers = Some(match random.u8(..4) {
            0 => Readers::OFF,
            _ => Readers::draw(random),
        });
        setup
    }

    /// Half of the apps that write through declare it.
    pub(crate) fn draw_operated(needed: &[Feature], random: &mut fastrand::Rng) -> Self {
        let mut setup = Self::draw(State::Directory, needed, random);
        // A command needs provided determinism.
        setup.remove(Feature::UnorderedReads);
        setup.is_crash_safe = random.bool() && !setup.has(Feature::SavesAtExit);
        setup.is_operated = true;
        setup
    }

    /// An operation is rightly refused if its stop fails, so only a crash-safe app fails to stop.
    pub(crate) fn draw_impolite_operated(random: &mut fastrand::Rng) -> Self {
        let mut setup = Self::draw_impolite(false, false, random);
        if !setup.is_crash_safe {
            setup.habits.retain(|it| !habits::AT_STOP.contains(it));
        }
        setup.is_operated = true;
        setup
    }

    pub(crate) fn is_impolite(&self) -> bool {
        !self.habits.is_empty()
    }

    pub(crate) fn has_differing_pages(&self) -> bool {
        habits::DIFFERING.iter().any(|it| self.habits.contains(it))
    }

    /// Every stop of a crash-safe app counts as clean.
    pub(crate) fn may_fail_to_stop(&self) -> bool {
        !self.is_crash_safe && habits::AT_STOP.iter().any(|it| self.habits.contains(it))
    }

    fn allows(&self, feature: Feature) -> bool {
        let snapshots =
            matches!(self.state, State::Memory | State::Durable) && self.has(Feature::Snapshots);
        match feature {
            Feature::Snapshots | Feature::Digests | Feature::UnequalSnapshots => snapshots,
            Feature::Aged | Feature::Bounded => {
                snapshots || matches!(self.state, State::None | State::Directory)
            }
            Feature::SavesAtExit | Feature::IdlePoints => self.state == State::Directory,
            // A handover needs a snapshot on which the replicas agree.
            Feature::Switched => !(snapshots && self.has(Feature::UnequalSnapshots)),
            Feature::Rotated => self.allows(Feature::Aged) && self.allows(Feature::Switched),
            _ => true,
        }
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Whether all replicas have a horizon before the first fault.
    pub(crate) fn prunes_entries(&self) -> bool {
        self.has(Feature::Bounded) && self.has(Feature::Aged)
    }

    pub(crate) fn remove(&mut self, feature: Feature) {
        self.features.remove(&feature);
    }

    /// The shortest `keyRetention` allowed, or one that outlasts a purge. Bodies are kept for that long.
    pub(crate) fn retention_seconds(&self) -> i64 {
        if self.has(Feature::Signatures) || self.is_operated {
            600
        } else {
            60
        }
    }

    pub(crate) fn manifest(&self, script: &Path, timeout: &str) -> Value {
        let (command, version) = (self.command(script), self.version);
        let mut manifest = json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {
                "name": "chaos",
                "namespace": "default",
            },
            "spec": {
                "app": {
                    "image": format!("registry.invalid/chaos:{version}"),
                    "command": ["chaos"],
                    "local": {"command": command},
                    "port": 8080,
                    "state": self.state_fields(),
                    "timeout": timeout,
                },
                "consensus": {"checkpointInterval": 8},
                "http": {"keyRetention": format!("{}s", self.retention_seconds())},
                "storage": {"ledger": {"keepBodies": "0s"}},
            },
        });
        if self.has(Feature::IdlePoints) {
            manifest["spec"]["app"]["state"]["restartAtMost"] = json!(2 * RESTART_EVERY);
        }
        let spec = &mut manifest["spec"];
        if self.has(Feature::Bounded) {
            spec["storage"]["ledger"]["history"] = json!("Bounded");
        }
        if self.has(Feature::UnorderedReads) {
            spec["app"]["determinism"] = json!("Own");
        }
        if knows("--shared-path") {
            spec["app"]["local"]["sharedPaths"] = json!([script]);
        }
        let readers = self.readers.unwrap_or(Readers::OFF);
        if readers.count > 0 {
            spec["app"]["readers"] = json!(readers.count);
        }
        let included = self
            .has(Feature::UnorderedReads)
            .then(|| "/read".to_owned());
        let excluded = readers.excludes.then(|| format!("!{EXCLUDED}"));
        let paths: Vec<_> = included.into_iter().chain(excluded).collect();
        if !paths.is_empty() {
            spec["app"]["readOnlyPaths"] = json!(paths);
        }
        if self.secret_generation > 0 {
            spec["app"]["secretGeneration"] = json!(self.secret_generation);
        }
        if self.has(Feature::Signatures) {
            spec["http"]["clientSignatures"] = json!(true);
        }
        if self.has(Feature::Switched) && !self.has(Feature::Snapshots) {
            spec["rollout"] = json!({"replay": true});
        }
        manifest
    }

    fn command(&self, script: &Path) -> Vec<String> {
        let own = std::env::current_exe().expect("a running program has a path");
        let mut command = vec![
            own.display().to_string(),
            "app".to_owned(),
            format!("{:?}", self.state),
            if self.has_project { "." } else { "{data}" }.to_owned(),
            script.display().to_string(),
            self.version.to_string(),
        ];
        command.extend(self.features.iter().map(|it| format!("{it:?}")));
        for habit in &self.habits {
            command.extend(["--habit".to_owned(), format!("{habit:?}")]);
        }
        if self.has_project {
            command.push("--in-project".to_owned());
        }
        // An app with read-only paths and no readers has promised that reads change nothing.
        if self.readers.is_some() && !self.has(Feature::UnorderedReads) {
            command.push("--counts-reads".to_owned());
        }
        command
    }

    fn state_fields(&self) -> Value {
        let mut fields = match self.state {
            State::None | State::Memory => json!({}),
            State::Directory => json!({"path": "/data", "restartEvery": RESTART_EVERY}),
            State::Durable => json!({"mountPath": "/data", "appliedPath": "/applied"}),
        };
        fields["type"] = json!(format!("{:?}", self.state));
        if self.has(Feature::Snapshots) {
            fields["snapshotPath"] = json!("/snapshot");
        }
        if self.state == State::Memory && self.has(Feature::Snapshots) && knows("--exact-snapshots")
        {
            fields["exactSnapshots"] = json!(true);
        }
        if self.has(Feature::IdlePoints) {
            fields["quietTime"] = json!("100ms");
        }
        if self.is_impolite() {
            fields["stopGrace"] = json!("3s");
        }
        if self.is_crash_safe {
            fields["crashSafe"] = json!(true);
        }
        fields
    }
}

/// The programs of an earlier release refuse the field of a later option, and do not need it.
fn knows(option: &str) -> bool {
    let help = byzantine_harness::programs::byz(["run", "--help"]);
    help.output.contains(option)
}

impl fmt::Display for Setup {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?} {:?}", self.state, self.features)?;
        if self.is_impolite() {
            write!(out, " {:?}", self.habits)?;
        }
        if self.is_crash_safe {
            write!(out, " crash-safe")?;
        }
        self.readers.map_or(Ok(()), |it| write!(out, ", {it}"))
    }
}
