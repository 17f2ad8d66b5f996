//! The admin port while a replica waits for disk space, or opens and checks its ledger, which takes
//! minutes for a large one.

use std::convert::Infallible;
use std::sync::Arc;

use byzantine_base::runtime::tasks::run_blocking;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::server::{Page, Pages, before_start, serve};

/// Runs blocking work, and meanwhile reports the replica as alive and not ready.
pub(crate) async fn while_opening<T: Send + 'static>(
    listener: Option<&TcpListener>,
    open: impl FnOnce() -> T + Send + 'static,
) -> T {
    let since = Instant::now();
    let serving = async {
        if let Some(listener) = listener {
            let seconds = move || since.elapsed().as_secs();
            let reason = move || format!("checking the ledger for {} s so far; wait", seconds());
            serve_unready(listener, reason).await;
        }
        std::future::pending::<Infallible>().await
    };
    tokio::select! {
        opened = run_blocking(open) => opened,
        never = serving => match never {},
    }
}

/// Reports the replica as alive, and as not ready for `reason`, until it is dropped.
pub(crate) async fn serve_unready(
    listener: &TcpListener,
    reason: impl Fn() -> String + Send + Sync + 'static,
) {
    serve(Arc::new(Unready(Box::new(reason))), listener).await;
}

struct Unready(Box<dyn Fn() -> String + Send + Sync>);

impl Pages for Unready {
    async fn page(&self, path: &str) -> Option<Page> {
        before_start(path, &self.0())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpStream;

    use byzantine_test_support::PATIENCE;

    use super::*;

    #[tokio::test]
    async fn probes_are_answered_while_the_work_blocks() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let get = move |path: &str| {
            let (mut stream, mut text) = (TcpStream::connect(address).unwrap(), String::new());
            stream.set_read_timeout(Some(PATIENCE)).unwrap();
            write!(stream, "GET {path} HTTP/1.1\r\nhost: a\r\n\r\n").unwrap();
            stream.read_to_string(&mut text).unwrap();
            text
        };
        let probes = move || ["/livez", "/readyz"].map(get);
        let [live, ready] = while_opening(Some(&listener), probes).await;
        assert!(live.starts_with("HTTP/1.1 200"), "{live}");
        assert!(ready.starts_with("HTTP/1.1 503"), "{ready}");
        assert!(ready.contains("checking the ledger"), "{ready}");
    }
}
