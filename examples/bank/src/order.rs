//! What an order says, in the form in which banks exchange it.

use std::collections::BTreeSet;
use std::fmt;

use byzantine_proof::Digest;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::answer::{Code, Result};
use crate::limits::MAX_ROUTE;
use crate::names::{check_amount, check_currency, check_key, check_origin};

/// The part of an order that never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Terms {
    /// The key of the wallet that pays, at the first bank.
    pub payer: String,
    /// The order's number at the first bank, which tells equal orders apart.
    pub serial: i64,
    /// The key of the wallet that is paid, at the last bank.
    pub receiver: String,
    /// The amount, in the currency's smallest unit.
    pub amount: i64,
    /// The currency, as `CODE@ORIGIN`.
    pub currency: String,
    /// The origins of the banks, from the payer's to the receiver's.
    pub route: Vec<String>,
    /// The last time at which the receiver can accept, in milliseconds since 1970.
    pub deadline: i64,
}

/// An order as one bank knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The result of [`Terms::id`].
    pub id: String,
    /// The terms.
    pub terms: Terms,
    /// The state at that bank.
    pub state: State,
    /// Why it was rejected, if it was.
    pub reason: Option<Reason>,
}

/// An order leaves `Pending` at most once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// The money is in escrow at the first bank.
    Pending,
    /// The receiver has been paid.
    Accepted,
    /// The payer gets the money back.
    Rejected,
}

/// Why an order was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The receiver rejected it.
    Receiver,
    /// Its deadline passed.
    Expired,
    /// A bank would have owed the next one more than its limit.
    Limit,
    /// Two neighbors share too few notaries.
    Notaries,
    /// A bank does not have the next one as a peer.
    NoRoute,
}

/// The banks before and after one bank on a route.
#[derive(Clone, Copy)]
pub(crate) struct Neighbors<'a> {
    pub(crate) previous: Option<&'a str>,
    pub(crate) next: Option<&'a str>,
}

impl Terms {
    /// The hash of all terms, in hexadecimal.
    pub fn id(&self) -> String {
        let Self {
            payer,
            serial,
            receiver,
            amount,
            currency,
            route,
            deadline,
        } = self;
        let text = json!([payer, serial, receiver, amount, currency, route, deadline]).to_string();
        Digest::of_parts(&[b"byzantine-bank-order/v1\n", text.as_bytes()]).to_string()
    }

    pub(crate) fn check(&self) -> Result<()> {
        check_key(&self.payer)?;
        check_key(&self.receiver)?;
        check_amount("serial number", self.serial, 1)?;
        check_amount("amount", self.amount, 1)?;
        check_amount("deadline", self.deadline, 0)?;
        check_currency(&self.currency)?;
        let distinct: BTreeSet<_> = self.route.iter().collect();
        if !(1..=MAX_ROUTE).contains(&self.route.len()) || distinct.len() < self.route.len() {
            return Code::Invalid.refuse(format!(
                "a route must have 1 to {MAX_ROUTE} distinct origins, from the payer's bank to the receiver's"
            ));
        }
        self.route.iter().try_for_each(|it| check_origin(it))
    }

    pub(crate) fn neighbors(&self, bank: &str) -> Result<Neighbors<'_>> {
        let Some(place) = self.route.iter().position(|origin| origin == bank) else {
            return Code::WrongBank.refuse(format!(
                "this bank, {bank}, is not on the order's route; use a bank that is"
            ));
        };
        Ok(Neighbors {
            previous: self.route[..place].last().map(String::as_str),
            next: self.route.get(place + 1).map(String::as_str),
        })
    }
}

impl Order {
    pub(crate) fn pending(terms: Terms) -> Self {
        Self {
            id: terms.id(),
            terms,
            state: State::Pending,
            reason: None,
        }
    }

    pub(crate) fn rejected(terms: Terms, reason: Reason) -> Self {
        Self {
            state: State::Rejected,
            reason: Some(reason),
            ..Self::pending(terms)
        }
    }

    /// Checks an order that came from elsewhere.
    pub(crate) fn check(&self) -> Result<()> {
        self.terms.check()?;
        if self.id == self.terms.id() && self.reason.is_some() == (self.state == State::Rejected) {
            return Ok(());
        }
        Code::Invalid.refuse("the order's id or reason does not match its terms and state")
    }
}

impl State {
    pub(crate) const ALL: [Self; 3] = [Self::Pending, Self::Accepted, Self::Rejected];

    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.as_str() == text)
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Accepted => "accepted",
            Self::Rejected => "rejected",
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}
