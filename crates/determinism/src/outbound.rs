//! The table in which the library counts an app's connections to other services, and learns when to
//! block them. `library/common/outbound.h` has its layout.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::library::replace;
use crate::page::{Page, SHARED_MODE};

/// Where the parts are.
const NEW_FROM: u64 = 8;
const DATABASE_PORTS: usize = 16;
const SETTINGS_BYTES: usize = 80;
const OWN_PORTS: usize = SETTINGS_BYTES + 8;
const UNLISTED: usize = 600;
const SLOTS: usize = UNLISTED + 8;
const SLOT_BYTES: usize = 256;
const OWN_UNIX: usize = SLOTS + 64 * SLOT_BYTES;
const UNIX_COUNTS: usize = OWN_UNIX + 256 * 8;
const IS_REACHED: usize = UNIX_COUNTS + 16;
const LENGTH: usize = IS_REACHED + 8;

/// The state of a slot that has been written.
const COMPLETE: u32 = 2;

/// The bits of the policy for `owns_loopback` and `refuses_direct`.
const OWNS_LOOPBACK: u32 = 1;
const REFUSES_DIRECT: u32 = 4;

/// The default ports of widely used database servers.
const USUAL_DATABASE_PORTS: [u16; 8] = [1433, 1521, 3306, 5432, 6379, 6432, 26257, 27017];

/// Parts of the paths at which they have their Unix sockets.
const DATABASE_SOCKETS: [&str; 6] = ["pgsql", "mysql", "maria", "mongo", "redis", "valkey"];

/// Which destinations are a replica's own, and what happens to connections to the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct OutboundPolicy {
    /// Whether they always fail.
    pub refuses_direct: bool,
    /// The real port that the app may bind only on loopback.
    pub loopback_port: Option<u16>,
    /// Whether they fail from the app's start, and from each replayed call, until the next new call.
    pub blocks_replays: bool,
    /// Whether nothing else shares the loopback interface, as in a pod. A library that cannot refuse
    /// direct calls then blocks no connection there.
    pub owns_loopback: bool,
    /// Whether the app keeps its state in a database. Its own are then the usual database ports, and
    /// the loopback ports to which it connects before its first call.
    pub has_database: bool,
    /// Whether they are left out of the table, because another program runs in place of the app.
    pub is_uncounted: bool,
    /// Ports that are its own on every host. The first 24 count.
    pub database_ports: Vec<u16>,
}

/// A service to which the app has connected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// `HOST:PORT` in printable ASCII, with the host's name if the library saw it resolved, or
    /// `unix:PATH`.
    pub address: String,
    /// Whether its port or path, or a variable of the app, shows it to be a database server.
    pub is_database: bool,
    /// Its port, if it is on the loopback interface.
    pub local_port: Option<u16>,
    /// The attempts to connect that were let through.
    pub allowed: u64,
    /// The attempts to connect that were made to fail.
    pub blocked: u64,
}

/// What an app's table holds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Connections {
    /// Whether the policy makes them always fail.
    pub refuses_direct: bool,
    /// Sorted by address.
    pub destinations: Vec<Destination>,
    /// The attempts to reach further destinations, once the table was full.
    pub unlisted: u64,
}

/// Tells the library whether the app's calls are new or replayed.
#[derive(Debug)]
pub struct Outbound {
    file: File,
    /// Unknown until the first call.
    is_replaying: Option<bool>,
}

impl Outbound {
    /// Opens the table of the page at `page`, or creates it. Only apps that start later use a new one.
    ///
    /// # Errors
    /// What the system says.
    pub fn open(page: &Path, policy: &OutboundPolicy) -> io::Result<Self> {
        let path = table_of(page);
        let is_whole = |it: std::fs::Metadata| it.is_file() && it.len() == LENGTH as u64;
        if !std::fs::symlink_metadata(&path).is_ok_and(is_whole) {
            let mut table = policy.to_bytes().to_vec();
            table.resize(LENGTH, 0);
            replace(&path, &table, Permissions::from_mode(SHARED_MODE))?;
        }
        let outbound = Self {
            file: open(&path, true)?,
            is_replaying: None,
        };
        outbound.set_policy(policy).map(|()| outbound)
    }

