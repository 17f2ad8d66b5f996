//! A reader that hangs at its start.

use std::fs;

use byzantine_harness::Call;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::group::is_alive;
use byzantine_harness::programs::byz;
use byzantine_harness::service::Part;
use serde_json::json;

use super::{Lookup, new_key, page, read, readers, warnings, write_and_read};
use crate::status::await_condition;

#[tokio::test(flavor = "multi_thread")]
async fn it_is_paused_for_writes_and_named_in_the_status_and_serves_once_it_goes_on() {
    let app = Lookup::new();
    let hang = app.0.path().join("hang-at-start");
    fs::write(&hang, "").unwrap();
    let mut service = app.start(&[]).await;
    let client = service.client();
    for replica in service.replicas() {
        let beats = app.0.path().join(format!("beats-{replica}"));
        eventually("a reader hangs", async || beats.exists().then_some(())).await;
    }
    let hanging = async || service.pid(0, Part::Reader(0));
    let hanging = eventually("its process id", hanging).await;
    for _ in 0..3 {
        let watched = page(&client, Call::post("/watch", &json!(0), new_key())).await;
        assert_eq!(watched["beats"], 0);
    }
    assert!(
        is_alive(hanging),
        "no write has waited for the end of its start"
    );

    for _ in 0..2 {
        assert_eq!(client.call(&read("/"), 0).await.status(), 502);
    }
    let is_named = |it: &String| it.contains("No reader runs");
    until(
        "the warning",
        async || warnings(&service, 0).await,
        is_named,
    )
    .await;
    let status = async || byz(["status", "--data", service.data().to_str().unwrap()]);
    let told = until("reads fail", status, |it| {
        it.output.contains("FAILING READS")
    })
    .await;
    assert_eq!(told.code, Some(1), "{told:#?}");
    for part in ["No reader runs", "; 0 more may fail"] {
        assert!(told.output.contains(part), "{told:#?}");
    }
    for condition in ["no_reader", "impaired"] {
        await_condition(&service, 0, condition, true).await;
    }

    fs::remove_file(&hang).unwrap();
    for replica in service.replicas() {
        readers(&service, replica).await;
    }
    write_and_read(&client, 3..4).await;
    assert_eq!(warnings(&service, 0).await, "");
    await_condition(&service, 0, "impaired", false).await;
    service.stop().await;
}
