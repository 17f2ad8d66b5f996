//! The cases: each varies one dimension of a base case.

/// Connections of an open loop. A request that finds none free waits, and the wait counts.
const OPEN_CONNECTIONS: usize = 256;

pub(crate) const ROUNDS: u8 = 3;

/// Of a case that decides a target.
pub(crate) const DECIDING_ROUNDS: u8 = 15;

const BASE: Case = Case {
    name: "clients-64",
    label: "64",
    section: Section::Clients,
    clients: 64,
    bytes: 100,
    replicas: 4,
    rate: None,
};

pub(crate) const ONE_CLIENT: &str = "clients-1";
pub(crate) const MANY_CLIENTS: &str = "clients-200";
pub(crate) const MEDIUM_BODIES: &str = "body-16";
pub(crate) const TEN_REPLICAS: &str = "replicas-10";
pub(crate) const VERIFYING: &str = "verifying-64";
pub(crate) const REPLAY: &str = "replay";

pub(crate) const CASES: [Case; 16] = [
    clients(ONE_CLIENT, "1", 1),
    BASE,
    clients(MANY_CLIENTS, "200", 200),
    clients("clients-256", "256", 256),
    clients("clients-1000", "1,000", 1000),
    body(MEDIUM_BODIES, "16", 16 << 10),
    body("body-256", "256", 256 << 10),
    replicas("replicas-7", "7", 7),
    replicas(TEN_REPLICAS, "10", 10),
    wallet("wallet-1", "1", 1),
    wallet("wallet-64", "64", 64),
    open("open-250", "250", 250),
    open("open-1000", "1,000", 1000),
    open("open-2000", "2,000", 2000),
    Case {
        name: VERIFYING,
        section: Section::Verifying,
        ..BASE
    },
    Case {
        name: REPLAY,
        label: "Counter",
        section: Section::Replay,
        ..BASE
    },
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// Its value in the dimension that it varies.
    pub(crate) label: &'static str,
    pub(crate) section: Section,
    pub(crate) clients: usize,
    pub(crate) bytes: usize,
    pub(crate) replicas: u8,
    /// Requests per second of an open loop.
    pub(crate) rate: Option<u32>,
}

impl Case {
    /// The number of rounds without `--rounds`. A case that decides a target gets more, because
    /// over three a build can differ from itself by a fifth.
    pub(crate) fn default_rounds(&self) -> u8 {
        match self.name {
            ONE_CLIENT | MANY_CLIENTS | MEDIUM_BODIES | TEN_REPLICAS | VERIFYING | REPLAY => {
                DECIDING_ROUNDS
            }
            _ => ROUNDS,
        }
    }
}

/// The dimension that a case varies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Section {
    Clients,
    Body,
    Replicas,
    Wallet,
    Open,
    Verifying,
    Replay,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Bare,
    FanOut,
    Etcd,
    /// The programs of `--baseline`.
    Release,
    Byzantine,
    /// Byzantine through a verifying client.
    Proxy,
}

impl Kind {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Bare => "Bare app",
            Self::FanOut => "Fan-out",
            Self::Etcd => "etcd",
            Self::Release => "Baseline",
            Self::Byzantine => "Byzantine",
            Self::Proxy => "byz proxy",
        }
    }
}

impl Section {
    pub(crate) const ALL: [Self; 7] = [
        Self::Clients,
        Self::Body,
        Self::Replicas,
        Self::Wallet,
        Self::Open,
        Self::Verifying,
        Self::Replay,
    ];

    /// The bare app and etcd have no replicas to add, and etcd runs no app.
    pub(crate) const fn systems(self) -> &'static [Kind] {
        use Kind::{Bare, Byzantine, Etcd, FanOut, Proxy, Release};
        match self {
            Self::Replicas => &[FanOut, Release, Byzantine],
            Self::Wallet => &[Bare, FanOut, Release, Byzantine],
            Self::Verifying => &[Byzantine, Proxy],
            Self::Replay => &[Release, Byzantine],
            Self::Clients | Self::Body | Self::Open => &[Bare, FanOut, Etcd, Release, Byzantine],
        }
    }

    /// Whether it has several cases to draw.
    pub(crate) const fn has_plot(self) -> bool {
        !matches!(self, Self::Verifying | Self::Replay)
    }

    /// What a case is called in this section, if it belongs there.
    pub(crate) fn label(self, case: &Case) -> Option<&'static str> {
        match self {
            Self::Body if case.name == BASE.name => Some("0.1"),
            Self::Replicas if case.name == BASE.name => Some("4"),
            _ => (case.section == self).then_some(case.label),
        }
    }
}

/// The cases with these names, where `body` stands for `body-16` and `body-256`. No name selects all.
pub(crate) fn select(names: &[String]) -> Result<Vec<Case>, String> {
    let matches =
        |case: &Case, name: &str| case.name == name || case.name.split('-').next() == Some(name);
    let is_unknown = |name: &&String| !CASES.iter().any(|case| matches(case, name));
    if let Some(unknown) = names.iter().find(is_unknown) {
        let known = CASES.map(|case| case.name).join(", ");
        return Err(format!(
            "there is no case {unknown:?}; choose from {known}, or see `cargo xtask bench --help`"
        ));
    }
    let is_wanted = |case: &Case| names.is_empty() || names.iter().any(|name| matches(case, name));
    Ok(CASES.into_iter().filter(is_wanted).collect())
}

const fn clients(name: &'static str, label: &'static str, clients: usize) -> Case {
    Case {
        name,
        label,
        clients,
        ..BASE
    }
}

const fn body(name: &'static str, label: &'static str, bytes: usize) -> Case {
    Case {
        name,
        label,
        section: Section::Body,
        bytes,
        ..BASE
    }
}

const fn replicas(name: &'static str, label: &'static str, replicas: u8) -> Case {
    Case {
        name,
        label,
        section: Section::Replicas,
        replicas,
        ..BASE
    }
}

const fn wallet(name: &'static str, label: &'static str, count: usize) -> Case {
    Case {
        section: Section::Wallet,
        ..clients(name, label, count)
    }
}

const fn open(name: &'static str, label: &'static str, rate: u32) -> Case {
    Case {
        section: Section::Open,
        rate: Some(rate),
        ..clients(name, label, OPEN_CONNECTIONS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cases_are_selected_by_name_or_dimension() {
        let selected = select(&["body", "clients-1"].map(String::from)).unwrap();
        let names: Vec<_> = selected.iter().map(|case| case.name).collect();
        assert_eq!(names, ["clients-1", "body-16", "body-256"]);
        assert_eq!(select(&[]).unwrap(), CASES);
        assert!(
            select(&["clients-2".to_owned()])
                .unwrap_err()
                .contains("clients-200")
        );
    }
}
