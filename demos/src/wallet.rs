//! The wallet's demo: `cargo xtask demo` builds and runs it.
//!
//! The wallet runs on four replicas, the primary is killed in the middle of payments, and every
//! answer is checked: as it comes, and offline by `byz verify`. All values shown are seen.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use byzantine_harness::comeback::caught_up;
use byzantine_harness::programs::{byz, program};
use byzantine_harness::raw::exchange_raw;
use byzantine_harness::service::{Launch, Part, Service};
use byzantine_harness::{Acknowledged, Call, Client};
use clap::Parser;
use serde_json::json;

use crate::narration::{say, step};

/// Who opens accounts, and with what.
const OPENING: [(&str, u64); 2] = [("ada", 100), ("bob", 50)];

/// Payments before the primary is killed, and after.
const PAYMENTS: usize = 6;

/// Runs the wallet on four replicas, kills one, and checks every proof.
#[derive(Parser)]
pub(crate) struct Arguments {
    /// Leave the service running afterwards, until Ctrl-C
    #[arg(long)]
    keep: bool,
}

#[tokio::main]
pub(crate) async fn run(arguments: &Arguments) {
    println!("A wallet on four replicas, of which any one may crash or lie.");
    let beginning = Instant::now();
    let mut service = Launch::wallet().start().await;
    let mut scenario = Scenario::begin(&service).await;
    scenario.open_accounts().await;
    scenario.pay(0..PAYMENTS).await;
    kill(&service, scenario.primary);
    scenario.pay(PAYMENTS..2 * PAYMENTS).await;
    scenario.check_sums().await;
    wait_for_return(&mut service, scenario.primary).await;
    let responses = scenario.ask_again_without_knowing_of_proofs(&service);
    if !arguments.keep {
        step("Stopping everything: what follows needs no network and no service.");
        service.stop().await;
    }
    verify_offline(&responses, &service.policy_file());
    println!(
        "\nOne of four replicas, the primary, died in the middle. No payment was lost or made \
         twice,\nthe total never changed, and every response carries the signatures of a quorum.\n\
         All of this took {:.1} s.\n\
         \nNext: byz run -- YOUR-PROGRAM, or docs/guides/quickstart.md.",
        beginning.elapsed().as_secs_f64()
    );
    if arguments.keep {
        stay(&mut service).await;
    }
}

/// What has happened so far.
struct Scenario {
    client: Arc<Client>,
    primary: u8,
    balances: [u64; 2],
    /// Every request with its first answer.
    answered: Vec<(Call, Acknowledged)>,
}

impl Scenario {
    async fn begin(service: &Service) -> Self {
        let status = service
            .status(0)
            .await
            .expect("a replica that is ready has a status");
        let primary = status.primary;
        step(&format!(
            "Four replicas are up, each a wallet and a sidecar. Replica {primary} is the primary: \
             it proposes the order of requests."
        ));
        Self {
            client: service.client(),
            primary,
            balances: OPENING.map(|(_, opening)| opening),
            answered: Vec::new(),
        }
    }

    async fn open_accounts(&mut self) {
        step("Opening two accounts, each through another replica's gateway.");
        for (owner, opening) in OPENING {
            let body = json!({ "owner": owner, "opening": opening });
            let opened = self
                .call(Call::post("/accounts", &body, format!("open-{owner}")))
                .await;
            say(&format!("{owner} has {opening}: {}", proof(&opened)));
        }
    }

    /// Ada pays bob, bob pays ada, and so on, through one gateway after the other.
    async fn pay(&mut self, numbers: std::ops::Range<usize>) {
        step("Paying, through one gateway after the other.");
        let mut longest = 0;
        for number in numbers {
            let (from, to, amount) = (number % 2, (number + 1) % 2, 3 + number as u64);
            let (payer, receiver) = (OPENING[from].0, OPENING[to].0);
            let body = json!({ "from": payer, "to": receiver, "amount": amount });
            let beginning = Instant::now();
            let paid = self
                .call(Call::post("/payments", &body, format!("payment-{number}")))
                .await;
            let took = beginning.elapsed().as_millis();
            self.balances[from] -= amount;
            self.balances[to] += amount;
            longest = longest.max(took);
            say(&format!(
                "{payer} → {receiver}: {amount} ({took} ms), {}",
                proof(&paid)
            ));
        }
        say(&format!("The longest wait was {longest} ms."));
    }

    async fn check_sums(&mut self) {
        step("Asking for balances and the total.");
        let balances = self.call(Call::get("/balances", "balances")).await.json();
        let total = self.call(Call::get("/total", "total")).await.json();
        let accounts = OPENING.iter().zip(self.balances);
        let expected =
            accounts.map(|((owner, _), balance)| json!({ "balance": balance, "owner": owner }));
        assert_eq!(
            balances,
            expected.collect::<serde_json::Value>(),
            "the balances"
        );
        let sum: u64 = OPENING.iter().map(|(_, opening)| opening).sum();
        assert_eq!(total["total"], json!(sum), "the total");
        say(&format!("balances {balances}, total {sum}, as expected."));
    }

