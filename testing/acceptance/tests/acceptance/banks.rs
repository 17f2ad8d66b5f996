//! Three banks settle orders although replicas lie, couriers misbehave and the middle bank dies.
//!
//! The long form is `cargo xtask settlement`.

use byzantine_harness::banks::ledgers::Ledgers;
use byzantine_harness::banks::order::{Owner, Receipt, Request, State};
use byzantine_harness::banks::payment::{LONG_MS, Payment, Plan};
use byzantine_harness::banks::settlement::{self, FAULTS, Options};
use byzantine_harness::banks::{A, B, Banks, SUPPLY, Setup, V};

#[tokio::test(flavor = "multi_thread")]
async fn random_orders_conserve_money() {
    let counts = settlement::run(Options {
        orders: 32,
        seed: 1,
        check_every: 10,
        kill_every: 11,
        faults: FAULTS,
    })
    .await;
    println!("{counts:#?}");
    assert_eq!(counts["kills of V"], 2);
    for event in [
        "orders accepted",
        "orders rejected",
        "overdrafts refused",
        "receipts dropped",
        "receipts repeated",
        "receipts replayed out of order",
    ] {
        assert!(counts.contains_key(event), "no {event}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_pays_once_although_v_is_killed_after_each_step() {
    let mut banks = Banks::start(Setup::default()).await;
    let receiver = Owner::new(&banks.identity("receiver").secret);
    let ledgers = Ledgers::new(&banks, std::slice::from_ref(&receiver));
    let payment = Payment {
        payer: Owner::new(&banks.administrators[A].secret),
        receiver: receiver.clone(),
        amount: 25,
        currency: banks.currencies[0].clone(),
        route: vec![A, V, B],
        plan: Plan::Accept,
    };
    let id = payment
        .place(&ledgers, LONG_MS)
        .await
        .expect("it is covered")
        .id;
    let mut delivered: Vec<(usize, Receipt)> = Vec::new();
    // The step from B to B is the receiver's, and the last one only repeats.
    for (from, to) in [(A, V), (V, B), (B, B), (B, V), (V, A), (V, A)] {
        banks.services[V].kill_everything();
        let step = async {
            if from == to {
                let accept = Request::Decide(receiver.clone(), id.clone(), State::Accepted);
                ledgers.send(B, accept).await;
            } else {
                let receipt = ledgers.fetch(from, Request::Order(id.clone())).await;
                delivered.push((to, receipt.expect("the bank remembers the order")));
            }
            for (bank, receipt) in delivered.iter().rev() {
                ledgers.send(*bank, Request::Deliver(receipt.clone())).await;
            }
        };
        tokio::join!(step, banks.services[V].start());
        ledgers.check().await;
    }
    ledgers.check_settled().await;
    for (bank, owner, balance) in [(A, &payment.payer, SUPPLY - 25), (B, &receiver, 25)] {
        let wallet = ledgers.send(bank, Request::Wallet(owner.key())).await.json;
        assert_eq!(wallet["balances"][&payment.currency], balance);
    }
}
