//! What reaches a mock upstream on loopback, and what of its response reaches the replicas.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use byzantine_resource::{Credential, DurationText};
use rcgen::{CertifiedKey, KeyPair, generate_simple_self_signed};
use rustls::{RootCertStore, ServerConfig, ServerConnection, Stream};
use tempfile::TempDir;

use super::*;

const OK: &str = "200 OK\r\ncontent-length: 2\r\n\r\nok";

/// An upstream that gives each request the same response, and then closes the connection.
struct Mock {
    port: u16,
    heads: Arc<Mutex<Vec<String>>>,
}

struct Scene {
    directory: TempDir,
    upstreams: Upstreams,
}

impl Mock {
    /// A `response` that ends with `...` is never finished.
    fn start(response: &str, tls: Option<&CertifiedKey<KeyPair>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, heads) = (listener.local_addr().unwrap().port(), Arc::default());
        let (response, tls, seen) = (response.to_owned(), tls.map(server), Arc::clone(&heads));
        std::thread::spawn(move || {
            for mut socket in listener.incoming().flatten() {
                let _ = match tls.clone().map(|it| ServerConnection::new(it).unwrap()) {
                    Some(mut tls) => answer(Stream::new(&mut tls, &mut socket), &response, &seen),
                    None => answer(socket, &response, &seen),
                };
            }
        });
        Self { port, heads }
    }

    fn url(&self) -> String {
        format!("http://127.0.0.1:{}/base/", self.port)
    }

    fn heads(&self) -> Vec<String> {
        self.heads.lock().unwrap().clone()
    }
}

fn answer(
    stream: impl Read + Write,
    response: &str,
    seen: &Mutex<Vec<String>>,
) -> std::io::Result<()> {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut head)? > 2 {}
    reader.read_exact(&mut [0; BODY.len()])?;
    seen.lock().unwrap().push(head);
    if !response.is_empty() {
        write!(reader.get_mut(), "HTTP/1.1 {response}")?;
    }
    if response.ends_with("...") {
        reader.read_to_end(&mut Vec::new())?;
    }
    Ok(())
}

fn server(certified: &CertifiedKey<KeyPair>) -> Arc<ServerConfig> {
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap();
    let key = certified.signing_key.serialize_der().try_into().unwrap();
    let chain = vec![certified.cert.der().clone()];
    Arc::new(
        config
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap(),
    )
}

impl Scene {
    fn new(url: &str) -> Self {
        Self::with(url, "30s", RootCertStore::empty())
    }

    fn with(url: &str, timeout: &str, roots: RootCertStore) -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("key"), "\u{feff} Bearer sk_One\r\n").unwrap();
        let mut listed = byzantine_resource::Upstream::new("pay", "PAY_URL", url);
        listed.credential = Some(Credential::new("Authorization", "key"));
        listed.timeout = DurationText::new(timeout);
        let upstreams = Upstreams::new(&[listed], directory.path(), HttpClient::with_roots(roots));
        Self {
            upstreams: upstreams.unwrap(),
            directory,
        }
    }

    /// The status or the failure. Checks that the log has none of the outcall's values.
    async fn send(&self, outcall: OutcallRequest) -> Result<u16, OutcallFailure> {
        let (outcome, line) = self.upstreams.send(outcall).await;
        assert!(!line.contains("sk_") && !line.contains("private"), "{line}");
        outcome.map(|it| it.status)
    }
}

const BODY: &str = "private";

fn outcall(method: &str, target: &str, fields: &[&str]) -> OutcallRequest {
    let field = |name: &&str| ((*name).to_owned(), b"private".to_vec());
    // A vote may have what no app could have sent.
    let mut outcall = OutcallRequest::new("pay", &Request::new(()).into_parts().0, BODY.into());
    (outcall.method, outcall.target) = (method.to_owned(), target.to_owned());
    outcall.fields = fields.iter().map(field).collect();
    outcall
}

fn payment() -> OutcallRequest {
    outcall("POST", "/pay?card=private", &[])
}

