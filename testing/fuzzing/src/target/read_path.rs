//! A suggested read path is valid in a manifest and declares its request, and no pattern declares a
//! GraphQL mutation. The input is a pattern, a target and a body, on a line each.

use byzantine_config::ReadPaths;
use byzantine_resource::format::Format;

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.splitn(3, '\n');
    let [pattern, target, body] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    let declares = |pattern: &str, body: &str| {
        ReadPaths::new(vec![pattern.to_owned()]).declares("POST", target, body.as_bytes())
    };
    assert!(!declares(pattern, body) || declares("/**", body) || !target.starts_with('/'));
    assert!(!declares(pattern, &format!("{body} mutation {{")));
    if let Some(suggested) = ReadPaths::suggestion("POST", target, body.as_bytes()) {
        let format = Format::named("route").expect("it exists");
        assert!(format.fits(&suggested) && declares(&suggested, body));
    }
}
