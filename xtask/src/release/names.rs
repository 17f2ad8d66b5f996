//! The names of a release's images.

use crate::images::LOCAL;

/// The images that are shipped.
pub(crate) const IMAGES: [&str; 4] = ["operator", "sidecar", "byz", "wallet"];

/// Leaves room for an image's name within the 255 characters of a repository.
const LONGEST_REGISTRY: usize = 200;

pub(super) struct Names<'a> {
    registry: &'a str,
    version: &'a str,
}

impl<'a> Names<'a> {
    pub(super) fn new(registry: &'a str, version: &'a str) -> Result<Self, String> {
        let (host, path) = registry.split_once('/').unwrap_or((registry, "none"));
        let (name, port) = host.split_once(':').unwrap_or((host, "443"));
        // Container runtimes look for any other name on Docker Hub.
        let is_host = host.contains(['.', ':']) || host == "localhost";
        let plain = std::iter::once(name)
            .chain(path.split('/'))
            .all(is_component);
        let is_port = port.parse::<u16>().is_ok() && !port.starts_with('+');
        if is_host && plain && is_port && registry.len() <= LONGEST_REGISTRY {
            return Ok(Self { registry, version });
        }
        Err(format!(
            "{registry:?} is not a registry\nGive a host and an optional path in lower case, such as \
             registry.example/byzantine."
        ))
    }

    pub(super) fn reference(&self, image: &str) -> String {
        format!("{}/{image}:{}", self.registry, self.version)
    }

    /// Replaces the development names of the shipped images in a manifest or in chart values.
    pub(super) fn apply(&self, text: &str) -> String {
        IMAGES.iter().fold(text.to_owned(), |text, image| {
            let repository = format!("{}/{image}\n", self.registry);
            text.replace(&format!("{LOCAL}/{image}:dev"), &self.reference(image))
                .replace(&format!("{LOCAL}/{image}\n"), &repository)
        })
    }
}

fn is_component(text: &str) -> bool {
    let plain = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit();
    let inner = |one: char| plain(one) || "._-".contains(one);
    text.starts_with(plain) && text.ends_with(plain) && text.chars().all(inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_must_name_its_host() {
        for good in [LOCAL, "ghcr.io/a-b/c_d", "localhost:5000", "localhost/a"] {
            assert!(Names::new(good, "1").is_ok(), "{good}");
        }
        let long = format!("a.b/{}", "c".repeat(LONGEST_REGISTRY));
        for bad in [
            "",
            "byzantine",
            "me/app",
            "a.b/",
            "a.b/Me",
            "https://a.b",
            "a.b:x",
            "a.b/c d",
            &long,
        ] {
            assert!(Names::new(bad, "1").is_err(), "{bad}");
        }
    }
}
