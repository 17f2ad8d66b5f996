//! Rule 40: reconfiguration proofs on the peer port. Links join only replicas of one configuration,
//! so one that missed a reconfiguration asks for the proof here.
//!
//! The exchange is plain text. The proofs are public and verify themselves, and after a key
//! rotation neither side knows the other's key.

use std::io;
use std::time::Duration;

use byzantine_proof::{Chain, MAX_RECONFIGURATION_BYTES, Reconfiguration};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A request is this, the number of the configuration that the proof ends, and a line feed. The
/// response is the proof, or nothing.
const REQUEST: &str = "byzantine-configuration/1 ";

/// The longest request.
const REQUEST_BYTES: u64 = 64;

/// For one request and its response.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Whether a connection starts with a request. A TLS handshake starts with the byte 22.
pub(super) async fn is_request(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    Ok(REQUEST.as_bytes().starts_with(&first))
}

/// Responds to one request.
pub(super) async fn serve(mut stream: TcpStream, chain: &Chain) -> io::Result<()> {
    let mut line = String::new();
    let mut request = BufReader::new((&mut stream).take(REQUEST_BYTES));
    request.read_line(&mut line).await?;
    let number = line
        .strip_prefix(REQUEST)
        .and_then(|it| it.trim_end().parse().ok());
    if let Some(step) = number.and_then(|number: usize| chain.steps().get(number)) {
        stream.write_all(step.proof().to_text().as_bytes()).await?;
    }
    stream.shutdown().await
}

/// The chain with the later proofs that a peer has; `None` if it has none that verifies.
pub async fn fetch_proofs(address: String, mut chain: Chain) -> Option<Chain> {
    let known = chain.steps().len();
    while let Ok(Ok(text)) = timeout(TIMEOUT, request(&address, chain.steps().len())).await
        && let Ok(proof) = Reconfiguration::parse(&text)
    {
        if let Err(error) = chain.extend(proof) {
            tracing::warn!(address, %error, "a peer sent an unusable reconfiguration proof");
            break;
        }
    }
    (chain.steps().len() > known).then_some(chain)
}

async fn request(address: &str, number: usize) -> io::Result<String> {
    let mut stream = byzantine_base::runtime::resolver::connect(address).await?;
    let line = format!("{REQUEST}{number}\n");
    stream.write_all(line.as_bytes()).await?;
    let (mut text, limit) = (String::new(), MAX_RECONFIGURATION_BYTES as u64 + 1);
    stream.take(limit).read_to_string(&mut text).await?;
    Ok(text)
}
