//! Three banks, each a `byz run` of its manifest in `examples/bank`, that know each other.

pub mod client;
pub mod ledgers;
pub mod model;
pub mod order;
pub mod payment;
pub mod settlement;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use byzantine_adversary::Fault;
use byzantine_proof::SecretKey;
use futures_util::future::join_all;
use serde_json::json;
use tempfile::TempDir;

use crate::console::Console;
use crate::group::Group;
use crate::programs::{byz, program, repository};
use crate::service::{Launch, Service};
use client::BankClient;

/// The banks' indexes in every array of three. V is the virtual bank between A and B.
pub const A: usize = 0;
pub const V: usize = 1;
pub const B: usize = 2;

/// The names of their manifests, and of each bank at its peers.
pub const NAMES: [&str; 3] = ["a", "v", "b"];

/// Each currency's code and issuer.
pub const CURRENCIES: [(&str, usize); 2] = [("EUR", A), ("USD", B)];

/// Of each currency. It starts in the wallet of its issuer's administrator.
pub const SUPPLY: i64 = 1_000_000;

#[derive(Debug, Clone, Default)]
pub struct Setup {
    /// Each bank's faulty replica.
    pub faults: [Option<(u8, Fault)>; 3],
    /// How much A and B may owe each other. Without it, only V connects them.
    pub direct_limit: Option<i64>,
}

/// The running banks. Dropping them kills every process.
pub struct Banks {
    pub services: [Service; 3],
    pub clients: [BankClient; 3],
    pub administrators: [Identity; 3],
    /// The full names of [`CURRENCIES`].
    pub currencies: [String; 2],
    setup: Setup,
    directory: TempDir,
}

/// A client's key, and the file that `byz call --identity` reads it from.
pub struct Identity {
    pub secret: SecretKey,
    pub file: PathBuf,
}

/// A running `bank courier`. Dropping it kills the process.
pub struct Courier {
    pub process: Group,
    pub console: Console,
}

impl Setup {
    /// How much `peer` may owe `bank` in each currency, if they are peers.
    pub fn limit(&self, bank: usize, peer: usize) -> Option<i64> {
        match (bank, peer) {
            _ if bank == peer => None,
            (V, _) | (_, V) => Some(SUPPLY),
            _ => self.direct_limit,
        }
    }
}

impl Banks {
    /// Starts the banks, registers them with each other, and issues the currencies.
    pub async fn start(setup: Setup) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let file = |name| directory.path().join(format!("administrator-{name}.pem"));
        let administrators = NAMES.map(|name| Identity::generate(file(name)));
        let launches = [A, V, B].map(|bank| {
            let launch = launch(NAMES[bank], &administrators[bank], directory.path());
            match setup.faults[bank] {
                Some((replica, fault)) => launch.with_fault(replica, fault),
                None => launch,
            }
        });
        let [a, v, b] = launches.map(Launch::start);
        let services: [Service; 3] = tokio::join!(a, v, b).into();
        let clients = services.each_ref().map(BankClient::new);
        let banks = Self {
            currencies: CURRENCIES.map(|(code, bank)| format!("{code}@{}", clients[bank].origin())),
            services,
            clients,
            administrators,
            setup,
            directory,
        };
        join_all([A, V, B].map(|bank| banks.configure(bank))).await;
        banks
    }

    pub const fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Generates a key whose file lasts as long as the banks.
    pub fn identity(&self, name: &str) -> Identity {
        Identity::generate(self.directory.path().join(format!("{name}.pem")))
    }

    /// Starts `bank courier` for all three, under a guard that ends it when this process dies.
    pub fn courier(&self, options: &[&str]) -> Courier {
        let mut command = Command::new(program("byz"));
        command.args(["guard", "--pid-file"]);
        command.arg(self.directory.path().join("courier.pid"));
        command.arg("--").arg(program("bank")).arg("courier");
        for client in &self.clients {
            command.args(["--bank", &client.gateways().join(",")]);
        }
        let console = Console::new(&self.directory.path().join("courier.log"));
        console.attach(command.args(options).stdin(Stdio::piped()));
        let process = Group::start(&mut command);
        Courier { process, console }
    }

    pub async fn stop(&mut self) {
        join_all(self.services.each_mut().map(Service::stop)).await;
    }

    async fn configure(&self, bank: usize) {
        let policy = |bank: usize| {
            let text = std::fs::read_to_string(self.services[bank].policy_file());
            text.expect("a running service has a policy file")
        };
        let own = json!({ "policy": policy(bank) });
        let mut requests = vec![("PUT", "/banks/self".to_owned(), own)];
        for peer in [A, V, B] {
            let Some(limit) = self.setup.limit(bank, peer) else {
                continue;
            };
            let [euro, dollar] = &self.currencies;
            let limits = json!({ euro: limit, dollar: limit });
            let body = json!({ "policy": policy(peer), "limits": limits, "trust": "contract" });
            requests.push(("PUT", format!("/banks/{}", NAMES[peer]), body));
        }
        for (code, _) in CURRENCIES.iter().filter(|(_, issuer)| *issuer == bank) {
            let body = json!({ "code": code, "supply": SUPPLY });
            requests.push(("POST", "/currencies".to_owned(), body));
        }
        let signer = Some(&self.administrators[bank].secret);
        for (method, target, body) in requests {
            let call = self.clients[bank].call(method, &target, body.to_string().into(), signer);
            let answer = call.await;
            assert!(answer.status < 300, "{method} {target}: {}", answer.json);
        }
    }
}

impl Identity {
    fn generate(file: PathBuf) -> Self {
        let ran = byz(["keygen", "--client", &file.to_string_lossy()]);
        assert_eq!(ran.code, Some(0), "byz keygen: {}", ran.errors);
        let text = std::fs::read_to_string(&file).expect("byz keygen wrote the file");
        let encoded: String = text.lines().filter(|it| !it.starts_with('-')).collect();
        let der = BASE64_STANDARD.decode(encoded).expect("the file is PEM");
        let seed = der.last_chunk().expect("PKCS #8 ends with the seed");
        let secret = SecretKey::from_seed(seed);
        Self { secret, file }
    }

    /// The public key, which names its wallet.
    pub fn key(&self) -> String {
        self.secret.public_key().to_base64()
    }
}

/// The bank's manifest with its administrator filled in.
fn launch(name: &str, administrator: &Identity, directory: &Path) -> Launch {
    let manifest = repository().join(format!("examples/bank/{name}.yaml"));
    let text = std::fs::read_to_string(manifest).expect("each bank has a manifest");
    let path = directory.join(format!("{name}.yaml"));
    let text = text.replace("ADMINISTRATOR_KEY", &administrator.key());
    std::fs::write(&path, text).expect("a temporary file can be written");
    let launch = Launch::command(&[]);
    launch.with_options(&["--no-project", "-f", &path.to_string_lossy()])
}
