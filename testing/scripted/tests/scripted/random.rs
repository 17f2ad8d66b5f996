//! Random kills, stops and bad requests lose and repeat no acknowledged write.
//!
//! `BYZANTINE_SEEDS=FIRST..END` runs other seeds. A seed fixes the steps, but not the keys or the pauses
//! between retries.

use std::ops::Range;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_scripted::{Part, run};
use serde_json::json;
use tokio::time::sleep;

use crate::counter::Counter;

const STEPS: usize = 20;

struct Schedule {
    counter: Counter,
    random: fastrand::Rng,
    /// The count in the last acknowledged response.
    count: u64,
    /// The writes since then that got a 502, and may have taken effect.
    unknown: u64,
}

impl Schedule {
    async fn step(&mut self) {
        let (service, replica) = (&mut self.counter.service, self.random.u8(..4));
        let step = self.random.u8(..12);
        eprintln!("step {step} at replica {replica}");
        match step {
            0 | 1 => service.kill(replica, Part::App),
            2 => service.kill(replica, Part::Sidecar),
            3 => service
                .replicas()
                .for_each(|replica| service.kill(replica, Part::App)),
            4 => {
                service.kill_everything().await;
                service.spawn();
            }
            5 => {
                service.stop().await;
                service.start().await;
            }
            6 => {
                service.kill_replicas([replica]).await;
                self.write().await;
                self.counter.service.spawn();
            }
            7 => drop(self.counter.read("/explode").await),
            8 => self.kill_during_a_write(replica).await,
            _ => {
                for _ in 0..3 {
                    self.write().await;
                }
            }
        }
        sleep(Duration::from_millis(self.random.u64(..400))).await;
    }

    async fn write(&mut self) {
        let call = self.call();
        let response = self.counter.send(&call).await;
        self.check(response);
    }

    async fn kill_during_a_write(&mut self, first: u8) {
        let (call, delay) = (self.call(), self.random.u64(..80));
        let part = [Part::App, Part::Sidecar][self.random.usize(..2)];
        let kill = async {
            sleep(Duration::from_millis(delay)).await;
            (first..4).for_each(|replica| self.counter.service.kill(replica, part));
        };
        let (response, ()) = tokio::join!(self.counter.send(&call), kill);
        self.check(response);
    }

    fn call(&mut self) -> Call {
        Call::post("/add", &json!(1), format!("write-{}", self.random.u64(..)))
    }

    fn check(&mut self, (status, body): (u16, String)) {
        if status == 502 {
            self.unknown += 1;
            return;
        }
        assert_eq!(status, 200, "{body}");
        let (least, count) = (self.count + 1, body.parse().unwrap());
        assert!(
            (least..=least + self.unknown).contains(&count),
            "{count} follows {}",
            self.count
        );
        (self.count, self.unknown) = (count, 0);
    }
}

fn seeds() -> Range<u64> {
    let given = std::env::var("BYZANTINE_SEEDS").unwrap_or_else(|_| "0..1".to_owned());
    let (first, end) = given
        .split_once("..")
        .expect("BYZANTINE_SEEDS is FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

fn check(kind: &'static str, settings: &serde_json::Value) {
    for seed in seeds() {
        eprintln!("seed {seed}");
        let launch = Counter::launch(kind).with(settings.clone());
        run(async move {
            let (counter, random) = (Counter::of(launch).await, fastrand::Rng::with_seed(seed));
            let mut schedule = Schedule {
                counter,
                random,
                count: 0,
                unknown: 0,
            };
            for _ in 0..STEPS {
                schedule.step().await;
            }
            schedule.counter.service.start().await;
            schedule.write().await;
            assert_eq!(schedule.unknown, 0, "the last write is acknowledged");
            schedule.counter.has(schedule.count).await;
        });
    }
}

#[test]
fn a_memory_app_keeps_its_writes() {
    check("Memory", &json!({}));
}

#[test]
fn a_durable_app_keeps_its_writes() {
    check("Durable", &json!({}));
}

#[test]
fn a_directory_app_keeps_its_writes() {
    check("Directory", &json!({"directory": {"restartEvery": 10}}));
}
