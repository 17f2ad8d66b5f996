//! The file that tells the library where the upstreams' ports are, and when the app waits for an
//! outcall. `library/common/upstreams.h` has its layout.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use crate::library::replace;
use crate::outbound::open;
use crate::page::SHARED_MODE;

const MAX_PORTS: usize = 16;
/// The ports follow the counter, which is odd while the app waits.
const PORTS: usize = 8;
const LENGTH: usize = PORTS + 4 * MAX_PORTS;

/// Leads an app's connections to the upstreams' ports, and stops its clock during an outcall.
#[derive(Debug)]
pub struct UpstreamFile {
    file: File,
    /// A copy, since the app can write anything to the file.
    counter: Mutex<u64>,
}

impl UpstreamFile {
    /// Sets the ports of the app with the page at `page`: for each upstream the one that the app
    /// sees, and the real one. A running app follows if the file existed when it started.
    ///
    /// # Errors
    /// There are more than 16 ports, one of them is 0, or the system refuses.
    pub fn create(page: &Path, ports: &[(u16, u16)]) -> io::Result<Self> {
        if ports.len() > MAX_PORTS || ports.iter().any(|&(seen, real)| seen == 0 || real == 0) {
            let why = format!("an app can have at most {MAX_PORTS} upstreams, and none on port 0");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let path = file_of(page);
        if !is_whole(&path) {
            replace(&path, &[0; LENGTH], Permissions::from_mode(SHARED_MODE))?;
        }
        let file = open(&path, true)?;
        let mut counter = [0; PORTS];
        file.read_exact_at(&mut counter, 0)?;
        // The last sidecar may have ended during an outcall.
        let counter = u64::from_ne_bytes(counter).wrapping_add(1) & !1;
        let mut bytes = counter.to_ne_bytes().to_vec();
        let numbers = ports.iter().flat_map(|&(seen, real)| [seen, real]);
        bytes.extend(numbers.flat_map(u16::to_be_bytes));
        bytes.resize(LENGTH, 0);
        file.write_all_at(&bytes, 0)?;
        let counter = Mutex::new(counter);
        Ok(Self { file, counter })
    }

    /// Leaves the app with the page at `page` without upstreams, also a running one. Creates no file.
    ///
    /// # Errors
    /// What the system says.
    pub fn clear(page: &Path) -> io::Result<()> {
        let path = file_of(page);
        if is_whole(&path) {
            return Self::create(page, &[]).map(drop);
        }
        match std::fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    /// Says whether the sidecar makes the app wait for an outcall. That time does not move its clock.
    pub fn set_waiting(&self, is_waiting: bool) {
        let mut counter = self.counter.lock().unwrap_or_else(PoisonError::into_inner);
        if (*counter % 2 == 1) != is_waiting {
            *counter = counter.wrapping_add(1);
            // These bytes exist, so this needs no space. If it fails anyway, the app may be outvoted.
            let _ = self.file.write_all_at(&counter.to_ne_bytes(), 0);
        }
    }
}

fn file_of(page: &Path) -> PathBuf {
    page.with_added_extension("upstreams")
}

fn is_whole(path: &Path) -> bool {
    std::fs::symlink_metadata(path).is_ok_and(|it| it.is_file() && it.len() == LENGTH as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbound::field;

    #[test]
    fn a_restart_ends_the_wait_in_the_file_that_the_app_has_open() {
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page");
        let upstreams = UpstreamFile::create(&page, &[(1, 2), (3, 4)]).unwrap();
        let of_app = File::open(file_of(&page)).unwrap();
        let seen = || {
            let mut bytes = [0; LENGTH];
            of_app.read_exact_at(&mut bytes, 0).unwrap();
            (u64::from_ne_bytes(field(&bytes, 0)), field(&bytes, PORTS))
        };
        for (is_waiting, counter) in [(false, 0), (true, 1), (true, 1), (false, 2), (true, 3)] {
            upstreams.set_waiting(is_waiting);
            assert_eq!(seen(), (counter, [0, 1, 0, 2, 0, 3, 0, 4]));
        }
        let restarted = UpstreamFile::create(&page, &[(5, 6)]).unwrap();
        assert_eq!(seen(), (4, [0, 5, 0, 6, 0, 0, 0, 0]));
        restarted.set_waiting(true);
        UpstreamFile::clear(&page).unwrap();
        assert_eq!(seen(), (6, [0; 8]));
    }

    #[test]
    fn clearing_and_bad_ports_create_no_file() {
        let directory = tempfile::tempdir().unwrap();
        let page = directory.path().join("page");
        UpstreamFile::clear(&page).unwrap();
        for ports in [&[(1, 2); 17][..], &[(0, 2)], &[(1, 0)]] {
            let error = UpstreamFile::create(&page, ports).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        }
        assert!(!file_of(&page).exists());
    }

    #[test]
    fn a_link_in_place_of_the_file_is_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let (page, keys) = (directory.path().join("page"), directory.path().join("keys"));
        std::fs::write(&keys, [7; LENGTH]).unwrap();
        std::os::unix::fs::symlink(&keys, file_of(&page)).unwrap();
        UpstreamFile::clear(&page).unwrap();
        std::os::unix::fs::symlink(&keys, file_of(&page)).unwrap();
        UpstreamFile::create(&page, &[(1, 2); 16]).unwrap();
        assert_eq!(std::fs::read(&keys).unwrap(), [7; LENGTH]);
    }
}
