//! Translates between the URL at which an app calls an upstream, and the upstream's own.
//!
//! The app's URL has no path, and stands for all of the upstream's. So a target gains that path on its
//! way out, and whatever names a place in a response loses it on the way back.

use http::header::{LOCATION, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode, Uri};
use iri_string::types::{UriAbsoluteStr, UriReferenceStr};
use percent_encoding::percent_decode;

/// How many layers of percent-encoding a path may have. Each proxy on its way may remove one.
const MAX_ENCODINGS: usize = 3;

/// The `url` of an upstream.
pub struct BaseUrl(Uri);

/// The `Location` of a redirect that no outcall can follow.
#[derive(Debug, PartialEq, Eq)]
pub struct Elsewhere(pub HeaderValue);

impl BaseUrl {
    /// `url` has a scheme and a host, and no query.
    pub const fn new(url: Uri) -> Self {
        Self(url)
    }

    /// The URL as it was given.
    pub const fn uri(&self) -> &Uri {
        &self.0
    }

    /// The target that the upstream gets for that of the app, or why there is none. With `keeps_root`,
    /// the path `/` means the URL as it is written. The reason quotes nothing.
    pub fn target(&self, local: &str, keeps_root: bool) -> Result<Uri, &'static str> {
        const MALFORMED: &str = "its target is not a path with an optional query";
        let is_allowed = |it: u8| it.is_ascii_graphic() && it != b'#';
        if !local.starts_with('/') || !local.bytes().all(is_allowed) {
            return Err(MALFORMED);
        }
        let (path, query) = local.split_at(local.find('?').unwrap_or(local.len()));
        if may_escape(path) {
            return Err("its path could leave the upstream's URL");
        }
        let joined = match path {
            "/" if keeps_root => format!("{}{query}", self.0.path()),
            _ => format!("{}{local}", self.prefix()),
        };
        let joined = Uri::builder().path_and_query(joined).build();
        joined.map_err(|_| MALFORMED)
    }

    /// The whole URL for a target of the app, without a query if it has none.
    pub fn absolute(&self, local: &str) -> Option<String> {
        Some(format!(
            "{}{}",
            self.origin(),
            self.target(local, true).ok()?
        ))
    }

    /// Makes the redirect and the cookies of the response to the target `sent` work at the app's URL.
    pub fn localize(
        &self,
        sent: &Uri,
        status: StatusCode,
        fields: &mut HeaderMap,
    ) -> Result<(), Elsewhere> {
        let is_redirect = status.is_redirection() && status != StatusCode::NOT_MODIFIED;
        if let Some(location) = fields.get(LOCATION).filter(|_| is_redirect) {
            let local = self.local_location(sent, location);
            let local = local.ok_or_else(|| Elsewhere(location.clone()))?;
            fields.insert(LOCATION, local);
        }
        for (_, cookie) in fields.iter_mut().filter(|(name, _)| *name == SET_COOKIE) {
            *cookie = self.local_cookie(cookie);
        }
        Ok(())
    }

    /// A path for which the upstream gets exactly the target that it has named.
    fn local_location(&self, sent: &Uri, location: &HeaderValue) -> Option<HeaderValue> {
        let location = location.to_str().ok()?;
        // Servers leave characters in a query that a URI cannot have.
        let (place, rest) = location.split_at(location.find(['?', '#']).unwrap_or(location.len()));
        let from = format!("{}{}", self.origin(), sent.path());
        let to = UriReferenceStr::new(place).ok()?;
        let to = to.resolve_against(UriAbsoluteStr::new(&from).ok()?);
        let to: Uri = to.to_string().parse().ok()?;
        let local = match to.path() {
            path if path == self.0.path() => "/",
            path => path.strip_prefix(self.prefix())?,
        };
        let is_same = site(&to) == site(&self.0) && self.target(local, true).ok()? == *to.path();
        is_same.then(|| format!("{local}{rest}").parse().ok())?
    }

    /// A cookie that a client returns to the app's URL whenever it would return it to the upstream's.
    fn local_cookie(&self, cookie: &HeaderValue) -> HeaderValue {
        let mut parts = cookie.as_bytes().split(|it| *it == b';');
        let mut local = parts.next().unwrap_or_default().to_vec();
        for part in parts {
            let text = str::from_utf8(part).unwrap_or_default();
            let (name, value) = text.split_once('=').unwrap_or((text, ""));
            match (&*name.trim().to_ascii_lowercase(), value.trim()) {
                ("secure", _) if self.0.scheme_str() == Some("https") => {}
                ("domain", domain) if self.is_in_domain(domain) => {}
                ("path", path) if path.starts_with('/') => {
                    local.extend(format!(";{name}={}", self.local_scope(path)).bytes());
                }
                _ => local.extend([b";", part].concat()),
            }
        }
        HeaderValue::from_bytes(&local).expect("it consists of parts of a valid value")
    }

    fn is_in_domain(&self, domain: &str) -> bool {
        let host = format!(".{}", self.0.host().unwrap_or_default()).to_ascii_lowercase();
        host.ends_with(&format!(".{}", domain.trim_start_matches('.')).to_ascii_lowercase())
    }

    /// The local form of a cookie's path.
    fn local_scope(&self, path: &str) -> String {
        let covers_all = format!("{}/", self.prefix())
            .starts_with(&format!("{}/", path.strip_suffix('/').unwrap_or(path)));
        match path.strip_prefix(self.prefix()) {
            _ if covers_all => "/".to_owned(),
            Some(below) if below.starts_with('/') => below.to_owned(),
            // No outcall has such a path.
            _ => format!("/..{path}"),
        }
    }

    fn origin(&self) -> String {
        let authority = self.0.authority().map_or("", |it| it.as_str());
        format!("{}://{authority}", self.0.scheme_str().unwrap_or_default())
    }

    fn prefix(&self) -> &str {
        self.0.path().trim_end_matches('/')
    }
}