    /// Replaces the policy, also for a running app.
    ///
    /// # Errors
    /// What the system says.
    pub fn set_policy(&self, policy: &OutboundPolicy) -> io::Result<()> {
        let settings = policy.to_bytes();
        // An app that has outlived its sidecar may be in a new call, so that number stays.
        self.file.write_all_at(&settings[..8], 0)?;
        self.file
            .write_all_at(&settings[DATABASE_PORTS..], DATABASE_PORTS as u64)
    }

    /// Says whether the request that `page` has just begun is a replay.
    ///
    /// # Errors
    /// What the system says.
    pub fn begin(&mut self, page: &Page, is_replay: bool) -> io::Result<()> {
        if Some(is_replay) != self.is_replaying {
            let first = if is_replay { 0 } else { page.sent() };
            self.file.write_all_at(&first.to_ne_bytes(), NEW_FROM)?;
            self.is_replaying = Some(is_replay);
        }
        Ok(())
    }

    /// Whether the table of the page at `page` shows that no server of the app has had the library or
    /// the launcher. That says nothing before the app listens.
    pub fn is_unreached(page: &Path) -> bool {
        let mut mark = [0; 8];
        let table = open(&table_of(page), false);
        let read = table.and_then(|it| it.read_exact_at(&mut mark, IS_REACHED as u64));
        read.is_ok() && mark == [0; 8]
    }

    /// Removes the destinations that earlier processes of the app have recorded.
    ///
    /// # Errors
    /// What the system says.
    pub fn forget(&self) -> io::Result<()> {
        let zeros = vec![0; OWN_UNIX - UNLISTED];
        self.file.write_all_at(&zeros, UNLISTED as u64)
    }
}

impl OutboundPolicy {
    fn to_bytes(&self) -> [u8; SETTINGS_BYTES] {
        let bits = u32::from(self.blocks_replays)
            | u32::from(self.owns_loopback) << OWNS_LOOPBACK
            | u32::from(self.has_database) << 2
            | u32::from(self.is_uncounted) << 3
            | u32::from(self.refuses_direct) << REFUSES_DIRECT;
        let mut bytes = [0; SETTINGS_BYTES];
        bytes[..4].copy_from_slice(&bits.to_ne_bytes());
        bytes[4..6].copy_from_slice(&self.loopback_port.unwrap_or(0).to_be_bytes());
        let usual = USUAL_DATABASE_PORTS.iter().filter(|_| self.has_database);
        let places = bytes[DATABASE_PORTS..].as_chunks_mut().0;
        for (place, port) in places.iter_mut().zip(usual.chain(&self.database_ports)) {
            *place = port.to_ne_bytes();
        }
        bytes
    }
}

impl Connections {
    /// The connections of the app with the page at `page`; none if it has no table.
    pub fn read(page: &Path) -> Self {
        let mut table = Vec::with_capacity(LENGTH);
        let file = open(&table_of(page), false);
        if file
            .and_then(|it| it.take(LENGTH as u64).read_to_end(&mut table))
            .is_err()
        {
            return Self::default();
        }
        // The table that an earlier release has left is shorter.
        table.resize(LENGTH, 0);
        Self::parse(&table)
    }

    /// The app can write anything to its table.
    fn parse(table: &[u8]) -> Self {
        let has = |bit: u32| u32::from_ne_bytes(field(table, 0)) >> bit & 1 == 1;
        let own = table[OWN_PORTS..UNLISTED].as_chunks().0;
        let mut found = BTreeMap::<String, Destination>::new();
        let slots = table[SLOTS..OWN_UNIX].as_chunks::<SLOT_BYTES>().0.iter();
        let own_unix = table[OWN_UNIX..UNIX_COUNTS].as_chunks::<8>().0;
        // Another process may connect just before the library records the socket.
        let slots = slots.filter(|it| it[4..6] != [0, 0] || !own_unix.contains(&field(*it, 8)));
        let slots = slots.filter(|it| u32::from_ne_bytes(field(*it, 0)) == COMPLETE);
        for new in slots.map(Destination::parse) {
            // The app may try a server of its own before that listens.
            let is_own = (new.local_port).is_some_and(|it| own.contains(&it.to_ne_bytes()));
            if let Some(known) = found.get_mut(&new.address) {
                known.allowed = known.allowed.saturating_add(new.allowed);
                known.blocked = known.blocked.saturating_add(new.blocked);
            } else if !is_own || (new.allowed > 0 && !has(OWNS_LOOPBACK)) {
                found.insert(new.address.clone(), new);
            }
        }
        Self {
            refuses_direct: has(REFUSES_DIRECT),
            destinations: found.into_values().collect(),
            unlisted: u64::from_ne_bytes(field(table, UNLISTED)),
        }
    }
}

