"""Logs in to the admin site, publishes pages through its form, views them and lists them."""

from logins import Account, Session
from rounds import Items, expect

# The home page of a new project.
PARENT = 3


def submit(session: Session, path: str, fields: dict[str, str]) -> None:
    session.send("GET", path).expect(200, refusal=302)
    token = {"csrfmiddlewaretoken": session.cookies["csrftoken"]}
    session.submit(path, fields | token).expect(302)


def log_in(session: Session) -> None:
    submit(session, "/admin/login/", {"username": "admin", "password": "admin-password"})


def read(session: Session) -> Items:
    listed = session.send("GET", f"/admin/api/main/pages/?child_of={PARENT}")
    pages = listed.expect(200, refusal=302).json()["items"]
    return [(page["title"], [page["id"], page["meta"]["first_published_at"]]) for page in pages]


def add(session: Session, name: str) -> None:
    fields = {"title": name, "slug": name, "action-publish": "action-publish"}
    submit(session, f"/admin/pages/add/home/homepage/{PARENT}/", fields)
    page = session.send("GET", f"/{name}/")
    # A refused form is redirected too, so only the missing page shows the refusal.
    expect("the page has its title", name in page.expect(200, refusal=404).text, True)


Account(20, log_in).play(read, add)
