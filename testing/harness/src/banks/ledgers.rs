//! Records every request to the three banks, and checks the answers and the sums of money.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures_util::future::join_all;
use serde_json::Value;
use tokio::sync::RwLock;

use super::client::{Answer, BankClient};
use super::model::Model;
use super::order::{Order, Owner, Receipt, Request, State};
use super::{A, B, Banks, CURRENCIES, NAMES, SUPPLY, V};

/// All requests that change a bank must go through [`Ledgers::send`].
pub struct Ledgers {
    pub clients: [BankClient; 3],
    pub currencies: [String; 2],
    /// The keys of all wallets that can hold money.
    wallets: Vec<String>,
    /// Requests hold it shared, and a check holds it alone.
    models: RwLock<[Model; 3]>,
    /// The requests since the last check, by bank and position.
    unchecked: Mutex<Recorded>,
    counts: Mutex<BTreeMap<String, usize>>,
}

type Recorded = BTreeMap<(usize, (u64, u32)), (Request, Answer)>;

/// What a bank lists while no request is in flight.
struct Listing {
    wallets: Vec<Value>,
    pending: Vec<Order>,
    totals: Value,
}

impl Ledgers {
    /// For banks that have had no order yet. Only `owners` and the issuers may get money.
    pub fn new(banks: &Banks, owners: &[Owner]) -> Self {
        let origin = |bank: usize| banks.clients[bank].origin();
        let mut models = [A, V, B].map(|bank| {
            let limit = |peer| Some((origin(peer), banks.setup().limit(bank, peer)?));
            Model::new(origin(bank), (0..3).filter_map(limit).collect())
        });
        let mut wallets: Vec<String> = owners.iter().map(Owner::key).collect();
        for ((_, issuer), currency) in CURRENCIES.into_iter().zip(&banks.currencies) {
            let administrator = banks.administrators[issuer].key();
            models[issuer].issue(&administrator, currency, SUPPLY);
            wallets.push(administrator);
        }
        Self {
            clients: banks.clients.clone(),
            currencies: banks.currencies.clone(),
            wallets,
            models: RwLock::new(models),
            unchecked: Mutex::default(),
            counts: Mutex::default(),
        }
    }

    /// Sends a request. The next check compares its answer with the model.
    pub async fn send(&self, bank: usize, request: Request) -> Answer {
        let _shared = self.models.read().await;
        self.record(bank, request).await
    }

    /// The same for a request whose answer is a receipt, unless it is a refusal.
    pub async fn fetch(&self, bank: usize, request: Request) -> Option<Receipt> {
        self.clients[bank].receipt(&self.send(bank, request).await)
    }

    /// Counts an event for the report.
    pub fn count(&self, event: &str) {
        *lock(&self.counts).entry(event.to_owned()).or_default() += 1;
    }

    pub fn counts(&self) -> BTreeMap<String, usize> {
        lock(&self.counts).clone()
    }

    /// Holds back new requests, and checks every answer so far, each bank's sum and the overall sum.
    pub async fn check(&self) {
        let mut models = self.models.write().await;
        let listings = join_all([A, V, B].map(|bank| self.list(bank))).await;
        let unsettled = self.accepted_but_in_escrow(&listings).await;
        for ((bank, position), (request, answer)) in std::mem::take(&mut *lock(&self.unchecked)) {
            if let Err(difference) = models[bank].apply(&request, &answer) {
                let (name, (method, target, ..)) = (NAMES[bank], request.parts());
                let json = answer.json;
                panic!("bank {name}, {method} {target} at {position:?}: {difference}\n{json}");
            }
            self.count("responses that match the model");
        }
        for ((_, issuer), currency) in CURRENCIES.into_iter().zip(&self.currencies) {
            let mut overall = -sum(unsettled.iter(), currency);
            for (bank, listing) in listings.iter().enumerate() {
                let held = listing.held(&self.clients[bank].origin(), currency);
                // The model has just confirmed this figure from the accepted orders.
                let sent = listing.totals["currencies"][currency]["sent"].as_i64();
                assert_eq!(
                    held + sent.unwrap_or(0),
                    if bank == issuer { SUPPLY } else { 0 },
                    "balances + escrow + sent of {currency} at bank {}",
                    NAMES[bank]
                );
                overall += held;
            }
            assert_eq!(overall, SUPPLY, "the overall sum of {currency}");
        }
        self.count("checks of the overall sum");
    }

