//! The program as a server, and its command line.

use std::path::Path;
use std::process::Stdio;

use bank::MAX_BODY_BYTES;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::node::key;

pub(crate) fn program() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bank"));
    command.env_clear().kill_on_drop(true);
    command
}

/// Sends SIGTERM, and expects exit code 0.
pub(crate) async fn terminate(mut child: Child) {
    let kill = format!("kill -TERM {}", child.id().unwrap());
    Command::new("sh")
        .args(["-c", &kill])
        .status()
        .await
        .unwrap();
    assert_eq!(child.wait().await.unwrap().code(), Some(0));
}

/// Returns the process and its address.
async fn serve(data: &Path) -> (Child, String) {
    let mut command = program();
    command
        .env("BANK_ADMINISTRATOR", key("administrator"))
        .env("PORT", "0");
    let mut child = command
        .arg("--data")
        .arg(data)
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    let line = lines.next_line().await.unwrap().unwrap();
    let address = line
        .strip_prefix("bank: listening on http://")
        .expect(&line);
    (child, address.to_owned())
}

async fn exchange(address: &str, line: &str, fields: &str, body: &[u8]) -> String {
    let length = body.len();
    let head =
        format!("{line} HTTP/1.1\r\nconnection: close\r\ncontent-length: {length}\r\n{fields}\r\n");
    let (mut stream, mut response) = (TcpStream::connect(address).await.unwrap(), String::new());
    stream
        .write_all(&[head.as_bytes(), body].concat())
        .await
        .unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test]
async fn an_oversized_request_uses_up_its_ordinal_which_survives_a_kill() {
    let data = tempfile::tempdir().unwrap();
    let (mut child, address) = serve(data.path()).await;
    let long = vec![b'x'; 3 * MAX_BODY_BYTES];
    let response = exchange(
        &address,
        "POST /receipts",
        "byzantine-ordinal: 7\r\n",
        &long,
    )
    .await;
    assert!(response.starts_with("HTTP/1.1 413"), "{response}");
    child.kill().await.unwrap();
    let (child, address) = serve(data.path()).await;
    let response = exchange(&address, "GET /byzantine/applied", "", b"").await;
    assert!(response.ends_with("{\"ordinal\":7}\n"), "{response}");
    terminate(child).await;
}

#[tokio::test]
async fn a_wrong_command_line_names_the_next_step() {
    for (line, advice) in [
        ("", "--administrator <KEY>"),
        ("--administrator ADMINISTRATOR_KEY", "byz keygen --client"),
        ("courier", "--bank <URL,...>"),
        ("courier --bank bank.example", "write http[s]://HOST[:PORT]"),
        (
            "courier --bank http://127.0.0.1/orders",
            "write http[s]://HOST[:PORT]",
        ),
        ("courier --interval 0s", "positive duration"),
    ] {
        let output = program()
            .args(line.split_whitespace())
            .output()
            .await
            .unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.code() == Some(2) && said.contains(advice),
            "{line}: {said}"
        );
    }
}
