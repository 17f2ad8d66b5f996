//! Lists the objects that a service should have, and compares them with those that exist.

use kube::ResourceExt as _;
use serde_json::Value;

use crate::action::Action;
use crate::crd::status::{Gateway, Replacement};
use crate::enrolment::GENESIS;
use crate::observe::adoption;
use crate::observe::observed::Observed;
use crate::observe::revisions::Kept;
use crate::render::{self, Revision};
use crate::shared::names;
use crate::shared::object::{Existing, Kind, Object};
use crate::situation::{Course, Situation};

/// The desired objects, apart from volume claims and Secrets.
pub(super) fn wanted(situation: &Situation<'_>, course: &Course) -> Vec<Object> {
    let subject = situation.subject();
    let mut objects = vec![render::budget_for(subject, situation.sizes.replicas)];
    if adoption::has_own_service(situation.observed) {
        objects.insert(0, render::client_service(subject));
    }
    let later = situation.pinned.current().filter(|it| it.epoch() > GENESIS);
    objects.extend(later.map(|membership| render::epoch_config_map(subject, membership)));
    let gateway = situation.gateway();
    if gateway != Gateway::Unmanaged {
        objects.push(render::network_policy(
            subject,
            gateway == Gateway::Open,
            situation.has_own_relay(),
        ));
    }
    let mut configs: Vec<&str> = Vec::new();
    for ordinal in situation.local() {
        objects.push(render::peer_service(subject, ordinal));
        if !subject.service.spec.service.gateways.is_empty() {
            objects.push(render::gateway_service(subject, ordinal));
        }
        if situation.awaited_placement(ordinal).is_some() {
            continue;
        }
        let Some((revision, kept)) = assignment(situation, course, ordinal) else {
            continue;
        };
        let template = next_pod(situation, ordinal, revision);
        objects.push(render::stateful_set(subject, ordinal, &template));
        objects.push(kept);
        configs.push(&revision.config);
    }
    objects.extend(failure_mark(situation, course));
    let newest = situation
        .local()
        .find_map(|it| situation.desired.revision(it));
    let newest = newest.map_or("", |(_, newest)| &newest.config);
    objects.push(render::config_map(subject, newest, &configs));
    objects
}

/// The template of a replica's next pod: its revision, with scheduling constraints added. These are
/// not part of the revision, so a change to them restarts no pod.
fn next_pod(situation: &Situation<'_>, ordinal: u32, revision: &Revision) -> Value {
    let mut template = revision.marked_template();
    if let Some(architecture) = situation.architecture() {
        render::keep_to_architecture(&mut template["spec"], &architecture);
    } else if let Some(architecture) = situation.preferred_architecture() {
        render::prefer_architecture(&mut template["spec"], &architecture);
    }
    let annotations = situation.observed.service.annotations();
    let avoided = annotations.get(&names::avoid_node_annotation(ordinal));
    // Drop the rule once the replica is placed, because Karpenter provisions no node for a pod
    // whose affinity names one.
    if let Some(node) = avoided.filter(|_| situation.is_placed(ordinal)) {
        render::stop_avoiding(&mut template["spec"], node);
    }
    template
}

/// The revision to assign to a replica, and its `ControllerRevision`.
///
/// The replica that the rollout is updating gets its new revision. A new replica, or one whose app
/// version or claims must change, gets the desired revision. All others keep theirs.
fn assignment<'a>(
    situation: &'a Situation<'_>,
    course: &Course,
    ordinal: u32,
) -> Option<(&'a Revision, Object)> {
    let assigned = situation.revisions.assigned(ordinal);
    let turn = turn(situation, course).filter(|turn| turn.ordinal == ordinal);
    let digest = match (turn, assigned) {
        _ if situation.has_other_claims(ordinal) => situation.desired.digest(ordinal),
        (Some(turn), _) => turn.revision.as_str(),
        (None, _) if situation.replaces_all_at_once() => situation.desired.digest(ordinal),
        (None, Some(kept)) if !situation.has_other_version(ordinal) => kept.digest.as_str(),
        (None, _) => situation.desired.digest(ordinal),
    };
    let subject = situation.subject();
    let kept = assigned.filter(|kept| kept.digest == digest);
    let (revision, number, failed) = if let Some(kept) = kept {
        (&kept.revision, kept.number, kept.failed.as_deref())
    } else {
        let number = situation.revisions.next_number(ordinal);
        (content(situation, ordinal, digest)?, number, None)
    };
    Some((revision, revision.keep(subject, ordinal, number, failed)))
}