/// The scheme, host and port.
fn site(url: &Uri) -> Option<(&str, String, u16)> {
    let scheme = url.scheme_str()?;
    let default = if scheme == "https" { 443 } else { 80 };
    let port = url.port_u16().unwrap_or(default);
    Some((scheme, url.host()?.to_ascii_lowercase(), port))
}

/// Whether any server could read a host or a parent directory into the path.
fn may_escape(path: &str) -> bool {
    let mut path = path.to_owned();
    for _ in 0..=MAX_ENCODINGS {
        // Overlong UTF-8 is another spelling of dots and slashes.
        let Ok(decoded) = percent_decode(path.as_bytes()).decode_utf8() else {
            return true;
        };
        if decoded == path {
            let mut segments = path.split(['/', ';', '?', '#', '\0']);
            return path.starts_with("//")
                || path.contains('\\')
                || segments.any(|it| it.trim() == "..");
        }
        path = decoded.into_owned();
    }
    true
}

/// For the fuzzer: takes the bytes as a target, a location and a cookie.
///
/// # Panics
/// If a redirect would lead a client away from the app's URL.
pub fn localizes(bytes: &[u8]) -> bool {
    let base = BaseUrl(Uri::from_static("https://pay.example/v1"));
    let _ = base.target(&String::from_utf8_lossy(bytes), true);
    let Ok(value) = HeaderValue::from_bytes(bytes) else {
        return false;
    };
    base.local_cookie(&value);
    let local = base.local_location(&Uri::from_static("/v1/a/b"), &value);
    let is_path = |it: &[u8]| it.starts_with(b"/") && !matches!(it.get(1), Some(b'/' | b'\\'));
    assert!(local.iter().all(|it| is_path(it.as_bytes())), "{local:?}");
    local.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base(url: &str) -> BaseUrl {
        BaseUrl(url.parse().unwrap())
    }

    fn joined(url: &str, path: &str) -> Option<String> {
        base(url).target(path, true).ok().map(|it| it.to_string())
    }

    #[test]
    fn a_target_follows_the_base_path_unchanged() {
        for path in ["/a..b/...", "/a%2Fb/%C3%A9", "/a//b", "/a?to=//x/../\\"] {
            assert_eq!(joined("http://u.test", path).as_deref(), Some(path));
            for url in ["http://u.test/v1", "http://u.test/v1/"] {
                assert_eq!(joined(url, path), Some(format!("/v1{path}")));
            }
        }
    }

    #[test]
    fn the_root_is_the_url_as_it_is_written() {
        for (url, sent) in [("", "/?a"), ("/hook", "/hook?a"), ("/hook/", "/hook/?a")] {
            assert_eq!(joined(&format!("http://u.test{url}"), "/?a").unwrap(), sent);
        }
    }

    #[test]
    fn no_target_leaves_the_url() {
        let targets = "* ?a x @other.test/ .other.test http://other.test/ //other.test/ /%2fother.test \
             /.. /../a /a/../.. /..?a /%2e%2E/a /.%2e/a /..%2fa /%252e%252e/a /%252525252e./a /..;/a \
             /..%20/a /..%00/a /..%3f /\\other.test /a\\..\\b /..%5ca /%c0%ae%c0%ae/a /a#b /é";
        for path in targets.split(' ').chain(["", "/a b", "/a\r\nhost: b"]) {
            assert_eq!(joined("http://u.test/v1", path), None, "{path}");
        }
    }

    #[test]
    fn only_a_location_below_the_url_becomes_a_local_one() {
        let local = |location: &str| {
            let (sent, location) = (Uri::from_static("/v1/a/b?c"), location.parse().unwrap());
            let local = base("https://u.test/v1").local_location(&sent, &location);
            local.map(|it| it.to_str().unwrap().to_owned())
        };
        for (location, expected) in [
            (
                "https://U.test:443/v1/paid?ids[]=1#top",
                "/paid?ids[]=1#top",
            ),
            ("//u.test/v1/paid", "/paid"),
            ("/v1", "/"),
            ("../paid", "/paid"),
            ("paid", "/a/paid"),
            ("?page=2", "/a/b?page=2"),
        ] {
            assert_eq!(local(location).as_deref(), Some(expected), "{location}");
        }
        let others = "http://u.test/v1/a https://u.test:8443/v1/a https://other.test/v1/a /v10 /v2/a \
             / /v1/ ../../a /v1//other.test /v1/%2e%2e/a /v1/\\other.test mailto:a@u.test \
             https://u.test@other.test/v1/a";
        for location in others.split(' ') {
            assert_eq!(local(location), None, "{location}");
        }
    }

    #[test]
    fn a_cookie_has_the_same_scope_at_the_local_url() {
        for (given, expected) in [
            ("a=1; Domain=.U.test; Secure; HttpOnly", "a=1; HttpOnly"),
            ("a=1; domain=other.test", "a=1; domain=other.test"),
            ("path=/x; Path=/", "path=/x; Path=/"),
            ("a=1; Path=/api", "a=1; Path=/"),
            ("a=1;path=/api/v1/", "a=1;path=/"),
            ("a=1; Path=/api/v1/cards", "a=1; Path=/cards"),
            ("a=1; Path=/ap", "a=1; Path=/../ap"),
            ("a=1; Path=/api/v10", "a=1; Path=/../api/v10"),
        ] {
            let local = base("https://pay.u.test/api/v1").local_cookie(&given.parse().unwrap());
            assert_eq!(local, expected);
        }
    }

    #[test]
    fn no_location_leads_a_client_away() {
        let parts: Vec<_> = "/ / /v1 /v1/ .. . \\ %2f %5c ? # : @ ; = pay.example https:// a \t"
            .split(' ')
            .collect();
        let translated = (0..20_000).filter(|seed| {
            let mut random = fastrand::Rng::with_seed(*seed);
            let chosen = (0..random.usize(1..7)).map(|_| parts[random.usize(..parts.len())]);
            localizes(chosen.collect::<String>().as_bytes())
        });
        assert!(translated.count() > 1000);
    }
}
