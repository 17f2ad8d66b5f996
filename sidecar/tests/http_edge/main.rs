//! The HTTP edges of the sidecar over real TCP: clients in front, an app behind.

#![allow(clippy::unwrap_used, reason = "the whole binary is a test")]

mod app;
mod backpressure;
mod clients;
mod cors;
mod executing;
mod heads;
mod hostile;
mod recovering;
mod replaying;
mod reusing;
mod service;
mod skipping;
mod streams;
