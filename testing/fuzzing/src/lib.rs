//! What must hold for any bytes that come from outside: one property for each decoder.
//!
//! None panics or hangs, and what is accepted is the only form of what it means: written again,
//! it gives the same bytes. `corpora/` holds at most 25 inputs for each, which every test run
//! replays. `cargo xtask fuzz` lets libFuzzer look for more; what breaks a decoder is added to them.

mod service;
mod target;

pub use target::{Check, DECODERS};
