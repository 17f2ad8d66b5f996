//! The condition `MembersAgree`: whether `spec.members` matches the membership and the local replicas.

use crate::report::wording::named;
use crate::report::{Inputs, Reason, Verdict};
use crate::shared::names;
use crate::situation::{Difference, Fingerprints, GenesisBlocker, Situation};

const EXCHANGE: &str = "Next: send status.localMembers to their administrators, and copy their \
    entries into spec.members";

/// The condition `MembersAgree`, if the service has or had remote members.
pub(in crate::report) fn agree(inputs: &Inputs<'_>) -> Option<Verdict> {
    let situation = inputs.situation;
    let conditions = situation.observed.status().conditions;
    let had = conditions.iter().any(|it| it.type_ == "MembersAgree");
    if !had && !situation.observed.service.spec.is_distributed() {
        return None;
    }
    let matching = "spec.members matches the membership and the local replicas' fingerprints";
    let problem = mismatch(situation).or_else(|| awaited(situation));
    Some(problem.unwrap_or_else(|| Verdict::yes(Reason::MembersMatch, matching)))
}

/// What keeps a service with remote members from starting.
pub(super) fn obstacle(inputs: &Inputs<'_>) -> Option<Verdict> {
    agree(inputs).filter(|it| !inputs.is_member() && it.reason != Reason::MembersMatch)
}

/// The condition, if it reports a difference that only an administrator can remove.
pub(super) fn stall(inputs: &Inputs<'_>) -> Option<Verdict> {
    agree(inputs).filter(|it| it.reason == Reason::MembersDiffer)
}

fn mismatch(situation: &Situation<'_>) -> Option<Verdict> {
    let fingerprints = Fingerprints::new(situation);
    let message = (0..situation.replicas()).find_map(|ordinal| {
        let difference = fingerprints.difference(ordinal);
        let difference = difference.map(|it| described(situation, &it));
        difference.or_else(|| wrong_keys(situation, ordinal))
    });
    message.map(|it| Verdict::no(Reason::MembersDiffer, it))
}

fn described(situation: &Situation<'_>, difference: &Difference) -> String {
    let secret = names::secret(&situation.subject().name());
    let copy = format!(
        "copy the Secret {secret} from the cluster of replica 0, use the same \
         spec.app.determinism, and restart the pods that had another Secret"
    );
    let (what, next) = match difference.part {
        "secret" => ("randomness secret", copy.as_str()),
        "start" => ("start time", copy.as_str()),
        "http" => ("set of HTTP settings", "use the same spec.http everywhere"),
        "state" => (
            "set of state settings",
            "use the same spec.app.state and spec.consensus.checkpointInterval everywhere",
        ),
        _ => (
            "service name or size",
            "use the same metadata.name, spec.proofs.namespace, spec.proofs.domain, \
             spec.faultTolerance, spec.replicas and spec.consensus.replyQuorum everywhere",
        ),
    };
    let (ordinal, local, [theirs, ours]) =
        (difference.ordinal, difference.local, &difference.values);
    format!(
        "r{ordinal} has another {what} than r{local} ({theirs}, not {ours}). Next: {next}; then \
         exchange status.localMembers again"
    )
}

/// Describes keys in `spec.members` that are unusable, or that differ from the membership although
/// the spec asks for no replacement or rotation.
fn wrong_keys(situation: &Situation<'_>, ordinal: u32) -> Option<String> {
    let spec = &situation.observed.service.spec;
    spec.remote(ordinal)?.keys.as_ref()?;
    let Some(listed) = situation.listed_keys(ordinal) else {
        return Some(format!(
            "spec.members has a key for r{ordinal} that is not a usable Ed25519 public key. Next: \
             copy its entry again"
        ));
    };
    let differs = situation.member_keys(ordinal)? != listed;
    (differs && !expects_new_keys(situation, ordinal)).then(|| {
        format!(
            "spec.members has other keys for r{ordinal} than the membership, and they are ignored. \
             Next: copy its current entry; to approve new keys, also increase its incarnation or \
             spec.keyGeneration"
        )
    })
}

fn expects_new_keys(situation: &Situation<'_>, ordinal: u32) -> bool {
    let spec = &situation.observed.service.spec;
    situation.is_abandoned(ordinal) || spec.key_generation > situation.key_generation()
}

/// Reports the keys, fingerprints or Secret that the service still waits for.
fn awaited(situation: &Situation<'_>) -> Option<Verdict> {
    let waits = |message: String| Some(Verdict::no(Reason::WaitingForMembers, message));
    let entries = |missing: &[u32]| {
        let missing = named(missing);
        format!("waiting for the keys and fingerprints of {missing}, in spec.members. {EXCHANGE}")
    };
    if situation.pinned.membership.is_some() {
        let missing = lacking_entries(situation);
        return waits(entries(&missing)).filter(|_| !missing.is_empty());
    }
    match situation.first_membership().err()? {
        GenesisBlocker::Remote(missing) => waits(entries(&missing)),
        GenesisBlocker::Local(_) if may_lack_secret(situation) => Some(missing_secret(situation)),
        GenesisBlocker::Local(missing) => waits(format!(
            "waiting for the sidecars of {} to enrol and report their fingerprints. Next: if this \
             persists, see status.members, and check that the sidecar image is current",
            named(&missing)
        )),
        GenesisBlocker::Returning => waits(
            "waiting for the local replicas to confirm the membership on their volumes. Next: if \
             this persists, see the resource's Events"
                .to_owned(),
        ),
        GenesisBlocker::Invalid(error) => {
            let message =
                format!("the keys form no membership: {error}. Next: correct spec.members");
            Some(Verdict::no(Reason::MembersDiffer, message))
        }
    }
}

/// The remote replicas for which a running service lacks a fingerprint or the keys that it needs.
fn lacking_entries(situation: &Situation<'_>) -> Vec<u32> {
    let fingerprints = Fingerprints::new(situation);
    let is_lacking = |ordinal: &u32| {
        let keys = situation.listed_keys(*ordinal);
        let is_old = keys == situation.member_keys(*ordinal);
        keys.is_none()
            || !fingerprints.is_listed(*ordinal)
            || is_old && expects_new_keys(situation, *ordinal)
    };
    let remote = (0..situation.replicas()).filter(|it| situation.is_remote(*it));
    remote.filter(is_lacking).collect()
}

/// Whether the randomness Secret may not have been copied here yet. The operator cannot read
/// Secrets, but no sidecar starts without this one.
fn may_lack_secret(situation: &Situation<'_>) -> bool {
    let is_new = situation.pinned.keys.is_empty() && situation.observed.reports.is_empty();
    situation.copies_secret() && is_new
}

fn missing_secret(situation: &Situation<'_>) -> Verdict {
    let secret = names::secret(&situation.subject().name());
    let message = format!(
        "no local replica has started. They need the Secret {secret}, which only the operator of \
         replica 0 creates, and only while spec.members has no fingerprint. Next: copy it into \
         this namespace; if it exists, see status.members"
    );
    Verdict::no(Reason::WaitingForSecret, message)
}
