//! HTTP/1.1 messages as bytes, for tests that must see exactly what is on the wire.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use byzantine_proof::{
    Conditions, IdempotencyKey, OwnRequest, Policy, ReceivedResponse, Verified, VerifyError,
    linked_proof, verify,
};

const READ_TIMEOUT: Duration = Duration::from_mins(1);

/// A request or a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// The request line or the status line.
    pub line: String,
    pub fields: Vec<(String, Vec<u8>)>,
    pub body: Vec<u8>,
}

impl Message {
    /// A request without a body, after which the server is to close the connection.
    pub fn request(method: &str, target: &str, to: SocketAddr) -> Self {
        let empty = Self {
            line: format!("{method} {target} HTTP/1.1"),
            fields: Vec::new(),
            body: Vec::new(),
        };
        empty
            .with("Host", to.to_string())
            .with("Connection", "close")
    }

    /// The same message with one more field line.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl AsRef<[u8]>) -> Self {
        self.fields.push((name.to_owned(), value.as_ref().to_vec()));
        self
    }

    /// Reads a message whose body is all that follows its head.
    pub fn parse(bytes: &[u8]) -> Self {
        let end = bytes.windows(4).position(|it| it == b"\r\n\r\n");
        let end = end.unwrap_or_else(|| panic!("no HTTP head: {}", bytes.escape_ascii()));
        let mut lines = bytes[..end].split(|byte| *byte == b'\n');
        let line = String::from_utf8_lossy(lines.next().unwrap_or_default());
        let field = |line: &[u8]| {
            let colon = line.iter().position(|byte| *byte == b':');
            let (name, value) = line.split_at(colon.expect("a field line has a colon"));
            let name = String::from_utf8_lossy(name).into_owned();
            (name, value[1..].trim_ascii().to_vec())
        };
        Self {
            line: line.trim_end().to_owned(),
            fields: lines.map(field).collect(),
            body: bytes[end + 4..].to_vec(),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = format!("{}\r\n", self.line).into_bytes();
        for (name, value) in &self.fields {
            bytes.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
        }
        [&bytes[..], b"\r\n", &self.body].concat()
    }

    /// Sends it on a new connection, and reads the response until the server closes.
    #[must_use]
    pub fn send(&self, to: SocketAddr) -> Self {
        let mut stream = TcpStream::connect(to).expect("the server listens");
        stream
            .set_read_timeout(Some(READ_TIMEOUT))
            .expect("it is not zero");
        stream
            .write_all(&self.to_bytes())
            .expect("the server reads the request");
        let mut response = Vec::new();
        stream
            .read_to_end(&mut response)
            .expect("the server responds and closes");
        Self::parse(&response)
    }

    /// The status of a response.
    pub fn status(&self) -> u16 {
        self.word(1).parse().expect("it is a response")
    }

    /// A word of the first line.
    pub fn word(&self, position: usize) -> &str {
        self.line.split(' ').nth(position).unwrap_or_default()
    }

    /// The values of a field's lines, in order.
    pub fn values(&self, name: &str) -> Vec<&[u8]> {
        let named = self
            .fields
            .iter()
            .filter(|it| it.0.eq_ignore_ascii_case(name));
        named.map(|(_, value)| value.as_slice()).collect()
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|_| panic!("no JSON: {self:?}"))
    }

    /// Verifies this response as the one to `request`. A linked proof is fetched from `gateway`.
    pub fn verified(
        &self,
        request: &Self,
        policy: &Policy,
        gateway: SocketAddr,
    ) -> Result<Verified, VerifyError> {
        let key = request
            .values("idempotency-key")
            .pop()
            .map(String::from_utf8_lossy);
        let key = key.map(|key| IdempotencyKey::parse(&key).expect("the test's key is valid"));
        let link = self.values("link").into_iter().find_map(linked_proof);
        let linked = link.map(|path| Self::request("GET", path, gateway).send(gateway).body);
        let linked = linked.map(|text| String::from_utf8(text).expect("a proof is text"));
        let own = OwnRequest {
            method: request.word(0),
            url: request.word(1),
            headers: &request.headers(),
            partial: false,
            body: &request.body,
            key: key.as_ref(),
            client: byzantine_proof::Client::Anonymous,
        };
        let response = ReceivedResponse {
            status: self.status(),
            headers: &self.headers(),
            body: &self.body,
        };
        let conditions = Conditions {
            request: Some(own),
            proof: linked.as_deref(),
            ..Conditions::default()
        };
        verify(policy, &response, &conditions)
    }

    fn headers(&self) -> Vec<(&str, &[u8])> {
        let fields = self.fields.iter();
        fields
            .map(|(name, value)| (name.as_str(), value.as_slice()))
            .collect()
    }
}
