//! The files of the wallet page, which are compiled into the program.

use bytes::Bytes;
use http::{HeaderValue, Response, header};

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

/// Only the page's own files run, and no script can turn a string into markup. It may connect to any
/// origin, because the app does not know the addresses of its gateways.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src data:; connect-src *; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

/// The path, media type and content of a file in `page/`.
macro_rules! embed {
    ($name:literal, $media_type:expr) => {
        (
            concat!("/page/", $name),
            $media_type,
            include_str!(concat!("../page/", $name)),
        )
    };
}

const FILES: &[(&str, &str, &str)] = &[
    ("/", HTML, include_str!("../page/index.html")),
    embed!("style.css", CSS),
    embed!("bank.js", JAVASCRIPT),
    embed!("connection.js", JAVASCRIPT),
    embed!("dom.js", JAVASCRIPT),
    embed!("identity.js", JAVASCRIPT),
    embed!("main.js", JAVASCRIPT),
    embed!("names.js", JAVASCRIPT),
    embed!("order-form.js", JAVASCRIPT),
    embed!("outbox.js", JAVASCRIPT),
    embed!("poller.js", JAVASCRIPT),
    embed!("statement.js", JAVASCRIPT),
    embed!("status.js", JAVASCRIPT),
    embed!("storage.js", JAVASCRIPT),
];

/// The response to a GET of `path`, if that is a file of the page.
pub(crate) fn asset(path: &str) -> Option<Response<Bytes>> {
    let &(_, media_type, content) = FILES.iter().find(|(name, ..)| *name == path)?;
    let mut response = Response::new(Bytes::from_static(content.as_bytes()));
    for (name, value) in [
        (header::CONTENT_TYPE, media_type),
        (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    Some(response)
}
