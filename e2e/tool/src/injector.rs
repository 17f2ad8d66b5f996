//! A mutating webhook that changes pods as the injectors of service meshes do.

use std::convert::Infallible;
use std::error::Error;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

const PORT: u16 = 8443;

/// Where Istio's proxy answers the probes of other containers. Nothing listens there.
const PROXY_PORT: u16 = 15020;

type Failure = Box<dyn Error + Send + Sync>;

/// Prints the `caBundle` for `host`, and then injects containers that run this tool's `image`.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn serve(host: &str, image: &str) -> Result<Infallible, Failure> {
    let made = rcgen::generate_simple_self_signed(vec![host.to_owned()])?;
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der())?;
    #[expect(deprecated, reason = "ring has no post-quantum key exchange")]
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)?;
    let tls = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    println!("{}", STANDARD.encode(made.cert.pem()));
    loop {
        let (socket, _) = listener.accept().await?;
        tokio::spawn(converse(tls.clone(), socket, image.to_owned()));
    }
}

async fn converse(tls: TlsAcceptor, socket: TcpStream, image: String) -> Result<(), Failure> {
    let stream = TokioIo::new(tls.accept(socket).await?);
    let service = service_fn(|request| review(request, image.clone()));
    let connection = http1::Builder::new().serve_connection(stream, service);
    Ok(connection.await?)
}

async fn review(request: Request<Incoming>, image: String) -> Result<Response<String>, Failure> {
    let body = request.into_body().collect().await?.to_bytes();
    let mut review: Value = serde_json::from_slice(&body)?;
    let request = review["request"].take();
    let spec = injected(&request["object"], &image);
    let patch = json!([{"op": "replace", "path": "/spec", "value": spec}]);
    review["response"] = json!({
        "uid": request["uid"], "allowed": true,
        "patchType": "JSONPatch", "patch": STANDARD.encode(patch.to_string()),
    });
    let response = Response::builder().header("content-type", "application/json");
    Ok(response.body(review.to_string())?)
}

/// The pod's spec with a native proxy and a classic one, each first in its list.
fn injected(pod: &Value, image: &str) -> Value {
    let proxy = |name| {
        json!({
            "name": name, "image": image, "args": ["pause"],
            "securityContext": {
                "runAsNonRoot": true, "runAsUser": 1337, "allowPrivilegeEscalation": false,
                "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"},
            },
        })
    };
    let (mut spec, mut native) = (pod["spec"].clone(), proxy("native-proxy"));
    native["restartPolicy"] = json!("Always");
    if pod["metadata"]["annotations"]["sidecar.istio.io/rewriteAppHTTPProbers"] != "false" {
        let early = spec["initContainers"].as_array_mut().into_iter().flatten();
        for port in early.filter_map(|it| it.pointer_mut("/startupProbe/httpGet/port")) {
            *port = json!(PROXY_PORT);
        }
    }
    for (list, first) in [("initContainers", native), ("containers", proxy("proxy"))] {
        let own = spec[list].as_array().cloned().unwrap_or_default();
        spec[list] = std::iter::once(first).chain(own).collect();
    }
    spec
}
