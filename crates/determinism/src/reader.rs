//! The record through which the library keeps a reader from the main process's sockets and named
//! pipes. `library/common/reader.h` has its layout.

use std::fs::{File, Permissions};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::libc::{AF_INET, AF_INET6};

use crate::library::replace;
use crate::outbound::{field, open};
use crate::page::SHARED_MODE;

/// Where the parts are.
const OWN_COUNT: usize = 8;
const FOREIGN_LENGTH: usize = 2064;
const FOREIGN: usize = 2080;
const LENGTH: usize = 2200;

/// What is wrong if a reader is not [`Reach::Watched`], as a clause in lower case.
pub const UNWATCHED: &str = "nothing blocks the connections of readers, because the app has its own \
    determinism or does not load the preloaded library. A GET that writes through a server of the \
    main process, such as its database, changes the state, and replays lack that change";

/// What to do then, as a clause in lower case.
pub const UNWATCHED_ADVICE: &str =
    "if the app starts such a server, or its pod has one, turn the readers off";

/// The record of one reader.
#[derive(Debug)]
pub struct ReaderRecord(File);

/// What a reader that listens has reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// The library has seen it listen, and it has kept to its own sockets.
    Watched,
    /// The library has not.
    Unwatched,
    /// It has tried to use this socket or named pipe, in printable ASCII.
    Foreign(String),
}

impl ReaderRecord {
    /// Gives the next process that uses `page` a new record, which makes it a reader.
    ///
    /// # Errors
    /// What the system says.
    pub fn create(page: &Path, blocks: bool) -> io::Result<Self> {
        let (path, permissions) = (path_of(page), Permissions::from_mode(SHARED_MODE));
        replace(&path, &[0; LENGTH], permissions)?;
        let record = Self(open(&path, true)?);
        record.set_blocks(blocks).map(|()| record)
    }

    /// Whether what is foreign is refused, or only recorded.
    ///
    /// # Errors
    /// What the system says.
    pub fn set_blocks(&self, blocks: bool) -> io::Result<()> {
        self.0.write_all_at(&u64::from(blocks).to_ne_bytes(), 0)
    }
}

impl Reach {
    /// That of the reader with the page at `page`.
    pub fn of(page: &Path) -> Self {
        let mut record = [0; LENGTH];
        let read = open(&path_of(page), false).and_then(|it| it.read_exact_at(&mut record, 0));
        read.map_or(Self::Unwatched, |()| Self::parse(&record))
    }

    /// The reader can write anything to its record.
    fn parse(record: &[u8; LENGTH]) -> Self {
        let number = |at| u64::from_ne_bytes(field(record, at));
        match (number(OWN_COUNT), number(FOREIGN_LENGTH)) {
            (0, 0) => Self::Unwatched,
            (_, 0) => Self::Watched,
            _ => Self::Foreign(describe(&record[FOREIGN..])),
        }
    }
}

/// Takes a socket address, followed by zeros.
fn describe(address: &[u8]) -> String {
    let port = u16::from_be_bytes(field(address, 2));
    let host = match u16::from_ne_bytes(field(address, 0)).into() {
        AF_INET => Ipv4Addr::from(field::<4>(address, 4)).into(),
        AF_INET6 => Ipv6Addr::from(field::<16>(address, 8)).to_canonical(),
        _ => {
            let (sign, name) = match &address[2..] {
                [0, name @ ..] => ("@", name),
                path => ("", path),
            };
            let name = name.split(|it| *it == 0).next().unwrap_or_default();
            return format!("{sign}{}", name.escape_ascii());
        }
    };
    SocketAddr::new(host, port).to_string()
}

fn path_of(page: &Path) -> PathBuf {
    page.with_added_extension("reader")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_record_gives_a_printable_address() {
        let mut state = 1_u64;
        for round in 0..300_u16 {
            let mut record: [u8; LENGTH] = std::array::from_fn(|_| {
                state = state
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                state.to_be_bytes()[0]
            });
            record[FOREIGN..FOREIGN + 2].copy_from_slice(&(round % 12).to_ne_bytes());
            let Reach::Foreign(address) = Reach::parse(&record) else {
                panic!("round {round} has no address");
            };
            assert!(address.bytes().all(|it| matches!(it, b' '..=b'~')));
        }
    }
}
