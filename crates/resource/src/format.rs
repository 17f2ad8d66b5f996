//! What the texts of a manifest look like.
//!
//! A field names its format in its schema. `byz run` and the API server check it with the same
//! regular expression, and refuse other texts in the same words.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex_lite::Regex;
use schemars::{Schema, SchemaGenerator, json_schema};

/// The most writable paths.
pub(crate) const MAX_PATHS: usize = 32;

/// The most items of a list of texts.
const MAX_ITEMS: u32 = 64;

/// Matches a port outside 1 to 65535 at the end of a text.
const INVALID_PORT: &str =
    ":(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})$";

const HOST_AND_PORT: &str = r"^([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\[[0-9a-f:]+\]):[0-9]{1,5}$";

const KEY: &str = "^[A-Za-z0-9+/]{43}=$";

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
static FORMATS: &[Format] = &[
    Format {
        name: "address",
        longest: 260,
        pattern: HOST_AND_PORT,
        except: Some(INVALID_PORT),
        why: "it is not a lower-case host with a port",
        next_step: "write an address such as `wallet-2.bank.example:15081`",
    },
    Format {
        name: "calling",
        longest: 200,
        pattern: "^(/|(/[-A-Za-z0-9._~]+)+/?)$",
        except: Some("/[.][.]?(/|$)"),
        why: "the path must be absolute, and have only letters, digits and `/-._~`, without dot \
            segments",
        next_step: "write a path such as `/api/topups`, which also covers everything below it",
    },
    Format {
        name: "claim",
        longest: 253,
        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
        except: None,
        why: "it is not the name of a PersistentVolumeClaim",
        next_step: "write a name such as `wallet-archive`",
    },
    Format {
        name: "credential-header",
        longest: 100,
        pattern: "^[A-Za-z0-9!#$%&*+.^_`|~-]+$",
        // Those that frame or route a message.
        except: Some(
            "(?i)^(host|connection|content-length|keep-alive|te|trailer|transfer-encoding|upgrade)$",
        ),
        why: "it is not the name of a header that can hold a credential",
        next_step: "write only the name, such as `Authorization` or `X-Api-Key`",
    },
    Format {
        name: "cron",
        longest: 128,
        pattern: "^ *[-0-9*,/]+( +[-0-9*,/]+){2}( +[-0-9A-Za-z*,/]+){2} *$",
        except: None,
        why: "it is not a cron expression of five fields",
        next_step: "write minute, hour, day of the month, month and day of the week, such as \
                    `0 3 * * MON-FRI`",
    },
    Format {
        name: "directory",
        longest: 1024,
        pattern: "^(/[!-.0-~]+)+$",
        except: Some("/[.][.]?(/|$)|^/(byzantine|dev|proc|sys|tmp)(/|$)"),
        why: "the directory must be an absolute path without dot segments, spaces or a trailing \
            slash, outside /byzantine, /dev, /proc, /sys and /tmp",
        next_step: "write a path such as `/data`",
    },
    Format {
        name: "domain",
        longest: 253,
        pattern: "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?([.][a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$",
        except: None,
        why: "it is not a lower-case DNS name",
        next_step: "write a DNS name such as `cluster.local` or `bank.example`",
    },
    Format {
        name: "file",
        longest: 1024,
        pattern: r"^[^\x00-\x1f]*[^\x00-\x1f/]$",
        except: None,
        why: "it is not the path of a file",
        next_step: "write a path such as `/run/secrets/payments`",
    },
    Format {
        name: "header",
        longest: 100,
        pattern: "^[a-z0-9!#$%&*+.^_`|~-]+$",
        except: None,
        why: "it is not a header name in lower case",
        next_step: "write a name such as `x-tenant`",
    },
    Format {
        name: "host",
        longest: 300,
        pattern: r"^(https?://)?([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\[[0-9a-f:]+\])(:[0-9]{1,5})?$",
        except: Some(INVALID_PORT),
        why: "it is not a lower-case host with an optional scheme and port",
        next_step: "write a host such as `shop.example` or `https://shop.example:8443`, without a \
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
        name: "job",
        longest: 200,
        pattern: "^(/[-A-Za-z0-9._~]+)+/?$",
        except: Some("/[.][.]?(/|$)"),
        why: "the path of a job must be absolute and not `/`, and have only letters, digits and \
            `/-._~`, without dot segments",
        next_step: "write a path such as `/jobs/invoices`",
    },
    Format {
        name: "key",
        longest: 44,
        pattern: KEY,
        except: None,
        why: "it is not a public key of 32 bytes in base64",
        next_step: "copy it from status.localMembers in the other cluster, or from `byz keygen`",
    },
    Format {
        name: "label",
        longest: 63,
        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
        except: None,
        why: "a namespace must have 1 to 63 characters from a-z, 0-9 and -, and must not start or \
            end with -",
        next_step: "use a namespace such as `default`",
    },
    Format {
        name: "name",
        longest: 40,
        pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$",
        except: None,
        why: "a name must have 1 to 40 characters from a-z, 0-9 and -, start with a letter and end \
            with a letter or digit",
        next_step: "use a name such as `wallet`",
    },
    Format {
        name: "object-key",
        longest: 253,
        pattern: "^[-._a-zA-Z0-9]+$",
        except: None,
        why: "a Secret's key must have 1 to 253 characters from letters, digits, -, _ and .",
        next_step: "use one of the keys in the Secret's data, such as `authorization`",
    },
    Format {
        name: "object-name",
        longest: 253,
        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
        except: None,
        why: "an object's name must have 1 to 253 characters from a-z, 0-9, - and ., and start and \
            end with a letter or digit",
        next_step: "use the metadata.name of the Secret or ConfigMap, such as `payments`",
    },
    Format {
        name: "origin",
        longest: 300,
        pattern: "^([*]|https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?)$",
        except: None,
        why: "it is not a web origin",
        next_step: "write scheme and host without a trailing slash, such as \
                    `https://example.org`, or `*`",
    },
    Format {
        name: "gateway",
        longest: 300,
        pattern: "^https?://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$",
        except: Some("^(http://.*:80|https://.*:443)$"),
        why: "it is not a web origin as browsers write it",
        next_step: "write scheme and host without a trailing slash or a default port, such as \
                    `https://r0.bank.example`",
    },
    Format {
        name: "place",
        longest: 1024,
        pattern: r"^[^\x00-\x1f]+$",
        except: None,
        why: "it is not the path of a file or directory",
        next_step: "write a path such as `/var/log/shop`",
    },
    Format {
        name: "path",
        longest: 1024,
        pattern: "^/[!-~]*$",
        except: Some("[?#]|(^|/)[.][.]?(/|$)"),
        why: "the path must be absolute and have no query, dot segments or spaces",
        next_step: "write a path such as `/healthz`",
    },
    Format {
        name: "pattern",
        longest: 256,
        pattern: r"^([^\[\x00-\x1f]|\[[^/\]]+\])+$",
        // Segments that are empty, `.` or `..`; `**` inside a segment; an empty class.
        except: Some(
            r"^!?[.]?/?$|//|(^!?|/)[.][.](/|$)|/[.](/|$)|([^/!]|.!)[*][*]|[*][*][^/]|\[!\]",
        ),
        why: "a file pattern must name a path inside the state directory, close each `[`, and use \
            `**` only as a whole segment",
        next_step: "write a pattern such as `*.pid` or `cache/**`",
    },
    Format {
        name: "prefix",
        longest: 1024,
        pattern: "^!?/[!-~]*$",
        // The syntax of lists, globs and routers, and what makes a gateway order a request anyway.
        except: Some(r"[?#*,;{}<>|^\[\]\\]|/:|//|[$]$|[.][.]|/[.](/|$)|%(2[5EeFf]|5[Cc])"),
        why: "a read-only path is one literal, absolute path, without wildcards, parameters, \
            commas, a query or dot segments",
        next_step: "give each path separately, such as `/accounts`, which also covers everything \
                    below it",
    },
    Format {
        name: "relay",
        longest: 260,
        pattern: HOST_AND_PORT,
        except: Some(INVALID_PORT),
        why: "it is not a lower-case host with a port",
        next_step: "write an address such as `relay.payments:15084`",
    },
    Format {
        name: "relay-key",
        longest: 44,
        pattern: KEY,
        except: None,
        why: "it is not a public key of 32 bytes in base64",
        next_step: "copy it from the output of `byz keygen --relay`",
    },
    Format {
        name: "route",
        longest: 256,
        pattern: "^/[!-~]*$",
        // As for a prefix but for `*`; then `**` inside a segment, and nothing but wildcards.
        except: Some(concat!(
            r"[?#,;{}<>|^\[\]\\]|/:|//|[$]$|[.][.]|/[.](/|$)|%(2[5EeFf]|5[Cc])",
            "|[^/][*][*]|[*][*][^/]|^/[*][/*]*$",
        )),
        why: "a read path is one absolute path, without parameters, commas, a query or dot \
            segments, and not only wildcards",
        next_step: "write a path such as `/graphql`, `/indexes/*/search` or `/**/git-upload-pack`, \
                    where `*` matches within a segment and `**` any number of whole segments",
    },
    Format {
        name: "upstream",
        longest: 1024,
        pattern: concat!(
            r"^https?://([a-z0-9]([-a-z0-9._]*[a-z0-9])?|\[[0-9a-f:]+\])(:[0-9]{1,5})?",
            "(/([-A-Za-z0-9._~!$&()*+,;=:@]|%[0-9A-Fa-f]{2})+)*/?$",
        ),
        // A dot segment, or a port outside 1 to 65535.
        except: Some(concat!(
            "/([.]|%2[Ee]){1,2}(/|$)|^https?://[^/]*",
            ":(0[0-9]*|6553[6-9]|655[4-9][0-9]|65[6-9][0-9]{2}|6[6-9][0-9]{3}|[7-9][0-9]{4})(/|$)",
        )),
        why: "the URL must have http or https and a lower-case host, and no user, password, query, \
            fragment or dot segment",
        next_step: "write a URL such as `https://pay.example` or `https://pay.example/v1`, and put \
                    secrets into the file of `credential`",
    },
    Format {
        name: "variable",
        longest: 256,
        pattern: "^[A-Za-z_][A-Za-z0-9_]*$",
        except: None,
        why: "a variable name must consist of letters, digits and _, and must not start with a \
            digit",
        next_step: "use a name such as `LOG_LEVEL`",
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

/// The range of a duration field, whose format is `duration from 10ms` or
/// `duration from 10ms to 24h`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DurationRange<'a> {
    /// The lower bound.
    pub shortest: &'a str,
    /// The upper bound.
    pub longest: &'a str,
}

impl<'a> DurationRange<'a> {
    /// The spellings that the CRD accepts.
    pub const PATTERN: &'static str = "^[0-9]{1,9}(ms|s|m|h)( ?[0-9]{1,9}(ms|s|m|h)){0,3}$";

    /// The upper bound of a field that names none: 366 days.
    pub const LONGEST: &'static str = "8784h";

    /// The range that a format names, if it is that of a duration.
    pub fn named(format: &'a str) -> Option<Self> {
        let range = format.strip_prefix("duration from ")?;
        let (shortest, longest) = range.split_once(" to ").unwrap_or((range, Self::LONGEST));
        Some(Self { shortest, longest })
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

/// The schema of paths that also cover those below them, each listed once.
pub(crate) fn prefixes(_: &mut SchemaGenerator) -> Schema {
    list("prefix", "set")
}

/// The schema of paths with wildcards, each listed once.
pub(crate) fn routes(_: &mut SchemaGenerator) -> Schema {
    list("route", "set")
}

/// The schema of the paths of calling requests, each listed once.
pub(crate) fn calling_paths(_: &mut SchemaGenerator) -> Schema {
    list("calling", "set")
}

/// The schema of file patterns.
pub(crate) fn patterns(_: &mut SchemaGenerator) -> Schema {
    list("pattern", "atomic")
}

/// The schema of directories, each listed once.
pub(crate) fn directories(_: &mut SchemaGenerator) -> Schema {
    let mut schema = list("directory", "set");
    schema.insert("maxItems".to_owned(), MAX_PATHS.into());
    schema
}

/// The schema of paths on the machine of `byz run`.
pub(crate) fn places(_: &mut SchemaGenerator) -> Schema {
    list("place", "atomic")
}

/// The schema of web origins.
pub(crate) fn origins(_: &mut SchemaGenerator) -> Schema {
    list("origin", "atomic")
}

/// The schema of the origins of gateways.
pub(crate) fn gateways(_: &mut SchemaGenerator) -> Schema {
    list("gateway", "set")
}

fn list(format: &str, kind: &str) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": MAX_ITEMS,
        "items": {"type": "string", "format": format},
        "x-kubernetes-list-type": kind,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_one_literal_path() {
        let format = Format::named("prefix").unwrap();
        for valid in [
            "/",
            "/files/",
            "/v1.2/a-b_c",
            "/.well-known",
            "/a:get",
            "/$metadata",
            "/caf%C3%A9",
            "!/logout",
        ] {
            assert!(format.fits(valid), "{valid}");
        }
        for invalid in [
            "", "a", "/a /b", "/a/*", "/a,/b", "/a;/b", "/a|/b", "/a/{id}", "/a/:id", "/a/<id>",
            "/a/[id]", "/a$", "/a\\b", "//a", "/a/../b", "/a/.", "/a%2Fb", "/a?b", "!a", "!!/a",
        ] {
            assert!(!format.fits(invalid), "{invalid}");
        }
    }

    #[test]
    fn a_route_is_a_path_with_wildcards() {
        let format = Format::named("route").unwrap();
        for valid in "/ /graphql /**/git-upload-pack /a/*.git/b /a/** /*/_search".split(' ') {
            assert!(format.fits(valid), "{valid}");
        }
        for invalid in "a /* /** /**/* /a** /**a /a,/b /a/:id /a/{id} /a?b /a/../b //a".split(' ') {
            assert!(!format.fits(invalid), "{invalid}");
        }
    }

    #[test]
    fn file_patterns_are_those_of_gitignore() {
        let format = Format::named("pattern").unwrap();
        for valid in [
            "*.log",
            "!keep.log",
            "/top.pid",
            "./a",
            "tmp/",
            "a/**/z",
            "!**/[a-c]?",
            "é b",
        ] {
            assert!(format.fits(valid), "{valid}");
        }
        for invalid in [
            "", "!", "/", ".", "../a", "a/./b", "a//b", "[a", "[!]", "**.log", "a**", "a\n",
        ] {
            assert!(!format.fits(invalid), "{invalid}");
        }
    }
}
