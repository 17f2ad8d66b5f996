import random
import secrets
import sqlite3
import uuid
from datetime import datetime, timezone

from flask import Flask, g, jsonify, request

app = Flask(__name__)


def database():
    if "database" not in g:
        g.database = sqlite3.connect("notes.db")
        g.database.row_factory = sqlite3.Row
    return g.database


@app.teardown_appcontext
def close_database(exception):
    connection = g.pop("database", None)
    if connection is not None:
        connection.close()


@app.cli.command("init-db")
def create_tables():
    database().execute("CREATE TABLE note (id TEXT PRIMARY KEY, text TEXT, created TEXT)")


@app.get("/")
def hello_world():
    return "<p>Hello, World!</p>"


@app.post("/notes")
def add():
    note = {
        "id": str(uuid.uuid4()),
        "text": request.json["text"],
        "created": datetime.now(timezone.utc).isoformat(),
    }
    with database() as connection:
        connection.execute("INSERT INTO note VALUES (:id, :text, :created)", note)
    return {**note, "token": secrets.token_urlsafe()}, 201


@app.get("/notes")
def newest():
    rows = database().execute("SELECT * FROM note ORDER BY id LIMIT 10")
    return jsonify([dict(row) for row in rows])


@app.get("/draw")
def draw():
    order = [1, 2, 3, 4, 5, 6]
    random.shuffle(order)
    return {"order": order, "tags": list({"red", "green", "blue", "white"})}
