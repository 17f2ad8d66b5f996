//! What the phases of the app's life assert.

use std::cell::Cell;
use std::time::Duration;

use byzantine_scripted::{Launch, Process, Reply, run};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::counter::Counter;

/// Keeps its count in memory. The first `/boom` on each replica ends it, after other reads have finished.
async fn fragile(process: Process) -> u8 {
    let count = Cell::new(0);
    let serve = process.serve_at_most(usize::MAX, async |request| {
        if request.path == "/boom" && !process.has("boomed") {
            process.faults.add(process.own("boomed"));
            sleep(Duration::from_millis(200)).await;
            return Reply::crash();
        }
        if request.path == "/beside" && process.faults.count(&process.own("starts")) == 1 {
            process.faults.add("overlapped");
        }
        count.update(|count| count + u64::from(request.method == "POST"));
        Reply::json(200, &count.get())
    });
    serve.await.code()
}

#[test]
fn a_response_from_before_a_crash_does_not_bring_the_old_instance_back() {
    run(async {
        let settings = json!({"app": {"determinism": Value::Null, "concurrentReads": true}});
        let counter = Counter::of(Launch::new("Memory", fragile).with(settings)).await;
        assert_eq!(counter.write("/add").await, 200);
        // Both reads arrive while the primary stands still, and share a batch.
        counter.service.pause(0);
        let beside = async {
            sleep(Duration::from_millis(100)).await;
            counter.read("/beside").await
        };
        let resume = async {
            sleep(Duration::from_millis(200)).await;
            counter.service.resume(0);
        };
        let (_, beside, ()) = tokio::join!(counter.read("/boom"), beside, resume);
        assert_eq!(counter.service.faults.count("overlapped"), 4);
        assert_eq!(beside, (200, "1".to_owned()));
        counter.has(1).await;
    });
}
