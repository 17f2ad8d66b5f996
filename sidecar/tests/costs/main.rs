//! What a request costs a sidecar in allocations and system calls. Unlike times, these counts hardly
//! depend on the machine.
//!
//! One sidecar runs in this process, whose allocator counts, and another under `strace`. How requests
//! fall into batches depends on timing, so each limit has a part for requests, batches and seconds.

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

struct Case {
    clients: usize,
    /// The requests of each client.
    rounds: u64,
    /// The most for each request, batch and second.
    allocations: [u64; 3],
    system_calls: [u64; 3],
}

const CASES: [Case; 2] = [
    Case {
        clients: 200,
        rounds: 5,
        allocations: [160, 320, 3000],
        system_calls: [7, 25, 200],
    },
    // Each request is a batch, and the sidecar in this process is its gateway.
    Case {
        clients: 1,
        rounds: 100,
        allocations: [700, 0, 1000],
        system_calls: [44, 0, 200],
    },
];

#[test]
#[ignore = "needs strace"]
fn a_request_stays_within_its_allocations_and_system_calls() {
    let service = Service::start();
    let mut excesses = Vec::new();
    for case in CASES {
        let mut load = service.connect(case.clients);
        load.round();
        let (sequence, calls) = (service.sequence(), service.system_calls());
        let (started, before) = (Instant::now(), allocations());
        let requests: u64 = (0..case.rounds).map(|_| load.round()).sum();
        let (allocated, seconds) = (allocations() - before, started.elapsed().as_secs() + 1);
        let called = service.system_calls() - calls;
        let work = [requests, service.sequence() - sequence, seconds];
        for (what, count, limits) in [
            ("allocations", allocated, case.allocations),
            ("system calls", called, case.system_calls),
        ] {
            let limit: u64 = work.iter().zip(limits).map(|(it, each)| it * each).sum();
            println!(
                "{count} {what} of at most {limit}, for {work:?} requests, batches and seconds"
            );
            assert!(count > requests, "the {what} were not counted");
            excesses.extend((count > limit).then_some(what));
        }
    }
    assert_eq!(excesses, [""; 0]);
}

fn allocations() -> u64 {
    let stats = ALLOCATOR.stats();
    (stats.allocations + stats.reallocations) as u64
}
