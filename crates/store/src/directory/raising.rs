//! Raises the format of a data directory before it gets something that earlier releases cannot read,
//! and must not take for damage.

use std::fs;
use std::path::Path;

use byzantine_base::error::SidecarError;
use byzantine_behavior::Version;
use byzantine_proof::Configuration;

use super::{FORMAT_FILE, SCHEDULES_FORMAT, allow_reconfiguration, name, parse, unusable};

/// Rule 55: called before a configuration is stored, as a batch or as a proof.
pub fn allow(path: &Path, configuration: &Configuration) -> Result<(), SidecarError> {
    if configuration.number() > 0 {
        allow_reconfiguration(path)?;
    }
    // An earlier format cannot name a version other than the one that it implies.
    match Version::of(configuration.http().behavior).data_format {
        needed @ SCHEDULES_FORMAT.. => raise(path, needed),
        _ if configuration.schedules().is_empty() => Ok(()),
        _ => raise(path, SCHEDULES_FORMAT),
    }
}

fn raise(path: &Path, needed: u32) -> Result<(), SidecarError> {
    let file = path.join(FORMAT_FILE);
    let named = fs::read(&file).map_err(|source| unusable(path, source))?;
    let unknown = || SidecarError::DataFormat { path: path.into() };
    let (format, behavior) = parse(&named).ok_or_else(unknown)?;
    if format >= needed {
        return Ok(());
    }
    let raised = byzantine_files::write_atomically(&file, name(needed, behavior).as_bytes());
    raised.map_err(|source| unusable(path, source))
}

#[cfg(test)]
mod tests {
    use super::super::{LEDGER, behavior, check};
    use super::*;

    #[test]
    fn a_format_only_rises_and_keeps_its_behavior_version() {
        for (earlier, version) in [(4, 1), (5, 2), (6, 1), (7, 3)] {
            let data = tempfile::tempdir().unwrap();
            let (path, file) = (data.path(), data.path().join(FORMAT_FILE));
            fs::write(&file, format!("byzantine-data/{earlier}\n")).unwrap();
            fs::write(path.join(LEDGER), "").unwrap();
            let before = behavior(path);
            for (needed, format) in [(8, 8), (8, 8), (9, 9), (8, 9), (10, 10), (9, 10)] {
                raise(path, needed).unwrap();
                allow_reconfiguration(path).unwrap();
                let expected = format!("byzantine-data/{format} behavior={version}\n");
                assert_eq!(fs::read_to_string(&file).unwrap(), expected);
                assert!(check(path).is_ok() && behavior(path) == before);
            }
        }
    }
}
