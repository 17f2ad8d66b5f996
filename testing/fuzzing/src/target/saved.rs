//! Reading a saved response never changes its body.

use byzantine_proof::SavedFile;

pub(super) fn check(bytes: &[u8]) {
    let file = SavedFile::new(bytes);
    let Ok(response) = file.response() else {
        let _ = file.with_final_empty_line().response();
        return;
    };
    assert!(file.is_utf16() || bytes.ends_with(response.body));
    if let Some(delimited) = response.without_added_line_ends() {
        let added = response.body.strip_prefix(delimited.body);
        assert!(added.is_some_and(|added| added.trim_ascii().is_empty()));
    }
}
