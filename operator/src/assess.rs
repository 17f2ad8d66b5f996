//! From the situation to the status: what is, why, and what to do.
//!
//! Messages name causes and next steps, and hold nothing that changes from second to second, so
//! that a status is written only when something happened.

mod adoption;
mod conditions;
mod conflicts;
mod convergence;
mod convictions;
mod deadlines;
mod degraded;
mod directories;
mod execution;
mod independence;
mod interruption;
mod keys;
mod last_copies;
mod losses;
mod members;
mod notes;
mod operation;
mod outbound;
mod progress;
mod pruning;
mod readiness;
mod reconfiguration;
mod remote;
mod replay;
mod stalled;
mod stalls;
mod switch;
mod upgrade;
mod verdict;
mod wording;

use byzantine_resource::{ByzantineService as Manifest, Problem, StateType, TICKET_CONDITION};
use kube::ResourceExt as _;

use crate::crd::status::{AppVersionStatus, Member, MemberState, Phase};
use crate::crd::switch::Stage;
use crate::crd::{ByzantineService, Status};
use crate::facts::count;
use crate::observed::Observed;
use crate::render::AppVersion;
use crate::situation::{Claims, Course, Situation, Succession, Switching};
use conditions::{BEHAVIOR_CURRENT, Conditions, REPLAYS_ISOLATED, RESTARTABLE, STALLED};
use convergence::Convergence;
use verdict::Verdict;

pub use crate::crd::reason::{
    BehaviorReason, IsolationReason, OutboundReason, PruningReason, Reason, TicketReason,
};
pub(crate) use adoption::{Activity, in_transit};
pub use convergence::is_first_start;
pub(crate) use interruption::{cannot_resume, resuming, stopped};
pub use notes::{notes, shortened};
pub(crate) use outbound::add_outbound;
pub(crate) use pruning::add_pruning;
pub use stalled::after;

/// Everything that the conditions are made from.
struct Assessment<'a> {
    situation: &'a Situation<'a>,
    claims: &'a Claims,
    course: &'a Course,
    conflicts: &'a [String],
    members: Vec<Member>,
    succession: Succession,
    switching: Switching,
}

impl Assessment<'_> {
    fn count(&self, is: impl Fn(MemberState) -> bool) -> u32 {
        count(self.members.iter().filter(|member| is(member.state)))
    }

    /// Replicas that take part.
    fn active(&self) -> u32 {
        self.count(|state| state == MemberState::Active)
    }

    /// Replicas that take part, but have no ready reader.
    fn impaired(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|it| {
            it.state == MemberState::Active
                && execution::has_no_reader(self.situation.observed, it.ordinal)
        })
    }

    /// Replicas that do not serve.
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

/// Rules that the spec breaks; the API server refuses nearly all of them.
pub fn problems(service: &ByzantineService) -> Vec<Problem> {
    let mut manifest = Manifest::new(service.name_any(), service.spec.app.clone());
    manifest.metadata.namespace = service.namespace();
    manifest
        .metadata
        .annotations
        .clone_from(service.annotations());
    manifest.spec = service.spec.0.clone();
    *manifest.additions_mut() = service.additions();
    // Only `byz run` uses this section, so no mistake in it stops a service.
    manifest.additions_mut().local = byzantine_resource::LocalApp::default();
    [manifest.problems(), manifest.pod_problems()].concat()
}

/// The status of a service whose spec cannot be followed: nothing of it is touched.
pub fn refused(observed: &Observed, problems: &[Problem]) -> Status {
    let mut status = observed.status();
    let listed: Vec<String> = problems.iter().take(3).map(one_line).collect();
    let mut conditions = Conditions::new(observed, &status);
    conditions.set(
        "Ready",
        &Verdict::no(Reason::InvalidSpec, listed.join("; ")),
    );
    let what = "no changes are applied until the spec is valid; see the Ready condition";
    conditions.set("Progressing", &Verdict::no(Reason::Stalled, what));
    conditions.set(
        STALLED,
        &Verdict::yes(Reason::InvalidSpec, listed.join("; ")),
    );
    status.conditions = conditions.done();
    status.observed_generation = observed.service.metadata.generation;
    status.phase = Some(Phase::Unavailable);
    status
}

fn one_line(problem: &Problem) -> String {
    let (path, given) = (&problem.path, &problem.given);
    format!(
        "{path} is {given}: {}. Next: {}",
        problem.why, problem.next_step
    )
}

