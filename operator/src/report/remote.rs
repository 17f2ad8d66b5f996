//! What the status says about remote members: their state, the approvals that they must give, and
//! `status.localMembers`, which their administrators need.

use std::collections::BTreeMap;

use byzantine_proof::Member as Keys;

use super::wording::named;
use crate::crd::local_member::LocalMember;
use crate::crd::status::MemberState;
use crate::observe::facts::count;
use crate::shared::names;
use crate::shared::object::Kind;
use crate::situation::{Fingerprints, Situation};

/// Why a new version of the app is not switched to.
pub(super) const NO_SWITCH: &str = "the new app version is held back: operators do not coordinate \
    a switch with the replicas in spec.members. Next: if both versions return identical responses \
    and have the same spec.app.connections and spec.outbound.direct, \
    set spec.rollout.app to Rolling and update one cluster \
    at a time; otherwise revert the change";

/// The state of a remote replica, and its cause.
pub(super) fn judged(
    situation: &Situation<'_>,
    ordinal: u32,
    conviction: Option<&String>,
) -> (MemberState, String) {
    let facts = situation.observed.facts();
    let (state, cause) = if situation.member_keys(ordinal).is_none() {
        let cause = "it runs elsewhere and is not a member yet. Next: see the condition \
                     MembersAgree";
        (MemberState::Pending, cause)
    } else if let Some(grounds) = conviction {
        let cause = format!(
            "it runs elsewhere, and {grounds}. Next: tell its administrator, and agree on a \
             replacement"
        );
        return (MemberState::Convicted, cause);
    } else if facts.diverged().contains(&ordinal) {
        let cause = "it runs elsewhere, and its app responded differently from the others. Next: \
                     compare the app's version and settings with its administrator";
        (MemberState::Diverged, cause)
    } else if facts.is_caught_up(ordinal) {
        (MemberState::Active, "")
    } else if facts.participates(ordinal) {
        let cause = "it runs elsewhere, and is behind or not connected to every local replica";
        (MemberState::CatchingUp, cause)
    } else {
        let cause = "it runs elsewhere, and no local replica is connected to it. Next: check its \
                     address in spec.members, and ask its administrator whether it runs and has \
                     the same status.membership.digest";
        (MemberState::Down, cause)
    };
    (state, cause.to_owned())
}

/// The local replicas, in the form of `spec.members`.
pub(super) fn local_members(situation: &Situation<'_>) -> Vec<LocalMember> {
    if !situation.observed.service.spec.is_distributed() {
        return Vec::new();
    }
    let fingerprints = Fingerprints::new(situation);
    let member = |ordinal| {
        let (keys, incarnation) = situation.newest_keys(ordinal);
        LocalMember {
            ordinal,
            address: address(situation, ordinal),
            keys: keys.as_ref().map_or_default(in_base64),
            fingerprint: fingerprints.of(ordinal).cloned().unwrap_or_default(),
            incarnation,
        }
    };
    situation.local().map(member).collect()
}

fn in_base64(keys: &Keys) -> BTreeMap<String, String> {
    let all = [
        ("vote", keys.vote),
        ("cosigner", keys.cosigner),
        ("link", keys.link),
    ];
    all.map(|(name, key)| (name.to_owned(), key.to_base64()))
        .into()
}

fn address(situation: &Situation<'_>, ordinal: u32) -> String {
    let (observed, port) = (situation.observed, names::PEER_PORT);
    let name = names::external_peer(&situation.subject().name(), ordinal);
    let service = observed.object(Kind::Service, &name);
    let ingress = service.and_then(|it| it.body.pointer("/status/loadBalancer/ingress/0"));
    match ingress.and_then(|it| it["hostname"].as_str().or(it["ip"].as_str())) {
        Some(host) if host.contains(':') => format!("[{host}]:{port}"),
        Some(host) => format!("{host}:{port}"),
        None => format!("{name}.{}.svc:{port}", observed.service.namespace_name()),
    }
}

/// Whose approval a successor needs besides that of the local members, if it needs any.
pub(super) fn approvals(situation: &Situation<'_>) -> Option<String> {
    let members = situation
        .local()
        .filter(|it| *it < situation.sizes.replicas);
    let own: Vec<u32> = members.filter(|it| !situation.is_outside(*it)).collect();
    let others = situation.remote().filter(|it| !situation.is_abandoned(*it));
    let (others, quorum) = (others.collect::<Vec<_>>(), situation.sizes.quorum());
    let missing = quorum.saturating_sub(count(own.iter()));
    let own = match named(&own) {
        none if none.is_empty() => "no member".to_owned(),
        some => some,
    };
    (missing > 0 && !others.is_empty()).then(|| {
        format!(
            "it needs {quorum} approvals, and this resource approves it for {own}; {missing} must \
             come from {}. Next: ask their administrators to make the same change, with the \
             entries in status.localMembers",
            named(&others)
        )
    })
}
