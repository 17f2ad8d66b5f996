//! The limits of a request's head. They decide certified refusals, so they belong to a version.

use byzantine_consensus::limits::EXTENDED_REQUEST_FIELDS;

/// What a canonical request may hold.
#[derive(Debug, Clone, Copy)]
pub(super) struct HeadLimits {
    pub(super) target_bytes: usize,
    /// Forwarded header fields.
    pub(super) fields: usize,
    /// Their names and values, and four bytes for each.
    pub(super) field_bytes: usize,
    /// Their names, a space before each: the answer's field block lists them.
    pub(super) name_bytes: usize,
    /// Target and fields together.
    pub(super) head_bytes: usize,
    pub(super) key_bytes: usize,
    /// Whether field values may have bytes above 127 (RFC 9110 §5.5).
    pub(super) opaque_values: bool,
}

/// The limits from behavior version 2 on.
pub(super) const HEAD_LIMITS: HeadLimits = HeadLimits {
    target_bytes: 60 << 10,
    fields: EXTENDED_REQUEST_FIELDS,
    field_bytes: 64 << 10,
    name_bytes: 32 << 10,
    head_bytes: 66 << 10,
    key_bytes: 255,
    opaque_values: true,
};
