//! The simulator as a library and as a program.

mod pipes;
mod seeds;
