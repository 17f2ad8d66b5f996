//! A statically linked Go program, which the preloaded library cannot reach.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use byzantine_e2e::customer::persist;
use byzantine_e2e::node::Node;
use byzantine_e2e::{Namespace, Service, replicas};
use byzantine_harness::Call;
use serde_json::{Value, json};

pub(super) fn manifest(namespace: &Namespace) -> Value {
    json!({
        "apiVersion": "byzantine.dev/v1alpha1",
        "kind": "ByzantineService",
        "metadata": {"name": "orders", "namespace": namespace.name()},
        "spec": {
            "app": {"image": "registry.invalid/byzantine/orders:dev", "command": ["/orders"], "launcher": true},
            "storage": {"retention": "Delete"},
        },
    })
}

pub(super) async fn has_agreed_time_and_randomness(service: &Service, node: &Node) {
    service.full_strength();
    order(service, 0..10).await;
    replicas::all_agree(service).await;
    let recovery = replicas::kill_app(service, node, 1, "orders").await;
    assert_eq!(recovery.replayed, 10);
    order(service, 10..20).await;
    replicas::all_agree(service).await;
    println!("    Go: 20 certified responses, equal on all replicas, across a kill");
}

/// Each response must be certified, with new random numbers and the time of its request.
async fn order(service: &Service, numbers: Range<usize>) {
    let (endpoint, policy, mut seen) = (service.endpoint(), service.policy(), BTreeSet::new());
    for number in numbers {
        let call = Call::post("/orders", &json!({}), format!("order-{number}"));
        let sent = now();
        let response = persist(&endpoint, &policy, &call, &mut BTreeMap::new()).await;
        let response = response.expect("a response verifies");
        let order = response.json();
        assert_eq!(response.status(), 200, "{order}");
        for field in ["id", "dice"] {
            assert!(seen.insert(order[field].to_string()), "{order}");
        }
        // The default of `consensus.clockBound` is one second.
        let created = u128::from(replicas::number(&order, "/created"));
        assert!((sent - 1000..now() + 1000).contains(&created), "{order}");
    }
}

fn now() -> u128 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.expect("the clock is set").as_millis()
}
