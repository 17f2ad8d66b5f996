//! The enrolment server over real TLS, real sidecars' enrolment against it, and an API server that
//! does what the real one does with the few objects that matter here.
#![allow(clippy::large_futures, reason = "a test has one stack to itself")]
#![allow(
    clippy::unused_self,
    reason = "paths are asked of the service they belong to"
)]

mod api_server;
mod commands;
mod epochs;
mod refusals;
mod remote;
mod replica;
mod returning;
mod service;
mod story;
mod vouchers;
