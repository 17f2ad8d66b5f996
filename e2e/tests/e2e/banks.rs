//! The manifests of `examples/bank`: three services in three namespaces settle an order.

use std::fs;
use std::time::Duration;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::endpoint::Endpoint;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::{byz, repository};
use serde_json::{Value, json};
use tempfile::TempDir;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_banks_settle_an_order() {
    let banks = Banks::start(0);
    banks.settle_an_order();
    gateways_know_each_other(&banks.all[0], 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn three_banks_of_four_replicas_settle_orders_while_a_pod_is_lost() {
    let banks = Banks::start(1);
    gateways_know_each_other(&banks.all[0], 4).await;
    banks.all[1].service.delete_pod(0);
    banks.settle_an_order();
}

/// Each Service of one gateway reaches that replica, which admits the pages of all the others.
async fn gateways_know_each_other(bank: &Bank, replicas: usize) {
    let listed = bank.service.object()["spec"]["service"]["gateways"].take();
    let page = listed[3]
        .as_str()
        .expect("the manifest lists four gateways");
    let (cluster, namespace) = (bank.namespace.cluster(), bank.namespace.name());
    for replica in 0..replicas {
        let endpoint = Endpoint::to_replica(cluster, namespace, "bank", replica);
        let url = format!("{}/.well-known/byzantine/service", endpoint.url());
        let request = http::Request::get(url).header("origin", page);
        let request = request
            .body(http_body_util::Full::default())
            .expect("valid");
        let response = Http::default().send(request, Duration::from_secs(30)).await;
        let response = response.expect("the gateway responds");
        assert_eq!(response.header("access-control-allow-origin"), Some(page));
        let about: Value = serde_json::from_slice(&response.body).expect("JSON");
        assert_eq!(
            (&about["replica"], &about["gateways"]),
            (&json!(replica), &listed)
        );
    }
    println!("    {replicas} gateways publish {listed}");
}

struct Bank {
    namespace: Namespace,
    service: Service,
}

/// A, V and B, with the files of their administrator and users.
struct Banks {
    all: [Bank; 3],
    files: TempDir,
}

impl Banks {
    fn start(faults: u32) -> Self {
        let files = TempDir::new().expect("a directory can be created");
        let administrator = generate_key(&files, "administrator");
        let all = ["a", "v", "b"].map(|name| {
            let namespace = Namespace::new(&format!("bank-{name}"));
            let text =
                example(&format!("{name}.yaml")).replace("ADMINISTRATOR_KEY", &administrator);
            let mut manifest: Value = serde_yaml::from_str(&text).expect("the manifest is YAML");
            manifest["spec"]["faultTolerance"] = json!(faults);
            manifest["spec"]["storage"]["retention"] = json!("Delete");
            let service = Service::apply(namespace.cluster(), &manifest);
            Bank { namespace, service }
        });
        let home = &all[1].namespace;
        let courier = example("courier.yaml");
        let courier = courier.replace("namespace: default", &format!("namespace: {}", home.name()));
        home.cluster()
            .apply(&with_replicas(courier, 3 * faults + 1));
        for bank in &all {
            bank.service.full_strength();
        }
        Self { all, files }
    }

    fn settle_an_order(&self) {
        let [a, v, b] = &self.all;
        let route = [a, v, b].map(|bank| bank.service.policy().origin().to_string());
        let currency = format!("EUR@{}", route[0]);
        for (bank, peers) in [(a, vec![v]), (v, vec![a, b]), (b, vec![v])] {
            let own = json!({"policy": bank.service.policy().to_string()});
            self.call(bank, "administrator", "PUT /banks/self", &own);
            for peer in peers {
                let policy = peer.service.policy().to_string();
                let terms =
                    json!({"policy": policy, "trust": "contract", "limits": {&currency: 100}});
                let line = format!("PUT /banks/{}", peer.namespace.name());
                self.call(bank, "administrator", &line, &terms);
            }
        }
        let [payer, receiver] = ["payer", "receiver"].map(|it| generate_key(&self.files, it));
        let supply = json!({"code": "EUR", "supply": 100, "owner": payer});
        self.call(a, "administrator", "POST /currencies", &supply);
        let order =
            json!({"receiver": receiver, "amount": 25, "currency": currency, "route": route});
        let order = self.call(a, "payer", "POST /orders", &order);
        let id = order["id"].as_str().expect("an order has an id");

        self.await_state(b, "pending");
        self.call(
            b,
            "receiver",
            &format!("POST /orders/{id}/accept"),
            &Value::Null,
        );
        self.await_state(a, "accepted");
        for (bank, balances, sent) in [(a, 75, 25), (v, 0, 0), (b, 25, -25)] {
            let totals = self.call(bank, "payer", "GET /totals", &Value::Null);
            let euros = &totals["currencies"][&currency];
            let found = ["balances", "escrow", "sent"].map(|name| euros[name].as_i64());
            println!(
                "    {}: balances, escrow, sent = {found:?}",
                bank.namespace.name()
            );
            assert_eq!(found, [balances, 0, sent].map(Some), "{totals}");
        }
    }

    fn await_state(&self, bank: &Bank, state: &str) {
        eventually(&format!("the order is {state}"), LIMIT, || {
            let list = self.call(bank, "payer", "GET /orders", &Value::Null);
            let reached = list["orders"][0]["state"] == state;
            reached.then_some(()).ok_or_else(|| list.to_string())
        });
    }

    /// Sends a signed request with `byz call`, and returns the verified response.
    fn call(&self, bank: &Bank, signer: &str, line: &str, body: &Value) -> Value {
        let (method, path) = line.split_once(' ').expect("a method and a path");
        let policy = file(&self.files, bank.namespace.name());
        fs::write(&policy, bank.service.policy().to_string()).expect("the policy is written");
        let (endpoint, key, text) = (
            bank.service.endpoint(),
            file(&self.files, signer),
            body.to_string(),
        );
        let url = format!("{}{path}", endpoint.url());
        let mut arguments = vec![
            "call",
            method,
            &url,
            "--policy",
            &policy,
            "--identity",
            &key,
        ];
        if !body.is_null() {
            arguments.extend(["--json", &text]);
        }
        let ran = byz(arguments);
        assert_eq!(ran.code, Some(0), "{line}: {}{}", ran.output, ran.errors);
        let response: Value = serde_json::from_str(&ran.output).expect("the bank responds in JSON");
        assert!(response["detail"].is_null(), "{line}: {response}");
        response
    }
}

/// Removes the gateways of replicas that do not exist, whose names would take long to fail.
fn with_replicas(mut courier: String, replicas: u32) -> String {
    for replica in replicas..4 {
        for bank in ["a", "v", "b"] {
            courier = courier.replace(&format!(",http://bank-{replica}-http.bank-{bank}.svc"), "");
        }
    }
    courier
}

fn example(name: &str) -> String {
    let path = repository().join("examples/bank").join(name);
    fs::read_to_string(path).expect("the example exists")
}

fn file(files: &TempDir, name: &str) -> String {
    files.path().join(name).display().to_string()
}

/// Returns the public key.
fn generate_key(files: &TempDir, name: &str) -> String {
    let ran = byz(["keygen", "--client", &file(files, name)]);
    assert_eq!(ran.code, Some(0), "{}", ran.errors);
    ran.output.trim().to_owned()
}