#[tokio::test]
async fn the_relay_alone_sets_the_host_the_framing_and_the_credential() {
    let mock = Mock::start(OK, None);
    let names = "host host authorization authorization content-length transfer-encoding connection \
                 upgrade expect te user-agent accept-encoding proxy-authorization x-forwarded-host \
                 x_original_url idempotency-key";
    let sent = outcall(
        "POST",
        "/pay?a=private",
        &names.split(' ').collect::<Vec<_>>(),
    );
    assert_eq!(Scene::new(&mock.url()).send(sent).await, Ok(200));
    let heads = mock.heads();
    let mut lines: Vec<_> = heads[0].trim_end().lines().collect();
    lines.sort_unstable();
    let expected = [
        "POST /base/pay?a=private HTTP/1.1",
        "accept-encoding: identity",
        "authorization: Bearer sk_One",
        "connection: close",
        "content-length: 7",
        &format!("host: 127.0.0.1:{}", mock.port),
        "idempotency-key: private",
        concat!("user-agent: byzantine-relay/", env!("CARGO_PKG_VERSION")),
    ];
    assert_eq!(lines, expected);
}

#[tokio::test]
async fn nothing_is_sent_to_another_host_or_path() {
    let (mock, other) = (Mock::start(OK, None), Mock::start(OK, None));
    let (scene, elsewhere) = (Scene::new(&mock.url()), format!("127.0.0.1:{}", other.port));
    let mut unlisted = payment();
    unlisted.upstream = "mail".to_owned();
    for refused in [
        unlisted,
        outcall("POST", &format!("http://a:private@{elsewhere}/"), &[]),
        outcall("POST", &format!("//{elsewhere}/"), &[]),
        outcall("POST", &format!("@{elsewhere}/"), &[]),
        outcall("POST", "/%2e%2e/admin", &[]),
        outcall("POST", "/", &["a: b\r\nhost"]),
        outcall("CONNECT", "/", &[]),
        outcall("GET /admin HTTP/1.1\r\n", "/", &[]),
    ] {
        assert_eq!(scene.send(refused).await, Err(OutcallFailure::Unconfigured));
    }
    assert_eq!((mock.heads().len(), other.heads().len()), (0, 0));
}

#[tokio::test]
async fn whatever_the_response_an_outcall_is_sent_once() {
    use OutcallFailure::{Broken, Oversized, Withheld};
    let other = Mock::start(OK, None);
    let redirect = format!("307 Moved\r\nlocation: {}\r\n\r\n", other.url());
    let sized = |length| format!("200 OK\r\n\r\n{}", "x".repeat(length));
    let chunked = "401 No\r\ntransfer-encoding: chunked\r\n\r\n3\r\nsk_\r\n3\r\nOne\r\n0\r\n\r\n";
    for (response, expected) in [
        (&redirect[..], Ok(307)),
        ("503 Busy\r\nretry-after: 0\r\n\r\n", Ok(503)),
        ("100 Go on\r\n\r\nHTTP/1.1 204 Done\r\n\r\n", Ok(204)),
        (&sized(OUTCALL_BODY_BYTES), Ok(200)),
        (&sized(OUTCALL_BODY_BYTES + 1), Err(Oversized)),
        ("", Err(Broken)),
        ("200 OK\r\ncontent-length: 9\r\n\r\nshort", Err(Broken)),
        ("200 OK\r\ncontent-encoding: gzip\r\n\r\n", Err(Broken)),
        ("200 OK\r\ntransfer-encoding: gzip\r\n\r\n", Err(Broken)),
        ("101 Switching\r\nupgrade: h2c\r\n\r\n", Err(Broken)),
        ("401 No\r\n\r\nbad key sk_One.", Err(Withheld)),
        ("200 OK\r\necho: Bearer sk_One\r\n\r\n", Err(Withheld)),
        ("200 OK\r\nsk_One: valid\r\n\r\n", Err(Withheld)),
        (chunked, Err(Withheld)),
        ("401 No\r\nwww-authenticate: Bearer\r\n\r\n", Ok(401)),
    ] {
        let mock = Mock::start(response, None);
        let outcome = Scene::new(&mock.url()).send(payment()).await;
        assert_eq!(
            (outcome, mock.heads().len()),
            (expected, 1),
            "{response:.80}"
        );
    }
    assert_eq!(other.heads().len(), 0);
}

