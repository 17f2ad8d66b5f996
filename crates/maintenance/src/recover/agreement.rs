//! What the reports of all replicas must agree on.

use std::collections::BTreeMap;

use super::error::{LEAVE_OUT, refused};
use super::pins::{PINS, Pins};
use super::{Report, Result};

/// The pins of all reports, which must not differ. Those beside the secret count only if no key
/// directory is left: a replica that has run without a pin ignores them.
pub(super) fn pins(reports: &[Report], beside_secret: &[(String, String)]) -> Result<Pins> {
    if reports.iter().all(Report::has_lost_keys) {
        return Ok(beside_secret.to_vec());
    }
    let mut found: BTreeMap<&str, (&str, &Report)> = BTreeMap::new();
    for report in reports {
        for (name, text) in report
            .pins
            .iter()
            .filter(|it| PINS.contains(&it.0.as_str()))
        {
            let text = text.trim_start_matches('\u{feff}').trim();
            let (first, holder) = *found.entry(name.as_str()).or_insert((text, report));
            if first != text {
                let (one, other) = (holder.name(), report.name());
                let why =
                    format!("{one} and {other} have different files `{name}` beside their keys");
                return Err(refused(why, LEAVE_OUT));
            }
        }
    }
    let pins = found.into_iter();
    Ok(pins
        .map(|(name, (text, _))| (name.to_owned(), format!("{text}\n")))
        .collect())
}

#[cfg(test)]
mod tests {
    use byzantine_proof::ReplicaId;

    use super::*;
    use crate::recover::Site;

    fn without_ledger(start: Option<&str>) -> Report {
        let keys = tempfile::tempdir().unwrap();
        if let Some(start) = start {
            std::fs::write(keys.path().join("start"), start).unwrap();
        }
        let site = Site::new(
            ReplicaId(0),
            keys.path().to_owned(),
            keys.path().join("data"),
        );
        Report::of_copy(&site, &Err("it has no ledger".to_owned())).unwrap()
    }

    #[test]
    fn pins_come_from_all_reports_or_from_beside_the_secret_and_must_agree() {
        let start = |text: &str| vec![("start".to_owned(), text.to_owned())];
        let of = |texts: [Option<&str>; 2]| pins(&texts.map(without_ledger), &start("9\n"));
        assert_eq!(of([None, Some("7\n")]).unwrap(), start("7\n"));
        assert_eq!(of([Some("7"), Some("7\n")]).unwrap(), start("7\n"));
        assert_eq!(of([None, None]).unwrap(), start("9\n"));
        let error = of([Some("7\n"), Some("8\n")]).unwrap_err();
        assert!(error.to_string().contains("different files `start`"));
    }
}
