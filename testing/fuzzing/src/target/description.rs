//! What a gateway says about its ledger is refused, or means the same when it is written again.

use byzantine_store::replay_settings::{LedgerDescription, MAX_DESCRIPTION_BYTES};

pub(super) fn check(bytes: &[u8]) {
    let Ok(description) = LedgerDescription::parse(bytes) else {
        return;
    };
    // Defaults are written out, which can exceed the limit.
    let text = description.to_json();
    if text.len() <= MAX_DESCRIPTION_BYTES {
        assert_eq!(LedgerDescription::parse(text.as_bytes()), Ok(description));
    }
}
