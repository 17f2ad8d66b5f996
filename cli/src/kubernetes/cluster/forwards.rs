//! One port forward for each replica, opened when it is needed, and again after it has failed.
//!
//! A forward is bound to one pod. The client knows each as a gateway, and fails over between them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use byzantine_resource::names::HTTP_PORT;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http::Uri;
use tokio::sync::{SetOnce, watch};
use tokio::time::{sleep, timeout};

use super::Sighting;
use crate::client::http_client::{HttpClient, Tunnels};
use crate::kubernetes::kubectl::{Forward, Kubectl};

pub(super) const RECREATED: &str = "it was deleted and created again, with other keys";

/// Precedes the ordinal in the host of a gateway's URL.
const HOST_PREFIX: &str = "replica-";

/// How long the first forward may take to open before another pod is tried as well.
const HEAD_START: Duration = Duration::from_millis(700);

/// How long a list of the pods is used.
const SIGHTING_LIFETIME: Duration = Duration::from_secs(3);

/// How long a forward that did not open is not tried again.
const FAILURE_LIFETIME: Duration = Duration::from_secs(1);

/// kubectl does not notice that a node has died, so each forward is probed with this page.
const PROBE_PAGE: &str = "/.well-known/byzantine/service";
const PROBE_PERIOD: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);

/// The local address of a forward or why it has none, once that is known.
type Opened = Option<Result<SocketAddr, String>>;

pub(super) struct Forwards {
    kubectl: Kubectl,
    name: String,
    genesis: Option<String>,
    sighting: tokio::sync::Mutex<Sighting>,
    /// By ordinal. A channel is closed when its forward has ended.
    slots: BTreeMap<u64, Mutex<watch::Receiver<Opened>>>,
    recreated: SetOnce<()>,
}

impl Forwards {
    pub(super) fn new(kubectl: &Kubectl, name: &str, sighting: Sighting) -> Arc<Self> {
        let closed = |ordinal| (ordinal, Mutex::new(watch::channel(None).1));
        Arc::new(Self {
            kubectl: kubectl.clone(),
            name: name.to_owned(),
            genesis: sighting.genesis().map(str::to_owned),
            slots: sighting.replicas().map(closed).collect(),
            sighting: sighting.into(),
            recreated: SetOnce::new(),
        })
    }

    /// Opens one forward, and returns the URLs of all gateways with that one first.
    pub(super) async fn open_any(self: &Arc<Self>) -> Result<Vec<Uri>, String> {
        let (mut untried, mut opening) = (self.slots.keys(), FuturesUnordered::new());
        let mut failures = String::new();
        let first = loop {
            let open = async |ordinal: &u64| (*ordinal, self.address(*ordinal).await);
            opening.extend(untried.next().map(open));
            match timeout(HEAD_START, opening.next()).await {
                Ok(Some((ordinal, Ok(_)))) => break ordinal,
                Ok(Some((ordinal, Err(why)))) => {
                    failures = format!("{failures}\n  replica {ordinal}: {why}");
                }
                Ok(None) => return Err(format!("no port forward opens{failures}")),
                Err(_) => {}
            }
        };
        // Those before it have failed or are slow.
        let ordinals = self.slots.range(first..).chain(self.slots.range(..first));
        let url = |(ordinal, _)| format!("http://{HOST_PREFIX}{ordinal}").parse();
        Ok(ordinals.map(|it| url(it).expect("it is a URL")).collect())
    }

    pub(super) fn open_all(self: &Arc<Self>) {
        for ordinal in self.slots.keys() {
            self.slot(*ordinal);
        }
    }

    pub(super) async fn recreated(&self) {
        self.recreated.wait().await;
    }

    async fn address(self: &Arc<Self>, ordinal: u64) -> Result<SocketAddr, String> {
        let mut slot = self.slot(ordinal);
        let opened = slot.wait_for(Option::is_some).await;
        let opened = opened.ok().and_then(|it| it.clone());
        opened.unwrap_or_else(|| Err("the port forward has ended".to_owned()))
    }

    /// A task of its own opens the forward, so that a request that gives up does not undo that.
    fn slot(self: &Arc<Self>, ordinal: u64) -> watch::Receiver<Opened> {
        let slot = self.slots[&ordinal].lock();
        let mut slot = slot.unwrap_or_else(PoisonError::into_inner);
        if slot.has_changed().is_err() {
            let (sender, receiver) = watch::channel(None);
            tokio::spawn(Arc::clone(self).keep(ordinal, sender));
            *slot = receiver;
        }
        slot.clone()
    }

    async fn keep(self: Arc<Self>, ordinal: u64, opened: watch::Sender<Opened>) {
        match self.open(ordinal).await {
            Ok(forward) => {
                let address = forward.address();
                opened.send_replace(Some(Ok(address)));
                tokio::select! {
                    () = forward.ended() => {}
                    () = stops_responding(address) => {}
                }
            }
            Err(why) => {
                opened.send_replace(Some(Err(why)));
                sleep(FAILURE_LIFETIME).await;
            }
        }
    }

    async fn open(&self, ordinal: u64) -> Result<Forward, String> {
        let pod = self.pod(ordinal).await?;
        let forward = self.kubectl.forward(&pod, HTTP_PORT).await;
        forward.map_err(|error| format!("pod {pod}: {}", error.cause()))
    }

    async fn pod(&self, ordinal: u64) -> Result<String, String> {
        let mut sighting = self.sighting.lock().await;
        if sighting.time.elapsed() > SIGHTING_LIFETIME {
            let taken = Sighting::take(&self.kubectl, &self.name).await;
            let taken = taken.map_err(|error| error.cause())?;
            *sighting = taken.ok_or("the service was deleted")?;
        }
        let genesis = sighting.genesis().ok_or("the service is starting")?;
        if Some(genesis) != self.genesis.as_deref() {
            // Another replica's forward may have noticed it first.
            let _ = self.recreated.set(());
            return Err(RECREATED.to_owned());
        }
        sighting.pod(ordinal).map(str::to_owned)
    }
}

impl Tunnels for Arc<Forwards> {
    fn entrance<'a>(&'a self, host: &'a str) -> BoxFuture<'a, Result<SocketAddr, String>> {
        let ordinal = host
            .strip_prefix(HOST_PREFIX)
            .and_then(|it| it.parse().ok());
        let ordinal = ordinal.filter(|it| self.slots.contains_key(it));
        Box::pin(async move { self.address(ordinal.ok_or("it is no replica")?).await })
    }
}

async fn stops_responding(address: SocketAddr) {
    let url = format!("http://{address}{PROBE_PAGE}").parse();
    let (http, url) = (HttpClient::new(), url.expect("it is a URL"));
    // A gateway may close an idle connection just as it is used, so one failure proves nothing.
    let mut failures = 0;
    while failures < 2 {
        sleep(PROBE_PERIOD).await;
        match timeout(PROBE_TIMEOUT, http.get(&url, Duration::MAX)).await {
            Ok(Ok(_)) => failures = 0,
            Ok(Err(_)) => failures += 1,
            Err(_) => return,
        }
    }
}
