//! The load generator: clients that keep their connections, in a closed or an open loop.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use http::header::CONNECTION;
use http_body_util::BodyExt as _;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout_at};

use super::tally::Tally;
use super::workload::Workload;
use byzantine_harness::traffic::{Sender, connect, connect_http2};

/// A request fails if it has no response this long after it was due.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Keeps the clients of a closed loop from spinning on a server that refuses them.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(10);

/// When requests are sent.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Pace {
    /// Each client sends its next request when it has a response, until either limit is reached.
    Closed { duration: Duration, requests: u32 },
    /// Requests are due at a fixed rate. Latency counts from then, even if no client was free, so
    /// a stalled server cannot hide by holding back the load (coordinated omission).
    Open { per_second: u32, requests: u32 },
}

/// Clients that are spread evenly over a system's addresses.
pub(crate) struct Clients(Vec<Client>);

struct Client {
    address: SocketAddr,
    host: String,
    workload: Workload,
    sender: Option<Sender>,
}

/// Hands out the requests of one measurement.
struct Schedule {
    pace: Pace,
    start: Instant,
    taken: AtomicU32,
    /// In an open loop, one permit for each request that is due.
    due: Semaphore,
}

impl Pace {
    /// A closed loop that only time ends.
    pub(crate) const fn lasting(duration: Duration) -> Self {
        let requests = u32::MAX;
        Self::Closed { duration, requests }
    }
}

impl Clients {
    /// gRPC clients share one connection to each address, as those of etcd's library do.
    pub(crate) async fn new(addresses: &[SocketAddr], count: usize, workload: &Workload) -> Self {
        let mut connections = Vec::new();
        for address in addresses {
            let shared = if workload.is_grpc() {
                connect_http2(*address).await.ok()
            } else {
                None
            };
            connections.push((*address, shared));
        }
        let clients = connections.iter().cycle().take(count);
        let clients = clients.map(|(address, shared)| Client {
            address: *address,
            host: address.to_string(),
            workload: workload.clone(),
            sender: shared.clone().map(Sender::Http2),
        });
        Self(clients.collect())
    }

    /// Returns when every request has a response or has failed. Nothing is retried.
    pub(crate) async fn run(&mut self, pace: Pace) -> Tally {
        let schedule = Arc::new(Schedule {
            pace,
            start: Instant::now(),
            taken: AtomicU32::new(0),
            due: Semaphore::new(0),
        });
        if let Pace::Open { requests, .. } = pace {
            let schedule = Arc::clone(&schedule);
            std::thread::spawn(move || schedule.release(requests));
        }
        let tasks = self.0.drain(..).map(|it| it.run(Arc::clone(&schedule)));
        let finished = tasks.collect::<JoinSet<_>>().join_all().await;
        let mut all = Tally {
            elapsed: schedule.start.elapsed(),
            ..Tally::default()
        };
        for (client, tally) in finished {
            self.0.push(client);
            all.add(tally);
        }
        all
    }
}

impl Schedule {
    /// Runs on a thread, because Tokio's timers would add up to a millisecond to each latency.
    fn release(&self, requests: u32) {
        for number in 0..requests {
            std::thread::sleep(self.time(number).saturating_duration_since(Instant::now()));
            self.due.add_permits(1);
        }
    }

    fn time(&self, number: u32) -> Instant {
        match self.pace {
            Pace::Closed { .. } => Instant::now(),
            Pace::Open { per_second, .. } => {
                self.start + Duration::from_secs(number.into()) / per_second
            }
        }
    }

    /// Waits for the next request, and returns when it was due.
    async fn next(&self) -> Option<Instant> {
        let number = self.taken.fetch_add(1, Ordering::Relaxed);
        match self.pace {
            Pace::Closed { duration, requests } => {
                let in_time = number == 0 || self.start.elapsed() < duration;
                (number < requests && in_time).then(Instant::now)
            }
            Pace::Open { requests, .. } if number < requests => {
                // Permits are granted in the order of the calls, which is that of the numbers.
                self.due.acquire().await.ok()?.forget();
                Some(self.time(number))
            }
            Pace::Open { .. } => None,
        }
    }
}

impl Client {
    async fn run(mut self, schedule: Arc<Schedule>) -> (Self, Tally) {
        let mut tally = Tally::default();
        while let Some(due) = schedule.next().await {
            let sent = timeout_at((due + TIMEOUT).into(), self.send()).await;
            match sent.unwrap_or_else(|_| Err(format!("no response within {TIMEOUT:?}"))) {
                Ok(()) => tally.latencies.push(due.elapsed()),
                Err(error) => {
                    *tally.errors.entry(error).or_default() += 1;
                    sleep(PAUSE_AFTER_FAILURE).await;
                }
            }
        }
        (self, tally)
    }

    /// The connection is kept only if the exchange completes, and the server does not end it.
    async fn send(&mut self) -> Result<(), String> {
        let mut sender = match self.sender.take().filter(|it| !it.is_closed()) {
            Some(sender) => sender,
            None if self.workload.is_grpc() => Sender::Http2(connect_http2(self.address).await?),
            None => connect(self.address).await?,
        };
        let exchange = async {
            let response = sender.request(self.workload.request(&self.host)).await?;
            let (head, body) = response.into_parts();
            Ok::<_, hyper::Error>((head, body.collect().await?))
        };
        let (head, body) = exchange.await.map_err(|error| error.to_string())?;
        let ends = head.headers.get(CONNECTION).is_some_and(|it| it == "close");
        self.sender = (!ends).then_some(sender);
        let fields = body.trailers().unwrap_or(&head.headers);
        self.workload.judge(head.status, fields)?;
        self.workload.judge_body(|| body.to_bytes())
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use http::Response;
    use hyper::server::conn::http1;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use tokio::net::TcpListener;

    use super::*;

    /// One client of a server that takes `delay` for each request.
    async fn client(status: u16, delay: Duration) -> Clients {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let service = service_fn(
            move |request: http::Request<hyper::body::Incoming>| async move {
                request.collect().await.unwrap();
                sleep(delay).await;
                let response = Response::builder().status(status).body(String::new());
                Ok::<_, Infallible>(response.unwrap())
            },
        );
        tokio::spawn(async move {
            let stream = TokioIo::new(listener.accept().await.unwrap().0);
            http1::Builder::new()
                .serve_connection(stream, service)
                .await
        });
        Clients::new(&[address], 1, &Workload::add(100)).await
    }

    #[tokio::test]
    async fn an_open_loop_counts_the_wait_for_a_free_client() {
        let (per_second, requests) = (1000, 10);
        let mut clients = client(200, Duration::from_millis(10)).await;
        let tally = clients
            .run(Pace::Open {
                per_second,
                requests,
            })
            .await;
        assert_eq!((tally.latencies.len(), tally.failed()), (10, 0));
        // The last request is due after 9 ms, and cannot end before 100 ms.
        assert!(tally.percentile(100) >= 91.0, "{tally:?}");
    }

    #[tokio::test]
    async fn refused_requests_are_counted_as_failed() {
        let (duration, requests) = (Duration::MAX, 3);
        let mut clients = client(503, Duration::ZERO).await;
        let tally = clients.run(Pace::Closed { duration, requests }).await;
        assert_eq!((tally.latencies.len(), tally.failed()), (0, 3));
    }
}
