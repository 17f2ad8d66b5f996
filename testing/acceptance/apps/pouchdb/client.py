"""Logs in for a cookie, and stores and lists documents in a database that only members can read."""

from logins import Account, Session
from rounds import SEEN, Items


def log_in(session: Session) -> None:
    admin = {"name": "admin", "password": "admin-password"}
    session.send_json("POST", "/_session", admin).expect(200)


def create(session: Session) -> None:
    session.send("PUT", "/items").expect(201, refusal=401)


def protect(session: Session) -> None:
    members = {"members": {"names": ["admin"], "roles": []}}
    session.send_json("PUT", "/items/_security", members).expect(200, refusal=401)


def read(session: Session) -> Items:
    listed = session.send("GET", "/items/_all_docs?include_docs=true").expect(200, refusal=401)
    return [(row["doc"]["name"], row["doc"]) for row in listed.json()["rows"]]


def add(session: Session, name: str) -> None:
    session.send_json("POST", "/items", {"name": name}).expect(201, refusal=401)


account = Account(20, log_in)
if not SEEN.exists():
    account.use(create)
    account.use(protect)
account.play(read, add)
