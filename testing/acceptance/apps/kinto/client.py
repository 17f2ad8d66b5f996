"""Creates an account, and adds, changes and lists records, with kinto-http."""

from kinto_http import Client
from rounds import SEEN, Items, play, url

SERVER = f"{url()}/v1"
client = Client(
    server_url=SERVER, auth=("admin", "test-password"), bucket="shop", collection="items"
)

if not SEEN.exists():
    Client(server_url=SERVER).session.request(
        "put", "/accounts/admin", data={"password": "test-password"}
    )
    client.create_bucket()
    client.create_collection()


def read() -> Items:
    return [(record["name"], record) for record in client.get_records()]


def add(name: str) -> None:
    draft = client.create_record(data={"name": "draft"})["data"]
    client.patch_record(id=draft["id"], data={"name": name})


play(read, add)
