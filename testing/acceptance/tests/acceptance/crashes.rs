//! Processes are killed while payments go on, and started again: nothing acknowledged is lost, and
//! nothing runs twice.

use byzantine_harness::comeback::ledgers_are_equal;
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, size};

#[tokio::test(flavor = "multi_thread")]
async fn all_eight_processes_are_killed_at_once_and_started_again() {
    let mut service = Launch::wallet().start().await;
    let client = service.client();
    let mut wallet = Wallet::open(&client, size::in_flight()).await;
    wallet.pay("before", size::payments()).await;
    let mut payments = wallet.start("during", size::payments());
    payments.reached(size::payments() / 3).await;
    service.kill_everything();
    service.start().await;
    // The clients have not stopped asking, each under its own key.
    wallet.finish(payments).await;
    wallet.check("after").await;
    wallet.repeat(50).await;
    service.stop().await;
    ledgers_are_equal(&service);
}
