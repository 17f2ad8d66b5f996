//! Many connections from one address get no errors. `cargo xtask bench ingress` measures speed and memory.

use std::collections::BTreeMap;

use byzantine_harness::Launch;
use byzantine_harness::programs::program;
use byzantine_harness::traffic::{Idle, Kind, Traffic, Until, allow_connections};

#[tokio::test(flavor = "multi_thread")]
async fn many_connections_from_one_address_get_no_errors() {
    allow_connections(2000);
    let app = program("target").display().to_string();
    let mut service = Launch::command(&[&app]).start().await;
    let gateway = service.gateway_address(0);
    let idle = Idle::open(gateway, 600).await.expect("all are accepted");
    let run = async |clients, kind, http2| {
        let traffic = Traffic {
            gateway,
            clients,
            kind,
            http2,
        };
        let outcome = traffic.run(Until::Requests(1)).await;
        assert_eq!(outcome.errors, BTreeMap::new(), "{traffic:?}");
        assert_eq!(outcome.successes.len(), clients);
    };
    tokio::join!(run(1000, Kind::Small, false), run(500, Kind::Small, true));
    assert_eq!(idle.closed(), 0);
    // Together, and each three times what one address may hold in memory.
    tokio::join!(
        run(10, Kind::Upload, false),
        run(10, Kind::Upload, true),
        run(10, Kind::Download, false),
        run(10, Kind::Download, true),
    );
    service.stop().await;
}
