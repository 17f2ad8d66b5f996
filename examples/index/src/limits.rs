//! The limits of everything that grows. `examples/index/README.md` lists them.

/// Passed audits count for this many days, including the current one.
pub const WINDOW_DAYS: u64 = 30;

/// The longest body of a client's request: twice the longest evidence file.
pub const MAX_BODY_BYTES: usize = 256 << 10;

/// The longest snapshot that a sidecar handles.
pub const MAX_SNAPSHOT_BYTES: usize = 1 << 30;

/// The most auditors.
pub const MAX_AUDITORS: usize = 32;

/// The most providers, of all apps together.
pub const MAX_PROVIDERS: usize = 10_000;

/// The most gateways of a provider.
pub const MAX_GATEWAYS: usize = 32;

/// The longest URL of a gateway.
pub const MAX_URL_BYTES: usize = 200;

/// The longest name of an app.
pub const MAX_NAME_BYTES: usize = 63;

/// Longer texts from an audit or a parser are cut off.
pub const MAX_QUOTED_CHARS: usize = 300;

/// The most complaints about one provider that wait for an audit.
pub const MAX_COMPLAINTS: usize = 64;

/// The most epochs of a provider. One with more is omitted: evidence would not reach its keys.
pub const MAX_EPOCHS: usize = 1000;

/// The most recoveries that a provider awaits, together with those that have lost some of its epochs.
pub const MAX_RECOVERIES: usize = 16;

/// The most evidence files against a provider. One with more is omitted.
pub const MAX_EVIDENCE_FILES: usize = 64;

/// The providers in a listing without `limit`.
pub const DEFAULT_PAGE: usize = 10;

/// The most providers in a listing, which keeps it below the manifest's `maxBodyBytes`.
pub const MAX_PAGE: usize = 50;
