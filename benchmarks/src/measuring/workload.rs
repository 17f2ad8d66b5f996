//! The requests of the benchmarks, and which responses count as successes.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, header};
use http_body_util::Full;
use serde::Deserialize;
use serde_json::json;

use byzantine_harness::eventually::DEADLINE;
use byzantine_harness::exchange::Http;

/// Of so many requests that mostly read, one writes.
pub(crate) const WRITE_EVERY: u32 = 10;

/// Enough for any number of payments of 1.
const OPENING: u32 = u32::MAX;

const PAYMENT: &[u8] = br#"{"from":"payer","to":"receiver","amount":1}"#;

/// So many bytes at the start of a body are drawn anew for each request.
const UNIQUE_BYTES: usize = 16;

/// Keys that writes to etcd are spread over.
const ETCD_KEYS: u16 = 1000;

#[derive(Debug, Clone)]
pub(crate) struct Workload {
    operation: Operation,
    body: Bytes,
    /// Whether a response without a proof is a failure.
    proved: bool,
}

#[derive(Debug, Clone)]
enum Operation {
    Add,
    Commit,
    MostlyRead,
    Pay,
    Put,
    /// The requests that no client has taken yet.
    Prepared(Arc<Mutex<Vec<Request<Full<Bytes>>>>>),
}

/// What matters of `CometBFT`'s response to `broadcast_tx_commit`.
#[derive(Deserialize)]
struct Broadcast {
    result: Commitment,
}

#[derive(Deserialize)]
struct Commitment {
    check_tx: Outcome,
    tx_result: Outcome,
    /// Of the transaction's block, or zero.
    height: String,
}

#[derive(Deserialize)]
struct Outcome {
    code: u32,
}

impl Workload {
    /// `POST /add` to the counter, or to Flask.
    pub(crate) fn add(bytes: usize) -> Self {
        Self::new(Operation::Add, random_text(bytes))
    }

    /// `GET /`, or by chance `POST /add`.
    pub(crate) fn mostly_reads() -> Self {
        Self::new(Operation::MostlyRead, Bytes::new())
    }

    /// So many of the same requests, with the exact share of writes, and always in the same order.
    pub(crate) fn history_of_mostly_reads(count: u32) -> Self {
        let mut numbers: Vec<_> = (1..=count).collect();
        fastrand::Rng::with_seed(0).shuffle(&mut numbers);
        let requests = numbers.into_iter().map(|number| {
            let request = read_or_write(number).body(Full::default());
            request.expect("the request is valid")
        });
        Self::prepared(requests)
    }

    /// `POST /payments` to the wallet.
    pub(crate) fn pay() -> Self {
        Self::new(Operation::Pay, Bytes::from_static(PAYMENT))
    }

    /// A write to etcd over gRPC, its fastest interface.
    pub(crate) fn put(bytes: usize) -> Self {
        Self::new(Operation::Put, random_text(bytes))
    }

    /// A transaction `key=value` with a new key for `CometBFT`'s built-in store. Its response comes
    /// when it is committed.
    pub(crate) fn commit(bytes: usize) -> Self {
        let mut transaction = random_text(bytes).to_vec();
        transaction[UNIQUE_BYTES] = b'=';
        Self::new(Operation::Commit, transaction.into())
    }

    /// Each of these once. Their targets have no host.
    pub(crate) fn prepared(requests: impl Iterator<Item = Request<Full<Bytes>>>) -> Self {
        let requests = Arc::new(Mutex::new(requests.collect()));
        Self::new(Operation::Prepared(requests), Bytes::new())
    }

    const fn new(operation: Operation, body: Bytes) -> Self {
        Self {
            operation,
            body,
            proved: false,
        }
    }

    #[must_use]
    pub(crate) fn proved(mut self) -> Self {
        self.proved = true;
        self
    }

    pub(super) fn is_grpc(&self) -> bool {
        matches!(self.operation, Operation::Put)
    }

    /// Opens the accounts that payments need.
    pub(crate) async fn prepare(&self, address: SocketAddr) -> Result<(), String> {
        if !matches!(self.operation, Operation::Pay) {
            return Ok(());
        }
        for owner in ["payer", "receiver"] {
            let body = json!({"owner": owner, "opening": OPENING}).to_string();
            let request = Request::post(format!("http://{address}/accounts"));
            let request = request.body(body.into()).expect("the request is valid");
            let response = Http::default().send(request, DEADLINE).await?;
            if response.status != 201 {
                return Err(format!("cannot open an account: {}", response.text()));
            }
        }
        Ok(())
    }

    pub(super) fn request(&self, host: &str) -> Request<Full<Bytes>> {
        let post = |path| Request::post(path).header(header::HOST, host);
        let (builder, body) = match &self.operation {
            Operation::Prepared(requests) => {
                let next = requests.lock().ok().and_then(|mut it| it.pop());
                let mut request = next.expect("no more are sent than were prepared");
                let host = host.parse().expect("an address is a valid field value");
                request.headers_mut().insert(header::HOST, host);
                return request;
            }
            Operation::Add => (post("/add"), self.unique_body().into()),
            Operation::Commit => {
                let builder = post("/broadcast_tx_commit")
                    .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
                let form = [b"tx=\"", self.unique_body().as_slice(), b"\""].concat();
                (builder, form.into())
            }
            Operation::MostlyRead => {
                let builder = read_or_write(fastrand::u32(..WRITE_EVERY));
                (builder.header(header::HOST, host), Bytes::new())
            }
            Operation::Pay => (post("/payments"), self.body.clone()),
            Operation::Put => {
                let builder = Request::post(format!("http://{host}/etcdserverpb.KV/Put"));
                let builder = builder.header(header::CONTENT_TYPE, "application/grpc");
                let key = fastrand::u16(..ETCD_KEYS).to_string();
                let body = put_request(key.as_bytes(), &self.unique_body());
                (builder.header(header::TE, "trailers"), body.into())
            }
        };
        builder.body(Full::new(body)).expect("the request is valid")
    }

