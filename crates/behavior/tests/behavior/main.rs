//! Tests of the tables, and of the files that are generated from them.

mod generated;
mod released;