    /// Checks the end, after a courier whose requests were not recorded has carried what was left.
    /// Every order that had no outcome at the last check must have been past its deadline.
    pub async fn check_settled(&self) {
        let listed = join_all(self.clients.iter().map(|client| client.orders(""))).await;
        let mut models = self.models.write().await;
        let mut outcomes = BTreeMap::new();
        for order in models.iter().flat_map(|model| model.orders().values()) {
            let outcome = outcomes.entry(order.id.clone()).or_insert(State::Rejected);
            if order.state == State::Accepted {
                *outcome = State::Accepted;
            }
        }
        for (bank, (model, listed)) in models.iter_mut().zip(listed).enumerate() {
            for (id, outcome) in &outcomes {
                model.settle(id, *outcome);
            }
            let name = NAMES[bank];
            assert_eq!(listed.len(), model.orders().len(), "orders at bank {name}");
            for order in &listed {
                assert_eq!(Some(order), model.orders().get(&order.id), "at bank {name}");
                assert_eq!(order.state, outcomes[&order.id], "{order:?} at bank {name}");
            }
            let origin = self.clients[bank].origin();
            for order in listed.iter().filter(|it| it.terms.draft.route[0] == origin) {
                self.count(match order.state {
                    State::Accepted => "orders accepted",
                    _ => "orders rejected",
                });
            }
        }
        drop(models);
        self.check().await;
    }

    async fn record(&self, bank: usize, request: Request) -> Answer {
        let answer = self.clients[bank].send(&request).await;
        let entry = (request, answer.clone());
        let other = lock(&self.unchecked).insert((bank, answer.position), entry);
        assert!(other.is_none(), "two requests share {:?}", answer.position);
        answer
    }

    async fn list(&self, bank: usize) -> Listing {
        let wallet = |key: &String| self.record(bank, Request::Wallet(key.clone()));
        let (wallets, pending, totals) = tokio::join!(
            join_all(self.wallets.iter().map(wallet)),
            self.clients[bank].orders("state=pending&"),
            self.record(bank, Request::Totals),
        );
        Listing {
            wallets: wallets.into_iter().map(|answer| answer.json).collect(),
            pending,
            totals: totals.json,
        }
    }

    /// The orders that their last bank has paid out while their first bank still holds the escrow.
    async fn accepted_but_in_escrow(&self, listings: &[Listing]) -> Vec<Order> {
        let origins = self.clients.each_ref().map(BankClient::origin);
        let mut lookups = Vec::new();
        for (origin, listing) in origins.iter().zip(listings) {
            for order in listing.in_escrow(origin) {
                let last = order.terms.draft.route.last();
                let last = origins.iter().position(|it| Some(it) == last);
                let last = last.expect("every route ends at one of the banks");
                lookups.push(self.record(last, Request::Order(order.id.clone())));
            }
        }
        let answers = join_all(lookups).await;
        let orders = answers.iter().filter_map(|answer| answer.order().ok());
        orders.filter(|it| it.state == State::Accepted).collect()
    }
}

impl Listing {
    fn in_escrow(&self, origin: &str) -> impl Iterator<Item = &Order> {
        let pending = self.pending.iter();
        pending.filter(move |order| order.terms.draft.route[0] == origin)
    }

    /// The balances of all wallets, plus the escrow of all pending orders.
    fn held(&self, origin: &str, currency: &str) -> i64 {
        let balance = |wallet: &Value| wallet["balances"][currency].as_i64();
        self.wallets.iter().filter_map(balance).sum::<i64>() + sum(self.in_escrow(origin), currency)
    }
}

fn sum<'a>(orders: impl Iterator<Item = &'a Order>, currency: &str) -> i64 {
    let drafts = orders.map(|order| &order.terms.draft);
    let drafts = drafts.filter(|draft| draft.currency == currency);
    drafts.map(|draft| draft.amount).sum()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
