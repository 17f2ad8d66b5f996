"""Uses Django's admin as a browser does: cookies, CSRF tokens, Origin, forms and redirects."""

import re
from urllib.parse import urljoin

import requests
from rounds import Items, expect, play, url

USERS = f"{url()}/admin/auth/user/"
browser = requests.Session()


def get(address: str) -> requests.Response:
    page = browser.get(address, timeout=120)
    expect(f"GET {address}", page.status_code, 200)
    return page


def field(page: requests.Response, name: str) -> str:
    return re.findall(rf'name="{name}" value="([^"]*)"', page.text)[0]


def submit(page: requests.Response, **fields: str) -> requests.Response:
    fields["csrfmiddlewaretoken"] = field(page, "csrfmiddlewaretoken")
    headers = {"Origin": url(), "Referer": page.url}
    result = browser.post(page.url, data=fields, headers=headers, timeout=120)
    statuses = [step.status_code for step in [*result.history, result]]
    expect(f"POST {page.url}", statuses, [302, 200])
    return result


def log_in() -> None:
    index = submit(get(f"{url()}/admin/"), username="admin", password="admin-password")
    stylesheet = re.findall(r'rel="stylesheet" href="([^"]+)"', index.text)[0]
    get(urljoin(index.url, stylesheet))


def read() -> Items:
    rows = re.findall(r'class="field-username"><a href="([^"]+)">(\w+)<', get(USERS).text)
    return [(name, details(link)) for link, name in rows if name != "admin"]


def details(link: str) -> list[str]:
    """The user's address, the time of creation, and the visible part of the salt and hash."""
    page = get(urljoin(USERS, link))
    password = re.findall(r"<bdi>([^<*]+)\*+</bdi>", page.text)
    expect("the number of masked password parts", len(password), 2)
    return [link, field(page, "date_joined_0"), field(page, "date_joined_1"), *password]


def add(name: str) -> None:
    password = "correct-horse-battery"
    form = get(f"{USERS}add/")
    page = submit(form, username=name, password1=password, password2=password)
    expect("the confirmation is shown", "was added successfully" in page.text, True)


log_in()
play(read, add)
