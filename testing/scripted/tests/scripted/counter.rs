//! A counter that some requests break, and a service of it.
//!
//! | Path | Effect |
//! |---|---|
//! | `/hang` | Never responds, and blocks all other requests. |
//! | `/stall` | Blocks all requests during the fault `locked`. |
//! | `/explode` | Responds, and then exits. |
//! | `/store` | Gets a 500 without any effect during `full`, unless the app is `spared`. |
//! | `/heavy` | Exits without any effect during `scarce`, unless the app is `spared`. During `stuck`, it raises `blocked-REPLICA` and hangs. |
//! | `/fickle` | During `fickle`, closes the connection at the counts 0 and 1 in turn. |
//! | `/quiet` | Responds without the count. |
//! | `/regret` | Takes effect, and gets a 500. |
//! | `/first` | Gets a 500 without any effect unless the count is 0. |
//! | `/snapshot` | Gives the state on GET, and takes it on PUT. |
//! | `/skewed` | Responds with a wrong count during `skewed`. During `fragile`, exits if the count is 0. |
//!
//! It has one thread. After a start during `threaded`, only calls wait for one another.

use std::cell::Cell;
use std::fs;
use std::future::pending;
use std::time::Duration;

use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, Service};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::sleep;

struct App {
    process: Process,
    count: Cell<u64>,
    ordinal: Cell<u64>,
    one_call: Mutex<()>,
}

impl App {
    async fn main(process: Process) -> u8 {
        let stored = fs::read(process.directory.join("count.json")).ok();
        let (count, ordinal) =
            stored.map_or((0, 0), |bytes| serde_json::from_slice(&bytes).unwrap());
        let threads = if process.has("threaded") {
            usize::MAX
        } else {
            1
        };
        let app = Self {
            process,
            count: count.into(),
            ordinal: ordinal.into(),
            one_call: Mutex::default(),
        };
        app.process
            .serve_at_most(threads, async |request| app.handle(request).await)
            .await
            .code()
    }

    async fn handle(&self, request: Request) -> Reply {
        match (request.ordinal(), &*request.method, &*request.path) {
            (Some(ordinal), method, path) => {
                let _turn = self.one_call.lock().await;
                let amount = u64::from(method == "POST" && self.process.kind != "None");
                match self.fault(path).await {
                    Some(reply) => reply,
                    None => self.call(path, ordinal, amount),
                }
            }
            (None, "PUT", _) => {
                self.count
                    .set(serde_json::from_slice(&request.body).unwrap());
                Reply::json(200, &())
            }
            (None, _, "/snapshot") => Reply::json(200, &self.count.get()),
            (None, ..) => Reply::json(200, &json!({"ordinal": self.ordinal.get()})),
        }
    }

    async fn fault(&self, path: &str) -> Option<Reply> {
        let (process, count) = (&self.process, self.count.get());
        while path == "/stall" && process.has("locked") {
            sleep(Duration::from_millis(100)).await;
        }
        let drops = process.own("drops");
        match path {
            "/hang" => pending().await,
            "/heavy" if process.has("stuck") => {
                process.faults.add(process.own("blocked"));
                pending().await
            }
            "/heavy" if process.has("scarce") && !process.has("spared") => Some(Reply::crash()),
            "/store" if process.has("full") && !process.has("spared") => {
                Some(Reply::json(500, &"full"))
            }
            "/skewed" if process.has("fragile") && count == 0 => Some(Reply::crash()),
            "/fickle" if process.has("fickle") && process.faults.count(&drops) % 2 == count => {
                process.faults.add(drops);
                Some(Reply::dropped())
            }
            "/first" if count > 0 => Some(Reply::json(500, &"too late")),
            _ => None,
        }
    }

    fn call(&self, path: &str, ordinal: u64, amount: u64) -> Reply {
        if self.ordinal.replace(ordinal) != ordinal {
            self.count.update(|count| count + amount);
        }
        let (process, count) = (&self.process, self.count.get());
        if matches!(&*process.kind, "Durable" | "Directory") {
            fs::write(
                process.directory.join("count.json"),
                json!([count, ordinal]).to_string(),
            )
            .unwrap();
        }
        match path {
            "/regret" => Reply::json(500, &count),
            "/quiet" => Reply::json(200, &"done"),
            "/skewed" if process.has("skewed") => Reply::json(200, &(count + 10)),
            "/explode" => Reply::json(200, &count).then_exit(1),
            _ => Reply::json(200, &count),
        }
    }
}

pub(crate) struct Counter {
    pub(crate) service: Service,
}

impl Counter {
    pub(crate) fn launch(kind: &str) -> Launch {
        let launch = Launch::new(kind, App::main).with(json!({"app": {"timeout": "3s"}}));
        match kind {
            // These types default to `determinism: Own`.
            "None" | "Durable" => launch.with(json!({"app": {"determinism": Value::Null}})),
            _ => launch,
        }
    }

    pub(crate) async fn start(kind: &str) -> Self {
        Self::of(Self::launch(kind)).await
    }

    pub(crate) async fn of(launch: Launch) -> Self {
        Self {
            service: launch.start().await,
        }
    }

    pub(crate) async fn send(&self, call: &Call) -> (u16, String) {
        let response = self.service.client().call(call, 1).await.verified;
        (
            response.leaf.status,
            String::from_utf8_lossy(&response.body).into_owned(),
        )
    }

    /// Sends a POST with a new key, and returns the certified status.
    pub(crate) async fn write(&self, path: &str) -> u16 {
        self.send(&Call::post(path, &json!(1), self.key())).await.0
    }

    pub(crate) async fn read(&self, path: &str) -> (u16, String) {
        self.send(&Call::get(path, self.key())).await
    }

    fn key(&self) -> String {
        self.service.faults.add("keys");
        format!("key-{}", self.service.faults.count("keys"))
    }

    /// Sends writes that fail, and would succeed later.
    pub(crate) async fn fail_to_store(&self, writes: usize) {
        self.service.faults.add("full");
        for _ in 0..writes {
            assert_eq!(self.write("/store").await, 500);
        }
        self.service.faults.clear("full");
    }

    /// Asserts that the apps have this count. Replica 2 is paused for the read, so it is certified
    /// only if all other apps have it.
    pub(crate) async fn has(&self, count: u64) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
        self.service.pause(2);
        assert_eq!(self.read("/").await, (200, count.to_string()));
        self.service.resume(2);
    }

    pub(crate) async fn all_ready(&self) {
        for replica in self.service.replicas() {
            self.service.ready(replica).await;
        }
    }

    /// A member votes only if it knows the releases of all others.
    pub(crate) async fn all_connected(&self) {
        for replica in self.service.replicas() {
            let linked = async || {
                let peers = self.service.status(replica).await?.peers;
                Some(peers.iter().filter(|peer| peer.connected).count())
            };
            until("all are connected", linked, |count| *count == Some(3)).await;
        }
    }
}
