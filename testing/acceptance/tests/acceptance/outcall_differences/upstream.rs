//! A server whose response depends on the last segment of the path, and that notes each request.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

/// The fields that belong to a connection, or that the relay sets.
const IGNORED: [&str; 6] = [
    "accept-encoding",
    "connection",
    "content-length",
    "http2-settings",
    "upgrade",
    "user-agent",
];

/// `ok`, compressed by gzip.
const PACKED: &[u8] = b"\x1f\x8b\x08\0\0\0\0\0\0\x03\xcb\xcf\x06\0\x47\xdd\xdc\x79\x02\0\0\0";

#[derive(Clone)]
pub(super) struct Upstream {
    pub(super) address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Upstream {
    pub(super) fn start(host: &str) -> Self {
        let listener = TcpListener::bind((host, 0)).unwrap();
        let (address, requests) = (listener.local_addr().unwrap(), Arc::default());
        let upstream = Self { address, requests };
        let serving = upstream.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let upstream = serving.clone();
                std::thread::spawn(move || upstream.serve(&stream));
            }
        });
        upstream
    }

    /// The requests since the last look, each with its sorted fields and its body.
    pub(super) fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let (mut reader, mut head, mut body) =
            (BufReader::new(stream), String::new(), String::new());
        while reader.read_line(&mut head)? > 2 {}
        let Some((line, rest)) = head.split_once(" HTTP/1.1\r\n") else {
            return Ok(());
        };
        let fields = rest.lines().filter_map(|it| it.split_once(": "));
        let mut fields: Vec<_> = fields.map(|(name, it)| (name.to_lowercase(), it)).collect();
        let length = fields.iter().find(|it| it.0 == "content-length");
        reader
            .take(length.map_or(0, |it| it.1.parse().unwrap()))
            .read_to_string(&mut body)?;
        fields.retain(|it| !IGNORED.contains(&&*it.0));
        // Some clients drop the key at a redirect, as the case `/keyed-302` shows.
        fields.retain(|it| it.0 != "authorization" || !line.contains("/moved"));
        fields.sort();
        self.requests
            .lock()
            .unwrap()
            .push(format!("{line} {fields:?} {body}"));
        let name = line.split('?').next().unwrap().rsplit('/').next().unwrap();
        if name == "hang-up" {
            return Ok(());
        }
        let (status, fields, content) = self.response(name);
        let framing = match name {
            "chunked" => "transfer-encoding: chunked".to_owned(),
            _ => format!("content-length: {}", content.len()),
        };
        let head =
            format!("HTTP/1.1 {status} Mock\r\n{fields}{framing}\r\nconnection: close\r\n\r\n");
        let content = if line.starts_with("HEAD") {
            &[]
        } else {
            content
        };
        stream.write_all(&[head.as_bytes(), content].concat())
    }

    fn response(&self, name: &str) -> (u16, String, &'static [u8]) {
        let (address, host) = (self.address, self.address.ip());
        let (kind, number) = name.split_once('-').unwrap_or((name, ""));
        let redirect = |to: &str| {
            (
                number.parse().unwrap(),
                format!("location: {to}\r\n"),
                &b""[..],
            )
        };
        match kind {
            "absolute" => redirect(&format!("http://{address}/v1/moved?a=1")),
            "keyed" => redirect("/v1/a"),
            "rooted" => redirect("/v1/moved"),
            "relative" => redirect("../v1/moved"),
            "outside" => redirect(&format!("http://{address}/v2/moved")),
            "status" => (number.parse().unwrap(), String::new(), b""),
            "busy" => (503, format!("retry-after: {number}\r\n"), b"busy"),
            "packed" => (200, "content-encoding: gzip\r\n".to_owned(), PACKED),
            "chunked" => (200, String::new(), b"1\r\no\r\n1\r\nk\r\n0\r\n\r\n"),
            "fields" => (200, "x-field: 1\r\n".repeat(120), b"ok"),
            "wide" => (
                200,
                "set-cookie: a=1; Path=/\r\nset-cookie: b=2; Path=/v1\r\n".to_owned(),
                b"ok",
            ),
            "login" => {
                let all = [
                    "a=1; Path=/v1",
                    "b=2; Path=/v1/cards",
                    "c=3; Path=/v2",
                    "d=4; Path=/",
                ];
                let all = all.map(|it| format!("set-cookie: {it}\r\n")).concat();
                let own = format!("set-cookie: e=5; Domain={host}; Path=/v1/users\r\n");
                (200, all + &own, b"ok")
            }
            _ => (200, String::new(), b"ok"),
        }
    }
}
