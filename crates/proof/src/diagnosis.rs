//! Recognizes what tools do to a response when they save it.

use crate::digest::Digest;
use crate::read_proof::READ_PROOF_HEADER;
use crate::saved_response::SavedResponse;
use crate::verify_error::VerifyError;

/// A likely reason why a saved response does not verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Diagnosis {
    /// What is wrong with the file.
    pub cause: &'static str,
    /// How to get a file that verifies.
    pub next_step: &'static str,
}

const SAVE_AGAIN: &str = "save it with `curl -si -o FILE URL` or `byz call -i -o FILE URL`, and \
                          do not edit the file";
const HTTPIE: &str = "save it with `http --print=hb --pretty=none URL > FILE` or \
                      `curl -si -o FILE URL`";
/// For a cause that is only likely: a faulty gateway could have sent these bytes too.
const SAVE_OR_KEEP: &str = "save it with `curl -si -o FILE URL`; if that file fails too, keep it \
                            as evidence and use another gateway";

const UNORDERED_READ: Diagnosis = found(
    "the response is marked as an unordered read (Byzantine-Read-Proof), which is in no log; only \
     the client that asked for it verifies such a proof",
    "send the request again without the Byzantine-Read header, and verify that response: \
     `curl -si -o FILE URL` or `byz call -i -o FILE URL`",
);

const fn found(cause: &'static str, next_step: &'static str) -> Diagnosis {
    Diagnosis { cause, next_step }
}

/// What a file is that cannot be parsed as a response.
pub(crate) fn of_format(bytes: &[u8]) -> Option<Diagnosis> {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(4096)]);
    let line = start.split('\n').next().unwrap_or_default();
    let json = start.trim_start().starts_with(['{', '[']);
    let cause = if start.trim_ascii().is_empty() {
        "the file is empty"
    } else if start.contains("H\0T\0T\0P") {
        "it is UTF-16 that is damaged or has no byte order mark"
    } else if line.contains("\u{1b}[") {
        "it contains terminal color codes"
    } else if line.starts_with("HTTP/") && line.trim_end_matches('\r').contains('\r') {
        "its lines end with CR alone"
    } else if line.starts_with("HTTP/") && line.ends_with("\r\r") {
        "its line ends were converted to CR CR LF"
    } else if line.starts_with("* ") || line.starts_with("> ") || line.starts_with("< ") {
        "it is a `curl -v` log"
    } else if line.starts_with([' ', '\t']) && line.trim_start().starts_with("HTTP/") {
        "its lines are indented, as in a `wget -S` log"
    } else if line.starts_with("StatusCode") {
        "it is the summary of PowerShell's Invoke-WebRequest; there, curl is called curl.exe"
    } else if json && start.contains("\"log\"") && start.contains("\"creator\"") {
        "it is a HAR archive from a browser"
    } else if json {
        "it is JSON without a status line and headers, and the proof is in a header"
    } else if is_request_line(line) {
        let cause = "it starts with the request, as the output of `http -v` does";
        return Some(found(cause, HTTPIE));
    } else {
        return None;
    };
    Some(found(cause, SAVE_AGAIN))
}

fn is_request_line(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().collect();
    matches!(words[..], [_, _, version] if version.starts_with("HTTP/"))
}

/// Why a response that could be parsed does not verify.
pub(crate) fn of_failure(
    response: &SavedResponse<'_>,
    error: &VerifyError,
    utf16: bool,
) -> Option<Diagnosis> {
    match error {
        VerifyError::Body { certified, .. } => {
            exact_change(response, *certified).or_else(|| likely_change(response, utf16))
        }
        VerifyError::Redirected => Some(found(
            "the file holds a redirect and the response that followed it, as `curl -L` saves them",
            "save the final URL without -L, and verify that file",
        )),
        VerifyError::NoProof { link: None } if response.field(READ_PROOF_HEADER).is_some() => {
            Some(UNORDERED_READ)
        }
        VerifyError::NoProof { link: None } if response.field("date").is_none() => {
            let cause = "the response has no proof; it looks like the output of `byz call -i` \
                         from an earlier release, which omitted it";
            response.reason.is_empty().then(|| found(cause, SAVE_AGAIN))
        }
        _ => None,
    }
}

