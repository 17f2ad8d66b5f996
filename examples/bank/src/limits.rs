//! The bounds on everything that grows. The README lists them.

/// The largest amount, supply or limit.
///
/// A bank holds at most a currency's supply plus the limit of each peer, so every sum is below
/// 2^53 and exact in JavaScript.
pub const MAX_AMOUNT: i64 = 100_000_000_000_000;
pub(crate) const MAX_PEERS: i64 = 64;
const _: () = assert!((MAX_PEERS + 1) * MAX_AMOUNT < 1 << 53);

/// The longest request body, except for a snapshot.
pub const MAX_BODY_BYTES: usize = 1 << 20;

/// The longest snapshot that the sidecar takes.
pub const MAX_SNAPSHOT_BYTES: usize = 1 << 30;

/// With this many orders of the largest size, a snapshot still fits.
pub(crate) const DEFAULT_CAPACITY: i64 = 500_000;
/// The most orders that the administrator can allow.
pub(crate) const MAX_CAPACITY: i64 = 10_000_000;

pub(crate) const MAX_NICKNAMES: i64 = 100_000;
pub(crate) const MAX_NICKNAME_CHARACTERS: usize = 64;
pub(crate) const MAX_ORIGIN_BYTES: usize = 160;

/// The recoveries of one bank that the administrator can accept ahead of their records.
pub(crate) const MAX_AWAITED: usize = 64;

/// The currencies that one bank issues, and those in the limits of one peer.
pub(crate) const MAX_CURRENCIES: u16 = 256;

pub(crate) const MAX_ROUTE: usize = 3;
pub(crate) const DEFAULT_LIFETIME_MS: i64 = 24 * 60 * 60 * 1000;
pub(crate) const MAX_LIFETIME_MS: i64 = 7 * DEFAULT_LIFETIME_MS;

pub(crate) const DEFAULT_PAGE: u16 = 100;
pub(crate) const MAX_PAGE: u16 = 500;

/// Error messages may quote the request.
pub(crate) const MAX_DETAIL_CHARACTERS: usize = 800;
