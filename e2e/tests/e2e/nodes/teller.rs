//! Continuous payments with `byz call` through the Service, from a pod on the control plane's node.
//!
//! A port forward would bypass the Service, which keeps a dead node's pod for most of a minute.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::kind::CONTROL_PLANE;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Cluster, Service};
use serde_json::{Value, json};

const OPENING: usize = 1_000_000;

/// Between two payments.
const PAUSE: Duration = Duration::from_millis(200);

const TRUST: [&str; 3] = [
    "--policy=/policy/policy",
    "--checkpoint=/tmp/checkpoint",
    "--epochs=/tmp/epochs",
];

pub(super) struct Teller {
    client: Client,
    stop: Arc<AtomicBool>,
    /// How long each payment took, with the start of `kubectl exec`.
    waits: Arc<Mutex<Vec<Duration>>>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Clone)]
struct Client {
    cluster: Cluster,
    namespace: String,
    gateway: String,
}

impl Teller {
    pub(super) fn start(cluster: Cluster, service: &Service) -> Self {
        let client = Client::start(cluster, service);
        for owner in ["payer", "payee"] {
            let account = json!({"owner": owner, "opening": OPENING});
            client.call("/accounts", &["--json", &account.to_string()]);
        }
        let (stop, waits) = (
            Arc::<AtomicBool>::default(),
            Arc::<Mutex<Vec<_>>>::default(),
        );
        let (payer, stopped, record) = (client.clone(), stop.clone(), waits.clone());
        let thread = thread::spawn(move || {
            let payment = json!({"from": "payer", "to": "payee", "amount": 1}).to_string();
            for paid in (1..).take_while(|_| !stopped.load(Ordering::Relaxed)) {
                let started = Instant::now();
                let response = payer.call("/payments", &["--json", &payment]);
                let took = started.elapsed();
                assert_eq!(response["to"]["balance"], OPENING + paid, "payment {paid}");
                record.lock().expect("no holder panics").push(took);
                thread::sleep(PAUSE);
            }
        });
        Self {
            client,
            stop,
            waits,
            thread: Some(thread),
        }
    }

    /// The number of verified payments.
    pub(super) fn so_far(&self) -> usize {
        self.waits.lock().expect("no holder panics").len()
    }

    /// Waits for five more payments, and returns the longest wait since payment number `first`.
    pub(super) fn longest_since(&self, first: usize) -> Duration {
        let target = self.so_far() + 5;
        eventually("five more payments", LIMIT, || {
            let failed = self.thread.as_ref().is_none_or(JoinHandle::is_finished);
            assert!(!failed, "a payment failed");
            let paid = self.so_far();
            (paid >= target).then_some(()).ok_or(paid.to_string())
        });
        let waits = self.waits.lock().expect("no holder panics");
        waits[first..].iter().copied().max().unwrap_or_default()
    }

    /// Stops, and checks that the balances show each payment exactly once.
    pub(super) fn settle(mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let thread = self.thread.take().expect("it pays until now");
        thread.join().expect("no payment failed");
        let paid = self.so_far();
        for (owner, balance) in [("payer", OPENING - paid), ("payee", OPENING + paid)] {
            let account = self.client.call(&format!("/accounts/{owner}"), &[]);
            assert_eq!(account["balance"], balance);
        }
        println!("    {paid} verified payments, none lost or repeated");
    }
}

impl Drop for Teller {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl Client {
    fn start(cluster: Cluster, service: &Service) -> Self {
        let (name, namespace) = (service.name(), service.namespace());
        // By its address, because the cluster's DNS may be on the node that dies.
        let object = cluster.json(&["service", name, "--namespace", namespace]);
        let address = object["spec"]["clusterIP"].as_str();
        let gateway = format!("http://{}", address.expect("a Service has an address"));
        // The image has no shell, so an unused proxy keeps the container running.
        let idle = [
            "proxy",
            &gateway,
            TRUST[0],
            "--checkpoint=/tmp/a",
            "--epochs=/tmp/b",
        ];
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "teller", "namespace": namespace},
            "spec": {
                "nodeName": CONTROL_PLANE,
                "terminationGracePeriodSeconds": 1,
                "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
                "containers": [{
                    "name": "byz",
                    "image": "registry.invalid/byzantine/byz:dev",
                    "args": idle,
                    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
                    "volumeMounts": [
                        {"name": "policy", "mountPath": "/policy"},
                        {"name": "tmp", "mountPath": "/tmp"},
                    ],
                }],
                "volumes": [
                    {"name": "policy", "configMap": {"name": format!("{name}-epoch-0")}},
                    {"name": "tmp", "emptyDir": {}},
                ],
            },
        });
        cluster.apply(&pod.to_string());
        cluster.wait(namespace, "pod/teller", "condition=Ready", LIMIT);
        Self {
            cluster,
            namespace: namespace.to_owned(),
            gateway,
        }
    }

    /// The body of a verified response. `byz call` has its default time limits, and must succeed.
    fn call(&self, path: &str, options: &[&str]) -> Value {
        let url = format!("{}{path}", self.gateway);
        let exec = ["exec", "teller", "--namespace", &self.namespace, "--"];
        let call = ["/byz", "call", &url, "--fail-with-body"];
        let line = [&exec[..], &call, &TRUST, options].concat();
        serde_json::from_str(&self.cluster.kubectl(&line)).expect("the wallet responds with JSON")
    }
}
