//! The names of a replica's volume claims.
//!
//! Each incarnation has its own claims. A new incarnation is therefore not tied to the old one's
//! node, and the old volumes stay intact until the new incarnation votes.

use std::fmt::Display;

use serde_json::Value;

use super::names;

/// The names of the claims of one incarnation of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimNames {
    first_ledger: String,
    first_app: String,
    number: u64,
}

impl ClaimNames {
    /// Those of this incarnation.
    pub fn new(service: &str, ordinal: impl Display, incarnation: u64) -> Self {
        Self {
            first_ledger: names::ledger_claim(service, &ordinal),
            first_app: names::app_claim(service, &ordinal),
            number: incarnation,
        }
    }

    /// The names of the incarnation that `claim` belongs to, or `None` if it is not this replica's
    /// claim.
    pub fn containing(service: &str, ordinal: u32, claim: &str) -> Option<Self> {
        let ledger = claim.strip_prefix(&names::ledger_claim(service, ordinal));
        let app = claim.strip_prefix(&names::app_claim(service, ordinal));
        let unversioned = app.and_then(|rest| rest.split(".v").next());
        let number = match ledger.or(unversioned)? {
            "" => 1,
            suffix => suffix.strip_prefix(".i")?.parse().ok()?,
        };
        let names = Self::new(service, ordinal, number);
        (ledger.is_none() || names.ledger() == claim).then_some(names)
    }

    /// The incarnation that the names state. Earlier releases used the names of incarnation 1 for
    /// all.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// The name of the ledger claim.
    pub fn ledger(&self) -> String {
        self.first_ledger.clone() + &self.suffix()
    }

    /// The name of the app claim for the app version with this label.
    pub fn app(&self, version: &str) -> String {
        let claim = self.first_app.clone() + &self.suffix();
        names::with_version(claim, version)
    }

    fn suffix(&self) -> String {
        match self.number {
            0 | 1 => String::new(),
            number => format!(".i{number}"),
        }
    }
}

/// The ledger claim that a pod or a pod template mounts.
pub fn mounted_ledger(pod: &Value) -> Option<&str> {
    let mut volumes = pod["spec"]["volumes"].as_array()?.iter();
    let ledger = volumes.find(|it| it["name"] == "ledger")?;
    ledger["persistentVolumeClaim"]["claimName"].as_str()
}

#[cfg(test)]
mod tests {
    use byzantine_proof::INITIAL_VERSION;

    use super::*;

    #[test]
    fn a_name_says_which_incarnation_its_claim_belongs_to() {
        let number = |name: &str| Some(ClaimNames::containing("a", 1, name)?.number());
        for incarnation in [1, 2, 1_000_000] {
            let names = ClaimNames::new("a", 1, incarnation);
            for name in [
                names.ledger(),
                names.app(INITIAL_VERSION),
                names.app("v17.2"),
            ] {
                assert_eq!(number(&name), Some(incarnation), "{name}");
            }
        }
        for other in [
            "a-10-ledger",
            "a-1-ledger-copy",
            "a-1-ledger.i1",
            "a-1-app.old",
        ] {
            assert_eq!(number(other), None, "{other}");
        }
    }
}
