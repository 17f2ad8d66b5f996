//! Whoever reaches the administration port has it for a moment, and probes always pass.

use std::time::Duration;

use byzantine_harness::exchange::Http;

use crate::common::target;
use crate::stranger::crowd;

/// Kubelets wait a second, and fail three times before they kill.
const PROBE: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
async fn probes_pass_whoever_else_calls() {
    let mut service = target().start().await;
    let mut port = service.gateway_address(0);
    port.set_port(port.port() + 2);
    let unread = "GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(500);
    for hello in ["", &unread] {
        let crowd = crowd(port, 300, hello.as_bytes()).await;
        let url = format!("{}/livez", service.administration(0));
        let alive = Http::default().get(&url, PROBE).await;
        let alive = alive.map(|page| page.status);
        assert_eq!(
            alive,
            Ok(200),
            "beside {} that said {}",
            crowd.len(),
            hello.len()
        );
    }
    service.stop().await;
}
