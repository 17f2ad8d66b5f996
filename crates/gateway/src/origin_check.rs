//! Whose pages may have a browser send what changes something.
//!
//! The app cannot tell: cookies are forwarded, while `Sec-Fetch-Site` and a foreign `Origin` are
//! not. So a gateway refuses here what apps refuse that see them.

use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::{self, Hosts, Site, claimed_sites};
use http::request::Parts;
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Method, header};

/// The pages and hosts that a gateway knows.
#[derive(Debug, Clone, Default)]
pub struct Pages {
    /// `spec.http.cors.allowOrigins`; `*` allows all that bring no cookie.
    allowed: Vec<String>,
    /// The ports of all gateways, where they listen on loopback alone.
    loopback: Vec<u16>,
    /// The origins of all gateways. One may be faulty, so their pages must bring no cookie.
    gateways: Vec<String>,
    /// The hosts that the service is known by, from behavior version 2 on.
    hosts: Option<Hosts>,
}

impl Pages {
    /// `allowed` are origins; `loopback` is empty where a gateway may be reached by any name.
    pub fn new(allowed: Vec<String>, loopback: Vec<u16>) -> Self {
        Self {
            allowed,
            loopback,
            gateways: Vec::new(),
            hosts: None,
        }
    }

    /// Also knows the pages of the gateways with these origins.
    pub(super) fn among(self, gateways: &[String]) -> Self {
        let gateways = gateways.to_vec();
        Self { gateways, ..self }
    }

    /// Lets gateways on loopback serve these hosts too, as behind a proxy on the same machine.
    pub(super) fn serving(self, hosts: Option<Hosts>) -> Self {
        Self { hosts, ..self }
    }

    fn serves(&self, host: &Authority) -> bool {
        let listed = |https| {
            let authority = host.as_str().to_ascii_lowercase();
            self.hosts.as_ref()?.admit(&Site { https, authority })
        };
        is_loopback(host.host()) || listed(false).or_else(|| listed(true)).is_some()
    }

    /// Whether a request may come from where a browser says that it comes from.
    ///
    /// # Errors
    /// The problem that the browser is told.
    pub fn check(&self, head: &Parts) -> Result<(), Problem> {
        let host = host(head);
        let local = host.as_ref().is_some_and(|host| self.serves(host));
        if !self.loopback.is_empty() && !local {
            return Err(foreign(host.as_ref()));
        }
        let safe = matches!(head.method, Method::GET | Method::HEAD | Method::OPTIONS);
        if safe || self.knows_sender(head) {
            Ok(())
        } else {
            Err(cross_origin(&head.headers))
        }
    }

    /// Browsers send `Sec-Fetch-Site` over HTTPS and to loopback, and `Origin` elsewhere; others
    /// than browsers send neither.
    fn knows_sender(&self, head: &Parts) -> bool {
        let headers = &head.headers;
        let site = headers.get("sec-fetch-site").map(HeaderValue::as_bytes);
        let origin = headers.get(header::ORIGIN);
        let origin = origin.map(|origin| origin.to_str().unwrap_or_default());
        match (site, origin) {
            (Some(b"same-origin" | b"none"), _) | (None, None) => true,
            (_, None) => false,
            (site, Some(origin)) => {
                let page = authority(origin);
                let same =
                    site.is_none() && page.as_ref().is_some_and(|page| is_addressed(head, page));
                same || self.allows(origin, headers) || page.is_some_and(|page| self.is_own(&page))
            }
        }
    }

    fn allows(&self, origin: &str, headers: &HeaderMap) -> bool {
        let listed = self.allowed.iter().any(|allowed| allowed == origin);
        let all = self.allowed.iter().any(|allowed| allowed == "*");
        let own = self.gateways.iter().any(|gateway| gateway == origin);
        listed || ((all || own) && !headers.contains_key(header::COOKIE))
    }

    /// Whether a page came from a gateway of this service.
    fn is_own(&self, page: &Authority) -> bool {
        let port = page.port_u16().unwrap_or(80);
        is_loopback(page.host()) && self.loopback.contains(&port)
    }
}

/// Whom the request is for. Browsers name it in `Host`, and in HTTP/2 as the target's authority.
fn host(head: &Parts) -> Option<Authority> {
    let named = head.headers.get(header::HOST);
    let named = named.and_then(|host| Authority::try_from(host.as_bytes()).ok());
    named.or_else(|| head.uri.authority().cloned())
}

/// The host and port of an origin.
fn authority(origin: &str) -> Option<Authority> {
    Authority::try_from(origin.split_once("://")?.1).ok()
}

/// Whether the browser sent the request to this host, directly or through a proxy. A page of another
/// origin cannot add `X-Forwarded-Host` without a preflight.
fn is_addressed(head: &Parts, host: &Authority) -> bool {
    claimed_sites(head)
        .iter()
        .any(|site| *host == site.authority)
}