#[tokio::test]
async fn the_timeout_covers_the_handshake_and_the_body() {
    let mock = Mock::start("200 OK\r\ncontent-length: 9\r\n\r\n...", None);
    let scene = Scene::with(&mock.url(), "200ms", RootCertStore::empty());
    // On a busy machine, the time may be over before the connection is open.
    while scene.send(payment()).await != Err(OutcallFailure::TimedOut) {
        assert_eq!(mock.heads().len(), 0);
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", silent.local_addr().unwrap());
    let scene = Scene::with(&url, "200ms", RootCertStore::empty());
    assert_eq!(
        scene.send(payment()).await,
        Err(OutcallFailure::Unreachable)
    );
}

#[tokio::test]
async fn each_outcall_reads_the_credential() {
    let mock = Mock::start(OK, None);
    let scene = Scene::new(&mock.url());
    let file = scene.directory.path().join("key");
    for unusable in ["", "sk_Two\nhost: other.test", &"sk_".repeat(3000)] {
        std::fs::write(&file, unusable).unwrap();
        let outcome = scene.send(payment()).await;
        assert_eq!(outcome, Err(OutcallFailure::Unconfigured));
    }
    std::fs::write(&file, "sk_Two").unwrap();
    assert_eq!(scene.send(payment()).await, Ok(200));
    assert!(matches!(&mock.heads()[..], [head] if head.contains("authorization: sk_Two\r\n")));
}

#[tokio::test]
async fn only_a_server_with_the_right_name_and_a_known_root_gets_the_credential() {
    let certified = |name: &str| generate_simple_self_signed([name.to_owned()]).unwrap();
    let [right, unknown, misnamed] = ["127.0.0.1", "127.0.0.1", "other.test"].map(certified);
    let mut roots = super::super::roots();
    assert!(roots.len() > 100);
    roots.add_parsable_certificates([&right, &misnamed].map(|it| it.cert.der().clone()));
    let refused = (Err(OutcallFailure::Unreachable), 0);
    for (served, expected) in [
        (right, (Ok(200), 1)),
        (unknown, refused),
        (misnamed, refused),
    ] {
        let mock = Mock::start(OK, Some(&served));
        let scene = Scene::with(&mock.url().replace("http", "https"), "30s", roots.clone());
        assert_eq!((scene.send(payment()).await, mock.heads().len()), expected);
    }
}

#[tokio::test]
async fn a_refusal_names_the_file_of_the_credential_and_its_mistake() {
    let mock = Mock::start("401 No\r\n\r\n", None);
    let scene = Scene::new(&mock.url());
    std::fs::write(scene.directory.path().join("key"), "\"Bearer sk_One\"").unwrap();
    let (_, line) = scene.upstreams.send(payment()).await;
    assert!(
        line.contains("/key is in quotes") && !line.contains("sk_"),
        "{line}"
    );
}

#[tokio::test]
async fn only_a_faithful_outcall_gets_a_changed_response() {
    let fields = "location: /base/paid\r\nretry-after: 40\r\nset-cookie: a=1; Path=/base";
    let mock = Mock::start(&format!("307 Moved\r\n{fields}\r\n\r\n"), None);
    let scene = Scene::new(&mock.url());
    let changed = "location: /paid\r\noutcall-retry-after: 40\r\nset-cookie: a=1; Path=/\r\n\
                   stripe-should-retry: false\r\nx-should-retry: false";
    for (outcall, expected) in [(payment(), fields), (payment().faithful(), changed)] {
        let response = scene.upstreams.send(outcall).await.0.unwrap().rest("POST");
        let response = String::from_utf8(response).unwrap();
        assert!(
            response.contains(&format!("Redirect\r\n{expected}\r\ncontent")),
            "{response}"
        );
    }
    assert!(!mock.heads().concat().contains("byzantine-outcall"));
}
