//! The texts of the legacy proof format (`docs/proof-format.md` §14). No replica writes them.

mod block;
mod leaf;

pub use block::LegacyBlock;
pub use leaf::{LegacyKind, LegacyLeaf};
