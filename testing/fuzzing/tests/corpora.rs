//! Every kept input is tried again: of what libFuzzer found, the few that reach most.

use std::path::{Path, PathBuf};

use byzantine_fuzzing::DECODERS;

/// A corpus with fewer inputs was lost, or never made; one with more is a search's, not a test's.
const KEPT: std::ops::RangeInclusive<usize> = 10..=25;

#[test]
fn every_kept_input_is_decoded_without_harm() {
    for (target, check) in DECODERS {
        let files = corpus(target);
        let count = files.len();
        assert!(
            KEPT.contains(&count),
            "{target}: {count} inputs, not {KEPT:?}"
        );
        for file in files {
            let bytes = std::fs::read(&file).expect("a kept input can be read");
            println!("{}", file.display());
            check(&bytes);
        }
    }
}

fn corpus(target: &str) -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpora");
    let entries = std::fs::read_dir(directory.join(target));
    let entries = entries.unwrap_or_else(|error| panic!("no corpus of {target}: {error}"));
    let mut files: Vec<PathBuf> = entries
        .map(|entry| entry.expect("a directory can be listed").path())
        .collect();
    files.sort();
    files
}
