"""Logs in with a password, and writes and reads secrets with the token that it gets."""

from logins import EXPIRED, Account, Session
from rounds import SEEN, Items

LIFETIME = 15
PASSWORD = {"password": "long-test-password"}
POLICY = 'path "secret/*" { capabilities = ["create", "read", "list"] }'


def set_up() -> None:
    root = Session(headers={"X-Vault-Token": "test-token"})
    user = PASSWORD | {"token_policies": "writer", "token_ttl": LIFETIME}
    for path, body in [
        ("sys/auth/userpass", {"type": "userpass"}),
        ("sys/policies/acl/writer", {"policy": POLICY}),
        ("auth/userpass/users/alice", user),
    ]:
        root.send_json("POST", f"/v1/{path}", body).expect(204)


def log_in(session: Session) -> None:
    login = session.send_json("POST", "/v1/auth/userpass/login/alice", PASSWORD).expect(200)
    session.headers["X-Vault-Token"] = login.json()["auth"]["client_token"]


def secret(session: Session, name: str) -> object:
    return session.send("GET", f"/v1/secret/data/{name}").expect(200, refusal=403).json()["data"]


def read(session: Session) -> Items:
    listed = session.send("GET", "/v1/secret/metadata?list=true")
    if listed.status == 404:
        return []
    names = listed.expect(200, refusal=403).json()["data"]["keys"]
    return [(name, secret(session, name)) for name in names]


def add(session: Session, name: str) -> None:
    body = {"data": {"value": f"The value of {name}"}}
    session.send_json("POST", f"/v1/secret/data/{name}", body).expect(200, refusal=403)


if not SEEN.exists():
    set_up()
Account(LIFETIME, log_in).play(read, add)
# A replay that accepted this write would keep its replica unready.
Session.load(EXPIRED).send_json("POST", "/v1/secret/data/late", {"data": {}}).expect(403)
