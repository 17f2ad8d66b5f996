//! Random orders among three banks, with faulty replicas, unreliable couriers and kills of V.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use byzantine_adversary::Fault;
use byzantine_proof::SecretKey;
use fastrand::Rng;
use futures_util::future::join_all;
use tokio::sync::{Semaphore, watch};

use super::ledgers::Ledgers;
use super::order::{Owner, Request};
use super::payment::{Couriers, Payment, Plan};
use super::{A, B, Banks, CURRENCIES, SUPPLY, Setup, V};
use crate::eventually::within;

/// The default faults of A, V and B.
pub const FAULTS: [Fault; 3] = [Fault::LyingGateway, Fault::Equivocate, Fault::WrongAnswer];

/// The faulty replicas of A, V and B. Replica 0 is the first primary.
const FAULTY: [u8; 3] = [1, 0, 2];

/// Each of them has a wallet at every bank.
const OWNERS: u8 = 3;

/// What each wallet starts with in each currency. Concurrent orders often exceed it together.
const OPENING: i64 = 1_000;

/// Low enough that orders between A and B often exceed it.
const DIRECT_LIMIT: i64 = 150;

/// The most orders in flight.
const IN_FLIGHT: usize = 64;

/// For `bank courier --once` to carry all that was left to it.
const COURIER_DEADLINE: Duration = Duration::from_mins(20);

#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// The number of orders that are placed. Refused overdrafts come on top.
    pub orders: usize,
    /// Decides the orders and what the couriers do, but not the timing.
    pub seed: u64,
    /// The number of orders between two checks of the overall sum.
    pub check_every: usize,
    /// The number of orders between two kills of V.
    pub kill_every: usize,
    pub faults: [Fault; 3],
}

/// Runs the test, panics at the first violation, and returns how often each event occurred.
pub async fn run(options: Options) -> BTreeMap<String, usize> {
    let mut banks = Banks::start(Setup {
        faults: [A, V, B].map(|bank| Some((FAULTY[bank], options.faults[bank]))),
        direct_limit: Some(DIRECT_LIMIT),
    })
    .await;
    let owner = |number| Owner::new(&SecretKey::from_seed(&[number; 32]));
    let owners: Vec<Owner> = (1..=OWNERS).map(owner).collect();
    let ledgers = Arc::new(Ledgers::new(&banks, &owners));
    let funding = funding(&banks, &owners);
    let (finished, progress) = watch::channel(0);
    // A task of its own, so that requests stay in flight while a kill blocks this thread.
    let load = tokio::spawn(load(
        Arc::clone(&ledgers),
        owners,
        funding,
        options,
        finished,
    ));
    let kills = async {
        let mut progress = progress.clone();
        for due in (0..options.orders).step_by(options.kill_every).skip(1) {
            if progress.wait_for(|count| *count >= due).await.is_ok() {
                banks.services[V].kill_everything();
                ledgers.count("kills of V");
                banks.services[V].start().await;
            }
        }
    };
    tokio::join!(kills, keep_checking(&ledgers, options, progress.clone()));
    if let Err(failure) = load.await {
        std::panic::resume_unwind(failure.into_panic());
    }
    ledgers.check().await;
    println!("bank courier settles the orders that were left to it");
    let mut courier = banks.courier(&["--once"]);
    let ended = async || courier.process.ended();
    let status = within(COURIER_DEADLINE, "the courier ends", ended).await;
    assert!(status.success(), "{status}: {}", courier.console.tail());
    ledgers.check_settled().await;
    banks.stop().await;
    ledgers.counts()
}

/// The orders by which each issuer pays every wallet at every bank.
fn funding(banks: &Banks, owners: &[Owner]) -> Vec<Payment> {
    let mut payments = Vec::new();
    for ((_, issuer), currency) in CURRENCIES.into_iter().zip(&banks.currencies) {
        let route = [issuer, V, if issuer == A { B } else { A }];
        for length in 1..=route.len() {
            payments.extend(owners.iter().map(|owner| Payment {
                payer: Owner::new(&banks.administrators[issuer].secret),
                receiver: owner.clone(),
                amount: OPENING,
                currency: currency.clone(),
                route: route[..length].to_vec(),
                plan: Plan::Accept,
            }));
        }
    }
    payments
}

async fn fund(couriers: &Couriers<'_>, payments: &[Payment], random: &mut Rng) {
    let paid = join_all(payments.iter().map(|payment| {
        let mut random = random.fork();
        async move { couriers.pay(payment, &mut random).await }
    }));
    assert!(!paid.await.contains(&false), "an issuer could not pay");
    println!("{} orders have funded the wallets", payments.len());
}

async fn load(
    ledgers: Arc<Ledgers>,
    owners: Vec<Owner>,
    funding: Vec<Payment>,
    options: Options,
    finished: watch::Sender<usize>,
) {
    let (ledgers, owners, finished) = (&*ledgers, &owners[..], &finished);
    let couriers = &Couriers::new(ledgers);
    let slots = &Semaphore::new(IN_FLIGHT.min(options.orders.div_ceil(2)));
    let mut random = Rng::with_seed(options.seed);
    fund(couriers, &funding, &mut random).await;
    let orders = join_all((0..options.orders).map(|number| {
        let mut random = random.fork();
        async move {
            let _slot = slots.acquire().await;
            let plan = Plan::MIX[number % Plan::MIX.len()];
            let mut payment = draw(ledgers, owners, plan, &mut random);
            while !couriers.pay(&payment, &mut random).await {
                ledgers.count("overdrafts refused");
                payment = draw(ledgers, owners, plan, &mut random);
            }
            ledgers.count(&format!("routes of length {}", payment.route.len()));
            finished.send_modify(|count| *count += 1);
        }
    }));
    // Reads between the writes: the model must agree with each at its position in the log.
    let readers = join_all([A, V, B].map(|bank| async move {
        let mut turn = 0;
        while *finished.borrow() < options.orders {
            turn += 1;
            let wallet = Request::Wallet(owners[turn % owners.len()].key());
            tokio::join!(
                ledgers.send(bank, Request::Totals),
                ledgers.send(bank, wallet)
            );
            ledgers.count("totals read under load");
        }
    }));
    tokio::join!(orders, readers);
}

fn draw(ledgers: &Ledgers, owners: &[Owner], plan: Plan, random: &mut Rng) -> Payment {
    let mut route = vec![A, V, B];
    random.shuffle(&mut route);
    route.truncate([1, 2, 3, 3][random.usize(..4)]);
    Payment {
        payer: owners[random.usize(..owners.len())].clone(),
        receiver: owners[random.usize(..owners.len())].clone(),
        amount: match random.u8(..20) {
            0 => SUPPLY,
            1 | 2 => random.i64(OPENING / 2..=OPENING),
            _ => random.i64(1..=100),
        },
        currency: ledgers.currencies[random.usize(..CURRENCIES.len())].clone(),
        route,
        plan,
    }
}

async fn keep_checking(ledgers: &Ledgers, options: Options, mut progress: watch::Receiver<usize>) {
    let started = Instant::now();
    let mut due = options.check_every;
    while progress.wait_for(|count| *count >= due).await.is_ok() {
        ledgers.check().await;
        let (count, seconds) = (*progress.borrow(), started.elapsed().as_secs());
        let orders = options.orders;
        println!(
            "{count} of {orders} orders after {seconds} s: all responses and sums are correct"
        );
        due = count + options.check_every;
    }
}
