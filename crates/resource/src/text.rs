//! Durations and quantities as manifests write them.

use std::fmt;
use std::sync::LazyLock;
use std::time::Duration;

use regex_lite::Regex;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::format::DurationRange;

/// The schema of what Kubernetes defines and this crate passes on.
pub(crate) fn kubernetes_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// The schema of a list of such.
pub(crate) fn kubernetes_objects(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "array", "items": kubernetes_object(generator)})
}

/// A duration such as `30s`, `1m 30s` or `24h`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct DurationText(String);

impl DurationText {
    /// The duration in whole units, if the API server rejects this spelling of it.
    pub(crate) fn respelled(&self) -> Option<Self> {
        static PORTABLE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(DurationRange::PATTERN).expect("it is constant"));
        let duration = self
            .duration()
            .filter(|_| !PORTABLE.is_match(self.as_str()))?;
        let millis = duration.as_millis();
        let units = [(3_600_000, "h"), (60_000, "m"), (1000, "s")];
        let unit = units.into_iter().find(|(size, _)| millis % size == 0);
        let (size, unit) = unit.unwrap_or((1, "ms"));
        Some(Self::new(format!("{}{unit}", millis / size)))
    }

    /// Takes any text; validation says whether it is a duration.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The duration, if the text is one.
    pub fn duration(&self) -> Option<Duration> {
        humantime::parse_duration(&self.0).ok()
    }

    /// The text as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for DurationText {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// An amount of bytes as Kubernetes writes it, such as `2.5Gi`, `500M` or `1073741824`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(extend("format" = "size"))]
pub struct Quantity(String);

impl Quantity {
    /// Takes any text; validation says whether it is a quantity.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The number of bytes, rounded up, if the text is a quantity and fits.
    pub fn bytes(&self) -> Option<u64> {
        let text = self.0.strip_prefix('+').unwrap_or(&self.0);
        let end = text.find(|it: char| !it.is_ascii_digit() && it != '.');
        let (number, unit) = text.split_at(end.unwrap_or(text.len()));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits: u128 = [whole, fraction].concat().parse().ok()?;
        let divisor = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        let bytes = digits.checked_mul(factor(unit)?)?.div_ceil(divisor);
        bytes.try_into().ok()
    }

    /// The text as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// What a unit or an exponent multiplies by.
fn factor(unit: &str) -> Option<u128> {
    let place = |units: [&'static str; 7]| (0..).zip(units).find(|(_, it)| *it == unit);
    if let Some((power, _)) = place(["", "k", "M", "G", "T", "P", "E"]) {
        return Some(1000_u128.pow(power));
    }
    if let Some((power, _)) = place(["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]) {
        return Some(1024_u128.pow(power));
    }
    10_u128.checked_pow(unit.strip_prefix(['e', 'E'])?.parse().ok()?)
}

impl fmt::Display for Quantity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_quantities_are_read() {
        assert_eq!(
            DurationText::new("1m 30s").duration(),
            Some(Duration::from_secs(90))
        );
        assert_eq!(DurationText::new("30").duration(), None);
        let sizes = [
            ("1Gi", 1 << 30),
            ("500M", 500_000_000),
            ("7", 7),
            ("2.5Gi", 5 << 29),
            (".5Ki", 512),
            ("+1e9", 1_000_000_000),
            ("1E", 10_u64.pow(18)),
            ("0.1Ki", 103),
        ];
        for (text, bytes) in sizes {
            assert_eq!(Quantity::new(text).bytes(), Some(bytes), "{text}");
        }
        for bad in [
            "",
            "Gi",
            ".Gi",
            "1.2.3",
            "1e",
            "1e99",
            "1gb",
            "99999999999Ti",
            "-1Mi",
        ] {
            assert_eq!(Quantity::new(bad).bytes(), None, "{bad}");
        }
    }
}
