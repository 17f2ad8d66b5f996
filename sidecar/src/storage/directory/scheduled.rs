//! The data directory of a service that has had schedules. Earlier releases cannot read a tick, and
//! must not take it for damage.

use std::fs;
use std::path::Path;

use super::{FORMAT_FILE, behavior_of, unusable};
use crate::config::Behavior;
use crate::error::SidecarError;

/// Format 8 has the files of formats 4 to 7, and names the behavior version that those imply.
pub(super) const fn format(behavior: Behavior) -> &'static [u8] {
    match behavior {
        Behavior::V1 => b"byzantine-data/8 behavior=1\n",
        Behavior::V2 => b"byzantine-data/8 behavior=2\n",
        Behavior::V3 => b"byzantine-data/8 behavior=3\n",
    }
}

/// Rule 55: called before a configuration with schedules is stored, as a batch or as a proof.
pub(crate) fn allow_schedules(path: &Path) -> Result<(), SidecarError> {
    let file = path.join(FORMAT_FILE);
    let named = fs::read(&file).map_err(|source| unusable(path, source))?;
    let unknown = || SidecarError::DataFormat { path: path.into() };
    let wanted = format(behavior_of(&named).ok_or_else(unknown)?);
    if named == wanted {
        return Ok(());
    }
    byzantine_files::write_atomically(&file, wanted).map_err(|source| unusable(path, source))
}

#[cfg(test)]
mod tests {
    use super::super::{LEDGER, allow_reconfiguration, behavior, check};
    use super::*;

    #[test]
    fn every_earlier_format_is_raised_and_keeps_its_behavior_version() {
        for (earlier, version) in [(4, 1), (5, 2), (6, 1), (7, 3)] {
            let data = tempfile::tempdir().unwrap();
            let (path, file) = (data.path(), data.path().join(FORMAT_FILE));
            fs::write(&file, format!("byzantine-data/{earlier}\n")).unwrap();
            fs::write(path.join(LEDGER), "").unwrap();
            let before = behavior(path);
            for _ in 0..2 {
                allow_schedules(path).unwrap();
                allow_reconfiguration(path).unwrap();
                let expected = format!("byzantine-data/8 behavior={version}\n");
                assert_eq!(fs::read_to_string(&file).unwrap(), expected);
            }
            assert!(check(path).is_ok() && behavior(path) == before);
        }
    }
}
