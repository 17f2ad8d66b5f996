//! The addresses of a request's client and of the proxies that it came through.
//!
//! A gateway acts as one more proxy, and the app decides which entries of the list to trust. An app
//! counts those from the end, so an entry is never removed from the middle.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use http::{HeaderMap, HeaderName, HeaderValue};

pub(super) const FIELD: &str = "x-forwarded-for";

/// Fields by which other proxies name a client. They show that it may not be local.
const OTHER_FIELDS: [&str; 2] = ["forwarded", "x-real-ip"];

/// How many addresses an app gets at most.
pub(super) const LIMIT: usize = 5;

/// Stands for a client whose address is not known or not told. No host has it (RFC 7526), and unlike
/// the ranges for documentation, Python's `ipaddress` does not call it private.
pub(super) const UNKNOWN: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 88, 99, 1));

/// Appends a gateway's peer to the list, unless that is a local client or proxy.
pub fn add_peer(headers: &mut HeaderMap, peer: IpAddr) {
    if !peer.to_canonical().is_loopback() {
        headers.append(HeaderName::from_static(FIELD), value(peer));
    }
}

/// Replaces the list by [`UNKNOWN`].
pub fn withhold(headers: &mut HeaderMap) {
    headers.insert(HeaderName::from_static(FIELD), value(UNKNOWN));
}

fn value(address: IpAddr) -> HeaderValue {
    HeaderValue::try_from(address.to_string()).expect("an address is printable")
}

/// The end of the list in a request's fields. It is empty for a local client.
pub(super) fn among(headers: &HeaderMap) -> Vec<IpAddr> {
    let lines = headers.get_all(FIELD).iter();
    let entries = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let mut addresses: Vec<_> = entries.rev().take(LIMIT).map(address).collect();
    addresses.reverse();
    if addresses.is_empty() && OTHER_FIELDS.iter().any(|it| headers.contains_key(*it)) {
        addresses.push(UNKNOWN);
    }
    addresses
}

/// Some proxies add the client's port.
fn address(entry: &[u8]) -> IpAddr {
    let text = std::str::from_utf8(entry.trim_ascii()).unwrap_or_default();
    let with_port = || text.parse().map(|it: SocketAddr| it.ip());
    let address = text.parse().or_else(|_| with_port());
    address.map_or(UNKNOWN, |it| it.to_canonical())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::Request;
    use byzantine_proof::FieldNames;

    use super::*;
    use crate::config::Behavior;
    use crate::message::request::RequestRules;

    const LOCAL: &str = "127.0.0.1";

    fn rules() -> RequestRules {
        RequestRules::new(FieldNames::default(), 100)
    }

    fn ordered(rules: &RequestRules, peer: &str, fields: &[(&str, &str)]) -> Request {
        let head = http::Request::get("/").header("idempotency-key", "k");
        let head = fields.iter().fold(head, |it, (a, b)| it.header(*a, *b));
        let mut head = head.body(()).unwrap().into_parts().0;
        add_peer(&mut head.headers, peer.parse().unwrap());
        rules.canonicalise(&head, Bytes::new()).unwrap()
    }

    fn field(rules: &RequestRules, request: &Request, name: &str) -> Option<String> {
        let fields = rules.site_fields(request, "");
        fields.into_iter().find(|it| it.0 == name).map(|it| it.1)
    }

    fn seen(peer: &str, fields: &[(&str, &str)]) -> Option<String> {
        field(&rules(), &ordered(&rules(), peer, fields), FIELD)
    }

    #[test]
    fn the_app_sees_the_list_and_then_a_remote_peer() {
        assert_eq!(seen(LOCAL, &[]), None);
        assert_eq!(seen("::ffff:127.0.0.1", &[]), None);
        assert_eq!(seen("::ffff:10.0.0.5", &[]).unwrap(), "10.0.0.5");
        let lines = [(FIELD, "203.0.113.9:4711"), (FIELD, "[2001:DB8::1]:80,::1")];
        assert_eq!(
            seen(LOCAL, &lines).unwrap(),
            "203.0.113.9, 2001:db8::1, ::1"
        );
        let claim = [(FIELD, LOCAL), ("connection", FIELD)];
        assert_eq!(seen("10.0.0.5", &claim).unwrap(), "127.0.0.1, 10.0.0.5");
    }

    #[test]
    fn a_client_that_a_proxy_cannot_name_is_not_local() {
        let claim = [(FIELD, "127.0.0.1, unknown")];
        assert_eq!(seen(LOCAL, &claim).unwrap(), "127.0.0.1, 192.88.99.1");
        for name in [FIELD, "forwarded", "x-real-ip"] {
            assert_eq!(seen(LOCAL, &[(name, "")]).unwrap(), "192.88.99.1");
        }
    }

    #[test]
    fn any_list_keeps_its_length_up_to_the_limit_and_the_identity_of_its_request() {
        let longest = "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff";
        let pieces = [",", ",", " ", "1.2.3.4", longest, ":80", "[", "é", "\t"];
        let (mut random, plain) = (fastrand::Rng::with_seed(9), ordered(&rules(), LOCAL, &[]));
        for _ in 0..2000 {
            let chosen = (0..random.usize(..20)).map(|_| random.choice(pieces).unwrap());
            let list: String = chosen.collect();
            let request = ordered(&rules(), "10.0.0.5", &[(FIELD, &list)]);
            assert_eq!(request.identity(), plain.identity());
            assert_eq!(Request::decode(&request.encode()).as_ref(), Some(&request));
            let seen = field(&rules(), &request, FIELD).unwrap();
            let seen: Vec<IpAddr> = seen.split(", ").map(|it| it.parse().unwrap()).collect();
            assert_eq!(seen.len(), LIMIT.min(list.split(',').count() + 1), "{list}");
            assert_eq!(seen.last().unwrap().to_string(), "10.0.0.5");
        }
    }

    #[test]
    fn a_service_that_drops_the_field_stores_no_address() {
        let rules = RequestRules::new(FieldNames::new(["X-Forwarded-For"]).unwrap(), 100);
        let [first, second] = ["10.0.0.5", "10.0.0.6"].map(|it| ordered(&rules, it, &[]));
        assert_eq!(first, second);
        assert_eq!(field(&rules, &first, FIELD).unwrap(), "192.88.99.1");
    }

    /// Old data: a faulty gateway may have added bytes to a context, which then counted as empty.
    #[test]
    fn an_earlier_version_reads_no_context_with_addresses() {
        let (old, host) = (rules().of_version(Behavior::V8), [("host", "a.localhost")]);
        let request = ordered(&rules(), "10.0.0.5", &host);
        assert_eq!(field(&old, &request, "host").unwrap(), "localhost");
        assert_eq!(field(&old, &request, FIELD), None);

        let request = ordered(&old, "10.0.0.5", &host);
        assert_eq!(field(&old, &request, FIELD), None);
        assert_eq!(field(&rules(), &request, "host").unwrap(), "a.localhost");
        assert_eq!(field(&rules(), &request, FIELD).unwrap(), "192.88.99.1");
    }
}
