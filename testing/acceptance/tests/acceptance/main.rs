//! The long tests: each starts the real programs as a user would, and tries to break them. They are
//! one program, since linking all of the sidecar nine times takes minutes.

mod audit;
mod bad_input;
mod banks;
mod clock;
mod commands;
mod crashes;
mod damage;
mod differential;
mod directory;
mod directory_transfer;
mod doctor;
mod evidence;
mod failover;
mod faults;
mod flips;
mod ingress;
mod keys;
mod large_bodies;
mod nondeterminism;
mod parsing;
mod projects;
mod proxy;
mod quirks;
mod randomness;
mod reconfiguration;
mod run_switch;
mod saving;
mod sidecars;
mod signatures;
mod single;
mod state;
mod stopping;
mod switching;
mod third_party;
mod unmodified;
