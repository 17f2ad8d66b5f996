//! The behavior version of a service: what its app receives and what its replicas certify.

use std::fmt;

use byzantine_behavior::{Feature, LibraryVersion, Version};
use byzantine_config::{Config, ConfigError, Http, StateKind, TEST_BEHAVIOR_VARIABLE};
use byzantine_proof::HttpSettings;

/// A behavior version. `docs/earlier-releases/behavior-versions.md` lists the features of each.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Behavior {
    /// Services that were created before versions were recorded.
    #[default]
    V1,
    /// Version 2.
    V2,
    /// Version 3.
    V3,
    /// Version 4.
    V4,
    /// Version 5.
    V5,
    /// Version 6.
    V6,
    /// Version 7.
    V7,
    /// Version 8.
    V8,
    /// Version 9.
    V9,
}

impl Behavior {
    /// The version of new services.
    pub const LATEST: Self = Self::ALL[Self::ALL.len() - 1];

    /// Oldest first.
    pub const ALL: [Self; Version::ALL.len()] = [
        Self::V1,
        Self::V2,
        Self::V3,
        Self::V4,
        Self::V5,
        Self::V6,
        Self::V7,
        Self::V8,
        Self::V9,
    ];

    /// The version that new services get and others adopt: the latest, except in tests.
    pub fn goal() -> Self {
        let given = std::env::var(TEST_BEHAVIOR_VARIABLE).ok();
        let given = given.and_then(|it| Self::from_number(it.parse().ok()?));
        given.unwrap_or(Self::LATEST)
    }

    /// The version with this number, if this release knows it.
    pub const fn from_number(number: u32) -> Option<Self> {
        if number == 0 || number as usize > Self::ALL.len() {
            return None;
        }
        Some(Self::ALL[number as usize - 1])
    }

    /// The number in records and in `/status`.
    pub const fn number(self) -> u32 {
        self as u32 + 1
    }

    /// The library of the app version with this label, in a service that was created with this version.
    pub fn library(self, label: &str) -> LibraryVersion {
        byzantine_config::library_of(label, Version::of(self.number()).library)
    }

    /// Whether this version has a feature.
    pub const fn has(self, feature: Feature) -> bool {
        feature.is_in(self.number())
    }

    /// The HTTP settings of configuration 0, for a service of this version.
    pub fn http_settings(self, http: &Http) -> HttpSettings {
        let retention = http.key_retention.as_millis();
        let hosts = http.hosts.iter().filter(|_| self.has(Feature::ClientHost));
        let settings = HttpSettings {
            behavior: self.number(),
            max_body_bytes: http.max_body_bytes as u64,
            key_retention_ms: u64::try_from(retention).unwrap_or(u64::MAX),
            drop_request_headers: http.drop_request_headers.clone(),
            drop_response_headers: http.drop_response_headers.clone(),
            hosts: hosts.cloned().collect(),
            client_signatures: http.client_signatures,
        };
        settings.normalized()
    }

    /// Checks that a service of this version can use the settings.
    pub fn check(self, config: &Config) -> Result<(), ConfigError> {
        if config.app.state.kind == StateKind::Directory && !self.has(Feature::DirectoryState) {
            return Err(ConfigError::Field {
                field: "app.state.type",
                found: "Directory".to_owned(),
                rule: "it needs behavior version 2 or later; for a new service, write 9 to the \
                       file `behavior` beside app.secret",
            });
        }
        Ok(())
    }
}

impl fmt::Display for Behavior {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number().fmt(formatter)
    }
}
