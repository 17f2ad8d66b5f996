//! The copy of OpenSSL inside a Python wheel draws agreed numbers.

use std::collections::BTreeSet;

use byzantine_base::telemetry::status::ObservationKind;
use byzantine_harness::installed::installed_app;
use byzantine_harness::{Call, Launch};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn keys_and_signatures_of_a_wheel_agree_also_in_a_replay() {
    let Some(directory) = installed_app("signer") else {
        return;
    };
    let [python, app] = ["bin/python", "app.py"].map(|it| directory.join(it).display().to_string());
    let launch = Launch::command(&[&python, "-B", &app]).with_options(&["--no-project"]);
    let mut service = launch.start().await;
    let mut signatures = BTreeSet::new();
    for round in 0..2 {
        for number in 0..3 {
            let call = Call::post("/", &json!({}), format!("{round}-{number}"));
            let answer = service.client().call(&call, number).await;
            assert_eq!(answer.status(), 200);
            let body = String::from_utf8(answer.verified.body).unwrap();
            signatures.extend(body.split(' ').map(str::to_owned));
        }
        let mut observed = service.observed(None).await;
        // A restart changes the view.
        observed.retain(|it| it.1 != ObservationKind::ViewChange);
        assert_eq!(observed, []);
        service.stop().await;
        if round == 0 {
            service.start().await;
        }
    }
    assert_eq!(signatures.len(), 12, "a salt or a nonce was used twice");
}
