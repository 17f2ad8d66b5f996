//! Gateways on loopback in front of the banks of a [`World`], some of them faulty.

use std::convert::Infallible;
use std::path::Path;
use std::sync::{Arc, Mutex};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use byzantine_proof::{PROOF_HEADER, PROOF_RELATION, decode_header};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::world::{A, World};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Behavior {
    Correct,
    /// Correct, but its responses link to their proofs.
    Linking,
    /// Closes every connection.
    Dead,
    /// Never responds.
    Silent,
    /// Says that no order is pending.
    Hiding,
    /// Damages every proof.
    Corrupting,
    /// Refuses everything with a text that controls terminals.
    Refusing,
    /// A load balancer whose first connection reaches a hiding gateway.
    HidingAtFirst,
    /// Claims its bank's origin and that it holds all of A's orders, and serves nothing else.
    Impostor,
    /// Correct, but a page has one order, so that few orders fill a courier's pages.
    ShortPages,
}

#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) world: Arc<Mutex<World>>,
    linked_proofs: Arc<Mutex<Vec<String>>>,
}

impl Network {
    pub(crate) fn new(world: World) -> Self {
        Self {
            world: Arc::new(Mutex::new(world)),
            linked_proofs: Arc::default(),
        }
    }

    /// Starts a gateway, and returns its URL.
    pub(crate) async fn gateway(
        &self,
        bank: usize,
        behavior: Behavior,
        tls: Option<TlsAcceptor>,
    ) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let (url, network) = (
            format!("{scheme}://{}", listener.local_addr().unwrap()),
            self.clone(),
        );
        tokio::spawn(async move {
            for connection in 0..=u64::MAX {
                let (stream, _) = listener.accept().await.unwrap();
                let behavior = match behavior {
                    Behavior::Dead => continue,
                    Behavior::HidingAtFirst if connection == 0 => Behavior::Hiding,
                    other => other,
                };
                let network = network.clone();
                if let Some(tls) = &tls {
                    let accepted = tls.accept(stream).await.ok();
                    accepted.map(|stream| tokio::spawn(network.serve(stream, bank, behavior)));
                } else {
                    tokio::spawn(network.serve(stream, bank, behavior));
                }
            }
        });
        url
    }

    async fn serve(
        self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        bank: usize,
        behavior: Behavior,
    ) {
        let service = service_fn(|request: Request<Incoming>| async {
            if behavior == Behavior::Silent {
                std::future::pending::<()>().await;
            }
            let line = format!("{} {}", request.method(), request.uri());
            let body = request.collect().await.unwrap().to_bytes();
            Ok::<_, Infallible>(self.respond(bank, behavior, &line, &body).map(Full::new))
        });
        let _ = http1::Builder::new()
            .serve_connection(TokioIo::new(stream), service)
            .await;
    }

    fn respond(&self, bank: usize, behavior: Behavior, line: &str, body: &[u8]) -> Response<Bytes> {
        let (mut world, mut proofs) = (
            self.world.lock().unwrap(),
            self.linked_proofs.lock().unwrap(),
        );
        if behavior == Behavior::Impostor && line != "GET /banks" {
            return match line.strip_prefix("GET /orders?") {
                Some(_) => plain(StatusCode::OK, &world[A].unordered(line, b"").body),
                None => plain(StatusCode::NOT_FOUND, r#"{"code":"x","detail":""}"#),
            };
        }
        let node = &mut world[bank];
        if behavior == Behavior::ShortPages && line.starts_with("GET /orders?") {
            let page = node.unordered(&line.replace("limit=500", "limit=1"), b"");
            return page.into_response().unwrap();
        }
        if behavior == Behavior::Refusing {
            return plain(StatusCode::CONFLICT, r#"{"code":"x","detail":"\u001b[2J"}"#);
        }
        if let Some(path) = line.strip_prefix("GET /.well-known/byzantine/") {
            let (kind, number) = (path.split('/').next(), path.rsplit('/').next().unwrap());
            let texts = if kind == Some("epoch") {
                &node.service.ends
            } else {
                &*proofs
            };
            let text = texts.get(number.parse::<usize>().unwrap());
            return text.map_or(plain(StatusCode::NOT_FOUND, ""), |it| {
                plain(StatusCode::OK, it)
            });
        }
        if behavior == Behavior::Hiding && line.starts_with("GET /orders?") {
            return plain(StatusCode::OK, r#"{"time":0,"orders":[],"next":null}"#);
        }
        let answer = node.send(None, line, body);
        let mut response = node.service.certify(&answer);
        let headers = response.headers_mut();
        if behavior == Behavior::Corrupting {
            let proof = headers[PROOF_HEADER]
                .to_str()
                .unwrap()
                .replace("index ", "index 1");
            headers.insert(PROOF_HEADER, proof.parse().unwrap());
        }
        if behavior == Behavior::Linking {
            let path = format!("/.well-known/byzantine/proof/{0:064}/{0:064}", proofs.len());
            proofs.push(decode_header(headers.remove(PROOF_HEADER).unwrap().as_bytes()).unwrap());
            let target = format!("<{path}>; rel=\"{PROOF_RELATION}\"");
            headers.insert("link", target.parse().unwrap());
        }
        response
    }
}

/// A TLS server for 127.0.0.1, whose certificate is written to a file.
pub(crate) fn tls(certificate: &Path) -> TlsAcceptor {
    let signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let encoded = BASE64_STANDARD.encode(signed.cert.der());
    let pem = format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n");
    std::fs::write(certificate, pem).unwrap();
    let key = PrivatePkcs8KeyDer::from(signed.signing_key.serialize_der());
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config.with_single_cert(vec![signed.cert.der().clone()], key.into());
    TlsAcceptor::from(Arc::new(config.unwrap()))
}

fn plain(status: StatusCode, body: &str) -> Response<Bytes> {
    Response::builder()
        .status(status)
        .body(body.to_owned().into())
        .unwrap()
}