/// A change that can be undone, after which the body has the certified digest.
fn exact_change(response: &SavedResponse<'_>, certified: Digest) -> Option<Diagnosis> {
    let body = response.body;
    let is_certified = |bytes: &[u8]| Digest::of(bytes) == certified;
    let line_ends = [&b"\n"[..], b"\r\n", b"\n\n", b"\r\n\r\n"];
    let added = |body: &[u8]| {
        let mut shorter = line_ends.iter().filter_map(|end| body.strip_suffix(*end));
        shorter.any(is_certified)
    };
    let removed = |end: &&[u8]| Digest::of_parts(&[body, end]) == certified;
    let converted = |end| {
        let body = with_line_ends(body, end);
        is_certified(&body) || added(&body)
    };
    let bare = body.trim_ascii_end();
    let padded = |end: &&[u8]| Digest::of_parts(&[bare, end]) == certified;
    let cause = if added(body) {
        "a line end was added after the certified body"
    } else if line_ends.iter().any(removed) {
        "the final line end of the certified body is missing"
    } else if converted(b"\n") || converted(b"\r\n") {
        "only the line ends (LF or CRLF) differ from the certified body"
    } else if is_certified(bare) || line_ends.iter().any(padded) {
        "only the white space at its end differs from the certified body"
    } else if dechunked(body).is_some_and(|body| is_certified(&body)) {
        let cause = "the certified body is still in chunked encoding, as `curl --raw` saves it";
        return Some(found(cause, "save it again without --raw"));
    } else {
        return None;
    };
    Some(found(cause, SAVE_AGAIN))
}

fn likely_change(response: &SavedResponse<'_>, utf16: bool) -> Option<Diagnosis> {
    let body = response.body;
    if body.trim_ascii().is_empty() {
        return Some(found(
            "the file has headers but no body, as `curl -D` saves them",
            "give the body as a second file: byz verify HEADERS BODY",
        ));
    }
    if SavedResponse::parse(body).is_ok() {
        return Some(found(
            "the file holds two responses, as after `curl --anyauth`, `--retry` or `>>`",
            "save one response in each file; for a password, use -u without --anyauth",
        ));
    }
    let length = response.field("content-length");
    let length = length.filter(|_| response.field("content-encoding").is_none());
    let length = length.and_then(|text| text.parse::<usize>().ok());
    let indented = matches!(body, [b'{' | b'[', b'\r' | b'\n', ..]);
    let cause = if utf16 {
        "the body differs from the certified one; the file is UTF-16, and PowerShell's `>` \
         changes bytes that are not ASCII"
    } else if length == Some(body.len()) {
        return None;
    } else if indented {
        "the body differs from the certified one; it is indented JSON, so a tool such as HTTPie \
         or an editor may have reformatted it"
    } else if length? > body.len() {
        "the body is shorter than its Content-Length, so the file is truncated or was edited"
    } else {
        "the body is longer than its Content-Length, so the file was edited or appended to"
    };
    Some(found(cause, SAVE_OR_KEEP))
}

fn with_line_ends(body: &[u8], end: &[u8]) -> Vec<u8> {
    let mut converted = Vec::with_capacity(body.len());
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        let bare = line.strip_suffix(b"\r\n").or(line.strip_suffix(b"\n"));
        converted.extend(bare.unwrap_or(line));
        converted.extend(bare.map_or_default(|_| end));
    }
    converted
}

fn dechunked(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    while let httparse::Status::Complete((start, size)) = httparse::parse_chunk_size(rest).ok()? {
        if size == 0 {
            return Some(body);
        }
        let (chunk, after) = rest[start..].split_at_checked(size.try_into().ok()?)?;
        body.extend(chunk);
        rest = after.strip_prefix(b"\r\n")?;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_after_the_certified_body_are_named() {
        for (certified, saved) in [("1", "1 "), ("1", "1\n \t\n"), ("1\n", "1  \n")] {
            let file = format!("HTTP/1.1 200 OK\r\n\r\n{saved}");
            let response = SavedResponse::parse(file.as_bytes()).unwrap();
            let found = exact_change(&response, Digest::of(certified.as_bytes())).unwrap();
            assert!(found.cause.contains("white space"), "{saved:?}");
            assert_eq!(exact_change(&response, Digest::of(b"2")), None);
        }
    }
}
