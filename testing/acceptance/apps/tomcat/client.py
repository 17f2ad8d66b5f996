"""Logs in through the form, and uploads and lists files with WebDAV."""

from xml.etree import ElementTree

from logins import Account, RefusedError, Response, Session
from rounds import Items


def admitted(response: Response) -> Response:
    if "j_security_check" in response.text:
        raise RefusedError(response.text)
    return response


def log_in(session: Session) -> None:
    session.send("GET", "/dav/").expect(200)
    alice = {"j_username": "alice", "j_password": "alice-password"}
    session.submit("/dav/j_security_check", alice).expect(303)
    admitted(session.send("GET", "/dav/")).expect(200)


def read(session: Session) -> Items:
    listed = admitted(session.send("PROPFIND", "/dav/", Depth="1")).expect(207)
    entries = ElementTree.fromstring(listed.text)
    files = [(it.findtext("{DAV:}href", "").removeprefix("/dav/"), it) for it in entries]
    return [(name, "".join(it.itertext())) for name, it in files if name.startswith("item")]


def add(session: Session, name: str) -> None:
    admitted(session.send("PUT", f"/dav/{name}", f"The text of {name}")).expect(201)


Account(60, log_in).play(read, add)
