//! The hosts that an app may see.
//!
//! A proof does not cover the host, so a faulty gateway can claim any. Every replica therefore
//! checks the claim against the service's list, and uses the default for anything else.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::ServiceName;

/// The longest host name (RFC 1035 §2.3.4).
const MAX_NAME_BYTES: usize = 253;

/// The scheme and authority by which a client reaches the service.
#[derive(Debug, Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Site {
    /// Whether the scheme is `https` and not `http`.
    pub https: bool,
    /// `host` or `host:port`.
    pub authority: String,
}

impl Site {
    pub(crate) const fn scheme(&self) -> &'static str {
        if self.https { "https" } else { "http" }
    }
}

/// The site as a web origin.
impl fmt::Display for Site {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}://{}", self.scheme(), self.authority)
    }
}

/// An entry of `http.hosts`; an absent part matches any.
#[derive(Debug, Clone)]
struct Entry {
    https: Option<bool>,
    name: String,
    port: Option<u16>,
}

impl Entry {
    fn parse(text: &str) -> Option<Self> {
        let (https, authority) = match text.split_once("://") {
            None => (None, text),
            Some(("http", authority)) => (Some(false), authority),
            Some(("https", authority)) => (Some(true), authority),
            Some(_) => return None,
        };
        let (name, port) = split(authority)?;
        let name = name.to_owned();
        Some(Self { https, name, port })
    }

    fn matches(&self, name: &str, port: Option<u16>, https: bool) -> bool {
        let implied = if self.https.unwrap_or(https) { 443 } else { 80 };
        self.name == name && self.port.is_none_or(|own| own == port.unwrap_or(implied))
    }

    fn site(&self) -> Site {
        let port = self.port.map_or_default(|port| format!(":{port}"));
        Site {
            https: self.https.unwrap_or(false),
            authority: format!("{}{port}", self.name),
        }
    }
}

/// An entry of `http.hosts` that is not of the form `[scheme://]host[:port]`.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a lower-case host with an optional scheme and port")]
pub struct InvalidHost(String);

/// The hosts of one service; equal on all its replicas.
#[derive(Debug, Clone)]
pub struct Hosts {
    listed: Vec<Entry>,
    loopback: bool,
    /// The service whose names in a cluster are accepted.
    cluster: Option<ServiceName>,
    default: Site,
}

impl Hosts {
    /// For gateways that listen on loopback alone: loopback, and what is `listed`.
    pub fn local(listed: &[String]) -> Result<Self, InvalidHost> {
        let hosts = Self::listing(listed, "localhost".to_owned())?;
        Ok(Self {
            loopback: true,
            ..hosts
        })
    }

    /// What is `listed`; if that is empty, loopback and the service's names in its cluster.
    pub fn of(service: &ServiceName, listed: &[String]) -> Result<Self, InvalidHost> {
        let default = format!("{}.{}", service.name(), service.namespace());
        Ok(Self {
            loopback: listed.is_empty(),
            cluster: listed.is_empty().then(|| service.clone()),
            ..Self::listing(listed, default)?
        })
    }

    fn listing(listed: &[String], authority: String) -> Result<Self, InvalidHost> {
        let parse = |text: &String| Entry::parse(text).ok_or_else(|| InvalidHost(text.clone()));
        let listed: Vec<_> = listed.iter().map(parse).collect::<Result<_, _>>()?;
        let https = false;
        Ok(Self {
            default: listed
                .first()
                .map_or(Site { https, authority }, Entry::site),
            listed,
            loopback: false,
            cluster: None,
        })
    }

    /// What the app sees where a request names no listed host.
    pub const fn default_site(&self) -> &Site {
        &self.default
    }

    /// What the app sees for a claimed site; `None` if that is not one of this service.
    pub fn admit(&self, claimed: &Site) -> Option<Site> {
        let (name, port) = split(&claimed.authority)?;
        let matching = || {
            let listed = self.listed.iter();
            listed.filter(|entry| entry.matches(name, port, claimed.https))
        };
        let same_scheme = matching().find(|entry| entry.https.is_none_or(|it| it == claimed.https));
        // A proxy that ends TLS may not say so: the list then decides the scheme.
        let https = match same_scheme.or_else(|| matching().next()) {
            Some(entry) => entry.https.unwrap_or(claimed.https),
            None if self.is_implied(name) => claimed.https,
            None => return None,
        };
        let authority = claimed.authority.clone();
        Some(Site { https, authority })
    }

    fn is_implied(&self, name: &str) -> bool {
        let in_cluster = |service| is_cluster_name(service, name);
        (self.loopback && is_loopback(name)) || self.cluster.as_ref().is_some_and(in_cluster)
    }
}

/// The name and port of an authority, if it has nothing else.
fn split(authority: &str) -> Option<(&str, Option<u16>)> {
    let (name, port) = match authority.rsplit_once(':') {
        Some((name, port)) if !authority.ends_with(']') => {
            let plain = port.len() <= 5 && port.bytes().all(|byte| byte.is_ascii_digit());
            (name, Some(port.parse().ok().filter(|_| plain)?))
        }
        _ => (authority, None),
    };
    let in_name = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_');
    let valid = match name.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(in_name),
    };
    valid.then_some((name, port))
}

