//! The messages between a sidecar and a relay, the body of a record, and an upstream's URLs and cookies.
//! An outcall has one form, since
//! members vote on its digest.

use byzantine_relay::{OutcallRequest, decodes, localizes};

pub(super) fn check(bytes: &[u8]) {
    localizes(bytes);
    let is_message = decodes(bytes);
    if let Ok(outcall) = borsh::from_slice::<OutcallRequest>(bytes) {
        assert!(is_message);
        assert_eq!(borsh::to_vec(&outcall).expect("it is in memory"), bytes);
        assert_eq!(outcall.difference(&outcall), None);
    }
}
