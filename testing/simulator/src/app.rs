//! The app behind the replicas: a bank. No balance is ever negative, and the total never changes.

use byzantine_consensus::Request;

use crate::pages::{PAGE, Page};

pub const ACCOUNTS: usize = 5;

/// What each holds at the start.
pub const OPENING: i64 = 100;

/// The taints of a partly restored state and of a liar's, and the first of a diverged one.
pub const PARTIAL: u64 = 1;
pub const FORGED: u64 = 2;
pub const FIRST_DIVERGENCE: u64 = 3;

/// The bank's state; a clone is a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bank {
    pub balances: [i64; ACCOUNTS],
    /// The number of the last call executed.
    pub applied: u64,
    /// Its answer, stored with the state.
    pub last: String,
    /// The migration that it descends from; 0 if there is none.
    pub origin: u64,
    /// Why it is wrong; 0 if it is right.
    pub taint: u64,
}

impl Default for Bank {
    fn default() -> Self {
        Self {
            balances: [OPENING; ACCOUNTS],
            applied: 0,
            last: String::new(),
            origin: 0,
            taint: 0,
        }
    }
}

/// What a request asks of the bank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Operation {
    Transfer { from: usize, to: usize, amount: i64 },
    Balance(usize),
    Page(Page),
}

impl Operation {
    /// Method and target.
    pub fn line(self) -> (&'static str, String) {
        match self {
            Self::Transfer { from, to, amount } => {
                ("POST", format!("/transfer/{from}/{to}/{amount}"))
            }
            Self::Balance(account) => ("GET", format!("/balance/{account}")),
            Self::Page(page) => (page.line().0, format!("/page/{}", page.line().1)),
        }
    }

    /// What a request asks for; `None` when the bank does not know it.
    pub fn of(request: &Request) -> Option<Self> {
        let parts: Vec<&str> = request.target.split('/').skip(1).collect();
        let account = |text: &str| text.parse().ok().filter(|account| *account < ACCOUNTS);
        match parts[..] {
            ["transfer", from, to, amount] => Some(Self::Transfer {
                from: account(from)?,
                to: account(to)?,
                amount: amount.parse().ok().filter(|amount| *amount >= 0)?,
            }),
            ["balance", of] => Some(Self::Balance(account(of)?)),
            ["page", name] => Page::parse(name).map(Self::Page),
            _ => None,
        }
    }

    /// Does it, and tells the answer.
    pub fn apply(self, balances: &mut [i64; ACCOUNTS]) -> String {
        match self {
            Self::Transfer { from, to, amount } if balances[from] >= amount => {
                balances[from] -= amount;
                balances[to] += amount;
                format!("moved {} {}", balances[from], balances[to])
            }
            Self::Transfer { from, .. } => format!("refused {}", balances[from]),
            Self::Balance(account) => balances[account].to_string(),
            Self::Page(_) => PAGE.to_owned(),
        }
    }
}

/// The answer to a request that the bank does not know.
pub const UNKNOWN: &str = "unknown";

impl Bank {
    /// Executes the next call, and tells the answer.
    pub fn call(&mut self, request: &Request) -> &str {
        let answer = Operation::of(request).map(|it| it.apply(&mut self.balances));
        self.last = answer.unwrap_or_else(|| UNKNOWN.to_owned());
        self.applied += 1;
        &self.last
    }

    /// What a new version makes of it. Migrations with different inputs give different results.
    #[must_use]
    pub fn migrated(&self, input: u64) -> Self {
        let mixed = (self.origin.rotate_left(20) ^ input).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self {
            origin: mixed.max(1),
            ..self.clone()
        }
    }

    /// Whether no money came or went, and nobody owes any.
    pub fn is_sound(&self) -> bool {
        let total = OPENING * i64::try_from(ACCOUNTS).unwrap_or(0);
        self.balances.iter().sum::<i64>() == total
            && self.balances.iter().all(|balance| *balance >= 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_moves_and_none_is_made() {
        let mut bank = Bank::default();
        let all = Operation::Transfer {
            from: 0,
            to: 1,
            amount: OPENING,
        };
        assert_eq!(all.apply(&mut bank.balances), "moved 0 200");
        assert_eq!(all.apply(&mut bank.balances), "refused 0");
        assert_eq!(Operation::Balance(1).apply(&mut bank.balances), "200");
        assert!(bank.is_sound());
        bank.balances[0] = -1;
        assert!(!bank.is_sound());
    }
}
