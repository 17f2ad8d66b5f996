//! The journal on a simulated disk.

mod corruption;
mod crashes;
mod disk;
mod truncation;
