//! Stage 4, report: computes a service's status and Events from the plan's decisions.
//!
//! The conditions are in `conditions`, in files named after them. The other modules explain one
//! topic each, for several conditions or for other fields of the status.
//!
//! A message gives a cause and a next step. It contains nothing that changes from second to second,
//! so the status is written only when something has happened.

mod adoption;
mod app_failures;
pub(crate) mod conditions;
mod convictions;
mod deadlines;
pub(crate) mod events;
mod exec_and_purge;
pub(crate) mod invalid_spec;
mod losses;
mod members;
mod name_conflicts;
pub(crate) mod phase;
mod reconfiguration;
pub(crate) mod refused_writes;
mod remote;
mod replay;
mod stop_and_resume;
mod switch;
mod upgrade;
mod verdict;
mod wording;

use byzantine_resource::{StateType, TICKET_CONDITION};

use crate::crd::Status;
use crate::crd::status::{AppVersionStatus, Member, MemberState};
use crate::crd::switch::Stage;
use crate::observe::facts::count;
use crate::observe::observed::Observed;
use crate::render::AppVersion;
use crate::situation::{Claims, Course, Situation, Succession, Switching};

use conditions::reconciling::Convergence;
use conditions::{
    BEHAVIOR_CURRENT, Conditions, GATEWAY_CHOSEN, RELAY_READY, REPLAYS_ISOLATED, RESTARTABLE,
    behavior_current, degraded, directories_agree, faults_independent, gateway_chosen, keys_pinned,
    members_agree, quorum_available, relay_ready, replies_agree, restartable, ticket,
};
use verdict::Verdict;

pub(crate) use crate::crd::reason::{IsolationReason, OutboundReason, PruningReason, Reason};
pub(crate) use adoption::{Activity, in_transit};
pub(crate) use conditions::current::{add_earlier_forms, add_old_sidecars, had_old_sidecars};
pub(crate) use conditions::ledger_bounded::add_pruning;
pub(crate) use conditions::reconciling::is_first_start;
pub(crate) use conditions::self_contained::add_outbound;
pub use events::notes;
pub(crate) use events::shortened;
pub(crate) use invalid_spec::refused;
pub(crate) use phase::is_unsettled;
pub(crate) use refused_writes::after;
pub(crate) use stop_and_resume::{cannot_resume, refused_secret, resuming, stopped};

/// Everything that the conditions are made from.
struct Inputs<'a> {
    situation: &'a Situation<'a>,
    claims: &'a Claims,
    course: &'a Course,
    conflicts: &'a [String],
    members: Vec<Member>,
    succession: Succession,
    switching: Switching,
}

impl Inputs<'_> {
    fn count(&self, is: impl Fn(MemberState) -> bool) -> u32 {
        count(self.members.iter().filter(|member| is(member.state)))
    }

    /// The number of replicas in the state `Active`.
    fn active(&self) -> u32 {
        self.count(|state| state == MemberState::Active)
    }

    /// The active replicas that have no ready reader.
    fn impaired(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|it| {
            it.state == MemberState::Active
                && app_failures::has_no_reader(self.situation.observed, it.ordinal)
        })
    }

    /// The number of members that are not active, or have no ready reader.
    fn unwell(&self) -> u32 {
        let serving = self.active() - count(self.impaired());
        self.situation.sizes.replicas.saturating_sub(serving)
    }

    /// How many more replicas may fail.
    fn faults_left(&self) -> u32 {
        self.situation.sizes.faults.saturating_sub(self.unwell())
    }

    fn quorum(&self) -> u32 {
        self.situation.sizes.quorum()
    }

    /// Whether this operator runs the replica.
    fn is_local(&self, ordinal: u32) -> bool {
        self.situation.revisions.assigned(ordinal).is_some()
    }

    fn is_member(&self) -> bool {
        self.situation.pinned.membership.is_some()
    }
}

