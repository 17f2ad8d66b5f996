-- The last ordered request: its ordinal, the latest agreed time, and the response as JSON.
CREATE TABLE IF NOT EXISTS applied (
    only INTEGER PRIMARY KEY CHECK (only = 1),
    ordinal INTEGER NOT NULL,
    time INTEGER NOT NULL,
    answer TEXT NOT NULL
) STRICT;
INSERT OR IGNORE INTO applied VALUES (1, 0, 0, '{"status":200,"headers":[],"body":""}');

-- The limit on orders. Without a row, the default applies.
CREATE TABLE IF NOT EXISTS capacity (
    only INTEGER PRIMARY KEY CHECK (only = 1),
    orders INTEGER NOT NULL CHECK (orders > 0)
) STRICT;

-- This bank, named `self`, and its peers. `limits` and `trust` are JSON.
CREATE TABLE IF NOT EXISTS banks (
    name TEXT PRIMARY KEY,
    origin TEXT NOT NULL UNIQUE,
    first_policy TEXT NOT NULL,
    policy TEXT NOT NULL,
    limits TEXT NOT NULL,
    trust TEXT NOT NULL
) STRICT;

-- The recoveries of a bank in `banks` that the administrator has accepted, and whether each one's
-- record has arrived.
CREATE TABLE IF NOT EXISTS recoveries (
    bank TEXT,
    digest TEXT,
    followed INTEGER NOT NULL CHECK (followed IN (0, 1)),
    PRIMARY KEY (bank, digest)
) STRICT, WITHOUT ROWID;

-- The currencies that were issued here.
CREATE TABLE IF NOT EXISTS currencies (
    currency TEXT PRIMARY KEY,
    supply INTEGER NOT NULL CHECK (supply > 0)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS balances (
    wallet TEXT,
    currency TEXT,
    balance INTEGER NOT NULL CHECK (balance >= 0),
    escrow INTEGER NOT NULL CHECK (escrow >= 0),
    PRIMARY KEY (wallet, currency)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS nicknames (
    wallet TEXT PRIMARY KEY,
    nickname TEXT NOT NULL UNIQUE
) STRICT, WITHOUT ROWID;

-- The net amount sent to a peer, and the sum of the pending orders that came from it.
CREATE TABLE IF NOT EXISTS positions (
    peer TEXT,
    currency TEXT,
    sent INTEGER NOT NULL,
    reserved INTEGER NOT NULL CHECK (reserved >= 0),
    PRIMARY KEY (peer, currency)
) STRICT, WITHOUT ROWID;

-- Orders are never deleted, so that no receipt can pay twice. `terms` and `reason` are JSON.
CREATE TABLE IF NOT EXISTS orders (
    number INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    payer TEXT NOT NULL,
    receiver TEXT NOT NULL,
    terms TEXT NOT NULL,
    state TEXT NOT NULL CHECK (state IN ('pending', 'accepted', 'rejected')),
    reason TEXT NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS orders_by_state ON orders (state);
CREATE INDEX IF NOT EXISTS orders_by_payer ON orders (payer);
CREATE INDEX IF NOT EXISTS orders_by_receiver ON orders (receiver);

-- A pending order concerns couriers after the time `due`: at once if its route has another bank,
-- and otherwise after its deadline. The index spares each pass from reading the other orders.
CREATE INDEX IF NOT EXISTS orders_by_due
    ON orders (iif(json_array_length(terms, '$.route') > 1, 0, json_extract(terms, '$.deadline')))
    WHERE state = 'pending';
CREATE VIEW IF NOT EXISTS courier_orders (number, due) AS
    SELECT number, iif(json_array_length(terms, '$.route') > 1, 0, json_extract(terms, '$.deadline'))
    FROM orders INDEXED BY orders_by_due WHERE state = 'pending';