    /// Every request once more, from a client that ignores proofs: the same key gives the first
    /// answer, and runs nothing again. Returns where the responses are saved.
    fn ask_again_without_knowing_of_proofs(&self, service: &Service) -> Vec<PathBuf> {
        step("Sending every request again under its key, at another gateway, as curl would.");
        let mut saved = Vec::new();
        for (number, (call, first)) in self.answered.iter().enumerate() {
            let other = u8::try_from((first.gateway + 1) % 4).expect("there are four gateways");
            let address = service.gateway_address(other);
            let response = exchange_raw(address, &as_bytes(call, &address.to_string()));
            assert!(
                response.ends_with(&first.verified.body),
                "{call:?} was answered differently"
            );
            let path = service.data().join(format!("response-{number:02}"));
            std::fs::write(&path, &response).expect("the data directory takes a file");
            saved.push(path);
        }
        say(&format!(
            "{} responses, each equal to the first one; saved.",
            saved.len()
        ));
        saved
    }

    async fn call(&mut self, call: Call) -> Acknowledged {
        let gateway = self.answered.len() % self.client.gateways();
        let answer = self.client.call(&call, gateway).await;
        self.answered.push((call, answer.clone()));
        answer
    }
}

/// Who signed an answer, and where it stands.
fn proof(answer: &Acknowledged) -> String {
    let signers = answer.verified.signers.iter().map(ToString::to_string);
    let (sequence, index) = answer.leaf();
    format!(
        "request {sequence}.{index}, signed by {}",
        signers.collect::<Vec<_>>().join(", ")
    )
}

fn kill(service: &Service, victim: u8) {
    let [sidecar, app] = [Part::Sidecar, Part::App].map(|part| {
        let process = service.pid(victim, part).expect("the primary runs");
        service.kill(victim, part);
        process
    });
    step(&format!(
        "Killed replica {victim}, the primary: sidecar (process {sidecar}) and wallet (process \
         {app}), with SIGKILL."
    ));
}

/// `byz run` starts it again; it fetches what it missed and votes again.
async fn wait_for_return(service: &mut Service, victim: u8) {
    step(&format!(
        "Waiting until replica {victim} has restarted and caught up."
    ));
    let beginning = Instant::now();
    caught_up(service, victim).await;
    let status = service.status(victim).await.unwrap_or_default();
    say(&format!(
        "{:.1} s later its ledger matches the others': {} entries, root {}.",
        beginning.elapsed().as_secs_f64(),
        status.ledger_size,
        status.ledger_root
    ));
}

/// The same request as bytes, from a client that has never heard of proofs.
fn as_bytes(call: &Call, host: &str) -> Vec<u8> {
    let (method, target, length) = (call.method, &call.target, call.body.len());
    let fields = call.headers();
    let fields = fields
        .iter()
        .map(|(name, value)| format!("{name}: {value}\r\n"));
    let fields: String = fields.collect();
    let fixed = format!("Host: {host}\r\nConnection: close\r\nContent-Length: {length}\r\n");
    let head = format!("{method} {target} HTTP/1.1\r\n{fixed}{fields}\r\n");
    [head.as_bytes(), &call.body].concat()
}

fn verify_offline(responses: &[PathBuf], policy: &Path) {
    step("Verifying every saved response with `byz verify`, offline, against the policy file.");
    let verify = |path: &Path| {
        let (policy, path) = (policy.to_string_lossy(), path.to_string_lossy());
        byz(["verify", "--policy", &policy, &path])
    };
    for path in responses {
        let verified = verify(path);
        assert_eq!(
            verified.code,
            Some(0),
            "{} was refused:\n{}",
            path.display(),
            verified.errors
        );
    }
    say(&format!("{0} of {0} verified.", responses.len()));
    let last = responses.last().expect("there were requests");
    let mut bytes = std::fs::read(last).expect("it was just written");
    let digit = bytes.iter_mut().rev().find(|byte| byte.is_ascii_digit());
    *digit.expect("the total has a digit") ^= 1;
    let altered = last.with_extension("altered");
    std::fs::write(&altered, bytes).expect("the data directory takes a file");
    let refused = verify(&altered);
    assert_ne!(refused.code, Some(0), "{} was accepted", altered.display());
    say("One digit of one response changed: refused.");
    say(refused.errors.lines().next().unwrap_or_default());
}

async fn stay(service: &mut Service) {
    let (gateway, policy) = (service.gateway(0), service.policy_file());
    println!("\nStill running. Try, in another terminal, and stop it here with Ctrl-C:");
    println!("  curl -i {gateway}/balances");
    println!("  curl -si {gateway}/total > response");
    println!(
        "  {} verify --policy {} response",
        program("byz").display(),
        policy.display()
    );
    println!("Its data and logs: {}", service.data().display());
    let _ = tokio::signal::ctrl_c().await;
    service.stop().await;
}
