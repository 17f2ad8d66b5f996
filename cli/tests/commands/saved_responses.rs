//! `byz verify` on responses as editors, shells, HTTP clients and browsers save them.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// A published response: its head with CRLF and `Content-Length`, and its body.
struct Sample {
    vector: Value,
    head: String,
    body: String,
}

impl Sample {
    fn new(name: &str) -> Self {
        let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proof/vectors");
        let json = fs::read(vectors.join(name).with_extension("json")).unwrap();
        let vector: Value = serde_json::from_slice(&json).unwrap();
        let response = &vector["response"];
        let body = response["body"].as_str().unwrap().to_owned();
        let mut head = format!("HTTP/1.1 {} OK\r\n", response["status"]);
        for field in response["headers"].as_array().unwrap() {
            let [name, value] = [0, 1].map(|index| field[index].as_str().unwrap());
            if name != "content-length" {
                write!(head, "{name}: {value}\r\n").unwrap();
            }
        }
        write!(head, "content-length: {}\r\n\r\n", body.len()).unwrap();
        // The vectors write each byte as one character up to U+00FF.
        let bytes = head.chars().map(|letter| u8::try_from(letter).unwrap());
        let head = String::from_utf8(bytes.collect()).unwrap();
        Self { vector, head, body }
    }

    /// The exit code and JSON output for files with these contents, after `options`.
    fn verify(&self, options: &[&str], files: &[&[u8]]) -> (i32, Value) {
        let directory = tempfile::tempdir().unwrap();
        let policy = self.vector["policy"].as_str().unwrap();
        fs::write(directory.path().join("policy"), utf16(policy)).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
        command.args(["verify", "--policy", "policy", "--output", "json"]);
        command.args(options).current_dir(&directory);
        for (index, bytes) in files.iter().enumerate() {
            fs::write(directory.path().join(index.to_string()), bytes).unwrap();
            command.arg(index.to_string());
        }
        let output = command.output().unwrap();
        let document = serde_json::from_slice(&output.stdout).unwrap_or_default();
        (output.status.code().unwrap(), document)
    }
}

