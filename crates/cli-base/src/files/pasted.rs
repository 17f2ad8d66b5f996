//! Restores the one accepted form of a text that an editor or a shell has saved.

/// The decoded text, with LF after each line and no white space around it. Bytes that are not text
/// become U+FFFD, which a parser rejects at its line. Signatures are verified over the result.
pub fn text(bytes: &[u8]) -> String {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    let lines = text.trim().lines();
    lines.flat_map(|line| [line.trim(), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROOF: &str = "c2sp.org/tlog-proof@v1\nindex 0\n\norigin\n1\nroot\n\n— r0 c2ln\n";

    #[test]
    fn padding_line_ends_and_encodings_do_not_matter() {
        let windows = format!("\u{feff}\r\n{}\r\n", PROOF.replace('\n', " \r\n\t"));
        let little: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big = windows.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for file in [PROOF.trim_end().into(), windows.into(), little, big] {
            assert_eq!(text(&file), PROOF);
        }
        assert_eq!(text(b"\n"), "");
    }
}
