//! Connects to `host:port`, with at most one DNS lookup running for each address.
//!
//! `getaddrinfo` cannot be canceled. A caller that times out therefore leaves its lookup to the next
//! caller instead of starting another. Lookups run on detached threads, because a Tokio runtime
//! waits for its blocking tasks before the process can exit.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::Mutex;

use tokio::net::TcpStream;
use tokio::sync::watch;

use super::tasks::lock;

type Lookup = io::Result<Vec<SocketAddr>>;

/// The running lookups: at most one for each peer, the app and the operator.
static RUNNING: Mutex<BTreeMap<String, watch::Receiver<Option<Lookup>>>> =
    Mutex::new(BTreeMap::new());

/// Resolves the address again, and connects to the first result that accepts.
pub async fn connect(address: &str) -> io::Result<TcpStream> {
    if let Ok(literal) = address.parse::<SocketAddr>() {
        return TcpStream::connect(literal).await;
    }
    let found = resolve(address, |name| Ok(name.to_socket_addrs()?.collect())).await?;
    TcpStream::connect(found.as_slice()).await
}

async fn resolve(address: &str, query: impl FnOnce(&str) -> Lookup + Send + 'static) -> Lookup {
    let mut running = join_or_start(address, query)?;
    let done = running.wait_for(Option::is_some).await;
    match done.as_deref() {
        Ok(Some(Ok(found))) => Ok(found.clone()),
        Ok(Some(Err(error))) => Err(io::Error::new(error.kind(), error.to_string())),
        _ => Err(io::Error::other("the DNS lookup ended without a result")),
    }
}

fn join_or_start(
    address: &str,
    query: impl FnOnce(&str) -> Lookup + Send + 'static,
) -> io::Result<watch::Receiver<Option<Lookup>>> {
    let mut running = lock(&RUNNING);
    if let Some(lookup) = running.get(address) {
        return Ok(lookup.clone());
    }
    let (result, lookup) = watch::channel(None);
    let name = address.to_owned();
    let thread = std::thread::Builder::new().name("resolver".to_owned());
    thread.spawn(move || {
        let found = query(&name);
        lock(&RUNNING).remove(&name);
        result.send_replace(Some(found));
    })?;
    running.insert(address.to_owned(), lookup.clone());
    Ok(lookup)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    const SHORT: Duration = Duration::from_millis(5);

    #[tokio::test]
    async fn callers_that_time_out_share_one_lookup_and_nothing_is_cached() {
        let (answer, awaited) = mpsc::channel();
        let slow = resolve("slow:1", move |_| awaited.recv().unwrap());
        assert!(timeout(SHORT, slow).await.is_err());
        let again = || resolve("slow:1", |_| Err(io::Error::other("a second lookup")));
        for _ in 0..10 {
            assert!(timeout(SHORT, again()).await.is_err());
        }
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let answering = async { answer.send(Ok(vec![address])).unwrap() };
        let (found, ()) = tokio::join!(biased; again(), answering);
        assert_eq!(found.unwrap(), [address]);
        assert_eq!(again().await.unwrap_err().to_string(), "a second lookup");
    }

    #[test]
    fn a_hanging_lookup_does_not_keep_the_runtime_from_ending() {
        let (_answer, awaited) = mpsc::channel::<()>();
        let hangs = move |_: &str| awaited.recv().map(|()| vec![]).map_err(io::Error::other);
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let found = runtime.block_on(async { timeout(SHORT, resolve("hangs:1", hangs)).await });
        assert!(found.is_err());
        drop(runtime);
    }

    #[tokio::test]
    async fn names_and_literal_addresses_connect() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        for host in ["127.0.0.1", "localhost"] {
            connect(&format!("{host}:{port}")).await.unwrap();
        }
        assert!(connect("no port").await.is_err());
    }
}
