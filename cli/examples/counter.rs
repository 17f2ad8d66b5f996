//! A deterministic service in memory, small enough to read: `POST /add` counts, `GET /` tells.
//!
//! It serves on the port in the variable PORT. `byz run -- target/debug/examples/counter` gives it
//! four replicas.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};

/// The longest body that is read over.
const MAX_BODY_BYTES: u64 = 1 << 20;

/// The longest head that is read.
const MAX_HEAD_BYTES: u64 = 64 << 10;

static COUNT: AtomicU64 = AtomicU64::new(0);

fn main() -> io::Result<()> {
    let port = std::env::var("PORT")
        .ok()
        .and_then(|port| port.parse().ok())
        .unwrap_or(8080);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    for stream in listener.incoming() {
        let stream = stream?;
        // A client that goes away ends its own connection only.
        std::thread::spawn(move || drop(serve(&stream)));
    }
    Ok(())
}

fn serve(stream: &TcpStream) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    while let Some(Head {
        line,
        length,
        close,
    }) = head(&mut reader)?
    {
        io::copy(
            &mut (&mut reader).take(length.min(MAX_BODY_BYTES)),
            &mut io::sink(),
        )?;
        let (status, body) = answer(&line);
        let response = format!(
            "HTTP/1.1 {status}\r\nContent-Type: application/json\r\n\
            Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        // In one piece: a second one would wait until the first is acknowledged.
        let mut writer = stream;
        writer.write_all(response.as_bytes())?;
        if close {
            break;
        }
    }
    Ok(())
}

#[derive(Default)]
struct Head {
    line: String,
    /// Of the body.
    length: u64,
    /// Whether the connection ends after the answer. (RFC 9112 §9.6)
    close: bool,
}

/// The next request's head; `None` at the end of the connection.
fn head(reader: &mut BufReader<&TcpStream>) -> io::Result<Option<Head>> {
    let (mut reader, mut head) = (reader.take(MAX_HEAD_BYTES), Head::default());
    if reader.read_line(&mut head.line)? == 0 {
        return Ok(None);
    }
    loop {
        let mut field = String::new();
        reader.read_line(&mut field)?;
        match field.to_ascii_lowercase().split_once(':') {
            Some(("content-length", value)) => head.length = value.trim().parse().unwrap_or(0),
            Some(("connection", value)) => head.close |= value.contains("close"),
            Some(_) => {}
            None => return Ok(Some(head)),
        }
    }
}

fn answer(line: &str) -> (&'static str, String) {
    let mut words = line.split(' ');
    match (words.next(), words.next()) {
        (Some("GET"), Some("/")) => (
            "200 OK",
            format!("{{\"count\":{}}}", COUNT.load(Ordering::SeqCst)),
        ),
        (Some("POST"), Some("/add")) => {
            let count = COUNT.fetch_add(1, Ordering::SeqCst) + 1;
            ("201 Created", format!("{{\"count\":{count}}}"))
        }
        _ => (
            "404 Not Found",
            "{\"error\":\"GET / and POST /add are here\"}".to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_answered_after_connection_close() -> io::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let mut client = TcpStream::connect(listener.local_addr()?)?;
        client.write_all(&b"GET / HTTP/1.1\r\nConnection: close\r\n\r\n".repeat(2))?;
        client.shutdown(std::net::Shutdown::Write)?;
        serve(&listener.accept()?.0)?;
        assert_eq!(io::read_to_string(client)?.matches("200 OK").count(), 1);
        Ok(())
    }
}
