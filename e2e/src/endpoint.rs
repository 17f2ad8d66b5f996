//! How a test reaches a Service of the cluster.
//!
//! On a node of the cluster, it uses the Service's address. Elsewhere, as
//! with kind, `kubectl port-forward` goes to one replica after the other, since it always picks the
//! same pod of a Service and ends with that pod.

use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use crate::cluster::Cluster;
use crate::forward::Forward;

/// Where a sidecar listens for clients.
const HTTP_PORT: u16 = 15080;

/// How long a reachable address takes to accept.
const REACHABLE: Duration = Duration::from_secs(2);

/// The client port of a service.
#[derive(Debug)]
pub struct Endpoint(Route);

#[derive(Debug)]
enum Route {
    Direct(String),
    Forwarded(Mutex<Forwarding>),
}

#[derive(Debug)]
struct Forwarding {
    namespace: String,
    service: String,
    replicas: Range<usize>,
    next: usize,
    running: Option<Forward>,
}

impl Endpoint {
    /// The endpoint of Service `service`, whose replicas listen on port 15080 behind it.
    pub fn to(cluster: Cluster, namespace: &str, service: &str, replicas: usize) -> Self {
        Self::through(cluster, namespace, service, service, 0..replicas)
    }

    /// The gateway of one replica, for a service with `spec.service.gateways`.
    pub fn to_replica(cluster: Cluster, namespace: &str, service: &str, replica: usize) -> Self {
        let name = format!("{service}-{replica}-http");
        Self::through(cluster, namespace, &name, service, replica..replica + 1)
    }

    fn through(
        cluster: Cluster,
        namespace: &str,
        name: &str,
        service: &str,
        replicas: Range<usize>,
    ) -> Self {
        let object = cluster.json(&["service", name, "--namespace", namespace]);
        let address = object["spec"]["clusterIP"].as_str().unwrap_or_default();
        let port = object["spec"]["ports"][0]["port"].as_u64().unwrap_or(80);
        let address = format!("{address}:{port}");
        if is_on_a_node(cluster) && reachable(&address) {
            return Self(Route::Direct(format!("http://{address}")));
        }
        Self(Route::Forwarded(Mutex::new(Forwarding {
            namespace: namespace.to_owned(),
            service: service.to_owned(),
            replicas,
            next: 0,
            running: None,
        })))
    }

    /// Where to send the next request.
    pub fn url(&self) -> String {
        match &self.0 {
            Route::Direct(url) => url.clone(),
            Route::Forwarded(forwarding) => locked(forwarding).url(),
        }
    }

    /// The last request failed: the next one should go elsewhere if it can.
    pub fn fail_over(&self) {
        if let Route::Forwarded(forwarding) = &self.0 {
            locked(forwarding).running = None;
        }
    }
}

fn locked(forwarding: &Mutex<Forwarding>) -> std::sync::MutexGuard<'_, Forwarding> {
    forwarding.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Elsewhere a Service's address belongs to another network, where something else may answer.
fn is_on_a_node(cluster: Cluster) -> bool {
    static IS_ON_A_NODE: OnceLock<bool> = OnceLock::new();
    *IS_ON_A_NODE.get_or_init(|| {
        let nodes = cluster.json(&["nodes"]);
        let nodes = nodes["items"].as_array().into_iter().flatten();
        let addresses = nodes
            .filter_map(|it| it["status"]["addresses"].as_array())
            .flatten();
        let mut internal = addresses.filter(|it| it["type"] == "InternalIP");
        internal.any(|it| {
            it["address"]
                .as_str()
                .is_some_and(|ip| UdpSocket::bind((ip, 0)).is_ok())
        })
    })
}

fn reachable(address: &str) -> bool {
    let connects = |address| TcpStream::connect_timeout(&address, REACHABLE).is_ok();
    address.parse::<SocketAddr>().is_ok_and(connects)
}

impl Forwarding {
    fn url(&mut self) -> String {
        for _ in self.replicas.clone() {
            if let Some(forward) = &mut self.running
                && forward.is_open()
            {
                return format!("http://127.0.0.1:{}", forward.port());
            }
            let pod = format!("pod/{}-{}-0", self.service, self.replicas.start + self.next);
            self.next = (self.next + 1) % self.replicas.len();
            self.running = Forward::to(&self.namespace, &pod, HTTP_PORT);
        }
        // Nobody listens there: the caller's request fails, and it tries again.
        "http://127.0.0.1:9".to_owned()
    }
}
