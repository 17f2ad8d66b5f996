"""Turns authentication on, logs in, and puts and lists keys through the JSON gateway."""

from base64 import b64decode, b64encode

from logins import Account, Session
from rounds import SEEN, Items

ROOT = {"name": "root", "password": "root-password"}


def encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


def log_in(session: Session) -> None:
    login = session.send_json("POST", "/v3/auth/authenticate", ROOT).expect(200)
    session.headers["Authorization"] = login.json()["token"]


def read(session: Session) -> Items:
    keys = {"key": encoded("item"), "range_end": encoded("iten")}
    listed = session.send_json("POST", "/v3/kv/range", keys).expect(200, refusal=401)
    return [(b64decode(it["key"]).decode(), it) for it in listed.json().get("kvs", [])]


def add(session: Session, name: str) -> None:
    pair = {"key": encoded(name), "value": encoded(f"The value of {name}")}
    session.send_json("POST", "/v3/kv/put", pair).expect(200, refusal=401)


if not SEEN.exists():
    grant = {"user": "root", "role": "root"}
    for path, body in [("user/add", ROOT), ("user/grant", grant), ("enable", {})]:
        Session().send_json("POST", f"/v3/auth/{path}", body).expect(200)
Account(20, log_in).play(read, add)
