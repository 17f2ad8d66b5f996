//! What the texts of a manifest look like.
//!
//! A field names its format in its schema. `byz run` and the API server check it with the same
//! regular expression, and refuse other texts in the same words.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex_lite::Regex;
use schemars::{Schema, SchemaGenerator, json_schema};

/// The most items of a list of texts.
const MAX_ITEMS: u32 = 64;

/// What a text looks like.
#[derive(Debug)]
pub struct Format {
    /// As fields call it.
    pub name: &'static str,
    /// The most characters.
    pub longest: usize,
    /// What a text matches.
    pub pattern: &'static str,
    /// What it must not match besides.
    pub except: Option<&'static str>,
    /// Why others are refused.
    pub why: &'static str,
    /// What to write instead.
    pub next_step: &'static str,
}

/// All of them.
static FORMATS: [Format; 9] = [
    Format {
        name: "domain",
        longest: 253,
        pattern: "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$",
        except: None,
        why: "it is not a lower-case DNS name",
        next_step: "write a DNS name such as `cluster.local` or `bank.example`",
    },
    Format {
        name: "header",
        longest: 100,
        pattern: "^[a-z0-9!#$%&*+.^_`|~-]+$",
        except: None,
        why: "it is not a header name in lower case",
        next_step: "write one such as `x-tenant`",
    },
    Format {
        name: "host",
        longest: 300,
        pattern: r"^(https?://)?([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\[[0-9a-f:]+\])(:[0-9]{1,5})?$",
        // Ports outside 1 to 65535.
        except: Some(
            ":(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$",
        ),
        why: "it is not a lower-case host with an optional scheme and port",
        next_step: "write one such as `shop.example` or `https://shop.example:8443`, without a \
                    path or wildcard",
    },
    Format {
        name: "image",
        longest: 1024,
        pattern: "^[!-~]+$",
        except: None,
        why: "it is not an image reference",
        next_step: "write a reference such as `registry.example/wallet@sha256:…`",
    },
    Format {
        name: "label",
        longest: 63,
        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
        except: None,
        why: "a namespace has 1 to 63 of a-z, 0-9 and -, and no - at its ends",
        next_step: "choose another",
    },
    Format {
        name: "name",
        longest: 40,
        pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$",
        except: Some("-[0-9]+$"),
        why: "a name has 1 to 40 of a-z, 0-9 and -, starts with a letter, ends with a letter or \
              digit, and does not end in - and digits, for its replicas are called so",
        next_step: "choose one such as `wallet`",
    },
    Format {
        name: "origin",
        longest: 300,
        pattern: "^([*]|https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?)$",
        except: None,
        why: "it is no web origin",
        next_step: "write scheme and host without a slash at the end, such as \
                    `https://example.org`, or `*`",
    },
    Format {
        name: "path",
        longest: 1024,
        pattern: "^/[!-~]*$",
        except: Some("[?#]|(^|/)[.][.]?(/|$)"),
        why: "it is not an absolute path without query, dot segments and spaces",
        next_step: "start it with /, such as `/healthz`",
    },
    Format {
        name: "variable",
        longest: 256,
        pattern: "^[A-Za-z_][A-Za-z0-9_]*$",
        except: None,
        why: "a variable's name has letters, digits and _ and starts with no digit",
        next_step: "rename it, such as to `LOG_LEVEL`",
    },
];

impl Format {
    /// The format of that name.
    pub fn named(name: &str) -> Option<&'static Self> {
        FORMATS.iter().find(|format| format.name == name)
    }

    /// Whether a text looks like that.
    pub fn fits(&self, text: &str) -> bool {
        static COMPILED: LazyLock<BTreeMap<&str, Regex>> = LazyLock::new(|| {
            let patterns = FORMATS
                .iter()
                .flat_map(|format| [Some(format.pattern), format.except]);
            let compiled = |pattern| (pattern, Regex::new(pattern).expect("it is constant"));
            patterns.flatten().map(compiled).collect()
        });
        let matches = |pattern| COMPILED[pattern].is_match(text);
        text.len() <= self.longest && matches(self.pattern) && !self.except.is_some_and(matches)
    }
}

/// The schema of header names, each listed once.
pub(crate) fn headers(_: &mut SchemaGenerator) -> Schema {
    list("header", "set")
}

/// The schema of hosts; their order matters.
pub(crate) fn hosts(_: &mut SchemaGenerator) -> Schema {
    list("host", "atomic")
}

/// The schema of paths, each listed once.
pub(crate) fn paths(_: &mut SchemaGenerator) -> Schema {
    list("path", "set")
}

/// The schema of web origins.
pub(crate) fn origins(_: &mut SchemaGenerator) -> Schema {
    list("origin", "atomic")
}

fn list(format: &str, kind: &str) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": MAX_ITEMS,
        "items": {"type": "string", "format": format},
        "x-kubernetes-list-type": kind,
    })
}
