//! The banks A, V and B, with euros that A has issued to the payer.

use std::ops::{Index, IndexMut};

use bank::Answer;
use serde_json::{Value, json};

use crate::node::{Node, Outcome, START, key};

pub(crate) const A: usize = 0;
pub(crate) const V: usize = 1;
pub(crate) const B: usize = 2;

pub(crate) const SUPPLY: i64 = 1000;
pub(crate) const LIMIT: i64 = 600;
pub(crate) const DEADLINE: i64 = START + 60_000;

pub(crate) struct World {
    pub(crate) banks: Vec<Node>,
    pub(crate) euro: String,
}

impl Index<usize> for World {
    type Output = Node;

    fn index(&self, bank: usize) -> &Node {
        &self.banks[bank]
    }
}

impl IndexMut<usize> for World {
    fn index_mut(&mut self, bank: usize) -> &mut Node {
        &mut self.banks[bank]
    }
}

impl World {
    /// V has a contract with A and with B.
    pub(crate) fn new() -> Self {
        let mut world = Self::unconnected([1, 1, 1]);
        for (bank, peer) in [(A, V), (V, A), (V, B), (B, V)] {
            world.connect(bank, peer, LIMIT, &json!("contract")).ok();
        }
        world
    }

    pub(crate) fn unconnected(faults: [u8; 3]) -> Self {
        let names = ["a", "v", "b"].into_iter().zip(faults);
        let mut banks: Vec<_> = names.map(|(name, f)| Node::new(name, f)).collect();
        let issue = json!({ "code": "EUR", "supply": SUPPLY, "owner": key("payer") });
        let issued = banks[A].signed("administrator", "POST /currencies", &issue);
        let euro = issued.ok()["currency"].as_str().unwrap().to_owned();
        Self { banks, euro }
    }

    /// The peer's name is its index.
    pub(crate) fn connect(
        &mut self,
        bank: usize,
        peer: usize,
        limit: i64,
        trust: &Value,
    ) -> Answer {
        let policy = self[peer].service.first.to_string();
        let settings = json!({ "policy": policy, "limits": { &self.euro: limit }, "trust": trust });
        self[bank].signed("administrator", &format!("PUT /banks/{peer}"), &settings)
    }

    /// The body of an order for the receiver.
    pub(crate) fn draft(&self, route: &[usize], amount: i64) -> Value {
        let route: Vec<_> = route.iter().map(|bank| &self[*bank].origin).collect();
        json!({
            "receiver": key("receiver"),
            "amount": amount,
            "currency": self.euro,
            "route": route,
            "deadline": DEADLINE,
        })
    }

    pub(crate) fn try_order(&mut self, route: &[usize], amount: i64) -> Answer {
        let draft = self.draft(route, amount);
        self[route[0]].signed("payer", "POST /orders", &draft)
    }

    /// Returns the id.
    pub(crate) fn order(&mut self, route: &[usize], amount: i64) -> String {
        let order = self.try_order(route, amount).ok();
        order["id"].as_str().unwrap().to_owned()
    }

    /// An order from A that is pending at all three banks.
    pub(crate) fn arrived(&mut self, amount: i64) -> String {
        let id = self.order(&[A, V, B], amount);
        self.carry(&id, &[A, V, B]);
        id
    }

    /// Posts each bank's receipt to the one after it.
    pub(crate) fn carry(&mut self, id: &str, way: &[usize]) {
        for hop in way.windows(2) {
            let receipt = self[hop[0]].receipt(id);
            self[hop[1]].redeem(&receipt).ok();
            self.check_totals();
        }
    }

    pub(crate) fn terms(&mut self, id: &str) -> Value {
        self[A].get(&format!("/orders/{id}")).ok()["terms"].take()
    }

    pub(crate) fn states(&mut self, id: &str) -> [String; 3] {
        [A, V, B].map(|bank| self[bank].state(id))
    }

    pub(crate) fn set_time(&mut self, time: i64) {
        for bank in &mut self.banks {
            bank.time = time;
        }
    }

    /// The balance and the escrow.
    pub(crate) fn money(&mut self, bank: usize, role: &str) -> (i64, i64) {
        let wallet = self[bank].get(&format!("/wallets/{}", key(role))).ok();
        let amount = |part: &str| number(&wallet[part][&self.euro]);
        (amount("balances"), amount("escrow"))
    }

    /// The net amount sent to a peer, and the amount reserved for it.
    pub(crate) fn position(&mut self, bank: usize, peer: usize) -> (i64, i64) {
        let totals = self[bank].get("/totals").ok();
        let position = &totals["currencies"][&self.euro]["positions"][&self[peer].origin];
        (number(&position["sent"]), number(&position["reserved"]))
    }

    /// Money is conserved at each bank. Overall, it is counted twice only for orders that the
    /// receiver has accepted and the first bank still holds in escrow.
    pub(crate) fn check_totals(&mut self) {
        let (mut held, mut unsettled) = (0, 0);
        for bank in [A, V, B] {
            let totals = self[bank].get("/totals").ok();
            let [issued, balances, escrow, sent] = ["issued", "balances", "escrow", "sent"]
                .map(|name| number(&totals["currencies"][&self.euro][name]));
            assert_eq!(balances + escrow + sent, issued, "{totals}");
            held += balances + escrow;
            let mut pending = 0;
            let page = self[bank].get("/orders?state=pending&limit=500").ok();
            for order in page["orders"].as_array().unwrap() {
                let (route, amount) = (self.route(order), number(&order["terms"]["amount"]));
                if route[0] == bank {
                    let last = self[route[route.len() - 1]].state(order["id"].as_str().unwrap());
                    pending += amount;
                    unsettled += if last == "accepted" { amount } else { 0 };
                }
            }
            assert_eq!(escrow, pending);
        }
        assert_eq!(held - unsettled, SUPPLY);
    }

    pub(crate) fn route(&self, order: &Value) -> Vec<usize> {
        let index = |origin: &Value| self.banks.iter().position(|it| *origin == it.origin);
        let origins = order["terms"]["route"].as_array().unwrap();
        origins.iter().map(|it| index(it).unwrap()).collect()
    }
}

/// Zeros are omitted from responses.
fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}
