//! Generates the library's header and the manual's tables. `BYZANTINE_REWRITE=1` updates them.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use byzantine_behavior::{Feature, Scope, Version};

const NOTICE: &str = "Generated from crates/behavior. Run `BYZANTINE_REWRITE=1 cargo test -p \
    byzantine-behavior` to update.";

const END: &str = "<!-- End of the generated tables. -->";

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(file)
}

fn read(file: &str) -> String {
    std::fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn compare(file: &str, expected: &str) {
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(path(file), expected).expect("the repository is writable");
    }
    assert_eq!(read(file), expected, "{file} is out of date. {NOTICE}");
}

/// `AgreedFiles` becomes `AGREED_FILES`.
fn c_name(feature: Feature) -> String {
    let mut name = String::new();
    for letter in format!("{feature:?}").chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}

#[test]
fn the_header_has_the_features_of_the_library() {
    let mut header = format!(
        "// {NOTICE}\n#pragma once\n\n\
         /// Whether a behavior version has a feature.\n\
         #define HAS(behavior, feature) ((behavior) >= (feature))\n\n"
    );
    for (feature, since, scope, text) in Feature::TABLE {
        if *scope == Scope::Library {
            writeln!(header, "#define {} {since} //{text}", c_name(*feature)).unwrap();
        }
    }
    compare("crates/determinism/library/common/behavior.h", &header);
}

#[test]
fn the_manual_has_every_feature_and_version() {
    let mut tables = "\n| From version | Feature | Adoptable |\n|---|---|---|\n".to_owned();
    for (_, since, scope, text) in Feature::TABLE {
        let is_adoptable = *scope == Scope::Adoptable;
        let adoptable = if is_adoptable { "Yes" } else { "No" };
        writeln!(tables, "| {since} |{text} | {adoptable} |").unwrap();
    }
    tables.push_str("\n| Version | Data format of a new service |\n|---|---|\n");
    for it in Version::ALL {
        let (number, format) = (it.number, it.data_format);
        writeln!(tables, "| {number} | `byzantine-data/{format}` |").unwrap();
    }
    let file = "docs/earlier-releases/behavior-versions.md";
    let (page, start) = (read(file), format!("<!-- {NOTICE} -->\n"));
    let (before, rest) = page.split_once(&start).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    compare(file, &format!("{before}{start}{tables}\n{END}{after}"));
}