/// The status of a service.
pub(crate) fn status(
    situation: &Situation<'_>,
    claims: &Claims,
    course: &Course,
    succession: Succession,
    switching: Switching,
    conflicts: &[String],
) -> Status {
    let inputs = Inputs {
        situation,
        claims,
        course,
        conflicts,
        members: members::members(situation, claims),
        succession,
        switching,
    };
    let old = situation.observed.status();
    let mut status = figures(&inputs, &old);
    let mut conditions = Conditions::new(situation.observed, &old);
    let convergence = Convergence::of(&inputs);
    conditions.set("Ready", &convergence.ready);
    conditions.set("QuorumAvailable", &quorum_available::quorum(&inputs));
    conditions.set("Progressing", &convergence.progressing);
    conditions.set("Degraded", &degraded::degraded(&inputs));
    conditions.set("KeysPinned", &keys_pinned::pinned(&inputs));
    conditions.set("RepliesAgree", &replies_agree::replies_agree(&inputs));
    let change = &situation.desired.settings;
    if [change.old.state.kind, change.new.state.kind].contains(&StateType::Directory) {
        conditions.set("DirectoriesAgree", &directories_agree::agree(&inputs));
        if let Some(verdict) = ticket::ticket(&inputs) {
            conditions.set(TICKET_CONDITION, &verdict);
        }
    }
    if let Some(verdict) = restartable::restartable(situation) {
        conditions.set(RESTARTABLE, &verdict);
    }
    let spec = &situation.observed.service.spec;
    if let Some(warning) = spec.unordered_paths_warning() {
        let verdict = Verdict::no(IsolationReason::UnorderedPaths, warning);
        conditions.set(REPLAYS_ISOLATED, &verdict);
    }
    if let Some(verdict) = gateway_chosen::chosen(situation) {
        conditions.set(GATEWAY_CHOSEN, &verdict);
    }
    if let Some(verdict) = relay_ready::ready(situation) {
        conditions.set(RELAY_READY, &verdict);
    }
    if let Some(verdict) = behavior_current::current(&inputs) {
        conditions.set(BEHAVIOR_CURRENT, &verdict);
    }
    if let Some(verdict) = members_agree::agree(&inputs) {
        conditions.set("MembersAgree", &verdict);
    }
    conditions.set(
        "FaultsIndependent",
        &faults_independent::independent(&inputs),
    );
    convergence.write(&mut conditions);
    status.conditions = conditions.done();
    status.phase = Some(phase::phase(&inputs, &status));
    status.members = inputs.members;
    status
}

fn figures(inputs: &Inputs<'_>, old: &Status) -> Status {
    let (situation, observed) = (inputs.situation, inputs.situation.observed);
    let (sizes, view) = (situation.sizes, observed.facts().view());
    Status {
        observed_generation: observed.service.metadata.generation,
        change: switch::summary(inputs).unwrap_or_else(|| reconfiguration::summary(inputs)),
        replicas: sizes.replicas,
        ready_replicas: situation.ready(),
        fault_tolerance: sizes.faults,
        faults_left: inputs.faults_left(),
        quorum: sizes.quorum(),
        reply_quorum: sizes.reply_quorum,
        view: view.map(|(view, _)| view).or(old.view),
        primary: view.map(|(_, primary)| primary),
        membership: situation.pinned.membership.clone(),
        key_generation: Some(situation.key_generation()),
        configuration: reconfiguration::configuration(inputs, switch::successor(inputs)),
        behavior: situation.behavior(),
        gateway: Some(situation.gateway()),
        app: app_version(inputs, old),
        sidecar_image: sidecar_image(observed),
        upgrade: Some(situation.upgrade(inputs.course)),
        local_members: remote::local_members(situation),
        replacing: inputs.course.replacing.clone(),
        ..Status::default()
    }
}

fn sidecar_image(observed: &Observed) -> String {
    let own = observed.service.spec.sidecar.image.clone();
    own.unwrap_or_else(|| observed.settings.sidecar_image.clone())
}

/// Computes `status.app`. Its revision is the app version that all replicas without an override are
/// assigned, with equal HTTP settings. It stays empty until a replica has been ready, and so tells
/// whether requests may have been executed.
fn app_version(inputs: &Inputs<'_>, old: &Status) -> AppVersionStatus {
    let situation = inputs.situation;
    let spec = &situation.observed.service.spec;
    let plain = |ordinal: &u32| AppVersion::is_common(spec, *ordinal);
    let mut assigned = (0..situation.replicas())
        .filter(plain)
        .filter_map(|ordinal| situation.revisions.assigned(ordinal))
        .map(|kept| (&kept.revision.app, &kept.revision.http));
    let first = assigned.next();
    let same = first.filter(|first| assigned.all(|other| other == *first));
    let same = same.map(|(app, _)| app.digest());
    let served = situation.pods.values().any(|pod| pod.ready) || !old.app.revision.is_empty();
    let revision = same.unwrap_or_else(|| old.app.revision.clone());
    let attempt = inputs.switching.attempt.clone();
    let switched = attempt.as_ref().filter(|it| it.stage == Stage::Switched);
    let previous = switched.map(|it| it.from.clone());
    AppVersionStatus {
        revision: if served { revision } else { String::new() },
        desired_revision: AppVersion::shared(spec).digest(),
        switch_sequence: switch::paused_at(inputs).or(old.app.switch_sequence),
        switch: attempt,
        previous_version: previous.or_else(|| old.app.previous_version.clone()),
        direct_connections: situation.direct_connections(),
    }
}