/// A lower-case name that no name server can turn into another address (RFC 6761 §6.3).
pub fn is_loopback(name: &str) -> bool {
    let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
    address.map_or_else(
        |_| name == "localhost" || name.ends_with(".localhost"),
        |address| address.is_loopback(),
    )
}

/// A name under which cluster DNS has the Service of all replicas, or that of one.
fn is_cluster_name(service: &ServiceName, name: &str) -> bool {
    let (label, rest) = name.split_once('.').unwrap_or((name, ""));
    let replica = label
        .rsplit_once('-')
        .filter(|(_, number)| number.parse::<u8>().is_ok());
    let own = label == service.name() || replica.is_some_and(|(stem, _)| stem == service.name());
    let (namespace, domain) = (service.namespace(), service.domain());
    let suffixes = [
        String::new(),
        namespace.to_owned(),
        format!("{namespace}.svc"),
        format!("{namespace}.svc.cluster.local"),
        format!("{namespace}.svc.{domain}"),
    ];
    own && suffixes.iter().any(|suffix| suffix == rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_cluster(listed: &[&str]) -> Hosts {
        let service = ServiceName::parse("shop.sales.cluster.local").unwrap();
        let listed: Vec<_> = listed.iter().map(ToString::to_string).collect();
        Hosts::of(&service, &listed).unwrap()
    }

    fn seen(hosts: &Hosts, origin: &str) -> Option<String> {
        let (scheme, authority) = origin.split_once("://").unwrap();
        let (https, authority) = (scheme == "https", authority.to_owned());
        let admitted = hosts.admit(&Site { https, authority });
        admitted.map(|site| site.to_string())
    }

    #[test]
    fn without_a_list_loopback_and_cluster_names_are_admitted() {
        let hosts = in_cluster(&[]);
        for origin in [
            "http://127.0.0.1:15080",
            "https://localhost",
            "http://[::1]:8080",
            "http://shop",
            "http://shop-3.sales:8080",
            "http://shop.sales.svc.cluster.local",
        ] {
            assert_eq!(seen(&hosts, origin).as_deref(), Some(origin));
        }
        for origin in [
            "http://shop.sales.svc.example.org",
            "http://shop.other",
            "http://shopping",
            "http://example.org/.localhost",
            "http://example.org#.localhost",
            "http://localhost:80@example.org",
            "http://localhost:+80",
            "http://localhost:",
            "http://",
        ] {
            assert_eq!(seen(&hosts, origin), None, "{origin}");
        }
        assert_eq!(hosts.default_site().to_string(), "http://shop.sales");
    }

    #[test]
    fn a_list_decides_host_port_and_scheme() {
        let hosts = in_cluster(&[
            "https://shop.example",
            "admin.example:8443",
            "a.example:443",
        ]);
        for (origin, expected) in [
            ("https://shop.example", Some("https://shop.example")),
            ("http://shop.example", Some("https://shop.example")),
            (
                "https://admin.example:8443",
                Some("https://admin.example:8443"),
            ),
            ("https://admin.example", None),
            ("https://a.example", Some("https://a.example")),
            ("http://a.example", None),
            ("http://localhost", None),
            ("http://shop.sales", None),
        ] {
            assert_eq!(seen(&hosts, origin).as_deref(), expected, "{origin}");
        }
        assert_eq!(hosts.default_site().to_string(), "https://shop.example");
    }

    #[test]
    fn an_entry_with_a_path_or_another_scheme_is_refused() {
        for entry in [
            "shop.example/",
            "ftp://shop.example",
            "*.example",
            "a:99999",
            "",
        ] {
            assert!(Hosts::local(&[entry.to_owned()]).is_err(), "{entry}");
        }
    }

    #[test]
    fn whatever_is_admitted_is_a_loopback_authority_to_another_parser() {
        const PARTS: [&str; 16] = [
            "localhost",
            ".localhost",
            "127.0.0.1",
            "[::1]",
            "example.org",
            ":",
            "80",
            "@",
            "/",
            "#",
            "\\",
            "[",
            "]",
            ".",
            " ",
            "%2f",
        ];
        let (hosts, mut random) = (Hosts::local(&[]).unwrap(), fastrand::Rng::with_seed(1));
        let mut admitted = 0;
        for _ in 0..20_000 {
            let parts = (0..random.usize(1..5)).map(|_| PARTS[random.usize(..PARTS.len())]);
            let origin = format!("http://{}", parts.collect::<String>());
            if let Some(origin) = seen(&hosts, &origin) {
                let uri: http::Uri = origin.parse().unwrap();
                assert!(
                    is_loopback(uri.host().unwrap()) && uri.path() == "/",
                    "{origin}"
                );
                admitted += 1;
            }
        }
        assert!(admitted > 1000, "{admitted}");
    }
}
