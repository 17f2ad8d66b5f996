//! Enrolments with a service that already has its first membership.

use byzantine_proof::{Configuration, Member, Membership};

use super::application::Application;
use super::pins::{Candidate, Pins, key_changed};
use super::refusal::{Reason, Refusal};
use crate::crd::ByzantineService;

/// Pins the keys that an application offers for the next epoch, if the spec asks for them. This
/// admits nobody: only the members can order a membership.
pub(super) fn admit(
    service: &ByzantineService,
    genesis: &Membership,
    application: &Application,
    is_outdated: bool,
    pins: &mut Pins,
) -> Result<(), Refusal> {
    let status = service.status.clone().unwrap_or_default();
    let configuration = status.current_configuration();
    let current = configuration
        .as_ref()
        .map_or(genesis, Configuration::membership);
    let (asked, member) = (
        status.configuration.unwrap_or_default(),
        &application.member,
    );
    let ordinal = u32::from(member.id.0);
    let incarnation = service.spec.incarnation_of(ordinal);
    let joins = match current.member(member.id) {
        Some(listed) if listed == member => {
            let next = application.next_keys(current.epoch() + 1);
            let Some(next) = next.filter(|_| asked.awaited_next_keys.contains(&ordinal)) else {
                return Ok(());
            };
            check_fresh(current, next)?;
            return pins.offer(Candidate::Next, next, current.epoch(), incarnation);
        }
        // Its keys would be admitted in place of those on the claims that are about to be made.
        _ if is_outdated => false,
        Some(_) => {
            incarnation
                > pins
                    .incarnation(configuration.as_ref(), ordinal)
                    .unwrap_or(1)
        }
        None => !asked.leaving.contains(&ordinal),
    };
    if joins {
        check_fresh(current, member)?;
        pins.offer(Candidate::Joining, member, current.epoch(), incarnation)
    } else if application.genesis.as_ref() == Some(genesis) {
        // It has enrolled before, and may know a configuration that the operator does not.
        Ok(())
    } else {
        Err(key_changed(member.id))
    }
}

fn check_fresh(current: &Membership, offered: &Member) -> Result<(), Refusal> {
    let keys = |member: &Member| [member.vote, member.cosigner, member.link];
    let mut used = current.members().iter().flat_map(keys);
    if used.any(|key| keys(offered).contains(&key)) {
        let detail = "one of these keys belongs to a member; a new epoch needs new keys";
        return Err(Refusal::new(Reason::KeyInUse, detail));
    }
    Ok(())
}