fn is_loopback(host: &str) -> bool {
    request::is_loopback(&host.to_ascii_lowercase())
}

fn foreign(host: Option<&Authority>) -> Problem {
    let host = host.map_or("", Authority::as_str).escape_default();
    let detail = format!(
        "The request is for `{host}`, but this gateway serves only its own machine: a web \
         page could have made that name resolve to it."
    );
    Problem::new(ProblemKind::ForeignHost, detail)
}

fn cross_origin(headers: &HeaderMap) -> Problem {
    let origin = headers.get(header::ORIGIN);
    let origin = origin.map_or("another site".into(), |it| {
        String::from_utf8_lossy(it.as_bytes())
    });
    let detail = format!(
        "A browser sent the request for a page of {}, possibly with the user's cookies, and \
         the request may change state.",
        origin.escape_default()
    );
    Problem::new(ProblemKind::CrossOrigin, detail)
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    /// Header fields, and the status that a POST with them is refused with.
    type Case<'a> = (&'a [(&'a str, &'a str)], Option<u16>);

    /// The status that a request is refused with.
    fn refused(pages: &Pages, method: &str, fields: &[(&str, &str)]) -> Option<u16> {
        let builder = Request::builder().method(method).uri("/");
        let request = fields.iter().fold(builder, |request, (name, value)| {
            request.header(*name, *value)
        });
        let head = request.body(()).unwrap().into_parts().0;
        let problem = pages.check(&head).err()?;
        Some(problem.kind.status().as_u16())
    }

    #[test]
    fn only_known_pages_change_something() {
        let pages = Pages::new(vec!["https://friend.example".to_owned()], Vec::new());
        let host = ("host", "shop.example");
        let cases: [Case<'_>; 10] = [
            (&[], None),
            (&[("sec-fetch-site", "same-origin")], None),
            (&[("sec-fetch-site", "none")], None),
            (&[("sec-fetch-site", "cross-site")], Some(403)),
            (
                &[
                    ("sec-fetch-site", "same-site"),
                    ("origin", "https://shop.example:1"),
                ],
                Some(403),
            ),
            (
                &[
                    ("sec-fetch-site", "cross-site"),
                    ("origin", "https://friend.example"),
                ],
                None,
            ),
            (&[("origin", "https://shop.example")], None),
            (&[("origin", "https://friend.example")], None),
            (&[("origin", "https://evil.example")], Some(403)),
            (&[("origin", "null")], Some(403)),
        ];
        for (fields, expected) in cases {
            let fields = [&[host], fields].concat();
            assert_eq!(refused(&pages, "POST", &fields), expected, "{fields:?}");
            assert_eq!(refused(&pages, "GET", &fields), None, "{fields:?}");
        }
    }

    #[test]
    fn open_services_take_anything_but_cookies_from_anywhere() {
        let pages = Pages::new(vec!["*".to_owned()], Vec::new());
        let origin = ("origin", "https://evil.example");
        assert_eq!(refused(&pages, "POST", &[origin]), None);
        assert_eq!(
            refused(&pages, "POST", &[origin, ("cookie", "a=b")]),
            Some(403)
        );
    }

    #[test]
    fn the_page_of_another_gateway_may_write_without_cookies() {
        let pages = Pages::default().among(&["https://r0.example".to_owned()]);
        let from = |origin| [("host", "r1.example"), ("origin", origin)];
        assert_eq!(refused(&pages, "POST", &from("https://r0.example")), None);
        assert_eq!(
            refused(&pages, "POST", &from("http://r0.example")),
            Some(403)
        );
        let with_cookie = [&from("https://r0.example")[..], &[("cookie", "a=b")]].concat();
        assert_eq!(refused(&pages, "POST", &with_cookie), Some(403));
    }

    #[test]
    fn local_gateways_are_called_by_local_names_and_are_one_service() {
        let pages = Pages::new(Vec::new(), vec![15080, 15090]);
        for host in [
            "127.0.0.1:1",
            "localhost",
            "[::1]:15080",
            "app.localhost:15090",
        ] {
            assert_eq!(refused(&pages, "GET", &[("host", host)]), None, "{host}");
        }
        for host in ["evil.example:15080", "localhost.evil.example", "10.0.0.1"] {
            assert_eq!(
                refused(&pages, "GET", &[("host", host)]),
                Some(421),
                "{host}"
            );
        }
        let from = |origin| {
            let fields = [("host", "localhost:15080"), ("sec-fetch-site", "same-site")];
            refused(&pages, "POST", &[fields[0], fields[1], ("origin", origin)])
        };
        assert_eq!(from("http://127.0.0.1:15090"), None);
        assert_eq!(from("http://127.0.0.1:3000"), Some(403));
    }
}
