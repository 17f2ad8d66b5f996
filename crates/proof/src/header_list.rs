//! The header fields of a message, as they came from the wire.

use crate::fields::trim;

/// Names and raw values of header fields, in order.
pub type Headers<'a> = &'a [(&'a str, &'a [u8])];

/// The lines of a field, without outer white space.
pub(crate) fn values<'a>(headers: Headers<'a>, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let named = headers
        .iter()
        .filter(move |(other, _)| other.eq_ignore_ascii_case(name));
    named.map(|(_, value)| trim(value))
}
