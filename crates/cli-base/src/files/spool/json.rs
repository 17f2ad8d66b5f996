//! Writes a JSON document that contains a body, without holding the body in memory.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;

use super::{Body, SpoolError};
use crate::output;

/// Writes an indented object in pieces, with `body` as its members `body` (null unless it is UTF-8)
/// and `bodyBase64`.
pub fn write_json<E: From<SpoolError>>(
    mut document: Value,
    body: &Body,
    mut write: impl FnMut(&str) -> Result<(), E>,
) -> Result<(), E> {
    document["body"] = is_text(body)?.then_some("").into();
    document["bodyBase64"] = "".into();
    // Strings hold no line feed, so only the outer object's members are indented by two spaces.
    for line in format!("{document:#}\n").split_inclusive('\n') {
        let (start, end) = line.split_at(line.rfind('"').unwrap_or(0));
        write(start)?;
        if start == r#"  "body": ""# {
            for chunk in body.text_chunks() {
                let quoted = Value::from(String::from_utf8_lossy(&chunk?)).to_string();
                write(&quoted[1..quoted.len() - 1])?;
            }
        } else if start == r#"  "bodyBase64": ""# {
            for chunk in body.chunks() {
                write(&BASE64_STANDARD.encode(chunk?))?;
            }
        }
        write(end)?;
    }
    Ok(())
}

/// [`write_json`] to standard output.
pub fn print_json(document: Value, body: &Body) -> Result<(), SpoolError> {
    write_json(document, body, |piece| {
        // In JSON, no ASCII character but DEL needs more escaping.
        if piece.is_ascii() && !piece.contains('\x7f') {
            output::print_bytes(piece.as_bytes());
        } else {
            output::print_bytes(output::printable(piece).as_bytes());
        }
        Ok(())
    })
}

fn is_text(body: &Body) -> Result<bool, SpoolError> {
    for chunk in body.text_chunks() {
        if std::str::from_utf8(&chunk?).is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_pieces_are_the_whole_document() {
        let text = |shift: usize| ("\"".repeat(shift) + &"🙂".repeat(30_000)).into_bytes();
        let broken = [text(0), vec![0xf0]].concat();
        for bytes in [
            vec![],
            b"a\n".to_vec(),
            text(0),
            text(1),
            text(2),
            text(3),
            broken,
        ] {
            let mut document = json!({"a": {"body": ""}, "z": "\n  \"body\": \""});
            let (body, mut written) = (Body::from(Bytes::from(bytes.clone())), String::new());
            let write = |piece: &str| {
                written.push_str(piece);
                Ok::<_, SpoolError>(())
            };
            write_json(document.clone(), &body, write).unwrap();
            document["body"] = std::str::from_utf8(&bytes).ok().into();
            document["bodyBase64"] = BASE64_STANDARD.encode(&bytes).into();
            assert!(written == format!("{document:#}\n"), "{}", bytes.len());
        }
    }
}
