//! What one bank must answer, predicted from its requests in their certified order.
//!
//! The model moves money only between a balance, escrow and a position, so its totals always add
//! up. A bank whose wallets and totals equal the model's has neither made nor lost money.

use std::collections::BTreeMap;

use serde_json::Value;

use super::client::Answer;
use super::order::{Draft, Order, Receipt, Request, State, Terms};

/// Amounts by wallet or peer, and currency.
type Amounts = BTreeMap<(String, String), i64>;

/// An order's state, or the status of a refusal.
type Predicted = Result<Order, u16>;

#[derive(Debug, Default)]
pub struct Model {
    origin: String,
    /// By peer, for every currency.
    limits: BTreeMap<String, i64>,
    issued: Amounts,
    balances: Amounts,
    escrow: Amounts,
    /// The net amount sent to each peer.
    sent: Amounts,
    /// The amount of each peer's pending orders.
    reserved: Amounts,
    orders: BTreeMap<String, Order>,
}

impl Model {
    pub fn new(origin: String, limits: BTreeMap<String, i64>) -> Self {
        Self {
            origin,
            limits,
            ..Self::default()
        }
    }

    pub fn issue(&mut self, owner: &str, currency: &str, supply: i64) {
        *entry(&mut self.issued, owner, currency) += supply;
        *entry(&mut self.balances, owner, currency) += supply;
    }

    pub const fn orders(&self) -> &BTreeMap<String, Order> {
        &self.orders
    }

    /// Applies the bank's next request, and says how its answer differs from the prediction.
    pub fn apply(&mut self, request: &Request, answer: &Answer) -> Result<(), String> {
        let time = answer.time;
        let predicted = match request {
            Request::Place(payer, draft) => self.place(payer.key(), draft, answer),
            Request::Decide(signer, id, outcome) => self.decide(&signer.key(), id, *outcome, time),
            Request::Deliver(receipt) => self.deliver(receipt, time),
            Request::Expire(order) => self.expire(order, time),
            Request::Order(id) => self.orders.get(id).cloned().ok_or(404),
            Request::Wallet(key) => return self.check_wallet(key, &answer.json),
            Request::Totals => return self.check_totals(&answer.json),
        };
        same("the order or the refusal", &answer.order(), &predicted)
    }

    /// Gives an order its outcome and moves its money, unless it has an outcome already.
    pub fn settle(&mut self, id: &str, outcome: State) {
        let pending = self.orders.get_mut(id);
        let Some(order) = pending.filter(|it| it.state == State::Pending) else {
            return;
        };
        order.state = outcome;
        let Terms { payer, draft, .. } = order.terms.clone();
        let (previous, next) = self.neighbors(&draft);
        let add = |amounts: &mut Amounts, name: &str, sign: i64| {
            *entry(amounts, name, &draft.currency) += sign * draft.amount;
        };
        match previous {
            None => add(&mut self.escrow, &payer, -1),
            Some(peer) => add(&mut self.reserved, peer, -1),
        }
        match (outcome, previous) {
            (State::Accepted, Some(peer)) => add(&mut self.sent, peer, -1),
            (State::Rejected, None) => add(&mut self.balances, &payer, 1),
            _ => {}
        }
        match (outcome, next) {
            (State::Accepted, Some(peer)) => add(&mut self.sent, peer, 1),
            (State::Accepted, None) => add(&mut self.balances, &draft.receiver, 1),
            _ => {}
        }
    }

    fn place(&mut self, payer: String, draft: &Draft, answer: &Answer) -> Predicted {
        if draft.deadline <= answer.time {
            return Err(400);
        }
        let balance = entry(&mut self.balances, &payer, &draft.currency);
        if *balance < draft.amount {
            return Err(409);
        }
        *balance -= draft.amount;
        *entry(&mut self.escrow, &payer, &draft.currency) += draft.amount;
        // The bank chooses the id and the serial number, but must not reuse an id.
        let id = answer.json["id"].as_str();
        let id = id.filter(|id| !self.orders.contains_key(*id));
        let order = Order {
            id: id.unwrap_or("a new id").to_owned(),
            terms: Terms {
                payer,
                serial: answer.json["terms"]["serial"].as_u64().unwrap_or_default(),
                draft: draft.clone(),
            },
            state: State::Pending,
        };
        self.orders.insert(order.id.clone(), order.clone());
        Ok(order)
    }

