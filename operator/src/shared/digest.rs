//! Short digests of JSON values. They do not depend on the order of keys, which `serde_json` sorts.

use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// Hexadecimal digits of a short digest: 40 bits tell a service's few revisions apart.
const DIGITS: usize = 10;

/// The first digits of the SHA-256 of a value.
pub(crate) fn short(value: &Value) -> String {
    let mut digest = hex::encode(Sha256::digest(value.to_string()));
    digest.truncate(DIGITS);
    digest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_keys_does_not_matter_and_values_do() {
        let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
        let one = short(&parse(r#"{"a":[1,{"x":null,"y":"z"}],"b":2}"#));
        assert_eq!(one, short(&parse(r#"{"b":2,"a":[1,{"y":"z","x":null}]}"#)));
        assert_ne!(one, short(&parse(r#"{"b":2,"a":[1,{"y":"z","x":0}]}"#)));
        assert_eq!(one.len(), DIGITS);
    }
}
