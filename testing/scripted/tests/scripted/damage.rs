//! What lies on a replica's disk is taken away, rots, or is edited by hand. The others serve on, the
//! damage is reported, and the replica recovers.

use std::fs;
use std::path::{Path, PathBuf};

use byzantine_base::telemetry::status::{Divergence, ObservationKind};
use byzantine_harness::Call;
use byzantine_harness::eventually::until;
use byzantine_scripted::{Launch, Process, Reply, Request, Service, run};
use serde_json::{Value, json};

const VICTIM: u8 = 2;

/// The payments before the damage, and again after it.
const PAYMENTS: u64 = 8;

#[test]
fn a_replica_that_lost_everything_but_its_keys_comes_back() {
    run(async {
        let mut service = paid().await;
        service.stop().await;
        for entry in fs::read_dir(replica(&service)).unwrap() {
            let path = entry.unwrap().path();
            if path.ends_with("keys") {
                continue;
            }
            if path.is_dir() {
                fs::remove_dir_all(path).unwrap();
            } else {
                fs::remove_file(path).unwrap();
            }
        }
        service.start().await;
        tells_of_its_lost_votes(&service).await;
        comes_back(&service).await;
    });
}

#[test]
fn a_rotten_ledger_is_set_aside_and_brought_over() {
    run(async {
        let mut service = paid().await;
        service.stop().await;
        let data = replica(&service).join("ledger");
        rot_everywhere(&data.join("ledger.redb"));
        service.start().await;
        tells_of_its_lost_votes(&service).await;
        assert!(service.console().contains("is corrupt and was quarantined"));
        assert!(data.join("damaged/ledger.redb").exists());
        comes_back(&service).await;
    });
}

#[test]
fn a_database_that_was_edited_by_hand_is_named_and_rebuilt() {
    run(async {
        let service = paid().await;
        edit(&replica(&service).join("app"));
        let client = service.client();
        let balances = client
            .call(&Call::get("/balances", "after-the-edit"), 0)
            .await;
        assert_eq!(balances.status(), 200);
        let observed = async || service.observed(Some(VICTIM)).await;
        until("its answer is noticed", observed, |observed| {
            observed
                .iter()
                .any(|(_, kind, of)| (*kind, *of) == (ObservationKind::WrongAnswer, Some(VICTIM)))
        })
        .await;
        // What differed takes a question and its answer more than that something did.
        let divergences = async || service.status(0).await.unwrap_or_default().divergences;
        let of_victim = |all: &[Divergence]| {
            all.iter()
                .find(|divergence| divergence.replica == VICTIM)
                .cloned()
        };
        let named = until("the status names what differed", divergences, |all| {
            of_victim(all).is_some()
        })
        .await;
        let named = of_victim(&named).unwrap();
        assert_eq!(named.request, "GET /balances");
        assert_eq!(named.sequence, balances.leaf().0);
        assert!(named.differs.pointer.is_some(), "{named:?}");
        let is_set_aside = async || {
            let aside = fs::read_dir(replica(&service)).unwrap();
            let mut aside = aside.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            aside.any(|name| name.starts_with("app.differs-"))
        };
        until("it is rebuilt in its turn", is_set_aside, |holds| *holds).await;
        service.ready(VICTIM).await;
        comes_back(&service).await;
    });
}

async fn tells_of_its_lost_votes(service: &Service) {
    let status = async || service.status(VICTIM).await;
    until("the lost votes are told", status, |status| {
        status.as_ref().is_some_and(|status| {
            let kinds = status
                .observations
                .iter()
                .map(|observation| observation.kind);
            kinds
                .into_iter()
                .any(|kind| kind == ObservationKind::DamagedJournal)
        })
    })
    .await;
}

fn replica(service: &Service) -> PathBuf {
    service.data().join(format!("replica-{VICTIM}"))
}

/// One byte of each page.
fn rot_everywhere(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    for page in bytes.chunks_mut(4096).skip(1) {
        page[100] ^= 0x55;
    }
    fs::write(path, bytes).unwrap();
}

/// Reads its balance from its file for every request. A POST raises it by one.
async fn app(process: Process) -> u8 {
    let handler = async |request: Request| {
        let (mut balance, applied) = stored(&process.directory);
        let Some(ordinal) = request.ordinal() else {
            return Reply::json(200, &json!({"ordinal": applied}));
        };
        if ordinal > applied {
            balance += u64::from(request.method == "POST");
            store(&process.directory, (balance, ordinal));
        }
        Reply::json(200, &json!({"balance": balance}))
    };
    process.serve(handler).await.code()
}

/// The balance, and the ordinal of the last call.
fn stored(app: &Path) -> (u64, u64) {
    let file = fs::read(app.join("balance.json"));
    file.map_or((0, 0), |bytes| serde_json::from_slice(&bytes).unwrap())
}

fn store(app: &Path, state: (u64, u64)) {
    fs::write(app.join("balance.json"), json!(state).to_string()).unwrap();
}

fn edit(app: &Path) {
    let (balance, ordinal) = stored(app);
    store(app, (balance + 1000, ordinal));
}

async fn paid() -> Service {
    let launch = Launch::new("Durable", app).with(json!({"app": {"determinism": Value::Null}}));
    let service = launch.start().await;
    pay(&service, 0).await;
    caught_up(&service, VICTIM).await;
    service
}

async fn pay(service: &Service, earlier: u64) {
    let client = service.client();
    for balance in earlier + 1..=earlier + PAYMENTS {
        let payment = Call::post("/payments", &json!(1), format!("payment-{balance}"));
        assert_eq!(client.call(&payment, 0).await.json()["balance"], balance);
    }
}

async fn comes_back(service: &Service) {
    pay(service, PAYMENTS).await;
    caught_up(service, VICTIM).await;
    // While another replica is paused, there is a quorum only if the victim votes.
    service.pause(VICTIM + 1);
    let (client, gateway) = (service.client(), usize::from(VICTIM));
    for number in 0..10 {
        let read = Call::get("/balances", format!("votes-{number}"));
        let response = client.call(&read, gateway).await;
        assert_eq!(response.gateway, gateway, "{:?}", client.refusals());
        assert_eq!(response.json()["balance"], 2 * PAYMENTS);
    }
    service.resume(VICTIM + 1);
    caught_up(service, VICTIM).await;
}

/// Waits until the replica is ready, and all ledgers have the same size and root.
pub(crate) async fn caught_up(service: &Service, replica: u8) {
    service.ready(replica).await;
    let roots = async || {
        let mut roots = Vec::new();
        for replica in service.replicas() {
            let status = service.status(replica).await;
            roots.push(status.map(|status| (status.ledger_size, status.ledger_root)));
        }
        roots
    };
    until("the ledgers are equal", roots, |roots| {
        roots.iter().all(|root| *root == roots[0])
    })
    .await;
}
