//! What a gateway records about how a request came (behavior version 2).
//!
//! The context is ordered with its request, so all replicas give their apps the same host. It is
//! not part of the request's identity, so a retry at another gateway is the same request. No proof
//! covers it, so each part is checked against the service's settings, or is a single bit or an IP
//! address. A context that cannot be read counts as empty.

use std::net::IpAddr;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_behavior::Feature;
use byzantine_consensus::Request;
use http::request::Parts;
use http::{HeaderMap, header};

use super::addresses;
use super::hosts::{Hosts, Site};
use super::per_attempt::PerAttempt;
use crate::config::Behavior;
use crate::message::idempotency::KEY_HEADER;

/// How one request came to its gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "independent facts, in a stored format"
)]
pub(crate) struct Context {
    site: Option<Site>,
    /// Whether `Origin` named the site that the client addressed.
    own_origin: bool,
    /// Whether `Referer` named a page of that site.
    own_referer: bool,
    /// Whether the client wrote its key without quotes.
    bare_key: bool,
    /// The per-attempt fields that were left out.
    pub(super) per_attempt: PerAttempt,
    /// The client and its proxies, if the gateway tells them. They follow the other parts.
    #[borsh(skip)]
    pub(super) addresses: Option<Vec<IpAddr>>,
}

impl Context {
    /// The context of an incoming request.
    pub(super) fn of_head(head: &Parts, hosts: &Hosts, behavior: Behavior) -> Self {
        let headers = &head.headers;
        let claimed = claimed_sites(head);
        let names_own_site = |name: header::HeaderName| {
            let authority = text(headers, name.as_str()).and_then(authority_of);
            let mut sites = claimed.iter();
            authority.is_some_and(|named| sites.any(|it| it.authority.eq_ignore_ascii_case(named)))
        };
        Self {
            site: claimed.iter().find_map(|site| hosts.admit(site)),
            own_origin: names_own_site(header::ORIGIN),
            own_referer: names_own_site(header::REFERER),
            bare_key: text(headers, KEY_HEADER).is_some_and(|key| !key.starts_with('"')),
            per_attempt: PerAttempt::among(
                headers.keys().map(header::HeaderName::as_str),
                behavior,
            ),
            addresses: None,
        }
    }

    /// The context of an ordered request.
    pub(super) fn of_request(request: &Request, behavior: Behavior) -> Self {
        let decoded = request.context().and_then(|it| Self::decode(it, behavior));
        decoded.unwrap_or_default()
    }

    fn decode(mut bytes: &[u8], behavior: Behavior) -> Option<Self> {
        let mut context = Self::deserialize(&mut bytes).ok()?;
        if !bytes.is_empty() {
            let listed: Vec<IpAddr> = borsh::from_slice(bytes).ok()?;
            let is_valid = behavior.has(Feature::ClientAddress) && listed.len() <= addresses::LIMIT;
            context.addresses = Some(is_valid.then_some(listed)?);
        }
        Some(context)
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        match &self.addresses {
            Some(addresses) => crate::message::encode(&(self, addresses)),
            None => crate::message::encode(self),
        }
    }

    /// The header fields that tell the app where its client is. Of `Referer` only the origin is
    /// passed on, which is what checks against cross-site requests read.
    pub(super) fn site_fields(&self, hosts: &Hosts) -> Vec<(&'static str, String)> {
        let admitted = self.site.as_ref().and_then(|site| hosts.admit(site));
        let site = admitted.as_ref().unwrap_or(hosts.default_site());
        let mut fields = vec![
            ("host", site.authority.clone()),
            ("x-forwarded-proto", site.scheme().to_owned()),
        ];
        fields.extend(self.own_origin.then(|| ("origin", site.to_string())));
        fields.extend(self.own_referer.then(|| ("referer", format!("{site}/"))));
        if let Some(listed) = self.addresses.as_ref().filter(|it| !it.is_empty()) {
            let listed: Vec<_> = listed.iter().map(IpAddr::to_string).collect();
            fields.push((addresses::FIELD, listed.join(", ")));
        }
        fields
    }

    /// Whether the app gets this key without quotes. Only a key that reads the same that way can.
    pub(super) fn is_bare(&self, key: &str) -> bool {
        self.bare_key && !key.starts_with('"') && key.bytes().all(|byte| byte.is_ascii_graphic())
    }
}

/// The sites that a request names: first that of a proxy in front, then the gateway's own.
pub fn claimed_sites(head: &Parts) -> Vec<Site> {
    let first = |name| text(&head.headers, name).and_then(|list| list.split(',').next());
    let scheme = first("x-forwarded-proto").or(head.uri.scheme_str());
    let https = scheme.is_some_and(|scheme| scheme.trim().eq_ignore_ascii_case("https"));
    let target = head.uri.authority().map(http::uri::Authority::as_str);
    let addressed = target.or_else(|| text(&head.headers, "host"));
    let authorities = [first("x-forwarded-host"), addressed].into_iter().flatten();
    let site = |authority: &str| Site {
        https,
        authority: authority.trim().to_ascii_lowercase(),
    };
    authorities.map(site).collect()
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    std::str::from_utf8(headers.get(name)?.as_bytes()).ok()
}

fn authority_of(url: &str) -> Option<&str> {
    url.split_once("://")?.1.split(['/', '?', '#']).next()
}