/// The status of a service.
pub fn status(
    situation: &Situation<'_>,
    claims: &Claims,
    course: &Course,
    conflicts: &[String],
) -> Status {
    let succession = Succession::new(situation);
    let assessment = Assessment {
        situation,
        claims,
        course,
        conflicts,
        members: members::members(situation, claims),
        switching: Switching::new(situation, course, &succession),
        succession,
    };
    let old = situation.observed.status();
    let mut status = figures(&assessment, &old);
    let mut conditions = Conditions::new(situation.observed, &old);
    let convergence = Convergence::of(&assessment);
    conditions.set("Ready", &convergence.ready);
    conditions.set("QuorumAvailable", &readiness::quorum(&assessment));
    conditions.set("Progressing", &convergence.progressing);
    conditions.set("Degraded", &degraded::degraded(&assessment));
    conditions.set("KeysPinned", &keys::pinned(&assessment));
    conditions.set("RepliesAgree", &degraded::replies_agree(&assessment));
    let change = &situation.desired.settings;
    if [change.old.state.kind, change.new.state.kind].contains(&StateType::Directory) {
        conditions.set("DirectoriesAgree", &directories::agree(&assessment));
        if let Some(verdict) = operation::ticket(&assessment) {
            conditions.set(TICKET_CONDITION, &verdict);
        }
    }
    if let Some(verdict) = last_copies::restartable(situation) {
        conditions.set(RESTARTABLE, &verdict);
    }
    let spec = &situation.observed.service.spec;
    if let Some(it) = status.behavior.and_then(|it| spec.behavior_warning(it)) {
        let message = format!("{}. Next: {}", it.why, it.next_step);
        let verdict = Verdict::no(BehaviorReason::FallbackBehavior, message);
        conditions.set(BEHAVIOR_CURRENT, &verdict);
    }
    if let Some(warning) = spec.unordered_paths_warning() {
        let verdict = Verdict::no(IsolationReason::UnorderedPaths, warning);
        conditions.set(REPLAYS_ISOLATED, &verdict);
    }
    if let Some(verdict) = remote::agree(&assessment) {
        conditions.set("MembersAgree", &verdict);
    }
    conditions.set("FaultsIndependent", &independence::independent(&assessment));
    convergence.write(&mut conditions);
    status.conditions = conditions.done();
    status.phase = Some(phase(&assessment, &status));
    status.members = assessment.members;
    status
}

fn figures(assessment: &Assessment<'_>, old: &Status) -> Status {
    let (situation, observed) = (assessment.situation, assessment.situation.observed);
    let (sizes, view) = (situation.sizes, observed.facts().view());
    let configured = situation.pinned.configuration.as_ref();
    let behavior = configured.map(|it| it.http().behavior);
    Status {
        observed_generation: observed.service.metadata.generation,
        change: switch::summary(assessment).unwrap_or_else(|| reconfiguration::summary(assessment)),
        replicas: sizes.replicas,
        ready_replicas: situation.ready(),
        fault_tolerance: sizes.faults,
        faults_left: assessment.faults_left(),
        quorum: sizes.quorum(),
        reply_quorum: sizes.reply_quorum,
        view: view.map(|(view, _)| view).or(old.view),
        primary: view.map(|(_, primary)| primary),
        membership: situation.pinned.membership.clone(),
        key_generation: Some(situation.key_generation()),
        configuration: reconfiguration::configuration(assessment, switch::successor(assessment)),
        behavior: behavior.or(observed.facts().behavior()).or(old.behavior),
        app: app_version(assessment, old),
        sidecar_image: sidecar_image(observed),
        upgrade: Some(situation.upgrade(assessment.course)),
        local_members: remote::local_members(situation),
        replacing: assessment.course.replacing.clone(),
        ..Status::default()
    }
}

fn sidecar_image(observed: &Observed) -> String {
    let own = observed.service.spec.sidecar.image.clone();
    own.unwrap_or_else(|| observed.settings.sidecar_image.clone())
}

/// The version that all replicas without an override run, with the same treatment of HTTP, once a
/// replica was ready: from then on requests may have been executed.
fn app_version(assessment: &Assessment<'_>, old: &Status) -> AppVersionStatus {
    let situation = assessment.situation;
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
    let attempt = assessment.switching.attempt.clone();
    let switched = attempt.as_ref().filter(|it| it.stage == Stage::Switched);
    let previous = switched.map(|it| it.from.clone());
    AppVersionStatus {
        revision: if served { revision } else { String::new() },
        desired_revision: AppVersion::shared(spec).digest(),
        switch_sequence: switch::paused_at(assessment).or(old.app.switch_sequence),
        switch: attempt,
        previous_version: previous.or_else(|| old.app.previous_version.clone()),
    }
}

fn phase(assessment: &Assessment<'_>, status: &Status) -> Phase {
    let is = |kind: &str, value: &str| {
        let mut conditions = status.conditions.iter();
        conditions.any(|condition| condition.type_ == kind && condition.status == value)
    };
    if assessment.situation.observed.service.spec.paused {
        Phase::Paused
    } else if !assessment.is_member() {
        Phase::Enrolling
    } else if is("Ready", "False") {
        Phase::Unavailable
    } else if status.replacing.is_some() || is_reconfiguring(status) {
        Phase::Updating
    } else if is("Degraded", "True") {
        Phase::Degraded
    } else {
        Phase::Ready
    }
}

fn is_reconfiguring(status: &Status) -> bool {
    let reasons = [Reason::Reconfiguring, Reason::Switching].map(|it| format!("{it:?}"));
    status
        .conditions
        .iter()
        .any(|it| reasons.contains(&it.reason))
}

/// Whether something is expected to change soon.
pub fn is_unsettled(status: &Status) -> bool {
    let well = status.phase == Some(Phase::Ready) || status.phase == Some(Phase::Paused);
    !well || status.ready_replicas < status.replicas || status.successor().is_some()
}
