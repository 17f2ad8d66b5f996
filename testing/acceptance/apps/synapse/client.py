"""Registers, logs in, creates a room, and sends and lists messages with the Matrix client API."""

from pathlib import Path
from urllib.parse import quote

from logins import Account, Session
from rounds import Items

API = "/_matrix/client/v3"
PASSWORD = "correct-horse-battery"
ROOM = Path("room")


def log_in(session: Session) -> None:
    user = {"type": "m.id.user", "user": "alice"}
    login = {"type": "m.login.password", "identifier": user, "password": PASSWORD}
    token = session.send_json("POST", f"{API}/login", login).expect(200).json()["access_token"]
    session.headers["Authorization"] = f"Bearer {token}"


def create_room(session: Session) -> None:
    room = session.send_json("POST", f"{API}/createRoom", {}).expect(200, refusal=401)
    ROOM.write_text(f"{API}/rooms/{quote(room.json()['room_id'])}")


def read(session: Session) -> Items:
    page = session.send("GET", f"{ROOM.read_text()}/messages?dir=f&limit=100")
    events = page.expect(200, refusal=401).json()["chunk"]
    messages = [event for event in events if event["type"] == "m.room.message"]
    return [(it["content"]["body"], [it["event_id"], it["origin_server_ts"]]) for it in messages]


def add(session: Session, name: str) -> None:
    path = f"{ROOM.read_text()}/send/m.room.message/{name}"
    session.send_json("PUT", path, {"msgtype": "m.text", "body": name}).expect(200, refusal=401)


account = Account(20, log_in)
if not ROOM.exists():
    alice = {"username": "alice", "password": PASSWORD, "auth": {"type": "m.login.dummy"}}
    Session().send_json("POST", f"{API}/register", alice).expect(200)
    account.use(create_room)
account.play(read, add)
