//! Messages that only the ledgers of earlier releases contain.

pub mod migrated;
