"""A round for a server whose sessions expire.

The client keeps its session from round to round, and logs in again only when that has reached its
lifetime and is refused. So a session that a restart loses fails the round, and a slow machine does
not. The first round waits for its session to expire, and every round shows that it is refused.
"""

import json
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlencode, urlsplit

from rounds import Items, expect, play, url

CURRENT = Path("session.json")
EXPIRED = Path("expired.json")

# Seconds by which a server may round a lifetime.
ROUNDING = 3

# How often one step may find its session expired.
MAX_LOGINS = 5

T = TypeVar("T")


class RefusedError(Exception):
    """The server does not accept the session."""


@dataclass
class Response:
    status: int
    text: str

    def expect(self, status: int, refusal: int | None = None) -> "Response":
        if self.status == refusal:
            raise RefusedError(self.text)
        expect(f"the status of {self.text!r:.1000}", self.status, status)
        return self

    def json(self) -> dict[str, Any]:
        return json.loads(self.text)


@dataclass
class Session:
    """Sends cookies also after their expiry, so that the server has to check it."""

    began: float = field(default_factory=time.time)
    cookies: dict[str, str] = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)

    def send(self, method: str, path: str, body: str | None = None, **headers: str) -> Response:
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        if self.cookies:
            headers["Cookie"] = "; ".join(f"{name}={it}" for name, it in self.cookies.items())
        connection = HTTPConnection(urlsplit(url()).netloc, timeout=120)
        connection.request(method, path, body, self.headers | headers)
        response = connection.getresponse()
        for cookie in response.headers.get_all("Set-Cookie", []):
            name, _, value = cookie.split(";")[0].partition("=")
            self.cookies[name] = value
        return Response(response.status, response.read().decode())

    def send_json(self, method: str, path: str, body: object) -> Response:
        return self.send(method, path, json.dumps(body), Content_Type="application/json")

    def submit(self, path: str, fields: dict[str, str]) -> Response:
        form = "application/x-www-form-urlencoded"
        return self.send("POST", path, urlencode(fields), Content_Type=form)

    def save(self, path: Path) -> None:
        path.write_text(json.dumps(asdict(self)))

    @staticmethod
    def load(path: Path) -> "Session":
        return Session(**json.loads(path.read_text()))


@dataclass
class Account:
    """The `lifetime` of its sessions is in seconds."""

    lifetime: int
    log_in: Callable[[Session], None]

    def use(self, step: Callable[[Session], T]) -> T:
        """Takes a step, which must change nothing if it is refused."""
        for _ in range(MAX_LOGINS):
            session = Session.load(CURRENT) if CURRENT.exists() else self.begin()
            try:
                result = step(session)
            except RefusedError as error:
                age = time.time() - session.began
                if age < self.lifetime - ROUNDING:
                    raise AssertionError(f"a session was refused after {age:.0f} s") from error
                CURRENT.unlink(missing_ok=True)
            else:
                session.save(CURRENT)
                return result
        raise AssertionError(f"{MAX_LOGINS} sessions in a row were refused")

    def begin(self) -> Session:
        session = Session()
        self.log_in(session)
        return session

    def play(self, read: Callable[[Session], Items], add: Callable[[Session, str], None]) -> None:
        """As `rounds.play`. Both functions raise `RefusedError` without a valid session."""
        play(lambda: self.use(read), lambda name: self.use(lambda session: add(session, name)))
        if not EXPIRED.exists():
            CURRENT.rename(EXPIRED)
            time.sleep(self.lifetime + ROUNDING)
        try:
            read(Session.load(EXPIRED))
        except RefusedError:
            return
        raise AssertionError("an expired session was accepted")
