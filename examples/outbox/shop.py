"""The replicated app. It records the charges that are due, and opens no connection."""

import argparse
import re
import sqlite3
import sys

from json_server import Document, Refusal, Request, Response, json_server, natural
from orders import MAX_PAGE_SIZE, PREDECESSORS, Orders

CENTS = {"tea": 450, "kettle": 3_900, "samovar": 125_000}


class Shop:
    def __init__(self, orders: Orders, worker: str) -> None:
        self._orders, self._worker = orders, worker

    def respond(self, request: Request) -> Response:
        match request.method, request.path.split("/")[1:]:
            case "POST", ["orders"]:
                return 201, self._place(request)
            case "GET", ["orders", id]:
                return 200, self._orders.get(id)
            case "GET", ["charges", "pending" | "held" as state]:
                self._require_worker(request)
                return 200, self._orders.page(
                    state, natural(request.query.get("after", "0"), "after")
                )
            case "POST", ["charges", id, "result"]:
                self._require_worker(request)
                return 200, self._record(id, request.document())
        raise Refusal(404, "there is no such route; see the shop's README")

    def _place(self, request: Request) -> Document:
        # The signer pays. A faulty replica can copy an order, but not in the customer's name.
        customer = request.headers.get("Byzantine-Client")
        if customer is None:
            raise Refusal(403, "the order is not signed; sign it with the customer's key")
        item = request.document().get("item")
        if not isinstance(item, str) or item not in CENTS:
            raise Refusal(400, f"`item` is not for sale; choose one of {', '.join(CENTS)}")
        # A counter would repeat in a new service of the same name, and so would the worker's keys.
        id = request.headers["Byzantine-Seed"][:32]
        now_ms = int(request.headers["Byzantine-Time"])
        return self._orders.place(id, customer, item, CENTS[item], now_ms)

    def _record(self, id: str, result: Document) -> Document:
        state, reference = result.get("state"), result.get("reference")
        if not isinstance(state, str) or state not in PREDECESSORS:
            raise Refusal(400, f"`state` is unknown; send one of {', '.join(PREDECESSORS)}")
        if state != "paid":
            return self._orders.record(id, state, None)
        if not isinstance(reference, str) or not re.fullmatch("[!-~]{1,255}", reference):
            raise Refusal(400, "`reference` is invalid; send the payment provider's ID")
        return self._orders.record(id, state, reference)

    def _require_worker(self, request: Request) -> None:
        # Anybody can sign with some key, so it is the comparison that grants the right.
        if request.headers.get("Byzantine-Client") != self._worker:
            raise Refusal(403, "only the worker may do this; sign with the key in `--worker`")


def public_key(text: str) -> str:
    if not re.fullmatch("[A-Za-z0-9+/]{43}=", text):
        raise argparse.ArgumentTypeError("not a public key; use what `byz keygen --client` printed")
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", required=True, type=int)
    parser.add_argument("--database", required=True, help="the SQLite file")
    parser.add_argument("--worker", required=True, type=public_key, help="the worker's public key")
    parser.add_argument(
        "--page-size",
        type=int,
        choices=range(1, MAX_PAGE_SIZE + 1),
        default=MAX_PAGE_SIZE,
        metavar="N",
        help="the most charges in one list [%(default)s]",
    )
    arguments = parser.parse_args()
    try:
        shop = Shop(Orders(arguments.database, arguments.page_size), arguments.worker)
        server = json_server(arguments.port, shop.respond)
    except (OSError, OverflowError, sqlite3.Error) as error:
        sys.exit(f"error: {error}; check --port and --database")
    server.serve_forever()


if __name__ == "__main__":
    main()
