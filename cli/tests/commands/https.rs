//! `byz call` over TLS: to a server whose authority it is told, and to no other.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, Stream};

/// A gateway's own error, which `byz` shows when it has read it.
const ANSWER: &str = "HTTP/1.1 409 Conflict\r\ncontent-type: application/problem+json\r\n\
                      content-length: 26\r\nconnection: close\r\n\r\n{\"title\":\"heard over TLS\"}";

/// The port of a server for `localhost`, which lasts as long as the test.
fn server(certified: &CertifiedKey<rcgen::KeyPair>) -> u16 {
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap();
    let key = PrivateKeyDer::try_from(certified.signing_key.serialize_der()).unwrap();
    let config = config
        .with_no_client_auth()
        .with_single_cert(vec![certified.cert.der().clone()], key);
    let config = Arc::new(config.unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            let mut connection = ServerConnection::new(Arc::clone(&config)).unwrap();
            let mut stream = Stream::new(&mut connection, &mut socket);
            // Whoever does not trust the certificate goes away in the middle.
            if stream.read(&mut [0; 4096]).is_ok() {
                let _ = stream.write_all(ANSWER.as_bytes());
            }
        }
    });
    port
}

/// A certificate as files of authorities hold it.
fn pem(certified: &CertifiedKey<rcgen::KeyPair>) -> String {
    let text = STANDARD.encode(certified.cert.der());
    format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n")
}

fn call(port: u16, authorities: &Path) -> Output {
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proof/vectors/policy.txt");
    let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
    command
        .arg("call")
        .arg(format!("https://localhost:{port}/"));
    command.arg("--policy").arg(policy);
    command
        .env("SSL_CERT_FILE", authorities)
        .env_remove("SSL_CERT_DIR");
    command.output().unwrap()
}

#[test]
fn only_a_server_with_a_known_authority_is_heard() {
    let own = generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let other = generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (port, directory) = (server(&own), tempfile::tempdir().unwrap());
    for (certificate, heard) in [(pem(&own), true), (pem(&other), false)] {
        let file = directory.path().join("authorities");
        std::fs::write(&file, certificate).unwrap();
        let called = call(port, &file);
        let errors = String::from_utf8_lossy(&called.stderr).into_owned();
        assert_eq!(errors.contains("heard over TLS"), heard, "{errors}");
        assert_eq!(called.status.code(), Some(3), "{errors}");
    }
}