/// The replica's desired or stored revision with this digest.
fn content<'a>(situation: &'a Situation<'_>, ordinal: u32, digest: &str) -> Option<&'a Revision> {
    match situation.desired.revision(ordinal) {
        Some((name, desired)) if name == digest => Some(desired),
        _ => Some(&situation.revisions.named(ordinal, digest)?.revision),
    }
}

/// The rollout step that the status already records, if this plan confirms it. No pod or revision
/// changes for a step that is not recorded yet.
fn turn<'a>(situation: &'a Situation<'_>, course: &Course) -> Option<&'a Replacement> {
    let spec = &situation.observed.service.spec;
    let status = situation.observed.service.status.as_ref()?;
    let written = status.replacing.as_ref()?;
    let now = course.replacing.as_ref()?;
    let same = now.ordinal == written.ordinal && now.revision == written.revision;
    (same && !spec.paused).then_some(written)
}

fn failure_mark(situation: &Situation<'_>, course: &Course) -> Option<Object> {
    let (ordinal, digest, reason) = course.failed.as_ref()?;
    let kept: &Kept = situation.revisions.named(*ordinal, digest)?;
    let (subject, number) = (situation.subject(), kept.number);
    Some(kept.revision.keep(subject, *ordinal, number, Some(reason)))
}

/// Returns the actions that create or update the `wanted` objects, and the names of those that
/// exist with another owner.
pub(super) fn compare(observed: &Observed, wanted: Vec<Object>) -> (Vec<Action>, Vec<String>) {
    let (mut actions, mut conflicts) = (Vec::new(), Vec::new());
    for object in wanted {
        match observed.object(object.kind, &object.name) {
            None => actions.push(Action::Apply { object, uid: None }),
            Some(existing) if !observed.owns(existing) => {
                conflicts.push(format!("{} {}", object.kind, object.name));
            }
            Some(existing) => actions.extend(change(object, existing)),
        }
    }
    actions.extend(unwanted_policy(observed));
    (actions, conflicts)
}

pub(super) fn change(object: Object, existing: &Existing) -> Option<Action> {
    let uid = Some(existing.uid().to_owned());
    let due = !existing.is_going() && !object.is_in(&existing.body);
    due.then_some(Action::Apply { object, uid })
}

/// Deletes the network policy if the spec has disabled it.
fn unwanted_policy(observed: &Observed) -> Option<Action> {
    let name = observed.service.name_any();
    let unwanted = !observed.service.spec.network_policy.enabled;
    delete_owned(observed, Kind::NetworkPolicy, &name).filter(|_| unwanted)
}

/// Deletes the peer Services once all remote members have left, and the Services of single gateways
/// once the spec lists none.
pub(super) fn unwanted_services(situation: &Situation<'_>) -> Vec<Action> {
    let (observed, name) = (situation.observed, situation.subject().name());
    let (spec, mut unwanted) = (&observed.service.spec, Vec::new());
    if !spec.is_distributed() {
        unwanted.extend(situation.local().map(|it| names::external_peer(&name, it)));
    }
    if spec.service.gateways.is_empty() {
        unwanted.extend(situation.local().map(|it| names::gateway(&name, it)));
    }
    let deletion = |it: &String| delete_owned(observed, Kind::Service, it);
    unwanted.iter().filter_map(deletion).collect()
}

/// Deletes an object of the service, unless it is absent or being deleted already.
pub(super) fn delete_owned(observed: &Observed, kind: Kind, name: &str) -> Option<Action> {
    let existing = observed.object(kind, name)?;
    (observed.owns(existing) && !existing.is_going()).then(|| delete(kind, existing))
}

pub(super) fn delete(kind: Kind, existing: &Existing) -> Action {
    Action::Delete {
        kind,
        name: existing.name().to_owned(),
        uid: existing.uid().to_owned(),
    }
}

/// Deletes the pod that the recorded rollout step replaces. The same plan updates its template
/// first.
pub(super) fn replaced_pod(situation: &Situation<'_>, course: &Course) -> Option<Action> {
    let turn = turn(situation, course)?;
    let pod = situation.pods.get(&turn.ordinal)?;
    let due = turn.pods.contains(&pod.uid) && !pod.going;
    content(situation, turn.ordinal, &turn.revision).filter(|_| due)?;
    Some(delete(Kind::Pod, situation.pod_object(turn.ordinal)?))
}
