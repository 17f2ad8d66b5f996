//! The limits of a request's head under behavior version 1.
//!
//! That version also has no hosts and no request context, so [`RequestRules`](super::RequestRules)
//! recognizes it by the absence of its `hosts`.

use byzantine_consensus::limits::{KEY_BYTES, REQUEST_FIELDS};

use super::limits::HeadLimits;

pub(super) const HEAD_LIMITS: HeadLimits = HeadLimits {
    target_bytes: 8 << 10,
    fields: REQUEST_FIELDS,
    field_bytes: 16 << 10,
    name_bytes: 1 << 10,
    head_bytes: 24 << 10,
    key_bytes: KEY_BYTES,
    opaque_values: false,
};
