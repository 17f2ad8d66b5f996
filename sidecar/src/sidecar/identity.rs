//! Whether a replica's keys make it a member of a configuration, or a guest.

use byzantine_base::error::SidecarError;
use byzantine_config::Config;
use byzantine_proof::{Chain, Configuration, Member, ReplicaId};
use byzantine_store::directory::VOTE_MARK;
use byzantine_store::keystore::Keystore;

/// The keys for the newest configuration, and whether it lists them. Rotated keys replace the old.
pub(super) fn keys_for(config: &Config, chain: &Chain) -> Result<(Keystore, bool), SidecarError> {
    let replica = ReplicaId(config.replica);
    let listed = chain.current().membership().member(replica);
    if let Some(listed) = listed {
        Keystore::rotate_to(&config.keys, listed)?;
    }
    let keys = Keystore::load(&config.keys)?;
    let own = keys.member(replica);
    if listed == Some(&own) {
        return Ok((keys, true));
    }
    check_guest(config, chain, &own).map(|()| (keys, false))
}

/// Keys that no member has are those of a replica that wants to join, or that was removed. Any
/// other mismatch is a mistake.
fn check_guest(config: &Config, chain: &Chain, own: &Member) -> Result<(), SidecarError> {
    let membership = chain.current().membership();
    let keys = |it: &Member| [it.vote, it.cosigner, it.link];
    let mut all = membership.members().iter().flat_map(keys);
    let known = all.any(|key| keys(own).contains(&key));
    // A member's mark is empty in configuration 0. An unreadable one stops the start when the journal opens.
    let mark = std::fs::read(config.keys.join(VOTE_MARK));
    let voted = chain.steps().is_empty() && mark.is_ok_and(|text| text.is_empty());
    if !known && !voted {
        return Ok(());
    }
    let (replica, members) = (config.replica, membership.n());
    let listed = membership.member(own.id);
    let listed = listed.ok_or(SidecarError::NotAMember { replica, members })?;
    let key = match (own.vote == listed.vote, own.cosigner == listed.cosigner) {
        (false, _) => "vote",
        (true, false) => "cosigner",
        (true, true) => "link",
    };
    Err(SidecarError::ForeignKey {
        key,
        directory: config.keys.clone(),
        replica,
    })
}

/// Where a member's peer port is: the configuration says so, or else the sidecar's own list.
pub(super) fn address_of(config: &Config, of: &Configuration, id: ReplicaId) -> Option<String> {
    let place = usize::from(id.0);
    let agreed = of.seats().get(place)?.address.as_ref();
    agreed.or(config.peers.get(place)).cloned()
}

/// Checks that every member has an address.
pub(super) fn check_addresses(config: &Config, of: &Configuration) -> Result<(), SidecarError> {
    let (found, members) = (config.peers.len(), of.membership().n());
    let complete = of
        .membership()
        .ids()
        .all(|id| address_of(config, of, id).is_some());
    complete
        .then_some(())
        .ok_or(SidecarError::PeerAddresses { found, members })
}
