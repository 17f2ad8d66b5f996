//! Reading a saved response never changes its body, and any failure can be diagnosed.

use byzantine_proof::{Digest, SavedFile, VerifyError};

pub(super) fn check(bytes: &[u8]) {
    let file = SavedFile::new(bytes);
    let Ok(response) = file.response() else {
        let _ = file.diagnose_format();
        let _ = file.with_final_empty_line().response();
        return;
    };
    assert!(file.is_utf16() || bytes.ends_with(response.body));
    if let Some(delimited) = response.without_added_line_ends() {
        let added = response.body.strip_prefix(delimited.body);
        assert!(added.is_some_and(|added| added.trim_ascii().is_empty()));
    }
    let error = VerifyError::Body {
        certified_length: 4,
        certified: Digest::of(b"a\nb\n"),
        received_length: response.body.len() as u64,
        received: Digest::of(response.body),
    };
    let _ = file.diagnose(&response, &error);
}