/// As Windows PowerShell writes text.
fn utf16(text: &str) -> Vec<u8> {
    let text = format!("\u{feff}{text}");
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn changes_outside_the_response_do_not_matter() {
    let sample = Sample::new("transfer");
    let (head, body) = (&sample.head, &sample.body);
    let clean = format!("{head}{body}");
    let cases: [(&[&[u8]], usize); 8] = [
        (&[&format!("\u{feff}{clean}").into_bytes()], 0),
        (&[&format!("\r\n\n{clean}").into_bytes()], 0),
        (&[&format!("{clean}\n").into_bytes()], 1),
        (&[&format!("\u{feff}{clean}\r\n").into_bytes()], 1),
        (&[&utf16(&format!("{clean}\r\n"))], 2),
        (&[head.as_bytes(), body.as_bytes()], 0),
        (&[head.trim_end().as_bytes(), body.as_bytes()], 0),
        (&[&utf16(&format!("{head}\r\n")), body.as_bytes()], 1),
    ];
    for (index, (files, notes)) in cases.into_iter().enumerate() {
        let (code, told) = sample.verify(&[], files);
        assert_eq!(
            (code, &told["body"]),
            (0, &body[..].into()),
            "{index}: {told}"
        );
        assert_eq!(told["notes"].as_array().unwrap().len(), notes, "{index}");
    }
}

#[test]
fn a_changed_body_is_refused_with_both_lengths() {
    let sample = Sample::new("transfer");
    let (head, body, length) = (&sample.head, &sample.body, sample.body.len());
    let with = |field: &str| head.replace("\r\n\r\n", &format!("\r\n{field}\r\n\r\n"));
    let chunked = with("transfer-encoding: chunked");
    let longer = head.replace(
        &format!("length: {length}"),
        &format!("length: {}", length + 1),
    );
    let pretty: Value = serde_json::from_str(body).unwrap();
    let challenge = head.replace(&format!("length: {length}"), "length: 2");
    for (head, body) in [
        (&longer, format!("{body}\n")),
        (&chunked, format!("{body}\n")),
        (&chunked, format!("{length:x}\r\n{body}\r\n0\r\n\r\n")),
        (head, String::new()),
        (&challenge, format!("{head}{body}")),
        (head, format!("{pretty:#}")),
        (head, body[1..].to_owned()),
        (head, format!("{body}\nmore\n")),
        (head, body.to_uppercase()),
        (head, format!("{}\n", body.to_uppercase())),
    ] {
        let (code, told) = sample.verify(&[], &[format!("{head}{body}").as_bytes()]);
        assert_eq!((code, &told["error"]), (1, &"E_BODY".into()), "{body}");
        let message = told["message"].as_str().unwrap();
        let certified = format!("certified: {length} bytes");
        let received = format!("received:  {} bytes", body.len());
        for part in [&certified, &received, "curl -si -o FILE URL"] {
            assert!(message.contains(part), "{part}: {told}");
        }
    }
    let body = format!("{body}\n");
    assert_eq!(sample.verify(&[], &[head.as_bytes(), body.as_bytes()]).0, 1);
    let whole = format!("{head}{body}");
    assert_eq!(
        sample.verify(&[], &[whole.as_bytes(), body.as_bytes()]).0,
        2
    );
}

#[test]
fn another_format_is_refused_with_what_was_found() {
    let sample = Sample::new("transfer");
    let clean = format!("{}{}", sample.head, sample.body);
    let unmarked = String::from_utf8(utf16(&clean)[2..].to_vec()).unwrap();
    for (file, cause) in [
        (String::new(), r#"starts with """#),
        (unmarked, r"H\x00T\x00T\x00P"),
        (clean.replace("\r\n", "\r"), r#"with "HTTP/1.1 201 OK\r"#),
        (clean.replace("\r\n", "\r\r\n"), r#"201 OK\r" instead"#),
        (format!("\u{1b}[34m{clean}"), r"\x1b[34mHTTP"),
        (format!("GET / HTTP/1.1\r\n\r\n{clean}"), "GET / HTTP/1.1"),
        (format!("  {clean}"), r#""  HTTP/1.1"#),
        (format!("HTTP/1.1 302 Found\r\n\r\n{clean}"), "redirect"),
        ("HTTP/1.1 200\n\n{}".to_owned(), "has no proof"),
    ] {
        let (code, told) = sample.verify(&[], &[file.as_bytes()]);
        let message = told["message"].as_str().unwrap();
        assert!(code == 1 && message.contains(cause), "{cause}: {told}");
    }
}

#[test]
fn a_proof_file_may_be_saved_by_an_editor() {
    let sample = Sample::new("linked");
    let response = format!("{}{}", sample.head, sample.body);
    let proof = sample.vector["proof"].as_str().unwrap();
    for file in [proof.trim_end().into(), utf16(&proof.replace('\n', "\r\n"))] {
        let (code, told) = sample.verify(&["--proof"], &[&file, response.as_bytes()]);
        assert_eq!(code, 0, "{told}");
    }
}

#[test]
fn an_unordered_read_is_named_with_the_way_to_a_logged_response() {
    let sample = Sample::new("transfer");
    for head in [
        "HTTP/1.1 200 OK\r\ndate: Thu, 01 Jan 2026 00:00:00 GMT\r\nbyzantine-read-proof",
        "HTTP/2 200\r\nByzantine-Read-Proof",
    ] {
        let file = format!("{head}: %\"byzantine-read/v1%0a\"\r\n\r\nbody");
        let (code, told) = sample.verify(&[], &[file.as_bytes()]);
        assert_eq!((code, told["error"].as_str()), (1, Some("E_NO_PROOF")));
        let [cause, next] = ["cause", "nextStep"].map(|name| told[name].as_str().unwrap());
        assert!(cause.contains("unordered read"), "{told}");
        assert!(next.contains("without the Byzantine-Read header"), "{told}");
    }
}

#[test]
fn nothing_before_the_response_can_stand_in_for_it() {
    let sample = Sample::new("transfer");
    let clean = format!("{}{}", sample.head, sample.body);
    let tunnel = "HTTP/1.1 200 Connection established\r\n";
    for (before, expected) in [
        (tunnel.to_owned(), 0),
        (format!("{tunnel}\r\nHTTP/1.1 100 Continue\r\n"), 0),
        ("HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n".to_owned(), 0),
        (format!("{tunnel}x-payment: accepted\r\n"), 1),
        (tunnel.replace("200", "402"), 1),
        ("HTTP/1.1 103\r\ncontent-type: text/html\r\n".to_owned(), 1),
    ] {
        let (code, told) = sample.verify(&[], &[format!("{before}\r\n{clean}").as_bytes()]);
        assert_eq!(code, expected, "{before}: {told}");
        assert_eq!(told.to_string().contains("followed by another"), code == 1);
    }
    let hidden = clean.replacen(" OK", " OK\rcontent-type: text/html\r\rpaid", 1);
    assert_eq!(sample.verify(&[], &[hidden.as_bytes()]).0, 1);
}

#[test]
fn the_end_of_a_long_file_is_not_ignored() {
    let sample = Sample::new("transfer");
    let (head, body) = (&sample.head, &sample.body);
    // With the byte order mark, the certified body ends at 20 MiB.
    let padding = "\n".repeat((10 << 20) - 1 - format!("{head}{body}").encode_utf16().count());
    let (code, told) = sample.verify(&[], &[&utf16(&format!("{padding}{head}{body}, paid"))]);
    assert!(code == 1 && told.to_string().contains("20 MiB"), "{told}");

    let head = format!("{head}{}paid", "\n".repeat(20 << 20));
    assert_eq!(sample.verify(&[], &[head.as_bytes(), body.as_bytes()]).0, 2);
}