    fn decide(&mut self, signer: &str, id: &str, outcome: State, time: u64) -> Predicted {
        let draft = &self.orders.get(id).ok_or(404_u16)?.terms.draft;
        if draft.receiver != signer {
            return Err(403);
        }
        if self.neighbors(draft).1.is_some() {
            return Err(409);
        }
        if time > draft.deadline {
            self.settle(id, State::Rejected);
        }
        self.conclude(id, outcome)
    }

    fn deliver(&mut self, receipt: &Receipt, time: u64) -> Predicted {
        let Receipt { signer, order, .. } = receipt;
        let draft = &order.terms.draft;
        match (order.state, self.neighbors(draft)) {
            (State::Pending, (Some(previous), _)) if previous == signer => {}
            (State::Accepted | State::Rejected, (_, Some(next))) if next == signer => {
                return self.conclude(&order.id, order.state);
            }
            _ => return Err(409),
        }
        if !self.orders.contains_key(&order.id) {
            self.orders.insert(order.id.clone(), order.clone());
            let reserved = entry(&mut self.reserved, signer, &draft.currency);
            *reserved += draft.amount;
            let owed = *reserved - *entry(&mut self.sent, signer, &draft.currency);
            if time > draft.deadline || owed > self.limits[signer] {
                self.settle(&order.id, State::Rejected);
            }
        }
        Ok(self.orders[&order.id].clone())
    }

    /// Only the last bank rejects an order that it knows because of its deadline.
    fn expire(&mut self, order: &Order, time: u64) -> Predicted {
        let draft = &order.terms.draft;
        if time <= draft.deadline {
            return Err(409);
        }
        if self.neighbors(draft).1.is_none() {
            self.settle(&order.id, State::Rejected);
        }
        let unknown = Order {
            state: State::Rejected,
            ..order.clone()
        };
        Ok(self.orders.get(&order.id).cloned().unwrap_or(unknown))
    }

    fn conclude(&mut self, id: &str, outcome: State) -> Predicted {
        self.settle(id, outcome);
        let order = self.orders.get(id).ok_or(404_u16)?;
        (order.state == outcome).then(|| order.clone()).ok_or(409)
    }

    /// The banks before and after this one on a route.
    fn neighbors<'a>(&self, draft: &'a Draft) -> (Option<&'a String>, Option<&'a String>) {
        let mut hops = draft.route.iter().zip(draft.route.iter().skip(1));
        let previous = hops.clone().find(|(_, to)| **to == self.origin);
        let next = hops.find(|(from, _)| **from == self.origin);
        (previous.map(|hop| hop.0), next.map(|hop| hop.1))
    }

    fn check_wallet(&self, key: &str, wallet: &Value) -> Result<(), String> {
        for (name, amounts) in [("balances", &self.balances), ("escrow", &self.escrow)] {
            let own = amounts
                .iter()
                .filter(|((it, _), sum)| it == key && **sum != 0);
            let own = own.map(|((_, currency), sum)| (currency.clone(), Value::from(*sum)));
            same(name, &wallet[name], &own.collect())?;
        }
        Ok(())
    }

    fn check_totals(&self, totals: &Value) -> Result<(), String> {
        let reported = totals["currencies"].as_object().ok_or("no currencies")?;
        let held = self.balances.keys().chain(self.sent.keys());
        for currency in held.map(|(_, currency)| currency).chain(reported.keys()) {
            let sums = [
                ("issued", &self.issued),
                ("balances", &self.balances),
                ("escrow", &self.escrow),
                ("sent", &self.sent),
            ];
            for (name, amounts) in sums {
                let own = amounts.iter().filter(|((_, it), _)| it == currency);
                let reported = totals["currencies"][currency][name].as_i64();
                let predicted = own.map(|(_, sum)| sum).sum();
                same(name, &reported.unwrap_or(0), &predicted)?;
            }
        }
        for (name, amounts) in [("sent", &self.sent), ("reserved", &self.reserved)] {
            for ((peer, currency), predicted) in amounts {
                let reported = totals["currencies"][currency]["positions"][peer][name].as_i64();
                same(
                    &format!("{name} with {peer}"),
                    &reported.unwrap_or(0),
                    predicted,
                )?;
            }
        }
        Ok(())
    }
}

