"""Through nginx with gzip and through Varnish an answer verifies, or the error names the field.

Each request is made twice: by the Python client and by `byz call`.
"""

import subprocess
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from website import TEXT

import byzantine
from processes import PATIENCE, free_ports, listening, program, tool

# The one rule that Varnish needs: a request with a key wants an answer of its own.
PASS_KEYS = "sub vcl_recv { if (req.http.Idempotency-Key) { return (pass); } }"


@pytest.fixture(scope="module")
def nginx(site, tmp_path_factory):
    home, port = tmp_path_factory.mktemp("nginx"), free_ports()
    text = Path(__file__).with_name("nginx.conf").read_text().replace("@PORT@", str(port))
    (home / "nginx.conf").write_text(text.replace("@GATEWAY@", site.servers[0]))
    with listening(port, tool("nginx"), "-e", "stderr", "-p", home, "-c", "nginx.conf") as url:
        yield url


@pytest.fixture(scope="module")
def varnish(site, tmp_path_factory):
    with varnishd(site, tmp_path_factory.mktemp("varnish"), rules="") as url:
        yield url


@pytest.fixture(scope="module")
def passing_varnish(site, tmp_path_factory):
    with varnishd(site, tmp_path_factory.mktemp("varnish"), PASS_KEYS) as url:
        yield url


@contextmanager
def varnishd(site, home, rules):
    port, backend = free_ports(), f'backend default {{ .host = "127.0.0.1:{site.port}"; }}'
    (home / "vcl").write_text(f"vcl 4.1;\n{backend}\n{rules}\n")
    options = ["-F", "-j", "none", "-T", "none", "-n", home / "work", "-f", home / "vcl"]
    with listening(port, tool("varnishd"), *options, "-a", f"127.0.0.1:{port}") as url:
        yield url


@pytest.mark.parametrize("proxy", ["nginx", "varnish"])
@pytest.mark.parametrize("line", ["GET /", "POST /a%2Fb?c=%20", "GET /cookies", "GET /linked"])
def test_it_verifies(site, request, proxy, line):
    assert outcomes(site, request.getfixturevalue(proxy), line) == [TEXT, TEXT]


def test_nginx_does_compress_and_weaken_the_etag(nginx):
    headers = httpx.get(nginx, timeout=PATIENCE).headers
    assert (headers["content-encoding"], headers["etag"]) == ("gzip", 'W/"v1"')


@pytest.mark.parametrize(
    ("path", "code", "field"),
    [
        ("/expires", "E_FIELDS", "cache-control"),
        ("/charset", "E_FIELDS", "content-type"),
        ("/hides", "E_FIELDS", "etag"),
        ("/ranges", "E_FIELDS", "accept-ranges"),
        ("/adds", "E_REQUEST", "x-country"),
        ("/drops", "E_REQUEST", "x-tenant"),
        ("/alters", "E_REQUEST", "x-tenant"),
    ],
)
def test_what_nginx_changed_is_named(site, nginx, path, code, field):
    for error in outcomes(site, nginx, f"GET {path}"):
        assert code in error and field in error


def test_a_cached_answer_is_genuine_but_not_to_this_request(site, varnish):
    miss, hit = (httpx.get(f"{varnish}/cached", timeout=PATIENCE) for _ in range(2))
    assert miss.headers["byzantine-proof"] == hit.headers["byzantine-proof"]
    asked = byzantine.OwnRequest("GET", "/cached", hit.request.headers.multi_items())
    received = byzantine.ReceivedResponse(200, hit.headers.multi_items(), hit.content)
    assert byzantine.verify(site.policy, received, asked).freshness == "gateway-key"
    assert all("E_KEY" in error for error in outcomes(site, varnish, "GET /cached"))


def test_varnish_turns_head_into_get(site, varnish):
    assert all("E_REQUEST" in error for error in outcomes(site, varnish, "HEAD /head"))


def test_one_rule_cures_both(site, passing_varnish):
    assert outcomes(site, passing_varnish, "GET /cached") == [TEXT, TEXT]
    assert outcomes(site, passing_varnish, "HEAD /head") == [b"", b""]


def outcomes(site, server, line):
    """For each client the content as bytes, or the error as text."""
    return [client(site, server, *line.split()) for client in (by_python, by_byz_call)]


def saved_by_curl(site, home, url, *options):
    """The exit codes of `byz verify` for a whole response, and for its headers and body."""
    curl = [tool("curl"), "-sS", "--noproxy", "*", *options, url]
    for files in (["-i", "-o", "whole"], ["-D", "head", "-o", "body"]):
        subprocess.run(curl + files, cwd=home, check=True, timeout=PATIENCE)
    verify = [program("byz"), "verify", "--policy", site.data / "policy"]
    return [
        subprocess.run(verify + files, cwd=home, timeout=PATIENCE).returncode
        for files in (["whole"], ["head", "body"])
    ]


@pytest.mark.parametrize("path", ["/", "/compressed"])
@pytest.mark.parametrize("options", ["--compressed", "--raw", "--compressed --raw"])
def test_what_curl_saves_from_a_gateway_verifies(site, tmp_path, path, options):
    assert saved_by_curl(site, tmp_path, site.servers[0] + path, *options.split()) == [0, 0]
    assert (tmp_path / "body").read_bytes() == TEXT


def test_what_curl_saves_from_a_compressing_proxy_verifies(site, nginx, tmp_path):
    assert saved_by_curl(site, tmp_path, nginx, "--compressed") == [0, 0]
    assert saved_by_curl(site, tmp_path, nginx, "-H", "Accept-Encoding: gzip") == [0, 0]


def by_python(site, server, method, target):
    with httpx.Client(transport=byzantine.Transport([server], site.policy)) as client:
        try:
            return client.request(method, server + target, headers={"X-Tenant": "ada"}).content
        except byzantine.NoAnswer as error:
            return str(error)


def by_byz_call(site, server, method, target):
    words = [program("byz"), "call", method, server + target, "--policy", site.data / "policy"]
    fields = ["-H", "X-Tenant: ada", "-H", "Accept-Encoding: gzip"]
    done = subprocess.run(words + fields, capture_output=True, timeout=PATIENCE)
    return done.stderr.decode() if done.returncode else done.stdout
