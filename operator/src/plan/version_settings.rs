//! The state type, the restart rule, the readers' paths and the secret of each app version.
//!
//! A version keeps the settings that it was first rendered with, whatever the spec says later. Its
//! label names its secret, and the other settings are read back from its revisions. Other fields of
//! `spec.app.state`, such as `snapshotPath`, are rolled out before a switch begins, and so apply to
//! both versions.

use std::borrow::Cow;

use byzantine_behavior::Feature;
use byzantine_config::{Seal, SecretName};
use byzantine_proof::Membership;
use byzantine_resource::{
    Application, CONFIRM_CONVERSION_ANNOTATION, DurationText, MAX_REPLICAS, State, StateType,
};
use byzantine_switch::{Settings, Terms};
use kube::ResourceExt as _;
use serde_json::Value;

use super::legacy;
use crate::crd::ByzantineService;
use crate::observe::membership::Pinned;
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::observe::sizes::Sizes;
use crate::render::{Revision, USER, mounted_paths};
use crate::shared::containers::{self, APP};
use crate::situation::{SettingsChange, Situation};

impl SettingsChange {
    /// Compares the spec's settings with those of the serving version, which has this `label`.
    pub(super) fn of(
        observed: &Observed,
        revisions: &Revisions,
        pinned: &Pinned,
        label: &str,
    ) -> Self {
        let service = &observed.service;
        let mut old = settings(&as_version(service, revisions, label));
        old.secret_generation = SecretName::of_label(label).map_or(0, |it| it.generation);
        let new = settings(service);
        let kept = (0..MAX_REPLICAS).flat_map(|ordinal| revisions.history(ordinal));
        let mut kept = kept
            .map(|it| &it.revision)
            .filter(|it| it.label() == label)
            .peekable();
        let library = observed.facts().library(label);
        let was_allowed = library.is_some_and(|it| !it.has(Feature::RefusedDirectCalls))
            || kept.peek().is_none()
            || kept.any(|it| it.app.extras.allows_direct);
        let terms =
            Terms::between(&old, &new, &service.spec).after_direct(was_allowed, &service.spec);
        let is_due =
            new.rotates(&old) && terms.handover().is_ok() && !awaits_removal(observed, pinned);
        let epoch = pinned.current().filter(|_| is_due).map(Membership::epoch);
        Self {
            next_secret: epoch.map(|epoch| SecretName::new(new.secret_generation, epoch)),
            old,
            new,
            terms,
        }
    }
}

/// The resource with the settings that the version with this label keeps.
pub(crate) fn as_version<'a>(
    service: &'a ByzantineService,
    revisions: &Revisions,
    label: &str,
) -> Cow<'a, ByzantineService> {
    let seal = Seal::of_label(label);
    let kept = (0..MAX_REPLICAS).flat_map(|ordinal| revisions.history(ordinal));
    let kept = kept.map(|it| &it.revision).filter(|it| it.label() == label);
    // Skip revisions whose settings contradict the label's seal. A resource that was created again
    // may have rendered such revisions.
    let fits = |it: &Rendered| {
        let seal = seal.as_ref();
        seal.is_none_or(|seal| seal.has_settings_of(&it.settings.seal("")))
    };
    let Some(kept) = kept.filter_map(rendered).find(fits) else {
        return Cow::Borrowed(service);
    };
    let mut service = Cow::Borrowed(service);
    if !kept.settings.keeps_state_as(&settings(&service)) {
        kept.restore_state(service.to_mut());
    }
    kept.restore_fixed(&mut service);
    legacy::keep_spelling(&mut service, &kept.app);
    service
}

/// The settings that a revision was rendered from.
struct Rendered {
    settings: Settings,
    has_launcher: bool,
    app: Application,
    user: Option<u32>,
    confirmed_conversion: Option<String>,
}

impl Rendered {
    fn restore_state(&self, service: &mut ByzantineService) {
        let (state, app) = (&self.app.state, &mut service.spec.0.app);
        if app.reader_paths() != self.settings.reader_paths {
            app.readers = self.app.readers;
            app.read_only_paths.clone_from(&self.app.read_only_paths);
        }
        app.state.restart_every = state.restart_every;
        app.state.restart_at_most = state.restart_at_most;
        let has_other_kind = app.state.kind != state.kind;
        if has_other_kind {
            app.state = State {
                exact_snapshots: app.state.exact_snapshots,
                ..state.clone()
            };
            app.launcher = self.has_launcher;
        }
        if app.readers > 0 {
            app.state.crash_safe = Some(true);
        }
        if let Some(label) = self.confirmed_conversion.clone().filter(|_| has_other_kind) {
            let name = CONFIRM_CONVERSION_ANNOTATION.to_owned();
            service.annotations_mut().insert(name, label);
        }
    }