impl Destination {
    fn parse(slot: &[u8; SLOT_BYTES]) -> Self {
        let port = u16::from_ne_bytes(field(slot, 4));
        let host = IpAddr::from(Ipv6Addr::from(field::<16>(slot, 8))).to_canonical();
        let name = slot[40..].split(|it| *it == 0).next().unwrap_or_default();
        let is_plain = |it: &u8| it.is_ascii_alphanumeric() || b"-._".contains(it);
        let address = if port == 0 {
            let shown = |it: &u8| char::from(if it.is_ascii_graphic() { *it } else { b'?' });
            format!("unix:{}", String::from_iter(name.iter().map(shown)))
        } else if !name.is_empty() && name.iter().all(is_plain) {
            format!("{}:{port}", String::from_utf8_lossy(name))
        } else {
            SocketAddr::new(host, port).to_string()
        };
        let is_in_path = |it: &&str| port == 0 && address.to_lowercase().contains(it);
        let is_usual =
            USUAL_DATABASE_PORTS.contains(&port) || DATABASE_SOCKETS.iter().any(is_in_path);
        Self {
            address,
            is_database: slot[6] != 0 || is_usual,
            local_port: (host.is_loopback() || host.is_unspecified()).then_some(port),
            allowed: u64::from_ne_bytes(field(slot, 24)),
            blocked: u64::from_ne_bytes(field(slot, 32)),
        }
    }
}

pub(crate) fn field<const BYTES: usize>(bytes: &[u8], at: usize) -> [u8; BYTES] {
    std::array::from_fn(|index| bytes[at + index])
}

fn table_of(page: &Path) -> PathBuf {
    page.with_added_extension("outbound")
}

/// The app could put a link to the keys there, or a pipe that nobody writes to.
pub(crate) fn open(path: &Path, writes: bool) -> io::Result<File> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let mut options = File::options();
    options.read(true).write(writes).custom_flags(flags.bits());
    options.open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_table_gives_printable_addresses() {
        let mut state = 0x9e37_79b9_7f4a_7c15_u64;
        let mut next = || {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            state.to_be_bytes()[0]
        };
        for mask in [0xff, 0x7f, 0x61, 0x1b].repeat(25) {
            let mut table: Vec<u8> = (0..LENGTH).map(|_| next() & mask).collect();
            for slot in table[SLOTS..OWN_UNIX].chunks_mut(SLOT_BYTES) {
                slot[..4].copy_from_slice(&COMPLETE.to_ne_bytes());
            }
            let found = Connections::parse(&table).destinations;
            assert!((1..=64).contains(&found.len()));
            let mut bytes = found.iter().flat_map(|it| it.address.bytes());
            assert!(bytes.all(|it| it.is_ascii_graphic()), "{found:?}");
        }
    }

    /// Old data: what an app did before the upgrade can hold a switch back.
    #[test]
    fn a_table_without_unix_sockets_keeps_its_destinations() {
        let directory = tempfile::tempdir().unwrap();
        let (page, mut table) = (directory.path().join("page"), vec![0; OWN_UNIX]);
        table[SLOTS..][..4].copy_from_slice(&COMPLETE.to_ne_bytes());
        table[SLOTS + 4..][..4].copy_from_slice(&[1, 187, 0, 0]);
        std::fs::write(table_of(&page), table).unwrap();
        assert_eq!(Connections::read(&page).destinations.len(), 1);
    }

    #[test]
    fn a_link_in_place_of_the_table_is_replaced_and_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let (page, keys) = (directory.path().join("page"), directory.path().join("keys"));
        let content = COMPLETE.to_ne_bytes().repeat(LENGTH / 4);
        std::fs::write(&keys, &content).unwrap();
        std::os::unix::fs::symlink(&keys, table_of(&page)).unwrap();
        assert_eq!(Connections::read(&page), Connections::default());
        Outbound::open(&page, &OutboundPolicy::default()).unwrap();
        assert_eq!(std::fs::read(&keys).unwrap(), content);
    }
}
