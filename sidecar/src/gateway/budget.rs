//! The memory that clients' requests and answers may take, shared among their addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;

use crate::tasks::lock;

/// So many bytes for everybody together.
pub(super) struct Budget {
    limit: usize,
    usage: Mutex<Usage>,
}

#[derive(Default)]
struct Usage {
    all: usize,
    by: BTreeMap<IpAddr, usize>,
}

impl Budget {
    /// Nothing of it is in use.
    pub(super) fn new(limit: usize) -> Arc<Self> {
        let usage = Mutex::default();
        Arc::new(Self { limit, usage })
    }

    /// What `address` takes from now on, beginning with `bytes`; `None` when there is no room.
    pub(super) fn charge(self: &Arc<Self>, address: IpAddr, bytes: usize) -> Option<Charge> {
        let mut charge = Charge {
            budget: Arc::clone(self),
            address,
            bytes: 0,
        };
        charge.add(bytes).then_some(charge)
    }
}

/// Memory that is taken; free again when dropped.
pub(super) struct Charge {
    budget: Arc<Budget>,
    address: IpAddr,
    bytes: usize,
}

impl Charge {
    /// Takes more, unless the address would then have more than is left for all others. So the
    /// first has half at most, the next a quarter, and there is always something left.
    pub(super) fn add(&mut self, bytes: usize) -> bool {
        let mut usage = lock(&self.budget.usage);
        let own = usage.by.get(&self.address).copied().unwrap_or(0) + bytes;
        let all = usage.all + bytes;
        if own > self.budget.limit.saturating_sub(all) {
            return false;
        }
        usage.all = all;
        usage.by.insert(self.address, own);
        self.bytes += bytes;
        true
    }

    /// Whose it is.
    pub(super) const fn address(&self) -> IpAddr {
        self.address
    }

    /// Takes so many bytes in place of those taken before; false when there is no room for them.
    pub(super) fn set(&mut self, bytes: usize) -> bool {
        if bytes > self.bytes {
            return self.add(bytes - self.bytes);
        }
        self.give_back(self.bytes - bytes);
        true
    }

    fn give_back(&mut self, bytes: usize) {
        let mut usage = lock(&self.budget.usage);
        usage.all -= bytes;
        self.bytes -= bytes;
        let own = usage.by.get(&self.address).copied().unwrap_or(0);
        match own - bytes {
            0 => drop(usage.by.remove(&self.address)),
            left => drop(usage.by.insert(self.address, left)),
        }
    }

    /// The same content, charged for until its last byte is sent.
    pub(super) fn until_sent(self, content: Bytes) -> Bytes {
        Bytes::from_owner(Charged {
            content,
            _charge: self,
        })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.give_back(self.bytes);
    }
}

struct Charged {
    content: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_address_finds_half_of_what_is_left() {
        let budget = Budget::new(800);
        let address = |last: u8| IpAddr::from([10, 0, 0, last]);
        let mut first = budget.charge(address(1), 300).unwrap();
        assert!(first.add(100) && !first.add(1));
        assert!(first.set(200) && first.set(400) && !first.set(401));
        assert!(budget.charge(address(1), 1).is_none());
        let second = budget.charge(address(2), 200).unwrap();
        assert!(budget.charge(address(2), 1).is_none());
        assert!(budget.charge(address(3), 100).is_some());
        drop(first);
        let sent = second.until_sent(Bytes::from_static(b"x"));
        let part = sent.slice(..1);
        drop(sent);
        assert!(budget.charge(address(1), 301).is_none());
        drop(part);
        assert!(budget.charge(address(1), 400).is_some());
        assert!(lock(&budget.usage).by.is_empty());
    }
}
