//! What a request costs a sidecar in allocations and system calls. Unlike limits on times, those on
//! these counts need no quiet machine.
//!
//! One sidecar runs in this process, whose allocator counts, and another under `strace`. Timing
//! decides how requests fall into batches, and how many messages share a sync, a send or a receive.
//! So each limit has several parts, and holds if no messages share anything. Each kind of call has
//! its own limit, so that what one saves by chance hides no other.

#![allow(
    clippy::unwrap_used,
    reason = "a failed unwrap fails the test, as it should"
)]

mod service;
#[allow(dead_code, reason = "the other tests use the rest")]
#[path = "../node/support.rs"]
mod support;

use std::alloc::System;
use std::time::Instant;

use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use service::Service;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The most for each request, batch, sync, second and stall.
type Limit = [f64; 5];

struct Case {
    clients: usize,
    /// The requests of each client.
    rounds: u32,
    allocations: Limit,
    syncs: Limit,
    sends: Limit,
    wakes: Limit,
    receives: Limit,
    other_calls: Limit,
}

/// For a batch, a backup syncs at most three times, and sends each of its three peers one message
/// after each sync and one more. After a stall, replicas also ask for votes and answer.
const CASES: [Case; 2] = [
    // Each sidecar is the gateway of a quarter of the requests.
    Case {
        clients: 200,
        rounds: 5,
        allocations: [160.0 + CONNECTION_ALLOCATIONS, 320.0, 0.0, 3000.0, 0.0],
        syncs: [0.0, 3.0, 0.0, 8.0, 0.0],
        sends: [2.0, 4.0, 3.0, 30.0, 4.0],
        wakes: [0.5, 3.0, 0.0, 45.0, 0.0],
        receives: [2.0 + CONNECTION_RECEIVES, 12.0, 0.0, 30.0, 4.0],
        other_calls: [3.5 + CONNECTION_CALLS, 4.0, 2.0, 300.0, 0.0],
    },
    // Each request is a batch, and the sidecar in this process is its gateway.
    Case {
        clients: 1,
        rounds: 100,
        allocations: [700.0 + CONNECTION_ALLOCATIONS, 0.0, 0.0, 1000.0, 0.0],
        syncs: [3.1, 0.0, 0.0, 1.0, 0.0],
        sends: [4.0, 0.0, 3.0, 30.0, 4.0],
        wakes: [3.0, 0.0, 0.0, 45.0, 0.0],
        receives: [13.5 + CONNECTION_RECEIVES, 0.0, 0.0, 30.0, 4.0],
        other_calls: [12.0 + CONNECTION_CALLS, 0.0, 2.0, 220.0, 0.0],
    },
];

/// What the connection of each call to the app adds to the limits for a request.
const CONNECTION_ALLOCATIONS: f64 = 50.0;
const CONNECTION_RECEIVES: f64 = 1.0;
const CONNECTION_CALLS: f64 = 15.0;

/// Allows for the periodic work and the batches that overlap the ends of a measurement.
const EXTRA_SECONDS: f64 = 0.5;

#[test]
#[ignore = "needs strace"]
fn a_request_stays_within_its_allocations_and_system_calls() {
    let service = Service::start();
    let mut excesses = Vec::new();
    for case in CASES {
        let mut load = service.connect(case.clients);
        load.round();
        let (started, sequence) = (Instant::now(), service.sequence());
        let (before, allocated_before) = (service.system_calls(), allocations());
        let requests: u32 = (0..case.rounds).map(|_| load.round()).sum();
        let (allocated, after) = (allocations() - allocated_before, service.system_calls());
        let seconds = started.elapsed().as_secs_f64() + EXTRA_SECONDS;
        let (batches, syncs) = (service.sequence() - sequence, after.syncs - before.syncs);
        let stalls = load.stalls();
        println!("{requests} requests, {batches} batches, {seconds:.1} s, {stalls} stalls:");
        let work = [
            requests.into(),
            batches.into(),
            syncs.into(),
            seconds,
            stalls.into(),
        ];
        for (what, count, limit) in [
            ("allocations", allocated, case.allocations),
            ("syncs", syncs, case.syncs),
            ("sends", after.sends - before.sends, case.sends),
            ("wakes", after.wakes - before.wakes, case.wakes),
            ("receives", after.receives - before.receives, case.receives),
            (
                "other calls",
                after.others - before.others,
                case.other_calls,
            ),
        ] {
            let limit: f64 = work.iter().zip(limit).map(|(it, each)| it * each).sum();
            println!("  {count} {what} of at most {limit:.0}");
            // A replica that lags shares one sync or wake among many batches.
            let is_shared = ["syncs", "wakes"].contains(&what);
            let least = if is_shared { 0 } else { requests };
            assert!(count > least, "the {what} were not counted");
            excesses.extend((f64::from(count) > limit).then_some(what));
        }
    }
    assert_eq!(excesses, [""; 0]);
}

fn allocations() -> u32 {
    let stats = ALLOCATOR.stats();
    u32::try_from(stats.allocations + stats.reallocations).unwrap()
}
