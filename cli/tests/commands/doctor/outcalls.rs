//! Apps with upstreams, whose manifest the doctor gets.

use std::net::TcpListener;

use serde_json::{Value, json};

use super::{doctor, kinds};
use crate::local::Project;

/// Calls its upstream in the way that the path says, and responds with the status that it got.
const APP: &str = "
import http.server, os, socket, urllib.parse
url = urllib.parse.urlsplit(os.environ['PAY_URL'])
def begin(body=''):
    link = socket.create_connection((url.hostname, url.port))
    head = f'POST /charges HTTP/1.1\\r\\nhost: pay\\r\\ncontent-length: {len(body)}\\r\\n\\r\\n'
    link.sendall((head + body).encode())
    return link
def end(link):
    with link: return int(link.makefile('rb').read().split()[1])
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get('content-length', 0)))
        status, way = 204, self.path.split('/')[-1]
        if way == 'random': status = end(begin(os.urandom(8).hex()))
        if way == 'twice': status = max(end(begin()), end(begin()))
        if way == 'own': end(begin('private' + os.environ['BYZANTINE_REPLICA']))
        if way == 'together': [end(it) for it in [begin(), begin()]]
        if way == 'stored':
            with open('orders', 'a') as orders: status = 502; orders.write(str(end(begin())))
        self.send_response(status)
        self.end_headers()
    do_POST = do_GET
if os.environ['WHEN'] == 'start': end(begin())
http.server.HTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()
";

const MANIFEST: &str = "
apiVersion: byzantine.dev/v1alpha1
kind: ByzantineService
metadata: {name: shop}
spec:
  app:
    image: shop
    env: [{name: WHEN, value: MOMENT}]
    local: {command: [python3, -S, shop.py]}
  outbound:
    paths: [/pay]
    upstreams:
      - name: pay
        env: PAY_URL
        url: http://ADDRESS
        credential: {header: Authorization, file: ../secret}
";

/// The exit code and the output. Checks that nothing has reached the upstream.
fn examine(options: &str, moment: &str, requests: &[&str]) -> (i32, String) {
    let (project, upstream) = (Project::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let manifest = MANIFEST.replace("ADDRESS", &upstream.local_addr().unwrap().to_string());
    project.write("project/shop.yaml", &manifest.replace("MOMENT", moment));
    project.write("project/shop.py", APP);
    let ran = doctor(&project, &format!("-f shop.yaml {options}"), requests, &[]).output();
    let ran = ran.unwrap();
    upstream.set_nonblocking(true).unwrap();
    assert!(
        upstream.accept().is_err() && !ran.stdout.is_empty(),
        "{ran:?}"
    );
    let printed = String::from_utf8(ran.stdout).unwrap();
    (ran.status.code().unwrap(), printed)
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn equal_outcalls_get_a_504_and_their_requests_are_listed() {
    let (code, text) = examine(
        "",
        "never",
        &[
            "POST /pay/stored",
            "POST /pay/random",
            "POST /pay/twice",
            "GET /",
        ],
    );
    for line in [
        "status     POST /pay/random: 504",
        "outcalls   POST /pay/random calls pay",
        "outcalls   POST /pay/twice calls pay",
        "unchanged  differs in the body of outcall 1 to pay of POST /pay/random",
        "run        byz run -f shop.yaml\n",
        "next       run it with the command above",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
    assert!(code == 0 && !text.contains("warnings"), "{text}");
    assert!(!text.contains("set these fields"), "{text}");
    assert!(!text.contains("\ndiffering "), "{text}");
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn differing_overlapping_and_misplaced_outcalls_fail() {
    let requests = [
        "POST /pay/own",
        "POST /pay/together",
        "POST /twice",
        "GET /pay/twice",
    ];
    let (code, text) = examine("--output=json", "start", &requests);
    let report: Value = serde_json::from_str(&text).unwrap();
    let mut found = kinds(&report["findings"]);
    found.sort();
    let expected = [
        "difference POST /pay/own",
        "misplaced-outcall GET /pay/twice",
        "outcall-path POST /twice",
        "overlapping-outcalls POST /pay/together",
        "start-up-outcall POST /pay/own",
    ];
    assert_eq!(
        (code, found),
        (1, expected.map(str::to_owned).to_vec()),
        "{text}"
    );
    assert_eq!(
        report["findings"][0]["where"],
        "the body of outcall 1 to pay"
    );
    assert!(!text.contains("private0"), "{text}");
    let unlisted = json!({"request": "POST /twice", "upstreams": ["pay"], "listed": false});
    assert_eq!(report["outcalls"][2], unlisted);
}

#[test]
fn a_credential_in_the_project_is_refused_as_by_run() {
    let (project, manifest) = (Project::new(), MANIFEST.replace("ADDRESS", "127.0.0.1:1"));
    project.write(
        "project/shop.yaml",
        &manifest.replace("../secret", "secret"),
    );
    project.write("project/secret", "Bearer sk_1");
    let (code, printed) = project.byz("doctor -f shop.yaml");
    let is_named = printed.contains("secret is an upstream's credential");
    assert!(code == 2 && is_named, "{printed}");
}
