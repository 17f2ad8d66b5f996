//! Warns when an app can be reached from other machines, which bypasses the ordering of requests.

use std::time::Duration;

use super::console::Console;

/// The time between two looks for the app's socket.
const PERIOD: Duration = Duration::from_secs(1);

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// Waits until an app listens on one of `ports`, and warns if it does so on all interfaces.
pub(super) async fn report(ports: Vec<u16>, console: Console) {
    loop {
        tokio::time::sleep(PERIOD).await;
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(std::fs::read_to_string);
        let tables: String = tables.into_iter().flatten().collect();
        let sockets = tables.lines().filter_map(listener);
        let ours: Vec<_> = sockets.filter(|(port, _)| ports.contains(port)).collect();
        if let Some((port, _)) = ours.iter().find(|(_, wildcard)| *wildcard) {
            let text = format!(
                "the app listens on all interfaces (port {port}), so other machines can change \
                 one replica directly; bind it to 127.0.0.1"
            );
            console.warn(text).await;
        }
        if !ours.is_empty() {
            return;
        }
    }
}

/// The port of a listening socket, and whether its address is the wildcard.
fn listener(line: &str) -> Option<(u16, bool)> {
    let mut fields = line.split_whitespace();
    let (address, port) = fields.nth(1)?.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    (fields.nth(1)? == LISTEN).then(|| (port, address.bytes().all(|digit| digit == b'0')))
}
