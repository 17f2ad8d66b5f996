//! One faulty replica sends the longest messages that it can.
//!
//! The full measure also compares the throughput with and without it, and needs an idle machine:
//! `BYZANTINE_SECONDS=300 cargo xtask abuse faulty`.

mod longest;

use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_consensus::{Frame, ResultVote, Sequence};
use byzantine_harness::Call;
use byzantine_harness::liar::Liar;
use byzantine_harness::service::Service;
use byzantine_proof::Digest;
use tokio::task::JoinSet;

use crate::common::{SIDECAR_BYTES, most_memory, seconds, target};
use longest::{Longest, frame_length};

/// The faulty one.
const LIAR: u8 = 3;

/// What it sends: 20 MB a second.
const BYTES_A_MILLISECOND: usize = 20_000;

/// Clients that work meanwhile.
const CLIENTS: usize = 16;

/// Long enough to know the throughput.
const WINDOW: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
async fn a_result_with_millions_of_leaves_takes_no_memory() {
    let mut service = target().start().await;
    service.pause(LIAR);
    let liar = Liar::in_place_of(&service, LIAR).await;
    // An answer that was lost is one byte on the wire, and 33 in memory. Four of these RESULTs are
    // as long as a frame may be, four longer.
    for length in [frame_length(), 8_000_000] {
        let (sequence, leaves) = (Sequence(1), vec![None; length]);
        let frame = Frame::Result(liar.sign(ResultVote { sequence, leaves })).encode();
        for _ in 0..4 {
            liar.send(&frame).await;
        }
    }
    answers(&service, Duration::from_secs(3)).await;
    let most = others_memory(&service);
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    service.resume(LIAR);
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_longest_messages_of_every_kind_stop_nobody() {
    let time = seconds(10);
    let mut service = target().start().await;
    service.pause(LIAR);
    let a_second = |answers: usize, time: Duration| answers as u128 * 1000 / time.as_millis();
    // Shorter windows differ more by what else the machine does than by the attack.
    let without = if time >= WINDOW {
        Some(a_second(answers(&service, WINDOW).await, WINDOW))
    } else {
        None
    };
    let liar = Liar::in_place_of(&service, LIAR).await;
    let end = Instant::now() + time;
    let lies = async {
        let (mut sent, started) = (0, Instant::now());
        for round in 0_u64.. {
            let status = service.status(0).await.expect("a correct replica answers");
            for frame in Longest::new(&liar, round, &status).frames() {
                sent += liar.send(&frame).await;
                let due = Duration::from_millis((sent / BYTES_A_MILLISECOND) as u64);
                tokio::time::sleep(due.saturating_sub(started.elapsed())).await;
                if Instant::now() > end {
                    return (sent, round);
                }
            }
        }
        unreachable!("time passes")
    };
    let ((sent, rounds), answered) = tokio::join!(lies, answers(&service, time));
    let (with, most) = (a_second(answered, time), others_memory(&service));
    println!("{sent} bytes in {rounds} rounds; {with} answers a second; at most {most} bytes");
    assert!(most < SIDECAR_BYTES, "a sidecar uses {most} bytes");
    // A service that stood still during the attack would answer each client once, afterwards.
    assert!(answered > 2 * CLIENTS, "only {answered} answers");
    if let Some(without) = without {
        println!("{without} answers a second without the attack");
        assert!(2 * with >= without, "{with} answers instead of {without}");
    }
    service.resume(LIAR);
    service.stop().await;
}

fn others_memory(service: &Service) -> u64 {
    most_memory(service, |replica| replica != LIAR)
}

/// How many requests clients of the correct replicas have answered in some time.
async fn answers(service: &Service, time: Duration) -> usize {
    let client = service.client_without(LIAR);
    let (mut clients, end) = (JoinSet::new(), Instant::now() + time);
    for number in 0..CLIENTS {
        let client = Arc::clone(&client);
        clients.spawn(async move {
            let mut count = 0;
            while Instant::now() < end {
                let key = format!("{number}-{count}-{:?}", Instant::now());
                let call = Call::post(
                    "/x",
                    &serde_json::json!(count),
                    Digest::of(key.as_bytes()).to_string(),
                );
                assert_eq!(client.call(&call, number).await.status(), 200);
                count += 1;
            }
            count
        });
    }
    clients.join_all().await.into_iter().sum()
}
