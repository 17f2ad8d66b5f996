//! The Helm chart's `upgrades` values, which the operator gets as `UPGRADE_*` environment
//! variables.

use std::num::NonZeroU16;

use crate::error::OperatorError;

/// How services are upgraded to a new operator release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UpgradePolicy {
    /// `UPGRADE_MODE`: whether the operator grants turns. Otherwise a service waits for its user.
    pub automatic: bool,
    /// `UPGRADE_MAX_CONCURRENT`: how many services are upgraded at a time.
    pub max_concurrent: u16,
    /// `UPGRADE_TURN_MINUTES`: after this time, the next service no longer waits for a slow one.
    pub turn_minutes: u16,
}

impl Default for UpgradePolicy {
    fn default() -> Self {
        Self {
            automatic: true,
            max_concurrent: 1,
            turn_minutes: 30,
        }
    }
}

impl UpgradePolicy {
    /// Reads the variables that are set.
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, OperatorError> {
        let invalid = |name, value, expected| OperatorError::InvalidVariable {
            name,
            value,
            expected,
        };
        let number = |name, default| match variable(name) {
            None => Ok(default),
            Some(text) => {
                let number = text.parse().map(NonZeroU16::get);
                number.map_err(|_| invalid(name, text, "a number from 1 to 65535"))
            }
        };
        let default = Self::default();
        let automatic = match variable("UPGRADE_MODE").as_deref() {
            None | Some("Automatic") => true,
            Some("Manual") => false,
            Some(other) => {
                return Err(invalid("UPGRADE_MODE", other.into(), "Automatic or Manual"));
            }
        };
        Ok(Self {
            automatic,
            max_concurrent: number("UPGRADE_MAX_CONCURRENT", default.max_concurrent)?,
            turn_minutes: number("UPGRADE_TURN_MINUTES", default.turn_minutes)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, value: &str) -> Result<UpgradePolicy, OperatorError> {
        UpgradePolicy::read(|asked| (asked == name).then(|| value.to_owned()))
    }

    #[test]
    fn values_are_read_and_invalid_ones_are_named() {
        assert_eq!(read("OTHER", "").unwrap(), UpgradePolicy::default());
        assert!(!read("UPGRADE_MODE", "Manual").unwrap().automatic);
        assert_eq!(read("UPGRADE_TURN_MINUTES", "5").unwrap().turn_minutes, 5);
        for (name, value) in [("UPGRADE_MODE", "manual"), ("UPGRADE_MAX_CONCURRENT", "0")] {
            let error = read(name, value).unwrap_err().to_string();
            assert!(error.contains(name) && error.contains(value), "{error}");
        }
    }
}