    /// The sidecar would store equal large bodies only once, and `CometBFT` refuses a repetition.
    fn unique_body(&self) -> Vec<u8> {
        let mut body = self.body.to_vec();
        for byte in body.iter_mut().take(UNIQUE_BYTES) {
            *byte = fastrand::u8(b'a'..=b'z');
        }
        body
    }

    /// `fields` are the response's trailers if it has any, and otherwise its headers.
    pub(super) fn judge(&self, status: StatusCode, fields: &HeaderMap) -> Result<(), String> {
        let has_proof = || fields.contains_key("byzantine-proof") || fields.contains_key("link");
        if !status.is_success() {
            return Err(status.to_string());
        }
        if self.proved && !has_proof() {
            return Err("a response without a proof".to_owned());
        }
        if self.is_grpc() && fields.get("grpc-status").is_none_or(|it| it != "0") {
            return Err(format!("gRPC error {:?}", fields.get("grpc-message")));
        }
        Ok(())
    }

    /// `CometBFT` reports a refused transaction with status 200. No other body is looked at.
    pub(super) fn judge_body(&self, body: impl FnOnce() -> Bytes) -> Result<(), String> {
        if !matches!(self.operation, Operation::Commit) {
            return Ok(());
        }
        let response = serde_json::from_slice(&body());
        let Broadcast { result } = response.map_err(|_| "a response without a result")?;
        match (result.check_tx.code, result.tx_result.code) {
            (0, 0) if result.height != "0" => Ok(()),
            codes => Err(format!("not committed, or with the codes {codes:?}")),
        }
    }
}

fn read_or_write(number: u32) -> http::request::Builder {
    if number.is_multiple_of(WRITE_EVERY) {
        Request::post("/add")
    } else {
        Request::get("/")
    }
}

fn random_text(bytes: usize) -> Bytes {
    (0..bytes).map(|_| fastrand::u8(b'a'..=b'z')).collect()
}

/// etcd's `PutRequest` as an uncompressed gRPC message: protobuf fields 1 and 2, both bytes.
fn put_request(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut message = vec![0; 5];
    for (tag, field) in [(0x0a, key), (0x12, value)] {
        message.push(tag);
        let mut length = field.len();
        while length >= 0x80 {
            message.push(length.to_le_bytes()[0] | 0x80);
            length >>= 7;
        }
        message.push(length.to_le_bytes()[0]);
        message.extend_from_slice(field);
    }
    let length = u32::try_from(message.len() - 5).expect("bodies are below 4 GiB");
    message[1..5].copy_from_slice(&length.to_be_bytes());
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_put_has_the_lengths_of_grpc_and_protobuf() {
        let message = put_request(b"k", &[7; 300]);
        let head = [0, 0, 0, 1, 50, 0x0a, 1, b'k', 0x12, 0xac, 0x02];
        assert_eq!(message, [&head[..], &[7; 300]].concat());
    }

    #[test]
    fn every_history_of_one_length_has_the_same_writes() {
        let writes = || {
            let history = Workload::history_of_mostly_reads(200);
            let writes = (0..200).filter(|_| history.request("a").method() == "POST");
            writes.collect::<Vec<_>>()
        };
        assert_eq!(writes().len(), 20);
        assert_eq!(writes(), writes());
    }

    #[test]
    fn only_a_committed_transaction_is_a_success() {
        let accepts = |body: serde_json::Value| {
            let judged = Workload::commit(100).judge_body(|| body.to_string().into());
            judged.is_ok()
        };
        let result = |checked: u32, executed: u32, height: &str| {
            let [check_tx, tx_result] = [checked, executed].map(|code| json!({"code": code}));
            json!({"result": {"check_tx": check_tx, "tx_result": tx_result, "height": height}})
        };
        assert!(accepts(result(0, 0, "7")));
        assert!(!accepts(result(2, 0, "0")));
        assert!(!accepts(result(0, 2, "7")));
        assert!(!accepts(result(0, 0, "0")));
        assert!(!accepts(json!({"error": {"code": -32603}})));
    }

    #[test]
    fn errors_and_missing_proofs_are_failures() {
        let accepts = |workload: &Workload, status, name, value: &str| {
            let fields = [(
                header::HeaderName::from_static(name),
                value.parse().unwrap(),
            )];
            let status = StatusCode::from_u16(status).unwrap();
            workload
                .judge(status, &fields.into_iter().collect())
                .is_ok()
        };
        let (proved, put) = (Workload::add(1).proved(), Workload::put(1));
        assert!(accepts(&proved, 200, "byzantine-proof", "x"));
        assert!(!accepts(&proved, 502, "byzantine-proof", "x"));
        assert!(!accepts(&proved, 200, "date", "x"));
        assert!(accepts(&put, 200, "grpc-status", "0"));
        assert!(!accepts(&put, 200, "grpc-status", "8"));
        assert!(!accepts(&put, 200, "date", "x"));
    }
}