    /// Restores the version's launcher, state path and user. The API server compares these fields
    /// only with the previous spec, which may have had another state type.
    fn restore_fixed(&self, service: &mut Cow<'_, ByzantineService>) {
        let state = &self.settings.state;
        if state.kind == StateType::Memory && service.spec.app.launcher != self.has_launcher {
            service.to_mut().spec.0.app.launcher = self.has_launcher;
        }
        if state.kind != StateType::Directory {
            return;
        }
        if state.path.is_some() && service.spec.app.state.path != state.path {
            let app = &mut service.to_mut().spec.0.app;
            app.state.path.clone_from(&state.path);
        }
        let user = service.spec.app.security_context.run_as_user;
        let is_other = user.unwrap_or(USER) != self.user.unwrap_or(USER);
        if is_other && !service.spec.template.cluster_assigns_user {
            service.to_mut().spec.0.app.security_context.run_as_user = self.user;
        }
    }
}

fn settings(service: &ByzantineService) -> Settings {
    Settings::of(&service.spec.app)
}

fn rendered(revision: &Revision) -> Option<Rendered> {
    let config: Value = serde_yaml::from_str(&revision.config).ok()?;
    let mut state: State = serde_json::from_value(config["app"]["state"].clone()).ok()?;
    let directory = &config["directory"];
    state.restart_every = directory["restartEvery"].as_u64();
    state.exclude = serde_json::from_value(directory["exclude"].clone()).unwrap_or_default();
    state.restart_at_most = directory["restartAtMost"].as_u64();
    state.crash_safe = directory["crashSafe"].as_bool();
    state.logs = serde_json::from_value(directory["logs"].clone()).unwrap_or_default();
    state.quiet_time = directory["quietTime"].as_str().map(DurationText::new);
    state.stop_grace = directory["stopGrace"].as_str().map(DurationText::new);
    state.replay = serde_json::from_value(config["replay"].clone()).unwrap_or_default();
    let container = containers::named(&revision.template["spec"], APP);
    let mounts = container["volumeMounts"].as_array();
    let mount = mounts.into_iter().flatten().find(|it| it["name"] == "app");
    let path = mount.and_then(|it| it["mountPath"].as_str());
    match state.kind {
        StateType::Directory => state.path = path.map(str::to_owned),
        _ => state.mount_path = path.map(str::to_owned),
    }
    let processes = config["readers"]["processes"].as_array();
    let paths = match processes {
        Some(_) => &config["readers"]["paths"],
        None => &config["app"]["readOnlyPaths"],
    };
    let app = Application {
        state,
        readers: u32::try_from(processes.map_or(0, Vec::len)).ok()?,
        writable_paths: mounted_paths(container),
        read_only_paths: serde_json::from_value(paths.clone()).unwrap_or_default(),
        ..Application::new("")
    };
    let user = container["securityContext"]["runAsUser"].as_u64();
    Some(Rendered {
        settings: Settings::of(&app),
        app,
        has_launcher: config["launcher"].is_string(),
        user: user.and_then(|it| u32::try_from(it).ok()),
        confirmed_conversion: directory["confirmedConversion"].as_str().map(str::to_owned),
    })
}

/// Whether a member is still to be replaced or removed. It must not get to see the next secret.
fn awaits_removal(observed: &Observed, pinned: &Pinned) -> bool {
    let (spec, sizes) = (&observed.service.spec, pinned.sizes(observed));
    let is_abandoned = |it: u32| spec.incarnation_of(it) > pinned.incarnation(it).unwrap_or(1);
    sizes != Sizes::wanted(spec) || (0..sizes.replicas).any(is_abandoned)
}

impl<'a> Situation<'a> {
    /// The resource with the state type and the restart rule of the version that has this label.
    pub(crate) fn as_version(&self, label: &str) -> Cow<'a, ByzantineService> {
        as_version(&self.observed.service, &self.revisions, label)
    }
}
