"""Logs in, creates and lists pages with the Action API, and views them."""

from typing import Any
from urllib.parse import urlencode

from logins import Account, RefusedError, Response, Session
from rounds import Items, expect

API = "/api.php?format=json&formatversion=2"
AS_USER = f"{API}&assert=user"


def result(response: Response) -> dict[str, Any]:
    answer = response.expect(200).json()
    # The token of an edit expires with its session.
    if answer.get("error", {}).get("code") in ("assertuserfailed", "badtoken"):
        raise RefusedError(response.text)
    expect("the error", answer.get("error"), None)
    return answer


def token(session: Session, api: str, kind: str) -> str:
    answer = result(session.send("GET", f"{api}&action=query&meta=tokens&type={kind}"))
    return answer["query"]["tokens"][f"{kind}token"]


def log_in(session: Session) -> None:
    fields = {"username": "Admin", "password": "correct-horse-battery"}
    fields |= {"logintoken": token(session, API, "login"), "loginreturnurl": "http://localhost/"}
    answer = result(session.submit(f"{API}&action=clientlogin", fields))
    expect("the login", answer["clientlogin"]["status"], "PASS")


def read(session: Session) -> Items:
    query = {"generator": "allpages", "gapprefix": "Item", "prop": "revisions", "rvslots": "main"}
    query["rvprop"] = "ids|timestamp|user|content"
    answer = result(session.send("GET", f"{AS_USER}&action=query&{urlencode(query)}"))
    return [(page["title"].lower(), page) for page in answer.get("query", {}).get("pages", [])]


def add(session: Session, name: str) -> None:
    fields = {"title": name, "text": f"'''{name}''' ~~~~", "token": token(session, AS_USER, "csrf")}
    answer = result(session.submit(f"{AS_USER}&action=edit", fields))
    expect("the edit", answer["edit"]["result"], "Success")
    page = Session().send("GET", f"/index.php?title={name.capitalize()}").expect(200)
    expect("the page has its text", f"<b>{name}</b>" in page.text, True)


Account(20, log_in).play(read, add)
