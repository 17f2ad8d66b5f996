//! Computes the revision that each replica should run, and the parts of the spec that a rollout
//! must hold back.
//!
//! The app version and the HTTP settings determine the responses, so all replicas must change them
//! at one agreed point, by a switch or a reconfiguration.

use byzantine_config::{Operation, SecretName};
use byzantine_proof::{Configuration, INITIAL_VERSION};
use byzantine_resource::{AppRollout, Connections, Http};
use kube::ResourceExt as _;

use super::legacy;
use super::outcalls::{keep_ports, takes_hosts};
use super::version_settings::as_version;
use crate::crd::operation::Request;
use crate::crd::switch::SwitchStatus;
use crate::observe::membership::Pinned;
use crate::observe::observed::Observed;
use crate::observe::revisions::Revisions;
use crate::observe::sizes::Sizes;
use crate::render::{self, AppVersion, Origins, Revision, Subject};
use crate::shared::claim_names::ClaimNames;
use crate::shared::names;
use crate::situation::desired::has_served;
use crate::situation::{Desired, HeldBack, Incarnations, SettingsChange};

impl Desired {
    /// Computes the desired revisions for the spec's number of replicas.
    pub fn new(observed: &Observed, revisions: &Revisions) -> Self {
        let replicas = observed.service.spec.replica_count();
        Self::of(observed, revisions, &Pinned::of(observed), replicas)
    }

    /// Computes the desired revisions for a given number of replicas.
    pub(super) fn of(
        observed: &Observed,
        revisions: &Revisions,
        pinned: &Pinned,
        replicas: u32,
    ) -> Self {
        let subject = observed.subject();
        let history = History {
            subject,
            revisions,
            replicas,
        };
        let record = pinned.record.as_ref();
        let http = history.http(record.and_then(|it| it.http.as_ref()));
        let spec = &observed.service.spec;
        let mut held_back = HeldBack {
            app: false,
            http: render::agreed(&http) != render::agreed(&spec.http.for_existing(&http)),
        };
        let attempt = observed.status().app.switch;
        let listed = listed(observed, pinned, replicas);
        let any = spec.local(replicas).next().unwrap_or_default();
        let settings =
            SettingsChange::of(observed, revisions, pinned, history.serving(pinned, any));
        let incarnations = Incarnations::of(observed, revisions, pinned, replicas);
        // A version that accompanies an operation must not start before it.
        let switches =
            spec.rollout.app == AppRollout::Switch || Request::of(&observed.service).is_some();
        let wanted = spec.local(replicas).map(|ordinal| {
            let serving = history.serving(pinned, ordinal);
            let app = AppVersion::wanted(spec, ordinal);
            let kept = history.app(ordinal, serving);
            let kept = kept.map(|it| legacy::with_copies(it, history.labelled(serving), &app));
            let kept = kept.filter(|it| needs_switch(it, &app, switches));
            held_back.app |= kept.is_some();
            // A replica that takes part in a switch runs the version of the trial, even if the spec
            // has changed since.
            let (version, kept) = match attempt.as_ref().filter(|it| it.includes(ordinal)) {
                Some(it) => (&*it.version, history.app(ordinal, model(it)).cloned()),
                None => (serving, kept),
            };
            let origins = Origins {
                replicas: listed,
                http: &http,
                version,
                start: record.map_or_else(|| render::created(subject), |it| it.start),
                next_secret: settings
                    .next_secret
                    .filter(|it| SecretName::of_label(version) != Some(*it)),
            };
            let revision = history.revision(ordinal, kept.unwrap_or(app), origins, &incarnations);
            (ordinal, (revision.digest(), revision))
        });
        let (revisions, has_other_app) = (wanted.collect(), held_back.app);
        held_back.app |= settings.new.need_switch(&settings.old);
        Self {
            revisions,
            incarnations,
            held_back,
            settings,
            has_other_app,
        }
    }

    /// Leaves each replica with the revision that it has.
    pub(super) fn keep_assigned(&mut self, revisions: &Revisions) {
        for (ordinal, desired) in &mut self.revisions {
            if let Some(kept) = revisions.assigned(*ordinal) {
                *desired = (kept.digest.clone(), kept.revision.clone());
            }
        }
    }
}

/// Whether only a switch leads from one version to the other.
fn needs_switch(old: &AppVersion, new: &AppVersion, switches: bool) -> bool {
    old.extras.switched() != new.extras.switched() || (switches && old != new)
}

/// The label from which an attempt's version takes its app and settings. A purge has no trial, and
/// keeps those of the serving version.
fn model(attempt: &SwitchStatus) -> &str {
    match Operation::of_label(&attempt.version) {
        Some(Operation::Purge) => &attempt.from,
        _ => &attempt.version,
    }
}

/// How many peers a sidecar's configuration file lists: those of epoch 0. With remote members it
/// lists all, because their addresses are not part of the agreed configuration.
fn listed(observed: &Observed, pinned: &Pinned, replicas: u32) -> u32 {
    if observed.service.spec.is_distributed() {
        return replicas;
    }
    let genesis = pinned.genesis.as_ref().map(Sizes::of);
    genesis.unwrap_or_else(|| pinned.sizes(observed)).replicas
}

