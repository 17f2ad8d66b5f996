//! The service whose members signed the kept inputs of `anchor`, `archive` and `recovery`. It is
//! that of the fixture `ledger-9`, which has their keys.

use byzantine_proof::{Chain, HttpSettings, Membership};

/// Its configuration 0.
pub(crate) fn chain() -> Chain {
    let membership = Membership::parse(include_str!("membership.txt"));
    let membership = membership.expect("the file is a membership");
    let mut http = HttpSettings::placeholder();
    http.behavior = HttpSettings::LATEST_BEHAVIOR;
    Chain::new(membership, http)
}
