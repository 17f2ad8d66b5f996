//! Reads a status that another version of the operator or the sidecar wrote.

use serde::de::DeserializeOwned;
use serde::{Deserialize as _, Deserializer};
use serde_json::Value;

/// A word that a newer version of the operator wrote counts as none: it is written anew.
pub(crate) fn known<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned + Default,
{
    let word = Value::deserialize(deserializer)?;
    Ok(serde_json::from_value(word).unwrap_or_default())
}
