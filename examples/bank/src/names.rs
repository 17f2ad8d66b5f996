//! Checks of the keys, names, origins, currencies and amounts in requests.

use byzantine_proof::{PublicKey, ServiceName};
use percent_encoding::percent_decode_str;

use crate::answer::{Code, Result};
use crate::limits::{MAX_AMOUNT, MAX_ORIGIN_BYTES};

const MAX_CODE_BYTES: usize = 12;
const MAX_NAME_BYTES: usize = 40;

/// A wallet has one spelling: that of `Byzantine-Client`.
pub(crate) fn check_key(key: &str) -> Result<()> {
    if PublicKey::from_base64(key).is_ok_and(|parsed| parsed.to_base64() == key) {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "{key:?} is not an Ed25519 public key in base64; `byz keygen --client FILE --show` prints one"
    ))
}

/// Reads a key in base64 or base64url, which may be percent-encoded and lack its padding.
pub(crate) fn key_in_url(text: &str) -> Result<String> {
    let decoded = percent_decode_str(text).decode_utf8_lossy();
    // A query turns `+` into a space.
    let standard = decoded.replace(['-', ' '], "+").replace('_', "/");
    let key = format!("{}=", standard.trim_end_matches('='));
    check_key(&key).map(|()| key)
}

/// A bank is known by its origin in epoch 0, which no reconfiguration changes.
pub(crate) fn check_origin(origin: &str) -> Result<()> {
    let valid = origin.split_once("/0-").is_some_and(|(service, digest)| {
        let hex = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        ServiceName::parse(service).is_ok() && digest.len() == 16 && digest.bytes().all(hex)
    });
    if valid && origin.len() <= MAX_ORIGIN_BYTES {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "{origin:?} is not an origin of epoch 0 with at most {MAX_ORIGIN_BYTES} characters; \
         a bank shows its own at GET /banks/self, and `byz policy --epoch 0` prints its first policy"
    ))
}

/// The name under which a bank lists a peer.
pub(crate) fn check_name(name: &str) -> Result<()> {
    let allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    if (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(allowed) {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "a peer's name must have 1 to {MAX_NAME_BYTES} characters from a-z, 0-9 and -"
    ))
}

pub(crate) fn check_currency(currency: &str) -> Result<()> {
    let Some((code, issuer)) = currency.split_once('@') else {
        return Code::Invalid.refuse(format!(
            "the currency {currency:?} lacks its issuer; write CODE@ORIGIN, as GET /totals does"
        ));
    };
    check_code(code).and_then(|()| check_origin(issuer))
}

pub(crate) fn check_code(code: &str) -> Result<()> {
    let allowed = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
    if (1..=MAX_CODE_BYTES).contains(&code.len()) && code.bytes().all(allowed) {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "{code:?} is not a currency code; use 1 to {MAX_CODE_BYTES} characters from A-Z and 0-9"
    ))
}

pub(crate) fn check_amount(what: &str, amount: i64, least: i64) -> Result<()> {
    if (least..=MAX_AMOUNT).contains(&amount) {
        return Ok(());
    }
    Code::Invalid.refuse(format!(
        "the {what} is {amount}; it must be from {least} to {MAX_AMOUNT}"
    ))
}