fn entry<'a>(amounts: &'a mut Amounts, name: &str, currency: &str) -> &'a mut i64 {
    let key = (name.to_owned(), currency.to_owned());
    amounts.entry(key).or_default()
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, bank: &T, model: &T) -> Result<(), String> {
    if bank == model {
        return Ok(());
    }
    Err(format!(
        "{what}: the bank has {bank:?}, the model {model:?}"
    ))
}

#[cfg(test)]
mod tests {
    use byzantine_proof::SecretKey;
    use serde_json::json;

    use super::super::order::Owner;
    use super::*;

    fn owner() -> Owner {
        Owner::new(&SecretKey::from_seed(&[1; 32]))
    }

    fn answer(time: u64, json: Value) -> Answer {
        Answer {
            position: (0, 0),
            time,
            status: 200,
            json,
            saved: bytes::Bytes::new(),
        }
    }

    /// A bank `a` whose only wallet had 10, after it has confirmed an order due at time 100.
    fn after_order(amount: i64, route: &[&str]) -> Result<(Model, Value), String> {
        let mut model = Model::new("a".to_owned(), BTreeMap::new());
        model.issue(&owner().key(), "EUR", 10);
        let terms = json!({
            "payer": owner().key(), "serial": 1, "receiver": owner().key(), "amount": amount,
            "currency": "EUR", "route": route, "deadline": 100,
        });
        let draft = serde_json::from_value(terms.clone()).unwrap();
        let order = json!({ "id": "1", "terms": terms, "state": "pending" });
        model.apply(&Request::Place(owner(), draft), &answer(0, order.clone()))?;
        Ok((model, order))
    }

    #[test]
    fn an_overdraft_is_found() {
        assert!(after_order(10, &["a"]).is_ok());
        assert!(after_order(11, &["a"]).unwrap_err().ends_with("Err(409)"));
    }

    #[test]
    fn an_order_that_pays_twice_is_found() {
        let (mut model, mut order) = after_order(4, &["a"]).unwrap();
        order["state"] = json!("accepted");
        let accept = Request::Decide(owner(), "1".to_owned(), State::Accepted);
        for _ in 0..2 {
            model.apply(&accept, &answer(1, order.clone())).unwrap();
        }
        for (balance, correct) in [(10, true), (14, false)] {
            let wallet = answer(2, json!({ "balances": { "EUR": balance }, "escrow": {} }));
            let checked = model.apply(&Request::Wallet(owner().key()), &wallet);
            assert_eq!(checked.is_ok(), correct);
            let totals = json!({ "currencies": { "EUR": { "issued": 10, "balances": balance } } });
            let checked = model.apply(&Request::Totals, &answer(2, totals));
            assert_eq!(checked.is_ok(), correct);
        }
    }

    #[test]
    fn a_refund_on_a_timeout_is_found_unless_the_last_bank_makes_it() {
        for (route, correct) in [(&["a"][..], true), (&["a", "b"], false)] {
            let (mut model, mut order) = after_order(4, route).unwrap();
            order["state"] = json!("rejected");
            let expire = Request::Expire(model.orders()["1"].clone());
            assert_eq!(model.apply(&expire, &answer(101, order)).is_ok(), correct);
        }
    }
}