/// The revision on the replica's current claims, and away from the node that it is to avoid.
fn placed(
    subject: Subject<'_>,
    ordinal: u32,
    app: AppVersion,
    origins: Origins<'_>,
    incarnations: &Incarnations,
) -> Revision {
    let Some(incarnation) = incarnations.get(ordinal) else {
        let first = ClaimNames::new(&subject.name(), ordinal, 1);
        return Revision::of(subject, ordinal, app, origins, &first);
    };
    let revision = Revision::of(subject, ordinal, app, origins, &incarnation.claims);
    let annotations = subject.service.annotations();
    match annotations.get(&names::avoid_node_annotation(ordinal)) {
        // While the replica still runs on its old claims, it may need their node.
        Some(node) if !incarnation.waits && !node.is_empty() => revision.avoiding(node),
        _ => revision,
    }
}

/// Derives the serving settings from the revisions that most replicas have. If an outdated operator
/// has assigned one replica something else, that replica returns to what the others run.
struct History<'a> {
    subject: Subject<'a>,
    revisions: &'a Revisions,
    replicas: u32,
}

impl<'a> History<'a> {
    /// The label of the service's version, or else of the one that this replica was assigned.
    fn serving(&self, pinned: &'a Pinned, ordinal: u32) -> &'a str {
        let assigned = self.revisions.assigned(ordinal);
        let serving = pinned.configuration.as_ref().map(Configuration::app);
        let serving = serving.or(assigned.map(|it| it.revision.label()));
        serving.unwrap_or(INITIAL_VERSION)
    }

    /// Renders a replica's revision for an app version. The version keeps its own state type,
    /// restart rule and connections.
    fn revision(
        &self,
        ordinal: u32,
        mut app: AppVersion,
        origins: Origins<'_>,
        incarnations: &Incarnations,
    ) -> Revision {
        let status = self.subject.service.status.as_ref();
        let attempt = status.and_then(|it| it.app.switch.as_ref());
        let attempt = attempt.filter(|it| it.is_active() && it.version == origins.version);
        let label = attempt.map_or(origins.version, model);
        (app.extras.connections, app.extras.allows_direct) =
            self.switched(label).unwrap_or(app.extras.switched());
        let mut service = as_version(self.subject.service, self.revisions, label);
        keep_ports(&mut service, self.revisions, ordinal, &app);
        let subject = Subject {
            service: &service,
            ..self.subject
        };
        let has = |it: &Revision| self.revisions.named(ordinal, &it.digest()).is_some();
        let mut revision = placed(subject, ordinal, app, origins, incarnations);
        if takes_hosts(self.subject.service, self.revisions) {
            revision.add_upstream_hosts(subject);
        }
        revision.with_optional_parts(subject, has)
    }

    fn assigned(&self, ordinal: u32) -> Option<&'a Revision> {
        let kept = self.revisions.assigned(ordinal)?;
        has_served(self.subject).then_some(&kept.revision)
    }

    /// The settings of configuration 0, with the spec's unordered paths, which are local.
    fn http(&self, recorded: Option<&Http>) -> Http {
        let wanted = &self.subject.service.spec.http;
        let all = (0..self.replicas).filter_map(|ordinal| self.assigned(ordinal));
        let all: Vec<_> = all.map(|it| &it.http).collect();
        Http {
            unordered_paths: wanted.unordered_paths.clone(),
            ..most_common(&all).or(recorded).unwrap_or(wanted).clone()
        }
    }

    /// The app versions of all kept revisions with that label.
    fn labelled(&self, label: &str) -> impl Iterator<Item = &'a AppVersion> {
        let kept = (0..self.replicas).flat_map(|ordinal| self.revisions.history(ordinal));
        let kept = kept.map(|it| &it.revision);
        kept.filter(move |it| it.label() == label).map(|it| &it.app)
    }

    /// The app that a replica has to run under that label, if the label has been used.
    fn app(&self, ordinal: u32, label: &str) -> Option<&'a AppVersion> {
        let spec = &self.subject.service.spec;
        let latest = |ordinal| self.latest(ordinal, label);
        if !AppVersion::is_common(spec, ordinal) {
            return latest(ordinal);
        }
        let plain = (0..self.replicas).filter(|it| AppVersion::is_common(spec, *it));
        most_common(&plain.filter_map(latest).collect::<Vec<_>>())
    }

    /// The settings of that label that only a switch changes, which also hold for a new replica with an override.
    fn switched(&self, label: &str) -> Option<(Connections, bool)> {
        let all = (0..self.replicas).filter_map(|ordinal| self.latest(ordinal, label));
        let all: Vec<_> = all.map(|it| it.extras.switched()).collect();
        most_common(&Vec::from_iter(&all)).copied()
    }

    /// The app that a replica was last given under that label, once the service has served.
    fn latest(&self, ordinal: u32, label: &str) -> Option<&'a AppVersion> {
        let mut history = self.revisions.history(ordinal).iter();
        let kept = history.find(|it| it.revision.label() == label)?;
        has_served(self.subject).then_some(&kept.revision.app)
    }
}

/// The most frequent value. In a tie, the first one wins.
fn most_common<'a, T: PartialEq>(all: &[&'a T]) -> Option<&'a T> {
    let count = |one: &T| all.iter().filter(|other| **other == one).count();
    all.iter().rev().copied().max_by_key(|one| count(one))
}
