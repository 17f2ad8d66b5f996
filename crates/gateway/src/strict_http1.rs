//! Checks HTTP/1 messages before hyper parses them.
//!
//! hyper accepts some messages that other parsers read differently, which allows request smuggling.
//! A message that fails a check is replaced by a synthetic request, so that its error response is
//! sent in order with the other responses of the connection.
//!
//! That request names the violation, as in `BYZANTINE-REFUSED /line-ending HTTP/1.1`. A client that
//! sends this method itself only gets the same error.

mod framing;
mod head;
mod screened;
mod violation;

pub(super) use framing::Framing;
pub(super) use head::{MAX_FIELDS, MAX_HEAD_BYTES};
pub(super) use screened::{Next, READ_BYTES, Screened};
pub(super) use violation::{REFUSED_METHOD, Violation};
