"""The shop's data in SQLite: the orders, and the outbox of their charges."""

import sqlite3

from json_server import Document, Refusal

MAX_ORDERS = 100_000
MAX_PAGE_SIZE = 20

SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (
    number INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    customer TEXT NOT NULL,
    item TEXT NOT NULL
);
CREATE TABLE IF NOT EXISTS charges (
    number INTEGER PRIMARY KEY REFERENCES orders,
    cents INTEGER NOT NULL,
    created_ms INTEGER NOT NULL,
    state TEXT NOT NULL DEFAULT 'pending',
    reference TEXT
);
CREATE INDEX IF NOT EXISTS charges_by_state ON charges (state, number);
"""

JOINED = "SELECT * FROM orders JOIN charges USING (number)"

# The states from which each state can be reached. `paid` and `declined` are final.
PREDECESSORS = {"held": ("pending",), "paid": ("pending", "held"), "declined": ("pending", "held")}


class Orders:
    """Takes one call at a time, which is how a sidecar calls its app."""

    def __init__(self, path: str, page_size: int = MAX_PAGE_SIZE) -> None:
        self._page_size = page_size
        self._database = sqlite3.connect(path, check_same_thread=False)
        self._database.row_factory = sqlite3.Row
        self._database.executescript(SCHEMA)

    def place(self, id: str, customer: str, item: str, cents: int, now_ms: int) -> Document:
        """Stores the order and its pending charge in one transaction."""
        with self._database as database:
            number = database.execute(
                "INSERT INTO orders (id, customer, item) VALUES (?, ?, ?)", (id, customer, item)
            ).lastrowid
            assert number is not None
            if number > MAX_ORDERS:
                raise Refusal(507, f"the shop is full at {MAX_ORDERS} orders; raise MAX_ORDERS")
            database.execute(
                "INSERT INTO charges (number, cents, created_ms) VALUES (?, ?, ?)",
                (number, cents, now_ms),
            )
        return self.get(id)

    def get(self, id: str) -> Document:
        row = self._database.execute(f"{JOINED} WHERE id = ?", (id,)).fetchone()
        if row is None:
            raise Refusal(404, "no order has this ID; use the `id` that POST /orders returned")
        return dict(row)

    def page(self, state: str, after: int) -> Document:
        """`next` is the `after` of the following page, or None on the last."""
        size = self._page_size
        rows = self._database.execute(
            f"{JOINED} WHERE state = ? AND number > ? ORDER BY number LIMIT ?",
            (state, after, size + 1),
        ).fetchall()
        following = rows[size - 1]["number"] if len(rows) > size else None
        return {"charges": [dict(row) for row in rows[:size]], "next": following}

    def record(self, id: str, state: str, reference: str | None) -> Document:
        order = self.get(id)
        if order["state"] not in PREDECESSORS[state]:
            raise Refusal(409, f"the charge is already {order['state']}; do not send this again")
        with self._database as database:
            database.execute(
                "UPDATE charges SET state = ?, reference = ? WHERE number = ?",
                (state, reference, order["number"]),
            )
        return self.get(id)
